//! The commands: the only way to change the state.
//!
//! Commands are persisted and sent between versions: fields and variants are only added, at the end; a golden sample of
//! each is kept in `tests/golden/`. Times are milliseconds since the Unix epoch, taken by the proposer.

mod files;
mod members;
mod people;
mod steps;

use serde::{Deserialize, Serialize};

use crate::account_option::AccountOption;
use crate::acme::AcmeChange;
use crate::activity::Activity;
use crate::apply::{Firing, ObjectChange};
use crate::audit::{EncodedCommand, Origin};
use crate::ids::{BlobId, EventId, NodeId, SessionId, Sha256, TransferId};
use crate::integration::Integration;
use crate::lane::Priority;
use crate::lock::{Lock, LockToken};
use crate::login::{FailedLogins, LoginSessionId};
use crate::member::Authority;
use crate::names::{AccountName, FilePath, KindPattern, LaneName};
use crate::new_event::NewEvent;
use crate::party::{AdministratorRole, Sealed, Step};
use crate::payload::Payload;
use crate::ssh::{SshAccessChange, SshHostKeyChange};
use crate::trust::CertificateRecord;
use crate::upload::UploadId;
use crate::work::WorkResult;

pub use files::{AppendToUpload, ChangeProperties, CopyEntry, FileStored, JoinUploads, MoveEntry, OpenUpload};
pub use members::{AdmitMember, NodeStarted};
pub use people::{
    AddAdministratorCertificate, CreateApiToken, NewAccount, OpenLoginSession, OpenPartnerSession, PutAccount,
    PutPartnerGroup,
};
pub use steps::{ChangeRun, PublishFile};

/// The condition that an existing file must meet when a new file takes its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum PutCondition {
    Any,
    MustNotExist,
    MustExist,
    MustMatch(Sha256),
    /// The upload never takes the name: it is a piece of a larger upload.
    Never,
    /// The upload row belongs to an attempt of SFTP or FTPS, which began when the name had these contents, or no file.
    Attempt(Option<BlobId>),
    /// The upload row stands for an expired attempt to replace these contents.
    Lapsed(BlobId),
    /// The new file is these contents, or nothing, with bytes added. They must still have the name, and no attempt may be replacing them.
    Extends(Option<Sha256>),
    /// The new file completes the attempt that began at this time, which must still be the current one.
    Continues(u64),
}

/// A person's word on a step whose outcome is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ResolveAnswer {
    Happened,
    DoItAgain,
}

/// An operator's action on waiting events.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EventAction {
    /// A dead event, or one that waits for its next try, goes on from its failed step; with a route, that one is run
    /// from its beginning instead.
    Retry { steps: Option<Vec<Step>> },
    /// A dead or doubtful event is given up.
    Discard,
    /// An event that has not ended is not wanted any more.
    Cancel,
    /// The step whose outcome is unknown has happened, or is to be done again.
    Resolve(ResolveAnswer),
    /// A retry with the route as it is now: from the failed step if the steps before it are unchanged, otherwise from the beginning.
    RetryWithCurrentRoute,
}

/// One parameter of a change of many.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ParameterChange {
    pub name: String,
    /// The value of one node instead of the cluster's.
    pub node: Option<NodeId>,
    /// `None` goes back to the default.
    pub value: Option<String>,
    pub expected_version: Option<u64>,
}

/// In place of a command that no release has proposed: the variants behind it keep their numbers. It cannot be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Withdrawn {}

