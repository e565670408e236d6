//! The pure core: the state of a Flotilla cluster, and the commands that change it.
//!
//! [`State::apply`] is deterministic: time, ids and randomness are part of the command. Every node applies the same commands
//! in the same order and ends with the same [`State::digest`]. There is no I/O, no clock and no async here.
//!
//! Each subject of the state is a folder with a type of the same name, whose tables only that folder can change. See `docs/design/state.md`.
//!
//! | folder | subject |
//! |---|---|
//! | `members`, `trust`, `parameters` | the nodes, their certificates, and the cluster's parameters |
//! | `partners`, `administrators`, `approvals` | accounts and groups; administrators; changes that wait for a second administrator |
//! | `integrations`, `configuration` | other systems and sites; batches, references and changes by hand |
//! | `files`, `uploads`, `contents`, `encryption` | the namespace; unfinished uploads; stored bytes and their copies; data keys and erasure |
//! | `queue`, `routes`, `runs` | events and leases; routes and schedules; the state of a run |
//! | `gate` | the standings of files, and the gate before every delivery |
//! | `outcomes` | the answers and mails that report what became of a file |
//! | `holds` | files that wait for a person to release or reject them |
//! | `transfers`, `tracking`, `audit` | the transfer log and monthly figures; activity and the feed; the audit log |
//! | `history` | records that have left their tables, and the segments that hold them |
//! | `reconciliation` | the facts of deliveries in the rows of transfers, and their sum for a period |
//! | `expectations`, `as2` | expected files; AS2 messages |
//! | `guards` | what `guard` steps remember of earlier files |
//! | `grants` | mailed secrets for invitations, password resets and links; the cluster's own mail |
//! | `links` | links to files, and file requests |
//! | `file_archive` | received and sent files that are kept for a time |
//! | `reviews` | reminders of what expires; the last use of logins, and unused ones |
//! | `migration` | imported files, passwords that are learned from an old server, and flows that are still there |
//! | `inventory` | everything that holds contents |
//! | `backups` | the record of the last verified backup |
//! | `recovery`, `backlog` | restores and promotions; work that is spread over several commands |
//!
//! | file | shared by all subjects |
//! |---|---|
//! | `state`, `invariants` | the state as a whole, and what holds between any two commands |
//! | `command`, `outcome`, `rejection_numbers`, `apply`, `limits` | commands, their results, their dispatch, and the log's time |
//! | `change` | the one description of a change |
//! | `snapshot`, `formats`, `legacy`, `named`, `numbered` | encodings, and the formats of earlier releases |
//! | `table`, `indexed_table`, `ordered_map`, `interned`, `sparse` | collections that are cheap to clone |
//! | `ids`, `names`, `parameter_names`, `password`, `sealed`, `failure_text` | identifiers, validated names, and other small values |
//! | `author`, `protocol`, `step_report`, `payload`, `properties`, `mention`, `correction`, `text` | values that subjects of several floors store or pass on |
//! | `second_factors` | the rules for one-time codes and recovery codes, of staff and partners |
//! | `mix`, `planted` | hash mixing; planted bugs for the simulation |

pub mod administrators;
mod apply;
pub mod approvals;
mod as2;
pub mod audit;
mod author;
mod backlog;
pub mod backups;
mod change;
mod command;
pub mod configuration;
pub mod contents;
mod correction;
pub mod encryption;
pub mod expectations;
mod failure_text;
pub mod file_archive;
pub mod files;
mod formats;
pub mod gate;
pub mod grants;
pub mod guards;
pub mod history;
pub mod holds;
mod ids;
mod indexed_table;
mod integrations;
mod interned;
mod invariants;
mod inventory;
mod legacy;
mod limits;
pub mod links;
pub mod members;
mod mention;
pub mod migration;
mod mix;
mod named;
mod names;
mod numbered;
mod ordered_map;
mod outcome;
pub mod outcomes;
pub mod parameter_names;
mod parameters;
pub mod partners;
mod password;
mod payload;
#[cfg(feature = "planted-bugs")]
mod planted;
mod properties;
mod protocol;
pub mod queue;
pub mod reconciliation;
pub mod recovery;
mod rejection_numbers;
pub mod reviews;
pub mod routes;
pub mod runs;
mod sealed;
mod second_factors;
mod snapshot;
mod sparse;
mod state;
mod step_report;
mod table;
mod text;
pub mod tracking;
pub mod transfers;
pub mod trust;
pub mod uploads;

