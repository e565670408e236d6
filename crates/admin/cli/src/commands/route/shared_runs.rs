//! Sums up the runs of a shared schedule, which has a run of its own for each account.

use std::collections::BTreeMap;

use flotilla_api::ScheduleView;
use flotilla_api::wording::event_state;
use flotilla_model::KindPattern;

/// The number of accounts whose runs are shown.
const NAMED_MAX: usize = 10;
/// The states of a run that has succeeded, or is in progress without a failure.
const UNREMARKABLE: [&str; 3] = ["completed", "ready", "leased"];

/// The lines that follow the shared schedule of this kind. `all` may hold other schedules too.
pub(super) fn runs_text(kind: &str, all: &[ScheduleView]) -> String {
    let name = kind.strip_prefix(KindPattern::SCHEDULE);
    let rows: Vec<_> = all.iter().filter(|row| row.is_shared && Some(row.name.as_str()) == name).collect();
    let Some(first) = rows.first() else { return String::new() };
    let next = rows.iter().filter_map(|row| row.next_run_at).min().map(|at| at.to_string());
    let problem = first.problem.clone().filter(|_| rows.iter().all(|row| row.problem.is_some()));
    let next = next.or(problem).unwrap_or_else(|| "paused".to_owned());
    let mut counts = BTreeMap::<&str, usize>::new();
    for row in &rows {
        *counts.entry(row.last_run.as_ref().map_or("not run yet", |run| event_state(&run.state))).or_default() += 1;
    }
    let counts: Vec<_> = counts.iter().map(|(state, count)| format!("{count} {state}")).collect();
    let mut lines: Vec<_> = rows.into_iter().filter_map(remarkable_run).collect();
    let more = lines.len().saturating_sub(NAMED_MAX);
    lines.truncate(NAMED_MAX);
    lines.extend((more > 0).then(|| format!("\n  and {more} more: see 'flotilla schedule list'")));
    format!("\nnext run: {next}\nlast run of each account: {}{}", counts.join(", "), lines.concat())
}

fn remarkable_run(row: &ScheduleView) -> Option<String> {
    let run = row.last_run.as_ref().filter(|run| !UNREMARKABLE.contains(&run.state.as_str()))?;
    let result = run.results.last().map(|result| format!("; {result}")).unwrap_or_default();
    Some(format!("\n  {}: {:.0}, event {}: {}{result}", row.account, run.due_at, run.event, event_state(&run.state)))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn row(account: &str, is_shared: bool, state: Option<&str>) -> ScheduleView {
        let run = state.map(
            |state| json!({"event": 7, "due_at": "2027-01-04T06:00:00Z", "state": state, "results": ["send: refused"]}),
        );
        let row = json!({
            "account": account, "name": "push", "is_shared": is_shared, "steps": [], "repeats_files": false,
            "runs_total": 1, "last_run": run,
        });
        serde_json::from_value(row).unwrap()
    }

    #[test]
    fn runs_are_counted_and_the_failed_ones_are_named() {
        let mut rows =
            vec![row("ann", true, Some("completed")), row("bob", true, None), row("own", false, Some("dead"))];
        rows.extend(vec![row("cid", true, Some("dead")); NAMED_MAX + 2]);
        let text = runs_text("file.scheduled.push", &rows);
        let start = "\nnext run: paused\nlast run of each account: 1 completed, 12 failed, 1 not run yet\n  \
                     cid: 2027-01-04T06:00:00Z, event 7: failed; send: refused\n";
        assert!(text.starts_with(start) && text.contains("and 2 more"), "{text}");
        assert_eq!(runs_text("file.scheduled.other", &rows), "");
    }
}
