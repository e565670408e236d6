//! The composition root: builds every part of a node, joins them, runs them, and stops them in order.

mod addresses;
mod assembly;
mod automation;
mod background;
mod bootstrap;
mod content_source;
mod cpu_load;
mod credentials;
mod damage;
mod data_dir;
mod dead_letters;
mod directories;
mod facts;
mod fitness;
mod ftps;
mod history;
mod identity;
mod metrics;
mod operations;
mod process_usage;
mod removal;
mod replication;
mod rescue;
mod run;
mod service_manager;
pub mod setup;
mod sftp;
mod shutdown;
mod signals;
mod standby;
mod steps;
#[cfg(test)]
mod testing;
mod tls_ports;
mod upgrade;
mod wiring;

pub use flotilla_telemetry::ProcessLog;

pub use addresses::OtherMembers;
pub use data_dir::{DataDir, DataDirError};
pub use identity::{Identity, Seed};
pub use run::{RunEnd, run};
pub use signals::is_hang_up_ignored;
pub use steps::{GUARD_ARGUMENT, guard_commands};
