//! DELETE, MKCOL, MOVE and COPY: namespace changes that transfer no file contents.

use actix_web::HttpResponse;
use actix_web::http::header;
use flotilla_model::{Entry, FilePath, PutCondition, Replaces, State};

use crate::access::authenticate;
use crate::context::Context;
use crate::request::conditions::Conditions;
use crate::request::head::{RequestHead, text};
use crate::request::path::{PathTarget, encode};
use crate::webdav::permit_change;
use flotilla_file_space::admission::check_folder_above;
use flotilla_file_space::partner::below_the_top;
use flotilla_file_space::{Operation, Problem, codes};

/// The file or folder that a request changes.
fn subject(head: RequestHead<'_>) -> Result<FilePath, Problem> {
    below_the_top(&PathTarget::parse(head.uri.path())?.into_path())
}

pub(crate) async fn delete(context: &Context, head: RequestHead<'_>) -> Result<HttpResponse, Problem> {
    let caller = authenticate(context, head).await?;
    let path = subject(head)?;
    let conditions = Conditions::parse(head.headers)?;
    let mut permit = permit_change(&caller, head, Operation::Remove(path)).await?;
    if conditions.check_change(permit.entry()?.file()).is_err() {
        // Refuse the change only after checking against the latest state.
        permit = caller.authorise(context.latest_or_refuse().await?, permit.operation().clone())?;
    }
    match permit.entry()? {
        Entry::File(file) => match conditions.check_change(Some(file)).map_err(|_| unexpected())? {
            PutCondition::MustMatch(sha256) => permit.remove_file(Some(sha256)).await?,
            _ => permit.remove_file(None).await?,
        },
        Entry::Folder(_) if conditions != Conditions::default() => return Err(unexpected()),
        Entry::Folder(_) => permit.remove_folder(true).await?,
    }
    Ok(HttpResponse::NoContent().finish())
}

fn unexpected() -> Problem {
    Problem::new(&codes::PRECONDITION_FAILED, "the file does not match the precondition")
}

pub(crate) async fn make_folder(context: &Context, head: RequestHead<'_>) -> Result<HttpResponse, Problem> {
    let caller = authenticate(context, head).await?;
    let has_body =
        head.content_length()?.is_some_and(|length| length > 0) || head.headers.contains_key(header::TRANSFER_ENCODING);
    if has_body {
        return Err(Problem::new(&codes::ENCODING_UNSUPPORTED, "MKCOL does not accept a body"));
    }
    let made = async {
        let permit = permit_change(&caller, head, Operation::MakeFolder(subject(head)?)).await?;
        check_folder_above(context, permit.state(), &caller.account, &below_the_top(permit.path())?)?;
        permit.make_folder().await
    };
    match made.await {
        Ok(()) => Ok(HttpResponse::Created().finish()),
        Err(problem) if problem.is_of(&codes::FOLDER_EXISTS) || problem.is_of(&codes::TOP_FOLDER) => {
            let problem = Problem::new(&codes::FOLDER_EXISTS, "a file or folder with this name exists");
            Err(problem.with(header::ALLOW, "OPTIONS, GET, HEAD, DELETE, PROPFIND"))
        }
        Err(problem) => Err(problem),
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum MoveOrCopy {
    Move,
    Copy,
}

/// MOVE and COPY.
pub(crate) async fn place(
    context: &Context,
    head: RequestHead<'_>,
    placing: MoveOrCopy,
) -> Result<HttpResponse, Problem> {
    let caller = authenticate(context, head).await?;
    let conditions = Conditions::parse(head.headers)?;
    let to = destination(head, &context.state())?;
    let replaces = match text(head.headers, "overwrite")?.as_deref() {
        // A folder is replaced only if the client explicitly asks for it.
        None => Replaces::File,
        Some("T") => Replaces::FileOrFolder,
        Some("F") => Replaces::Nothing,
        Some(other) => return Err(Problem::header("overwrite", format!("{other:.20} is neither T nor F"))),
    };
    let is_shallow = text(head.headers, "depth")?.as_deref() == Some("0");
    if conditions != Conditions::default() {
        // The log cannot check every condition, so this node has to catch up first.
        context.latest_or_refuse().await?;
    }
    let from = subject(head)?;
    let operation = match placing {
        MoveOrCopy::Move => Operation::Move { from, to, replaces },
        MoveOrCopy::Copy => Operation::Copy { from, to, replaces, is_shallow },
    };
    let permit = permit_change(&caller, head, operation).await?;
    let (Operation::Move { to, .. } | Operation::Copy { to, .. }) = permit.operation() else {
        return Err(unexpected());
    };
    let condition = conditions.check_change(permit.entry()?.file()).map_err(|_| unexpected())?;
    check_folder_above(context, permit.state(), &caller.account, to)?;
    let has_replaced = match condition {
        PutCondition::MustMatch(sha256) => permit.place_matching(sha256).await?,
        _ => permit.place().await?,
    };
    if has_replaced {
        return Ok(HttpResponse::NoContent().finish());
    }
    Ok(HttpResponse::Created().insert_header((header::LOCATION, format!("/files/{}", encode(to.as_str())))).finish())
}

/// The path in `Destination`, which may be a full URL on this server or just a path.
fn destination(head: RequestHead<'_>, state: &State) -> Result<FilePath, Problem> {
    let value =
        text(head.headers, "destination")?.ok_or_else(|| Problem::header("destination", "the header is missing"))?;
    let path = match value.split_once("://") {
        Some((scheme, rest)) => {
            let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
            if !is_this_server(head, state, scheme, authority)? {
                return Err(
                    Problem::new(&codes::OTHER_SERVER, "the destination is on a different host").field("destination")
                );
            }
            path.to_owned()
        }
        None => value,
    };
    if path.contains(['?', '#']) {
        return Err(Problem::header("destination", "a query or fragment is not allowed"));
    }
    let target = PathTarget::parse(&path).map_err(Problem::from);
    target.and_then(|target| below_the_top(&target.into_path())).map_err(|problem| problem.field("destination"))
}

/// Matches the host name that the client used, or any known name of a node. Proxies may rewrite `Host`.
fn is_this_server(head: RequestHead<'_>, state: &State, scheme: &str, authority: &str) -> Result<bool, Problem> {
    let host = text(head.headers, header::HOST.as_str())?;
    let port = if scheme.eq_ignore_ascii_case("http") { ":80" } else { ":443" };
    let plain = |name: &str| name.strip_suffix(port).unwrap_or(name).to_ascii_lowercase();
    let known = state.members.values().filter_map(|member| Some(member.transfer_url.split_once("://")?.1));
    let known = known.map(|rest| rest.split('/').next().unwrap_or_default());
    Ok(host.as_deref().into_iter().chain(known).any(|name| plain(name) == plain(authority)))
}
