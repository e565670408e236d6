//! `flotilla queue causes`

use flotilla_api::{CauseView, wording};

use crate::output::{Table, or_dash};

pub(super) fn table_of(rows: &[CauseView]) -> Table {
    let line = |row: &CauseView| {
        [
            row.count.to_string(),
            row.account.clone(),
            wording::event_state(&row.state).to_owned(),
            row.since.to_string(),
            row.example.to_string(),
            or_dash(row.step.as_ref()),
            row.reason.clone(),
        ]
    };
    Table::new(["events", "account", "state", "since", "latest event", "step", "reason"], rows.iter().map(line))
        .or_if_empty(
            "No event has failed or has an unknown outcome. Events that still run their steps after on-failure are not \
             counted: see 'flotilla transfer list --state failed'.",
        )
}
