//! Entry point for the fuzz targets in `tests/fuzz`: the SFTP client on any stream, without SSH.

use std::sync::{Arc, Weak};
use std::time::Duration;

use flotilla_config::SiteSettings;
use futures::TryStreamExt;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::{Answered, SftpChannel, exchange};
use crate::SiteError;
use crate::protocol::SiteProtocol;
use crate::sftp::{ReadWindow, SftpClient, entries};

/// The names in a folder, and one file.
pub struct FuzzedFetch {
    pub names: Vec<String>,
    /// The length that the server has announced.
    pub length: u64,
    pub contents: Vec<u8>,
}

/// Lists a folder, examines a file and reads it. For tests.
pub async fn fetch_over_sftp(
    stream: impl AsyncRead + AsyncWrite + Send + 'static,
    timeout: Duration,
) -> Result<FuzzedFetch, SiteError> {
    let (requests, queue) = mpsc::unbounded_channel();
    let answered = Answered::new((0, Instant::now()).into());
    let activity = Arc::default();
    let task = tokio::spawn(exchange(stream, queue, Arc::clone(&answered), Arc::clone(&activity), false));
    let channel = Arc::new(SftpChannel {
        requests,
        task,
        socket: Weak::new(),
        activity,
        extensions: Vec::new(),
        timeout,
        sent: 0.into(),
        answered,
    });
    let settings = SiteSettings::default();
    let reads = ReadWindow::new(&channel, &settings);
    let listing_requests = entries::requests_max(&settings);
    let client = SftpClient { channel, base: String::new(), host_key: String::new(), reads, listing_requests };
    let entries = client.entries("in").await?;
    let names = entries.files.into_iter().map(|file| file.path).chain(entries.folders).collect();
    let Some(file) = client.stat("in/a").await?.filter(|file| file.length > 0) else {
        return Ok(FuzzedFetch { names, length: 0, contents: Vec::new() });
    };
    let pieces: Vec<_> = client.open(&file, 0..file.length).await?.pieces.try_collect().await?;
    Ok(FuzzedFetch { names, length: file.length, contents: pieces.concat() })
}
