//! Stores an uploaded file: its bytes go to the disks of several nodes, then one command adds it to the namespace. For a small file, that
//! command also carries the bytes.

use std::net::SocketAddr;

use bytes::Bytes;
use flotilla_files::{StoredBlob, UploadError, UploadRequest};
use flotilla_model::{
    As2Arrival, As2Command, BlobId, Command, EncodedCommand, FilePath, FileStored, FinishUpload, PutCondition, Sha256,
    StoreAs2Message, StoreFile, UploadId,
};
use flotilla_telemetry::{Upload, UploadSpan};
use futures::Stream;

use crate::admission::{ReplicaPlan, SizeLimit, may_be_carried, over_quota};
use crate::authority::{BoxError, Caller, Operation, Permit};
use crate::commit::{CommitError, Committed, Repeat, propose};
use crate::partners::{Partners, new_id, now_ms};
use crate::problem::Problem;

/// The maximum number of times that extra copies are made because members joined or left during the upload.
const MEMBER_CHANGES_MAX: usize = 3;

/// The client that sends a file. This is an owned copy, because an upload may outlive its request.
#[derive(Clone, Debug)]
pub struct Sender {
    pub peer: Option<SocketAddr>,
    pub traceparent: Option<String>,
}

/// Facts about a file that are known before its bytes are read.
pub struct NewFile {
    pub length: Option<u64>,
    pub sha256: Option<Sha256>,
    pub size_limit: SizeLimit,
}

/// The facts of an AS2 message that are recorded together with its file.
pub struct As2Addition {
    /// The file's path before any numbering, in the folder of the permit's path.
    pub wanted: FilePath,
    pub arrival: As2Arrival,
    pub receipt_url: Option<String>,
}

/// An upload in progress: its blob id and its trace.
pub struct IncomingFile {
    pub blob: BlobId,
    pub span: UploadSpan,
    /// The modification time supplied by the client.
    pub client_modified_ms: Option<u64>,
    /// The multi-part upload that this file completes.
    pub finishes: Option<UploadId>,
    pub as2: Option<As2Addition>,
    permit: Permit,
    path: FilePath,
    condition: PutCondition,
    remote: String,
    started_ms: u64,
}

impl Permit {
    /// The path that the permit allows writing.
    pub fn target(&self) -> Result<&FilePath, Problem> {
        if let Operation::Write { path, .. } = self.operation() { Ok(path) } else { Err(self.misused("write")) }
    }
}

impl IncomingFile {
    /// `blob` is the blob id, if one has already been generated.
    pub fn new(
        permit: &Permit,
        sender: &Sender,
        condition: PutCondition,
        started_ms: u64,
        blob: Option<BlobId>,
    ) -> Result<Self, Problem> {
        let caller = permit.caller();
        let path = permit.target()?.clone();
        let blob = blob.unwrap_or_else(|| BlobId(new_id()));
        let span = caller.partners.tracer.upload(&Upload {
            blob,
            account: caller.account.as_str(),
            path: path.as_str(),
            protocol: caller.client.protocol.name(),
            client: sender.peer,
            traceparent: sender.traceparent.as_deref(),
            started_ms,
        });
        // A proxy does not report the client's port.
        let remote = |peer: SocketAddr| if peer.port() == 0 { peer.ip().to_string() } else { peer.to_string() };
        let remote = sender.peer.map(remote).unwrap_or_default();
        let permit = permit.without_state();
        let remote = caller.guest().map_or(remote, |guest| guest.remote(caller.client));
        Ok(Self {
            blob,
            span,
            client_modified_ms: None,
            finishes: None,
            as2: None,
            permit,
            path,
            condition,
            remote,
            started_ms,
        })
    }

    /// The command that creates the file. It is tied to this incarnation of the account, which may be removed and recreated during the
    /// upload.
    fn command(&self, stored: &StoredBlob) -> Command {
        let Caller { partners, account, login, client, created_ms, .. } = self.permit.caller();
        let login = (login != account).then(|| login.clone());
        let file = FileStored {
            account: account.clone(),
            path: self.path.clone(),
            blob: self.blob,
            length: stored.length,
            sha256: stored.sha256,
            holders: stored.nodes.clone(),
            node: partners.node,
            protocol: client.protocol,
            remote: self.remote.clone(),
            condition: self.condition,
            started_ms: self.started_ms,
            now_ms: now_ms(),
        };
        if let Some(id) = self.finishes {
            let file = StoreFile { account_created_ms: None, client_modified_ms: None, file, login };
            return Command::Uploads(FinishUpload {
                account: account.clone(),
                id,
                file: EncodedCommand::new(&Command::Files(StoreFile(file))),
            });
        }
        if let Some(As2Addition { wanted, arrival, receipt_url }) = &self.as2 {
            // Only a file that replaces nothing may get another name than its permit has.
            let path = if self.condition == PutCondition::MustNotExist { wanted } else { &self.path };
            let file = FileStored { path: path.clone(), ..file };
            let file = StoreFile { account_created_ms: Some(*created_ms), client_modified_ms: None, file, login: None };
            let arrival = arrival.clone();
            let receipt_url = receipt_url.clone();
            return Command::As2(As2Command::StoreAs2Message(Box::new(StoreAs2Message { file, arrival, receipt_url })));
        }
        let client_modified_ms = self.client_modified_ms;
        Command::Files(StoreFile(StoreFile { account_created_ms: Some(*created_ms), client_modified_ms, file, login }))
    }

