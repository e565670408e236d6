//! Keeps the audit log's key and signature, removes rows by age, and records every way in which the log gets shorter.

use super::Audit;
use super::attributed::{AuditAction, audit_action, write_record};
use super::evidence::{
    AuditChange, AuditLowering, AuditShortening, AuditSignature, DAY_MS, EarlyRemovals, RETENTION_DEFAULT_S,
    ROWS_DEFAULT,
};
use super::record::{AuditRecord, SYSTEM};
use super::retention::remove_audit_row;
use crate::author::{Author, Origin};
use crate::command::Command;
use crate::ids::{AuditId, Sha256};
use crate::outcome::{Outcome, Rejection};
use crate::parameter_names::{AUDIT_RETENTION, MAX_AUDIT_RECORDS};
use crate::state::State;
use crate::text::shortened_to;
use crate::{SetParameters, TooManyAuditLowerings, legacy};

const SHORTEN_OPERATION: &str = "audit.shorten";
/// The maximum number of rows that one command removes by age.
const EXPIRED_MAX: usize = 1000;
/// The maximum number of listed lowerings. A further one is refused, because dropping a recent one would hide its author.
const LOWERINGS_MAX: usize = 20;
/// The maximum length of a text in a lowering. Every signature repeats the list.
const LOWERING_TEXT_MAX_BYTES: usize = 200;
/// The minimum time between two rows about early removals. Each such row may displace another.
const NOTE_EVERY_MS: u64 = 3_600_000;

