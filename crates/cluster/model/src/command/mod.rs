//! Commands: the only way to change the state.
//!
//! Commands are persisted and exchanged between versions. Each has a fixed number (`numbers`), and gains fields only as `encoding`
//! describes. `tests/golden/` has a golden sample of each. Times are milliseconds since the Unix epoch, supplied by the proposer.
//!
//! | file | subject |
//! |---|---|
//! | `encoding`, `numbers` | the bytes of a command |
//! | `files`, `members`, `parameters`, `people`, `steps` | the fields of the larger commands |

mod encoding;
mod files;
mod members;
mod numbers;
mod parameters;
mod people;
mod steps;

use serde::{Deserialize, Serialize};

use crate::administrators::{AdministratorRole, FailedLogins, LoginSessionId};
use crate::audit::Origin;
use crate::contents::ObjectChange;
use crate::files::{Lock, LockToken};
use crate::ids::{BlobId, EventId, NodeId, SessionId, Sha256, TransferId};
use crate::integrations::Integration;
use crate::members::Authority;
use crate::names::{AccountName, FilePath, GroupName, IntegrationName, KindPattern, LaneName};
use crate::partners::SshAccessChange;
use crate::password::Password;
use crate::queue::{NewEvent, Payload, Priority, WorkResult};
use crate::routes::{Firing, Step};
use crate::sealed::Sealed;
use crate::tracking::Activity;
use crate::trust::{AcmeChange, CertificateRecord, SshHostKeyChange};
use crate::uploads::UploadId;

pub use encoding::{EncodedCommand, EncodingError};
pub use files::{
    AppendToUpload, ChangeProperties, CopyEntry, FileStored, JoinUploads, MoveEntry, OpenUpload, StoreFile,
};
pub use members::{AdmitMember, NodeStarted};
pub use parameters::{ParameterChange, ParameterChanges};
pub use people::{
    AddAdministratorCertificate, CreateApiToken, NewAccount, OpenLoginSession, OpenPartnerSession, PutAccount,
    PutPartnerGroup,
};
pub use steps::{ChangeRun, PublishFile};

/// The condition that an existing file must meet for a new file to replace it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum PutCondition {
    Any,
    MustNotExist,
    MustExist,
    MustMatch(Sha256),
    /// The upload never becomes a file, because it is a piece of a larger upload.
    Never,
    /// The upload row belongs to an SFTP or FTPS attempt. Holds the contents that the name referred to when the attempt started, if any.
    Attempt(Option<BlobId>),
    /// The upload row represents an expired attempt to replace these contents.
    Lapsed(BlobId),
    /// The new file appends to these contents, or to nothing if `None`. The name must still refer to them, and no attempt may be
    /// replacing them.
    Extends(Option<Sha256>),
    /// The new file completes the attempt that began at this time. That attempt must still be the current one.
    Continues(u64),
    /// The client sends the file in blocks, each as an upload. This one extends these contents, or is the first and replaces any file.
    Block(Option<Sha256>),
}

/// An operator's verdict on a step whose outcome is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ResolveAnswer {
    Happened,
    DoItAgain,
}

/// An operator's action on waiting events.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum EventAction {
    /// Resumes a dead or waiting event from its failed step. If `steps` is given, those steps are run from the beginning instead.
    Retry { steps: Option<Vec<Step>> },
    /// Discards a dead event, or one whose outcome is unknown.
    Discard,
    /// Cancels an event that has not ended.
    Cancel,
    /// Declares either that the step with the unknown outcome took effect, or that it must be run again.
    Resolve(ResolveAnswer),
    /// Retries with the current route: from the failed step if the steps before it are unchanged, otherwise from the beginning.
    RetryWithCurrentRoute,
}

