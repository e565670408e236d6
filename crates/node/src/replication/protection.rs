//! Logs when uploads gain or lose their second zone, so that the log shows for which period files were acknowledged in one.

use flotilla_model::{State, ZONES_WANTED, contents, members};

use super::{ROUND_INTERVAL, Replication};

/// The treatment of a new upload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Protection {
    WithoutZones,
    TwoZones,
    OneZone,
    Refused,
}

impl Protection {
    fn of(state: &State) -> Self {
        Self::from_zones(contents::needed_zones(state), members::running_zones(state).len())
    }

    fn from_zones(needed: usize, running: usize) -> Self {
        match needed {
            0 => Self::WithoutZones,
            _ if running < needed => Self::Refused,
            ZONES_WANTED.. => Self::TwoZones,
            _ => Self::OneZone,
        }
    }
}

impl Replication {
    /// Never returns.
    pub(crate) async fn keep_logging_protection(&self) {
        let mut logged = Protection::WithoutZones;
        loop {
            tokio::time::sleep(ROUND_INTERVAL).await;
            let state = self.consensus.view().state.clone();
            let protection = Protection::of(&state);
            if std::mem::replace(&mut logged, protection) == protection {
                continue;
            }
            let running = members::running_zones(&state).iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
            match protection {
                Protection::WithoutZones => tracing::warn!("the zone rules no longer apply"),
                Protection::TwoZones => tracing::info!(running, "uploads are stored in two zones"),
                Protection::OneZone => tracing::warn!(running, "uploads are accepted with copies in one zone only"),
                Protection::Refused => tracing::warn!(running, "uploads are refused, because too few zones run"),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Protection::{self, OneZone, Refused, TwoZones, WithoutZones};

    #[test]
    fn the_protection_follows_from_the_needed_and_the_running_zones() {
        for (needed, running, expected) in [
            (0, 1, WithoutZones),
            (2, 2, TwoZones),
            (2, 3, TwoZones),
            (1, 1, OneZone),
            (2, 1, Refused),
            (1, 0, Refused),
        ] {
            assert_eq!(Protection::from_zones(needed, running), expected, "{needed} needed, {running} running");
        }
    }
}
