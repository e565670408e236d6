//! The node's credentials follow the log: whom to trust, which certificate to show, and its renewal in time. And the log
//! follows the node's store, so that every node knows which certificates there are.
//!
//! `wanted` reads the view, `expiry` judges a certificate's age, `shared` says which node renews one that several have, `report` compares the log with the store, `warning` says whom
//! to tell of an end, `core` decides, `actor` acts. It holds no key and reads no certificate itself: storing, validating and
//! publishing are up to the credential store, which leaves the certificate in force when a new one is not usable.
//!
//! Until the view shows this process's own session nothing is published: an older view may lack the CA of a member that
//! joined meanwhile, perhaps of the primary, and trusting it would cut this node off from the log that could tell it
//! better. Until then the node shows and trusts what it kept on disk.
//!
//! | file | subject |
//! |---|---|
//! | `actor`, `status` | the shell, and what it publishes |
//! | `core`, `wanted`, `report` | decisions: what to publish, and what to tell the log |
//! | `expiry`, `attempts`, `shared` | renewals: when, how often, and by which node |

mod actor;
mod attempts;
mod core;
mod expiry;
mod report;
mod shared;
mod status;
mod wanted;

pub use actor::{CertificatesPorts, start};
pub use core::{CertificatesConfig, CertificatesCore, Effect};
pub use expiry::{EXPIRING, Expiry, Warning};
pub use status::CertificatesStatus;
pub use wanted::alias_in_force;

#[cfg(test)]
mod tests;
