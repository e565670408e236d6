//! The gate, for the kinds of step and the cases that the generated histories of `flotilla-routes` do not draw.
//!
//! | file | subject |
//! |---|---|
//! | `archives` | the files of an archive, as members and as one decision |
//! | `continuations` | files that arrive by appending, or in blocks |
//! | `corrections` | payments that replace several earlier ones, or await their schedule |
//! | `counters`, `lost_periods` | counters and deliveries after a recovery |
//! | `failure_steps` | the steps after `on-failure`, when a run fails again |
//! | `fallbacks` | guarded files at the steps after `on-failure` |
//! | `half_sent_failures` | steps after `on-failure` that have sent only some parts |
//! | `later_runs` | files that await `afterwards`, a schedule that shares them, or a shared folder's owner |
//! | `many_receivers` | steps that give more files to other accounts than a row records |
//! | `old_fetches` | the next version of a file that was left at its site |
//! | `onward` | payments that another account delivers |
//! | `packed` | payments that one schedule packs, and another one sends |
//! | `partial_deliveries` | the state of a file that was overtaken, or has reached only some destinations |
//! | `parts` | archives whose parts are paid, downloaded or lost one by one |
//! | `portions` | drawn copies, forms and parts of an archive |
//! | `publications` | files that overtake each other, or fail, after a step has put them into another account |
//! | `reconciliation` | the facts that deliveries leave, and their sum for a period |
//! | `repetitions` | twins, and the consent that their delivery needs |
//! | `resubmissions` | rejected files whose route runs again |
//! | `same_folder` | routes without a guard that an operator replaces after a delivery |
//! | `schedule_reach` | files without a route that enter or leave the reach of a schedule |
//! | `schedules` | runs that deliver several files |
//! | `senders` | files whose sender is gone, is not the run's account, or is unknown |
//! | `shares`, `shared_uploads`, `shared_again` | steps and partners that write into a shared folder |
//! | `sites` | temporary files, refused files, and two sites for one folder |
//! | `staging` | payments that one schedule prepares for another |
//! | `triggers` | files that have arrived without their trigger |
//! | `unguarded_parts` | the same as `parts`, for archives without a guard |
//! | `upgrade` | the gate before and after the end of an upgrade |

mod archives;
mod continuations;
mod corrections;
mod counters;
mod failure_steps;
mod fallbacks;
mod half_sent_failures;
mod later_runs;
mod lost_periods;
pub(crate) mod many_receivers;
mod old_fetches;
mod onward;
mod packed;
mod partial_deliveries;
mod parts;
mod portions;
mod publications;
pub(crate) mod reconciliation;
mod repetitions;
mod resubmissions;
mod same_folder;
mod schedule_reach;
mod schedules;
mod senders;
mod shared_again;
mod shared_uploads;
mod shares;
mod sites;
mod staging;
mod triggers;
mod unguarded_parts;
mod upgrade;

use flotilla_model::*;

use crate::automation::{action, apply, arrives, change, change_of, cluster, failed, fire, operate, result, route};
use crate::common::*;
use crate::guards::with_id;
use crate::limits::reloaded;

const STOPPED: Outcome = Outcome::Stopped { wait: None };
const DAY_MS: u64 = 86_400_000;

