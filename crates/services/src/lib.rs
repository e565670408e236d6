//! The integrations that routes and the tracking feed work with, as one node uses them.
//!
//! Every node has clients of its own, built from the replicated settings when they are first needed.

mod clients;
mod health;
mod secrets;
mod settings;
mod sites;

pub use clients::{ServiceError, Services};
pub use flotilla_mail::check_address;
pub use secrets::{NewSecrets, SecretParts};
pub use settings::{check_keys, check_service, detail, hosts};
pub use sites::ConnectError;
