//! The faults and changes of a round, and the scenario lines for each.

use clap::ValueEnum;
use rand::RngExt;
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
    /// A node receives no packets from other nodes
    Deaf,
    /// A node's packets reach no other node
    Mute,
    /// A node is cut off from the other nodes, but not from clients and receivers
    Isolated,
    /// 5 to 30 % of a node's packets are lost
    PacketLoss,
    /// A node's clock runs behind
    LateClock,
    /// A node's clock runs ahead
    FastClock,
    /// The first name server accepts queries but does not answer
    FirstDnsSilent,
    /// No name server answers
    DnsSilent,
    /// A node's log is truncated while the node is down
    LogShortened,
    /// A bit in a node's log is flipped while the node is down
    LogFlipped,
    /// All nodes are restored from copies that were taken one after another
    RestoreAll,
    /// One node is restored from an old copy
    RestoreOne,
    /// A node joins, and another one leaves gracefully
    JoinAndLeave,
    /// A node and its disk are lost, and the node is replaced
    Replace,
    /// The cluster gets a new secret
    Secret,
    /// A node gets a new CA
    Authority,
    /// A node gets a new certificate
    Certificate,
    /// The primary hands its role to another node
    HandOver,
    /// Each node is restarted gracefully
    RollingRestart,
    /// Each node is restarted with the newer program
    Upgrade,
}

/// Which other faults may occur in the same round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FaultCompatibility {
    Any,
    /// The fault loses a disk. A second disk lost at the same time could hold the only other copy of a file.
    NoOtherDisk,
    /// The fault undoes the effects of other faults, or the manual forbids other faults at the same time.
    Alone,
}

impl Fault {
    pub(super) fn name(self) -> String {
        self.to_possible_value().map_or_else(String::new, |value| value.get_name().to_owned())
    }

    pub(super) fn company(self) -> FaultCompatibility {
        match self {
            Self::LogShortened | Self::LogFlipped | Self::Replace | Self::JoinAndLeave => {
                FaultCompatibility::NoOtherDisk
            }
            Self::RestoreAll | Self::RestoreOne => FaultCompatibility::Alone,
            _ => FaultCompatibility::Any,
        }
    }

    /// Whether the fault damages or rolls back a node's Raft log. Nodes are then expected to report errors about it.
    pub(super) fn damages_log(self) -> bool {
        matches!(self, Self::LogShortened | Self::LogFlipped | Self::RestoreOne | Self::RestoreAll)
    }

    /// The scenario lines that apply this fault to the node at position `node`, starting at second `s`.
    pub(super) fn moments(self, node: usize, s: f64, random: &mut ChaCha8Rng) -> String {
        let for_s = random.random_range(10..=35_u32) as f64 / 10.0;
        let on_node = |action: &str| moment(s, &format!("{action}\nnode = {node}"));
        let lasting = |action: &str| moment(s, &format!("{action}\nnode = {node}\nfor_s = {for_s}"));
        match self {
            Self::Kill => lasting("do = 'kill'"),
            Self::KillPrimary => moment(s, &format!("do = 'kill'\nnode = 'primary'\nfor_s = {for_s}")),
            Self::Freeze => lasting("do = 'pause'"),
            Self::Cut => lasting("do = 'cut'"),
            Self::Deaf => lasting("do = 'block'\npackets = 'incoming'"),
            Self::Mute => lasting("do = 'block'\npackets = 'outgoing'"),
            // Long enough for the other nodes to take over the isolated node's work in progress.
            Self::Isolated => {
                moment(s, &format!("do = 'block'\npackets = 'both'\nnode = {node}\nfor_s = {}", for_s + 3.0))
            }
            Self::PacketLoss => lasting(&format!("do = 'lose-packets'\npercent = {}", random.random_range(5..=30_u32))),
            Self::LateClock => {
                // Certificates are valid from one hour before they were issued. A clock that is further behind would lock its node out.
                let by_s = [-120, -900, -3000].choose(random).copied().unwrap_or_default();
                lasting(&format!("do = 'shift-clock'\nby_s = {by_s}"))
            }
            Self::FastClock => {
                let by_s = [120, 3600].choose(random).copied().unwrap_or_default();
                lasting(&format!("do = 'shift-clock'\nby_s = {by_s}"))
            }
            // Long enough to detect a cluster that waits for the silent name server; see `GAP_MAX_MS`.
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

/// Returns the faults in `only`, or else all applicable faults. Rounds with a previous binary damage no logs.
pub(super) fn choose(only: &[Fault], has_previous: bool) -> Vec<Fault> {
    let can = |fault: &Fault| if has_previous { !fault.damages_log() } else { *fault != Fault::Upgrade };
    let chosen = if only.is_empty() { Fault::value_variants() } else { only };
    chosen.iter().copied().filter(can).collect()
}

/// An action that may overlap those in progress.
fn moment(s: f64, action: &str) -> String {
    format!("\n[[at]]\ns = {s:.1}\noverlaps = true\n{action}\n")
}

/// An action that waits until those in progress have finished.
fn after(s: f64, action: &str) -> String {
    format!("\n[[at]]\ns = {s:.1}\n{action}\n")
}
