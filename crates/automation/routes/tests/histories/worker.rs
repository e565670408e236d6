//! A worker that can pause after each move. It stands in for `flotilla-steps`, so keep their commands alike.

use flotilla_model::*;
use flotilla_routes::{CopyStep, Lookups, Naming, Placeholders, StepChange, guard_check, selected};

use crate::action::Target;
use crate::flows::Receiver;
use crate::partners::link_terms;
use crate::rules::Rule;
use crate::sending::InFlight;
use crate::world::{World, number_of};

const WORKER: WorkerId = WorkerId(1);
/// No history has this much work, unless a run never ends.
const MOVES_MAX: usize = 10_000;

/// One attempt at an event.
pub(crate) struct Worker {
    pub(crate) event: EventRecord,
    pub(crate) step: u32,
    pub(crate) in_flight: Option<InFlight>,
    has_begun_step: bool,
    reports: Vec<StepReport>,
}

pub(crate) enum Advance {
    WithinStep,
    EndsStep,
}

/// An error ends the attempt.
pub(crate) type Advanced = Result<Advance, WorkEnd>;

pub(crate) fn failure(reason: impl ToString) -> WorkEnd {
    WorkEnd::Failed { reason: reason.to_string(), retryable: false }
}

pub(crate) fn wait(reason: &str) -> WorkEnd {
    WorkEnd::Waiting { reason: reason.to_owned(), delay_ms: 1000 }
}

impl World {
    pub(crate) fn work(&mut self) {
        for _ in 0..MOVES_MAX {
            if self.workers.is_empty() {
                self.claim();
            }
            let Some(event) = self.workers.keys().next().copied() else { return };
            self.advance(event);
        }
        panic!("a run does not end");
    }

    pub(crate) fn work_partly(&mut self, target: Target, moves: u8) {
        self.claim();
        if let Some(event) = self.event_of(target).map(|event| event.id) {
            (0..moves).for_each(|_| self.advance(event));
        }
    }

    fn claim(&mut self) {
        let claim =
            Claim { node: self.node(), session: self.session, count: 100, steal_after_ms: 0, now_ms: self.now_ms };
        let Ok(Outcome::Claimed { leases, .. }) = self.propose(claim) else { panic!("the claim was rejected") };
        for (id, _) in leases {
            let event = self.state.queue.events().get(&id).unwrap().clone();
            let step = event.next_step;
            self.workers
                .insert(id, Worker { event, step, in_flight: None, has_begun_step: false, reports: Vec::new() });
        }
    }

    /// Makes one move. The pool stops a worker that has lost its lease.
    fn advance(&mut self, id: EventId) {
        let is_leased =
            self.state.queue.events().get(&id).is_some_and(|row| matches!(row.state, EventState::Leased(_)));
        let Some(mut worker) = self.workers.remove(&id).filter(|_| is_leased) else { return };
        let advanced = self.next_move(&mut worker);
        self.collect_from_shares();
        match advanced {
            Ok(Advance::WithinStep) => {}
            Ok(Advance::EndsStep) => {
                worker.report(StepResult::Succeeded { detail: String::new() }, self.node(), self.now_ms);
                worker.step += 1;
                worker.has_begun_step = false;
            }
            Err(end) => return self.complete(worker, end),
        }
        self.workers.insert(id, worker);
    }

    fn complete(&mut self, mut worker: Worker, end: WorkEnd) {
        if let WorkEnd::Failed { reason, .. } | WorkEnd::OutcomeUnknown { reason, .. } = &end {
            worker.report(StepResult::Failed { message: reason.clone() }, self.node(), self.now_ms);
        }
        let Worker { event, reports, .. } = worker;
        let result = WorkResult { event: event.id, attempt: event.attempt, worker: WORKER, steps: reports, end };
        let complete =
            Complete { node: self.node(), session: self.session, results: vec![result], now_ms: self.now_ms };
        self.propose_as_worker(complete.into()).unwrap();
    }

