//! Grants: invitations, password resets and links.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::AccountChange;

/// A mailed link with one purpose and an end. Only its recipient knows its address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct GrantView {
    pub id: u64,
    /// `invitation`, `reset` or `link`.
    pub purpose: String,
    pub account: String,
    /// The login of an invitation or a reset.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub login: Option<String>,
    /// The recipient's mail address.
    pub to: String,
    pub made_by: String,
    /// `open`, `used`, `expired`, `revoked` or `cancelled`.
    pub status: String,
    pub created_at: Timestamp,
    pub expires_at: Timestamp,
    /// `waiting`, `sent` once the mail server has accepted the link, `failed`, or `not sent`.
    pub mail: String,
    /// The event of a mail that is waiting or has failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mail_event: Option<u64>,
    /// The name of the OpenPGP key that the invited person has given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pgp_key: Option<String>,
    /// The key is stored, but is not the account's `pgp_key`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub pgp_key_waits: bool,
    /// When the latest test file of an invitation arrived.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tested_at: Option<Timestamp>,
}

/// Body of `POST accounts/NAME/operations/invite`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct InvitationRequest {
    /// A mail address, which becomes the login's `contact`. Default: the present contact.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// The language of the mails, such as `de`. Default: `PartnerPage.language`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub language: Option<String>,
    /// From one hour to 90 days. Default: `Passwords.invitationLifetime`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lifetime_s: Option<u64>,
    /// Creates the account with these settings, and without a password, in the same change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub new_account: Option<Box<AccountChange>>,
}

/// Query of `GET grants`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct GrantQuery {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<usize>,
    /// `next_cursor` of the previous page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<String>,
    /// `invitation`, `reset` or `link`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub purpose: Option<String>,
    /// Only the grants that can still be used.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub open: bool,
}