    /// Creates a file from the single part of its upload. The part is kept if that fails.
    pub async fn appear_as_part(&self, stored: &StoredBlob) -> Result<Committed, CommitError> {
        self.permit.propose(self.command(stored), Repeat::Harmless).await
    }
}

/// Stores the bytes, then creates the file.
pub async fn store<S, E>(
    file: &NewFile,
    incoming: &mut IncomingFile,
    bytes: S,
) -> Result<(StoredBlob, Committed), Problem>
where
    S: Stream<Item = Result<Bytes, E>>,
    E: Into<BoxError>,
{
    let mut stored = receive(file, incoming, bytes).await?;
    let committed = appear(incoming, &mut stored).await?;
    Ok((stored, committed))
}

/// Stores the bytes. No command references them yet.
pub async fn receive<S, E>(file: &NewFile, incoming: &mut IncomingFile, bytes: S) -> Result<StoredBlob, Problem>
where
    S: Stream<Item = Result<Bytes, E>>,
    E: Into<BoxError>,
{
    let partners = &*incoming.permit.caller().partners;
    let blob = incoming.blob;
    let ReplicaPlan { replicas, candidates } = ReplicaPlan::plan(&partners.state(), partners.node, blob)?;
    let request = UploadRequest {
        blob,
        length: file.length,
        sha256: file.sha256,
        limit_bytes: file.size_limit.bytes,
        replicas,
        candidates,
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

/// Stores a file for an administrator, whom the admin server has authorised. `command` records it.
pub async fn store_for_administrator<S, E>(
    partners: &Partners,
    blob: BlobId,
    length: u64,
    sha256: Option<Sha256>,
    bytes: S,
    command: impl Fn(&StoredBlob) -> Command,
) -> Result<(StoredBlob, Committed), Problem>
where
    S: Stream<Item = Result<Bytes, E>>,
    E: Into<BoxError>,
{
    let ReplicaPlan { replicas, candidates } = ReplicaPlan::plan(&partners.state(), partners.node, blob)?;
    let gathered_max = gathered_max(partners);
    let request =
        UploadRequest { blob, length: Some(length), sha256, limit_bytes: length, replicas, candidates, gathered_max };
    let mut stored = partners.files.upload(request, bytes).await?;
    let committed = record(partners, None, blob, &mut stored, command).await?;
    Ok((stored, committed))
}

/// The largest file that may currently be carried in the log.
fn gathered_max(partners: &Partners) -> usize {
    if may_be_carried(&partners.state()) { partners.config.carried_max_bytes } else { 0 }
}

/// Creates a file from the stored bytes.
pub async fn appear(incoming: &mut IncomingFile, stored: &mut StoredBlob) -> Result<Committed, Problem> {
    let committing = incoming.span.commit();
    let permit = &incoming.permit;
    let command = |stored: &StoredBlob| incoming.command(stored);
    let committed = record(&permit.caller().partners, Some(permit), incoming.blob, stored, command).await;
    committing.end_with(&committed);
    committed
}

/// Proposes the command that references the blob, retrying until its outcome is known. A blob that no command will reference is removed
/// immediately; if that is uncertain, the sweep removes it later. The permit is absent for an administrator's file, and when another
/// node's upload is rescued.
pub(crate) async fn record(
    partners: &Partners,
    permit: Option<&Permit>,
    blob: BlobId,
    stored: &mut StoredBlob,
    command: impl Fn(&StoredBlob) -> Command,
) -> Result<Committed, Problem> {
    let mut member_changes = 0;
    let mut may_be_named = false;
    let error = loop {
        let named = stored.wrap(command(stored));
        let proposed = match permit {
            Some(permit) => permit.propose(named, Repeat::Harmless).await,
            None => {
                flotilla_replicated_log::await_verdict_on_clock(&*partners.log).await;
                propose(partners, named, Repeat::Harmless).await
            }
        };
        let error = match proposed {
            Ok(committed) => return Ok(committed),
            Err(error) => error,
        };
        may_be_named |= error.may_have_happened();
        if !error.is_short_of_copies() || member_changes == MEMBER_CHANGES_MAX {
            break error;
        }
        // Members joined or left during the upload, a zone returned, or `Files.replicas` was raised.
        member_changes += 1;
        // Boxed, because this is rare and would enlarge the future of every upload.
        Box::pin(partners.files.add_copies(&partners.state(), blob, stored)).await;
    };
    if !may_be_named {
        discard(partners, blob, stored).await;
    }
    Err(error.into())
}

/// Removes stored bytes that no command will reference.
pub(crate) async fn discard(partners: &Partners, blob: BlobId, stored: &StoredBlob) {
    if stored.gathered.is_none()
        && let Err(error) = partners.files.remove(blob, &stored.nodes).await
    {
        tracing::debug!(%blob, %error, "leaving an unreferenced blob to the sweep");
    }
}
