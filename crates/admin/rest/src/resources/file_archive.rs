//! `archive`: files as they were received and sent. Only administrators with the right to handle files get their contents.

use actix_web::body::SizedStream;
use actix_web::http::{StatusCode, header};
use actix_web::{HttpResponse, web};
use flotilla_api::{ArchiveQuery, ArchiveRemovalQuery, ArchivedFileList, ArchivedFileView, Done, from_ms, to_ms};
use flotilla_model::approvals::{EffectKind, contents_in_words};
use flotilla_model::{
    AccountName, ArchiveSelection, ArchivedAs, ArchivedFile, BlobId, Command, FilePath, NoSuchArchivedFile, Rejection,
    RemoveArchivedFiles, State, Transfer, TransferId,
};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use super::{done, page_size};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::listing::{Found, Part, SortKey, select};
use crate::problems::Code;
use crate::server::{Administer, ReadOf, Scope, StaffAction, StaffOperation, StaffPermit, now_ms};

pub(super) const CONTENTS: &str = "application/octet-stream";

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Logs);
    routes.get("/archive", list).named("listArchivedFiles", "Archived files, newest first");
    routes
        .delete("/archive", remove_of_account)
        .named("deleteArchivedFiles", "Removes the archived files of an account before their time is over")
        .explained("The files are removed in the background.")
        .refuses(&[Code::NotFound]);
    routes.get("/archive/{id}", show).named("getArchivedFile", "One archived file");
    routes
        .delete("/archive/{id}", remove)
        .named("deleteArchivedFile", "Removes an archived file before its time is over");
    routes
        .get("/archive/{id}/contents", contents)
        .named("getArchivedContents", "The contents of an archived file; recorded in the audit log")
        .answers_as(StatusCode::OK, CONTENTS, "The bytes that were received or sent")
        .explained("Needs the right to handle files.")
        .refuses(&[Code::WrongState, Code::ApprovalRequired]);
}

/// All conditions of the query must hold.
struct ArchiveFilter {
    query: ArchiveQuery,
    /// The search text, in lower case.
    contains: String,
    /// Takes the place of the condition on the account.
    selection: Option<ArchiveSelection>,
    scope: Scope,
    /// The query's transfer, if a step may have packed it together with others.
    packed: Option<Transfer>,
}

impl ArchiveFilter {
    fn new(state: &State, query: ArchiveQuery, scope: Scope) -> Result<Self, ApiError> {
        if query.direction.as_deref().is_some_and(|direction| !matches!(direction, "received" | "sent")) {
            return Err(ApiError::invalid("direction", "the direction must be received or sent"));
        }
        let mut selection = None;
        if query.with_deliveries == Some(true) {
            let account = AccountName::parse(query.account.as_deref().unwrap_or_default())
                .map_err(|error| ApiError::invalid("account", error.to_string()))?;
            // The result would tell a delegate the site of another unit's account.
            if !scope.covers(&account) {
                return Err(ApiError::not_found(format!("there is no account {account}")));
            }
            selection = Some(ArchiveSelection::with_deliveries(state, account, query.until.map_or(u64::MAX, to_ms)));
        }
        Ok(Self {
            selection,
            contains: query.contains.as_deref().unwrap_or_default().to_lowercase(),
            query,
            scope,
            packed: None,
        })
    }

    async fn with_packed_files(mut self, admin: &Admin) -> Result<Self, ApiError> {
        let Some(id) = self.query.transfer.map(TransferId) else { return Ok(self) };
        let state = admin.view().state;
        let mut row = state.transfer(id).cloned();
        if row.is_none() {
            row = admin.read_records(state, move |records| records.history.transfer(records.state, id).0).await?;
        }
        self.packed = row.filter(is_packed);
        Ok(self)
    }

    fn accepts(&self, state: &State, number: u64, row: &ArchivedFile) -> bool {
        let ArchiveQuery { account, direction, to, since, until, .. } = &self.query;
        let is_to_other_unit = row.delivery().is_some_and(|one| {
            one.destination.is_account && self.scope.view(state).hides_account(&one.destination.name)
        });
        let is_of_account = match &self.selection {
            Some(selection) => selection.removes(state, number, row),
            None => account.as_deref().is_none_or(|name| row.account.as_str().eq_ignore_ascii_case(name)),
        };
        is_of_account
            && direction.as_deref().is_none_or(|direction| direction == direction_of(row))
            && to.as_ref().is_none_or(|name| row.delivery().is_some_and(|one| one.destination.name == *name))
            && since.is_none_or(|since| row.at_ms >= to_ms(since))
            && until.is_none_or(|until| row.at_ms < to_ms(until))
            && (self.contains.is_empty() || row.path.as_str().to_lowercase().contains(&self.contains))
            && is_visible(state, row, &self.scope)
            // A search must not confirm a guess about a name that is withheld.
            && ((to.is_none() && self.contains.is_empty()) || !is_to_other_unit)
    }

