//! A step at the gate: its run, its files, and the recipient of each.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

use super::copies::{DeliveryRecord, RunEnd, ScheduledWork};
use super::short_digest_of;
use crate::ids::TransferId;
use crate::names::FilePath;
use crate::queue::{EventKind, EventRecord};
use crate::routes::{ActionKind, Destination, Step};
use crate::runs::{DeliveryState, WorkFile};
use crate::state::State;
use crate::transfers;

/// A system or an account that gets a file, or acts on it. Persisted by position too: variants are only added, at the end.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Recipient {
    Links,
    Site(String),
    Account(String),
    /// The digest of the URL, which may contain a secret.
    Webhook(u64),
    Program(String),
    /// The digest of the owner and the path, which the staff of another unit may not see.
    SharedFolder(u64),
}

impl Recipient {
    /// `None` for `send`, `copy` and `move`, whose recipients may depend on the partner.
    pub(super) fn named_by(step: &Step) -> Option<Self> {
        Some(match step {
            Step::Publish { account, .. } => Self::Account(account.to_string()),
            Step::Webhook(webhook) => Self::Webhook(short_digest_of(&webhook.url)),
            Step::Command { program, .. } => Self::Program(program.clone()),
            Step::Action { kind: ActionKind::Share, .. } => Self::Links,
            _ => return None,
        })
    }
}

impl From<Destination> for Recipient {
    fn from(destination: Destination) -> Self {
        if destination.is_account { Self::Account(destination.name) } else { Self::Site(destination.name) }
    }
}

impl fmt::Display for Recipient {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Links => formatter.write_str("the recipients of a link"),
            Self::Site(name) => formatter.write_str(name),
            Self::Account(name) => write!(formatter, "the account {name}"),
            Self::Webhook(_) => formatter.write_str("a webhook"),
            Self::Program(name) => write!(formatter, "the program {name}"),
            Self::SharedFolder(_) => formatter.write_str("a shared folder"),
        }
    }
}

/// One file that is about to leave.
#[derive(Clone)]
pub(super) struct Departure {
    pub(super) position: u32,
    /// `None` before the step has looked for its receivers.
    pub(super) recipient: Option<Recipient>,
}

/// The settings of `send` that concern the gate.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct SendTerms {
    site: String,
    pub(super) replaces: bool,
    pub(super) trigger: Option<String>,
    after: Vec<String>,
}

/// See [`Passage::part_at`].
pub(super) fn part_of(earlier_deliveries: usize, path: &FilePath) -> u64 {
    short_digest_of(&format!("{earlier_deliveries}/{path}"))
}

pub(super) struct Passage<'a> {
    pub(super) state: &'a State,
    pub(super) event: &'a EventRecord,
    /// For one of several destinations, the run that has started the event.
    pub(super) run: &'a EventRecord,
    pub(super) index: u32,
    pub(super) step: &'a Step,
    pub(super) files: Cow<'a, [WorkFile]>,
    /// `None` unless the step is a `send`.
    pub(super) terms: Option<SendTerms>,
    scheduled_work: OnceCell<Option<ScheduledWork>>,
    failure_target: OnceCell<String>,
    positions: OnceCell<BTreeMap<TransferId, Vec<u32>>>,
    pub(super) with_equal_results: OnceCell<BTreeSet<TransferId>>,
}

impl<'a> Passage<'a> {
    /// `None` if the step delivers nothing itself.
    pub(super) fn of(state: &'a State, event: &'a EventRecord, index: u32) -> Option<Self> {
        event.route.steps.get(index as usize).filter(|step| step.passes_file_on())?;
        let files = match state.runs.files().get(&event.id) {
            Some(files) => Cow::Borrowed(files.as_slice()),
            None => Cow::Owned(state.runs.work_files(event)),
        };
        Self::with_files(state, event, index, files)
    }

    /// Like [`Self::of`], for any step of which the caller knows that it delivers.
    pub(super) fn with_files(
        state: &'a State,
        event: &'a EventRecord,
        index: u32,
        files: Cow<'a, [WorkFile]>,
    ) -> Option<Self> {
        let step = event.route.steps.get(index as usize)?;
        if files.is_empty() || !crate::legacy::has_gate(state) || step.has_several_destinations() {
            return None;
        }
        let terms = match step {
            Step::Action { kind: ActionKind::Send, settings } => {
                Some(serde_json::from_str(settings).unwrap_or_default())
            }
            _ => None,
        };
        let run = state.queue.events().get(&event.run_id()).unwrap_or(event);
        let passage = Self {
            state,
            event,
            run,
            index,
            step,
            files,
            terms,
            scheduled_work: OnceCell::new(),
            failure_target: OnceCell::new(),
            positions: OnceCell::new(),
            with_equal_results: OnceCell::new(),
        };
        (!passage.is_exempt()).then_some(passage)
    }

