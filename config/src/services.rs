//! Settings of the services that routes and the tracking feed use. Addresses, CAs and the secret are common to all integrations, and are
//! not defined here.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{EdgePortRange, Size, TimeSpan};

/// A partner's server, a bucket, or a folder on the nodes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct SiteSettings {
    /// Login name; for S3, the id of the access key; for Azure, the storage account; for SMB, `DOMAIN\name` or `name@domain`.
    pub user: Option<String>,
    /// SFTP: accepted host keys, each as `SHA256:…`, as a public key, or as `@cert-authority` and the public key of a CA.
    #[schema(format = "parsed")]
    pub host_keys: Vec<String>,
    /// SFTP: older algorithms that are allowed for this site, such as `ssh-rsa`. If a connection is refused, the error names the value to
    /// add.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub older_algorithms: Vec<String>,
    /// Sites with TLS: SHA-256 fingerprints of the only certificates that are accepted. Default: any certificate of a trusted CA.
    #[schema(format = "parsed")]
    pub certificates: Vec<String>,
    /// FTPS: the only ports of the server that data connections may use, such as `50000-50100`. Default: 1024-65535.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub passive_ports: Option<EdgePortRange>,
    /// S3 and Azure: address of the store. Default: Amazon's endpoint, or `https://ACCOUNT.blob.core.windows.net`.
    #[schema(format = "address")]
    pub endpoint: Option<String>,
    /// S3: the region. Default: `us-east-1`.
    pub region: Option<String>,
    /// S3: server-side encryption to request for uploads: `AES256`, `aws:kms` or `aws:kms:dsse`. Default: the bucket's setting.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub encryption: Option<String>,
    /// S3: id, ARN or alias of the KMS key for uploads. If set, `encryption` defaults to `aws:kms`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kms_key: Option<String>,
    /// Azure and APIs: where to get an OAuth token by client credentials. The secret is then the client secret.
    #[schema(format = "address")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub oauth_token_url: Option<String>,
    /// The client id for `oauth_token_url`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub oauth_client_id: Option<String>,
    /// The scope for `oauth_token_url`. Default for Azure: `https://storage.azure.com/.default`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub oauth_scope: Option<String>,
    /// Always send the client id and secret by HTTP Basic. Default: in the body, unless the token service asks for Basic.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub oauth_basic: bool,
    /// Further parameters of a token request, each as `NAME=VALUE`, such as `audience=payments`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub oauth_parameters: Vec<String>,
    /// APIs: headers of every request, each as `NAME:VALUE`. They are not stored as secrets.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub headers: Vec<String>,
    /// APIs: the query of every request, each part as `NAME=VALUE`, encoded as in a URL.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub query: Vec<String>,
    /// APIs: `post` sends a file as the body of a request to the address, `form` as a part of a form, and `put` to its name below the address. Default: `post`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub method: Option<String>,
    /// APIs: the name of the file's part in a form. Default: `file`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub form_field: Option<String>,
    /// APIs: the media type of sent files. Default: `application/octet-stream`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub content_type: Option<String>,
    /// APIs: the header that carries the secret, such as `X-API-Key`. Default: Basic with `user`, and otherwise a bearer token.
    /// Beside `user` or OAuth, the header carries the `api_key` part of the secret.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_header: Option<String>,
    /// APIs: the server ignores a repeated `Idempotency-Key`, so a request whose answer was lost is sent again.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub idempotent: bool,
    /// APIs: the paths below the address that `fetch` downloads, such as `statements/latest`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub downloads: Vec<String>,
    /// SMB: only sign the traffic, unless the server demands encryption. Others on the network can then read the files.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub skip_encryption: bool,
    /// HTTP proxy, such as `http://proxy.example.org:3128`.
    #[schema(format = "address")]
    pub proxy: Option<String>,
    /// Login name for the proxy. The password is the `proxy_password` part of the secret.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proxy_user: Option<String>,
    /// Names of the Edges through which the nodes connect, in the order in which they are tried. Default: the nodes connect directly.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub edges: Vec<String>,
    /// Maximum connections of the whole cluster, including idle ones. Default: 4 for each node; with `data_sets`, 1 in all.
    pub max_connections: Option<u32>,
    /// SFTP, FTPS and SMB: how long an unused connection stays open for later steps. `0s` logs out after each step. Default: 90s.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub idle_timeout: Option<TimeSpan>,
    /// Maximum files that one step transfers at the same time, from 1 to 64. Default over SFTP: 64 for `send` and 32 for `fetch`;
    /// otherwise 4. With `skip_temporary_name` and on S3, Azure and APIs, the default for `send` is 1. Except over SFTP and SMB, each file needs its own connection.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub files_in_flight: Option<u32>,
    /// Transfer files strictly one after the other, in their order. For partners that wait for a trigger file.
    pub in_order: bool,
    /// `send` may deliver the files of a step in any order, except that its last file comes last. This is faster over FTPS and HTTPS.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub any_order: bool,
    /// Maximum bytes per second per node.
    pub max_rate: Option<Size>,
    /// Maximum time without progress. Default: 30s.
    pub timeout: Option<TimeSpan>,
    /// While the site is down, files wait this long for it, and use up no retries. Default: files are retried like other steps.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retry_for: Option<TimeSpan>,
    /// Times at which `send` and `fetch` wait, such as `Sun 02:00-04:00`, `Mon-Fri 23:30-00:15` or `2027-01-09 22:00-2027-01-11 06:00`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(format = "parsed")]
    pub maintenance: Vec<String>,
    /// The time zone of `maintenance`, such as `Europe/Berlin`. Default: UTC.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = "time-zone")]
    pub time_zone: Option<String>,
    /// Do not read a sent file back to compare its checksum. For servers that do not allow downloads, or serve each file only once.
    /// Also stops `fetch` from comparing the server's MD5, SHA-1 or CRC, and from asking it to compute a checksum.
    pub skip_checksum: bool,
    /// Write files under their final name. For servers that do not allow renames, or collect every file immediately.
    pub skip_temporary_name: bool,
    /// With `skip_temporary_name`: read a sent file back to compare its checksum. Not for mailboxes that serve each file only once.
    pub read_back: bool,
    /// Do not compare file sizes. This affects downloads, and sent files that are not read back. For servers that report wrong sizes or
    /// none.
    pub skip_size: bool,
    /// Recognise fetched files by their contents. For servers that report the current time for every file.
    pub ignore_times: bool,
    /// SFTP: wait for each read before sending the next, which is slow over long distances. For servers without random access, and mailboxes that drop a file when a read reaches its end.
    pub ordered_reads: bool,
    /// SFTP, FTPS and APIs with `put`: the partner takes each file as it arrives, so `send` may use a name again although the server has never shown a file.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub collects_files: bool,
    /// FTPS: ask for data connections only with `PASV`. For servers that hang or disconnect after `EPSV`.
    pub skip_epsv: bool,
    /// FTPS: use only TLS 1.2. For servers whose transfers fail with TLS 1.3.
    pub skip_tls13: bool,
    /// FTPS: the server is z/OS, and names are those of data sets, members and generations. A path in the address is a prefix, such as
    /// `PROD.SEPA`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub data_sets: bool,
    /// FTPS: commands to send before each upload, such as `SITE RECFM=FB LRECL=80`. Supports placeholders.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(format = "commands-before")]
    pub before_send: Vec<String>,
    /// FTPS: commands to send for each file that has arrived, such as `SITE CHMOD 640 /in/{name}`. Supports placeholders.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(format = "commands-after")]
    pub after_send: Vec<String>,
    /// FTPS: commands to send before each download of `fetch`, such as `SITE RDW`. Supports placeholders.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(format = "commands-before")]
    pub before_fetch: Vec<String>,
}

