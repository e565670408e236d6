//! `logs/audit/status` and `logs/audit/key`: how far the audit log is signed, and how it has been shortened.

use actix_web::web;
use flotilla_api::{AuditKeyView, AuditStatus, to_ms};
use flotilla_model::{AuditChange, ChangeAuditLog, Command, State};
use prometheus_client::registry::Registry;

use super::metrics::{counter, gauge};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::Routes;
use crate::problems::Code;
use crate::server::{Administer, Read, now_ms};

pub(super) fn add(routes: &mut Routes) {
    routes
        .get("/logs/audit/status", status)
        .named("getAuditStatus", "The audit log's public key, its signature, and the record of removed rows");
    routes
        .post("/logs/audit/key", replace_key)
        .named("replaceAuditKey", "Replaces the key that signs the audit log")
        .explained("The new key signs the whole log again. Earlier exports still verify against the earlier key.")
        .refuses(&[Code::WrongState]);
}

pub async fn status(admin: web::Data<Admin>, _: Read) -> web::Json<AuditStatus> {
    web::Json(AuditStatus::of(&admin.view().state))
}

async fn replace_key(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
) -> Result<web::Json<AuditKeyView>, ApiError> {
    let key = admin
        .parts()
        .secrets
        .current()
        .new_audit_key(now_ms())
        .map_err(|error| ApiError::internal(error.to_string()))?;
    let view = AuditKeyView::of(&key);
    admin
        .change(&caller, Command::Audit(ChangeAuditLog { change: AuditChange::ReplaceKey(key), now_ms: now_ms() }))
        .await?;
    Ok(web::Json(view))
}

/// The age of the oldest row without a signature, by the log's time.
pub(crate) fn unsigned_age_s(state: &State, status: &AuditStatus) -> u64 {
    status.unsigned_since.map_or(0, |since| state.clock_ms().saturating_sub(to_ms(since)) / 1000)
}

pub(super) fn metrics(registry: &mut Registry, state: &State) {
    let status = AuditStatus::of(state);
    let record = state.audit.shortening();
    gauge(registry, "audit_rows", "Rows in the audit log", status.rows);
    gauge(registry, "audit_counted_rows", "Audit rows as their limit counts them", state.audit.counted_rows());
    gauge(registry, "audit_rows_max", "Audit.maxRecords", status.shortening.max_records);
    let unsigned_s = unsigned_age_s(state, &status);
    gauge(registry, "audit_unsigned_age_seconds", "Age of the oldest audit row without a signature", unsigned_s);
    counter(registry, "audit_removed_rows", "Rows removed from the audit log", record.removed_rows);
    counter(registry, "audit_early_removed_rows", "Audit rows removed before their time", record.early_rows());
    counter(registry, "audit_lowerings", "Changes that lowered a limit of the audit log", record.lowerings_count);
}
