//! Windows shares, over SMB 2 and 3 with NTLM.
//!
//! | file | subject |
//! |---|---|
//! | `transport`, `gcm` | messages on the socket, and their encryption |
//! | `login`, `ntlm` | the login and the session's keys |
//! | `file` | reading and writing |
//! | `errors` | the meaning of status codes |

mod errors;
mod file;
mod gcm;
mod login;
mod ntlm;
mod transport;

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, UNIX_EPOCH};

use flotilla_supervised_tasks::WorkPermit;
use futures::future::BoxFuture;
use smb2::auth::ntlm::NtlmCredentials;
use smb2::client::connection::Connection;
use smb2::crypto::encryption::Cipher;
use smb2::pack::FileTime;
use smb2::types::Dialect;
use smb2::types::flags::Capabilities;
use smb2::{FileAttributes, RenameOptions, Tree};

use self::file::OpenFile;
use self::gcm::SmbGcm;
use self::transport::SmbTraffic;
use crate::RemoteFile;
use crate::access::{Untested, WRITING_UNTESTED};
use crate::address::SiteAddress;
use crate::entry_marks::EntryMark;
use crate::error::{Result, SiteError};
use crate::fencing::{ConnectionPermit, FencedSocket, discard_undelivered};
use crate::names::join;
use crate::protocol::{FileTree, FolderEntries, Incoming, SiteProtocol, WriteMode, check_count};
use crate::site::SiteContext;
use crate::throttle::{Pieces, stalled, within};

/// The longest wait for one answer while others arrive, as a multiple of the timeout.
const TIMEOUTS_MAX: u32 = 60;
const FORBIDDEN_NAME: &str =
    "Windows allows none of \" * : < > ? | in a name, no dot or space at its end, and no device such as NUL";

#[derive(Clone)]
pub(crate) struct SmbClient {
    connection: Connection,
    tree: Arc<Tree>,
    /// The folder within the share.
    base: String,
    timeout: Duration,
    permit: ConnectionPermit,
    traffic: Arc<SmbTraffic>,
    /// The requests and open files that have not ended. Cancelled ones stay counted, so that the connection is not reused.
    unfinished: Arc<AtomicUsize>,
}

/// The library would store other characters in place of forbidden ones.
fn is_windows_name(name: &str) -> bool {
    let stem = name.split('.').next().unwrap_or_default().to_ascii_uppercase();
    let is_port = stem
        .strip_prefix("COM")
        .or(stem.strip_prefix("LPT"))
        .is_some_and(|rest| matches!(rest.as_bytes(), [b'1'..=b'9']));
    let is_device = is_port || ["CON", "PRN", "AUX", "NUL"].contains(&stem.as_str());
    !is_device && smb2::encode_name(name) == name && smb2::decode_name(name) == name
}

fn remote_file(path: String, length: u64, modified: FileTime) -> RemoteFile {
    let modified_ms = modified
        .to_system_time()
        .and_then(|time| time.duration_since(UNIX_EPOCH).ok())
        .map(|since| since.as_millis() as u64);
    RemoteFile { path, length, modified_ms, version: format!("{length}-{}", modified.0) }
}

fn no_encryption() -> SiteError {
    SiteError::Refused(
        "the server offers no SMB 3 encryption with AES-128; enable it there, or set `skip_encryption` if the server does not require encryption".into(),
    )
}

fn agreed_cipher(connection: &Connection) -> Result<Cipher> {
    // SMB 3.0 has one cipher, and announces it as a capability.
    let cipher = connection.params().and_then(|agreed| {
        let is_announced =
            agreed.dialect != Dialect::Smb3_1_1 && agreed.capabilities.contains(Capabilities::ENCRYPTION);
        agreed.cipher.or(is_announced.then_some(Cipher::Aes128Ccm))
    });
    // The keys fit only the ciphers that were offered.
    cipher.filter(|cipher| matches!(cipher, Cipher::Aes128Ccm | Cipher::Aes128Gcm)).ok_or_else(no_encryption)
}

fn gcm_of(session: &smb2::Session) -> Option<SmbGcm> {
    SmbGcm::new(session.session_id, session.encryption_key.as_deref()?, session.decryption_key.as_deref()?)
}

fn sign(connection: &mut Connection, session: &smb2::Session) {
    connection.activate_signing(session.signing_key.clone(), session.signing_algorithm);
}

/// Encrypts all messages after the login.
fn encrypt_session(connection: &mut Connection, traffic: &SmbTraffic, session: &smb2::Session) -> Result<()> {
    if agreed_cipher(connection)? != Cipher::Aes128Gcm {
        sign(connection, session);
        return encrypt_in_library(connection, session);
    }
    let cipher = gcm_of(session).ok_or_else(no_encryption)?;
    traffic.cipher.get_or_init(|| cipher);
    Ok(())
}

fn is_encrypted(connection: &Connection, traffic: &SmbTraffic) -> bool {
    connection.should_encrypt() || traffic.cipher.get().is_some()
}

