//! Mock partner servers with quirks (habits) that can be combined. They run inside the test and keep their files in memory.
//!
//! Paths are relative to the server's root, without a leading slash. The site's address names the folder [`HabitServer::BASE`].
//!
//! | file | subject |
//! |---|---|
//! | `habit` | the habits, and single faults |
//! | `state` | the files, the logins, and the ledger |
//! | `ssh`, `sftp`, `sftp_packets` | the login, SFTP requests, and their encoding |
//! | `ftps`, `ftp_commands` | the connections of FTP, and its commands |
//! | `hold` | holding one request or its answer |
//! | `smb`, `smb_files` | the connection and the login of SMB, and its requests on files |
//! | `http` | the subset of HTTP/1.1 that the next row needs |
//! | `webdav`, `s3`, `azure`, `api` | the requests of these protocols |
//! | `zos`, `zos_catalog` | the FTP server of z/OS, and its data sets |

mod api;
mod azure;
mod ftp_commands;
mod ftps;
mod habit;
mod hold;
mod http;
mod s3;
mod sftp;
mod sftp_packets;
mod smb;
mod smb_files;
mod ssh;
mod state;
mod webdav;
mod zos;
mod zos_catalog;

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;

use anyhow::Result;
use parking_lot::Mutex;
use tokio::net::TcpListener;
use tokio::task::{JoinHandle, JoinSet};

pub use self::habit::{Distortion, Fault, FaultAnswer, Habit, Operation};
pub use self::hold::HeldPart;
pub use self::state::Ledger;
use self::state::{Entry, ServerState};
pub use self::zos::{ZosFault, ZosServer};
pub use self::zos_catalog::{DataSet, DataSetKind};

type SharedState = Arc<Mutex<ServerState>>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ServerKind {
    Sftp,
    Ftps,
    WebDav,
    S3,
    Azure,
    Smb,
    Api,
}

/// A running server. Three wrong passwords in a row lock its account permanently.
pub struct HabitServer {
    kind: ServerKind,
    port: u16,
    state: SharedState,
    /// Owns the connections. The task ends when the server is dropped.
    listener: JoinHandle<()>,
}

impl Drop for HabitServer {
    fn drop(&mut self) {
        self.listener.abort();
    }
}

impl HabitServer {
    pub const BASE: &str = "box";
    /// For S3, the access key id. Signatures are not checked here; the tests with moto cover them.
    pub const USER: &str = "partner";
    pub const PASSWORD: &str = "correct-horse";
    /// The key that [`Habit::RequiresKms`] requires.
    pub const KMS_KEY: &str = "alias/partner";

