//! `files/contents`, `files/folders`: lets administrators with the right to handle files put, get and move them.

use std::io;
use std::time::Duration;

use actix_web::http::StatusCode;
use actix_web::{HttpResponse, web};
use flotilla_api::{Done, EntryMove, EntryName, FileSaved, NewFileQuery};
use flotilla_model::approvals::{EffectKind, StaffEffect, contents_in_words};
use flotilla_model::{
    AccountName, Command, FilePath, MakeFolder, MoveEntry, NameTaken, NoSuchFile, Protocol, PutCondition, Rejection,
    Replaces, Sha256, State, files,
};
use futures::{SinkExt, StreamExt};
use tokio::time::timeout;

use super::done;
use super::file_archive::{CONTENTS, attachment};
use super::shared_routes::name_at;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Body, Caller, OperateOf, StaffAction, StaffOperation, now_ms};
use crate::{Admin, ContentStream, FileOrder};

/// An upload that sends nothing for this long has ended.
const STALL_TIMEOUT: Duration = Duration::from_secs(300);
const NEEDS_RIGHT: &str = "Needs the right to handle files.";

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Accounts);
    routes
        .get("/files/contents", get)
        .named("getFileContents", "The contents of a file; recorded in the audit log")
        .explained("Needs the right to handle files. The file does not count as fetched by the partner.")
        .answers_as(StatusCode::OK, CONTENTS, "The file's bytes")
        .refuses(&[Code::NotFound, Code::WrongState, Code::ApprovalRequired]);
    routes
        .put("/files/contents", put)
        .named("putFileContents", "Puts a file into an account")
        .explained("Needs the right to handle files. Only a route with `when metadata=protocol=admin` takes the file.")
        .refuses(&[Code::NotFound, Code::WrongState]);
    routes
        .post("/files/folders", make_folder)
        .named("makeFolder", "Creates a folder and its parents")
        .explained(NEEDS_RIGHT)
        .refuses(&[Code::NotFound, Code::WrongState]);
    routes
        .post("/files/operations/move", move_entry)
        .named("moveFile", "Moves or renames a file or a folder")
        .explained("Needs the right to handle files. As after a rename by the partner, a file that no route has taken can start one.")
        .refuses(&[Code::NotFound, Code::WrongState]);
}

/// Finds an account whose files the caller wants to handle.
pub(super) fn account_named(state: &State, caller: &Caller, account: &str) -> Result<AccountName, ApiError> {
    let account: AccountName = name_at("account", account)?;
    caller.check_effects(state, &[EffectKind::WriteContents.on(&account)])?;
    let row = state.partners.accounts().get(&account);
    row.map(|row| row.name.clone()).ok_or_else(|| ApiError::not_found(format!("there is no account {account}")))
}

/// The path as the account has it: names that differ only in their Unicode form are the same.
/// Fails if the caller may not learn whether it exists.
pub(super) fn path_in(
    state: &State,
    caller: &Caller,
    account: &AccountName,
    field: &str,
    text: &str,
) -> Result<FilePath, ApiError> {
    let parse =
        |text: &str| FilePath::parse(text).map_err(|error| ApiError::invalid(field, format!("{text:.300?}: {error}")));
    let path = parse(&files::spelled(state, account, parse(text.trim_end_matches('/'))?.as_str()))?;
    caller.check_effects(state, &[EffectKind::ReadNames.at(state, account, path.as_str())])?;
    Ok(path)
}

/// Gives the request's body to `consume`. The body itself cannot leave its thread.
pub(super) async fn with_body<T>(mut body: web::Payload, consume: impl AsyncFnOnce(ContentStream) -> T) -> T {
    let (mut sender, pieces) = futures::channel::mpsc::channel(1);
    let pass_on = async move {
        while let Some(piece) = timeout(STALL_TIMEOUT, body.next()).await.ok().flatten() {
            if sender.send(piece.map_err(|error| io::Error::other(error.to_string()))).await.is_err() {
                return;
            }
        }
    };
    futures::join!(pass_on, consume(pieces.boxed())).1
}

fn operation(
    name: &'static str,
    effect: StaffEffect,
    account: &AccountName,
    path: &FilePath,
    values: [Option<String>; 2],
) -> StaffOperation {
    StaffOperation { name, subject: format!("{path} of {account}"), values, effects: vec![effect] }
}

pub async fn get(
    admin: web::Data<Admin>,
    guard: OperateOf,
    name: web::Query<EntryName>,
) -> Result<HttpResponse, ApiError> {
    let state = admin.fresh_view().await?.state;
    let account = account_named(&state, &guard.0, &name.account)?;
    let path = path_in(&state, &guard.0, &account, "path", &name.path)?;
    let file = state.file(&account, &path).ok_or_else(|| Rejection::from(NoSuchFile { path: path.clone() }))?;
    if state.contents.is_held(file.blob) {
        let error = ApiError::new(Code::WrongState, format!("the virus scanner has not released {path}"));
        return Err(error.remedy("wait for the scan, or see 'flotilla quarantine list'"));
    }
    let contents = Some(contents_in_words(file.length, file.sha256));
    let effect = EffectKind::ReadContents.at(&state, &account, path.as_str());
    let reading = operation("file.get", effect, &account, &path, [None, contents]);
    let permit = admin.authorise(&guard.0, StaffAction::Operation(reading)).await?;
    attachment(&permit, file.blob, file.length, &path).await
}