    /// The matching files before the cursor, newest first.
    fn find<'a>(&'a self, state: &'a State) -> impl Iterator<Item = (u64, &'a ArchivedFile)> {
        let end = self.query.cursor.unwrap_or(u64::MAX);
        let all = state.archive.range(..end).rev().map(|(number, row)| (*number, row));
        let rows: Box<dyn Iterator<Item = (u64, &'a ArchivedFile)> + 'a> = match (self.query.transfer, &self.packed) {
            (_, Some(packed)) => Box::new(all.filter(move |(_, row)| row.transfer == packed.id || row.carries(packed))),
            (Some(id), None) => {
                Box::new(state.archive.of_transfer(TransferId(id)).rev().filter(move |(number, _)| *number < end))
            }
            (None, None) => Box::new(all),
        };
        rows.filter(move |(number, row)| self.accepts(state, *number, row))
    }
}

/// The delegate of an account does not see the files of a removed account with the same name.
fn is_visible(state: &State, row: &ArchivedFile, scope: &Scope) -> bool {
    !scope.is_of_delegate() || (scope.covers(&row.account) && row.knows_account(state, &row.account))
}

fn is_packed(row: &Transfer) -> bool {
    row.steps.iter().any(|step| step.kind == "compress")
}

fn direction_of(row: &ArchivedFile) -> &'static str {
    if row.delivery().is_some() { "sent" } else { "received" }
}

pub(crate) async fn list(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    query: web::Query<ArchiveQuery>,
) -> Result<web::Json<ArchivedFileList>, ApiError> {
    let limit = page_size(query.limit)?;
    let state = admin.view().state;
    let wanted = ArchiveFilter::new(&state, query.into_inner(), scope)?.with_packed_files(&admin).await?;
    let found = move || {
        let mut rows = wanted.find(&state).peekable();
        let items: Vec<_> =
            rows.by_ref().take(limit).map(|(number, row)| describe(&state, &wanted.scope, number, row)).collect();
        let next_cursor = items.last().filter(|_| rows.peek().is_some()).map(|row| row.id);
        let sizes = items.iter().map(|row| row.size_bytes).chain(rows.map(|(_, row)| row.length));
        let add = |(files, bytes): (u64, u64), size: u64| (files + 1, bytes.saturating_add(size));
        let (total_files, total_bytes) = wanted.query.cursor.is_none().then(|| sizes.fold((0, 0), add)).unzip();
        ArchivedFileList { items, next_cursor, total_files, total_bytes }
    };
    web::block(found).await.map(web::Json).map_err(|error| ApiError::internal(error.to_string()))
}

/// Returns a page of matching files, their number, and the sum of their sizes. Used by the console.
pub async fn search(
    admin: &Admin,
    ReadOf(scope): ReadOf,
    query: ArchiveQuery,
    part: Part,
) -> Result<(Found<ArchivedFileView>, u64), ApiError> {
    let state = admin.view().state;
    let wanted = ArchiveFilter::new(&state, query, scope)?.with_packed_files(admin).await?;
    let found = move || {
        let mut bytes = 0_u64;
        let rows = wanted.find(&state).inspect(|(_, row)| bytes = bytes.saturating_add(row.length));
        let found = select(rows, &part, |(number, row), column| match column {
            "name" => SortKey::Text(row.path.file_name()),
            "account" => SortKey::Text(row.account.as_str()),
            "size" => SortKey::Number(row.length),
            _ => SortKey::Number(*number),
        });
        (found.map(|(number, row)| describe(&state, &wanted.scope, number, row)), bytes)
    };
    web::block(found).await.map_err(|error| ApiError::internal(error.to_string()))
}

pub(super) fn find<'a>(state: &'a State, number: u64, scope: &Scope) -> Result<&'a ArchivedFile, ApiError> {
    let row = state.archive.get(&number).filter(|row| is_visible(state, row, scope));
    row.ok_or_else(|| Rejection::from(NoSuchArchivedFile { number }).into())
}

