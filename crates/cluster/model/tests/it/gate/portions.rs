//! Drawn work on a guarded archive. A site never gets a payment again unasked, and a payment that is new to it is not held.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use proptest::sample::Index;

use super::later_runs::{guard, report};
use super::*;
use crate::automation::{names, service};
use crate::folders::{copy_in, relocate};

const SITES: [&str; 2] = ["site", "other"];

/// The payments in some contents.
#[derive(Clone, Debug)]
enum Form {
    Payment(&'static str),
    Archive(Vec<(String, Form)>),
}

#[derive(Clone, Debug)]
enum Work {
    Copy(Index),
    Rename(Index),
    Unpack(Vec<Index>),
    Convert(Vec<Index>),
    Pack(Vec<Index>),
    Send(Vec<Index>, usize),
}

struct Bank {
    state: State,
    forms: BTreeMap<BlobId, Form>,
    paid: BTreeSet<(usize, &'static str)>,
    has_paid_twice: bool,
    /// The gate cannot tell which entry of an archive that a step has packed was which input.
    has_packed: bool,
    number: u128,
}

impl Form {
    fn archive<const N: usize>(entries: [(&str, Self); N]) -> Self {
        Self::Archive(entries.map(|(name, form)| (name.to_owned(), form)).to_vec())
    }

    fn payments(&self) -> Vec<&'static str> {
        match self {
            Self::Payment(id) => vec![id],
            Self::Archive(entries) => entries.iter().flat_map(|(_, form)| form.payments()).collect(),
        }
    }
}

impl Bank {
    fn new() -> Self {
        let mut state = cluster(vec![action(ActionKind::Guard)]);
        apply(&mut state, [service("other")]);
        let id = arrives(&mut state, "all.zip", 1);
        guard(&mut state, id);
        ended(&mut state, id, WorkEnd::Done);
        let inner = Form::archive([("c", Form::Payment("c")), ("d", Form::Payment("d"))]);
        let all = Form::archive([("a", Form::Payment("a")), ("b", Form::Payment("b")), ("inner.zip", inner)]);
        let forms = [(BlobId(1), all)].into();
        Self { state, forms, paid: BTreeSet::new(), has_paid_twice: false, has_packed: false, number: 1 }
    }

    fn next_number(&mut self) -> u128 {
        self.number += 1;
        self.number
    }

    fn name_at(&self, index: Index) -> String {
        index.get(&names(&self.state, "a")).clone()
    }

    fn names_at(&self, indexes: &[Index]) -> Vec<String> {
        indexes.iter().map(|index| self.name_at(*index)).collect()
    }

    /// Starts a run of the step, and returns it with the forms of its files.
    fn select(&mut self, step: Step, files: &[String]) -> (EventId, Vec<Form>) {
        let chosen: BTreeSet<_> = files.iter().map(|file| path(file)).collect();
        let files: Vec<_> =
            chosen.into_iter().map(|one| (one.clone(), self.state.file(&name("a"), &one).unwrap().blob)).collect();
        let forms = files.iter().map(|(_, blob)| self.forms[blob].clone()).collect();
        let steps = vec![action(ActionKind::Schedule), action(ActionKind::Select), step];
        apply(&mut self.state, [route("a", "file.scheduled.s", steps), fire(Firing::Now)]);
        let id = claimed(&mut self.state, 1, 1)[0];
        let select = change_of(&self.state, id, RunChange::Select { files, adds: false });
        let Command::Runs(ChangeRun(select)) = select else { unreachable!() };
        apply(&mut self.state, [Command::Runs(ChangeRun(ChangeRun { step: 1, ..select }))]);
        (id, forms)
    }

    /// Does what a worker does with the results of each input.
    fn write(&mut self, id: EventId, inputs: usize, results: Vec<Vec<(String, Form)>>) {
        let mut sources = Vec::new();
        for (position, of_input) in (0..).zip(results) {
            for (file, form) in of_input {
                let blob = self.next_number();
                let RunChange::HoldResult { mut result, holders } = result(&file, blob) else { unreachable!() };
                result.file.sha256 = Sha256([blob as u8; 32]);
                change(&mut self.state, id, RunChange::HoldResult { result, holders });
                self.forms.insert(BlobId(blob), form);
                sources.push((BlobId(blob), position));
            }
        }
        if inputs > 1 && sources.len() > 1 {
            change(&mut self.state, id, RunChange::NoteSources { results: sources });
        }
        change(&mut self.state, id, RunChange::ReleaseResults { inputs: Inputs::Left });
        ended(&mut self.state, id, WorkEnd::Done);
    }

