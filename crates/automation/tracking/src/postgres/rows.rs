//! Writes rows to the database, with one statement per table. Rejected rows are set aside so that they do not block the export.

use std::collections::BTreeMap;

use flotilla_model::{Activity, AuditRecord, FeedFact, State, StepReport, Transfer, TransferChange};
use serde_json::{Value, json};

use super::DatabaseSession;
use crate::batch::{FeedBatch, FeedItem};
use crate::event::{activity_fields, ascii_json, audit_fields, gap_fields, step_fields, transfer_fields};
use crate::{Cause, Lineage, cloud_event};

const TRANSFERS: &str = "flotilla_transfers";

/// How a transfer replaces its existing row.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Replacement {
    /// The transfer has changed after a restore. The row may have a position from the original cluster, which is not comparable.
    AfterRestore,
    ByPosition,
}

pub(super) struct ExportRows<'a> {
    session: &'a DatabaseSession,
    lineage: &'a Lineage<'a>,
    /// Rows by table and key. A later version replaces an earlier one, since a statement may change a row only once.
    tables: BTreeMap<(&'static str, Replacement), BTreeMap<Vec<u64>, Value>>,
}

impl<'a> ExportRows<'a> {
    pub(super) fn new(session: &'a DatabaseSession, lineage: &'a Lineage<'a>) -> Self {
        Self { session, lineage, tables: BTreeMap::new() }
    }

    pub(super) fn add_batch(&mut self, batch: &FeedBatch, state: &State, names_reasons: bool) {
        let lineage = self.lineage;
        for item in batch.items() {
            let cluster = lineage.of_position(item.position());
            let (position, entry) = match item {
                FeedItem::Entry(position, entry) => (position, entry),
                FeedItem::Gap(lost, reason) => {
                    let mut row = gap_fields(lost);
                    if names_reasons {
                        row["reason"] = reason.name().into();
                    }
                    self.add("flotilla_gaps", cluster, &[*lost.start()], row);
                    continue;
                }
            };
            let mut event = cloud_event(cluster, *position, entry);
            let mut row = json!({ "position": position, "at": event["time"], "type": event["type"], "subject": event["subject"] });
            row["data"] = event["data"].take();
            self.add("flotilla_events", cluster, &[*position], row);
            match &entry.fact {
                FeedFact::Transfer { change, row } => {
                    if cluster == self.cluster_of(row) {
                        self.add_transfer(Replacement::ByPosition, *position, row);
                    } else {
                        // Use the newest version, because there is no position check here to stop an older version from overwriting the
                        // back-filled row.
                        let newest = state.transfers.get(&row.id).unwrap_or(row);
                        self.add_transfer(Replacement::AfterRestore, *position, newest);
                    }
                    if let TransferChange::StepEnded(report) = change {
                        self.add_step(row, report);
                    }
                }
                FeedFact::Activity { number, row } => self.add_activity(*number, row),
                FeedFact::Audit(record) => self.add_audit(record),
                FeedFact::Deadline(_) | FeedFact::UncertainDeadline(_) => {}
            }
        }
    }

    /// Adds a transfer from the state as of `position`.
    pub(super) fn fill_transfer(&mut self, position: u64, transfer: &Transfer) {
        let lineage = self.lineage;
        match lineage.former().find(|(point, _)| point.has_assigned(transfer.id)) {
            None => self.add_transfer(Replacement::ByPosition, position, transfer),
            Some((point, _))
                if transfer.id > point.last_transfer
                    || transfer.ended_ms.is_some_and(|ended_ms| ended_ms > point.restored_ms) =>
            {
                self.add_transfer(Replacement::AfterRestore, position, transfer);
            }
            Some((point, _)) => self.add_transfer(Replacement::ByPosition, point.feed_position, transfer),
        }
    }

