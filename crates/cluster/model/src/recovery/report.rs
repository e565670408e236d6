//! The report of a recovery. The state keeps the latest one, because no command prints that of copied disks.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::notes::{read_note, write_note};
use crate::parameter_names::RECOVERY_REPORT;
use crate::state::State;

/// A way in which a cluster continues from a past state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Way {
    Restore,
    IsolatedCopy,
    Recover,
    CopiedDisks,
    PlannedSwitch,
    ForcedPromotion,
    LateFiles,
}

impl fmt::Display for Way {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Restore => "restore",
            Self::IsolatedCopy => "restore of an isolated copy",
            Self::Recover => "recovery from a node's folder",
            Self::CopiedDisks => "start from copied disks",
            Self::PlannedSwitch => "planned switch",
            Self::ForcedPromotion => "forced promotion",
            Self::LateFiles => "restore of late files",
        })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Effect {
    /// Safe until a person decides.
    Held,
    /// Ended, but it can be made again.
    Cancelled,
    Lost,
    /// A safeguard is missing, although nobody has waived it.
    Unprotected,
    Waived,
}

impl fmt::Display for Effect {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Held => "held",
            Self::Cancelled => "cancelled",
            Self::Lost => "lost",
            Self::Unprotected => "unprotected",
            Self::Waived => "waived",
        })
    }
}

/// One line of a report.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Consequence {
    pub effect: Effect,
    /// A key for scripts, such as `pending-steps`.
    pub subject: String,
    pub count: u64,
    /// The things that are counted.
    pub text: String,
    pub remedy: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecoveryReport {
    pub way: Way,
    /// The time of the state from which the cluster continues.
    pub left_ms: u64,
    pub continued_ms: u64,
    pub consequences: Vec<Consequence>,
}

impl RecoveryReport {
    pub fn new(way: Way, left_ms: u64, continued_ms: u64) -> Self {
        Self { way, left_ms, continued_ms, consequences: Vec::new() }
    }

    /// A count of 0 adds no line.
    pub fn add(&mut self, effect: Effect, subject: &str, count: usize, text: &str, remedy: &str) {
        if count > 0 {
            let [subject, text, remedy] = [subject, text, remedy].map(str::to_owned);
            self.consequences.push(Consequence { effect, subject, count: count as u64, text, remedy });
        }
    }

    pub fn has_harm(&self) -> bool {
        self.consequences.iter().any(|line| matches!(line.effect, Effect::Lost | Effect::Unprotected))
    }

    pub fn needs_a_person(&self) -> bool {
        self.consequences.iter().any(|line| line.effect != Effect::Waived)
    }

    pub(super) fn store(&self, state: &mut State) {
        write_note(state, RECOVERY_REPORT, self);
    }
}

pub fn latest_report(state: &State) -> Option<RecoveryReport> {
    read_note(state, RECOVERY_REPORT)
}
