//! The reasons for which the gate holds a file. Each contains its facts, so a consent to one is void once they change.

use serde::{Deserialize, Serialize};

use super::passage::{Passage, Recipient};
use crate::holds::Hold;
use crate::ids::{EventId, TransferId};
use crate::names::AccountName;
use crate::text::in_utc;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub(super) enum Objection {
    /// The recipient has got the file, its twins and its continuations this many times.
    Copies {
        recipient: Recipient,
        count: u32,
    },
    /// No record tells where this twin, or the file itself, was delivered.
    UnknownCopy {
        file: TransferId,
    },
    /// The delivery would replace this file, which may be a later version.
    LaterVersion {
        file: TransferId,
    },
    /// The run is older than all versions that the cluster remembers.
    UnknownVersion,
    /// A person has asked for a resend of a rejected or replaced file.
    Refused,
    Unchecked,
    Withdrawn,
    Disabled {
        account: AccountName,
        version: u64,
    },
    Removed {
        account: AccountName,
    },
    CutOff {
        at_ms: u64,
    },
    Expired {
        account: AccountName,
        at_ms: u64,
    },
    /// This file is a shorter or longer form of the held one, and its deliveries have no records.
    Continues {
        file: TransferId,
    },
    /// The last block of the file has not come.
    Unfinished,
    /// A former cluster had the file too, until this time.
    LostPeriod {
        until_ms: u64,
    },
    /// The guards lack the files of this period.
    LostMemory {
        from_ms: u64,
        until_ms: u64,
    },
    /// Failure steps have delivered this twin, or the file itself, to other recipients this many times.
    Fallback {
        file: TransferId,
        count: u32,
    },
    /// The same file may have been fetched before, with another time.
    OldFetch,
    /// The file has arrived before this recovery, and the event still owes its trigger or its commands.
    LateFollowUp {
        event: EventId,
        until_ms: u64,
    },
    /// A failure step would follow this many other deliveries of this twin, or of the file itself.
    BeforeFallback {
        file: TransferId,
        count: u32,
    },
    /// A failure step would deliver a file whose run has not reached its guard.
    Unjudged,
    /// The old cluster has quarantined the file, or a form of it, and this one had not.
    LateQuarantine,
    /// The fetched file may be another form of an earlier download, or incomplete.
    UncertainDownload,
    /// The file is a member of this archive, which was rejected or replaced.
    RefusedArchive {
        archive: TransferId,
    },
    /// The upload has the bytes of this restored late file.
    LateTwin {
        file: TransferId,
    },
    /// Only a consent: the hold for this [doubt](Self::recovery_doubt) has listed the recipient. `None` stands for the accounts that a
    /// step chooses for each file.
    Listed {
        doubt: u64,
        recipient: Option<Recipient>,
    },
}

impl Objection {
    /// Whether only a decision about this one hold can overrule the objection.
    pub(super) fn needs_single_release(&self) -> bool {
        matches!(
            self,
            Self::Copies { .. }
                | Self::UnknownCopy { .. }
                | Self::LaterVersion { .. }
                | Self::Continues { .. }
                | Self::Fallback { .. }
                | Self::BeforeFallback { .. }
                | Self::Unjudged
                | Self::UncertainDownload
                | Self::OldFetch
                | Self::Refused
                | Self::LateTwin { .. }
                | Self::LateFollowUp { .. }
                | Self::LostPeriod { .. }
                | Self::LostMemory { .. }
        )
    }

    /// Whether any recipient may already have the file. The hold then lists them.
    pub(super) fn concerns_every_recipient(&self) -> bool {
        matches!(
            self,
            Self::UnknownCopy { .. }
                | Self::LateTwin { .. }
                | Self::Continues { .. }
                | Self::UncertainDownload
                | Self::OldFetch
                | Self::LostPeriod { .. }
                | Self::LostMemory { .. }
        )
    }

    /// The time or the transfer that identifies a doubt which a recovery can cause.
    pub(super) fn recovery_doubt(&self) -> Option<u64> {
        match self {
            Self::LostPeriod { until_ms } | Self::LostMemory { until_ms, .. } => Some(*until_ms),
            Self::UnknownCopy { file } | Self::LateTwin { file } => Some(file.0),
            _ => None,
        }
    }

