//! Settings of AS2 partners, and of the key pairs with which the cluster signs and decrypts.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::TimeSpan;

/// One of your own AS2 certificates. The integration's secret is its private key.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct As2IdentitySettings {
    /// The certificate in PEM format, optionally followed by its issuers. It may be omitted if the key's file contains it.
    #[schema(format = "pem")]
    pub certificate: String,
}

/// The receipt to request for a sent message: in the response, in a request of its own, or none.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum ReceiptMode {
    #[default]
    Sync,
    Async,
    None,
}

/// A partner that exchanges AS2 messages with the cluster. The integration's address is the partner's AS2 URL.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct As2PartnerSettings {
    /// The account that receives the partner's files. Its networks, rights and quota apply.
    #[schema(format = "account")]
    pub account: String,
    /// The account's folder for received files. Default: the top folder.
    #[schema(format = "folder")]
    pub folder: Option<String>,
    /// The partner's AS2 name. Names are case-sensitive.
    pub their_name: String,
    /// Your AS2 name for this partner.
    pub our_name: String,
    /// Names of your AS2 identities. All of them decrypt, and the first one that is valid signs.
    pub identities: Vec<String>,
    /// The partner's certificates as PEM, or as DER or PKCS#7 in base64. A signature of any of them is accepted. Their issuers are not kept.
    #[schema(format = "pem")]
    pub certificates: String,
    /// SHA-256 fingerprint of the certificate for which messages are encrypted. Default: the first valid one with an RSA key, if
    /// possible one whose key usage allows encryption.
    pub encrypt_for: Option<String>,
    /// Use the partner's certificates outside their period of validity too.
    pub accept_expired: bool,
    /// Receiving: accept messages without a signature. Anybody who knows both AS2 names can then send files.
    pub accept_unsigned: bool,
    /// Receiving: accept messages that are not encrypted.
    pub accept_unencrypted: bool,
    /// Receiving: refuse keys that are encrypted with PKCS#1 v1.5.
    pub oaep_only: bool,
    /// Receiving: refuse SHA-1 signatures and 3DES.
    pub refuse_legacy: bool,
    /// Receiving: for a partner that signs text with CRLF but sends it with LF. The file is not changed.
    pub canonical_line_ends: bool,
    /// Receiving: the factor by which compressed data may grow. Default: 250.
    pub max_inflation: Option<u32>,
    /// Receiving: a file replaces an existing file of the same name. By default the new file gets a number.
    pub replace_files: bool,
    /// Receiving: addresses to which asynchronous receipts may be sent, besides the partner's AS2 URL.
    #[schema(format = "address")]
    pub receipt_urls: Vec<String>,
    /// Sending: do not sign messages.
    pub skip_signing: bool,
    /// Sending: do not encrypt messages.
    pub skip_encryption: bool,
    /// Sending: `sha-256`, `sha-384` or `sha-512`. Default: `sha-256`.
    pub digest: Option<String>,
    /// The signature of messages and receipts: `pkcs1` or `pss`. Default: `pkcs1`.
    pub signature_scheme: Option<String>,
    /// Sending: AES with 128, 192 or 256 bits in CBC or GCM mode, such as `aes-128-gcm`. Default: `aes-256-cbc`.
    pub cipher: Option<String>,
    /// Sending: `pkcs1`, or OAEP with a hash function, such as `oaep-sha-256`. Default: `pkcs1`.
    pub key_transport: Option<String>,
    /// Sending: compress `before-signing` or `after-signing`. Default: no compression.
    pub compression: Option<String>,
    /// Sending: encode files in base64, for partners that change line ends.
    pub base64: bool,
    /// Sending: the content type of files. Default: `application/octet-stream`.
    pub content_type: Option<String>,
    /// Sending: the subject of messages, which is not encrypted. Default: `AS2 message`.
    pub subject: Option<String>,
    /// Sending: the receipt to request. Default: `sync`.
    #[schema(inline)]
    pub receipt: ReceiptMode,
    /// Sending: request and accept receipts without a signature.
    pub unsigned_receipt: bool,
    /// Sending: accept a signed receipt whose checksum (MIC) is missing or uses another hash function.
    pub accept_missing_mic: bool,
    /// Sending: if a message may have arrived, ask an operator instead of sending it again. For partners that do not recognise a repeated
    /// Message-ID, such as OpenAS2.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub ask_before_repeating: bool,
    /// Sending: the partner recognises a repeated Message-ID, so a message that may have arrived is sent again even if
    /// `Delivery.whenInDoubt` is `ask`. Guarded files and `ask_before_repeating` still ask.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub recognises_repeats: bool,
    /// Compute checksums (MIC) as OpenAS2 does: with the hash function that the request for a receipt names, and without MIME headers if
    /// a message is only compressed.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub openas2_mic: bool,
    /// The address at which the partner reaches `/as2`. The partner's sheet shows it, and asynchronous receipts need it.
    #[schema(format = "address")]
    pub our_receipt_url: Option<String>,
    /// Sending: how long to wait for an asynchronous receipt before the outcome counts as unknown. Also limits the wait for a response
    /// while the partner reports progress. Default: 1h.
    pub receipt_timeout: Option<TimeSpan>,
    /// Login name for HTTP Basic authentication at the partner's server. The password is the integration's secret.
    pub user: Option<String>,
    /// Send the login to `http://` addresses too, where anybody on the path can read it.
    pub login_without_tls: bool,
    /// Maximum time without progress. Default: 2m.
    pub timeout: Option<TimeSpan>,
    /// Sending: while the partner is down, files wait this long for it, and use up no retries. Default: files are retried like other steps.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retry_for: Option<TimeSpan>,
    /// Sending: times at which files wait, such as `Sun 02:00-04:00`, `Mon-Fri 23:30-00:15` or `2027-01-09 22:00-2027-01-11 06:00`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(format = "parsed")]
    pub maintenance: Vec<String>,
    /// The time zone of `maintenance`, such as `Europe/Berlin`. Default: UTC.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = "time-zone")]
    pub time_zone: Option<String>,
    /// HTTP proxy for all requests to the partner, such as `http://proxy.example.org:3128`. The environment's variables are ignored.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = "address")]
    pub proxy: Option<String>,
    /// Login name for the proxy. The password is the `proxy_password` part of the secret.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proxy_user: Option<String>,
    /// Names of the Edges through which the partner is reached, in the order in which they are tried. Default: connect directly.
    pub edges: Vec<String>,
}