async fn put(
    admin: web::Data<Admin>,
    guard: OperateOf,
    query: web::Query<NewFileQuery>,
    body: web::Payload,
) -> Result<web::Json<FileSaved>, ApiError> {
    with_body(body, async |pieces| put_file(&admin, &guard, &query, pieces).await).await.map(web::Json)
}

/// The audit row comes first, so that no file enters without one.
pub async fn put_file(
    admin: &Admin,
    guard: &OperateOf,
    query: &NewFileQuery,
    pieces: ContentStream,
) -> Result<FileSaved, ApiError> {
    let (state, caller) = (admin.fresh_view().await?.state, &guard.0);
    let account = account_named(&state, &guard.0, &query.account)?;
    if query.path.ends_with('/') {
        return Err(ApiError::invalid("path", "a file name cannot end with a slash"));
    }
    let path = path_in(&state, &guard.0, &account, "path", &query.path)?;
    let sha256 = Sha256::parse(&query.sha256)
        .ok_or_else(|| ApiError::invalid("sha256", "64 hexadecimal digits are expected"))?;
    let former = state.check_target(&account, &path, query.size_bytes)?;
    files::check_name(&state, &account, &path)?;
    if former.is_some() && !query.replace {
        return Err(name_taken(path).at("replace"));
    }
    let values = [former.as_ref().map(|old| (old.length, old.sha256)), Some((query.size_bytes, sha256))];
    let writing = operation(
        "file.put",
        EffectKind::WriteContents.at(&state, &account, path.as_str()),
        &account,
        &path,
        values.map(|one| one.map(|(length, sha256)| contents_in_words(length, sha256))),
    );
    if query.check_only {
        admin.require_approval(caller, &state, writing.record()).await?;
        return Ok(FileSaved::default());
    }
    let permit = admin.authorise(caller, StaffAction::Operation(writing)).await?;
    let order = FileOrder {
        condition: former.map_or(PutCondition::MustNotExist, |old| PutCondition::MustMatch(old.sha256)),
        sha256: Some(sha256),
        ..FileOrder::new(&state, caller, &account, path, query.size_bytes)
    };
    permit.store(order, pieces).await
}

fn name_taken(path: FilePath) -> ApiError {
    ApiError::new(Code::WrongState, NameTaken { path }.to_string()).remedy("choose another name, or allow replacing it")
}

impl FileOrder {
    /// An order for an imported file without a time.
    pub(super) fn new(state: &State, caller: &Caller, account: &AccountName, path: FilePath, length: u64) -> Self {
        Self {
            account: account.clone(),
            account_created_ms: state.partners.accounts().get(account).map(|row| row.incarnation()),
            path,
            length,
            sha256: None,
            modified_ms: None,
            protocol: Protocol::Admin,
            remote: format!("{} from {}", caller.name, caller.remote),
            condition: PutCondition::Imported,
        }
    }
}

pub async fn make_folder(
    admin: web::Data<Admin>,
    guard: OperateOf,
    Body(name): Body<EntryName>,
) -> Result<web::Json<Done>, ApiError> {
    let state = admin.fresh_view().await?.state;
    let account = account_named(&state, &guard.0, &name.account)?;
    let path = path_in(&state, &guard.0, &account, "path", &name.path)?;
    Ok(done(&admin.change(&guard.0, Command::Files(MakeFolder { account, path, now_ms: now_ms() })).await?))
}

pub async fn move_entry(
    admin: web::Data<Admin>,
    guard: OperateOf,
    Body(request): Body<EntryMove>,
) -> Result<web::Json<Done>, ApiError> {
    let state = admin.fresh_view().await?.state;
    let account = account_named(&state, &guard.0, &request.account)?;
    let from = path_in(&state, &guard.0, &account, "from", &request.from)?;
    let to = if request.to.ends_with('/') { format!("{}{}", request.to, from.file_name()) } else { request.to };
    let to = path_in(&state, &guard.0, &account, "to", &to)?;
    if !request.replace && state.stored_entry(&account, to.as_str()).is_some() {
        return Err(name_taken(to));
    }
    let replaces = if request.replace { Replaces::File } else { Replaces::Nothing };
    let command = Command::Files(MoveEntry(MoveEntry {
        account,
        from,
        to,
        replaces,
        now_ms: now_ms(),
        expected: None,
        source_sha256: None,
    }));
    Ok(done(&admin.change(&guard.0, command).await?))
}