pub use AdministratorCommand::*;
pub use AdministratorRejection::*;
pub use As2Command::*;
pub use AuditCommand::*;
pub use AuditRejection::*;
pub use ConfigurationCommand::*;
pub use ConfigurationRejection::*;
pub use ContentCommand::*;
pub use ContentRejection::*;
pub use EncryptionCommand::*;
pub use EncryptionRejection::*;
pub use ExpectationCommand::*;
pub use ExpectationRejection::*;
pub use FileCommand::*;
pub use FileRejection::*;
pub use GrantCommand::*;
pub use GrantRejection::*;
pub use GuardCommand::*;
pub use HistoryCommand::*;
pub use IntegrationCommand::*;
pub use IntegrationRejection::*;
pub use MemberCommand::*;
pub use MemberRejection::*;
pub use MigrationCommand::*;
pub use MigrationRejection::*;
pub use ParameterCommand::*;
pub use ParameterRejection::*;
pub use PartnerCommand::*;
pub use PartnerRejection::*;
pub use QueueCommand::*;
pub use QueueRejection::*;
pub use RecoveryCommand::*;
pub use RecoveryRejection::*;
pub use ReviewCommand::*;
pub use RouteCommand::*;
pub use RouteRejection::*;
pub use RunCommand::*;
pub use RunRejection::*;
pub use TrackingCommand::*;
pub use TransferRejection::*;
pub use TrustCommand::*;
pub use TrustRejection::*;
pub use UploadCommand::*;
pub use UploadRejection::*;