/// One change of the state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Time passes: delays end, leases and tokens expire.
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
    /// Keeps the hash of a join token's secret.
    CreateJoinToken {
        secret_hash: Sha256,
        expires_ms: u64,
        created_by: String,
        now_ms: u64,
    },
    AdmitMember(AdmitMember),
    /// Takes a member out for good.
    RemoveMember {
        node: NodeId,
        now_ms: u64,
    },
    /// Puts a member at a place of the `servers` list (0: first).
    MoveMember {
        node: NodeId,
        position: u32,
    },
    NodeStarted(NodeStarted),
    /// A node's process is gone. `session` names the process that is meant; another one is not touched.
    NodeLost {
        node: NodeId,
        session: SessionId,
        reason: String,
        now_ms: u64,
    },
    /// Sets a parameter, for the cluster or (`node`) for one node. `value: None` goes back to the default.
    SetParameter {
        name: String,
        node: Option<NodeId>,
        value: Option<String>,
        expected_version: Option<u64>,
        changed_by: String,
        now_ms: u64,
    },
    PutAccount(PutAccount),
    /// Takes an account out; refused while it has files.
    RemoveAccount {
        name: AccountName,
    },
    PutAdministrator {
        name: AccountName,
        password_hash: Option<String>,
        role: Option<AdministratorRole>,
        must_change_password: bool,
        now_ms: u64,
    },
    RemoveAdministrator {
        name: AccountName,
    },
    /// `PutKindRoute` for the account's files, without a lane and a priority.
    PutRoute {
        account: AccountName,
        steps: Vec<Step>,
        expected_version: Option<u64>,
    },
    FileStored(FileStored),
    /// Takes a file out; with `expected` only if its contents are those.
    RemoveFile {
        account: AccountName,
        path: FilePath,
        expected: Option<Sha256>,
    },
    /// Renames a file. No bytes move.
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
    /// Asks for up to `count` events: those that came in through `node` at once, others when they have been ready for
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
    /// Work goes on: the leases last longer.
    RenewLeases {
        node: NodeId,
        session: SessionId,
        leases: Vec<(EventId, u32)>,
        now_ms: u64,
    },
    /// Results of leases of one node.
    Complete {
        node: NodeId,
        session: SessionId,
        results: Vec<WorkResult>,
        now_ms: u64,
    },
    RetryEvent(Withdrawn),
    DiscardEvent(Withdrawn),
    ResolveEvent(Withdrawn),
    /// Trusts a further CA.
    TrustAuthority {
        authority: Authority,
    },
    /// An application's events: each is taken or refused for itself.
    PublishEvents {
        account: AccountName,
        /// The node that took them.
        node: NodeId,
        events: Vec<NewEvent>,
        now_ms: u64,
    },
    /// A person acts on many events at once: each changes or is refused for itself.
    ChangeEvents {
        events: Vec<EventId>,
        action: EventAction,
        now_ms: u64,
    },
    /// Sets the share of a lane, pauses or resumes it. `None` keeps what was.
    SetLane {
        lane: LaneName,
        weight: Option<u32>,
        is_paused: Option<bool>,
        now_ms: u64,
    },
    /// Sets what is done with an account's events of a kind, `file.received` included; no steps: no route.
    PutKindRoute {
        account: AccountName,
        kind: KindPattern,
        steps: Vec<Step>,
        lane: Option<LaneName>,
        priority: Option<Priority>,
        expected_version: Option<u64>,
    },
    Audited(Withdrawn),
    /// Within `Attributed`: something was done to one node's own store, which the log does not hold.
    RecordOperation {
        operation: String,
        subject: String,
        before: Option<String>,
        after: Option<String>,
    },
    /// Sets many parameters: all of them or none.
    SetParameters {
        changes: Vec<ParameterChange>,
        changed_by: String,
        now_ms: u64,
    },
    /// The local certificates of a node: all that it has, in place of those reported before.
    ReportCertificates {
        node: NodeId,
        session: SessionId,
        certificates: Vec<CertificateRecord>,
        now_ms: u64,
    },
    /// Refuses a certificate from now on.
    RevokeCertificate {
        serial: String,
        subject: String,
        reason: String,
        not_after_ms: u64,
        now_ms: u64,
    },
    /// A member has a new CA. The old one stays trusted until it is removed.
    ReplaceAuthority {
        node: NodeId,
        authority: Authority,
        now_ms: u64,
    },
    /// Trusts a CA no longer; with `force` also if there are certificates of it.
    DistrustAuthority {
        fingerprint: String,
        force: bool,
    },
    /// Stops or starts the Transaction Manager of one node, or (`None`) of all.
    SetTransactionManager {
        node: Option<NodeId>,
        is_stopped: bool,
        now_ms: u64,
    },
    /// Begins to change the cluster secret: `sealed` is the new one under a key of the old one.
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
    /// The old secret is refused from now on; without `force` only if all members have the new one.
    FinishRotation {
        fingerprint: String,
        force: bool,
        now_ms: u64,
    },
    /// A member is to leave: it gets no new work and no contents, and what only it holds is copied; or (`false`) it stays.
    SetMemberLeaving {
        node: NodeId,
        is_leaving: bool,
        now_ms: u64,
    },
    /// A person's command: carries out the inner command and, if that is accepted, writes it to the audit log.
    Attributed {
        origin: Origin,
        /// How the person has logged in: `password`, `token backup`.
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
    /// Log-ins that one node has refused since it said so last.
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
    /// A code of the secret was shown: from now on one is needed.
    ConfirmSecondFactor {
        name: AccountName,
        secret: Sealed,
        step: u64,
        now_ms: u64,
    },
    RemoveSecondFactor {
        name: AccountName,
    },
    /// Within a change of the cluster secret: the same secret under the new key.
    SealSecondFactor {
        name: AccountName,
        former: Sealed,
        secret: Sealed,
    },
    /// Within `Attributed`: carried out only if the row has this version; 0: only if there is none.
    IfVersion {
        row: VersionedRow,
        expected_version: u64,
        command: EncodedCommand,
    },
    /// Within `Attributed`: carried out only if nothing was carried out under this key before.
    Once {
        /// Hash of the caller, the operation and the caller's idempotency key.
        key: Sha256,
        /// Hash of the whole request.
        request: Sha256,
        /// The response to the caller, returned again if the request is repeated.
        answer: Sealed,
        command: EncodedCommand,
    },
    /// Lets an administrator log in, or not any more: their sessions and API tokens end then.
    SetAdministratorEnabled {
        name: AccountName,
        is_enabled: bool,
        now_ms: u64,
    },
    /// Runs the account's route again on a file that came in, from its beginning. `node` has the first go.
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
    /// Makes or changes an administrator who is a delegate, of these accounts and no others.
    PutDelegate {
        name: AccountName,
        password_hash: Option<String>,
        must_change_password: bool,
        accounts: Vec<AccountName>,
        now_ms: u64,
    },
    OpenUpload(OpenUpload),
    AppendToUpload(AppendToUpload),
    /// All parts are here: the file appears as `FileStored` within says, and the parts go. The condition is that of the upload.
    /// Its blob holds all bytes anew, or is the only part. Of two, the second answers as the first and changes nothing.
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
    /// `FileStored` within, for the account that was made at this time: another one of its name gets nothing.
    FileStoredFor {
        account_created_ms: u64,
        file: EncodedCommand,
    },
    /// Changes an ACME certificate: an administrator's request, or the progress or result of an order.
    ChangeAcmeCertificate {
        alias: String,
        change: AcmeChange,
        now_ms: u64,
    },
    /// `FileStored` within, with what it has no place for.
    StoreFile {
        /// The creation time of the intended account: another account with the same name does not get the file.
        account_created_ms: Option<u64>,
        /// When the client has last changed the file.
        client_modified_ms: Option<u64>,
        file: EncodedCommand,
    },
    MakeFolder {
        account: AccountName,
        path: FilePath,
        now_ms: u64,
    },
    RemoveFolder {
        account: AccountName,
        path: FilePath,
        /// Otherwise only an empty one is removed.
        with_contents: bool,
        now_ms: u64,
    },
    MoveEntry(MoveEntry),
    CopyEntry(CopyEntry),
    ChangeProperties(ChangeProperties),
    /// Locks a file or folder. Proposed again with the same token, it lasts until the new time.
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
    /// The sender of an upload has said how long it is.
    SetUploadLength {
        account: AccountName,
        id: UploadId,
        length: u64,
    },
    JoinUploads(JoinUploads),
    /// A partner's keys and second factor.
    ChangeSshAccess {
        account: AccountName,
        change: SshAccessChange,
        now_ms: u64,
    },
    /// The keys by which SSH clients recognise the cluster.
    ChangeSshHostKeys {
        change: SshHostKeyChange,
        now_ms: u64,
    },
    /// Carries out `command`, which names new contents, and keeps their bytes: see [`crate::CarriedContent`].
    WithContents {
        contents: Payload,
        command: EncodedCommand,
    },
    /// Carried contents are synced on the disk of a node.
    ContentsWritten {
        node: NodeId,
        contents: Vec<BlobId>,
    },
    /// Carries out `account`, a [`Command::PutAccount`], and changes these options of it.
    PutAccountWith {
        account: EncodedCommand,
        options: Vec<AccountOption>,
    },
    PutPartnerGroup(PutPartnerGroup),
    /// Refused while accounts are in it.
    RemovePartnerGroup {
        name: AccountName,
        expected_version: Option<u64>,
    },
    /// Makes or changes an integration. Its version is given here.
    PutIntegration {
        name: AccountName,
        integration: Integration,
        expected_version: Option<u64>,
        now_ms: u64,
    },
    RemoveIntegration {
        name: AccountName,
        expected_version: Option<u64>,
    },
    /// During a change of the cluster secret: the same value under the new key.
    SealIntegration {
        name: AccountName,
        former: Sealed,
        secret: Sealed,
    },
    /// A directory has refused or accepted the password of a person that it has.
    DirectoryAnswered {
        name: AccountName,
        was_right: bool,
        now_ms: u64,
    },
    ChangeRun(ChangeRun),
    /// Starts a run of a schedule's route. `node` has the first go.
    FireSchedule {
        account: AccountName,
        kind: KindPattern,
        firing: Firing,
        node: NodeId,
        now_ms: u64,
    },
    /// A file leaves the quarantine: it returns to its folder and its route continues, or it is deleted.
    EndQuarantine {
        blob: BlobId,
        releases: bool,
    },
    /// A reader has the tracking feed up to this position.
    FeedRead {
        reader: AccountName,
        position: u64,
    },
    ChangeObject {
        blob: BlobId,
        change: ObjectChange,
        now_ms: u64,
    },
    /// Keeps one part of an import until [`Command::ImportAccounts`]. No account is created yet.
    StageAccounts {
        import: u128,
        /// From 0.
        part: u32,
        accounts: Vec<NewAccount>,
        now_ms: u64,
    },
    /// Within `Attributed`: creates the accounts of all staged parts, or none of them.
    ImportAccounts {
        import: u128,
        parts: u32,
    },
    /// Ignored unless the site still has the settings of `version`.
    NoteSite {
        name: AccountName,
        version: u64,
        node: NodeId,
        news: crate::SiteNews,
        now_ms: u64,
    },
}