fn encrypt_in_library(connection: &mut Connection, session: &smb2::Session) -> Result<()> {
    let (outgoing, incoming) =
        session.encryption_key.clone().zip(session.decryption_key.clone()).ok_or_else(no_encryption)?;
    connection.activate_encryption(outgoing, incoming, agreed_cipher(connection)?);
    Ok(())
}

impl SmbClient {
    pub(crate) async fn connect(site: &SiteContext, address: &SiteAddress) -> Result<Self> {
        let (domain, user) = site.user().split_once('\\').unwrap_or(("", site.user()));
        let (share, base) = address.path.split_once('/').unwrap_or((&address.path, ""));
        if site.config.secret.is_empty() || user.is_empty() {
            return Err(SiteError::Invalid(
                "SMB requires a user and a password, because a guest's traffic cannot be signed".into(),
            ));
        }
        let stream = crate::proxy::dial(site, &address.host, address.port).await?;
        let permit = Arc::new(WorkPermit::current().into());
        discard_undelivered(&stream, site.timeout)?;
        stream.set_nodelay(true).map_err(|error| SiteError::Unreachable(error.to_string()))?;
        let socket = FencedSocket { stream, permit: Arc::clone(&permit) };
        let traffic = Arc::new(SmbTraffic::default());
        let login = async {
            let connection = within(site.timeout, transport::negotiate(socket, &address.host, &traffic)).await?;
            let mut connection = connection.map_err(|error| errors::before_password(&error))?;
            // A server that requires another cipher would answer as for a wrong password.
            if !site.config.settings.skip_encryption {
                agreed_cipher(&connection)?;
            }
            site.has_given_password.store(true, Ordering::Relaxed);
            let password = site.config.secret.as_str().to_owned();
            let credentials = NtlmCredentials { username: user.to_owned(), password, domain: domain.to_owned() };
            let session = login::log_in(&mut connection, &traffic, credentials, site.timeout).await?;
            if session.should_encrypt || !site.config.settings.skip_encryption {
                encrypt_session(&mut connection, &traffic, &session)?;
            } else {
                sign(&mut connection, &session);
            }
            let tree = within(site.timeout, Tree::connect(&mut connection, share)).await?;
            let tree = tree.map_err(|error| errors::explain(&error, share))?;
            // A second activation would repeat nonces.
            if tree.encrypt_data && !is_encrypted(&connection, &traffic) {
                encrypt_in_library(&mut connection, &session)?;
            }
            Ok::<_, SiteError>((connection, Arc::new(tree)))
        };
        let (connection, tree) = match login.await {
            Err(SiteError::Interrupted(why)) => return Err(SiteError::Unreachable(why)),
            opened => opened?,
        };
        Ok(Self {
            connection,
            tree,
            base: base.to_owned(),
            timeout: site.timeout,
            permit,
            traffic,
            unfinished: Arc::default(),
        })
    }

    /// The path within the share.
    fn located(&self, path: &str) -> Result<String> {
        let whole = if path.is_empty() { self.base.clone() } else { join(&self.base, path) };
        if whole.split('/').all(is_windows_name) {
            Ok(whole)
        } else {
            Err(SiteError::Invalid(format!("{whole:?}: {FORBIDDEN_NAME}")))
        }
    }

    /// Waits for the next answer. Without one, the connection ends, so that no request of it takes effect much later.
    async fn in_time<T>(&self, work: impl Future<Output = Result<T>>) -> Result<T> {
        self.unfinished.fetch_add(1, Ordering::Relaxed);
        let mut work = std::pin::pin!(work);
        let begun = tokio::time::Instant::now();
        // On a slow link, an answer waits behind the bytes of others.
        let deadline = || {
            self.traffic.last_received.lock().unwrap_or(begun).clamp(begun, begun + self.timeout * TIMEOUTS_MAX)
                + self.timeout
        };
        let result = loop {
            let until = deadline();
            match tokio::time::timeout_at(until, &mut work).await {
                Err(_) if deadline() > until => {}
                ended => break ended.unwrap_or_else(|_| Err(stalled(self.timeout))),
            }
        };
        if matches!(result, Err(SiteError::Interrupted(_))) {
            self.close();
        }
        self.unfinished.fetch_sub(1, Ordering::Relaxed);
        result
    }

    async fn ask<T>(&self, path: &str, request: impl Future<Output = smb2::Result<T>>) -> Result<T> {
        self.in_time(async { request.await.map_err(|error| errors::explain(&error, path)) }).await
    }

    async fn attributes(&self, path: &str) -> Result<smb2::FileInfo> {
        self.ask(path, self.tree.stat(&mut self.connection.clone(), &self.located(path)?)).await
    }
}

