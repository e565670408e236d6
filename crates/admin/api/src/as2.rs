//! The requests that create an AS2 identity.

use flotilla_config::{As2IdentitySettings, text};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Hidden, IntegrationRequest, Password, Service};

/// Body of `POST integrations/NAME/operations/generateAs2Identity`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewAs2Identity {
    /// The name in the certificate, such as your company or your AS2 name. At most 64 characters.
    pub common_name: String,
    /// The size of the RSA key: 2048, 3072 or 4096. Default: 2048.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bits: Option<u32>,
    /// How long the certificate is valid: 1 to 7300 days. Default: 1095.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub valid_days: Option<u32>,
}

impl IntegrationRequest {
    /// The request that imports an AS2 identity from PEM or PKCS#12. `certificate` is empty if the file contains it.
    pub fn of_as2_identity(file: &Hidden, certificate: String, passphrase: Option<Password>) -> Self {
        let is_binary = file.bytes().starts_with(&[0x30]) && std::str::from_utf8(file.bytes()).is_err();
        let pem = text::decode(file.bytes()).ok().filter(|_| !is_binary);
        let password = Some(pem.map_or_else(|| Password::from(file), Password::new));
        let service = Some(Service::As2Identity(As2IdentitySettings { certificate }));
        Self { password, passphrase, service, ..Self::default() }
    }
}