/// The kinds of existing entry that a file or folder may replace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Replaces {
    Nothing,
    File,
    FileOrFolder,
}

/// A row on whose version a change may depend, of those whose own commands have no place for it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum VersionedRow {
    Account(AccountName),
    Administrator(AccountName),
    /// By what people set of it: see [`crate::Lane::version`].
    Lane(LaneName),
    /// The order of promotion: see [`crate::State::servers_version`].
    Servers,
}

impl Command {
    /// About how long the encoded form is when it is long: what to make room for.
    pub fn bulk_bytes(&self) -> usize {
        const AROUND_THE_DATA: usize = 64;
        match self {
            Self::PublishEvents { events, .. } => events.iter().map(|event| event.data.len() + AROUND_THE_DATA).sum(),
            Self::WithContents { contents, .. } => contents.len() + AROUND_THE_DATA,
            _ => 0,
        }
    }

    /// The data of events and the contents that it brings.
    pub fn payloads(&self) -> impl Iterator<Item = &Payload> {
        let (events, contents) = match self {
            Self::PublishEvents { events, .. } => (events.as_slice(), None),
            Self::WithContents { contents, .. } => (&[][..], Some(contents)),
            _ => (&[][..], None),
        };
        events.iter().map(|event| &event.data).chain(contents)
    }

    /// Id and length of the new contents that the command names, if [`Command::WithContents`] may wrap it.
    pub(crate) fn named_contents(&self) -> Option<(BlobId, u64)> {
        match self {
            Self::FileStored(FileStored { blob, length, .. })
            | Self::AppendToUpload(AppendToUpload { blob, length, .. }) => Some((*blob, *length)),
            Self::StoreFile { file, .. } | Self::FileStoredFor { file, .. } | Self::FinishUpload { file, .. } => {
                match file.decode()? {
                    Self::FileStored(FileStored { blob, length, .. }) => Some((blob, length)),
                    _ => None,
                }
            }
            _ => None,
        }
    }
}