    /// The other file that a person should look at, which may be the held one itself.
    pub(super) fn earlier_file(&self, passage: &Passage<'_>, held: TransferId) -> Option<TransferId> {
        let gate = &passage.state.gate;
        match self {
            Self::Copies { recipient, .. } => {
                let mut candidates = [held].into_iter().chain(gate.twins_of(held));
                let delivered = candidates.find(|file| gate.records_at(*file, recipient).next().is_some());
                delivered.or_else(|| gate.families_of(held).next())
            }
            Self::UnknownCopy { file } if *file == held => Some(Hold::UNKNOWN_FILE),
            Self::UnknownCopy { file } | Self::LaterVersion { file } => Some(*file),
            Self::OldFetch | Self::LateTwin { .. } | Self::UncertainDownload | Self::Unjudged => {
                Some(Hold::UNKNOWN_FILE)
            }
            Self::Continues { file } | Self::Fallback { file, .. } | Self::BeforeFallback { file, .. } => Some(*file),
            Self::Refused => Some(held),
            Self::LostPeriod { .. } | Self::LostMemory { .. } | Self::LateFollowUp { .. } => Some(Hold::UNKNOWN_FILE),
            _ => None,
        }
    }

    /// One match.
    pub(super) fn in_words(&self, passage: &Passage<'_>, position: u32, held: TransferId) -> String {
        let path = &passage.files[position as usize].file.path;
        match self {
            Self::Copies { recipient, .. }
                if passage
                    .recipient()
                    .is_some_and(|own| super::aliases::are_aliases(passage.state, &own, recipient)) =>
            {
                format!(
                    "{path} or a twin has been sent to another site with the same server, user and folder: \
                     reject this copy, and send through only one of these sites"
                )
            }
            Self::Copies { recipient, .. } => match self.earlier_file(passage, held).filter(|file| *file != held) {
                Some(twin) if passage.state.gate.are_lookalikes(held, twin) => format!(
                    "{path} begins like {}, so one may be a truncated copy, and {recipient} would get both{}",
                    twin.in_words(),
                    if passage.state.formats().has(crate::Feature::BalancedDays) {
                        ": release it if the two differ. With the account's `archive_days`, guards can compare deleted files"
                    } else {
                        ""
                    }
                ),
                // The gate does not know which of the unpacked files is the twin.
                Some(twin)
                    if passage.state.formats().has(crate::Feature::BalancedDays)
                        && passage.state.gate.standings.get(&held).is_some_and(|row| row.has_parts) =>
                {
                    let twin = twin.in_words();
                    format!("a file of transfer {held} repeats or continues {twin}, and {recipient} would get both")
                }
                Some(twin) => {
                    format!("{path} repeats or continues {}, and {recipient} would get both", twin.in_words())
                }
                None if passage.is_doubled_at(position, held, recipient) => format!(
                    "{path} may contain transfer {held}, or a part of it, twice, and {recipient} would get both: \
                     compare its entries"
                ),
                None if passage.state.gate.is_guarded(held)
                    && !passage.state.gate.is_in_one_piece(held)
                    && !passage.repeats_same_portion(position, held, recipient) =>
                {
                    format!(
                        "{path} may overlap with another form or part of transfer {held}, and {recipient} would get both: \
                         compare the names in that transfer"
                    )
                }
                None => format!("{path} would be delivered to {recipient} again"),
            },
            Self::UnknownCopy { file } => {
                let advice = unjudged_in_words(passage.state, *file).unwrap_or_default();
                format!("{path} may repeat a delivery of transfer {file}, of which there is no record{advice}")
            }
            Self::LaterVersion { file } => {
                format!("{path} would replace transfer {file}, which may be a later version")
            }
            Self::Fallback { file, .. } => format!(
                "{path} may arrive twice: a step after `on-failure` may have delivered {} through {}",
                file.in_words(),
                passage.substitutes_in_words(held, *file)
            ),
            Self::BeforeFallback { file, .. } => format!(
                "{path} may arrive twice: {} may already have been delivered through {}",
                file.in_words(),
                passage.substitutes_in_words(held, *file)
            ),
            Self::OldFetch => format!(
                "{path} may be a file that was fetched before, with only a new time, name, place or metadata: \
                 release it if the partner has sent a new file, or if no equal one was delivered"
            ),
            Self::UncertainDownload => {
                format!("{path} may be incomplete, or repeat an earlier download: ask the partner what was sent")
            }
            Self::Unjudged => format!(
                "{path} has failed before its guard: if this step pays it, an earlier or altered copy may be paid too"
            ),
            Self::LateTwin { file } if *file == Hold::UNKNOWN_FILE => {
                format!("{path} was unavailable after a recovery: reject it if its sender has sent it again since")
            }
            Self::LateTwin { file } if *file > held => format!(
                "{path} was unavailable after a recovery, and its sender has sent it again as transfer {file}: \
                 reject it if that transfer was or will be delivered"
            ),
            Self::LateTwin { file } => match crate::recovery::successor_of(passage.state, *file) {
                Some(again) => format!(
                    "{path} has the contents of transfer {again}, and of transfer {file} from the old cluster: \
                     reject it if it is a repetition, and either of them was or will be delivered"
                ),
                None => format!(
                    "{path} has the contents of transfer {file}, which was restored from the old cluster: \
                     reject it if it is a repetition, and that transfer or an earlier repetition was or will be delivered"
                ),
            },
            Self::Listed { .. } => format!("{path} was released for other destinations"),
            Self::LateQuarantine => format!("{path} comes from a file that the old cluster has quarantined"),
            Self::UnknownVersion => format!("{path} has waited so long that it might replace a later version"),
            Self::Refused => format!("{path} was rejected or replaced"),
            Self::RefusedArchive { archive } => {
                format!("{path} has come in transfer {archive}, which was rejected or replaced")
            }
            Self::Unchecked => format!("{path} has not passed the checks of its route"),
            Self::Withdrawn if !passage.state.gate.is_in_one_piece(held) => {
                format!(
                    "{path}, or another part of its upload, was deleted from its sender's folder before this delivery"
                )
            }
            Self::Withdrawn => {
                format!("{path}, or a copy of it, was deleted from its sender's folder before this delivery")
            }
            Self::Disabled { account, .. } if passage.has_arrived(position) => {
                format!("{path} has arrived, but the account {account} was disabled before its trigger")
            }
            Self::Disabled { account, .. } => format!("the account {account} was disabled before this delivery"),
            Self::Removed { account } => format!("the account {account} was removed before this delivery"),
            Self::Expired { account, at_ms } => {
                format!("the account {account} expired at {}, before this delivery", in_utc(*at_ms))
            }
            Self::Continues { file } => continuation_in_words(path.as_str(), held, *file),
            Self::LostPeriod { until_ms } => {
                let version = if passage.replaces_at_site() { ", and may replace a later version" } else { "" };
                format!("{path} may have been delivered before the recovery of {}{version}", in_utc(*until_ms))
            }
            Self::LostMemory { from_ms, until_ms } => format!(
                "{path} may repeat a file from {} to {}, which the guards have lost in a recovery",
                in_utc(*from_ms),
                in_utc(*until_ms)
            ),
            Self::LateFollowUp { until_ms, .. } => format!(
                "{path} was sent before the recovery of {}, so its trigger or commands may follow another file: \
                 release it only if the site has no later file under its name",
                in_utc(*until_ms)
            ),
            Self::Unfinished => {
                format!("{path} may be incomplete: it was sent in blocks, and no short block has ended it")
            }
            Self::CutOff { at_ms } => {
                format!("step {} had not finished by the cut-off at {}", passage.index + 1, in_utc(*at_ms))
            }
        }
    }
}

fn unjudged_in_words(state: &crate::State, file: TransferId) -> Option<String> {
    let run = state.queue.events().get(&state.transfer(file)?.event?)?;
    (run.route.has_guard() && !state.gate.is_guarded(file))
        .then(|| format!(": the two cannot be compared until event {} has reached its guard", run.id))
}

fn continuation_in_words(path: &str, held: TransferId, other: TransferId) -> String {
    if other.is_imported() {
        format!("{path} continues an imported file, whose contents may already have been delivered")
    } else if other > held {
        format!("{path} may be the beginning of transfer {other}, which has taken its name")
    } else {
        format!("{path} continues transfer {other}, whose contents it would deliver again")
    }
}
