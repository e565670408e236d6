//! Deletes and renames files, and creates folders.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::web::Payload;
use flotilla_model::{FilePath, Replaces};
use serde::Deserialize;

use crate::access::Session;
use crate::context::Context;
use crate::page::browse::{folder_address, folder_of};
use crate::page::form::{bad, read_signed};
use crate::page::frame::see_other;
use crate::page::members::below;
use crate::request::head::RequestHead;
use flotilla_file_space::codes::{self, Code};
use flotilla_file_space::{Operation, Problem};

/// A variant of the error for browser users, who would not understand a message about entity tags.
pub(super) static NAME_TAKEN: Code = Code {
    code: "precondition-failed",
    status: StatusCode::PRECONDITION_FAILED,
    title: "The name is taken",
    remedy: "choose another name, or delete the other file first",
};

#[derive(Deserialize)]
struct Renaming {
    path: String,
    to: String,
}

pub(super) async fn delete(
    context: &Context,
    head: RequestHead<'_>,
    session: Session,
    payload: Payload,
) -> Result<HttpResponse, Problem> {
    // The form has either one path or several names within a folder.
    let fields: Vec<(String, String)> = read_signed(context, head, &session, payload).await?;
    let values = |wanted: &'static str| fields.iter().filter(move |(name, _)| name == wanted).map(|(_, value)| value);
    let folder = values("folder").next().map(String::as_str).unwrap_or_default();
    let paths = values("path").cloned().chain(values("name").map(|name| below(folder, name)));
    // Build the paths one at a time, since each repeats the folder.
    let mut first: Option<(String, &str)> = None;
    for path in paths {
        let notice = remove(&session, &path).await?;
        first = Some(first.map_or((path, notice), |(path, _)| (path, "all-deleted")));
    }
    let nothing = super::language::of(&session.state, head).text("files.none-selected");
    let (path, notice) = first.ok_or_else(|| bad("nothing is selected").explained(nothing))?;
    Ok(back(context, &session, folder_of(&path), notice))
}

/// Returns the key of the notice to show.
async fn remove(session: &Session, path: &str) -> Result<&'static str, Problem> {
    let permit = session.caller.permit(Operation::Remove(parse(path)?)).await?;
    if permit.entry()?.folder().is_some() {
        permit.remove_folder(true).await.map(|()| "folder-deleted")
    } else {
        permit.remove_file(None).await.map(|()| "deleted")
    }
}

pub(super) async fn rename(
    context: &Context,
    head: RequestHead<'_>,
    session: Session,
    payload: Payload,
) -> Result<HttpResponse, Problem> {
    let Renaming { path, to } = read_signed(context, head, &session, payload).await?;
    // A typo must not overwrite an existing file.
    let rename = Operation::Move { from: parse(&path)?, to: parse(&to)?, replaces: Replaces::Nothing };
    session.caller.permit(rename).await?.place().await.map_err(|problem| match problem {
        problem if problem.is_of(&codes::PRECONDITION_FAILED) => {
            Problem::new(&NAME_TAKEN, "there is already a file with this name")
        }
        problem => problem,
    })?;
    Ok(back(context, &session, folder_of(&path), "renamed"))
}

#[derive(Deserialize)]
struct NewFolder {
    /// The parent folder.
    folder: String,
    name: String,
}

pub(super) async fn make_folder(
    context: &Context,
    head: RequestHead<'_>,
    session: Session,
    payload: Payload,
) -> Result<HttpResponse, Problem> {
    let NewFolder { folder, name } = read_signed(context, head, &session, payload).await?;
    let text = if folder.is_empty() { name.trim().to_owned() } else { format!("{folder}/{}", name.trim()) };
    let permit = session.caller.permit(Operation::MakeFolder(parse(&text)?)).await?;
    permit.make_folder().await?;
    Ok(back(context, &session, permit.path(), "made"))
}

pub(super) fn parse(path: &str) -> Result<FilePath, Problem> {
    FilePath::parse(path).map_err(|error| Problem::new(&codes::BAD_PATH, error).field("path"))
}

/// Redirects to the folder, or to its nearest remaining ancestor, since a folder can disappear with its last file.
pub(super) fn back(context: &Context, session: &Session, folder: &str, notice: &str) -> HttpResponse {
    let state = context.state();
    let mut folder = folder;
    while !state.folder_exists(&session.account, folder) {
        folder = folder_of(folder);
    }
    see_other(&format!("{}?notice={notice}", folder_address(folder)))
}
