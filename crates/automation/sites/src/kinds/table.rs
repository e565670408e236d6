//! The kinds of sites. `CONTRIBUTING.md` describes how to add one.

use std::path::PathBuf;
use std::sync::Arc;

use reqwest::Url;

use super::{Opening, SiteConcurrency, SiteKind, SiteTransport};
use crate::address::{SiteAddress, host_of, is_label};
use crate::api::{ApiClient, url_of_api};
use crate::azure::{AzureClient, url_of_container};
use crate::folder::NodeFolder;
use crate::ftps::FtpsSiteClient;
use crate::protocol::SiteLink;
use crate::s3::{S3Client, url_of_bucket};
use crate::session::FILES_DEFAULT;
use crate::sftp::SftpClient;
use crate::site::SiteContext;
use crate::smb::SmbClient;
use crate::webdav::WebDavClient;

pub(super) const KINDS: &[SiteKind] = &[SFTP, FTPES, FTPS, WEBDAV, S3, AZURE, SMB, API, FOLDER];

const REMOTE: &[&str] = &["user", "password", "edges", "proxy", "proxy_user", "proxy_password"];
const TLS: &[&str] = &["authorities_pem", "certificates", "client_certificate"];
const RENAMING: &[&str] = &["skip_temporary_name", "read_back"];
const OAUTH: &[&str] = &["oauth_token_url", "oauth_client_id", "oauth_scope", "oauth_basic", "oauth_parameters"];
const MAINFRAME: &[&str] = &["data_sets", "before_send", "after_send", "before_fetch"];

const SERVER: &str = "Server and folder";

fn has_host(url: &Url) -> bool {
    !host_of(url).is_empty()
}

const SFTP: SiteKind = SiteKind {
    title: "SFTP",
    schemes: &["sftp"],
    example: "host/folder",
    accepts_host: has_host,
    fields: &[
        REMOTE,
        RENAMING,
        &["private_key", "host_keys", "older_algorithms", "idle_timeout", "ordered_reads", "collects_files"],
    ],
    wording: &[(
        "urls",
        SERVER,
        "Such as sftp.bank.example/in or sftp.bank.example:2222. Write standby servers on further lines.",
    )],
    missing_user: Some("SFTP needs a login name"),
    transport: SiteTransport::Tcp { default_port: 22 },
    // A small file takes about eight round trips, so 32 allow 80 files a second at 50 ms. A wave of uploads ends with its renames, and
    // takes about eleven round trips.
    concurrency: SiteConcurrency::OneConnection { files: 32, uploads: 64 },
    probes_login: false,
    needs_versions: false,
    open: open_sftp,
};

fn open_sftp<'a>(site: &'a Arc<SiteContext>, address: &'a SiteAddress) -> Opening<'a> {
    Box::pin(async move {
        Ok(SiteLink::Tree(Arc::new(SftpClient::connect(site, &address.host, address.port, &address.base).await?)))
    })
}

const FTPES: SiteKind = SiteKind {
    title: "FTPS, explicit",
    schemes: &["ftpes"],
    example: "host/folder",
    accepts_host: has_host,
    fields: &[
        REMOTE,
        TLS,
        RENAMING,
        MAINFRAME,
        &["passive_ports", "idle_timeout", "skip_epsv", "skip_tls13", "collects_files"],
    ],
    wording: &[(
        "urls",
        SERVER,
        "Such as ftp.bank.example/in. The port is 21 unless you add one. Write standby servers on further lines.",
    )],
    missing_user: Some("FTPS needs a login name"),
    transport: SiteTransport::Tcp { default_port: 21 },
    concurrency: SiteConcurrency::ClientForEachFile,
    probes_login: false,
    needs_versions: false,
    open: open_ftps,
};

const FTPS: SiteKind = SiteKind {
    title: "FTPS, implicit",
    schemes: &["ftps"],
    wording: &[(
        "urls",
        SERVER,
        "Such as ftp.bank.example/in. The port is 990 unless you add one. Write standby servers on further lines.",
    )],
    transport: SiteTransport::Tcp { default_port: 990 },
    ..FTPES
};

fn open_ftps<'a>(site: &'a Arc<SiteContext>, address: &'a SiteAddress) -> Opening<'a> {
    Box::pin(async move { Ok(SiteLink::Tree(Arc::new(FtpsSiteClient::connect(site, address).await?))) })
}

const WEBDAV: SiteKind = SiteKind {
    title: "HTTPS or WebDAV",
    schemes: &["https", "http"],
    example: "host/folder",
    accepts_host: has_host,
    fields: &[REMOTE, TLS, RENAMING],
    wording: &[("urls", SERVER, "Such as https://files.bank.example/in. Write standby servers on further lines.")],
    missing_user: None,
    transport: SiteTransport::Http { base_url: |address, _| address.url.to_string() },
    concurrency: SiteConcurrency::SlotForEachFile,
    probes_login: true,
    needs_versions: false,
    open: open_webdav,
};

