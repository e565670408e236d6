//! One node's clients for the integrations that routes and the tracking feed use.
//!
//! Every node has its own clients, built from the replicated settings on first use.

mod clients;
mod health;
mod secrets;
mod settings;
mod sites;

pub use clients::{ServiceError, Services};
pub use flotilla_mail::check_address;
pub use flotilla_sites::{presented_host_keys, site_errors};
pub use secrets::{NewSecrets, SecretParts};
pub use settings::{check_keys, check_service, detail, hosts};
pub use sites::ConnectError;