/// A parameter's name, its value before a command, and its lower value afterwards.
pub(super) type Lowered = (&'static str, u64, u64);

impl Audit {
    fn is_next_signature(&self, key: Sha256, new: &AuditSignature) -> bool {
        self.key().is_some_and(|current| current.fingerprint() == key)
            && self.rows.get(&new.row).is_some_and(|row| row.hash() == new.hash)
            && self.signature().is_none_or(|old| old.row <= new.row && old.revision <= new.revision)
    }

    fn change_shortening(&mut self, change: impl FnOnce(&mut AuditShortening)) {
        if self.shortenings.is_empty() {
            self.shortenings.insert((), AuditShortening::default());
        }
        self.shortenings.update(&(), change);
    }
}

pub(super) fn change_audit_log(state: &mut State, change: &AuditChange, now_ms: u64) -> Result<Outcome, Rejection> {
    state.advance_clock(now_ms);
    match change {
        AuditChange::CreateKey(_) if state.audit.key().is_some() => {}
        AuditChange::CreateKey(key) | AuditChange::ReplaceKey(key) => {
            state.audit.keys.insert((), key.clone());
            state.audit.signatures.remove(&());
        }
        AuditChange::SealKey { former, secret } => {
            if state.audit.key().is_some_and(|key| key.private == *former) {
                state.audit.keys.update(&(), |key| key.private = secret.clone());
            }
        }
        AuditChange::Sign { key, signature } => {
            if state.audit.is_next_signature(*key, signature) {
                state.audit.signatures.insert((), signature.clone());
            }
        }
        AuditChange::Shorten => shorten_audit_log(state),
    }
    Ok(Outcome::Done)
}

/// Whether the primary should propose [`AuditChange::Shorten`]. Expired rows wait for up to a day, so that they are removed together.
pub fn is_shortening_due(state: &State) -> bool {
    let is_unnoted = |record: &AuditShortening| {
        record.early_rows() > record.noted_early_rows
            && (record.noted_early_rows == 0 || state.header.clock_ms >= record.noted_ms + NOTE_EVERY_MS)
    };
    expired_audit_row(state, DAY_MS).is_some() || state.audit.shortenings.get(&()).is_some_and(is_unnoted)
}

/// The oldest row, if its retention ended at least `overdue_ms` ago. The newest row stays, because numbering continues from it. An
/// isolated copy keeps all rows, because an old backup is often restored to read them.
fn expired_audit_row(state: &State, overdue_ms: u64) -> Option<AuditId> {
    let (id, row) = state.audit.first().filter(|_| state.audit.len() > 1 && !state.is_isolated())?;
    let kept_ms = state.parameters.audit_retention_s().saturating_mul(1000).saturating_add(overdue_ms);
    (row.at_ms.saturating_add(kept_ms) <= state.header.clock_ms).then_some(*id)
}

fn shorten_audit_log(state: &mut State) {
    if !is_shortening_due(state) {
        return;
    }
    for _ in 0..EXPIRED_MAX {
        let Some(id) = expired_audit_row(state, 0) else { break };
        remove_audit_row(state, id);
    }
    // The last command of a series writes the row.
    if expired_audit_row(state, DAY_MS).is_some() {
        return;
    }
    let record = state.audit.shortening();
    let first = state.audit.first().map_or(0, |(id, _)| id.0);
    let after = format!("{} rows removed so far, {} before their time", record.removed_rows, record.early_rows());
    if let Some(action) = audit_action(SHORTEN_OPERATION, format!("row {first}")) {
        let origin = Origin { who: SYSTEM.0.to_owned(), remote: String::new() };
        write_record(state, (&origin, SYSTEM.1), action, [None, Some(after)]);
    }
    // Rows that the new row has displaced count as noted. Otherwise a full log would replace its rows with notes.
    let clock_ms = state.header.clock_ms;
    state
        .audit
        .change_shortening(|record| (record.noted_early_rows, record.noted_ms) = (record.early_rows(), clock_ms));
}

/// Counts a row that has left the log, for whatever reason.
pub(super) fn count_removed_audit_row(state: &mut State, row: &AuditRecord) {
    if !legacy::has_full_records(state) {
        return;
    }
    let (retention_s, removed_ms) = (state.parameters.audit_retention_s(), state.header.clock_ms);
    let is_about_the_log = row.link().is_some() || (row.is_of_system() && row.operation == SHORTEN_OPERATION);
    state.audit.change_shortening(|record| {
        record.removed_rows += 1;
        let since = record.lowerings.iter().filter(|it| it.parameter == AUDIT_RETENTION && it.at_ms >= row.at_ms);
        let promised_s = since.map(|lowering| lowering.from).fold(retention_s, u64::max);
        let due_ms = row.at_ms.saturating_add(promised_s.saturating_mul(1000));
        if due_ms <= removed_ms || is_about_the_log {
            return;
        }
        let none = EarlyRemovals { rows: 0, administrator_rows: 0, last_row: row.id, removed_ms, due_ms };
        let early = record.early.unwrap_or(none);
        record.early = Some(EarlyRemovals {
            rows: early.rows + 1,
            administrator_rows: early.administrator_rows + u64::from(row.is_of_administrator()),
            last_row: early.last_row.max(row.id),
            removed_ms,
            due_ms: early.due_ms.max(due_ms),
        });
    });
}

/// The log's limits that a user's command would lower. Refuses the command if the record has no room for them.
pub(crate) fn lowered_audit_limits(state: &State, command: &Command) -> Result<Vec<Lowered>, Rejection> {
    let changes: Vec<_> = match command {
        Command::Parameters(SetParameters { changes, .. }) => {
            changes.iter().map(|it| (&it.name, &it.node, &it.value)).collect()
        }
        _ => Vec::new(),
    };
    if changes.is_empty() || !legacy::has_full_records(state) {
        return Ok(Vec::new());
    }
    let lowered = |(parameter, default): (&'static str, u64)| {
        let (_, _, value) = changes.iter().rfind(|(name, node, _)| *name == parameter && node.is_none())?;
        let to = value.as_deref().and_then(|text| text.parse().ok()).unwrap_or(default);
        let from = state.parameters.number(parameter, default);
        (to < from).then_some((parameter, from, to))
    };
    let limits = [(AUDIT_RETENTION, RETENTION_DEFAULT_S), (MAX_AUDIT_RECORDS, ROWS_DEFAULT)];
    let lowered: Vec<Lowered> = limits.into_iter().filter_map(lowered).collect();
    let recent = state.audit.shortening().lowerings.iter().filter(|it| !may_forget_lowering(state, it)).count();
    if !lowered.is_empty() && recent + lowered.len() > LOWERINGS_MAX {
        return Err(TooManyAuditLowerings { limit: LOWERINGS_MAX as u64 }.into());
    }
    Ok(lowered)
}

/// Independent of the current retention, so that lowering it frees no room.
fn may_forget_lowering(state: &State, lowering: &AuditLowering) -> bool {
    let former_s = if lowering.parameter == AUDIT_RETENTION { lowering.from } else { 0 };
    lowering.at_ms.saturating_add(former_s.max(RETENTION_DEFAULT_S).saturating_mul(1000)) <= state.header.clock_ms
}

pub(crate) fn note_lowered_limits(state: &mut State, author: Author<'_>, lowered: Vec<Lowered>) {
    let (origin, credential) = author;
    let short = |text: &str| shortened_to(text.to_owned(), LOWERING_TEXT_MAX_BYTES);
    for (parameter, from, to) in lowered {
        let mut record = state.audit.shortening();
        if record.lowerings.len() >= LOWERINGS_MAX
            && let Some(old) = record.lowerings.iter().position(|it| may_forget_lowering(state, it))
        {
            record.lowerings.remove(old);
        }
        record.lowerings.push(AuditLowering {
            parameter: parameter.to_owned(),
            from,
            to,
            origin: Origin { who: short(&origin.who), remote: short(&origin.remote) },
            credential: short(credential),
            at_ms: state.header.clock_ms,
        });
        record.lowerings_count += 1;
        state.audit.shortenings.insert((), record);
    }
}

/// `None` for the changes that only nodes propose.
pub(crate) fn action_for_audit_log(change: &AuditChange) -> Option<AuditAction> {
    match change {
        AuditChange::ReplaceKey(key) => audit_action("audit.replace-key", key.fingerprint()),
        _ => None,
    }
}