async fn show(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    id: web::Path<u64>,
) -> Result<web::Json<ArchivedFileView>, ApiError> {
    let state = admin.view().state;
    Ok(web::Json(describe(&state, &scope, *id, find(&state, *id, &scope)?)))
}

/// Reads the latest state, because a node that is cut off must not serve a file that was removed or rejected meanwhile.
pub async fn contents(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    id: web::Path<u64>,
) -> Result<HttpResponse, ApiError> {
    let state = admin.fresh_view().await?.state;
    let row = find(&state, *id, &Scope::All)?;
    if state.contents.is_held(row.blob) {
        let error = ApiError::new(Code::WrongState, format!("the virus scanner has not released {}", row.path));
        return Err(error.remedy("wait for the scan, or see 'flotilla quarantine list'"));
    }
    let reading = StaffOperation {
        name: "file.get",
        subject: format!("{} of {}, archived as {}", row.path, row.account, *id),
        values: [None, Some(contents_in_words(row.length, row.sha256))],
        effects: vec![EffectKind::ReadContents.on(&row.account)],
    };
    let permit = admin.authorise(&caller, StaffAction::Operation(reading)).await?;
    attachment(&permit, row.blob, row.length, &row.path).await
}

/// The contents as a download under the file's name.
pub(super) async fn attachment(
    permit: &StaffPermit<'_>,
    blob: BlobId,
    length: u64,
    path: &FilePath,
) -> Result<HttpResponse, ApiError> {
    let opened = permit
        .open(blob)
        .await
        .map_err(|error| ApiError::new(Code::Unavailable, format!("the contents of {path} cannot be read: {error}")));
    let stream = permit.settle_download(permit.settle(opened).await?, Some(length));
    let name = utf8_percent_encode(path.file_name(), NON_ALPHANUMERIC);
    Ok(HttpResponse::Ok()
        .content_type(CONTENTS)
        .insert_header((header::CONTENT_DISPOSITION, format!("attachment; filename*=UTF-8''{name}")))
        .body(SizedStream::new(length, stream)))
}

pub async fn remove(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    id: web::Path<u64>,
) -> Result<web::Json<Done>, ApiError> {
    let command = Command::Files(RemoveArchivedFiles { files: ArchiveSelection::One(*id) });
    Ok(done(&admin.change(&caller, command).await?))
}

async fn remove_of_account(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    query: web::Query<ArchiveRemovalQuery>,
) -> Result<web::Json<Done>, ApiError> {
    let account =
        AccountName::parse(&query.account).map_err(|error| ApiError::invalid("account", error.to_string()))?;
    let state = admin.fresh_view().await?.state;
    // A request that waits for its approval must not cover the files that arrive meanwhile.
    let before_ms = query.until.map_or(u64::MAX, to_ms).min(now_ms().max(state.clock_ms()) + 1);
    let files = if query.with_deliveries == Some(true) {
        ArchiveSelection::with_deliveries(&state, account, before_ms)
    } else {
        ArchiveSelection::OfAccount { account, before_ms }
    };
    let wanted = files.clone();
    let has_files = web::block(move || state.archive.iter().any(|(number, row)| wanted.covers(*number, row)));
    if !has_files.await.map_err(|error| ApiError::internal(error.to_string()))? {
        return Err(ApiError::not_found(format!("the archive has no files of {} from that time", query.account)));
    }
    Ok(done(&admin.change(&caller, Command::Files(RemoveArchivedFiles { files })).await?))
}

fn describe(state: &State, scope: &Scope, number: u64, row: &ArchivedFile) -> ArchivedFileView {
    let arrival = if let ArchivedAs::Received(arrival) = &row.kind { Some(arrival) } else { None };
    let view = ArchivedFileView {
        id: number,
        account: row.account.to_string(),
        is_of_removed_account: !row.knows_account(state, &row.account),
        direction: direction_of(row).to_owned(),
        path: row.path.to_string(),
        destination: row.delivery().map(|delivery| delivery.destination.name.clone()),
        is_to_account: row.receiver().is_some(),
        remote: arrival.map(|arrival| scope.shown_remote(state, &row.account, arrival.protocol, &arrival.remote)),
        size_bytes: row.length,
        sha256: row.sha256.to_string(),
        transfer: row.transfer.0,
        archived_at: from_ms(row.at_ms),
        kept_until: from_ms(row.kept_until_ms(state)),
        is_withheld: state.contents.is_held(row.blob),
        is_unavailable: !flotilla_model::contents::is_available(state, row.blob),
    };
    scope.shown(state, view)
}