fn open_webdav<'a>(site: &'a Arc<SiteContext>, address: &'a SiteAddress) -> Opening<'a> {
    Box::pin(async move { Ok(SiteLink::Tree(Arc::new(WebDavClient::new(site.clone(), &address.url)))) })
}

const S3: SiteKind = SiteKind {
    title: "S3",
    schemes: &["s3"],
    example: "bucket/prefix",
    accepts_host: |url| is_label(host_of(url)) && url.port().is_none(),
    fields: &[REMOTE, TLS, &["region", "endpoint", "encryption", "kms_key", "session_token"]],
    wording: &[
        ("urls", "Bucket and prefix", "Such as invoices/2027."),
        ("user", "Access key ID", ""),
        ("password", "Secret access key", ""),
    ],
    missing_user: Some("S3 needs an access key id"),
    transport: SiteTransport::Http { base_url: |address, settings| url_of_bucket(settings, &address.host) },
    concurrency: SiteConcurrency::SlotForEachFile,
    probes_login: false,
    // The version of an object is its ETag.
    needs_versions: true,
    open: open_s3,
};

fn open_s3<'a>(site: &'a Arc<SiteContext>, address: &'a SiteAddress) -> Opening<'a> {
    Box::pin(async move { Ok(SiteLink::Bucket(Arc::new(S3Client::new(site.clone(), &address.host, &address.path)?))) })
}

const AZURE: SiteKind = SiteKind {
    title: "Azure Blob Storage",
    schemes: &["azure"],
    example: "container/prefix",
    accepts_host: |url| is_label(host_of(url)) && !host_of(url).contains('.') && url.port().is_none(),
    fields: &[REMOTE, TLS, OAUTH, &["endpoint"]],
    wording: &[
        ("urls", "Container and prefix", "Such as invoices/2027."),
        ("endpoint", "Endpoint", "Default: https://ACCOUNT.blob.core.windows.net."),
        ("user", "Storage account", ""),
        ("password", "SAS token, account key or client secret", ""),
    ],
    missing_user: Some("Azure needs the name of the storage account"),
    transport: SiteTransport::Http { base_url: url_of_container },
    probes_login: true,
    open: |site, address| {
        Box::pin(async move { Ok(SiteLink::Bucket(Arc::new(AzureClient::new(site.clone(), address)?))) })
    },
    ..S3
};

const SMB: SiteKind = SiteKind {
    title: "Windows share (SMB)",
    schemes: &["smb"],
    example: "host/share/folder",
    accepts_host: |url| has_host(url) && !url.path().trim_matches('/').is_empty(),
    fields: &[REMOTE, RENAMING, &["idle_timeout", "skip_encryption"]],
    wording: &[
        ("urls", "Server, share and folder", "Such as files.corp.example/exchange/in."),
        ("user", "User", "Such as CORP\\flotilla."),
    ],
    missing_user: Some("SMB needs a login name"),
    transport: SiteTransport::Tcp { default_port: 445 },
    concurrency: SiteConcurrency::OneConnection { files: FILES_DEFAULT, uploads: FILES_DEFAULT },
    probes_login: false,
    needs_versions: false,
    open: |site, address| {
        Box::pin(async move { Ok(SiteLink::Tree(Arc::new(SmbClient::connect(site, address).await?))) })
    },
};

const API: SiteKind = SiteKind {
    title: "HTTP API",
    schemes: &["api"],
    example: "host/path",
    fields: &[
        REMOTE,
        TLS,
        OAUTH,
        &[
            "method",
            "collects_files",
            "form_field",
            "content_type",
            "secret_header",
            "api_key",
            "headers",
            "query",
            "idempotent",
            "downloads",
        ],
    ],
    wording: &[
        ("urls", "Server and path", "Such as api.bank.example/v1/payments. The connection uses HTTPS."),
        ("password", "Password, token, key or client secret", ""),
    ],
    transport: SiteTransport::Http { base_url: |address, _| url_of_api(address) },
    open: |site, address| {
        Box::pin(async move { Ok(SiteLink::Bucket(Arc::new(ApiClient::new(site.clone(), address)?))) })
    },
    ..WEBDAV
};

const FOLDER: SiteKind = SiteKind {
    title: "Folder on the nodes",
    schemes: &["file"],
    example: "/folder",
    accepts_host: |url| !has_host(url),
    fields: &[RENAMING],
    wording: &[("urls", "Folder", "Such as /mnt/exchange. Every node needs this folder.")],
    missing_user: None,
    transport: SiteTransport::Local,
    concurrency: SiteConcurrency::OneConnection { files: FILES_DEFAULT, uploads: FILES_DEFAULT },
    probes_login: false,
    needs_versions: false,
    open: open_folder,
};

fn open_folder<'a>(site: &'a Arc<SiteContext>, address: &'a SiteAddress) -> Opening<'a> {
    let path = PathBuf::from(format!("/{}", address.path));
    Box::pin(async move { Ok(SiteLink::Tree(Arc::new(NodeFolder::new(site, &path).await?))) })
}
