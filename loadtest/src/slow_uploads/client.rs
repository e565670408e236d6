//! One upload over any protocol, whose bytes the caller sends at its own pace.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use anyhow::{Result, anyhow};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;

use super::http::HttpRequest;
use crate::histories::clients::{Client, Failure, OpenMode};
use crate::testbed::PASSWORD;

/// An account may have 100 resumable uploads, and a file request accepts 100 files.
pub(super) const UPLOADS_PER_ACCOUNT: u32 = 100;
/// An AS2 partner may have 10 messages in progress from one address.
const UPLOADS_PER_ADDRESS: u32 = 8;
const BOUNDARY: &str = "slow-upload-boundary";

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum UploadWay {
    /// `PUT`
    Https,
    /// One part of a tus upload
    Resumable,
    Sftp,
    Ftps,
    /// A message that is neither signed nor encrypted
    As2,
    /// The form of a file request
    Request,
}

impl UploadWay {
    pub(super) fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }
}

/// A guest who has entered a file request.
#[derive(Clone)]
pub(super) struct GuestSession {
    pub(super) path: String,
    pub(super) cookie: String,
    pub(super) csrf: String,
}

/// Where and how the uploads arrive.
#[derive(Clone)]
pub(super) struct Entrance {
    pub(super) way: UploadWay,
    pub(super) tls: Arc<rustls::ClientConfig>,
    pub(super) https: SocketAddr,
    pub(super) sftp: SocketAddr,
    pub(super) ftps: SocketAddr,
    /// Account 0 sends the quick uploads.
    pub(super) accounts: u32,
    /// One for each account, with [`UploadWay::Request`].
    pub(super) guests: Vec<GuestSession>,
}

pub(super) enum RunningUpload {
    Session(Client),
    /// The request, and the end of its body.
    Http(Box<HttpRequest>, String),
}

pub(super) fn account_name(index: u32) -> String {
    format!("slow-{index}")
}

/// A loopback address of its own for each number.
pub(super) fn client_address(number: u32) -> IpAddr {
    IpAddr::from([127, 68, (number / 250) as u8, (number % 250 + 1) as u8])
}

fn failed(failure: Failure) -> anyhow::Error {
    anyhow!("{failure}")
}

impl Entrance {
    /// `slow` is the number of a slow upload.
    pub(super) async fn begin(&self, slow: Option<u32>, name: &str, length: usize) -> Result<RunningUpload> {
        let index = slow.map_or(0, |number| 1 + number / UPLOADS_PER_ACCOUNT);
        let account = account_name(index);
        let from = client_address(slow.map_or(0, |number| 1 + number / UPLOADS_PER_ADDRESS));
        let login = format!("Authorization: Basic {}\r\n", STANDARD.encode(format!("{account}:{PASSWORD}")));
        let mut start = String::new();
        let mut end = String::new();
        let (head, headers) = match self.way {
            UploadWay::Sftp | UploadWay::Ftps => return self.begin_in_session(&account, name).await.map_err(failed),
            UploadWay::Https => (format!("PUT /files/{name}"), login),
            UploadWay::Resumable => {
                let tus = "Tus-Resumable: 1.0.0\r\nContent-Type: application/offset+octet-stream";
                let file = format!("Upload-Length: {length}\r\nUpload-Metadata: filename {}", STANDARD.encode(name));
                ("POST /uploads".to_owned(), format!("{login}{tus}\r\n{file}\r\n"))
            }
            UploadWay::As2 => {
                let names = format!("AS2-From: {account}\r\nAS2-To: us\r\nMessage-ID: <{name}@load>");
                let file = format!(
                    "Content-Type: application/octet-stream\r\nContent-Disposition: attachment; filename={name}"
                );
                ("POST /as2".to_owned(), format!("{names}\r\n{file}\r\n"))
            }
            UploadWay::Request => {
                let GuestSession { path, cookie, csrf } = &self.guests[index as usize];
                let field = format!("--{BOUNDARY}\r\nContent-Disposition: form-data; name=");
                start = format!("{field}\"csrf\"\r\n\r\n{csrf}\r\n{field}\"file\"; filename=\"{name}\"\r\n\r\n");
                end = format!("\r\n--{BOUNDARY}--\r\n");
                (
                    format!("POST {path}"),
                    format!("Cookie: {cookie}\r\nContent-Type: multipart/form-data; boundary={BOUNDARY}\r\n"),
                )
            }
        };
        let length = start.len() + length + end.len();
        let mut request = HttpRequest::begin(&self.tls, from, self.https, &head, &headers, length).await?;
        request.send(start.as_bytes()).await?;
        Ok(RunningUpload::Http(Box::new(request), end))
    }

    async fn begin_in_session(&self, account: &str, name: &str) -> Result<RunningUpload, Failure> {
        let mut client = match self.way {
            UploadWay::Sftp => Client::over_sftp(self.sftp, account, PASSWORD).await?,
            _ => Client::over_ftps(self.ftps, Arc::clone(&self.tls), account, PASSWORD).await?,
        };
        client.open(name, OpenMode::Truncate, 0).await?;
        Ok(RunningUpload::Session(client))
    }
}

impl RunningUpload {
    pub(super) async fn send(&mut self, bytes: Bytes) -> Result<()> {
        match self {
            Self::Session(client) => client.send(bytes).await.map_err(failed),
            Self::Http(request, _) => request.send(&bytes).await,
        }
    }

    /// Waits for the acknowledgement.
    pub(super) async fn finish(self) -> Result<()> {
        match self {
            Self::Session(mut client) => client.finish().await.map_err(failed),
            Self::Http(mut request, end) => {
                request.send(end.as_bytes()).await?;
                request.answer().await.map(drop)
            }
        }
    }
}
