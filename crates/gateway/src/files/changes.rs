//! DELETE, MKCOL, MOVE and COPY: changes of the name space. No bytes move.

use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::http::header;
use flotilla_model::{
    AccountName, ActivityKind, Command, CopyEntry, Entry, FilePath, MoveEntry, Outcome, PutCondition, Replaces, State,
};

use crate::access::authenticate;
use crate::context::{Context, now_ms};
use crate::request::conditions::Conditions;
use crate::request::head::{Head, text};
use crate::request::path::{Target, encode};
use crate::webdav::check_locks;
use flotilla_partners::Problem;
use flotilla_partners::Touched;
use flotilla_partners::admission::check_folder_above;
use flotilla_partners::codes;
use flotilla_partners::commit::{Repeat, commit};

/// The subject of a request: a file or folder that is there.
struct Found {
    path: FilePath,
    entry: Entry,
}

async fn find(
    context: &Context,
    head: Head<'_>,
    account: &AccountName,
    state: &mut Arc<State>,
) -> Result<Found, Problem> {
    let path = match Target::parse(head.uri.path())?.spelled(state, account) {
        Target::File(path) => path,
        Target::Folder(folder) if folder.is_empty() => {
            return Err(Problem::new(&codes::TOP_FOLDER, "the top folder of an account cannot be moved or deleted"));
        }
        Target::Folder(folder) => parse(&folder)?,
    };
    if state.entry(account, path.as_str()).is_none() {
        // The state of this node may be old: only the latest state says that something is not there.
        *state = context.latest_or_refuse().await?;
    }
    let entry = state.entry(account, path.as_str()).cloned();
    let entry = entry.ok_or_else(|| Problem::new(&codes::NOT_FOUND, format!("there is no {path:?}")))?;
    Ok(Found { path, entry })
}

fn parse(path: &str) -> Result<FilePath, Problem> {
    FilePath::parse(path).map_err(|error| Problem::new(&codes::BAD_PATH, error))
}

pub(crate) async fn delete(context: &Context, head: Head<'_>) -> Result<HttpResponse, Problem> {
    let (account, mut state) = authenticate(context, head).await?;
    let Found { path, entry } = find(context, head, &account, &mut state).await?;
    check_locks(&state, &account, head, &[Touched::tree(path.as_str())])?;
    let conditions = Conditions::parse(head.headers)?;
    let (owner, removed) = (account.clone(), path.to_string());
    let command = match entry {
        Entry::File(_) => {
            let check = |state: &State| conditions.check_change(state.file(&account, &path)).map_err(|_| unexpected());
            let condition = match check(&state) {
                Ok(condition) => condition,
                // Only the latest state refuses a change.
                Err(_) => check(context.latest_or_refuse().await?.as_ref())?,
            };
            let expected = match condition {
                PutCondition::MustMatch(sha256) => Some(sha256),
                _ => None,
            };
            Command::RemoveFile { account, path, expected }
        }
        Entry::Folder(_) if conditions != Conditions::default() => return Err(unexpected()),
        Entry::Folder(_) => Command::RemoveFolder { account, path, with_contents: true, now_ms: now_ms() },
    };
    commit(context, command, Repeat::Never).await?;
    context.activity.changed(head.client(), &owner, ActivityKind::Delete, (&removed, None));
    Ok(HttpResponse::NoContent().finish())
}

fn unexpected() -> Problem {
    Problem::new(&codes::PRECONDITION_FAILED, "the file is not the expected one")
}

pub(crate) async fn make_folder(context: &Context, head: Head<'_>) -> Result<HttpResponse, Problem> {
    let (account, state) = authenticate(context, head).await?;
    let has_body =
        head.content_length()?.is_some_and(|length| length > 0) || head.headers.contains_key(header::TRANSFER_ENCODING);
    if has_body {
        return Err(Problem::new(&codes::ENCODING_UNSUPPORTED, "MKCOL takes no body"));
    }
    let path = match Target::parse(head.uri.path())?.spelled(&state, &account) {
        Target::Folder(folder) if folder.is_empty() => return Err(exists("/")),
        Target::Folder(folder) => parse(&folder)?,
        Target::File(path) => path,
    };
    if state.entry(&account, path.as_str()).is_some() {
        return Err(exists(path.as_str()));
    }
    if !state.has_folders() {
        // Until the upgrade is finished, folders come with their first file.
        return Ok(HttpResponse::Created().finish());
    }
    check_folder_above(context, &state, &account, &path)?;
    check_locks(&state, &account, head, &[Touched::new_name(path.as_str())])?;
    let command = Command::MakeFolder { account: account.clone(), path: path.clone(), now_ms: now_ms() };
    commit(context, command, Repeat::Never).await?;
    context.activity.changed(head.client(), &account, ActivityKind::MakeFolder, (path.as_str(), None));
    Ok(HttpResponse::Created().finish())
}