pub use administrators::{
    AddAdministratorCertificate, Administrator, AdministratorCertificate, AdministratorCommand, AdministratorRejection,
    AdministratorRole, Administrators, ApiToken, CreateApiToken, Delegation, FactorProof, FailedLogins, LoginFailures,
    LoginSession, LoginSessionId, OpenLoginSession, PasswordExpiry, PasswordRecord, RememberedRequest, SecondFactor,
};
pub use approvals::{
    ApprovalChange, ApprovalPolicy, ApprovalRefusal, ApprovalRequest, ApprovalStatus, Approvals, ChangeKind,
    Difference, EmergencyChange, LOCAL_CREDENTIAL, RequestOutline,
};
pub use as2::{
    As2, As2Answer, As2Arrival, As2Change, As2Command, As2Dispatch, As2Envelope, As2Message, As2Next, As2Receipt,
    As2ReceiptDelivery, As2Result, As2Sealed, As2Wait, StoreAs2Message,
};
pub use audit::{
    Audit, AuditChange, AuditCommand, AuditKey, AuditLowering, AuditRecord, AuditRejection, AuditShortening,
    AuditSignature, ChainCheck, ChainError, EarlyRemovals,
};
pub use author::{EMERGENCY_CREDENTIAL, Origin};
pub use change::{
    AffectedPartners, ChangeDescriber, ChangeDescription, ChangeEffect, FieldChange, FieldChangeKind, aligned,
    compare_fields, in_ranges, visible, without_secrets,
};
pub use command::{Command, EncodedCommand, EncodingError, PositionalReadError, PositionalWriteError, VersionedRow};
pub use configuration::{
    Configuration, ConfigurationCommand, ConfigurationItem, ConfigurationRejection, FileItem, ManualReview,
    OverwrittenChange, Reference, Stated, Users,
};
pub use contents::{
    BlobRecord, BlobTable, CarriedContent, ContentCommand, ContentRejection, Contents, EncryptedBlob, Holders, Holding,
    ObjectChange, StoredObject, ZONES_WANTED,
};
pub use correction::ClockDoubt;
pub use encryption::{
    CONVERSIONS_MAX, Ciphertext, Conversion, DATA_KEYS_MAX, DataKeyRow, Encryption, EncryptionChange,
    EncryptionCommand, EncryptionRejection, Erasure, ErasureChange, KeyUsage, NodeErasure, REENCRYPTED_EVENTS_MAX,
    Retirement,
};
pub use expectations::{
    CountedFile, Deadline, DeadlineChange, DeadlineCounts, DeadlineMail, DeadlinePlan, DeadlineRule, DeadlineState,
    DeadlineTimes, DeadlineWatch, Expectation, ExpectationCommand, ExpectationKey, ExpectationKind, ExpectationOwner,
    ExpectationRejection, Expectations, ExpectedFiles, WatchKey,
};
pub use failure_text::FailureText;
pub use file_archive::{ARCHIVE_DAYS_MAX, ArchiveSelection, ArchivedAs, ArchivedFile, FileArchive};
pub use files::{
    ArrivalNotes, ChangeProperties, CopyEntry, Entry, FileCommand, FileRecord, FileRejection, FileStored, FileTree,
    Files, Folder, FolderRecord, Lock, LockToken, Locks, MoveEntry, PutCondition, QuarantinedFile, Receiver,
    RenameBasis, Replaces, SharedFolder, StoreFile, TIME_MAX_MS, Usage, WayIn,
};
pub use flotilla_cipher::{BlobHash, BlobHasher, HashAlgorithm};
pub use formats::{Feature, Release};
pub use grants::{
    GivenCredential, Grant, GrantCommand, GrantEnd, GrantMailNote, GrantPurpose, GrantRejection, GrantStatus, Grants,
    GuestAction, Invitation, MailTopic, ProductMail, TestFile,
};
pub use guards::{
    GuardBudget, GuardCheck, GuardCommand, GuardMemory, GuardSeries, GuardedFile, Guards, MemoryUsage, NumberRange,
    SeriesKey,
};
pub use history::{
    As2Detail, As2Record, Backlog, CoverageStart, ErasureStage, HistoryCommand, HistoryTables, LossCause, LostRecords,
    NewSegment, Record, RecordErasure, Segment, SegmentChange, SegmentFinding, SegmentStep, StartCause, Stream,
    StreamTotals,
};
pub use holds::{Hold, HoldDecision, HoldRequest};
pub use ids::{
    As2DispatchId, AuditId, BlobId, EventId, GrantId, LaneId, NodeId, SessionId, Sha256, TransferId, UploadId, WorkerId,
};
pub use integrations::{
    Integration, IntegrationCommand, IntegrationRejection, Integrations, LoginTurn, OutageMail, OutageNews,
    Provisioned, ProvisionedKey, ProvisionedUser, Provisioning, SiteFailure, SiteNews, SiteOutage, SitePause,
    SiteSlots, SiteState, SlotRequest, SlotShare,
};
pub use invariants::Violation;
pub use legacy::{LegacyRunChange, SnapshotHead};
pub use limits::{CLOCK_TOLERANCE_MS, Limits, REST_MS};
pub use members::{
    AdmitMember, Cluster, HandOver, HandOverPhase, JoinToken, Leaving, Member, MemberCommand, MemberRejection,
    MemberRole, Members, NodeStarted, RESERVE_SILENCE_MS, ReserveAnswer, ReserveChange, ReserveReport, StoppedTm,
    ZoneName, ZoneNameError,
};
pub use migration::{Migration, MigrationCommand, MigrationRejection};
pub use named::NamedError;
pub use names::{
    AccountName, EventKey, ExpectationName, FilePath, GroupName, IntegrationName, KindName, KindPattern, LaneName,
    NameError, PathError,
};
pub use outcome::{Outcome, Publication, Rejection};
pub use parameters::{
    FormerCluster, Parameter, ParameterChange, ParameterChanges, ParameterCommand, ParameterRejection,
    ParameterVersion, Parameters, ROUND_IDS, RestorePoint, TemporaryNames,
};
pub use partners::{
    Account, AccountSettings, Accounts, DeclaredFolder, DirectoryRefusals, Flow, FolderDirection, FolderRights,
    FolderRule, NewAccount, OpenPartnerSession, PartnerCommand, PartnerFactor, PartnerFolder, PartnerGroup,
    PartnerRejection, PartnerSession, PartnerSessions, Partners, PutAccount, PutPartnerGroup, ReceiverError,
    ReceiverKey, Right, SshAccessChange, SshKey, StoredSetting, UnroutedFiles,
};
pub use partners::{Login, LoginKind, LoginOf};
pub use password::{DirectoryPerson, Password};
pub use payload::{Payload, PayloadFile, WeakPayload};
#[cfg(feature = "planted-bugs")]
pub use planted::PlantedBug;
pub use properties::Properties;
pub use protocol::Protocol;
pub use queue::{
    DataKeySource, DecisionRequest, DeliveryOrigin, EventAction, EventEnd, EventHeader, EventKind, EventOptions,
    EventRecord, EventState, EventTable, FileSubject, Journal, JournalEntry, JournalHeader, KeyedByEvent, Lane,
    LaneCounts, LaneTotals, Lease, NewEvent, Priority, Queue, QueueBounds, QueueCommand, QueueRejection,
    QueueStatistics, ReencryptedData, RememberedKey, ResolveAnswer, Room, SiteWait, Subject, WorkEnd, WorkItem,
    WorkResult,
};
pub use recovery::{
    Isolated, LATE_CHANGES_MAX, LateChange, LateChanges, LateDelivery, LateDeliveryState, LateItem, LateKey, LatePlan,
    LateRecord, LateRemark, LateTables, LateVerdict, NewHome, NewMainSite, OldNode, OldSiteState, Promotion,
    PromotionNotice, RecoveryCommand, RecoveryRejection, StageLateContents,
};
pub use reviews::{LoginMeans, LoginUse, ReviewCommand, Reviews};
pub use routes::{
    ActionKind, DESTINATIONS_MAX, Destination, Firing, NameRegex, NameRegexError, NamedValues, REMOVED_ROUTES_MAX,
    ROUTE_VERSIONS_MAX, Route, RouteCommand, RouteInUse, RouteInput, RouteRejection, RouteVersion, RouteVersionKey,
    Routes, SHARED_ROUTE_NAMES_MAX, SHARED_ROUTES_MAX, Schedule, ScheduleRun, Selector, SharedRoute, SharedRouteChange,
    Step, TimeWindow, Webhook,
};
pub use runs::{
    BranchProgress, ChangeRun, Conclusion, DELIVERIES_MAX, DOWNLOADS_MAX, Deliveries, DeliveryState, FetchedFile,
    FileFault, Inputs, Original, OriginalFate, PublishFile, PublishedFile, RUN_FILES_MAX, RemoteFate, RunChange,
    RunCommand, RunFailure, RunRejection, RunValues, Runs, SendFollowUp, SiteChange, StepProgress, TestSubject,
    WorkFile,
};
pub use sealed::Sealed;
pub use snapshot::{PlacePayload, SnapshotError};
pub use sparse::Sparse;
pub use state::State;
pub use step_report::{StepReport, StepResult};
pub use table::{RowSlot, Table};
pub use text::{matches_pattern, rounded_duration};
pub use tracking::{
    Activity, ActivityFile, ActivityKind, AlgorithmUse, DownloadedFile, FeedEntry, FeedFact, LinkDownload, LoginClient,
    SentFile, SshAlgorithm, Tracking, TrackingCommand, TransferChange,
};
pub use transfers::{
    DeliveryId, DeliveryStatus, KnownName, Month, MonthlyFigures, NameScope, NotDelivered, RESTORE_KIND, ReportStart,
    Transfer, TransferDelivery, TransferNotes, TransferRejection, TransferState, TransferStatus, Transfers,
    UndeliveredKind, Volume, deliveries_of,
};
pub use trust::{
    AcmeAnswer, AcmeCertificate, AcmeChallenge, AcmeChange, AcmeExternalAccount, AcmeFailure, AcmeIssue, AcmeSettings,
    Authority, CertificateRecord, Revocation, SecretRotation, SshHostKey, SshHostKeyChange, Trust, TrustCommand,
    TrustRejection,
};
pub use uploads::{
    AppendToUpload, JoinUploads, LENGTH_UNKNOWN, OpenUpload, PartialUpload, UPLOAD_PARTS_MAX, UploadCommand,
    UploadPart, UploadRejection, Uploads,
};

// The variants are exported too, so a use names its subject only once: `Rejection::Files(NoSuchFile { path })`. If a variant holds a
// struct of the same name, that name stands for both.
