//! Node certificates: `certificates`. The path includes a node, because each node stores its own certificates.

use std::borrow::Cow;
use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flotilla_model::NodeId;
use flotilla_pki::KeyAlgorithm;
use flotilla_settings::Password;
use jiff::Timestamp;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use utoipa::openapi::schema::{ObjectBuilder, Type};
use utoipa::openapi::{RefOr, Schema};
use utoipa::{IntoParams, PartialSchema, ToSchema};
use zeroize::Zeroizing;

/// A value that is never displayed: a password, or a file with a private key. In JSON it is a string, with files in base64.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Hidden(Zeroizing<Vec<u8>>);

impl Hidden {
    pub fn new(bytes: impl Into<Vec<u8>>) -> Self {
        Self(Zeroizing::new(bytes.into()))
    }

    pub fn bytes(&self) -> &[u8] {
        &self.0
    }
}

impl From<&Hidden> for Password {
    /// Encodes the file in base64.
    fn from(file: &Hidden) -> Self {
        Self::new(STANDARD.encode(file.bytes()))
    }
}

impl fmt::Debug for Hidden {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Hidden({} bytes)", self.0.len())
    }
}

impl PartialSchema for Hidden {
    fn schema() -> RefOr<Schema> {
        ObjectBuilder::new().schema_type(Type::String).content_encoding("base64").into()
    }
}

impl ToSchema for Hidden {
    fn name() -> Cow<'static, str> {
        Cow::Borrowed("Base64")
    }
}

impl Serialize for Hidden {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&Zeroizing::new(STANDARD.encode(&self.0)))
    }
}

impl<'de> Deserialize<'de> for Hidden {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = Zeroizing::new(String::deserialize(deserializer)?);
        let bytes = STANDARD.decode(text.as_bytes()).map_err(|_| serde::de::Error::custom("base64 is expected"))?;
        Ok(Self::new(bytes))
    }
}

/// One certificate of a node, as reported by that node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CertificateView {
    /// Absent if the certificate was read from the folder of a node that is not running.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub node: Option<NodeId>,
    pub alias: String,
    pub subject: String,
    pub issuer: String,
    /// The serial number, in hexadecimal.
    pub serial: String,
    /// SHA-256, hexadecimal.
    pub fingerprint: String,
    /// Fingerprint of the trusted CA that signed the certificate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub authority: Option<String>,
    pub not_before: Timestamp,
    pub not_after: Timestamp,
    /// DNS names and addresses.
    pub names: Vec<String>,
    /// The node that the certificate is bound to; absent for a shared certificate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub bound_to: Option<NodeId>,
    /// `ecdsa-p256`, `rsa-3072`, …
    pub key: String,
    /// `server`, `client`
    pub usages: Vec<String>,
    /// Whether its node presents the certificate on at least one port.
    pub is_in_use: bool,
    /// The ports on which its node presents the certificate: `cluster`, `administration`, `partners`.
    #[serde(default)]
    pub ports: Vec<String>,
    /// The ports on which its node could present the certificate.
    #[serde(default)]
    pub good_for: Vec<String>,
    pub is_revoked: bool,
    /// The reason why the certificate is unsuitable for a port that presents it. If no port presents it, the reason applies to traffic
    /// between nodes. Absent if the certificate is suitable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refusal: Option<String>,
    /// The chain in PEM, starting with this certificate. Returned only for a single certificate, not in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chain_pem: Option<String>,
}

impl CertificateView {
    /// Describes why the certificate is unsuitable. If it is unused and suits only some ports, the text names those ports first.
    pub fn restriction(&self) -> Option<String> {
        let refusal = self.refusal.clone()?;
        if self.is_in_use || self.good_for.is_empty() {
            return Some(refusal);
        }
        Some(format!("usable for {} only: {refusal}", self.good_for.join(" and ")))
    }
}

/// Query of `GET certificates`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct CertificateQuery {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[param(value_type = Option<u64>)]
    pub node: Option<NodeId>,
}

/// Body of `POST certificates`, which issues a certificate from the node's internal CA.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct GenerateCertificate {
    pub alias: String,
    /// Default: the responding node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub node: Option<NodeId>,
    /// Issue a certificate that is bound to no node, so that it can be exported and imported on all nodes.
    #[serde(default)]
    pub is_shared: bool,
    /// Default: the node's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub common_name: Option<String>,
    /// DNS names and addresses. Default: those of the node, or those of all members for a shared certificate.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub names: Vec<String>,
    #[serde(default)]
    #[schema(value_type = super::schemas::KeyAlgorithm)]
    pub algorithm: KeyAlgorithm,
    /// Default: 397 days.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lifetime_s: Option<u64>,
    /// Replace an existing certificate with this alias.
    #[serde(default)]
    pub replace: bool,
}

/// Body of `POST certificates/import`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ImportCertificate {
    /// Default: the name in the file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alias: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub node: Option<NodeId>,
    /// PKCS#12 or PEM, in base64.
    pub file: Hidden,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password: Option<Password>,
    #[serde(default)]
    pub replace: bool,
}

/// The file format of an exported certificate.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum ExportFormat {
    /// PKCS#12 with AES-256 and SHA-256.
    #[default]
    Pkcs12,
    /// PKCS#12 with 3DES and SHA-1, for old programs.
    Pkcs12Legacy,
    /// The key and the chain. The key is encrypted if a password is given.
    Pem,
}

/// Body of `POST certificates/{node}/{alias}/export`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ExportCertificate {
    #[serde(default)]
    pub format: ExportFormat,
    /// Required for PKCS#12.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password: Option<Password>,
}

/// The response to an export.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ExportedCertificate {
    pub alias: String,
    pub fingerprint: String,
    /// The file, in base64.
    pub file: Hidden,
}

/// Body of `POST certificates/requests`. The node generates a key and a request (PKCS#10) for an external CA.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RequestCertificate {
    pub alias: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub node: Option<NodeId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub common_name: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub names: Vec<String>,
    #[serde(default)]
    #[schema(value_type = super::schemas::KeyAlgorithm)]
    pub algorithm: KeyAlgorithm,
}

/// A certificate request that is waiting for the CA's reply.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RequestView {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub node: Option<NodeId>,
    pub alias: String,
    pub request_pem: String,
    /// The requested DNS names and addresses.
    #[serde(default)]
    pub names: Vec<String>,
    /// A warning if a certificate with these names will be unsuitable for some uses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

/// Body of `POST certificates/requests/reply`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ImportReply {
    pub alias: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub node: Option<NodeId>,
    /// PEM, DER or PKCS#7 (`.p7b`), with the chain if the CA sends it; in base64.
    pub file: Hidden,
}

/// Body of `POST certificates/revocations`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RevokeCertificate {
    /// The serial number in hexadecimal. Alternatively, give a node and an alias.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub serial: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub node: Option<NodeId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alias: Option<String>,
    #[serde(default)]
    pub reason: String,
    /// Revoke the certificate even if a node presents it. That node is cut off until it has a new one.
    #[serde(default)]
    pub force: bool,
}

/// A revoked certificate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RevocationView {
    pub serial: String,
    pub subject: String,
    pub reason: String,
    pub revoked_at: Timestamp,
    /// The certificate's expiry time, after which it would be refused even without the revocation.
    pub not_after: Timestamp,
}
