//! `quarantine`: files that a virus scanner has rejected. For administrators only.

use actix_web::web;
use flotilla_api::{Done, Page, QuarantineView, from_ms};
use flotilla_model::{BlobId, Command, EndQuarantine, QuarantinedFile, State, contents};

use super::done;
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Administer, Caller};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Routes);
    routes.get("/quarantine", list).named("listQuarantine", "Files that a virus scanner has rejected, newest first");
    routes
        .post("/quarantine/{file}/operations/release", release)
        .named("releaseFromQuarantine", "Returns a file to its folder; its route continues after the scan")
        .refuses(&[Code::WrongState]);
    routes
        .delete("/quarantine/{file}", remove)
        .named("deleteFromQuarantine", "Deletes a file and discards its event")
        .refuses(&[Code::WrongState]);
}

pub(super) fn describe(state: &State, row: &QuarantinedFile) -> QuarantineView {
    QuarantineView {
        id: row.original.file.blob.to_string(),
        account: row.original.account.to_string(),
        path: row.original.file.path.to_string(),
        size_bytes: row.original.file.length,
        sha256: row.original.file.sha256.to_string(),
        transfer: row.original.file.transfer.recorded().0,
        reason: row.reason.clone(),
        since: from_ms(row.since_ms),
        is_unavailable: !contents::is_available(state, row.original.file.blob),
    }
}

pub async fn list(admin: web::Data<Admin>, _: Administer) -> Result<web::Json<Page<QuarantineView>>, ApiError> {
    let state = admin.view().state;
    let items = state.files.quarantine().values().rev().map(|row| describe(&state, row)).collect();
    Ok(web::Json(Page { items, next_cursor: None }))
}

pub async fn release(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    id: web::Path<String>,
) -> Result<web::Json<Done>, ApiError> {
    end(&admin, &caller, &id, true).await
}

pub async fn remove(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    id: web::Path<String>,
) -> Result<web::Json<Done>, ApiError> {
    end(&admin, &caller, &id, false).await
}

async fn end(admin: &Admin, caller: &Caller, id: &str, releases: bool) -> Result<web::Json<Done>, ApiError> {
    let state = admin.fresh_view().await?.state;
    let blob = id.parse::<BlobId>().ok().filter(|blob| state.files.quarantine().contains(blob));
    let blob = blob.ok_or_else(|| ApiError::not_found(format!("the quarantine has no file with the id {id:?}")))?;
    Ok(done(&admin.change(caller, Command::Files(EndQuarantine { blob, releases })).await?))
}
