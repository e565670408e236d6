//! The faults and changes of a round, and how each stands in a scenario.

use clap::ValueEnum;
use rand::Rng;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum Fault {
    /// A node is killed
    Kill,
    /// The primary is killed
    KillPrimary,
    /// A node is frozen
    Freeze,
    /// A node's cable is pulled
    Cut,
    /// A node hears no other node
    Deaf,
    /// A node is heard by no other node
    Mute,
    /// A node is cut off from the others, and not from clients and receivers
    Isolated,
    /// 5 to 30 % of a node's packets are lost
    PacketLoss,
    /// A node runs with a late clock
    LateClock,
    /// A node runs with a clock that is ahead
    FastClock,
    /// The first name server takes questions and does not answer
    FirstDnsSilent,
    /// No name server answers
    DnsSilent,
    /// A node's log loses its end while it is down
    LogShortened,
    /// A bit of a node's log changes while it is down
    LogFlipped,
    /// All nodes go back to copies that were taken one after the other
    RestoreAll,
    /// One node goes back to an old copy
    RestoreOne,
    /// A node joins, and another one leaves in order
    JoinAndLeave,
    /// A node dies with its disk and is replaced
    Replace,
    /// The cluster gets a new secret
    Secret,
    /// A node gets a new CA
    Authority,
    /// A node gets a new certificate
    Certificate,
    /// The primary hands over
    HandOver,
    /// Each node is restarted in order
    RollingRestart,
    /// Each node is restarted with the newer program
    Upgrade,
}

/// Which faults may meet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Company {
    Any,
    /// A disk is lost: a second one at the same time may have the only other copy of a file.
    NoOtherDisk,
    /// The fault undoes the effects of other faults, or the manual forbids other faults at the same time.
    Alone,
}

impl Fault {
    pub(super) fn name(self) -> String {
        self.to_possible_value().map_or_else(String::new, |value| value.get_name().to_owned())
    }

    pub(super) fn company(self) -> Company {
        match self {
            Self::LogShortened | Self::LogFlipped | Self::Replace | Self::JoinAndLeave => Company::NoOtherDisk,
            Self::RestoreAll | Self::RestoreOne => Company::Alone,
            _ => Company::Any,
        }
    }

    /// Whether the fault damages or rolls back a node's Raft log. Nodes are then expected to report errors about it.
    pub(super) fn damages_log(self) -> bool {
        matches!(self, Self::LogShortened | Self::LogFlipped | Self::RestoreOne | Self::RestoreAll)
    }

    /// Its lines in a scenario: what is done to the node at place `node`, beginning at `s`.
    pub(super) fn moments(self, node: usize, s: f64, random: &mut ChaCha8Rng) -> String {
        let for_s = random.random_range(10..=35_u32) as f64 / 10.0;
        let on_node = |deed: &str| moment(s, &format!("{deed}\nnode = {node}"));
        let lasting = |deed: &str| moment(s, &format!("{deed}\nnode = {node}\nfor_s = {for_s}"));
        match self {
            Self::Kill => lasting("do = 'kill'"),
            Self::KillPrimary => moment(s, &format!("do = 'kill'\nnode = 'primary'\nfor_s = {for_s}")),
            Self::Freeze => lasting("do = 'pause'"),
            Self::Cut => lasting("do = 'cut'"),
            Self::Deaf => lasting("do = 'block'\npackets = 'incoming'"),
            Self::Mute => lasting("do = 'block'\npackets = 'outgoing'"),
            // Long enough for the others to take over what it has begun.
            Self::Isolated => {
                moment(s, &format!("do = 'block'\npackets = 'both'\nnode = {node}\nfor_s = {}", for_s + 3.0))
            }
            Self::PacketLoss => lasting(&format!("do = 'lose-packets'\npercent = {}", random.random_range(5..=30_u32))),
            Self::LateClock => {
                // Certificates are valid from an hour before they were made: a later clock shuts its node out.
                let by_s = [-120, -900, -3000].choose(random).copied().unwrap_or_default();
                lasting(&format!("do = 'shift-clock'\nby_s = {by_s}"))
            }
            Self::FastClock => {
                let by_s = [120, 3600].choose(random).copied().unwrap_or_default();
                lasting(&format!("do = 'shift-clock'\nby_s = {by_s}"))
            }
            // So long that a cluster that waits for it is noticed; see `GAP_MAX_MS`.
            Self::FirstDnsSilent => moment(s, "do = 'silence-dns'\nservers = 'first'\nfor_s = 20"),
            Self::DnsSilent => moment(s, &format!("do = 'silence-dns'\nservers = 'all'\nfor_s = {for_s}")),
            Self::LogShortened => on_node("do = 'damage-log'\ndamage = 'shorten'"),
            Self::LogFlipped => on_node("do = 'damage-log'\ndamage = 'flip'"),
            Self::RestoreAll => moment(s, "do = 'back-up'") + &after(s + 0.5, "do = 'restore'"),
            Self::RestoreOne => {
                moment(s, "do = 'back-up'") + &after(s + 0.5, &format!("do = 'restore'\nnode = {node}"))
            }
            Self::JoinAndLeave => moment(s, "do = 'join'") + &after(s + 0.1, &format!("do = 'leave'\nnode = {node}")),
            Self::Replace => on_node("do = 'replace'"),
            Self::Secret => moment(s, "do = 'rotate-secret'"),
            Self::Authority => on_node("do = 'renew-authority'"),
            Self::Certificate => on_node("do = 'renew-certificate'"),
            Self::HandOver => moment(s, "do = 'hand-over'"),
            Self::RollingRestart => moment(s, "do = 'roll'"),
            Self::Upgrade => moment(s, "do = 'upgrade'"),
        }
    }
}

/// Those of the names given, or all that can be done. Release 0.1, with which clusters with a previous program begin, takes a shortened
/// log or an older copy for its own.
pub(super) fn choose(only: &[Fault], has_previous: bool) -> Vec<Fault> {
    let can = |fault: &Fault| if has_previous { !fault.damages_log() } else { *fault != Fault::Upgrade };
    let chosen = if only.is_empty() { Fault::value_variants() } else { only };
    chosen.iter().copied().filter(can).collect()
}

/// Beside whatever goes on.
fn moment(s: f64, deed: &str) -> String {
    format!("\n[[at]]\ns = {s:.1}\noverlaps = true\n{deed}\n")
}

/// When all that goes on is over.
fn after(s: f64, deed: &str) -> String {
    format!("\n[[at]]\ns = {s:.1}\n{deed}\n")
}
