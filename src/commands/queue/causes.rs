//! `flotilla queue causes`

use flotilla_api::{CauseView, Page};

use crate::output::{or_dash, table};

pub(super) fn text(page: &Page<CauseView>) -> String {
    if page.items.is_empty() {
        return "No event has failed or has an unknown outcome.".to_owned();
    }
    let line = |row: &CauseView| {
        [
            row.count.to_string(),
            row.account.clone(),
            row.state.clone(),
            row.since.to_string(),
            row.example.to_string(),
            or_dash(row.step.as_ref()),
            row.reason.clone(),
        ]
    };
    table(["events", "account", "state", "since", "latest event", "step", "reason"], page.items.iter().map(line))
}