    fn next_move(&mut self, worker: &mut Worker) -> Advanced {
        let event = worker.event.clone();
        if self.state.runs.hold(event.id).is_some() {
            return Err(WorkEnd::Returned);
        }
        if let Some(facts) = outcomes::AnswerFacts::of(&event) {
            return Err(self.hand_answer_over(&event, &facts));
        }
        let step = event.route.steps.get(worker.step as usize).filter(|step| **step != Step::OnFailure);
        let step = step.ok_or(WorkEnd::Done)?;
        if matches!(step, Step::Action { kind: ActionKind::ProductMail, .. }) {
            return Ok(Advance::EndsStep);
        }
        let has_selected_nothing = self.state.runs.files().get(&event.id).is_some_and(Vec::is_empty);
        if has_selected_nothing && self.state.runs.run_failure(event.id).is_none() {
            return Err(WorkEnd::Done);
        }
        if !worker.has_begun_step
            && step.is_delivery()
            && recovery::waits_after_restore(&self.state, &event, worker.step)
        {
            let reason = recovery::reason_for_holding(&self.state, event.id).to_owned();
            return Err(WorkEnd::OutcomeUnknown { step: worker.step, reason });
        }
        if !std::mem::replace(&mut worker.has_begun_step, true)
            && gate::is_closed(&self.state, &event, worker.step, self.now_ms)
        {
            self.change(worker, RunChange::AskGate { now_ms: self.now_ms })?;
            return Err(WorkEnd::Returned);
        }
        if step.has_several_destinations() {
            return self.send_to_each(worker);
        }
        let files = self.state.runs.work_files(&event);
        let lookups = Lookups::of(&self.state, &event);
        self.run_step(worker, &StepChange::of(step).unwrap(), &Placeholders::of(&event, &files, &lookups))
    }

    fn run_step(&mut self, worker: &mut Worker, step: &StepChange, values: &Placeholders<'_>) -> Advanced {
        let paths = || Naming::of(step, values.files.len()).paths(values).map_err(failure);
        match step {
            StepChange::When(_) | StepChange::Schedule(_) => {}
            StepChange::Checksum(_) => self.checks.push(number_of(values.files[0].file.blob)),
            StepChange::Guard(guard) => {
                self.change(worker, RunChange::Guard(Box::new(guard_check(&self.state, guard, values, self.now_ms))))?;
                // A guard with a full memory judges its files after the release.
                if self.state.runs.hold(worker.event.id).is_none_or(|hold| hold.continues_at > worker.step) {
                    values.files.iter().for_each(|one| self.ledger.note_guard(number_of(one.file.blob), self.now_ms));
                }
            }
            StepChange::Select(select) => {
                let event = &worker.event;
                let found = selected(&self.state, &event.account, select, &event.route.steps, values, self.now_ms);
                let files = found.unwrap().files.into_iter().map(|one| (one.file.path, one.file.blob)).collect();
                self.change(worker, RunChange::Select { files, adds: false })?;
            }
            StepChange::Hold(hold) => {
                let request = HoldRequest { reason: hold.reason.clone(), earlier: None, repeats_step: false };
                self.change(worker, RunChange::Hold(request))?;
            }
            StepChange::Scan(_) => self.scan(worker, values.files[0].file.blob)?,
            StepChange::Command(_) => return self.run_program(worker, &values.files[0].file),
            StepChange::Send(send) => return self.send(worker, send, values, paths()?),
            StepChange::Publish(publish) => {
                if self.state.runs.deliveries(worker.event.id, worker.step).delivered().next().is_none() {
                    let files = publish.places(&self.state, values).into_iter().collect::<Result<_, _>>();
                    self.publish(worker, RunChange::Publish { files: files.map_err(failure)?, starts_route: false })?;
                }
            }
            StepChange::Copy(CopyStep(copy)) if copy.account.is_none() => {
                let change = RunChange::Place { account: None, paths: paths()?, moves: false, replaces: copy.replaces };
                self.copy_to_share(worker, change)?;
            }
            // A resend of a statement.
            StepChange::Copy(CopyStep(copy)) => {
                let account = copy.account.as_ref().map(|name| name.parse().unwrap());
                self.publish(
                    worker,
                    RunChange::Place { account, paths: paths()?, moves: false, replaces: copy.replaces },
                )?;
            }
            StepChange::Share(share) => {
                self.change(worker, RunChange::Share { recipients: share.to.clone(), terms: Box::new(link_terms()) })?;
            }
            StepChange::Afterwards(_) => {
                let conclusion = Conclusion { originals: OriginalFate::Deleted, results: None, keep_ms: None };
                self.change(worker, RunChange::Conclude(conclusion))?;
            }
            StepChange::Notify(_) => {
                self.reported.insert(worker.event.id);
                self.reported.extend(self.state.runs.awaited_deliveries(&worker.event));
            }
            other => panic!("no flow has the step {other:?}"),
        }
        Ok(Advance::EndsStep)
    }