    pub(super) fn handles_failure(&self) -> bool {
        super::fallbacks::is_failure_step(self.event, self.index)
    }

    /// The recipient of all files, unless only the step's command names it.
    pub(super) fn recipient(&self) -> Option<Recipient> {
        match &self.terms {
            Some(terms) => Some(Destination::site(&terms.site).for_partner(self.state, &self.event.account).into()),
            None => Recipient::named_by(self.step),
        }
    }

    /// The files that the step has not finished.
    pub(super) fn open_departures(&self, recipient: Option<&Recipient>) -> Vec<Departure> {
        let known = self.state.runs.deliveries(self.event.id, self.index);
        let open =
            (0..self.files.len() as u32).filter(|position| known.state_of(*position) != DeliveryState::Delivered);
        open.map(|position| Departure { position, recipient: recipient.cloned() }).collect()
    }

    /// The received files that the run's file at `position` consists of.
    pub(super) fn transfers_at(&self, position: u32) -> Vec<TransferId> {
        let file = &self.files[position as usize].file;
        transfers::carried_by(self.state, self.event.id, file.transfer, file.blob)
    }

    /// The positions of the run's files that contain the received file.
    pub(super) fn positions_of(&self, file: TransferId) -> &[u32] {
        let positions = self.positions.get_or_init(|| {
            let mut positions: BTreeMap<_, Vec<_>> = BTreeMap::new();
            for position in 0..self.files.len() as u32 {
                self.transfers_at(position)
                    .into_iter()
                    .for_each(|one| positions.entry(one).or_default().push(position));
            }
            positions
        });
        positions.get(&file).map_or(&[], Vec::as_slice)
    }

    /// Late files can bring back a delivery without its run. That delivery still works for the run's schedule.
    fn schedule_kind(&self) -> Option<&str> {
        match &self.run.kind {
            EventKind::Scheduled { kind, .. } if !self.run.is_answer() => Some(kind.as_str()),
            EventKind::Delivery(origin) if self.state.formats().has(crate::Feature::SafeRecovery) => {
                origin.run_kind.starts_with(crate::KindPattern::SCHEDULE).then_some(origin.run_kind.as_str())
            }
            _ => None,
        }
    }

    /// Another run that is gone without having closed its record counts as abandoned. Late files leave such records.
    pub(super) fn end_of(&self, record: &DeliveryRecord) -> Option<RunEnd> {
        let is_gone = record.run != self.event.run_id()
            && !self.state.queue.events().contains(&record.run)
            && self.state.formats().has(crate::Feature::SafeRecovery);
        record.end.or(is_gone.then_some(RunEnd::Abandoned))
    }

    /// `None` unless a schedule has started the run.
    pub(super) fn scheduled_work(&self) -> Option<&ScheduledWork> {
        let work = |kind: &str| {
            // The first step only sets the times.
            let steps = serde_json::to_string(&self.event.route.steps.get(1..=self.index as usize)).unwrap_or_default();
            ScheduledWork { kind: kind.to_owned(), steps: short_digest_of(&steps) }
        };
        self.scheduled_work.get_or_init(|| self.schedule_kind().map(work)).as_ref()
    }

    /// Tells the names of one received file apart, and the steps of one route. Steps that deliver nothing may be added between two runs.
    pub(super) fn part_at(&self, position: u32) -> u64 {
        let file = &self.files[position as usize].file;
        // Without a guard, the failure steps may copy a file to several folders of one recipient, and a correction may reorder them.
        if self.handles_failure() && !self.event.route.has_guard() && !self.state.gate.is_guarded(file.transfer) {
            let target = self.failure_target.get_or_init(|| crate::runs::target_of(&self.event.route, self.index));
            return short_digest_of(&format!("{target}/{}", file.path));
        }
        let earlier = self.event.route.steps[..self.index as usize].iter().filter(|step| step.is_delivery()).count();
        part_of(earlier, &file.path)
    }

    /// Whether a longer version of a file would bring its earlier lines again. A webhook only announces the file.
    pub(super) fn adds_copy(&self) -> bool {
        match self.step {
            Step::Webhook(_) => false,
            Step::Publish { replaces, .. } => !replaces,
            Step::Action { settings, .. } => {
                serde_json::from_str::<serde_json::Value>(settings).unwrap_or_default()["replaces"] != true
            }
            _ => true,
        }
    }

    /// Whether the step can do its work without one of its files. A trigger or a command would announce a file that has not come.
    pub(super) fn can_leave_out(&self) -> bool {
        match &self.terms {
            Some(terms) => terms.trigger.is_none() && terms.after.is_empty(),
            None => matches!(self.step.kind(), "publish" | "copy"),
        }
    }
}
