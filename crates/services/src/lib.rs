//! The integrations that routes and the tracking feed work with, as one node uses them.
//!
//! Every node has clients of its own, built from the replicated settings when they are first needed.

mod clients;
mod health;
mod settings;

pub use clients::{ServiceError, Services};
pub use flotilla_mail::check_address;
pub use settings::{check_keys, check_service, detail, hosts};