/// One change to the state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(remote = "Self", deny_unknown_fields)]
pub enum Command {
    /// Advances the log's time, which ends delays and expires leases and tokens.
    Tick {
        now_ms: u64,
    },
    /// The first command of a cluster.
    CreateCluster {
        id: u128,
        name: String,
        parameters: Vec<(String, String)>,
        now_ms: u64,
    },
    /// Stores the hash of a join token's secret.
    CreateJoinToken {
        secret_hash: Sha256,
        expires_ms: u64,
        created_by: String,
        now_ms: u64,
    },
    AdmitMember(AdmitMember),
    /// Removes a member permanently.
    RemoveMember {
        node: NodeId,
        now_ms: u64,
    },
    /// Moves a member to a position in the `servers` list (0 is first).
    MoveMember {
        node: NodeId,
        position: u32,
    },
    NodeStarted(NodeStarted),
    /// Records that a node's process is gone. Only the process identified by `session` is affected.
    NodeLost {
        node: NodeId,
        session: SessionId,
        reason: String,
        now_ms: u64,
    },
    PutAccount(PutAccount),
    /// Removes an account. Rejected while it has files.
    RemoveAccount {
        name: AccountName,
    },
    PutAdministrator {
        name: AccountName,
        password: Option<Password>,
        role: Option<AdministratorRole>,
        /// Makes the administrator a delegate for exactly these accounts. `role` must then be that of a delegate.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        accounts: Option<Vec<AccountName>>,
        must_change_password: bool,
        now_ms: u64,
    },
    RemoveAdministrator {
        name: AccountName,
    },
    /// Removes a file. If `expected` is set, the contents must match it.
    RemoveFile {
        account: AccountName,
        path: FilePath,
        expected: Option<Sha256>,
    },
    /// Only in old logs: unlike `MoveEntry`, it moves no folder, and has another outcome.
    MoveFile {
        account: AccountName,
        from: FilePath,
        to: FilePath,
        overwrite: bool,
        now_ms: u64,
    },
    /// A node has made a verified copy.
    ReplicaAdded {
        blob: BlobId,
        node: NodeId,
    },
    /// A node's copy is damaged or gone.
    ReplicaLost {
        blob: BlobId,
        node: NodeId,
    },
    /// Claims up to `count` events. Events that arrived through `node` are available immediately, and others once they have been ready for
    /// `steal_after_ms`.
    Claim {
        node: NodeId,
        session: SessionId,
        count: u32,
        steal_after_ms: u64,
        now_ms: u64,
    },
    /// A worker is about to run a step that must not be repeated.
    BeginStep {
        event: EventId,
        attempt: u32,
        node: NodeId,
        session: SessionId,
        step: u32,
        now_ms: u64,
    },
    PublishFile(PublishFile),
    /// Extends leases whose work is still in progress.
    RenewLeases {
        node: NodeId,
        session: SessionId,
        leases: Vec<(EventId, u32)>,
        now_ms: u64,
    },
    /// Reports the results of one node's leases.
    Complete {
        node: NodeId,
        session: SessionId,
        results: Vec<WorkResult>,
        now_ms: u64,
    },
    /// Trusts an additional CA.
    TrustAuthority {
        authority: Authority,
    },
    /// Publishes an application's events. Each is accepted or rejected individually.
    PublishEvents {
        account: AccountName,
        /// The node that received the events.
        node: NodeId,
        events: Vec<NewEvent>,
        now_ms: u64,
    },
    /// Applies an operator's action to several events. Each is changed or rejected individually.
    ChangeEvents {
        events: Vec<EventId>,
        action: EventAction,
        now_ms: u64,
    },
    /// Sets a lane's weight, or pauses or resumes it. `None` keeps the current value.
    SetLane {
        lane: LaneName,
        weight: Option<u32>,
        is_paused: Option<bool>,
        now_ms: u64,
    },
    /// Sets the route for an account's events of one kind, including `file.received`. An empty list of steps removes the route.
    PutKindRoute {
        account: AccountName,
        kind: KindPattern,
        steps: Vec<Step>,
        lane: Option<LaneName>,
        priority: Option<Priority>,
        expected_version: Option<u64>,
    },
    /// Inside `Attributed`: records an operation on one node's own store, which is not part of the log.
    RecordOperation {
        operation: String,
        subject: String,
        before: Option<String>,
        after: Option<String>,
    },
    /// Sets all of these parameters, or none.
    SetParameters {
        changes: ParameterChanges,
        changed_by: String,
        now_ms: u64,
    },
    /// Reports all of a node's local certificates, replacing the previous report.
    ReportCertificates {
        node: NodeId,
        session: SessionId,
        certificates: Vec<CertificateRecord>,
        now_ms: u64,
    },
    /// Revokes a certificate.
    RevokeCertificate {
        serial: String,
        subject: String,
        reason: String,
        not_after_ms: u64,
        now_ms: u64,
    },
    /// Gives a member a new CA. The old one stays trusted until it is removed.
    ReplaceAuthority {
        node: NodeId,
        authority: Authority,
        now_ms: u64,
    },
    /// Stops trusting a CA. With `force`, this works even if certificates that it signed are still valid.
    DistrustAuthority {
        fingerprint: String,
        force: bool,
    },
    /// Stops or starts the Transaction Manager on one node, or on all nodes (`None`).
    SetTransactionManager {
        node: Option<NodeId>,
        is_stopped: bool,
        now_ms: u64,
    },
    /// Starts rotating the cluster secret. `sealed` is the new secret, encrypted under a key derived from the old one. If it
    /// is empty, the nodes fetch the secret from each other.
    RotateSecret {
        fingerprint: String,
        previous: String,
        sealed: Sealed,
        now_ms: u64,
    },
    /// A node has the new secret on disk and accepts it.
    SecretAdopted {
        node: NodeId,
        fingerprint: String,
    },
    /// Stops accepting the old secret. Without `force`, all members must have the new one.
    FinishRotation {
        fingerprint: String,
        force: bool,
        now_ms: u64,
    },
    /// Marks a member as leaving: it gets no new work or contents, and contents that only it holds are copied. `false` cancels this.
    SetMemberLeaving {
        node: NodeId,
        is_leaving: bool,
        now_ms: u64,
    },
    /// A user's command: applies the inner command and, if that is accepted, records it in the audit log.
    Attributed {
        origin: Origin,
        /// How the user logged in, such as `password` or `token backup`.
        credential: String,
        command: EncodedCommand,
        now_ms: u64,
    },
    CreateApiToken(CreateApiToken),
    RevokeApiToken {
        name: AccountName,
    },
    OpenLoginSession(OpenLoginSession),
    EndLoginSession {
        id: LoginSessionId,
    },
    /// Records the logins that one node has refused since its last report.
    RecordFailedLogins {
        failed: Vec<FailedLogins>,
        now_ms: u64,
    },
    UnlockAdministrator {
        name: AccountName,
    },
    EnrolSecondFactor {
        name: AccountName,
        secret: Sealed,
        recovery_codes: Vec<Sha256>,
        now_ms: u64,
    },
    /// Records that a valid code was entered. From now on, logins require one.
    ConfirmSecondFactor {
        name: AccountName,
        secret: Sealed,
        step: u64,
        now_ms: u64,
    },
    RemoveSecondFactor {
        name: AccountName,
    },
    /// During a rotation of the cluster secret: the same secret, sealed under the new key.
    SealSecondFactor {
        name: AccountName,
        former: Sealed,
        secret: Sealed,
    },
    /// Inside `Attributed`: applied only if the row has this version. 0 means that the row must not exist.
    IfVersion {
        row: VersionedRow,
        expected_version: u64,
        command: EncodedCommand,
    },
    /// Inside `Attributed`: applied only if this key has not been used before.
    Once {
        /// Hash of the caller, the operation and the caller's idempotency key.
        key: Sha256,
        /// Hash of the whole request.
        request: Sha256,
        /// The response to the caller, returned again if the request is repeated.
        answer: Sealed,
        command: EncodedCommand,
    },
    /// Enables or disables an administrator. Disabling ends their sessions and revokes their API tokens.
    SetAdministratorEnabled {
        name: AccountName,
        is_enabled: bool,
        now_ms: u64,
    },
    /// Runs the account's route on a received file again, from the beginning. `node` may claim the event first.
    ResubmitTransfer {
        transfer: TransferId,
        node: NodeId,
        now_ms: u64,
    },
    AddAdministratorCertificate(AddAdministratorCertificate),
    RemoveAdministratorCertificate {
        administrator: AccountName,
        fingerprint: Sha256,
    },
    OpenUpload(OpenUpload),
    AppendToUpload(AppendToUpload),
    /// Completes an upload: records the file described by the nested `StoreFile`, under the upload's condition, and removes the parts. The
    /// file's blob is either a new copy of all bytes or the only part. Repeating the command returns the same result and changes nothing.
    FinishUpload {
        account: AccountName,
        id: UploadId,
        file: EncodedCommand,
    },
    /// Abandons an upload and discards the parts received so far.
    CancelUpload {
        account: AccountName,
        id: UploadId,
    },
    OpenPartnerSession(OpenPartnerSession),
    EndPartnerSession {
        id: LoginSessionId,
    },
    /// Changes an ACME certificate: an administrator's request, or the progress or result of an order.
    ChangeAcmeCertificate {
        alias: String,
        change: AcmeChange,
        now_ms: u64,
    },
    StoreFile(StoreFile),
    MakeFolder {
        account: AccountName,
        path: FilePath,
        now_ms: u64,
    },
    RemoveFolder {
        account: AccountName,
        path: FilePath,
        /// If not set, only an empty folder can be removed.
        with_contents: bool,
        now_ms: u64,
    },
    MoveEntry(MoveEntry),
    CopyEntry(CopyEntry),
    ChangeProperties(ChangeProperties),
    /// Locks a file or folder. Repeating it with the same token extends the lock to the new time.
    LockEntry {
        account: AccountName,
        token: LockToken,
        lock: Lock,
        now_ms: u64,
    },
    Unlock {
        account: AccountName,
        token: LockToken,
        now_ms: u64,
    },
    RecordActivity {
        rows: Vec<Activity>,
        now_ms: u64,
    },
    /// Records the length that an upload's sender has declared.
    SetUploadLength {
        account: AccountName,
        id: UploadId,
        length: u64,
    },
    JoinUploads(JoinUploads),
    /// Changes a partner's keys or second factor.
    ChangeSshAccess {
        account: AccountName,
        change: SshAccessChange,
        now_ms: u64,
    },
    /// Changes the keys by which SSH clients recognise the cluster.
    ChangeSshHostKeys {
        change: SshHostKeyChange,
        now_ms: u64,
    },
    /// Applies `command`, which introduces new contents. At least one of the other fields is set.
    WithContents {
        /// Set if the contents are encrypted. `command` then gives their clear length and checksum.
        ciphertext: Option<crate::Ciphertext>,
        /// The stored bytes of a small file; see [`crate::CarriedContent`].
        carried: Option<Payload>,
        command: EncodedCommand,
    },
    /// Records that a node has synced carried contents to its disk.
    ContentsWritten {
        node: NodeId,
        contents: Vec<BlobId>,
    },
    PutPartnerGroup(PutPartnerGroup),
    /// Rejected while the group has accounts.
    RemovePartnerGroup {
        name: GroupName,
        expected_version: Option<u64>,
    },
    /// Creates or updates an integration. The state machine assigns its version.
    PutIntegration {
        name: IntegrationName,
        integration: Integration,
        expected_version: Option<u64>,
        now_ms: u64,
    },
    RemoveIntegration {
        name: IntegrationName,
        expected_version: Option<u64>,
    },
    /// During a rotation of the cluster secret: the same value, sealed under the new key.
    SealIntegration {
        name: IntegrationName,
        former: Sealed,
        secret: Sealed,
    },
    /// Records that a directory has accepted or rejected the password of one of its users.
    DirectoryAnswered {
        name: AccountName,
        was_right: bool,
        now_ms: u64,
    },
    ChangeRun(ChangeRun),
    /// Starts a run of a schedule's route. `node` may claim the event first.
    FireSchedule {
        account: AccountName,
        kind: KindPattern,
        firing: Firing,
        node: NodeId,
        now_ms: u64,
    },
    /// Takes a file out of quarantine: either it returns to its folder and its route continues, or it is deleted.
    EndQuarantine {
        blob: BlobId,
        releases: bool,
    },
    /// Records that a reader has consumed the tracking feed up to this position.
    FeedRead {
        reader: IntegrationName,
        position: u64,
    },
    ChangeObject {
        blob: BlobId,
        change: ObjectChange,
        now_ms: u64,
    },
    /// Stages one part of an import until [`Command::ImportAccounts`]. No account is created yet.
    StageAccounts {
        import: u128,
        /// Counted from 0.
        part: u32,
        accounts: Vec<NewAccount>,
        now_ms: u64,
    },
    /// Inside `Attributed`: creates the accounts from all staged parts, or none of them.
    ImportAccounts {
        import: u128,
        parts: u32,
    },
    /// Ignored unless the site still has the settings of `version`.
    NoteSite {
        name: IntegrationName,
        version: u64,
        node: NodeId,
        news: crate::SiteNews,
        now_ms: u64,
    },
    /// Always written with named fields.
    ChangeSharedRoutes {
        change: crate::SharedRouteChange,
        now_ms: u64,
    },
    /// Creates or replaces an expectation.
    PutExpectation {
        key: crate::ExpectationKey,
        expectation: Box<crate::Expectation>,
        expected_version: Option<u64>,
        now_ms: u64,
    },
    RemoveExpectation {
        key: crate::ExpectationKey,
        expected_version: Option<u64>,
    },
    /// Judges an account's deadlines of one expectation, and sets the next one. `node` may claim the mail first.
    AdvanceDeadlines {
        account: AccountName,
        key: crate::ExpectationKey,
        plan: Option<crate::DeadlinePlan>,
        node: NodeId,
        now_ms: u64,
    },
    /// Stages one part of a batch until [`Command::CommitBatch`]. None of its commands is applied yet.
    StageBatch {
        batch: u128,
        /// Counted from 0.
        part: u32,
        commands: Vec<EncodedCommand>,
        now_ms: u64,
    },
    /// Inside `Attributed`: applies the commands of all staged parts, or none of them.
    CommitBatch {
        batch: u128,
        parts: u32,
        /// The digest of the configuration for which the commands were planned.
        configuration: u64,
    },
    ChangeErasure {
        change: crate::ErasureChange,
        now_ms: u64,
    },
    ChangeEncryption {
        change: crate::EncryptionChange,
        now_ms: u64,
    },
    /// Inside `Attributed`: sets the policy of four eyes, or decides on a request.
    ChangeApprovals(crate::ApprovalChange),
    /// Changes the audit log's key or signature, or removes its expired rows.
    ChangeAuditLog {
        change: crate::AuditChange,
        now_ms: u64,
    },
    /// Sets or removes a member's zone.
    SetMemberZone {
        node: NodeId,
        zone: Option<crate::ZoneName>,
        now_ms: u64,
    },
    /// Begins or cancels a hand-over to a reserve, or records a reserve's report.
    ChangeReserve {
        change: crate::ReserveChange,
        now_ms: u64,
    },
    /// A node gives up a surplus copy. Only the holders in `verified`, whose copies were just read and found intact, count as remaining.
    DropReplica {
        blob: BlobId,
        node: NodeId,
        verified: Vec<(NodeId, SessionId)>,
    },
    /// A new member has taken its share of the stored contents.
    MemberFilled {
        node: NodeId,
    },
    /// The request's limit counts only if the site still has the settings of `version`.
    RequestSiteSlots {
        name: IntegrationName,
        version: u64,
        request: crate::SlotRequest,
    },
    StoreAs2Message(Box<crate::StoreAs2Message>),
    /// Queues the asynchronous receipt for a message that was refused or repeated.
    QueueAs2Receipt {
        account: AccountName,
        delivery: crate::As2ReceiptDelivery,
        node: NodeId,
        now_ms: u64,
    },
    /// Records a verified asynchronous receipt. Rejected with `ConditionFailed` if the message is unknown.
    RecordAs2Receipt {
        id: crate::As2DispatchId,
        answer: Box<crate::As2Answer>,
    },
    /// Sets the log's time back, together with all dates from the time of the error. Rejected with `ConditionFailed` unless the log's time
    /// is about `now_ms`, so that a repetition changes nothing.
    SetClockBack {
        now_ms: u64,
        by_ms: u64,
    },
    StageLateContents(crate::StageLateContents),
    /// Makes changes of the old site `cluster` that its promoted reserve has missed. `node` may claim their events first.
    RestoreLateFiles {
        cluster: u128,
        node: NodeId,
        changes: crate::LateChanges,
        now_ms: u64,
    },
    /// Inside a batch: marks it as that of a file, which takes over the changes by hand of these items.
    SettleItems {
        items: Vec<crate::FileItem>,
    },
}

