//! The state machine of a cluster, with its time, its faults and everything around it.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_model::*;

use crate::action::{Action, FileNumber, OperatorAction, Target};
use crate::answers::Answers;
use crate::balances::Settlement;
use crate::commands;
use crate::flows::{HOUR_MS, Receiver, Sender};
use crate::ledger::Ledger;
use crate::recoveries::Past;
use crate::requests::Requests;
use crate::rules::Cause;
use crate::sending::Sites;
use crate::setup::{START_MS, Setup};
use crate::shares::SharedName;
use crate::worker::Worker;

/// A node repeats a proposal for this long.
const COMMIT_TIMEOUT_MS: u64 = 10_000;

const JUMP_HOURS: u64 = 5;

pub(crate) struct World {
    pub(crate) setup: Setup,
    pub(crate) state: State,
    pub(crate) now_ms: u64,
    pub(crate) session: SessionId,
    pub(crate) sites: Sites,
    pub(crate) requests: Requests,
    pub(crate) ledger: Ledger,
    /// The settlements of lost periods are included.
    pub(crate) settlements: Vec<Settlement>,
    /// The files that were published over their own earlier copy, which gives their receiver no further name.
    pub(crate) renewals: Vec<FileNumber>,
    /// One entry for each run that has only checked its file.
    pub(crate) checks: Vec<FileNumber>,
    /// The reader keeps these names through a recovery.
    pub(crate) collected: BTreeSet<SharedName>,
    pub(crate) answers: Answers,
    pub(crate) past: Past,
    pub(crate) workers: BTreeMap<EventId, Worker>,
    /// The commands of recent uploads, which the node may propose again, and their times.
    pub(crate) proposals: BTreeMap<FileNumber, (Command, u64)>,
    /// The events whose last failure was mailed.
    pub(crate) reported: BTreeSet<EventId>,
    /// The entries of [`commands::DRAWN`] that have taken effect since the setup.
    pub(crate) accepted: BTreeSet<&'static str>,
}

pub(crate) fn number_of(blob: BlobId) -> FileNumber {
    blob.0.try_into().unwrap()
}

/// Set for an event that delivers to one receiver only.
pub(crate) fn receiver_of(event: &EventRecord) -> Option<Receiver> {
    Some(Receiver::at(&event.delivery()?.destination))
}

impl World {
    pub(crate) fn new(setup: Setup) -> Self {
        let mut world = Self {
            setup,
            state: setup.cluster(),
            now_ms: START_MS,
            session: SessionId(0),
            sites: Sites::default(),
            requests: Requests::default(),
            ledger: Ledger::new(setup.flow),
            settlements: Vec::new(),
            renewals: Vec::new(),
            checks: Vec::new(),
            collected: BTreeSet::new(),
            answers: Answers::default(),
            past: Past::default(),
            workers: BTreeMap::new(),
            proposals: BTreeMap::new(),
            reported: BTreeSet::new(),
            accepted: BTreeSet::new(),
        };
        world.start_node();
        world.operate(OperatorAction::AddCustomer);
        Sender::ALL.into_iter().for_each(|sender| world.add_sender(sender));
        world.add_reader();
        world.accepted.clear();
        world
    }

    /// The only member. A restore gives it a new id.
    pub(crate) fn node(&self) -> NodeId {
        self.state.members.values().next().unwrap().id
    }

    pub(crate) fn propose(&mut self, command: impl Into<Command>) -> Result<Outcome, Rejection> {
        let command = command.into();
        let outcome = self.state.apply(&command)?;
        if !matches!(outcome, Outcome::EventsChanged { changed: 0, .. }) {
            self.note_use(&command);
        }
        Ok(outcome)
    }

    pub(crate) fn note_use(&mut self, command: &Command) {
        self.accepted.insert(commands::place_of(command).unwrap_or_else(|| panic!("list {command:?} as drawn")));
    }

    pub(crate) fn act(&mut self, action: Action) {
        self.pass_time(100);
        match action {
            Action::Partner(action) => self.act_as_partner(action),
            Action::Operator(action) => self.operate(action),
            Action::Administrator(action) => self.administer(action),
            Action::Recovery(action) => self.recover(action),
            Action::Work => {
                self.pass_time(2000);
                self.amend_transfers();
                self.work();
                self.amend_transfers();
                self.check_mails();
            }
            Action::WorkPartly { on, moves } => self.work_partly(on, moves),
            Action::HoursPass(hours) => {
                let sending = self.workers.values().filter(|worker| worker.in_flight.is_some());
                for file in sending.flat_map(|worker| self.files_of(&worker.event)).collect::<Vec<_>>() {
                    self.ledger.file_mut(file).causes.push(Cause::Interruption);
                }
                // A client repeats a request within minutes, and its key expires after a day.
                self.requests.repeatable = None;
                self.pass_time(hours * HOUR_MS);
            }
            Action::Site(site, condition) => self.sites.set_condition(site, condition),
            Action::AllSites(condition) => {
                self.sites.set_condition(Receiver::Host, condition);
                self.sites.set_condition(Receiver::Warehouse, condition);
            }
            Action::ClockJumps => self.jump_and_set_back(),
            Action::NodeDies => {
                self.proposals.clear();
                self.start_node();
            }
            Action::AnswerLost(file) => self.propose_again(file),
        }
        self.collect_from_shares();
    }

