//! How an uploaded file is stored: its bytes go to the disks of several nodes, then one command makes it appear in the name space. That command
//! carries the bytes of a small file.

use std::net::SocketAddr;

use bytes::Bytes;
use flotilla_files::{StoredBlob, UploadError, UploadRequest};
use flotilla_model::{
    AccountName, BlobId, Command, EncodedCommand, Feature, FilePath, FileStored, Member, Payload, Protocol,
    PutCondition, Rejection, Sha256, State,
};
use flotilla_telemetry::{Upload, UploadSpan};
use futures::Stream;

use crate::admission::{Copies, SizeLimit, candidates, over_quota};
use crate::commit::{CommitError, Committed, Repeat, commit_and_tell};
use crate::partners::{Partners, new_id, now_ms};
use crate::problem::Problem;

/// How often contents get further copies because members joined or left during the upload.
const MEMBER_CHANGES_MAX: usize = 3;
/// Limit for the bytes that the state carries. Beyond it, for example while the disk of a holder is full, small files are streamed like large
/// ones.
const CARRIED_BYTES_MAX: u64 = 64 << 20;

/// The client that sends a file. An upload may outlive its request, and the request's head with it.
#[derive(Clone, Debug)]
pub struct Sender {
    pub peer: Option<SocketAddr>,
    pub traceparent: Option<String>,
    pub protocol: Protocol,
}

/// The account that owns an uploaded file. During the upload it may be removed, and another one be created with the same name.
#[derive(Clone, Copy)]
pub struct Owner {
    created_ms: u64,
    has_folders: bool,
}

impl Owner {
    /// `state` is the one against which the account has authenticated.
    pub fn of(state: &State, account: &AccountName) -> Self {
        let created_ms = state.accounts.get(account).map_or(0, |row| row.created_ms);
        Self { created_ms, has_folders: state.has_folders() }
    }

    /// Lets the file of a `FileStored` appear with this account only.
    pub fn only(self, file: &Command) -> Command {
        self.only_as_of(file, None)
    }

    /// The same, of a file that the client has last changed then.
    pub fn only_as_of(self, file: &Command, client_modified_ms: Option<u64>) -> Command {
        let (account_created_ms, file) = (self.created_ms, EncodedCommand::new(file));
        if self.has_folders {
            Command::StoreFile { account_created_ms: Some(account_created_ms), client_modified_ms, file }
        } else {
            Command::FileStoredFor { account_created_ms, file }
        }
    }
}

/// Facts about a file that are known before its bytes are read.
pub struct NewFile {
    pub length: Option<u64>,
    pub sha256: Option<Sha256>,
    pub size_limit: SizeLimit,
    pub copies: Copies,
}

/// An upload under way: the id of its contents, and its trace.
pub struct IncomingFile {
    pub blob: BlobId,
    pub span: UploadSpan,
    account: AccountName,
    path: FilePath,
    condition: PutCondition,
    remote: String,
    protocol: Protocol,
    started_ms: u64,
}

impl IncomingFile {
    /// `blob` names contents that are stored already; without it they get a new id.
    pub fn new(
        partners: &Partners,
        sender: &Sender,
        (account, path): (&AccountName, &FilePath),
        condition: PutCondition,
        started_ms: u64,
        blob: Option<BlobId>,
    ) -> Self {
        let blob = blob.unwrap_or_else(|| BlobId(new_id()));
        let span = partners.tracer.upload(&Upload {
            blob,
            account: account.as_str(),
            path: path.as_str(),
            protocol: sender.protocol.name(),
            client: sender.peer,
            traceparent: sender.traceparent.as_deref(),
            started_ms,
        });
        let (account, path) = (account.clone(), path.clone());
        // A proxy names no port.
        let remote = |peer: SocketAddr| if peer.port() == 0 { peer.ip().to_string() } else { peer.to_string() };
        let remote = sender.peer.map(remote).unwrap_or_default();
        Self { blob, span, account, path, condition, remote, protocol: sender.protocol, started_ms }
    }

    /// The command that makes the file appear.
    pub fn file_stored(&self, partners: &Partners, stored: &StoredBlob) -> Command {
        Command::FileStored(FileStored {
            account: self.account.clone(),
            path: self.path.clone(),
            blob: self.blob,
            length: stored.length,
            sha256: stored.sha256,
            holders: stored.nodes.clone(),
            node: partners.node,
            protocol: self.protocol,
            remote: self.remote.clone(),
            condition: self.condition,
            started_ms: self.started_ms,
            now_ms: now_ms(),
        })
    }
}

