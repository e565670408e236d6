//! Feed entries as CloudEvents 1.0. Their data fields are also the database columns.

use std::ops::RangeInclusive;

use flotilla_model::{
    Activity, AuditRecord, DeadlineChange, ExpectationOwner, FeedEntry, FeedFact, StepReport, StepResult, Transfer,
    TransferChange,
};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

use crate::GapReason;

pub(crate) const TYPE_PREFIX: &str = "org.flotilla.";
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'.').remove(b'-').remove(b'_');

/// The event for an entry. Its `id` is the position, which lets receivers drop duplicates.
pub fn cloud_event(cluster: &str, position: u64, entry: &FeedEntry) -> Value {
    let (subject, data) = match &entry.fact {
        FeedFact::Transfer { change, row } => {
            let mut data = transfer_fields(row);
            add_arrival(&mut data, row);
            match change {
                TransferChange::StepEnded(report) => data["step"] = step_fields(report),
                TransferChange::Sent(file) => data["sent"] = json!({ "site": file.site, "path": file.path.as_str() }),
                _ => {}
            }
            (row.id.to_string(), data)
        }
        FeedFact::Activity { number, row } => {
            let mut data = activity_fields(*number, row);
            // This field has no column, because the exporter may lack the privilege to add one to an existing table.
            data["attempts"] = row.attempts().into();
            if let Some(login) = row.login() {
                data["login"] = login.as_str().into();
            }
            if let Some(file) = row.received_file() {
                data["transfer"] = file.transfer.0.into();
            }
            (row.who().to_owned(), data)
        }
        FeedFact::Audit(row) => (row.operation.clone(), described_audit_fields(row)),
        FeedFact::Deadline(change) => (change.account.to_string(), deadline_fields(change)),
        FeedFact::UncertainDeadline(change) => (change.account.to_string(), uncertain_deadline_fields(change)),
    };
    let mut event = envelope(cluster, position, &short_type(entry), entry.at_ms, data);
    event["subject"] = subject.into();
    event
}

/// The event for entries that cannot be delivered. Its `sequence` is the last of their positions.
pub(crate) fn gap_event(cluster: &str, lost: &RangeInclusive<u64>, reason: GapReason, at_ms: u64) -> Value {
    let mut event = envelope(cluster, *lost.end(), "gap", at_ms, gap_fields(lost));
    event["data"]["reason"] = reason.name().into();
    // An earlier attempt may have delivered the entry at that position, so the gap needs its own id.
    event["id"] = format!("gap-{}-{}", lost.start(), lost.end()).into();
    event
}

fn envelope(cluster: &str, position: u64, short_type: &str, at_ms: u64, data: Value) -> Value {
    let mut event = json!({
        "specversion": "1.0",
        "id": position.to_string(),
        "sequence": format!("{position:020}"),
        "source": format!("/flotilla/{}", utf8_percent_encode(cluster, ESCAPED)),
        "type": format!("{TYPE_PREFIX}{short_type}"),
        "time": time(at_ms),
        "datacontenttype": "application/json",
    });
    event["data"] = data;
    event
}

pub(crate) fn short_type(entry: &FeedEntry) -> String {
    match &entry.fact {
        FeedFact::Transfer { change, .. } => format!("transfer.{}", change.name()),
        FeedFact::Activity { row, .. } => format!("activity.{}", row.kind.name()),
        FeedFact::Audit(_) => "audit".to_owned(),
        FeedFact::Deadline(change) | FeedFact::UncertainDeadline(change) => format!("deadline.{}", change.state.name()),
    }
}

fn time(at_ms: u64) -> String {
    let instant = i64::try_from(at_ms).ok().and_then(|at_ms| jiff::Timestamp::from_millisecond(at_ms).ok());
    format!("{:.3}", instant.unwrap_or(jiff::Timestamp::MAX))
}

pub(crate) fn gap_fields(lost: &RangeInclusive<u64>) -> Value {
    json!({ "first_position": lost.start(), "last_position": lost.end() })
}

pub(crate) fn transfer_fields(row: &Transfer) -> Value {
    let standing = row.standing();
    // A run without files has no contents, and the columns cannot be null.
    let of_contents = |text: String| if row.is_run() { String::new() } else { text };
    json!({
        "id": row.id.0,
        "account": row.account.to_string(),
        "path": row.path.to_string(),
        "protocol": row.protocol_name(),
        "remote": row.remote,
        "bytes": row.length,
        "sha256": of_contents(row.sha256.to_string()),
        "content_id": of_contents(row.blob.to_string()),
        "node": row.node.0,
        "state": standing.state.name(),
        "started_at": time(row.started_ms),
        "stored_at": time(row.stored_ms),
        "ended_at": standing.ended_ms.map(time),
        "event": standing.event.map(|event| event.0),
        "failure": standing.failure,
    })
}