fn exists(path: &str) -> Problem {
    Problem::new(&codes::FOLDER_EXISTS, format!("{path:?} exists"))
        .with(header::ALLOW, "OPTIONS, GET, HEAD, DELETE, PROPFIND")
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Placing {
    Move,
    Copy,
}

/// MOVE and COPY.
pub(crate) async fn place(context: &Context, head: Head<'_>, placing: Placing) -> Result<HttpResponse, Problem> {
    let (account, mut state) = authenticate(context, head).await?;
    let conditions = Conditions::parse(head.headers)?;
    let to = destination(head, &state)?;
    let replaces = match text(head.headers, "overwrite")?.as_deref() {
        // A folder is replaced only for those who say so.
        None => Replaces::File,
        Some("T") => Replaces::FileOrFolder,
        Some("F") => Replaces::Nothing,
        Some(other) => return Err(Problem::header("overwrite", format!("{other:.20} is neither T nor F"))),
    };
    let is_shallow = text(head.headers, "depth")?.as_deref() == Some("0");
    if conditions != Conditions::default() {
        // The command has no condition that the log could check: what this node knows may be too old.
        state = context.latest().await.unwrap_or(state);
    }
    let Found { path: from, entry } = find(context, head, &account, &mut state).await?;
    let to = match Target::File(to).spelled(&state, &account) {
        Target::File(to) => to,
        Target::Folder(folder) => parse(&folder)?,
    };
    conditions.check_change(entry.file()).map_err(|_| unexpected())?;
    check_folder_above(context, &state, &account, &to)?;
    let touched = [Touched::tree(from.as_str()), Touched::tree(to.as_str())];
    check_locks(&state, &account, head, &touched[usize::from(placing == Placing::Copy)..])?;
    let location = format!("/files/{}", encode(to.as_str()));
    let now_ms = now_ms();
    let (owner, former, new) = (account.clone(), from.to_string(), to.to_string());
    let command = match placing {
        Placing::Copy => Command::CopyEntry(CopyEntry { account, from, to, replaces, is_shallow, now_ms }),
        Placing::Move if state.has_folders() => Command::MoveEntry(MoveEntry { account, from, to, replaces, now_ms }),
        Placing::Move => Command::MoveFile { account, from, to, overwrite: replaces != Replaces::Nothing, now_ms },
    };
    let outcome = commit(context, command, Repeat::Never).await?;
    let kind = if placing == Placing::Copy { ActivityKind::Copy } else { ActivityKind::Rename };
    context.activity.changed(head.client(), &owner, kind, (&former, Some(&new)));
    match outcome {
        Outcome::Placed { replaced: true } | Outcome::FileStored { replaced: true, .. } => {
            Ok(HttpResponse::NoContent().finish())
        }
        _ => Ok(HttpResponse::Created().insert_header((header::LOCATION, location)).finish()),
    }
}

/// The path in `Destination`, which is a whole URL of this server or only its path.
fn destination(head: Head<'_>, state: &State) -> Result<FilePath, Problem> {
    let value =
        text(head.headers, "destination")?.ok_or_else(|| Problem::header("destination", "the header is missing"))?;
    let path = match value.split_once("://") {
        Some((scheme, rest)) => {
            let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
            if !is_this_server(head, state, scheme, authority)? {
                return Err(Problem::new(&codes::OTHER_SERVER, "the host is another one").field("destination"));
            }
            path.to_owned()
        }
        None => value,
    };
    if path.contains(['?', '#']) {
        return Err(Problem::header("destination", "a query or fragment is not allowed"));
    }
    match Target::parse(&path) {
        Ok(Target::File(path)) => Ok(path),
        Ok(Target::Folder(folder)) if folder.is_empty() => {
            Err(Problem::new(&codes::TOP_FOLDER, "the top folder of an account cannot be moved or deleted"))
        }
        Ok(Target::Folder(folder)) => parse(&folder),
        Err(error) => Err(error.into()),
    }
    .map_err(|problem: Problem| problem.field("destination"))
}

/// By the name under which the client has asked, or one by which a node is known. Proxies set a `Host` of their own.
fn is_this_server(head: Head<'_>, state: &State, scheme: &str, authority: &str) -> Result<bool, Problem> {
    let host = text(head.headers, header::HOST.as_str())?;
    let port = if scheme.eq_ignore_ascii_case("http") { ":80" } else { ":443" };
    let plain = |name: &str| name.strip_suffix(port).unwrap_or(name).to_ascii_lowercase();
    let known = state.members.values().filter_map(|member| Some(member.transfer_url.split_once("://")?.1));
    let known = known.map(|rest| rest.split('/').next().unwrap_or_default());
    Ok(host.as_deref().into_iter().chain(known).any(|name| plain(name) == plain(authority)))
}
