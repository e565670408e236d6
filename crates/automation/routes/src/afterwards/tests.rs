//! The settings and the place of `afterwards`, and its dry run.

use flotilla_model::{AccountName, KindPattern, Route, State};
use flotilla_settings::SettingError;

use super::*;
use crate::{Plan, check_order, repeats_files, settings_of_kind, step_of};

/// `program` stands for a command that returns files.
pub(crate) fn step(line: &str) -> Result<Step, SettingError> {
    let line = if line == "program" { "command program=a returns_files" } else { line };
    let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
    step_of(&StepChange::from_pairs(&words[0], &settings_of_kind(&words[0]).unwrap().pairs(&words[1..])?)?)
}

pub(crate) fn steps(lines: &str) -> Vec<Step> {
    lines.split("; ").map(|line| step(line).unwrap()).collect()
}

#[test]
fn ambiguous_and_contradictory_settings_are_refused_by_name() {
    for (settings, field) in [
        ("for=3m", Some("for")),
        ("for=3m10s", Some("for")),
        ("for=3min", None),
        ("for=3mo", None),
        ("for=1h30m", None),
        ("for=0s", Some("for")),
        ("original=delete for=30d", Some("for")),
        ("original=delete folder=done", Some("folder")),
        ("original=delete results=keep folder=done/{date} for=30d", None),
        ("folder=../x", Some("folder")),
        ("max_size=0B", Some("max_size")),
    ] {
        let refused = step(&format!("afterwards {settings}")).err();
        assert_eq!(refused.map(|error| error.field).as_deref(), field, "{settings}");
    }
}

#[test]
fn routes_that_would_lose_or_repeat_files_are_refused() {
    for (lines, wrong) in [
        ("decompress; rename name=x; send site=s; afterwards original=delete; on-failure; delete", None),
        ("afterwards; decompress", Some(0)),
        ("decompress; on-failure; afterwards", Some(2)),
        ("afterwards; on-failure; afterwards", Some(2)),
        ("decompress deletes_original; send site=s; afterwards", Some(0)),
        ("send site=s; delete; afterwards", Some(1)),
        ("rename name=x folder=out; afterwards", Some(0)),
        ("send site=s; decompress; afterwards original=delete", Some(2)),
        ("decompress; afterwards original=delete results=keep", None),
        ("decompress; select; send site=s; afterwards", Some(1)),
        ("select folder=out; compress; afterwards results=keep", Some(2)),
        ("select folder=out; compress; afterwards results=keep folder=/out/", Some(2)),
        ("select folder=out; compress; afterwards results=keep folder={folder}", Some(2)),
        ("select folder=out recursive; send site=s; afterwards folder=out/{date}", Some(2)),
        ("select recursive; send site=s; afterwards folder=sent", Some(2)),
        ("select folder=out; compress; afterwards results=keep folder=out/done", None),
        ("select folder=out recursive; send site=s; afterwards folder=outer", None),
        ("select folder=a; select folder=b; send site=s; afterwards original=delete", Some(1)),
        (
            "select folder=a; compress; send site=s; select folder=c; select folder=b; send site=s; afterwards folder=sent",
            Some(4),
        ),
        ("select folder=a; send site=s; select folder=b; send site=s; afterwards original=delete", None),
        ("select folder=a; select folder=b; afterwards original=delete", None),
        ("select folder=a; select folder=b; compress; afterwards original=delete results=keep folder=c", Some(1)),
        ("select folder=a; send site=s; afterwards original=delete", None),
        ("checksum; select folder=a; send site=s; afterwards original=delete", Some(1)),
        ("when folder=in; select folder=a; compress; afterwards results=keep folder=c", Some(1)),
        ("when folder=in; select folder=a; send site=s; afterwards", None),
        ("when names=*.go; select folder=a; send site=s; afterwards original=delete", None),
        ("send site=s; select folder=a; send site=s; afterwards original=delete", None),
        ("program; afterwards original=delete", Some(1)),
        ("program; select; afterwards", Some(1)),
        ("program; send site=s; afterwards original=delete", None),
        ("decompress folder=out; afterwards", Some(0)),
        ("convert to=037 folder=host; afterwards", Some(0)),
        ("convert to=037 folder=host; afterwards results=keep", None),
        ("select; convert to=037; send site=s; afterwards original=delete", None),
    ] {
        // Like a schedule, an application's event brings no file.
        let kind = if lines.starts_with("select") { "orders.due" } else { "file.received" };
        let refused = check_order(&KindPattern::parse(kind).unwrap(), &steps(lines)).err();
        assert_eq!(refused.map(|error| error.position), wrong, "{lines}");
    }
}

#[test]
fn a_schedule_repeats_files_only_if_its_originals_stay() {
    for (lines, repeats) in [
        ("select; compress; send site=s; afterwards original=delete", false),
        ("select; compress; send site=s; afterwards folder=sent", false),
        ("select; move folder=sent; afterwards", false),
        ("select; rename name=x; move folder=sent; afterwards", true),
        ("select; send site=s; afterwards for=1d", true),
    ] {
        assert_eq!(repeats_files(&Route { steps: steps(lines), ..Route::default() }), repeats, "{lines}");
    }
}

#[test]
fn the_dry_run_says_what_stays() {
    let (state, account) = (State::default(), AccountName::parse("account").unwrap());
    for (lines, expected) in [
        ("compress", "writes in/a.csv.zip, in a folder of the account"),
        (
            "compress; afterwards",
            "writes in/a.csv.zip, in the work area | keeps the original in/a.csv; discards the work area",
        ),
        (
            "rename name=b; afterwards original=delete results=keep folder=done for=30d",
            "renames to in/b, in the work area | deletes the original in/a.csv; keeps the result done/b; \
             deletes the kept files after 30d",
        ),
        ("afterwards folder=old", "moves the original to old/a.csv; discards the work area"),
        (
            "copy folder=in; afterwards original=delete",
            "copies to in/a.csv | leaves the original where a step has put it; discards the work area",
        ),
    ] {
        let steps = steps(lines);
        let mut plan = Plan::new(&state, &account, example("in/a.csv").map(|one| one.file), 0, 0).of_route(&steps);
        let said: Vec<_> = steps.iter().map(|step| plan.advance(&StepChange::of(step).unwrap()).does).collect();
        assert_eq!(said.join(" | "), expected);
    }
}