/// The kinds of existing entry that a file or folder may replace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Replaces {
    Nothing,
    File,
    FileOrFolder,
}

/// A row whose version a change can be made conditional on. Rows whose commands have their own version field are not listed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum VersionedRow {
    Account(AccountName),
    Administrator(AccountName),
    /// Versioned by the lane's configurable settings; see [`crate::Lane::version`].
    Lane(LaneName),
    /// The promotion order; see [`crate::State::servers_version`].
    Servers,
}

impl Command {
    /// For tests: sets the route for an account's files, without a lane or a priority.
    pub fn put_file_route(account: AccountName, steps: Vec<Step>) -> Self {
        let kind = KindPattern::of_files();
        Self::PutKindRoute { account, kind, steps, lane: None, priority: None, expected_version: None }
    }

    /// The approximate encoded size of a large command, for preallocating a buffer.
    pub fn bulk_bytes(&self) -> usize {
        const AROUND_THE_DATA: usize = 64;
        match self {
            Self::PublishEvents { events, .. } => events.iter().map(|event| event.data.len() + AROUND_THE_DATA).sum(),
            _ => self.carried_contents().map_or(0, |contents| contents.len() + AROUND_THE_DATA),
        }
    }

    /// The event data and file contents that the command carries.
    pub fn payloads(&self) -> impl Iterator<Item = &Payload> {
        let (events, converted): (&[NewEvent], &[crate::ReencryptedData]) = match self {
            Self::PublishEvents { events, .. } => (events.as_slice(), &[]),
            Self::ChangeEncryption { change: crate::EncryptionChange::ConvertEvents(events), .. } => {
                (&[], events.as_slice())
            }
            _ => (&[], &[]),
        };
        let converted = converted.iter().map(|event| &event.data);
        events.iter().map(|event| &event.data).chain(converted).chain(self.carried_contents())
    }

    /// The stored bytes of a small file that the command carries.
    pub fn carried_contents(&self) -> Option<&Payload> {
        match self {
            Self::WithContents { carried, .. } => carried.as_ref(),
            _ => None,
        }
    }

    /// The id and length of the new contents that the command introduces, if [`Command::WithContents`] may wrap it.
    pub(crate) fn named_contents(&self) -> Option<(BlobId, u64)> {
        match self {
            Self::StoreFile(StoreFile { file: FileStored { blob, length, .. }, .. })
            | Self::AppendToUpload(AppendToUpload { blob, length, .. }) => Some((*blob, *length)),
            Self::StoreAs2Message(message) => Some((message.file.file.blob, message.file.file.length)),
            Self::FinishUpload { file, .. }
            | Self::ChangeRun(ChangeRun { change: crate::RunChange::Fetched { file, .. }, .. }) => {
                file.decode_file().map(|file| (file.blob, file.length))
            }
            _ => None,
        }
    }
}
