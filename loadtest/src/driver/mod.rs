//! Controls the nodes for scenarios, random rounds, drills and histories. Each of these decides when a fault happens and what it verifies.
//!
//! | file | subject |
//! |---|---|
//! | `own_cluster` | the processes: starting, stopping and killing them, and their logs |
//! | `target` | the addresses and clients of the nodes |
//! | `membership` | waiting until all nodes are full members |

mod membership;
mod own_cluster;
mod target;

pub(crate) use membership::{agreed_status, recovered, settled};
pub(crate) use own_cluster::{OwnCluster, Processes, stays_ended};
pub(crate) use target::Target;
