//! Faults of a partner's file, and the sentences that tell the partner about a failure.
//!
//! The reason of a failure is written for operators, and may name hosts, settings and files in a work area. A partner therefore gets one of
//! these fixed sentences instead. A failure that no step has classified counts as ours.

use serde::{Deserialize, Serialize};

use super::Runs;
use crate::ids::EventId;
use crate::queue::{EventRecord, EventState};
use crate::routes::Step;
use crate::state::State;
use crate::transfers::{NameScope, Transfer};

/// A fault that the sender can correct. Persisted: variants are only added, at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum FileFault {
    NotOpenPgp,
    NotEncrypted,
    OtherRecipient,
    OutdatedEncryption,
    NotSigned,
    UnknownSigner,
    BadSignature,
    Damaged,
    ExtraData,
    NotAnArchive,
    UnsupportedArchive,
    ProtectedArchive,
    UnfitEntry,
    TooLarge,
    UnfitText,
    Infected,
    IncompleteSet,
    UnexpectedName,
    UnexpectedContents,
    /// A `fail` step or a person has refused the file.
    Refused,
}

impl FileFault {
    /// The sentence for every failure that is not a fault of the file.
    pub const OURS: &str =
        "Processing has stopped on our side. Please do not send the file again unless we ask for it.";

    pub fn sentence(self) -> &'static str {
        match self {
            Self::NotOpenPgp => "The file is not encrypted or signed with OpenPGP, or its beginning is damaged.",
            Self::NotEncrypted => "The file is not encrypted. Please encrypt it with our public key.",
            Self::OtherRecipient => "The file is encrypted for another key. Please use our current public key.",
            Self::OutdatedEncryption => {
                "The file uses an OpenPGP method that we do not accept. Please use the defaults of a current program."
            }
            Self::NotSigned => "The file has no signature. Please sign it.",
            Self::UnknownSigner => "The file is signed with a key that we do not know. Please send us your public key.",
            Self::BadSignature => "The signature does not match the file. Please sign and send it again.",
            Self::Damaged => "The file is damaged or incomplete. Please send it again.",
            Self::ExtraData => "The file holds other data besides one message or archive. Please send each separately.",
            Self::NotAnArchive => "The file is not compressed with ZIP, gzip, bzip2 or zstd.",
            Self::UnsupportedArchive => {
                "The archive is split, or uses an unusual method. Please use the default settings."
            }
            Self::ProtectedArchive => "The archive is protected by a password. Please send it without one.",
            Self::UnfitEntry => "The archive contains a link, or a name that is invalid or appears twice.",
            Self::TooLarge => "The unpacked file is too large, or contains too many files.",
            Self::UnfitText => "The file does not have the agreed character set or record length.",
            Self::Infected => "The virus scanner has rejected the file.",
            Self::Refused => "The file has not passed our checks. Please contact us before you send it again.",
            Self::IncompleteSet => "A file that belongs with this one has not arrived in time.",
            Self::UnexpectedName => "The name of the file does not have the agreed form.",
            Self::UnexpectedContents => "The file does not have the agreed format, or lacks an agreed field.",
        }
    }
}

impl Runs {
    /// Records the fault with which a run is about to fail, or with `None` forgets it for another attempt.
    pub(crate) fn set_file_fault(&mut self, event: EventId, fault: Option<FileFault>) {
        let known = self.rows.get(&event);
        if known.and_then(|run| run.notes.fault) != fault {
            let mut run = known.cloned().unwrap_or_default();
            run.notes.change(|notes| notes.fault = fault);
            self.rows.insert(event, run);
        }
    }
}

/// The fault of the file with which an event has failed permanently. `None` if the failure is ours, or the event has not failed.
pub fn file_fault(state: &State, event: EventId) -> Option<FileFault> {
    let run = state.runs.rows.get(&event)?;
    let has_failed =
        run.failure.is_some() || matches!(state.queue.events().get(&event)?.state, EventState::Dead { .. });
    run.notes.fault.filter(|_| has_failed)
}

/// Whether an earlier step has delivered a file of a run that fails at the step `index`. A replacement would then arrive twice.
pub fn fails_after_delivery(state: &State, run: &EventRecord, index: u32) -> bool {
    let steps = &run.route.steps;
    // The steps after a failure only put a file aside.
    let end = steps.iter().position(|step| *step == Step::OnFailure).unwrap_or(steps.len());
    let passed = steps.iter().enumerate().take(end.min(index as usize));
    let earlier: Vec<_> = passed.filter(|(_, step)| step.passes_file_on()).collect();
    let is_certain = earlier.iter().any(|(at, _)| !state.runs.is_excluded(run, *at));
    let is_sent = |place: &NameScope| match place {
        NameScope::Site { delivery, sent_ms, .. } => {
            sent_ms.is_some() && !(end..steps.len()).contains(&(delivery.step() as usize))
        }
        NameScope::Account(_) => false,
    };
    let has_left = |row: &Transfer| {
        row.names().iter().any(|name| is_sent(&name.place)) || !(earlier.is_empty() || row.receivers().is_empty())
    };
    is_certain
        || crate::transfers::transfers_of_run(state, run).into_iter().filter_map(|id| state.transfer(id)).any(has_left)
}