/// Stores the bytes, then proposes the command that `command` makes of the `FileStored`.
pub async fn store<S, E>(
    partners: &Partners,
    file: &NewFile,
    incoming: &mut IncomingFile,
    bytes: S,
    command: impl Fn(Command) -> Command,
) -> Result<(StoredBlob, Committed), Problem>
where
    S: Stream<Item = Result<Bytes, E>>,
    E: Into<Box<dyn std::error::Error + Send + Sync>>,
{
    let mut stored = receive(partners, file, incoming, bytes).await?;
    let committed = appear(partners, incoming, &mut stored, command).await?;
    Ok((stored, committed))
}

/// Stores the bytes. No command names them yet.
pub async fn receive<S, E>(
    partners: &Partners,
    file: &NewFile,
    incoming: &mut IncomingFile,
    bytes: S,
) -> Result<StoredBlob, Problem>
where
    S: Stream<Item = Result<Bytes, E>>,
    E: Into<Box<dyn std::error::Error + Send + Sync>>,
{
    let blob = incoming.blob;
    let request = UploadRequest {
        blob,
        length: file.length,
        sha256: file.sha256,
        limit_bytes: file.size_limit.bytes,
        replicas: file.copies.replicas,
        candidates: file.copies.rotated(blob),
        gathered_max: gathered_max(partners),
    };
    let storing = incoming.span.store();
    let stored = partners.files.upload(request, bytes).await;
    storing.end_with(&stored);
    let stored = stored.map_err(|error| match error {
        UploadError::TooLarge { limit_bytes } if file.size_limit.is_quota => over_quota(limit_bytes),
        error => error.into(),
    })?;
    incoming.span.stored(stored.length, &stored.nodes);
    Ok(stored)
}

/// The longest file that may travel within the log now.
fn gathered_max(partners: &Partners) -> usize {
    let state = partners.state();
    // A witness stores no files, and its log would have these.
    let may_be_carried = state.formats().has(Feature::CarriedContents)
        && state.members.values().all(Member::is_full)
        && state.blobs.carried_bytes() < CARRIED_BYTES_MAX;
    if may_be_carried { partners.config.carried_max_bytes } else { 0 }
}

/// Lets a file with the stored bytes appear, by the command that `command` makes of the `FileStored`.
pub async fn appear(
    partners: &Partners,
    incoming: &mut IncomingFile,
    stored: &mut StoredBlob,
    command: impl Fn(Command) -> Command,
) -> Result<Committed, Problem> {
    let committing = incoming.span.commit();
    let named = |stored: &StoredBlob| command(incoming.file_stored(partners, stored));
    let committed = record(partners, incoming.blob, stored, named).await;
    committing.end_with(&committed);
    committed
}

/// Proposes the command that names the contents, repeated until its outcome is known. Contents that no command will name are removed
/// immediately; if that is uncertain, the sweep removes them later.
pub async fn record(
    partners: &Partners,
    blob: BlobId,
    stored: &mut StoredBlob,
    command: impl Fn(&StoredBlob) -> Command,
) -> Result<Committed, Problem> {
    let mut member_changes = 0;
    let mut may_be_named = false;
    let error = loop {
        let named = command(stored);
        let named = match &stored.gathered {
            Some(bytes) => {
                Command::WithContents { contents: Payload::from(bytes.clone()), command: EncodedCommand::new(&named) }
            }
            None => named,
        };
        let error = match commit_and_tell(partners, named, Repeat::Harmless).await {
            Ok(committed) => return Ok(committed),
            Err(error) => error,
        };
        may_be_named |= error.may_have_happened();
        let is_short = matches!(error, CommitError::Rejected { rejection: Rejection::TooFewReplicas { .. }, .. });
        if !is_short || member_changes == MEMBER_CHANGES_MAX {
            break error;
        }
        // Members joined or left during the upload.
        member_changes += 1;
        add_copies(partners, blob, stored).await;
    };
    if !may_be_named {
        discard(partners, blob, stored).await;
    }
    Err(error.into())
}

/// Removes stored bytes that no command will name.
pub async fn discard(partners: &Partners, blob: BlobId, stored: &StoredBlob) {
    if stored.gathered.is_none()
        && let Err(error) = partners.files.remove(blob, &stored.nodes).await
    {
        tracing::debug!(%blob, %error, "contents that nothing names are left to the sweep");
    }
}

/// Copies the contents to members that have none, until there are as many copies as are needed now.
async fn add_copies(partners: &Partners, blob: BlobId, stored: &mut StoredBlob) {
    let state = partners.state();
    for node in candidates(&state, partners.node) {
        let copies = stored.nodes.iter().filter(|node| state.keeps_contents(**node)).count();
        if copies >= state.needed_replicas() {
            return;
        }
        if stored.nodes.contains(&node) {
            continue;
        }
        if stored.gathered.is_some() {
            stored.nodes.push(node);
            continue;
        }
        match partners.files.send_copy(blob, node).await {
            Ok(()) => stored.nodes.push(node),
            Err(error) => tracing::debug!(%blob, %node, %error, "a further copy could not be made"),
        }
    }
}
