//! The pages of a link's recipient after the code: the link's files, or the form that answers its request. The door itself is
//! in [`crate::guests`], and the page on which partners make links in [`crate::page`].

mod target;
mod upload;

use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::web::Payload;
use askama::Template;
use flotilla_file_space::{Caller, Operation, Problem};
use flotilla_model::grants::Grant;
use flotilla_model::links::{self, FileRequest, LinkRefusal, LinkedFile};
use flotilla_model::{FileRecord, FileSubject, State};

use crate::context::Context;
use crate::files;
use crate::guests::Guest;
use crate::page::frame::{Frame, html};
use crate::request::head::RequestHead;

pub(crate) use target::LinkTarget;

struct FileLine {
    name: String,
    size: String,
    is_available: bool,
}

#[derive(Template)]
#[template(path = "guest_link.html")]
struct LinkPage<'a> {
    frame: Frame,
    home: String,
    csrf: String,
    /// The partner's login, or else the company.
    sender: String,
    note: &'a str,
    expires_ms: u64,
    uses_left: u32,
    files: Vec<FileLine>,
    request: Option<&'a FileRequest>,
    /// The names that the request's folder accepts. Empty if it accepts all.
    names: String,
    error: Option<String>,
}

/// `rest` is the path below the guest's own folder.
pub(crate) async fn handle(
    context: &Context,
    head: RequestHead<'_>,
    mut guest: Guest,
    rest: &str,
    payload: Payload,
) -> Result<HttpResponse, Problem> {
    let target = LinkTarget::parse(rest).ok_or(LinkRefusal::Over)?;
    let position = if let LinkTarget::File(position) = target { Some(position) } else { None };
    let (state, grant) = (&guest.state, guest.grant());
    let caller = Caller::of_guest(&context.partners, state, guest.id, guest.session, position, head.address())?;
    match (target, head.method.as_str()) {
        (LinkTarget::Page, "GET" | "HEAD") => show(context, head, &guest, state.as_ref(), None),
        (LinkTarget::Page, "POST") => {
            guest.state.release();
            upload::receive(context, head, &guest, &caller, payload).await
        }
        (LinkTarget::File(position), "GET" | "HEAD") => {
            let linked = grant.link().and_then(|link| link.files().get(position)).ok_or(LinkRefusal::Over)?;
            let permit = caller.authorise(Arc::clone(state), Operation::Read(linked.file.path.to_string()))?;
            files::send(context, head, &permit, &linked.file.path, &record_of(grant, &linked.file)).await
        }
        _ => Err(LinkRefusal::Over.into()),
    }
}

/// The file as of the day on which it was linked.
fn record_of(grant: &Grant, file: &FileSubject) -> FileRecord {
    let FileSubject { blob, length, sha256, transfer, .. } = *file;
    let arrived_ms = grant.created_ms;
    FileRecord {
        blob,
        length,
        sha256,
        arrived_ms,
        transfer,
        client_modified_ms: None,
        fetched_ms: None,
        properties: None,
    }
}

/// The page names no folder, and none of the files that a request has received.
fn show(
    context: &Context,
    head: RequestHead<'_>,
    guest: &Guest,
    state: &State,
    refusal: Option<(StatusCode, String)>,
) -> Result<HttpResponse, Problem> {
    let grant = state.grants.get(&guest.id).ok_or(LinkRefusal::Over)?;
    let link = grant.link().ok_or(LinkRefusal::Over)?;
    let frame = Frame { here: guest.home(), ..Frame::of_anybody(context, head) };
    let line = |one: &LinkedFile| FileLine {
        name: one.file.path.file_name().to_owned(),
        size: frame.language.size(one.file.length),
        is_available: links::check_download(state, &grant.account, &link.maker, &one.file).is_ok()
            && flotilla_model::contents::is_available(state, one.file.blob),
    };
    let (status, error) = refusal.unzip();
    let folder =
        link.request().and_then(|request| state.settings_of(&grant.account).folder_at(request.folder.as_str()));
    let page = LinkPage {
        home: guest.home(),
        csrf: guest.cookie.csrf_text(),
        sender: link.login().map_or_else(|| frame.company.clone(), ToString::to_string),
        note: &link.note,
        expires_ms: grant.expires_ms,
        uses_left: grant.uses_left().unwrap_or(0),
        files: link.files().iter().map(line).collect(),
        request: link.request(),
        names: folder.map(|folder| folder.names.join(", ")).unwrap_or_default(),
        error,
        frame,
    };
    Ok(html(status.unwrap_or(StatusCode::OK), &page))
}