/// Adds the fields that apply to the transfer. Like `attempts`, they have no columns.
fn add_arrival(data: &mut Value, row: &Transfer) {
    if let Some(hold) = row.open_hold().or(row.holds().last()) {
        let decision = hold.decision.as_ref().map(|one| {
            json!({ "outcome": one.name(), "by": one.by, "approved_by": one.approved_by, "comment": one.comment, "at": time(one.at_ms) })
        });
        data["hold"] = json!({
            "event": hold.event.0,
            "reason": hold.reason,
            "earlier_transfer": hold.earlier_transfer().map(|transfer| transfer.0),
            "since": time(hold.since_ms),
            "decision": decision,
        });
    }
    if let Some(why) = row.undelivered() {
        data["undelivered"] = why.kind.name().into();
        data["undelivered_reason"] = why.reason.into();
    }
    if let Some(login) = row.login() {
        data["login"] = login.as_str().into();
    }
    if *row.sent_as() != row.path {
        data["sent_as"] = row.sent_as().as_str().into();
    }
    if row.brought_bytes() < row.length {
        data["appended_bytes"] = row.brought_bytes().into();
    }
}

pub(crate) fn step_fields(report: &StepReport) -> Value {
    let (succeeded, detail) = match &report.result {
        StepResult::Succeeded { detail } => (true, detail),
        StepResult::Failed { message } => (false, message),
    };
    json!({
        "step": report.step,
        "kind": report.kind,
        "attempt": report.attempt,
        "node": report.node.0,
        "worker": report.worker.0,
        "started_at": time(report.started_ms),
        "duration_us": report.duration_us,
        "succeeded": succeeded,
        "detail": detail,
    })
}

pub(crate) fn activity_fields(number: u64, row: &Activity) -> Value {
    json!({
        "id": number,
        "at": time(row.at_ms),
        "account": row.who(),
        "kind": row.kind.name(),
        "protocol": row.protocol_name(),
        "remote": row.remote,
        "path": row.shown_path(),
        "target": row.shown_target(),
        "bytes": row.bytes,
        "content_id": row.fetched.map(|blob| blob.to_string()),
        "failure": row.failure,
    })
}

fn deadline_fields(change: &DeadlineChange) -> Value {
    let group = match &change.expectation.owner {
        ExpectationOwner::Account(_) => None,
        ExpectationOwner::Group(group) => Some(group.as_str()),
    };
    json!({
        "account": change.account.as_str(),
        "expectation": change.expectation.name.as_str(),
        "group": group,
        "kind": change.kind.name(),
        "state": change.state.name(),
        "due_at": time(change.due_ms),
        "counted": change.counted,
        "needed": change.needed,
        "mail_event": change.mail.as_ref().and_then(|mail| mail.as_ref().ok()).map(|event| event.0),
        "mail_failure": change.mail.as_ref().and_then(|mail| mail.as_ref().err()),
    })
}

fn uncertain_deadline_fields(change: &DeadlineChange) -> Value {
    let mut fields = deadline_fields(change);
    fields["is_uncertain"] = json!(true);
    fields
}

fn described_audit_fields(row: &AuditRecord) -> Value {
    let mut fields = audit_fields(row);
    fields["changes"] = json!(row.changes);
    fields
}

/// These are the columns of `flotilla_audit`, which existing databases cannot be expected to extend.
pub(crate) fn audit_fields(row: &AuditRecord) -> Value {
    json!({
        "id": row.id.0,
        "at": time(row.at_ms),
        "administrator": row.origin.who,
        "remote": row.origin.remote,
        "credential": row.credential,
        "operation": row.operation,
        "subject": row.subject,
        "before": row.before,
        "after": row.after,
        "hash": row.hash().to_string(),
        "previous_hash": row.previous.map(|hash| hash.to_string()),
    })
}

/// JSON with all non-ASCII characters escaped, which is safe in every encoding.
pub(crate) fn ascii_json(value: &Value) -> String {
    let mut text = String::new();
    for unit in value.to_string().encode_utf16() {
        match u8::try_from(unit) {
            Ok(byte) if byte < 0x7f => text.push(byte.into()),
            _ => text.push_str(&format!("\\u{unit:04x}")),
        }
    }
    text
}
