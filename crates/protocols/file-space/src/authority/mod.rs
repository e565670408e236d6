//! The single place that authorises partners' operations, for all protocols.
//!
//! A protocol translates its request into an [`Operation`]. [`Caller::authorise`] returns a [`Permit`] or the refusal. The file space
//! ([`crate::space`]) accepts nothing but a permit, so a protocol cannot forget a check.
//!
//! | file | subject |
//! |---|---|
//! | `caller` | a logged-in partner, and authorisation |
//! | `guest` | the recipient of a link |
//! | `operation`, `permit` | the request and the proof that it was allowed |
//! | `rights`, `locks`, `contents` | the rules: rights on folders, WebDAV locks, holds for the scanner and quotas |

mod caller;
mod contents;
mod guest;
mod locks;
mod operation;
mod permit;
mod rights;
#[cfg(test)]
mod tests;

pub use caller::{Caller, Proof};
pub(crate) use contents::check_released;
pub use operation::Operation;
pub use permit::{BoxError, Permit, settings_digest};
