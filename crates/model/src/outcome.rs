//! The results of commands: outcomes and rejections.

use serde::{Deserialize, Serialize};

use crate::ids::{BlobId, EventId, NodeId, Sha256, TransferId};
use crate::login::LoginSessionId;
use crate::names::{AccountName, FilePath, PathError};
use crate::upload::UploadId;

/// A command took effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    Done,
    /// A row that has a version: its new one.
    Version(u64),
    MemberAdmitted {
        node: NodeId,
        /// Whether the member was in already (a repeated join).
        again: bool,
    },
    /// A file has a name, or another one: by which transfer it came.
    FileStored {
        transfer: TransferId,
        event: Option<EventId>,
        /// Whether a file of that name was replaced.
        replaced: bool,
    },
    /// The leases given: event and attempt.
    Claimed {
        leases: Vec<(EventId, u32)>,
        /// More events are ready than were asked for or may be taken now.
        more: bool,
    },
    /// Events whose lease was not valid any more: their results were dropped.
    Completed {
        stale: Vec<EventId>,
    },
    /// One answer for each event, in their order.
    Published(Vec<Publication>),
    /// How many events changed, and which did not.
    EventsChanged {
        changed: u64,
        refused: Vec<(EventId, Rejection)>,
    },
    /// The event that does a transfer's work again, or the run of a schedule.
    Resubmitted {
        event: EventId,
    },
    /// A file or folder has a new place; whether another one was there.
    Placed {
        replaced: bool,
    },
    /// The name that the file has for its receiver.
    PublishedAs {
        path: FilePath,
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

/// A command was refused and changed nothing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Rejection {
    #[error("the cluster was created already")]
    ClusterExists,
    #[error("the cluster was not created yet")]
    NoCluster,
    #[error("the join token is not known: create a new one with 'flotilla token create'")]
    TokenUnknown,
    #[error("the join token has expired: create a new one with 'flotilla token create'")]
    TokenExpired,
    #[error("the join token was used already: create a new one with 'flotilla token create'")]
    TokenUsed,
    #[error("a member named {name:?} exists already: give the node another name, or remove the old member first")]
    MemberNameTaken { name: String },
    #[error("the cluster has {limit} members, as many as it may")]
    TooManyMembers { limit: u64 },
    #[error("there is no member {node}")]
    NoSuchMember { node: NodeId },
    #[error("the last member that holds files cannot be removed")]
    LastMember,
    #[error("the session of node {node} has ended: the node was declared lost, or has restarted")]
    StaleSession { node: NodeId },
    #[error("the version is {actual}, not {expected}: read it again and repeat the change")]
    VersionConflict { expected: u64, actual: u64 },
    #[error("there is no parameter {name:?} set")]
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
    #[error("a route has at most {limit} steps")]
    TooManySteps { limit: u64 },
    #[error("step {step}: {source}")]
    StepPath { step: u64, source: PathError },
    #[error("step {step}: there is no account {account:?}")]
    StepAccount { step: u64, account: AccountName },
    #[error("there is no file {path:?}")]
    NoSuchFile { path: FilePath },
    #[error("{path:?} is a folder")]
    PathIsFolder { path: FilePath },
    #[error("{folder:?} is a file, so nothing can lie below it")]
    ParentIsFile { folder: String },
    #[error("the file is not the expected one")]
    ConditionFailed,
    #[error("the account's quota of {limit} bytes is exceeded")]
    QuotaBytes { limit: u64 },
    #[error("the account's quota of {limit} files is exceeded")]
    QuotaFiles { limit: u64 },
    #[error("{copies} synced copies are too few, {needed} are needed")]
    TooFewReplicas { copies: u64, needed: u64 },
    #[error("the event queue holds {limit} events, as many as it may: try again later")]
    QueueFull { limit: u64 },
    #[error("the contents {blob} are recorded already")]
    BlobTaken { blob: BlobId },
    #[error("there are no such contents")]
    NoSuchBlob,
    #[error("there is no event {event}")]
    NoSuchEvent { event: EventId },
    #[error("event {event} is {state}")]
    WrongEventState { event: EventId, state: String },
    #[error("the lease on event {event} is not valid any more")]
    StaleLease { event: EventId },
    #[error(
        "{contents} contents are stored on node {node} only: wait until they are copied; 'flotilla servers remove --wait' does that"
    )]
    OnlyHolder { node: NodeId, contents: u64 },
    #[error("the event queue holds {limit} bytes of data, as many as it may: try again later")]
    QueueBytesFull { limit: u64 },
    #[error("there are {limit} lanes, as many as there may be")]
    TooManyLanes { limit: u64 },
    #[error("a lane's weight is 1 to {limit}")]
    LaneWeight { limit: u64 },
    #[error("the event had expired before it was published")]
    EventExpired,
    #[error("one command changes at most {limit} events")]
    TooManyEvents { limit: u64 },
    #[error("event {event} is about no file, so there is none to publish")]
    NoFile { event: EventId },
    #[error("an account has at most {limit} routes")]
    TooManyRoutes { limit: u64 },
    #[error("the command within cannot be read, or may not stand within another")]
    NestedCommand,
    #[error(
        "without node {node} only {up} of {members} members would be up, which is no majority: bring another one back first"
    )]
    WouldLoseQuorum { node: NodeId, up: u64, members: u64 },
    #[error("a node reports at most {limit} certificates of {bytes} bytes each")]
    TooManyCertificates { limit: u64, bytes: u64 },
    #[error("the certificate with serial {serial} is revoked already")]
    AlreadyRevoked { serial: String },
    #[error("at most {limit} certificates can be revoked at a time")]
    TooManyRevocations { limit: u64 },
    #[error("no CA {fingerprint} is trusted")]
    NoSuchAuthority { fingerprint: String },
    #[error("the CA {fingerprint} is the one of node {node}: renew that first")]
    AuthorityOfMember { fingerprint: String, node: NodeId },
    #[error(
        "the CA {fingerprint} has signed {alias:?} of node {node}, which is still valid: renew that first, or force it"
    )]
    AuthorityInUse { fingerprint: String, node: NodeId, alias: String },
    #[error("at most {limit} CAs are trusted")]
    TooManyAuthorities { limit: u64 },
    #[error("the cluster secret is being changed already, since {started_ms}")]
    RotationUnderWay { started_ms: u64 },
    #[error("no change of the cluster secret to {fingerprint} is under way")]
    NoRotation { fingerprint: String },
    #[error("node {node} does not have the new cluster secret yet")]
    SecretNotAdopted { node: NodeId },
    #[error("Cluster.mode is disabled, which allows only one node: set it to active first")]
    ClusterDisabled,
    #[error("the cluster has {members} members, and disabled allows only one: remove the others first")]
    NotAlone { members: u64 },
    #[error("there is an API token {name:?} already: revoke it first, or choose another name")]
    ApiTokenNameTaken { name: AccountName },
    #[error("there is no API token {name:?}")]
    NoSuchApiToken { name: AccountName },
    #[error("there are {limit} API tokens, the maximum: revoke those that are not needed")]
    TooManyApiTokens { limit: u64 },
    #[error("a token cannot have a higher role than its owner {owner:?}")]
    ApiTokenRole { owner: AccountName },
    #[error("there is no session {id}")]
    NoSuchLoginSession { id: LoginSessionId },
    #[error("the login of {name:?} is locked: an administrator unlocks it with 'flotilla admin unlock'")]
    LoginLocked { name: AccountName },
    #[error("{name:?} has to show a code of their second factor too")]
    SecondFactorMissing { name: AccountName },
    #[error("the code was used already, or a later one was")]
    CodeUsed,
    #[error("{name:?} has a second factor: have another administrator reset it")]
    SecondFactorExists { name: AccountName },
    #[error("{name:?} has no such second factor")]
    NoSecondFactor { name: AccountName },
    #[error("there are at most {limit} recovery codes")]
    TooManyRecoveryCodes { limit: u64 },
    #[error("the request was carried out before under its idempotency key")]
    RequestRepeated,
    #[error("the idempotency key was used for another request")]
    RequestKeyReused,
    #[error("there is no transfer {transfer}")]
    NoSuchTransfer { transfer: TransferId },
    #[error("the contents of transfer {transfer} are gone: the file was removed or replaced")]
    ContentsGone { transfer: TransferId },
    #[error("the account {account:?} has no route for files: there is nothing to run")]
    NoRoute { account: AccountName },
    #[error("the certificate is registered already, for {owner:?}")]
    CertificateRegistered { owner: AccountName },
    #[error("{owner:?} has no such certificate")]
    NoSuchAdministratorCertificate { owner: AccountName },
    #[error("an administrator has {limit} certificates at most: remove those that are not needed")]
    TooManyAdministratorCertificates { limit: u64 },
    #[error("a delegate looks after {limit} accounts at most")]
    TooManyDelegatedAccounts { limit: u64 },
    #[error("there is no upload {id}: it has expired or was cancelled")]
    NoSuchUpload { id: UploadId },
    #[error("{offset} bytes of the upload have arrived: continue from there")]
    UploadOffset { offset: u64 },
    #[error(
        "the upload was declared as {length} bytes: each part needs at least one byte and must end within that length"
    )]
    UploadLength { length: u64 },
    #[error("the account has {limit} unfinished uploads, as many as it may: finish or cancel some")]
    TooManyUploads { limit: u64 },
    #[error("the upload is complete, but its SHA-256 is {actual}, not the announced one: upload it again")]
    UploadChecksum { actual: Sha256 },
    #[error("an upload has at most {limit} parts: send larger ones")]
    TooManyParts { limit: u64 },
    #[error(
        "account {name:?} has events with ordering keys in the queue, such as {event}: finish, cancel or discard them first"
    )]
    AccountHasEvents { name: AccountName, event: EventId },
    #[error("no certificate {alias:?} is ordered from a CA: see 'flotilla acme list'")]
    NoSuchAcmeCertificate { alias: String },
    #[error("there are {limit} certificates that are ordered from CAs, as many as there may be")]
    TooManyAcmeCertificates { limit: u64 },
    #[error("the texts are longer than {limit} bytes together")]
    AcmeTextTooLong { limit: u64 },
    /// Said before the command reaches the log. `older`: members that cannot read it, with their versions.
    #[error("{feature} are new in {release}, and the upgrade to it is not finished: {}", how_to_finish(older))]
    FeatureNotActive { feature: String, release: String, older: Vec<String> },
    #[error("there is no folder {folder:?}")]
    NoSuchFolder { folder: String },
    #[error("the name {path:?} is taken")]
    NameTaken { path: FilePath },
    #[error("the folder {folder:?} is not empty")]
    FolderNotEmpty { folder: FilePath },
    #[error("a folder cannot go into itself")]
    IntoItself,
    #[error("the account has {limit} folders, the maximum: remove those that are not needed")]
    TooManyFolders { limit: u64 },
    #[error("{path:?} is locked by another client")]
    Locked { path: String },
    #[error("this lock does not exist any longer")]
    NoSuchLock,
    #[error("the account has {limit} locks, as many as it may")]
    TooManyLocks { limit: u64 },
    #[error("the notes on it are longer than {limit} bytes together")]
    PropertiesTooLong { limit: u64 },
    #[error("there is no key {fingerprint}")]
    NoSuchSshKey { fingerprint: String },
    #[error("there are {limit} keys, the maximum: remove those that are not needed")]
    TooManySshKeys { limit: u64 },
    #[error("key, label and networks are longer than {limit} bytes together")]
    SshKeyTooLong { limit: u64 },
    #[error("the last host key cannot be removed: add another one first")]
    LastSshHostKey,
    #[error("contact, notes, networks and rights are longer than {limit} bytes together")]
    AccountOptionsTooLong { limit: u64 },
    #[error("there is an account {name} already: names differ in more than capital letters")]
    SimilarAccount { name: AccountName },
    #[error("there is no integration {name}")]
    NoSuchIntegration { name: AccountName },
    #[error("settings, addresses and CAs are longer than {limit} bytes together")]
    IntegrationTooLong { limit: u64 },
    #[error("there are {limit} integrations, the maximum: remove those that are not needed")]
    TooManyIntegrations { limit: u64 },
    #[error("there is no group {name}")]
    NoSuchGroup { name: AccountName },
    #[error("accounts are in the group {name}, {account} among them: take them out first")]
    GroupInUse { name: AccountName, account: AccountName },
    #[error("the group {group} shares the folder {folder:?}: it cannot be moved or removed")]
    FolderShared { folder: FilePath, group: AccountName },
    #[error("a run of a route works on at most {limit} files")]
    TooManyFiles { limit: u64 },
    #[error("{path:?} waits for the virus scanner")]
    FileHeld { path: FilePath },
    #[error("{name} is in use: {by}")]
    IntegrationInUse { name: AccountName, by: String },
    #[error("there is no scanner {name}: add it under integrations first")]
    NoSuchScanner { name: AccountName },
    #[error("a path would be longer than {limit} bytes: use shorter names, or a folder nearer to the top")]
    PathTooLong { limit: u64 },
    #[error("a path would be more than {limit} names deep: use a folder nearer to the top")]
    PathTooDeep { limit: u64 },
    #[error(
        "the account would have more than {limit} files: delete some, or have Files.maxPerAccount or its quota of files raised"
    )]
    TooManyAccountFiles { limit: u64 },
    #[error("the properties of all files and folders of the account would be longer than {limit} bytes together")]
    TooManyProperties { limit: u64 },
    #[error("the owner of a lock has at most {limit} bytes")]
    LockOwnerTooLong { limit: u64 },
    #[error("the time lies after the year 9999: check its unit")]
    TimeTooLate,
    #[error("the cluster is still working off earlier changes of many files: try again later")]
    BacklogFull,
    #[error("account {name:?} has files in the quarantine: release or delete them first")]
    AccountHasQuarantine { name: AccountName },
    #[error("this belongs to a removed account {name:?}, not to the present account of that name")]
    FormerAccount { name: AccountName },
    #[error(
        "the paths of a run have at most {names} names and {bytes} bytes together: use fewer files or shorter paths"
    )]
    RunPathsTooLong { names: u64, bytes: u64 },
    /// Returned before the command reaches the log.
    #[error("the change contains a name or value that nodes could not read again, so it was not recorded")]
    Unreadable,
    #[error("a part of the import is missing, so no account was created: repeat the import")]
    ImportIncomplete,
    #[error(
        "one import creates at most {accounts} accounts with {keys} keys and {bytes} bytes of settings: split the file"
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
}

fn how_to_finish(older: &[String]) -> String {
    match older {
        [] => "all nodes are upgraded, so finish it with 'flotilla upgrade finish'".to_owned(),
        older => format!("{}; upgrade, then 'flotilla upgrade finish'", older.join(", ")),
    }
}

impl Rejection {
    /// Whether the same command may succeed later without anybody changing it.
    pub fn is_temporary(&self) -> bool {
        matches!(
            self,
            Self::QueueFull { .. } | Self::QueueBytesFull { .. } | Self::TooFewReplicas { .. } | Self::BacklogFull
        )
    }
}
