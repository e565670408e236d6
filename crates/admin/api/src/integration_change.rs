//! Changes to individual settings of an integration, and to individual parts of its secret.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use utoipa::ToSchema;

use super::{IntegrationRequest, IntegrationView, Password};

/// A part of an integration's secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SecretPart {
    Password,
    PrivateKey,
    ProxyPassword,
    SessionToken,
    ClientCertificate,
}

/// New values for parts of the secret; `None` removes a part.
pub type SecretChanges = BTreeMap<SecretPart, Option<Password>>;

impl SecretPart {
    pub const ALL: [Self; 5] =
        [Self::Password, Self::PrivateKey, Self::ProxyPassword, Self::SessionToken, Self::ClientCertificate];

    pub fn name(self) -> &'static str {
        match self {
            Self::Password => "password",
            Self::PrivateKey => "private_key",
            Self::ProxyPassword => "proxy_password",
            Self::SessionToken => "session_token",
            Self::ClientCertificate => "client_certificate",
        }
    }

    /// Whether the value is the contents of a file rather than a single line.
    pub fn is_file(self) -> bool {
        matches!(self, Self::PrivateKey | Self::ClientCertificate)
    }
}

impl fmt::Display for SecretPart {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name())
    }
}

impl FromStr for SecretPart {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = Self::ALL.into_iter().find(|part| part.name() == text.replace('-', "_"));
        found.ok_or_else(|| format!("the valid parts are {}", Self::ALL.map(Self::name).join(", ")))
    }
}

/// Body of `PATCH integrations/NAME`. Omitted settings and parts of the secret keep their values.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct IntegrationPatch {
    /// Replaces all stored addresses.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub urls: Option<Vec<String>>,
    /// `null` removes the CAs.
    #[schema(value_type = Option<String>)]
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "super::present")]
    pub authorities_pem: Option<Option<String>>,
    /// As in `PUT`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password: Option<Password>,
    /// As in `PUT`.
    #[schema(value_type = Object)]
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub secrets: SecretChanges,
    /// As in `PUT`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub passphrase: Option<Password>,
    /// Settings of a directory. `null` resets a setting to its default.
    #[schema(value_type = Object)]
    #[serde(skip_serializing_if = "Map::is_empty")]
    pub directory: Map<String, Value>,
    /// Settings of a provider.
    #[schema(value_type = Object)]
    #[serde(skip_serializing_if = "Map::is_empty")]
    pub sign_on: Map<String, Value>,
    /// Settings of an Edge.
    #[schema(value_type = Object)]
    #[serde(skip_serializing_if = "Map::is_empty")]
    pub edge: Map<String, Value>,
    /// Settings of a service, nested under its kind, such as `{"site": {"skip_checksum": true}}`.
    #[schema(value_type = Object)]
    #[serde(skip_serializing_if = "Map::is_empty")]
    pub service: Map<String, Value>,
}

/// Builds a request that leaves the integration unchanged.
impl From<IntegrationView> for IntegrationRequest {
    fn from(view: IntegrationView) -> Self {
        let IntegrationView { urls, authorities_pem, directory, sign_on, edge, service, .. } = view;
        Self { urls, authorities_pem, directory, sign_on, edge, service, ..Self::default() }
    }
}
