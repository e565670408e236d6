//! The results of commands: outcomes and rejections.

use serde::{Deserialize, Serialize};

use crate::administrators::LoginSessionId;
use crate::ids::{BlobId, EventId, NodeId, Sha256, TransferId};
use crate::names::{AccountName, FilePath, GroupName, IntegrationName, PathError};
use crate::uploads::UploadId;

/// The result of a command that took effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    Done,
    /// The new version of a versioned row.
    Version(u64),
    MemberAdmitted {
        node: NodeId,
        /// Whether the node was already a member (a repeated join).
        again: bool,
    },
    /// A file was stored or renamed. Identifies the transfer that delivered it.
    FileStored {
        transfer: TransferId,
        event: Option<EventId>,
        /// Whether a file with that name was replaced.
        replaced: bool,
    },
    /// The leases granted, as event and attempt.
    Claimed {
        leases: Vec<(EventId, u32)>,
        /// More events are ready than this claim requested or was allowed to take.
        more: bool,
    },
    /// Lists the events whose lease was no longer valid. Their results were dropped.
    Completed {
        stale: Vec<EventId>,
    },
    /// One result per event, in order.
    Published(Vec<Publication>),
    /// The number of events that changed, and the events that did not.
    EventsChanged {
        changed: u64,
        refused: Vec<(EventId, Rejection)>,
    },
    /// The event that reprocesses a transfer, or the run of a schedule.
    Resubmitted {
        event: EventId,
    },
    /// A file or folder was moved or copied. Reports whether it replaced another.
    Placed {
        replaced: bool,
    },
    /// The name under which the receiver sees the file.
    PublishedAs {
        path: FilePath,
    },
    /// The command was not applied. It waits for a second administrator.
    AwaitsApproval {
        request: u64,
        needs_repeat: bool,
    },
    /// The changes that were not made, by their position in the command.
    LateFilesRestored {
        refused: Vec<(u32, Rejection)>,
    },
}

/// The result of publishing one of an application's events.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Publication {
    New(EventId),
    /// The event was already published under its idempotency key.
    Again(EventId),
    Refused(Rejection),
}

