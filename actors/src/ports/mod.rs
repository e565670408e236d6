//! The actors' interfaces to the rest of the node: traits and plain data, wired to the real implementations in `crates/node`
//! and to fakes in tests.
//!
//! | file | subject |
//! |---|---|
//! | `raft`, `mesh`, `changes` | consensus, links to other nodes, and wake-ups by the log |
//! | `credentials` | certificates and cluster secrets |
//! | `work`, `fence` | running steps, and stopping them when there is no majority |
//! | `clock`, `cpu` | time, and the load of the machine |

mod changes;
mod clock;
mod cpu;
mod credentials;
mod fence;
mod mesh;
mod raft;
mod work;

pub(crate) use changes::{calmed, calmed_unless, settings_changes, time_jumps};
pub use clock::{Clock, Now, SystemClock};
pub use cpu::CpuLoad;
pub use credentials::{
    CertificateOrders, CredentialReport, CredentialStore, OrderRefusal, OwnAuthority, SecretStore, StoredCertificate,
    StoredCredentials, Trust,
};
pub(crate) use fence::taken_after_ms;
pub use fence::{Fence, Fenced, closes_after_ms, fence_open_ms};
pub use flotilla_replicated_log::{
    Applied, Changes, ProposalError, ReplicatedLog, View, await_verdict_on_clock, changes,
};
pub use flotilla_supervised_tasks::WorkPermit;
pub use mesh::{Fitness, FitnessSource, Heartbeat, LinkLevel, LinkView, MeshLinks, MeshListener, Peer};
pub use raft::{Checkpoint, RaftControl, RaftFailure, RaftStatus};
pub use work::{Progress, StepRunner, WorkOutcome};

/// A failure behind a port. An actor logs it, shows it in its status and retries; it never asks for the cause.
pub type PortError = Box<dyn std::error::Error + Send + Sync>;
