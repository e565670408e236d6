//! The rejections that concern grants and the cluster's own mail.

use serde::{Deserialize, Serialize};

use crate::AccountName;
use crate::ids::GrantId;

/// A rejection that concerns grants or the cluster's own mail.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum GrantRejection {
    #[error("the cluster cannot mail this yet: {reason}")]
    GrantsUnavailable { reason: String },
    #[error("there is no grant {id}")]
    NoSuchGrant { id: GrantId },
    /// The one answer for an unknown, expired, used or revoked grant.
    #[error("the link is not valid, or no longer")]
    GrantClosed,
    #[error("the code has expired, or was entered wrongly too often: ask for a new one")]
    CodeExpired,
    #[error("{login} cannot be invited: {reason}")]
    CannotInvite { login: AccountName, reason: String },
    #[error("{text:?} is not one mail address such as ann@example.org")]
    NotMailAddress { text: String },
    #[error("the limit of {limit} {what} is reached: try again in {wait_min} min")]
    TooManyMails { what: String, limit: u64, wait_min: u64 },
    #[error("an account can have at most {limit} open grants: revoke some, or wait until they expire")]
    TooManyGrants { limit: u64 },
}
