//! The replicated log behind the cluster state: openraft, its storage, and the write path.
//!
//! | file | subject |
//! |---|---|
//! | `consensus`, `replicated_log`, `status`, `role_watch`, `config`, `start` | the handle and its construction |
//! | `propose`, `batch`, `read`, `term_check`, `state_age`, `commit_waiters` | writes and linearizable reads |
//! | `log`, `disk`, `entry_codec` | the log on disk |
//! | `machine`, `state_machine`, `payloads` | applying entries, and where their data is stored |
//! | `snapshot`, `compaction`, `from_backup`, `replace` | snapshots, and states from a backup or from another node |
//! | `purge`, `erase` | removing old entries and snapshots from the disk |
//! | `outdated` | data in formats from before the previous release |
//! | `replay` | the state in the directory of a stopped node, read without changing it |
//! | `election`, `heartbeat`, `membership`, `restored` | leadership and voting rights |
//! | `contact_times` | when this node last had contact with primaries, and with the nodes that it answers |
//! | `pending_losses` | the reads of a node that is being declared lost |
//! | `transport`, `network`, `wire`, `pieces` | messages between nodes |
//! | `types`, `runtime` | openraft's type parameters and async runtime |
//! | `sim`, `conformance` | simulated disks and networks; openraft's storage tests |

mod batch;
mod commit_waiters;
mod compaction;
mod config;
mod consensus;
mod contact_times;
pub mod disk;
mod election;
mod entry_codec;
mod erase;
mod from_backup;
mod heartbeat;
mod log;
mod machine;
mod membership;
mod network;
mod outdated;
mod payloads;
mod pending_losses;
mod pieces;
mod propose;
mod purge;
mod read;
mod replace;
mod replay;
mod replicated_log;
mod restored;
mod role_watch;
mod runtime;
pub mod sim;
mod snapshot;
mod start;
mod state_age;
mod state_machine;
mod status;
mod term_check;
mod transport;
mod types;
mod wire;

#[cfg(test)]
mod conformance;

pub use flotilla_replicated_log::View;

pub use batch::BatchError;
pub use config::Config;
pub use consensus::Consensus;
pub use contact_times::ContactAges;
pub use erase::EraseError;
pub use from_backup::{BeginError, amend_first_state, begin_with_state};
pub use log::{LogError, fuzzing};
pub use machine::{CHECKPOINT_INTERVAL, Checkpoint};
pub use membership::MembershipError;
pub use outdated::{StoredCluster, find_outdated};
pub use propose::{Applied, ProposeError};
pub use read::{ReadCounts, ReadError};
pub use replace::ReplaceError;
pub use replay::{ReplayError, Replayed, replay};
pub use restored::{is_original, stopped_term};
pub use role_watch::RoleWatch;
pub use runtime::{random_below, random_u64, seed_randomness};
pub use snapshot::SnapshotError;
pub use start::StartError;
pub use status::{PeerProgress, Role, Status, StatusWatch};
pub use transport::{TrafficClass, Transport, TransportError};
pub use types::PeerAddress;