/// Why a command was rejected. A rejected command changes nothing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Rejection {
    #[error("the cluster has already been created")]
    ClusterExists,
    #[error("the cluster has not been created yet")]
    NoCluster,
    #[error("the join token is not known: create a new one with 'flotilla token create'")]
    TokenUnknown,
    #[error("the join token has expired: create a new one with 'flotilla token create'")]
    TokenExpired,
    #[error("the join token has already been used: create a new one with 'flotilla token create'")]
    TokenUsed,
    #[error("a member named {name:?} already exists: give the node another name, or remove the old member first")]
    MemberNameTaken { name: String },
    #[error("the cluster has reached its limit of {limit} members")]
    TooManyMembers { limit: u64 },
    #[error("there is no member {node}")]
    NoSuchMember { node: NodeId },
    #[error("the last member that holds files cannot be removed")]
    LastMember,
    #[error("the session of node {node} has ended: the node was declared lost, or has restarted")]
    StaleSession { node: NodeId },
    #[error("the version is {actual}, not {expected}: reload the item and repeat the change")]
    VersionConflict { expected: u64, actual: u64 },
    #[error("parameter {name:?} is not set")]
    NoSuchParameter { name: String },
    #[error("there is no account {name:?}")]
    NoSuchAccount { name: AccountName },
    #[error("account {name:?} is disabled")]
    AccountDisabled { name: AccountName },
    #[error("account {name:?} has files: remove them first")]
    AccountNotEmpty { name: AccountName },
    #[error("a new account needs a password")]
    PasswordMissing,
    #[error("there is no administrator {name:?}")]
    NoSuchAdministrator { name: AccountName },
    #[error("the last administrator cannot be removed")]
    LastAdministrator,
    #[error("a route can have at most {limit} steps")]
    TooManySteps { limit: u64 },
    #[error("step {step}: {source}")]
    StepPath { step: u64, source: PathError },
    #[error("step {step}: there is no account {account:?}")]
    StepAccount { step: u64, account: AccountName },
    #[error("there is no file {path:?}")]
    NoSuchFile { path: FilePath },
    #[error("{path:?} is a folder")]
    PathIsFolder { path: FilePath },
    #[error("{folder:?} is a file, not a folder")]
    ParentIsFile { folder: String },
    #[error("the existing file does not match the condition")]
    ConditionFailed,
    #[error("the account's quota of {limit} bytes is exceeded")]
    QuotaBytes { limit: u64 },
    #[error("the account's quota of {limit} files is exceeded")]
    QuotaFiles { limit: u64 },
    #[error("only {copies} copies are synced, but {needed} are needed")]
    TooFewReplicas { copies: u64, needed: u64 },
    #[error("the event queue has reached its limit of {limit} events: try again later")]
    QueueFull { limit: u64 },
    #[error("the contents {blob} are already recorded")]
    BlobTaken { blob: BlobId },
    #[error("these contents do not exist")]
    NoSuchBlob,
    #[error("there is no event {event}")]
    NoSuchEvent { event: EventId },
    #[error("event {event} is {state}")]
    WrongEventState { event: EventId, state: String },
    #[error("the lease on event {event} is no longer valid")]
    StaleLease { event: EventId },
    #[error(
        "the only copies of {contents} files are on node {node}: use 'flotilla servers remove --wait' to wait for more copies"
    )]
    OnlyHolder { node: NodeId, contents: u64 },
    #[error("the event queue has reached its limit of {limit} bytes of data: try again later")]
    QueueBytesFull { limit: u64 },
    #[error("the cluster has reached its limit of {limit} lanes")]
    TooManyLanes { limit: u64 },
    #[error("a lane's weight must be between 1 and {limit}")]
    LaneWeight { limit: u64 },
    #[error("the event had expired before it was published")]
    EventExpired,
    #[error("one command can change at most {limit} events")]
    TooManyEvents { limit: u64 },
    #[error("event {event} has no file to publish")]
    NoFile { event: EventId },
    #[error("an account can have at most {limit} routes")]
    TooManyRoutes { limit: u64 },
    #[error("the nested command cannot be read, or may not be nested")]
    NestedCommand,
    #[error(
        "without node {node} only {up} of {members} members would be up, leaving no majority: bring another node back first"
    )]
    WouldLoseQuorum { node: NodeId, up: u64, members: u64 },
    #[error("a node can report at most {limit} certificates of {bytes} bytes each")]
    TooManyCertificates { limit: u64, bytes: u64 },
    #[error("the certificate with serial {serial} is already revoked")]
    AlreadyRevoked { serial: String },
    #[error("at most {limit} certificates can be revoked at a time")]
    TooManyRevocations { limit: u64 },
    #[error("CA {fingerprint} is not trusted")]
    NoSuchAuthority { fingerprint: String },
    #[error("CA {fingerprint} is the current CA of node {node}: renew the node's CA first")]
    AuthorityOfMember { fingerprint: String, node: NodeId },
    #[error(
        "the CA {fingerprint} has signed {alias:?} of node {node}, which is still valid: renew that certificate first, or force the removal"
    )]
    AuthorityInUse { fingerprint: String, node: NodeId, alias: String },
    #[error("at most {limit} CAs can be trusted")]
    TooManyAuthorities { limit: u64 },
    #[error("a change of the cluster secret has been in progress since {started_ms}")]
    RotationUnderWay { started_ms: u64 },
    #[error("no change of the cluster secret to {fingerprint} is in progress")]
    NoRotation { fingerprint: String },
    #[error("node {node} does not have the new cluster secret yet")]
    SecretNotAdopted { node: NodeId },
    #[error("Cluster.mode is disabled, which allows only one node: set it to active first")]
    ClusterDisabled,
    #[error("the cluster has {members} members, but the mode 'disabled' allows only one: remove the others first")]
    NotAlone { members: u64 },
    #[error("an API token named {name:?} already exists: revoke it first, or choose another name")]
    ApiTokenNameTaken { name: AccountName },
    #[error("there is no API token {name:?}")]
    NoSuchApiToken { name: AccountName },
    #[error("the cluster has reached its limit of {limit} API tokens: revoke those that are not needed")]
    TooManyApiTokens { limit: u64 },
    #[error("a token cannot have a higher role than its owner {owner:?}")]
    ApiTokenRole { owner: AccountName },
    #[error("there is no session {id}")]
    NoSuchLoginSession { id: LoginSessionId },
    #[error("the login of {name:?} is locked: an administrator can unlock it with 'flotilla admin unlock'")]
    LoginLocked { name: AccountName },
    #[error("{name:?} must also enter a code from their second factor")]
    SecondFactorMissing { name: AccountName },
    #[error("this code, or a later one, has already been used")]
    CodeUsed,
    #[error("{name:?} already has a second factor: have another administrator reset it")]
    SecondFactorExists { name: AccountName },
    #[error("{name:?} has no such second factor")]
    NoSecondFactor { name: AccountName },
    #[error("there can be at most {limit} recovery codes")]
    TooManyRecoveryCodes { limit: u64 },
    #[error("a request with this idempotency key has already been carried out")]
    RequestRepeated,
    #[error("the idempotency key was used for another request")]
    RequestKeyReused,
    #[error("there is no transfer {transfer}")]
    NoSuchTransfer { transfer: TransferId },
    #[error("the contents of transfer {transfer} are gone: the file was removed or replaced")]
    ContentsGone { transfer: TransferId },
    #[error("the account {account:?} has no route for files: there is nothing to run")]
    NoRoute { account: AccountName },
    #[error("the certificate is already registered for {owner:?}")]
    CertificateRegistered { owner: AccountName },
    #[error("{owner:?} has no such certificate")]
    NoSuchAdministratorCertificate { owner: AccountName },
    #[error("an administrator can have at most {limit} certificates: remove those that are not needed")]
    TooManyAdministratorCertificates { limit: u64 },
    #[error("a delegate can manage at most {limit} accounts")]
    TooManyDelegatedAccounts { limit: u64 },
    #[error("there is no upload {id}: it has expired or was cancelled")]
    NoSuchUpload { id: UploadId },
    #[error("{offset} bytes of the upload have arrived: continue from there")]
    UploadOffset { offset: u64 },
    #[error(
        "the upload was declared as {length} bytes: each part needs at least one byte and must end within that length"
    )]
    UploadLength { length: u64 },
    #[error("the account has reached its limit of {limit} unfinished uploads: finish or cancel some")]
    TooManyUploads { limit: u64 },
    #[error("the upload is complete, but its SHA-256 is {actual}, not the announced one: upload it again")]
    UploadChecksum { actual: Sha256 },
    #[error("an upload can have at most {limit} parts: send larger parts")]
    TooManyParts { limit: u64 },
    #[error(
        "account {name:?} has events with ordering keys in the queue, such as {event}: finish, cancel or discard them first"
    )]
    AccountHasEvents { name: AccountName, event: EventId },
    #[error("there is no ACME certificate {alias:?}: see 'flotilla acme list'")]
    NoSuchAcmeCertificate { alias: String },
    #[error("the cluster has reached its limit of {limit} ACME certificates")]
    TooManyAcmeCertificates { limit: u64 },
    #[error("the ACME data exceeds {limit} bytes in total")]
    AcmeTextTooLong { limit: u64 },
    /// Returned before the command reaches the log. `older` lists the members that cannot read it, with their versions.
    #[error("{feature} are new in {release}, and the upgrade to it is not finished: {}", how_to_finish(older))]
    FeatureNotActive { feature: String, release: String, older: Vec<String> },
    #[error("there is no folder {folder:?}")]
    NoSuchFolder { folder: String },
    #[error("the name {path:?} is taken")]
    NameTaken { path: FilePath },
    #[error("the folder {folder:?} is not empty")]
    FolderNotEmpty { folder: FilePath },
    #[error("a folder cannot be moved or copied into itself")]
    IntoItself,
    #[error("the account has reached its limit of {limit} folders: remove those that are not needed")]
    TooManyFolders { limit: u64 },
    #[error("{path:?} is locked by another client")]
    Locked { path: String },
    #[error("this lock no longer exists")]
    NoSuchLock,
    #[error("the account has reached its limit of {limit} locks")]
    TooManyLocks { limit: u64 },
    #[error("the properties exceed {limit} bytes in total")]
    PropertiesTooLong { limit: u64 },
    #[error("there is no key {fingerprint}")]
    NoSuchSshKey { fingerprint: String },
    #[error("the limit of {limit} keys has been reached: remove those that are not needed")]
    TooManySshKeys { limit: u64 },
    #[error("the key, label and networks exceed {limit} bytes in total")]
    SshKeyTooLong { limit: u64 },
    #[error("the last host key cannot be removed: add another one first")]
    LastSshHostKey,
    #[error("the contact, notes, networks and rights exceed {limit} bytes in total")]
    AccountSettingsTooLong { limit: u64 },
    #[error("an account named {name} already exists: names must differ by more than case")]
    SimilarAccount { name: AccountName },
    #[error("there is no integration {name}")]
    NoSuchIntegration { name: IntegrationName },
    #[error("the settings, addresses and CAs exceed {limit} bytes in total")]
    IntegrationTooLong { limit: u64 },
    #[error("the limit of {limit} integrations has been reached: remove those that are not needed")]
    TooManyIntegrations { limit: u64 },
    #[error("there is no group {name}")]
    NoSuchGroup { name: GroupName },
    #[error("the group {name} still has accounts, including {account}: remove them from it first")]
    GroupInUse { name: GroupName, account: AccountName },
    #[error("the group {group} shares the folder {folder:?}: it cannot be moved or removed")]
    FolderShared { folder: FilePath, group: GroupName },
    #[error("a route run can work on at most {limit} files")]
    TooManyFiles { limit: u64 },
    #[error("{path:?} is waiting for the virus scanner")]
    FileHeld { path: FilePath },
    #[error("{name} is in use: {by}")]
    IntegrationInUse { name: IntegrationName, by: String },
    #[error("there is no scanner {name}: add it under integrations first")]
    NoSuchScanner { name: IntegrationName },
    #[error("a path would be longer than {limit} bytes: use shorter names, or a higher-level folder")]
    PathTooLong { limit: u64 },
    #[error("a path would be more than {limit} levels deep: use a higher-level folder")]
    PathTooDeep { limit: u64 },
    #[error(
        "the account would have more than {limit} files: delete some, or have its file quota or Files.maxPerAccount raised"
    )]
    TooManyAccountFiles { limit: u64 },
    #[error("the properties of the account's files and folders would exceed {limit} bytes in total")]
    TooManyProperties { limit: u64 },
    #[error("the owner of a lock can be at most {limit} bytes long")]
    LockOwnerTooLong { limit: u64 },
    #[error("the time is after the year 9999: check its unit")]
    TimeTooLate,
    #[error("the cluster is still processing earlier changes to many files: try again later")]
    BacklogFull,
    #[error("account {name:?} has files in the quarantine: release or delete them first")]
    AccountHasQuarantine { name: AccountName },
    #[error("this belongs to a removed account {name:?}, not to the current account with that name")]
    FormerAccount { name: AccountName },
    #[error(
        "the paths of a run can have at most {names} components and {bytes} bytes in total: use fewer files or shorter paths"
    )]
    RunPathsTooLong { names: u64, bytes: u64 },
    /// Returned before the command reaches the log.
    #[error("the change contains a name or value that the nodes could not read back, so it was not recorded")]
    Unreadable,
    #[error("a part of the import is missing, so no account was created: repeat the import")]
    ImportIncomplete,
    #[error(
        "one import can create at most {accounts} accounts with {keys} keys and {bytes} bytes of settings: split the file"
    )]
    ImportTooLarge { accounts: u64, keys: u64, bytes: u64 },
    #[error("no account was created, because {name} was refused: {reason}")]
    ImportRefused { name: AccountName, reason: String },
    #[error("no route applies to event {event} now: set one, or retry the event with its own steps")]
    NoCurrentRoute { event: EventId },
    #[error(
        "the route has changed before the failed step of event {event}, and starting again would repeat the delivery of step {number}: \
         retry the event with its own steps or with the remaining ones, or resubmit its transfer"
    )]
    WouldDeliverAgain { event: EventId, number: u64 },
    #[error("the shared route cannot be changed: {reason}")]
    SharedRouteRefused { reason: String },
    #[error("the {route} applies to the group {name}: change or remove it first")]
    GroupHasRoute { name: GroupName, route: String },
    #[error("there is no {kind} {name}: add it under integrations first")]
    NoSuchPartnerIntegration { kind: String, name: IntegrationName },
    #[error("there is no expectation {name}")]
    NoSuchExpectation { name: String },
    #[error(
        "an account or group can have at most {of_owner} expectations, and the cluster {all}: use groups, or remove some"
    )]
    TooManyExpectations { of_owner: u64, all: u64 },
    #[error("an expectation can ask for 1 to {files} files, and its settings can have at most {bytes} bytes")]
    ExpectationTooLarge { files: u64, bytes: u64 },
    #[error("a part of the change is missing, so nothing was changed: apply the file again")]
    BatchIncomplete,
    #[error(
        "a file can make at most {commands} changes of {bytes} bytes in total, and remove at most {removals} accounts, groups and \
         integrations: make the change in several steps"
    )]
    BatchTooLarge { commands: u64, removals: u64, bytes: u64 },
    #[error("nothing was changed: {reason}")]
    BatchRefused { reason: String },
    #[error(
        "the configuration has changed since the file was compared with it, so nothing was changed: apply the file again"
    )]
    ConfigurationChanged,
    #[error("there is no data key {number}: 'flotilla encryption status' lists the keys")]
    NoSuchDataKey { number: u32 },
    #[error("data key {number} encrypts new data: add another one with 'flotilla encryption rotate' first")]
    CurrentDataKey { number: u32 },
    #[error("another data key was added at the same time, so this one was not")]
    DataKeyAddedMeanwhile,
    #[error("a cluster can have at most {limit} data keys: retire one first")]
    TooManyDataKeys { limit: u64 },
    #[error("{0}")]
    Approval(crate::ApprovalRefusal),
    #[error(
        "the audit log's limits were lowered {limit} times, and each of these changes must stay on record for at least 400 days: \
         keep the limit or raise it"
    )]
    TooManyAuditLowerings { limit: u64 },
    #[error("this site is closed, because it is being handed over to the reserve, node {reserve}")]
    HandedOver { reserve: NodeId },
    #[error("node {node} is not a reserve: 'flotilla reserve status' lists the reserves")]
    NotReserve { node: NodeId },
    #[error("no hand-over is in progress")]
    NoHandOver,
    #[error("copies are needed in {needed} zones, but only {zones} can store one now: try again later")]
    TooFewZones { zones: u64, needed: u64 },
    #[error(
        "{contents} files would be left in one zone without node {node}: hand them over with 'flotilla servers remove {node} --wait'"
    )]
    OnlyHolderInZone { node: NodeId, contents: u64 },
    #[error("the last forced promotion of this cluster did not replace that site: name the folders of its old site")]
    NotTheOldSite,
    #[error("its run, event {event}, was not restored")]
    LateRunMissing { event: EventId },
    #[error("no route takes /{path}: {reason}")]
    NotRouted { path: FilePath, reason: String },
    #[error("the account name {name} is in use: {by}")]
    AccountNamed { name: AccountName, by: String },
    #[error("the group {name} is in use: {by}")]
    GroupNamed { name: GroupName, by: String },
}

fn how_to_finish(older: &[String]) -> String {
    match older {
        [] => "all nodes are upgraded, so finish it with 'flotilla upgrade finish'".to_owned(),
        older => format!("{}; upgrade, then 'flotilla upgrade finish'", older.join(", ")),
    }
}

impl Rejection {
    /// Whether the same command may succeed later without being changed.
    pub fn is_temporary(&self) -> bool {
        matches!(
            self,
            Self::QueueFull { .. }
                | Self::QueueBytesFull { .. }
                | Self::TooFewReplicas { .. }
                | Self::HandedOver { .. }
                | Self::TooFewZones { .. }
                | Self::BacklogFull
        )
    }
}