    fn send(&mut self, files: &[String], site: usize) {
        let (id, forms) = self.select(step(ActionKind::Send, &format!(r#""site":"{}""#, SITES[site])), files);
        let mut repeats = false;
        for form in &forms {
            for payment in form.payments() {
                repeats |= !self.paid.insert((site, payment));
            }
        }
        self.has_paid_twice |= repeats;

        let now_ms = self.state.clock_ms();
        let is_held = propose(&mut self.state, id, RunChange::AskGate { now_ms }) == STOPPED;
        assert!(is_held || !repeats, "a payment is repeated without a hold");
        assert!(!is_held || repeats || self.has_packed, "{}", reason(&self.state, id));
        if is_held {
            ended(&mut self.state, id, WorkEnd::Returned);
            let copies = gate::earlier_copies(&self.state, event(&self.state, id)).count;
            assert!(copies > 0 && release(&mut self.state, id, copies));
        }
        for position in 0..forms.len() as u32 {
            for reached in [DeliveryState::InDoubt, DeliveryState::Delivered] {
                let outcome = propose(&mut self.state, id, RunChange::Deliveries { files: vec![(position, reached)] });
                assert_eq!(outcome, Outcome::Done, "one release must suffice");
            }
        }
        ended(&mut self.state, id, WorkEnd::Done);
    }

    fn unpack(&mut self, files: &[String], new_name: &str) {
        let (id, forms) = self.select(action(ActionKind::Decompress), files);
        let entries = |form: &Form| match form {
            Form::Archive(entries) => entries.clone(),
            Form::Payment(_) => vec![(new_name.to_owned(), form.clone())],
        };
        self.write(id, forms.len(), forms.iter().map(entries).collect());
    }

    fn play(&mut self, work: &Work) {
        let new_name = format!("file{}", self.next_number());
        match work {
            Work::Copy(index) => {
                let copy = copy_in("a", &self.name_at(*index), &new_name);
                apply(&mut self.state, [copy]);
            }
            Work::Rename(index) => {
                let rename = relocate("a", &self.name_at(*index), &new_name);
                apply(&mut self.state, [rename]);
            }
            Work::Unpack(indexes) => self.unpack(&self.names_at(indexes), &new_name),
            Work::Convert(indexes) => {
                let (id, forms) = self.select(action(ActionKind::Convert), &self.names_at(indexes));
                self.write(id, forms.len(), forms.into_iter().map(|form| vec![(new_name.clone(), form)]).collect());
            }
            Work::Pack(indexes) => {
                let (id, forms) = self.select(action(ActionKind::Compress), &self.names_at(indexes));
                let inputs = forms.len();
                let entries = (0..).zip(forms).map(|(number, form)| (format!("entry{number}"), form));
                self.write(id, inputs, vec![vec![(new_name, Form::Archive(entries.collect()))]]);
            }
            Work::Send(indexes, site) => self.send(&self.names_at(indexes), *site),
        }
    }
}

fn work() -> impl Strategy<Value = Work> {
    let files = || prop::collection::vec(any::<Index>(), 1..4);
    prop_oneof![
        1 => any::<Index>().prop_map(Work::Copy),
        1 => any::<Index>().prop_map(Work::Rename),
        3 => files().prop_map(Work::Unpack),
        1 => files().prop_map(Work::Convert),
        1 => files().prop_map(Work::Pack),
        5 => (files(), 0..SITES.len()).prop_map(|(files, site)| Work::Send(files, site)),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_payment_is_held_exactly_if_the_site_has_it(history in prop::collection::vec(work(), 1..10)) {
        let mut bank = Bank::new();
        for work in &history {
            bank.has_packed |= matches!(work, Work::Pack(_));
            bank.play(work);
        }

        let day = report(&bank.state);
        prop_assert!(day.has_repetitions() || !bank.has_paid_twice, "{day:?}");
        prop_assert!(!day.has_repetitions() || bank.has_paid_twice || bank.has_packed, "{day:?}");
        reloaded(&bank.state);
    }
}

#[test]
fn a_copy_of_a_part_is_a_repetition_at_any_position_of_its_step() {
    for copy in ["a2", "z"] {
        let mut bank = Bank::new();
        bank.unpack(&["all.zip".to_owned()], "");
        apply(&mut bank.state, [copy_in("a", "a", copy)]);
        bank.send(&["a", "b", copy].map(str::to_owned), 0);
        assert!(report(&bank.state).has_repetitions(), "{copy}");
    }
}

#[test]
fn a_detached_signature_leaves_with_its_payment() {
    let mut state = cluster(vec![action(ActionKind::Guard), action(ActionKind::Sign), send()]);
    let id = arrives(&mut state, "pay", 1);
    guard(&mut state, id);
    change(&mut state, id, result("pay.sig", 2));
    change(&mut state, id, RunChange::ReleaseResults { inputs: Inputs::Included });

    assert_eq!([0, 1].map(|position| send_file(&mut state, id, position)), [Outcome::Done, Outcome::Done]);
    ended(&mut state, id, WorkEnd::Done);
    assert_eq!(report(&state).exceptions, []);
}

#[test]
fn equal_entries_of_an_archive_that_was_guarded_unopened_are_held_unless_they_are_flags() {
    for (length, outcome) in [(32, Outcome::Done), (33, STOPPED)] {
        let mut state = cluster(vec![action(ActionKind::Guard), action(ActionKind::Decompress), send()]);
        let id = arrives(&mut state, "all.zip", 1);
        guard(&mut state, id);
        for (file, blob) in [("one", 2), ("two", 3)] {
            let RunChange::HoldResult { mut result, holders } = result(file, blob) else { unreachable!() };
            result.file.length = length;
            change(&mut state, id, RunChange::HoldResult { result, holders });
        }
        change(&mut state, id, RunChange::ReleaseResults { inputs: Inputs::Removed });

        assert_eq!([0, 1].map(|position| send_file(&mut state, id, position)), [Outcome::Done, outcome]);
    }
}

#[test]
fn equal_entries_need_a_consent_to_enter_a_share_or_to_leave_in_a_new_archive() {
    for (folder, packs, is_equal) in
        [("out/", false, true), ("out/", false, false), ("", true, true), ("", true, false)]
    {
        let mut steps = vec![action(ActionKind::Guard), action(ActionKind::Decompress)];
        steps.extend(packs.then(|| [action(ActionKind::Compress), send()]).into_iter().flatten());
        let mut state = super::shares::sharing(steps);
        let id = arrives(&mut state, "all.zip", 1);
        guard(&mut state, id);
        let unpack = |state: &mut State, first: u128| {
            for (file, blob) in [("one", first), ("two", first + 1)] {
                let RunChange::HoldResult { mut result, holders } = result(&format!("{folder}{file}"), blob) else {
                    unreachable!()
                };
                result.file.length = 33;
                result.file.sha256 = Sha256([if is_equal { 7 } else { blob as u8 }; 32]);
                change(state, id, RunChange::HoldResult { result, holders });
            }
            propose(state, id, RunChange::ReleaseResults { inputs: Inputs::Removed })
        };
        let mut outcome = unpack(&mut state, 2);
        if packs {
            change(&mut state, id, result("again.zip", 9));
            change(&mut state, id, RunChange::ReleaseResults { inputs: Inputs::Removed });
            if is_equal {
                state = crate::snapshots::golden_state("snapshot-v42-doubled.bin", &state);
            }
            outcome = send_file(&mut state, id, 0);
        }

        assert_eq!(outcome == STOPPED, is_equal, "{folder} {packs}");
        if is_equal {
            ended(&mut state, id, WorkEnd::Returned);
            assert!(reason(&state, id).contains("or a part of it, twice"), "{}", reason(&state, id));
            assert!(release(&mut state, id, 1));
            assert_ne!(if packs { send_file(&mut state, id, 0) } else { unpack(&mut state, 4) }, STOPPED);
        }
        ended(&mut state, id, WorkEnd::Done);
        assert_eq!(report(&state).has_repetitions(), is_equal, "{folder} {packs}");
    }
}

#[test]
fn equal_entries_that_a_guard_has_held_are_listed_as_repeated_after_their_release() {
    let mut state = cluster(vec![action(ActionKind::Decompress), action(ActionKind::Guard), send()]);
    let id = arrives(&mut state, "all.zip", 1);
    change(&mut state, id, result("one", 2));
    change(&mut state, id, result("two", 3));
    change(&mut state, id, RunChange::ReleaseResults { inputs: Inputs::Removed });
    let files = [with_id("1").files, with_id("1").files].concat();
    change(&mut state, id, RunChange::Guard(Box::new(GuardCheck { files, ..with_id("1") })));
    ended(&mut state, id, WorkEnd::Returned);
    state = crate::snapshots::golden_state("snapshot-v42-inner-twins.bin", &state);

    assert!(release(&mut state, id, 1));
    assert_eq!([0, 1].map(|position| send_file(&mut state, id, position)), [Outcome::Done, Outcome::Done]);
    ended(&mut state, id, WorkEnd::Done);
    assert!(report(&state).has_repetitions());
}