    /// No worker moves in between, because the ledger knows only the true time.
    fn jump_and_set_back(&mut self) {
        self.act(Action::HoursPass(JUMP_HOURS));
        let by_ms = JUMP_HOURS * HOUR_MS;
        self.propose(Command::SetClockBack { now_ms: self.now_ms, by_ms }).unwrap();
        self.now_ms -= by_ms;
        self.ledger.note_clock_correction(self.now_ms);
        // For this long, the state would ignore another jump to the same time.
        self.pass_time(CLOCK_TOLERANCE_MS + 1);
    }

    /// The repetition is also a cause for any file that it replaces.
    fn propose_again(&mut self, file: FileNumber) {
        let Some((command, _)) = self.proposals.remove(&file) else { return };
        let account = self.ledger.file(file).sender.account();
        let before = self.listing(&account);
        if self.propose(command).is_ok() {
            let after = self.listing(&account);
            let replaced = before.iter().filter(|name| !after.contains(name)).map(|(_, replaced)| *replaced);
            replaced.chain([file]).for_each(|one| self.ledger.file_mut(one).causes.push(Cause::LostAnswer));
        }
    }

    /// The file's row in the transfer log or in the history, of which no segment is ever written.
    pub(crate) fn row_of(&self, file: FileNumber) -> Option<&Transfer> {
        let id = self.ledger.file(file).transfer;
        self.state.transfer(id).or_else(|| self.recorded(id))
    }

    pub(crate) fn recorded(&self, id: TransferId) -> Option<&Transfer> {
        let history = &self.state.history;
        history
            .unwritten_transfer(id)
            .filter(|row| self.state.transfer(id).is_none() && !history.is_erased_at(&row.account, row.stored_ms))
    }

    /// The primary brings back the rows that have changed since they left the transfer log.
    fn amend_transfers(&mut self) {
        let next = |after: &TransferId| self.state.history.next_amended(*after);
        let rows: Vec<_> = std::iter::successors(next(&TransferId(0)), next).map(|id| (id, None)).collect();
        if !rows.is_empty() {
            self.propose(AmendTransfers { written: 0, rows }).unwrap();
        }
    }

    pub(crate) fn events(&self) -> impl Iterator<Item = &EventRecord> {
        self.state.queue.events().values()
    }

    pub(crate) fn files_of(&self, event: &EventRecord) -> Vec<FileNumber> {
        self.state.runs.work_files(event).iter().map(|one| number_of(one.file.blob)).collect()
    }

    /// Each event once for each of its files, oldest first.
    pub(crate) fn targets(&self) -> Vec<(Target, &EventRecord)> {
        let mut targets = Vec::new();
        for event in self.events() {
            for file in self.files_of(event) {
                let target = receiver_of(event).map_or(Target::Run(file), |to| Target::Delivery(file, to));
                targets.push((target, event));
            }
        }
        targets
    }

    pub(crate) fn event_of(&self, target: Target) -> Option<&EventRecord> {
        self.targets().into_iter().rfind(|(found, _)| *found == target).map(|(_, event)| event)
    }

    pub(crate) fn pass_time(&mut self, duration_ms: u64) {
        self.now_ms += duration_ms;
        self.proposals.retain(|_, (_, at_ms)| *at_ms + COMMIT_TIMEOUT_MS > self.now_ms);
        self.propose(Command::Tick { now_ms: self.now_ms }).unwrap();
    }

    /// The state releases the leases of the former process.
    pub(crate) fn start_node(&mut self) {
        self.session.0 += 1;
        self.workers.clear();
        let started = NodeStarted {
            node: self.node(),
            session: self.session,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            mesh_address: "node:1".to_owned(),
            admin_url: "https://node:2".to_owned(),
            transfer_url: "https://node:3".to_owned(),
            now_ms: self.now_ms,
        };
        self.propose(MemberCommand::NodeStarted(started)).unwrap();
    }
}
