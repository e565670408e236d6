//! All short routes without a guard, replaced in each way that an operator has. Their folders count the copies.

use std::collections::BTreeMap;

use super::later_runs::{report, run_with};
use super::sites::put_site;
use super::*;

/// The sites that take files, each with its folder. The site `down` takes none.
const SITES: [(&str, &str); 3] = [("site", "in"), ("alias", "in"), ("beside", "failed")];

fn send_to(site: &str) -> Step {
    step(ActionKind::Send, &format!(r#""site":"{site}""#))
}

/// The run fails after the step `before`, and then comes to the step `after`.
#[derive(Clone, Copy, Debug)]
struct Plan {
    before: Option<&'static str>,
    after: Option<&'static str>,
}

impl Plan {
    fn all() -> impl Iterator<Item = Self> {
        let sites = || SITES.into_iter().map(|(site, _)| Some(site)).chain([None]);
        sites().flat_map(move |before| sites().map(move |after| Self { before, after }))
    }

    fn steps(self) -> Vec<Step> {
        let failure_steps = self.after.into_iter().flat_map(|site| [Step::OnFailure, send_to(site)]);
        self.before.map(send_to).into_iter().chain([send_to("down")]).chain(failure_steps).collect()
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Replacement {
    OtherSteps,
    CurrentRoute,
    NextRun,
}

#[derive(Clone)]
struct Bank {
    state: State,
    run: EventId,
    copies: BTreeMap<&'static str, u32>,
    /// The folder before which the gate has held the run.
    held_before: Option<&'static str>,
}

pub(super) fn propose_at(state: &mut State, id: EventId, step: u32, change: RunChange) -> Outcome {
    let Command::Runs(ChangeRun(command)) = change_of(state, id, change) else { unreachable!() };
    state.apply(&Command::Runs(ChangeRun(ChangeRun { step, ..command }))).unwrap()
}

fn with_sites() -> State {
    let mut state = cluster(Vec::new());
    set_when_in_doubt(&mut state, "ask");
    apply(&mut state, [put_site("down", "sftp://other.example", "ann")]);
    apply(&mut state, SITES.map(|(site, folder)| put_site(site, &format!("sftp://bank.example/{folder}"), "ann")));
    state
}

impl Bank {
    fn start(plan: Plan, is_scheduled: bool) -> Self {
        let mut state = with_sites();
        let run = if is_scheduled {
            apply(&mut state, [stored("a", "pay", 1, 1), super::later_runs::schedule("", plan.steps())]);
            run_with(&mut state, "pay")
        } else {
            apply(&mut state, [route("a", "file.received", plan.steps())]);
            arrives(&mut state, "pay", 1)
        };
        let mut bank = Self { state, run, copies: BTreeMap::new(), held_before: None };
        bank.work();
        bank
    }

    /// Does the worker's part until the run has failed or is held.
    fn work(&mut self) {
        loop {
            let end = self.attempt();
            ended(&mut self.state, self.run, end);
            if claimed(&mut self.state, 1, 1).is_empty() {
                return;
            }
        }
    }

    fn attempt(&mut self) -> WorkEnd {
        let Self { state, run, .. } = self;
        let row = event(state, *run).clone();
        for (index, step) in (0..).zip(&row.route.steps).skip(row.next_step as usize) {
            let Some((to, _)) = step.destinations().pop() else { continue };
            if gate::is_finished_fallback(state, event(state, *run), index)
                || state.runs.deliveries(*run, index).delivered().next().is_some()
            {
                continue;
            }
            propose_at(
                state,
                *run,
                index,
                RunChange::NameAtSite { site: to.name.clone(), first: 0, paths: vec![path("x")] },
            );
            let Some((_, folder)) = SITES.into_iter().find(|(site, _)| *site == to.name) else { return failed() };
            let mark = |now| RunChange::Deliveries { files: vec![(0, now)] };
            if propose_at(state, *run, index, mark(DeliveryState::InDoubt)) == STOPPED {
                self.held_before = state.runs.hold(*run).map(|_| folder);
                return WorkEnd::Returned;
            }
            propose_at(state, *run, index, mark(DeliveryState::Delivered));
            *self.copies.entry(folder).or_default() += 1;
        }
        WorkEnd::Done
    }

    /// A refused command leaves the run as it is.
    fn replace(&mut self, how: Replacement, plan: Plan) {
        let Self { state, run, .. } = self;
        let has_started = match how {
            Replacement::OtherSteps => resume(state, *run, EventAction::Retry { steps: Some(plan.steps()) }),
            Replacement::CurrentRoute => {
                apply(state, [route("a", "file.received", plan.steps())]);
                resume(state, *run, EventAction::RetryWithCurrentRoute)
            }
            Replacement::NextRun => {
                apply(state, [operate(*run, EventAction::Discard), super::later_runs::schedule("", plan.steps())]);
                *run = run_with(state, "pay");
                true
            }
        };
        if has_started {
            self.work();
        }
    }

    fn check(&self, case: &str) {
        assert!(self.copies.values().all(|count| *count == 1), "{case}: {:?}", self.copies);
        assert!(self.held_before.is_none_or(|folder| self.copies.contains_key(folder)), "{case}: a needless hold");
    }

    /// Tries each of these replacements, and after each one the `later` ones.
    fn explore(&self, case: &str, replacements: &[&[Replacement]]) {
        self.check(case);
        let Some((ways, later)) = replacements.split_first().filter(|_| self.held_before.is_none()) else { return };
        for (how, plan) in ways.iter().flat_map(|how| Plan::all().map(move |plan| (*how, plan))) {
            let mut next = self.clone();
            next.replace(how, plan);
            next.explore(&format!("{case}, {how:?} {plan:?}"), later);
        }
    }
}

#[test]
fn other_steps_bring_no_folder_a_second_copy() {
    use Replacement::{CurrentRoute, OtherSteps};
    for plan in Plan::all() {
        Bank::start(plan, false).explore(&format!("{plan:?}"), &[&[OtherSteps, CurrentRoute], &[CurrentRoute]]);
    }
}

#[test]
fn the_run_after_a_discarded_one_brings_no_folder_a_second_copy() {
    for plan in Plan::all() {
        Bank::start(plan, true).explore(&format!("{plan:?}"), &[&[Replacement::NextRun], &[Replacement::NextRun]]);
    }
}

#[test]
fn a_released_copy_after_a_replacement_is_a_repetition() {
    for how in [Replacement::OtherSteps, Replacement::NextRun] {
        for (before, after) in [(Some("alias"), None), (None, Some("alias")), (None, Some("site"))] {
            let mut bank = Bank::start(Plan { before: Some("site"), after: None }, how == Replacement::NextRun);
            bank.replace(how, Plan { before, after });
            if how == Replacement::OtherSteps && after == Some("site") {
                bank.state = crate::snapshots::golden_state("snapshot-v43-served-folder.bin", &bank.state);
            }
            assert!(release(&mut bank.state, bank.run, 1), "{how:?} {before:?} {after:?}");
            bank.work();
            assert_eq!(bank.copies["in"], 2, "{how:?} {before:?} {after:?}");
            if how == Replacement::OtherSteps && after == Some("alias") {
                bank.state = crate::snapshots::golden_state("snapshot-v43-other-site.bin", &bank.state);
            }
            let day = report(&bank.state);
            assert!(day.has_repetitions(), "{how:?} {before:?} {after:?}");
            let names_other_site = day.exceptions.iter().any(|one| one.reason.contains("through another site"));
            assert_eq!(names_other_site, after != Some("site"), "{how:?} {before:?} {after:?}");
        }
    }
}

#[test]
fn a_half_sent_step_still_counts_when_a_correction_has_given_it_another_site() {
    for is_scheduled in [false, true] {
        let put = |steps: Vec<Step>| {
            let steps = [vec![action(ActionKind::Decompress)], steps].concat();
            if is_scheduled { super::later_runs::schedule("", steps) } else { route("a", "file.received", steps) }
        };
        let mut state = with_sites();
        apply(&mut state, [put(vec![send()]), stored("a", "pay", 1, 1)]);
        let id = if is_scheduled { run_with(&mut state, "pay") } else { claimed(&mut state, 1, 1)[0] };
        propose(&mut state, id, result("one", 2));
        propose(&mut state, id, result("two", 3));
        change(&mut state, id, RunChange::ReleaseResults { inputs: Inputs::Left });
        assert_eq!(send_file(&mut state, id, 0), Outcome::Done);
        ended(&mut state, id, failed());

        let mut continued = state.clone();
        apply(&mut continued, [put(vec![send_to("alias")])]);
        assert!(resume(&mut continued, id, EventAction::RetryWithCurrentRoute));
        assert_eq!(send_file(&mut continued, id, 1), Outcome::Done);
        assert!(!report(&continued).has_repetitions());

        apply(&mut state, [put(Plan { before: None, after: Some("alias") }.steps())]);
        assert!(resume(&mut state, id, EventAction::RetryWithCurrentRoute));
        super::failure_steps::fail(&mut state, id);
        assert!(!deliver(&mut state, id), "scheduled: {is_scheduled}");
    }
}

#[test]
fn the_finished_destinations_of_a_step_count_after_other_steps() {
    for (failure_site, is_held) in [("alias", true), ("beside", false)] {
        let mut state = with_sites();
        apply(&mut state, [route("a", "file.received", vec![step(ActionKind::Send, r#""sites":["site","beside"]"#)])]);
        let run = arrives(&mut state, "pay", 1);
        let deliveries = crate::destinations::start(&mut state, run);
        assert!(deliver(&mut state, deliveries[0]));
        ended(&mut state, deliveries[1], failed());

        let steps = Plan { before: None, after: Some(failure_site) }.steps();
        assert!(resume(&mut state, run, EventAction::Retry { steps: Some(steps) }));
        super::failure_steps::fail(&mut state, run);
        assert_eq!(!deliver(&mut state, run), is_held, "{failure_site}");
    }
}

#[test]
fn a_corrected_destination_counts_like_the_others() {
    let to_sites =
        |sites: &str| route("a", "file.received", vec![step(ActionKind::Send, &format!(r#""sites":{sites}"#))]);
    let cases = [(r#"["site","down"]"#, true), (r#"["beside","site"]"#, false), (r#"["beside","down"]"#, false)];
    for (sites, is_held) in cases {
        let mut state = with_sites();
        apply(&mut state, [to_sites(sites)]);
        let run = arrives(&mut state, "pay", 1);
        let deliveries = crate::destinations::start(&mut state, run);
        assert!(deliver(&mut state, deliveries[0]));
        ended(&mut state, deliveries[1], failed());

        apply(&mut state, [to_sites(r#"["new","alias"]"#)]);
        assert!(resume(&mut state, deliveries[1], EventAction::RetryWithCurrentRoute));
        assert_eq!(!deliver(&mut state, deliveries[1]), is_held, "{sites}");
    }
}

#[test]
fn a_guarded_file_in_another_folder_of_the_server_is_no_repetition() {
    let mut state = with_sites();
    let steps = Plan { before: Some("site"), after: Some("beside") }.steps();
    apply(&mut state, [route("a", "file.received", [vec![action(ActionKind::Guard)], steps].concat())]);
    let run = payment(&mut state, 1);
    let mut bank = Bank { state, run, copies: BTreeMap::new(), held_before: None };
    bank.work();
    assert!(release(&mut bank.state, run, 1));
    bank.work();
    assert_eq!(bank.copies, [("failed", 1), ("in", 1)].into());
    assert!(!report(&bank.state).has_repetitions());
}

#[test]
fn a_route_sends_to_one_path_only_once_without_a_release() {
    let renamed = step(ActionKind::Send, r#""site":"site","name":"{name}.bak""#);
    let cases = [(send(), true), (send_to("alias"), true), (send_to("beside"), false), (renamed, false)];
    for has_guard in [false, true] {
        for (second, is_held) in cases.clone() {
            let case = format!("{second:?}, guard: {has_guard}");
            let mut state = with_sites();
            let guard = has_guard.then(|| action(ActionKind::Guard));
            apply(&mut state, [route("a", "file.received", guard.into_iter().chain([send(), second]).collect())]);
            let run = if has_guard { payment(&mut state, 1) } else { arrives(&mut state, "pay", 1) };
            let mut bank = Bank { state, run, copies: BTreeMap::new(), held_before: None };
            bank.work();
            assert_eq!(bank.held_before.is_some(), is_held, "{case}");
            if is_held {
                assert!(release(&mut bank.state, run, 1), "{case}");
                bank.work();
            }
            assert_eq!(bank.copies.values().sum::<u32>(), 2, "{case}");
            assert_eq!(report(&bank.state).has_repetitions(), is_held, "{case}");
        }
    }
}

#[test]
fn the_second_of_two_destinations_for_one_path_is_held() {
    for has_first_failed in [false, true] {
        let mut state = with_sites();
        apply(&mut state, [route("a", "file.received", vec![step(ActionKind::Send, r#""sites":["site","alias"]"#)])]);
        let run = arrives(&mut state, "pay", 1);
        let deliveries = crate::destinations::start(&mut state, run);
        if has_first_failed {
            ended(&mut state, deliveries[0], failed());
            assert!(deliver(&mut state, deliveries[1]));
            retry(&mut state, deliveries[0]);
        } else {
            assert!(!deliver(&mut state, deliveries[1]));
        }
        assert_eq!(deliver(&mut state, deliveries[0]), !has_first_failed);
    }
}

#[test]
fn a_released_destination_repeats_none_that_is_still_trying() {
    let mut state = with_sites();
    apply(&mut state, [route("a", "file.received", vec![step(ActionKind::Send, r#""sites":["site","alias"]"#)])]);
    let run = arrives(&mut state, "pay", 1);
    let second = crate::destinations::start(&mut state, run)[1];
    assert!(!deliver(&mut state, second) && release(&mut state, second, 1) && deliver(&mut state, second));
    assert!(!report(&state).has_repetitions());
}

#[test]
fn a_released_payment_through_a_second_site_is_a_repetition() {
    let guarded = |plan: Plan| [vec![action(ActionKind::Guard)], plan.steps()].concat();
    let mut state = with_sites();
    apply(&mut state, [route("a", "file.received", guarded(Plan { before: Some("site"), after: None }))]);
    let run = payment(&mut state, 1);
    let mut bank = Bank { state, run, copies: BTreeMap::new(), held_before: None };
    bank.work();
    bank.replace(Replacement::OtherSteps, Plan { before: Some("alias"), after: None });
    assert!(release(&mut bank.state, run, 1));
    bank.work();
    assert_eq!(bank.copies["in"], 2);
    assert!(report(&bank.state).has_repetitions());
}