fn step(kind: ActionKind, settings: &str) -> Step {
    Step::Action { kind, settings: format!(r#"{{"type":"{}",{settings}}}"#, kind.name()) }
}

fn send() -> Step {
    step(ActionKind::Send, r#""site":"site""#)
}

fn guarded_with(delivery: Step) -> Vec<Step> {
    vec![action(ActionKind::Guard), delivery]
}

fn event(state: &State, id: EventId) -> &EventRecord {
    state.queue.events().get(&id).unwrap()
}

fn reason(state: &State, id: EventId) -> &str {
    &state.runs.hold(id).unwrap().reason
}

fn propose(state: &mut State, id: EventId, change: RunChange) -> Outcome {
    state.apply(&change_of(state, id, change)).unwrap()
}

fn send_file(state: &mut State, id: EventId, position: u32) -> Outcome {
    propose(state, id, RunChange::NameAtSite { site: "site".to_owned(), first: position, paths: vec![path("x")] });
    match propose(state, id, RunChange::Deliveries { files: vec![(position, DeliveryState::InDoubt)] }) {
        Outcome::Done => {
            propose(state, id, RunChange::Deliveries { files: vec![(position, DeliveryState::Delivered)] })
        }
        stopped => stopped,
    }
}

/// Does what a worker does at the event's last step, and returns whether the gate has let the file pass.
fn deliver(state: &mut State, id: EventId) -> bool {
    let row = event(state, id).clone();
    let EventState::Leased(Lease { node, session, attempt, .. }) = row.state else { panic!("{row:?}") };
    let now_ms = state.clock_ms();
    let outcome = match &row.route.steps[row.next_step as usize] {
        Step::Publish { account, folder, .. } => {
            let target_path = row.file().unwrap().path.inside(folder).unwrap();
            let publish =
                PublishFile { event: id, attempt, node, session, target_account: account.clone(), target_path, now_ms };
            state.apply(&Command::Runs(PublishFile(publish))).unwrap()
        }
        Step::Webhook(_) | Step::Command { .. } => {
            assert!(gate::must_record_call(state, &row, row.next_step));
            state.apply(&BeginStep { event: id, attempt, node, session, step: row.next_step, now_ms }.into()).unwrap()
        }
        Step::Action { kind: kind @ (ActionKind::Copy | ActionKind::Move | ActionKind::Rename), .. } => {
            let moves = *kind != ActionKind::Copy;
            let place = RunChange::Place { account: Some(name("b")), paths: vec![path("x")], moves, replaces: false };
            propose(state, id, place)
        }
        Step::Action { kind: ActionKind::Share, .. } => {
            let recipients = vec!["ann@example.org".to_owned()];
            propose(state, id, RunChange::Share { recipients, terms: Box::new(crate::links::terms()) })
        }
        _ => send_file(state, id, 0),
    };
    ended(state, id, if outcome == STOPPED { WorkEnd::Returned } else { WorkEnd::Done });
    reloaded(state);
    outcome != STOPPED
}

/// Uploads a file with the same id as all others, and runs its guard.
fn payment(state: &mut State, blob: u128) -> EventId {
    let id = arrives(state, &format!("pay{blob}"), blob);
    change(state, id, RunChange::Guard(Box::new(with_id("1"))));
    if state.runs.hold(id).is_some() {
        ended(state, id, WorkEnd::Returned);
    }
    id
}

fn decision(state: &State, id: EventId, copies: u32) -> DecisionRequest {
    DecisionRequest { attempts: vec![state.runs.hold(id).unwrap().attempt], copies, ..DecisionRequest::default() }
}

/// Leases the event again if the action is accepted.
fn resume(state: &mut State, id: EventId, action: EventAction) -> bool {
    apply(state, [operate(id, action)]);
    claimed(state, 1, 1) == [id]
}

fn release(state: &mut State, id: EventId, copies: u32) -> bool {
    resume(state, id, EventAction::Release(decision(state, id, copies)))
}

fn retry(state: &mut State, id: EventId) {
    assert!(resume(state, id, EventAction::Retry { steps: None }));
}

/// Returns a failed payment whose twin was delivered.
fn overtaken(state: &mut State) -> EventId {
    let first = payment(state, 1);
    ended(state, first, failed());
    let second = payment(state, 2);
    assert!(release(state, second, 0) && deliver(state, second));
    first
}

/// Adds a delivery, a latest version, and a twin with a consent that is in flight.
pub(crate) fn fill(state: &mut State) {
    let steps = guarded_with(step(ActionKind::Send, r#""site":"site","replaces":true"#));
    apply(state, [account("twins"), route("twins", "file.received", steps)]);
    let lease = |state: &mut State, id| {
        claimed(state, 1, 100)
            .into_iter()
            .filter(|other| *other != id)
            .for_each(|other| ended(state, other, WorkEnd::Returned));
    };
    for blob in [9180, 9181] {
        apply(state, [stored("twins", "pay", blob, 1)]);
        let id = state.queue.events().last().unwrap().id;
        lease(state, id);
        change(state, id, RunChange::Guard(Box::new(with_id("1"))));
        if state.runs.hold(id).is_none() {
            assert!(deliver(state, id));
            continue;
        }
        ended(state, id, WorkEnd::Returned);
        apply(state, [operate(id, EventAction::Release(decision(state, id, 1)))]);
        lease(state, id);
        change(state, id, RunChange::NameAtSite { site: "site".to_owned(), first: 0, paths: vec![path("x")] });
        change(state, id, RunChange::Deliveries { files: vec![(0, DeliveryState::InDoubt)] });
        ended(state, id, WorkEnd::OutcomeUnknown { step: 1, reason: "silence".to_owned() });
    }
}

/// Starts the schedule with this delivery, and lets it select the files `pay1` and `pay2`.
fn batch(state: &mut State, delivery: Step) -> EventId {
    let steps = vec![action(ActionKind::Schedule), action(ActionKind::Select), delivery];
    apply(state, [route("a", "file.scheduled.s", steps), fire(Firing::Now)]);
    let id = claimed(state, 1, 1)[0];
    let found = |file| Some((path(file), state.file(&name("a"), &path(file))?.blob));
    let select = RunChange::Select { files: ["pay1", "pay2"].into_iter().filter_map(found).collect(), adds: false };
    let Command::Runs(ChangeRun(command)) = change_of(state, id, select) else { unreachable!() };
    apply(state, [Command::Runs(ChangeRun(ChangeRun { step: 1, ..command }))]);
    id
}

/// Two files without a guard, of which a discarded run has delivered the first.
fn half_sent_batch() -> State {
    let mut state = cluster(Vec::new());
    apply(&mut state, [stored("a", "pay1", 1, 1), stored("a", "pay2", 2, 1)]);
    discard_half_of_batch(&mut state);
    state
}

fn discard_half_of_batch(state: &mut State) {
    let id = batch(state, send());
    send_file(state, id, 0);
    ended(state, id, failed());
    apply(state, [operate(id, EventAction::Discard)]);
}
