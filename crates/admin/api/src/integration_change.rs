//! Changes to individual settings of an integration, and to individual parts of its secret.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use utoipa::ToSchema;

use super::{IntegrationRequest, IntegrationView, Password, SecretChanges};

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