impl SiteSettings {
    /// Whether `secret_header` needs a secret of its own, because another login uses the password.
    pub fn needs_api_key(&self) -> bool {
        self.secret_header.is_some() && (self.user.is_some() || self.oauth_token_url.is_some())
    }
}

/// A virus scanner that uses ICAP or the clamd protocol.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ScannerSettings {
    /// Largest file that the scanner examines completely. Default: 25MB.
    pub max_size: Option<Size>,
    /// Let a file pass, marked as not scanned, if it is too large or the scanner did not read all of it. By default such a file is
    /// quarantined.
    pub pass_unscanned: bool,
    /// Let files pass, marked as not scanned, while the scanner is down. By default files wait for the scanner.
    pub pass_when_down: bool,
    /// Maximum concurrent connections per node. Default: 4.
    pub max_connections: Option<u32>,
    /// Maximum time without progress. Default: 2m.
    pub timeout: Option<TimeSpan>,
}

/// An SMTP server.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct MailSettings {
    /// The sender's address.
    pub from: String,
    /// Login name, if the server requires one. With OAuth, the address of the mailbox.
    pub user: Option<String>,
    /// Log in with OAuth, using this token URL: `https://login.microsoftonline.com/TENANT/oauth2/v2.0/token`. The secret is then the client
    /// secret.
    #[schema(format = "address")]
    pub oauth_token_url: Option<String>,
    /// OAuth: the id of the registered application.
    pub oauth_client_id: Option<String>,
    /// OAuth: the scope. Default: `https://outlook.office365.com/.default`, or the scope of the refresh token if one is used.
    pub oauth_scope: Option<String>,
    /// Send without TLS, and without a password. For a relay on a trusted network.
    pub without_tls: bool,
    /// Response timeout. Default: 15s.
    pub timeout: Option<TimeSpan>,
}

/// A consumer of the tracking feed: a CloudEvents receiver, a syslog server or a PostgreSQL database.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct TrackingSettings {
    /// CloudEvents and syslog: send only these types, such as `transfer.failed` or `transfer.*`. Default: all.
    pub types: Vec<String>,
    /// Response timeout. Default: 10s.
    pub timeout: Option<TimeSpan>,
}

/// A rule that moves file contents from the nodes' disks to an object store.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct StoreSettings {
    /// Name of the site with the bucket.
    pub site: String,
    /// Move contents that are at least this old.
    pub older_than: Option<TimeSpan>,
    /// Move contents of at least this size. If an age is also set, both conditions must be met.
    pub larger_than: Option<Size>,
    /// How long the nodes keep their copies after the contents have reached the store. Default: 1h.
    pub keep_local: Option<TimeSpan>,
}

/// An OpenPGP key. For your own keys, the integration's secret is the private key.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct PgpKeySettings {
    /// The public key in ASCII armour. Filled in automatically for a private key.
    #[schema(format = "parsed")]
    pub public_key: String,
}

/// Days on which schedules do not run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct CalendarSettings {
    /// Dates such as `2027-03-26`, or `12-25` for every year.
    #[schema(format = "parsed")]
    pub holidays: Vec<String>,
}