    pub async fn start(kind: ServerKind, habits: &[Habit]) -> Result<Self> {
        let socket = TcpListener::bind("127.0.0.1:0").await?;
        let port = socket.local_addr()?.port();
        let state = Arc::new(Mutex::new(ServerState::new(habits)));
        let shared = Arc::clone(&state);
        let listener = tokio::spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((stream, _)) = socket.accept().await {
                let state = Arc::clone(&shared);
                let _ = stream.set_nodelay(true);
                match kind {
                    ServerKind::Sftp => connections.spawn(ssh::serve(stream, state)),
                    ServerKind::Ftps => connections.spawn(ftps::serve(stream, state)),
                    ServerKind::WebDav => connections.spawn(http::serve(stream, state, webdav::answer)),
                    ServerKind::S3 => connections.spawn(http::serve(stream, state, s3::answer)),
                    ServerKind::Azure => connections.spawn(http::serve(stream, state, azure::answer)),
                    ServerKind::Smb => connections.spawn(async { _ = smb::serve(stream, state).await }),
                    ServerKind::Api => connections.spawn(async {
                        if let Ok(stream) = ftps::TLS.0.accept(stream).await {
                            http::serve(stream, state, api::answer).await;
                        }
                    }),
                };
                while connections.try_join_next().is_some() {}
            }
        });
        Ok(Self { kind, port, state, listener })
    }

    /// The address of the site.
    pub fn url(&self) -> String {
        match self.kind {
            ServerKind::Sftp => format!("sftp://127.0.0.1:{}/{}", self.port, Self::BASE),
            ServerKind::Ftps => format!("ftpes://127.0.0.1:{}/{}", self.port, Self::BASE),
            ServerKind::WebDav => format!("http://127.0.0.1:{}/{}", self.port, Self::BASE),
            ServerKind::S3 => format!("s3://{}/{}", s3::BUCKET, Self::BASE),
            ServerKind::Azure => format!("azure://{}/{}", azure::CONTAINER, Self::BASE),
            ServerKind::Smb => format!("smb://127.0.0.1:{}/{}/{}", self.port, smb::SHARE, Self::BASE),
            ServerKind::Api => format!("api://127.0.0.1:{}/{}", self.port, Self::BASE),
        }
    }

    pub fn kind(&self) -> ServerKind {
        self.kind
    }

    /// The site's `endpoint` setting.
    pub fn endpoint(&self) -> Option<String> {
        matches!(self.kind, ServerKind::S3 | ServerKind::Azure).then(|| format!("http://127.0.0.1:{}", self.port))
    }

    /// The site's secret, which for Azure is a SAS.
    pub fn secret(&self) -> String {
        format!("{}{}", if self.kind == ServerKind::Azure { "sp=rwdl&sig=" } else { "" }, Self::PASSWORD)
    }

    /// The site's `host_keys` setting.
    pub fn host_keys(&self) -> Vec<String> {
        (self.kind == ServerKind::Sftp).then(ssh::fingerprint).into_iter().collect()
    }

    /// The site's `certificates` setting.
    pub fn certificates(&self) -> Vec<String> {
        matches!(self.kind, ServerKind::Ftps | ServerKind::Api).then(ftps::fingerprint).into_iter().collect()
    }

    /// Holds a part of the request with this number. Requests count from 0, except those of logins over SFTP, FTPS and SMB.
    pub fn hold(&self, request: u32, part: HeldPart) {
        *self.state.lock().hold.plan.lock() = Some((request, part));
    }

    /// Makes each request take this long, as if the server were far away.
    pub fn set_delay(&self, delay: std::time::Duration) {
        *self.state.lock().hold.delay.lock() = delay;
    }

    /// The most requests that were [delayed](Self::set_delay) at the same time.
    pub fn concurrent_requests_max(&self) -> u32 {
        self.state.lock().hold.delayed_max.load(SeqCst)
    }

    pub fn is_holding(&self) -> bool {
        self.state.lock().hold.is_holding()
    }

    /// Ends the hold, and returns when its request has been carried out.
    pub async fn release(&self) {
        let hold = Arc::clone(&self.state.lock().hold);
        hold.release().await;
    }

    /// The number of requests so far, as [`Self::hold`] counts them.
    pub fn requests_total(&self) -> u32 {
        self.state.lock().hold.requests.load(SeqCst)
    }

    /// Gives a file another path, as the partner would. Open handles follow the file.
    pub fn move_away(&self, from: &str, to: &str) {
        let entries = &mut self.state.lock().entries;
        if let Some(entry) = entries.remove(from.as_bytes()) {
            entries.insert(to.into(), entry);
        }
    }

    /// Stores a file and creates its parent folders. The path may contain any bytes.
    pub fn put(&self, path: impl AsRef<[u8]>, contents: impl Into<Vec<u8>>) {
        let mut state = self.state.lock();
        state.make_parents(path.as_ref());
        state.create(path.as_ref(), contents.into());
    }

    /// Creates an empty file with this modification time, as a writer does before its first byte.
    pub fn touch(&self, path: &str, seconds: u64) {
        let mut state = self.state.lock();
        let file = state.create(path.as_bytes(), Vec::new());
        state.files[file].set_seconds = Some(seconds);
    }

    /// Removes a file, as the partner would.
    pub fn withdraw(&self, path: &str) {
        self.state.lock().entries.remove(path.as_bytes());
    }

    /// SFTP: the open sessions lose the right to work on files. New logins have it.
    pub fn expire_sessions(&self) {
        self.state.lock().expiries += 1;
    }

    /// Ends a habit for later requests.
    pub fn give_up(&self, habit: Habit) {
        self.state.lock().give_up(habit);
    }

    /// Queues a message behind the file at this path. The message appears when that file is deleted or renamed.
    pub fn queue(&self, path: &str, contents: impl Into<Vec<u8>>) {
        self.state.lock().queued.push((path.into(), contents.into()));
    }

    /// Creates a symbolic link, which is visible only over SFTP.
    pub fn link(&self, path: &str, target: &str) {
        let mut state = self.state.lock();
        state.make_parents(path.as_bytes());
        state.entries.insert(path.into(), Entry::Link(target.into()));
    }

    /// Completes any delayed rename and returns the record of everything that happened.
    pub fn ledger(&self) -> Ledger {
        self.state.lock().ledger()
    }
}
