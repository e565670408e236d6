//! Administrators, their client certificates and their second factor.

use flotilla_model::AdministratorRole;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{LoginSource, LoginState};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AdministratorView {
    pub name: String,
    #[schema(value_type = super::schemas::AdministratorRole)]
    pub role: AdministratorRole,
    pub must_change_password: bool,
    /// The right to import, put, get and move partners' files.
    #[serde(default)]
    pub handles_files: bool,
    /// A disabled administrator cannot log in and has no API tokens.
    #[serde(default = "yes")]
    pub is_enabled: bool,
    pub created_at: Timestamp,
    pub version: u64,
    /// Logins under this name are refused until this time, unless an administrator unlocks it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub locked_until: Option<Timestamp>,
    /// The accounts that a delegate manages; delegates only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accounts: Option<Vec<String>>,
    /// The groups whose members a delegate administers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<String>,
    /// Whether a login needs a code in addition to the password.
    #[serde(default)]
    pub has_second_factor: bool,
    /// Nodes before release 0.9 omit this field and `state`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<LoginSource>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<LoginState>,
    /// When the password expires or has expired. Absent if it does not expire.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password_expires_at: Option<Timestamp>,
    /// An expired password can only be used to set a new one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_password_expired: bool,
    /// The password has ended with the leaver who had set it.
    #[serde(default)]
    pub needs_new_password: bool,
    /// A second factor is required, and the administrator can do nothing but set one up.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub must_enrol_second_factor: bool,
    /// The effects on other people's logins if this person were disabled. Only for an administrator who reads a colleague's entry.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub if_disabled: Vec<String>,
}

impl AdministratorView {
    pub fn login_state(&self) -> LoginState {
        LoginState::or_by_switch(self.state, self.is_enabled)
    }

    /// Such as `local` or `directory corp`.
    pub fn source_in_words(&self) -> String {
        LoginSource::in_words(self.source.as_ref())
    }
}

/// Body of `PUT administrators/NAME`. A new administrator needs a password, and is an auditor unless a role is given.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AdministratorChange {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password: Option<String>,
    /// The caller's current password. A session needs it to set the caller's own password, unless that is temporary or has expired.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub old_password: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<super::schemas::AdministratorRole>)]
    pub role: Option<AdministratorRole>,
    /// The password is temporary, and can only be used to set a new one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub must_change_password: Option<bool>,
    /// The right to import, put, get and move partners' files, which no role includes. It has no effect for an auditor.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub handles_files: Option<bool>,
    /// The accounts that a delegate may manage, besides the members of `groups`; delegates only. If absent, the current list is kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accounts: Option<Vec<String>>,
    /// The groups whose members a delegate may add and change; delegates only. If absent, the current list is kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub groups: Option<Vec<String>>,
}

fn yes() -> bool {
    true
}

impl std::fmt::Debug for AdministratorChange {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("AdministratorChange")
            .field("sets_password", &self.password.is_some())
            .field("role", &self.role)
            .field("accounts", &self.accounts)
            .field("groups", &self.groups)
            .finish()
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AdministratorCertificateView {
    /// SHA-256 of the certificate, in hexadecimal.
    pub fingerprint: String,
    /// The certificate's subject, for information only.
    pub subject: String,
    /// The purpose of the certificate.
    pub description: String,
    pub not_before: Timestamp,
    pub not_after: Timestamp,
    pub created_by: String,
    pub created_at: Timestamp,
    /// The certificate is refused because former staff may hold it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_refused: bool,
}

/// Body of `POST administrators/NAME/certificates`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AdministratorCertificateRequest {
    /// The certificate in PEM, without its key. If a chain is given, its first certificate is used.
    pub certificate_pem: String,
    /// The purpose of the certificate, in one line.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
}

/// A new second factor. All of these values are shown only once.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SecondFactorEnrolment {
    /// The `otpauth://totp/…` URI that authenticators scan as a QR code.
    pub uri: String,
    /// The same secret in base32, for manual entry.
    pub secret: String,
    /// Each recovery code can be used once in place of an authenticator code.
    pub recovery_codes: Vec<String>,
}

impl std::fmt::Debug for SecondFactorEnrolment {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("SecondFactorEnrolment(..)")
    }
}

/// Body of `POST administrators/NAME/second-factor/confirm`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SecondFactorConfirmation {
    /// The six-digit code from the authenticator.
    pub code: String,
}
