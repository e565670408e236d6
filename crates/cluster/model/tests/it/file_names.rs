//! A transfer records the additional names of its file.

use flotilla_model::*;

use crate::automation::{action, apply, arrives, change, cluster, failed, operate, result};
use crate::backlog::run_of;
use crate::common::*;
use crate::limits::{copy, reloaded, relocate};
use crate::transfer_status::{schedule, sending, story};

/// `PLACE:PATH`, with a `?` if the delivery is not confirmed.
fn names(state: &State, id: u64) -> Vec<String> {
    let text = |KnownName { path, place }: &KnownName| match place {
        NameScope::Account(account) => format!("{account}:{path}"),
        NameScope::Site { site, sent_ms, .. } => format!("{site}:{path}{}", if sent_ms.is_some() { "" } else { "?" }),
    };
    reloaded(state).transfers.get(&TransferId(id)).unwrap().names().iter().map(text).collect()
}

fn at_bank(paths: &[&str]) -> RunChange {
    RunChange::NameAtSite { site: "bank".to_owned(), first: 0, paths: paths.iter().map(|text| path(text)).collect() }
}

#[test]
fn a_remote_name_is_recorded_before_the_delivery_is_confirmed() {
    let mut state = sending();
    let event = run_of(&mut state, 1..4);
    change(&mut state, event, at_bank(&["P1", "P2", "P3"]));
    change(&mut state, event, RunChange::Progress { done: 1, is_in_doubt: true });
    change(&mut state, event, at_bank(&["P1", "P2", "P3"]));
    ended(&mut state, event, failed());
    assert_eq!([1, 2, 3].map(|id| names(&state, id)), [["bank:P1"], ["bank:P2?"], ["bank:P3?"]]);
    apply(&mut state, [operate(event, EventAction::Resolve(ResolveAnswer::Happened))]);
    assert_eq!([2, 3].map(|id| names(&state, id)), [["bank:P2"], ["bank:P3?"]]);
    let sent = |id| story(&state, id).iter().filter(|(name, _)| *name == "sent").count();
    assert_eq!([1, 2, 3].map(sent), [1, 1, 0]);
}

#[test]
fn each_archived_file_records_the_names_of_the_archive() {
    let mut state = sending();
    apply(&mut state, [schedule(&[ActionKind::Select, ActionKind::Compress, ActionKind::Encrypt, ActionKind::Send])]);
    let event = run_of(&mut state, 1..3);
    for (file, blob) in [("z.zip", 8), ("z.pgp", 9)] {
        change(&mut state, event, result(file, blob));
        change(&mut state, event, RunChange::ReleaseResults { inputs: Inputs::Left });
    }
    change(&mut state, event, at_bank(&["Z"]));
    change(&mut state, event, RunChange::Progress { done: 1, is_in_doubt: false });
    assert_eq!([1, 2].map(|id| names(&state, id)), [["a:z.zip", "a:z.pgp", "bank:Z"]; 2]);
}

#[test]
fn names_given_by_a_partner_are_recorded_up_to_a_limit() {
    let mut state = cluster(Vec::new());
    apply(&mut state, [stored("b", "x.part", 1, 1), relocate("x.part", "x"), copy("x", "y"), relocate("y", "0")]);
    assert_eq!(names(&state, 1), ["b:x.part", "b:y", "b:0"]);
    apply(&mut state, (0..30).map(|number| relocate(&number.to_string(), &(number + 1).to_string())));
    assert_eq!(names(&state, 1).len(), 16);
}

#[test]
fn a_remote_name_displaces_other_names_in_a_full_row() {
    let mut state = cluster(vec![action(ActionKind::Decompress), action(ActionKind::Send)]);
    let event = arrives(&mut state, "x.zip", 1);
    for blob in 100..400 {
        let hold = crate::automation::change_of(&state, event, result(&format!("{blob:0250}"), blob));
        state.apply(&hold).unwrap();
    }
    change(&mut state, event, RunChange::ReleaseResults { inputs: Inputs::Removed });
    assert_eq!(names(&state, 1).len(), (64 << 10) / 250);
    let long = "P".repeat(250);
    change(&mut state, event, at_bank(&[&long]));
    let names = names(&state, 1);
    assert_eq!((names.len(), names.last()), ((64 << 10) / 250, Some(&format!("bank:{long}?"))));
}
