//! Checks that operators learn of every file that has not arrived.

use flotilla_model::*;
use flotilla_routes::{settings_of_site, wait_before_send};

use crate::action::{Action, Administration, Condition, FileNumber, OperatorAction};
use crate::flows::{Flow, Receiver, Sender};
use crate::rules::Rule;
use crate::world::{World, receiver_of};

const ROUNDS_MAX: usize = 50;
/// Longer than any retry delay, and shorter than a lease.
const ROUND_MS: u64 = 150_000;

fn needs_person(event: &EventRecord) -> bool {
    matches!(event.state, EventState::Held { .. } | EventState::Dead { .. } | EventState::OutcomeUnknown { .. })
}

impl World {
    /// Ends all disturbances, lets the work finish, and accounts for every file.
    pub(crate) fn finish(&mut self) {
        self.act(Action::AllSites(Condition::Up));
        for site in Receiver::SITES {
            if settings_of_site(&self.state, site.name()).is_none() {
                self.administer(Administration::SaveSite(site));
            }
            self.administer(Administration::ResumeSite(site));
        }
        if self.state.clock_doubt().is_some() {
            self.administer(Administration::ConfirmClock);
        }
        self.continue_stalled_runs();
        while !self.requests.waiting.is_empty() {
            self.approve_oldest();
            self.collect_from_shares();
        }
        Sender::ALL.into_iter().for_each(|sender| self.operate(OperatorAction::ResumeLane(sender)));
        self.work_until_idle();
        if self.setup.flow == Flow::Batch {
            for sender in Sender::ALL {
                // The files of a disabled sender wait, because its schedule does not run.
                let is_disabled = self.state.partners.accounts().get(&sender.account()).is_some_and(|row| !row.enabled);
                if matches!(self.run_schedule(sender), Err(Rejection::Queue(QueueFull { .. }))) || is_disabled {
                    self.ledger.files_of(sender).for_each(|file| file.owed_to.clear());
                }
            }
            self.work_until_idle();
        }

        for (receiver, file) in self.ledger.missing_deliveries() {
            if !self.is_listed(file, receiver) {
                self.ledger.violate(Rule::DeliveredOrListed, file);
            }
        }
        self.check_states();
        self.check_balances();
        if let Err(broken) = self.state.check_invariants() {
            self.ledger.violate_invariant(format!("{broken:?}"));
        }
    }

    fn work_until_idle(&mut self) {
        let progress = |world: &Self| -> Vec<_> {
            world.events().map(|event| (event.id, event.next_step, event.failures, event.state.name())).collect()
        };
        for _ in 0..ROUNDS_MAX {
            let before = progress(self);
            self.pass_time(ROUND_MS);
            self.act(Action::Work);
            if progress(self) == before {
                return;
            }
        }
        panic!("the work does not end");
    }

    fn is_listed(&self, file: FileNumber, receiver: Receiver) -> bool {
        let is_meant = |event: &&EventRecord| {
            self.files_of(event).contains(&file) && receiver_of(event).is_none_or(|own| own == receiver)
        };
        let mut events = self.events().filter(is_meant).peekable();
        if events.peek().is_none() {
            let Some(row) = self.row_of(file) else {
                return self.ledger.file(file).is_erased;
            };
            return row.state.is_failure()
                || row.standing().state.is_failure()
                || self.state.undelivered(row).is_some();
        }
        events.any(|event| needs_person(event) || self.waits_in_order(event))
            || self.awaits_run_after_decision(file, receiver)
    }

    /// The row, if it is kept, shows that the receiver lacks the file. The next run takes it when a person has dealt with the rest of this one.
    fn awaits_run_after_decision(&self, file: FileNumber, receiver: Receiver) -> bool {
        let shows_lack = |row: &Transfer| {
            let mut deliveries = deliveries_of(&self.state, row).into_iter();
            row.awaited_run().is_some()
                && deliveries
                    .any(|one| one.status == DeliveryStatus::GivenUp && Receiver::at(&one.destination) == receiver)
        };
        self.row_of(file).map_or(self.setup.flow == Flow::Batch, shows_lack)
            && self.events().any(|event| needs_person(event) && self.files_of(event).contains(&file))
    }

    fn waits_in_order(&self, event: &EventRecord) -> bool {
        let is_in_line = self.setup.flow == Flow::Triggers
            && wait_before_send(&self.state, event, Receiver::Host.name(), self.now_ms).is_some();
        (is_in_line || gate::is_closed(&self.state, event, event.next_step, self.now_ms))
            && self.events().any(needs_person)
    }

    /// The run was restored at the mail of its failure, which the old site may have sent. A mail that a worker holds is not excused.
    fn asks_about_late_mail(&self, run: &EventRecord) -> bool {
        let EventState::OutcomeUnknown { step, reason, .. } = &run.state else { return false };
        run.route.steps[*step as usize].kind() == "notify"
            && reason != recovery::reason_for_holding(&self.state, run.id)
    }

    /// A paused lane rightly delays a mail, and a resend has no failure steps. Steps whose node keeps dying are given up, even a mail.
    pub(crate) fn check_mails(&mut self) {
        let mut silent = Vec::new();
        for event in self
            .events()
            .filter(|event| matches!(&event.state, EventState::Dead { reason, .. } if !reason.contains("given up")))
        {
            let Some(run) = self.state.queue.events().get(&event.run_id()) else { continue };
            let is_paused = matches!(run.state, EventState::Ready { .. }) || self.asks_about_late_mail(run);
            let is_mail_given_up =
                matches!(&run.state, EventState::Dead { reason, .. } if reason.contains("failed too: given up"));
            if run.route.steps.contains(&Step::OnFailure)
                && !is_paused
                && !is_mail_given_up
                && !self.reported.contains(&event.id)
            {
                silent.extend(self.files_of(event));
            }
        }
        silent.into_iter().for_each(|file| self.ledger.violate(Rule::FailureIsMailed, file));
    }
}
