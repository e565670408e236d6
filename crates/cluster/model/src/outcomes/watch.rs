//! The row of a file whose outcome somebody expects. It outlives the file's runs, and its row in the transfer log.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::answer_notices::AnswerNotices;
use super::corrections::OutcomeCorrections;
use super::mails::NotifiedPerson;
use super::successors::Succession;
use crate::correction::Correction;
use crate::ids::{EventId, NodeId, TransferId};
use crate::indexed_table::IndexedRow;
use crate::names::AccountName;
use crate::queue::FileSubject;
use crate::routes::NamedValues;
use crate::runs::{FileFault, WorkFile};
use crate::state::State;

/// A file keeps its number in an account to which a step gives it, but has another outcome there.
pub(crate) type OutcomeKey = (TransferId, AccountName);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum WatchTerm {
    DueMs(u64),
    OpenAnswer(EventId),
    /// The transfer that waits for this row's outcome.
    OpenSuccessor(TransferId),
    /// The transfer whose outcome would change with this row's.
    EndedSuccessor(TransferId),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FileOutcome {
    Accepted,
    Held,
    /// The file may still be delivered, or may have been.
    Failed,
    /// The work has ended, and no destination can have the file.
    Rejected,
    /// Like `Rejected`, but a twin may be delivered.
    Duplicate,
}

impl FileOutcome {
    pub const ALL: [Self; 5] = [Self::Accepted, Self::Held, Self::Failed, Self::Rejected, Self::Duplicate];

    pub fn name(self) -> &'static str {
        match self {
            Self::Accepted => "accepted",
            Self::Held => "held",
            Self::Failed => "failed",
            Self::Rejected => "rejected",
            Self::Duplicate => "duplicate",
        }
    }

    /// Whether the setting `on` of an `answer` step asks for this outcome.
    pub fn is_among(self, names: &[String]) -> bool {
        let is_meant = |name: &String| name == self.name() || (self == Self::Duplicate && name == "rejected");
        names.is_empty() || names.iter().any(is_meant)
    }

    /// The sentence for partners. Only a rejection may ask for the file again.
    pub fn sentence(self, fault: Option<FileFault>) -> &'static str {
        match self {
            Self::Accepted => "The file has been accepted and processed. Please do not send it again.",
            Self::Held => crate::Hold::FOR_PARTNER,
            Self::Failed => "Processing has stopped. Please do not send the file again unless we ask for it.",
            Self::Rejected => fault.map_or(
                "The file was rejected and has not been delivered. Please contact us before you send it again.",
                FileFault::sentence,
            ),
            Self::Duplicate => {
                "The file repeats another upload or its id, and was rejected. Do not resend it; contact us if it is new."
            }
        }
    }

    pub(super) fn is_rejection(self) -> bool {
        matches!(self, Self::Rejected | Self::Duplicate)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct OutcomeWatch {
    pub(super) account: AccountName,
    pub(super) file: FileSubject,
    /// The file did not arrive in this account, so the runs of other accounts do not count.
    pub(super) is_of_receiver: bool,
    /// The time at which a restore of late files has brought the row.
    pub(super) restored_ms: Option<u64>,
    /// An account of this name that was created later is another partner.
    pub(super) since_ms: u64,
    pub(super) node: NodeId,
    /// The time at which a tick examines the row, or 0 for the end of this command.
    pub(super) due_ms: u64,
    pub(super) work: WatchedWork,
    pub(super) answers: OwedAnswers,
    /// The people who have been told of a hold or a failure, but not of the end.
    pub(super) notified: BTreeSet<NotifiedPerson>,
    /// The last event that has told them.
    pub(super) mail: Option<EventId>,
    #[serde(default, skip_serializing_if = "crate::named::is_default")]
    pub(super) succession: Succession,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct WatchedWork {
    /// The open runs, each with whether its deliveries include this file.
    pub(super) runs: BTreeMap<EventId, bool>,
    /// The names under which a later run may select the file or its results.
    pub(super) places: Vec<WorkFile>,
    pub(super) is_delivered: bool,
    /// A delivery may have begun. For a guarded file, the gate's records count instead.
    pub(super) may_have_left: bool,
    /// The last run has given way to a later upload, which gets its own answers.
    pub(super) is_superseded: bool,
    pub(super) fault: Option<FileFault>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct OwedAnswers {
    /// The kinds of the answer routes whose conditions the file met when it arrived.
    pub(super) routes: Vec<String>,
    pub(super) values: NamedValues,
    /// Each outcome so far, in order.
    pub(super) outcomes: Vec<FileOutcome>,
    /// The number of outcomes that have had their turn.
    pub(super) started: u32,
    /// The event of the latest answer. The next one waits for its end.
    pub(super) event: Option<EventId>,
    /// The end is among the outcomes, and no run has taken the file since.
    pub(super) is_closed: bool,
    /// A former cluster may have answered too.
    pub(super) is_inherited: bool,
    #[serde(skip_serializing_if = "crate::named::is_default")]
    pub(super) notices: AnswerNotices,
    #[serde(skip_serializing_if = "crate::named::is_default")]
    pub(super) corrections: OutcomeCorrections,
}

impl OwedAnswers {
    /// The outcomes since the last correction.
    pub(super) fn current(&self) -> &[FileOutcome] {
        self.outcomes.get(self.corrections.outdated as usize..).unwrap_or_default()
    }

    pub(super) fn has_rejection(&self) -> bool {
        self.current().iter().any(|outcome| outcome.is_rejection())
    }

    pub(super) fn add(&mut self, outcome: FileOutcome) {
        let is_known = self.current().contains(&outcome) || (outcome.is_rejection() && self.has_rejection());
        if !is_known && !self.current().contains(&FileOutcome::Accepted) {
            self.outcomes.push(outcome);
        }
    }

    /// The outcome that `event` reports.
    pub(super) fn last_started(&self) -> Option<FileOutcome> {
        self.outcomes.get(self.started.checked_sub(1)? as usize).copied()
    }

    pub(super) fn next_outcome(&self) -> Option<FileOutcome> {
        self.outcomes.get(self.started as usize).copied()
    }
}

impl OutcomeWatch {
    pub(super) fn new(one: WorkFile, since_ms: u64, node: NodeId) -> Self {
        Self {
            account: one.account.clone(),
            file: one.file.clone(),
            is_of_receiver: false,
            restored_ms: None,
            since_ms,
            node,
            due_ms: 0,
            work: WatchedWork { places: vec![one], ..WatchedWork::default() },
            answers: OwedAnswers::default(),
            notified: BTreeSet::new(),
            mail: None,
            succession: Succession::default(),
        }
    }

    pub(super) fn is_accepted(&self) -> bool {
        let corrections = &self.answers.corrections;
        self.work.is_delivered
            && !corrections.is_refused
            && !corrections.links.is_unused
            && self.succession.unaccepted == 0
    }

    pub(super) fn key(&self) -> OutcomeKey {
        (self.file.transfer, self.account.clone())
    }

    /// Whether the work of this account can change the outcome. Another account may take a sender's file from a shared folder.
    pub(super) fn follows(&self, account: &AccountName) -> bool {
        self.account == *account || !(self.is_of_receiver || self.work.is_delivered)
    }

    pub(crate) fn redate(&mut self, by: Correction) {
        self.restored_ms.iter_mut().for_each(|at_ms| by.redate(at_ms));
        by.redate(&mut self.since_ms);
        self.due_ms = 0;
    }
}

impl IndexedRow for OutcomeWatch {
    type Term = WatchTerm;

    fn terms(&self) -> impl Iterator<Item = Self::Term> {
        let successor = if self.answers.is_closed { WatchTerm::EndedSuccessor } else { WatchTerm::OpenSuccessor };
        let senders: BTreeSet<_> = self.succession.senders.iter().map(|(file, _)| *file).collect();
        std::iter::once(WatchTerm::DueMs(self.due_ms))
            .chain(self.answers.event.map(WatchTerm::OpenAnswer))
            .chain(senders.into_iter().map(successor))
    }
}

/// The file's rows in all accounts. A cluster without rows builds no key.
pub(crate) fn watches_of(state: &State, file: TransferId) -> impl Iterator<Item = &OutcomeWatch> {
    let watches = &state.runs.watches;
    let rows = (!watches.is_empty()).then(|| watches.range((file, AccountName::lowest())..));
    rows.into_iter().flatten().map(|(_, row)| row).take_while(move |row| row.file.transfer == file)
}

/// The data of an event may be on a disk, so commands find the subject of an answer here.
pub(super) fn watch_of_answer(state: &State, event: EventId) -> Option<&OutcomeWatch> {
    state.runs.watches.with(WatchTerm::OpenAnswer(event)).next().map(|(_, row)| row)
}