    /// A transfer and its steps stay with the cluster that received the file.
    fn cluster_of(&self, transfer: &Transfer) -> &'a str {
        self.lineage.owner(|point| point.has_assigned(transfer.id))
    }

    fn add_transfer(&mut self, replacement: Replacement, position: u64, transfer: &Transfer) {
        let mut row = transfer_fields(transfer);
        row["position"] = position.into();
        self.add_to((TRANSFERS, replacement), self.cluster_of(transfer), &[transfer.id.0], row);
        transfer.steps.iter().for_each(|report| self.add_step(transfer, report));
    }

    fn add_step(&mut self, transfer: &Transfer, report: &StepReport) {
        let mut row = step_fields(report);
        row["transfer"] = transfer.id.0.into();
        let key = [transfer.id.0, report.started_ms, report.attempt.into(), report.step.into()];
        self.add("flotilla_steps", self.cluster_of(transfer), &key, row);
    }

    pub(super) fn add_activity(&mut self, number: u64, activity: &Activity) {
        let cluster = self.lineage.owner(|point| number <= point.last_activity);
        self.add("flotilla_activity", cluster, &[number], activity_fields(number, activity));
    }

    pub(super) fn add_audit(&mut self, record: &AuditRecord) {
        let cluster = self.lineage.owner(|point| record.id <= point.last_audit);
        self.add("flotilla_audit", cluster, &[record.id.0], audit_fields(record));
    }

    fn add(&mut self, table: &'static str, cluster: &str, key: &[u64], row: Value) {
        self.add_to((table, Replacement::ByPosition), cluster, key, row);
    }

    fn add_to(&mut self, statement: (&'static str, Replacement), cluster: &str, key: &[u64], mut row: Value) {
        row["cluster"] = cluster.into();
        replace_nul(&mut row);
        self.tables.entry(statement).or_default().insert(key.to_vec(), row);
    }

    pub(super) async fn flush_at(&mut self, count: usize) -> Result<(), Cause> {
        if self.tables.values().any(|rows| rows.len() >= count) { self.flush().await } else { Ok(()) }
    }

    pub(super) async fn flush(&mut self) -> Result<(), Cause> {
        // Reverse name order writes transfers before their steps, and post-restore changes after the earlier ones.
        while let Some(((table, replacement), rows)) = self.tables.pop_last() {
            self.write(table, replacement, &Vec::from_iter(rows.into_values())).await?;
        }
        Ok(())
    }

    /// Finds refused rows by bisection.
    async fn write(&self, table: &str, replacement: Replacement, rows: &[Value]) -> Result<(), Cause> {
        let Some(first) = rows.first() else { return Ok(()) };
        let statement = insertion(table, replacement, first);
        let mut parts = vec![rows];
        while let Some(part) = parts.pop() {
            self.session.run("savepoint part").await?;
            let Err(cause) = self.session.query(&statement, &[&serde_json::to_string(part)?]).await else {
                self.session.run("release part").await?;
                continue;
            };
            let reason = refusal(&cause).ok_or(cause)?;
            self.session.run("rollback to part; release part").await?;
            if let [row] = part {
                let set_aside = "insert into flotilla_refused (cluster, table_name, data, reason, digest)
                    values ($1, $2, $3, $4, sha256(convert_to($3, 'UTF8'))) on conflict do nothing";
                self.session.query(set_aside, &[self.lineage.own(), table, &ascii_json(row), &reason]).await?;
            } else {
                let (earlier, later) = part.split_at(part.len() / 2);
                parts.extend([later, earlier]);
            }
        }
        Ok(())
    }
}

/// Names the columns, so that columns added by a DBA get their defaults.
fn insertion(table: &str, replacement: Replacement, row: &Value) -> String {
    let names = || row.as_object().into_iter().flat_map(|fields| fields.keys());
    let list = |prefix: &str| names().map(|name| format!("{prefix}\"{name}\"")).collect::<Vec<_>>().join(", ");
    let columns = list("");
    let new = list("excluded.");
    let condition = match replacement {
        Replacement::ByPosition => format!("{table}.position < excluded.position"),
        // The original cluster may have finished the transfer after the backup. Keep that result until this cluster finishes it too.
        Replacement::AfterRestore => format!("{table}.state <> 'Processed' or excluded.ended_at is not null"),
    };
    let conflict = match table {
        TRANSFERS => format!("(cluster, id) do update set ({columns}) = ({new}) where {condition}"),
        _ => "do nothing".to_owned(),
    };
    format!(
        "insert into {table} ({columns}) select {columns} from jsonb_populate_recordset(null::{table}, $1::jsonb)
         on conflict {conflict}"
    )
}

/// Returns the reason if the row is at fault: its data, a constraint, a limit, or the exception of a trigger.
fn refusal(cause: &Cause) -> Option<String> {
    let error = cause.downcast_ref::<tokio_postgres::Error>()?.as_db_error()?;
    let code = error.code().code();
    ["22", "23", "54", "P0"].iter().any(|class| code.starts_with(class)).then(|| format!("{code}: {}", error.message()))
}

/// Neither `text` nor `jsonb` can hold NUL.
fn replace_nul(value: &mut Value) {
    match value {
        Value::String(text) if text.contains('\0') => *text = text.replace('\0', "\u{fffd}"),
        Value::Object(fields) => fields.values_mut().for_each(replace_nul),
        _ => {}
    }
}