impl SiteProtocol for SmbClient {
    fn probe(&self) -> BoxFuture<'_, Result<String>> {
        Box::pin(async move {
            let protection =
                if is_encrypted(&self.connection, &self.traffic) { "encrypted" } else { "signed, but not encrypted" };
            match self.attributes("").await {
                Ok(base) if base.is_directory => {
                    Ok(format!("logged in, and the folder exists; the traffic is {protection}"))
                }
                Ok(_) | Err(SiteError::Missing(_)) => {
                    Err(SiteError::Refused(format!("the share has no folder {:?}; check the address", self.base)))
                }
                Err(error) => Err(error),
            }
        })
    }

    fn check_sending<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<Untested>> {
        Box::pin(async move {
            self.check_may_add_files(folder).await?;
            Ok(Some(WRITING_UNTESTED))
        })
    }

    fn entries<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<FolderEntries>> {
        Box::pin(async move {
            let mut reader = self
                .ask(folder, self.tree.open_directory_reader(self.connection.clone(), &self.located(folder)?))
                .await?;
            let mut entries = FolderEntries::default();
            let mut count = 0;
            while let Some(batch) = self.ask(folder, reader.next_batch()).await? {
                count += batch.len().max(1);
                check_count(count)?;
                for entry in batch.into_iter().filter(|entry| !matches!(entry.name.as_str(), "." | "..")) {
                    if entry.attributes.0 & (FileAttributes::HIDDEN | FileAttributes::SYSTEM) != 0 {
                        entries.marks.push((entry.name.clone(), EntryMark::Hidden));
                    }
                    if entry.is_link() {
                        entries.unusable.push((
                            entry.name,
                            entry.is_directory,
                            "it is a link, which is not followed".into(),
                        ));
                    } else if !is_windows_name(&entry.name) {
                        entries.unusable.push((
                            entry.name,
                            entry.is_directory,
                            format!("{FORBIDDEN_NAME}; ask the partner to rename it"),
                        ));
                    } else if entry.is_directory {
                        entries.folders.push(entry.name);
                    } else {
                        entries.files.push(remote_file(entry.name, entry.size, entry.modified));
                    }
                }
            }
            self.ask(folder, reader.close()).await.map(|()| entries)
        })
    }

    fn stat<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<Option<RemoteFile>>> {
        Box::pin(async move {
            let found = self.attributes(path).await?;
            Ok((!found.is_directory).then(|| remote_file(path.into(), found.size, found.modified)))
        })
    }

    fn open<'a>(&'a self, file: &'a RemoteFile, range: Range<u64>) -> BoxFuture<'a, Result<Incoming>> {
        Box::pin(async move { OpenFile::open(self, &file.path, None).await?.read(range).await })
    }

    fn open_to_end<'a>(&'a self, file: &'a RemoteFile, offset: u64) -> BoxFuture<'a, Result<Incoming>> {
        Box::pin(async move { self.open(file, offset..u64::MAX).await })
    }

    fn remove<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            self.ask(path, self.tree.delete_file(&mut self.connection.clone(), &self.located(path)?)).await
        })
    }

    fn is_closed(&self) -> bool {
        self.connection.is_disconnected()
    }

    fn is_reusable(&self) -> bool {
        !self.is_closed() && self.unfinished.load(Ordering::Relaxed) == 0
    }

    fn responds(&self) -> BoxFuture<'_, bool> {
        Box::pin(async move { self.attributes("").await.is_ok() })
    }

    fn assign(&self, permit: WorkPermit) {
        *self.permit.lock() = permit;
    }

    fn close(&self) {
        self.connection.mark_dead();
    }
}

impl FileTree for SmbClient {
    fn make_folder<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            match self.ask(path, self.tree.create_directory(&mut self.connection.clone(), &self.located(path)?)).await {
                Err(SiteError::Exists(_)) => Ok(()),
                Err(SiteError::Refused(_)) if self.attributes(path).await.is_ok() => Ok(()),
                made => made,
            }
        })
    }

    fn write<'a>(&'a self, path: &'a str, mode: WriteMode, _length: u64, pieces: Pieces) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            OpenFile::create(self, path, mode).await?.write(pieces).await.map_err(SiteError::after_opening)
        })
    }

    fn rename<'a>(&'a self, from: &'a str, to: &'a str, replaces: bool) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let old = self.located(from)?;
            let new = self.located(to)?;
            let options = RenameOptions::new().replace_if_exists(replaces);
            // Samba would replace a file that another program is writing.
            if replaces {
                match OpenFile::open(self, to, None).await {
                    Ok(target) => drop(target.close().await?),
                    Err(SiteError::NotOpened(why)) => return Err(SiteError::Failed(why)),
                    Err(SiteError::Missing(_) | SiteError::Refused(_)) => {}
                    Err(error) => return Err(error),
                }
            }
            match self.ask(to, self.tree.rename_with(&mut self.connection.clone(), &old, &new, options)).await {
                // Windows reports a target that is open as a denied access.
                Err(SiteError::Refused(why))
                    if replaces && self.attributes(to).await.is_ok_and(|target| !target.is_directory) =>
                {
                    Err(SiteError::Failed(why + crate::error::IN_USE))
                }
                renamed => renamed,
            }
        })
    }

    fn is_pipelined(&self) -> bool {
        true
    }

    /// A server may carry out writes in any order, so the size of an interrupted file does not rule out gaps.
    fn can_resume(&self) -> bool {
        false
    }
}
