//! The colour of a state on a page, as a CSS class: `ok`, `busy`, `warn`, `bad` or none.

use flotilla_api::{
    ClusterNode, Finding, FindingLevel, LogLevel, ManagerState, ManagerView, NodeRole, Prediction, TransferView,
    ZoneView,
};

/// A node that lags by more than this many entries is shown in the warning colour.
const LAG_ENTRIES_MAX: u64 = 10_000;

pub(super) trait Tone {
    fn tone(&self) -> &'static str;
}

impl Tone for ClusterNode {
    fn tone(&self) -> &'static str {
        match self.role {
            NodeRole::Down => "bad",
            _ if !self.is_up => "bad",
            NodeRole::Candidate => "warn",
            _ if self.link.as_ref().is_some_and(|link| !link.is_connected) => "warn",
            _ if self.lag_entries.is_some_and(|lag| lag > LAG_ENTRIES_MAX) => "warn",
            _ => "ok",
        }
    }
}

impl Tone for Finding {
    fn tone(&self) -> &'static str {
        self.level.tone()
    }
}

impl Tone for FindingLevel {
    fn tone(&self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Warning => "warn",
            Self::Failed => "bad",
        }
    }
}

impl Tone for LogLevel {
    fn tone(&self) -> &'static str {
        match self {
            Self::Error => "bad",
            Self::Warn => "warn",
            _ => "",
        }
    }
}

impl Tone for ManagerView {
    fn tone(&self) -> &'static str {
        match self.state {
            ManagerState::Running => "ok",
            ManagerState::Draining => "busy",
            ManagerState::Stopped | ManagerState::Standby => "warn",
            ManagerState::None => "",
            ManagerState::Unknown => "bad",
        }
    }
}

impl Tone for Prediction {
    fn tone(&self) -> &'static str {
        match self {
            Self::Yes => "ok",
            Self::Unknown => "warn",
            Self::No => "bad",
        }
    }
}

impl Tone for ZoneView {
    fn tone(&self) -> &'static str {
        match self.running_nodes.len() {
            0 => "bad",
            running if running < self.nodes.len() => "warn",
            _ => "ok",
        }
    }
}

impl Tone for TransferView {
    fn tone(&self) -> &'static str {
        match self.state.as_str() {
            "Processed" if self.has_failed_delivery => "bad",
            "Processed" if self.undelivered.is_some() || self.has_open_delivery || self.has_stopped_parts => "warn",
            "Processed" if self.awaits_run.is_some() || self.has_waiting_parts => "busy",
            "Processed" if self.continued_by.is_some() || self.has_untracked_parts => "",
            "Processed" => "ok",
            "Held" => "warn",
            "In progress" => "busy",
            _ => "bad",
        }
    }
}

impl Tone for flotilla_api::DestinationView {
    fn tone(&self) -> &'static str {
        match self.state.as_str() {
            "delivered" => "ok",
            _ if self.is_held || self.site_condition.is_some() => "warn",
            "in-progress" => "busy",
            "given-up" => "warn",
            _ => "bad",
        }
    }
}