    fn scan(&mut self, worker: &Worker, blob: BlobId) -> Result<(), WorkEnd> {
        let is_infected = number_of(blob).is_multiple_of(3);
        let refused = is_infected.then(|| (blob, "infected".to_owned())).into_iter().collect();
        self.change(worker, RunChange::Scanned { refused })?;
        if is_infected { Err(failure("infected")) } else { Ok(()) }
    }

    /// Arrivals are read from the customer's folder.
    fn publish(&mut self, worker: &Worker, change: RunChange) -> Result<(), WorkEnd> {
        let before = self.listing(&self.customer());
        self.change(worker, change)?;
        let after = self.listing(&self.customer());
        for (path, file) in after.iter().filter(|name| !before.contains(name)) {
            self.ledger.note_arrival(*file, Receiver::Customer, path, &self.ledger.bars(*file, self.now_ms));
            self.ledger.file_mut(*file).confirmed_by.insert(Receiver::Customer);
        }
        if after == before {
            self.note_renewal(worker, &self.customer());
        }
        for (_, file) in before.iter().filter(|name| !after.contains(name)) {
            self.ledger.violate(Rule::UncollectedFileIsKept, *file);
        }
        Ok(())
    }

    /// Call this after a step that has added no name. It may have written its file over an earlier copy.
    pub(crate) fn note_renewal(&mut self, worker: &Worker, account: &AccountName) {
        let renewed = self.listing(account).into_iter().find(|(path, file)| {
            let entry = self.state.file(account, path).unwrap();
            entry.arrived_ms == self.state.clock_ms() && self.files_of(&worker.event).contains(file)
        });
        self.renewals.extend(renewed.map(|(_, file)| file));
    }

    pub(crate) fn change(&mut self, worker: &Worker, change: RunChange) -> Result<(), WorkEnd> {
        let command = ChangeRun {
            event: worker.event.id,
            attempt: worker.event.attempt,
            node: self.node(),
            session: self.session,
            step: worker.step,
            change,
            now_ms: self.now_ms,
        };
        self.propose_in_step(RunCommand::ChangeRun(command).into())
    }

    pub(crate) fn begin_step(&mut self, worker: &Worker) -> Result<(), WorkEnd> {
        let EventRecord { id: event, attempt, .. } = worker.event;
        let begin = BeginStep {
            event,
            attempt,
            node: self.node(),
            session: self.session,
            step: worker.step,
            now_ms: self.now_ms,
        };
        self.propose_in_step(begin.into())
    }

    fn propose_in_step(&mut self, command: Command) -> Result<(), WorkEnd> {
        match self.propose_as_worker(command) {
            Ok(Outcome::Stopped { wait: reason }) => Err(reason.as_deref().map_or(WorkEnd::Returned, wait)),
            Ok(_) => Ok(()),
            Err(Rejection::Queue(StaleLease { .. })) => Err(WorkEnd::Returned),
            Err(rejection) if rejection.is_temporary() => {
                Err(WorkEnd::FailedInternally { reason: rejection.to_string() })
            }
            Err(rejection) => Err(failure(rejection)),
        }
    }

    fn propose_as_worker(&mut self, command: Command) -> Result<Outcome, Rejection> {
        if self.setup.repeats_proposals {
            let _lost_answer = self.propose(command.clone());
        }
        self.propose(command)
    }
}

impl Worker {
    fn report(&mut self, result: StepResult, node: NodeId, now_ms: u64) {
        self.reports.push(StepReport {
            step: self.step,
            kind: self.event.route.steps[self.step as usize].kind().to_owned(),
            attempt: self.event.attempt,
            node,
            worker: WORKER,
            started_ms: now_ms,
            duration_us: 0,
            result,
        });
    }
}
