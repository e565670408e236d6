//! The pure core: the state of a Flotilla cluster, and the commands that change it.
//!
//! [`State::apply`] is deterministic: time, ids and randomness are part of the command. Every node applies the same commands
//! in the same order and ends with the same [`State::digest`]. There is no I/O, no clock and no async here.
//!
//! | file | subject |
//! |---|---|
//! | `command`, `outcome`, `apply` | commands, their results, and their effects |
//! | `state`, `table`, `ordered_map`, `interned`, `added`, `named`, `numbered`, `legacy`, `snapshot`, `formats`, `limits`, `invariants` | the state, its encoding and its rules |
//! | `member`, `zone`, `trust`, `acme` | members, their zones and their certificates |
//! | `reserve`, `hand_over` | reserve sites, and the planned switch to one |
//! | `former_cluster`, `restore_point`, `isolation`, `promotion` | a cluster that was restored from a backup, or promoted from a reserve |
//! | `late_files` | the changes of an old site that its promoted reserve lacks |
//! | `account`, `account_settings`, `folder_rights`, `partner_group`, `administrator`, `password`, `route`, `parameter`, `parameter_names`, `sealed`, `ssh`, `partner_session`, `integration`, `site_state`, `site_slots` | accounts, routes, parameters, and the company's systems |
//! | `shared_route`, `route_version` | routes for many accounts; the saved versions of routes |
//! | `login`, `access`, `request` | administrators' logins and requests |
//! | `login_policy` | expiry and history of passwords; the mandatory second factor |
//! | `file`, `folder`, `file_tree`, `shared_folder`, `lock`, `temporary_names`, `upload`, `attempt` | the namespace |
//! | `arrival`, `unrouted`, `undelivered` | how files get their names, and files that nothing delivers |
//! | `as2_inbox` | received AS2 messages and our receipts |
//! | `as2_outbox` | sent AS2 messages and the partners' receipts |
//! | `change` | the one description of a change |
//! | `erasure` | removing deleted contents from the disks |
//! | `contents`, `recount`, `data_key` | contents, their copies and their keys |
//! | `event`, `new_event`, `payload`, `lane`, `queue`, `deduplication`, `journal` | the event queue |
//! | `work`, `route_run`, `deliveries`, `work_area`, `action`, `selector` | steps and their runs |
//! | `transfer`, `transfer_status`, `file_names`, `activity`, `audit`, `audit_chain`, `audit_evidence`, `feed`, `report` | logs and monthly figures |
//! | `references` | the settings that name an account, a group or an integration |
//! | `file_fault`, `failure_text` | the failures that a partner may learn of; the message of a stored or sent failure |
//! | `manual` | changes by hand, which a configuration file must not undo |
//! | `approval` | changes that wait for a second administrator |
//! | `expectation` | expected files and their deadlines |
//! | `ids`, `names`, `mix`, `planted` | identifiers, validated names, hash mixing, planted bugs for the simulation |

mod access;
mod account;
mod account_settings;
mod acme;
mod action;
mod activity;
mod added;
mod administrator;
mod apply;
mod approval;
mod arrival;
mod as2_inbox;
mod as2_outbox;
mod attempt;
mod audit;
mod audit_chain;
mod audit_evidence;
mod change;
mod command;
mod contents;
mod data_key;
mod deduplication;
mod deliveries;
mod erasure;
mod event;
mod expectation;
mod failure_text;
mod feed;
mod file;
mod file_fault;
mod file_names;
mod file_tree;
mod folder;
mod folder_rights;
mod formats;
mod former_cluster;
mod hand_over;
mod ids;
mod integration;
mod interned;
mod invariants;
mod isolation;
mod journal;
mod lane;
mod late_files;
mod legacy;
mod limits;
mod lock;
mod login;
mod login_policy;
mod manual;
mod member;
mod mix;
mod named;
mod names;
mod new_event;
mod numbered;
mod ordered_map;
mod outcome;
mod parameter;
pub mod parameter_names;
mod partner_group;
mod partner_session;
mod password;
mod payload;
#[cfg(feature = "planted-bugs")]
mod planted;
mod promotion;
mod queue;
mod recount;
mod references;
mod report;
mod request;
mod reserve;
mod restore_point;
mod route;
mod route_run;
mod route_version;
mod sealed;
mod selector;
mod shared_folder;
mod shared_route;
mod site_slots;
mod site_state;
mod snapshot;
mod ssh;
mod state;
mod table;
mod temporary_names;
mod transfer;
mod transfer_status;
mod trust;
mod undelivered;
mod unrouted;
mod upload;
mod work;
mod work_area;
mod zone;

pub use access::AdministratorCertificate;
pub use access::ApiToken;
pub use access::Delegation;
pub use account::{Account, Accounts};
pub use account_settings::{AccountSettings, StoredSetting};
pub use acme::{
    AcmeAnswer, AcmeCertificate, AcmeChallenge, AcmeChange, AcmeExternalAccount, AcmeFailure, AcmeIssue, AcmeSettings,
};
pub use action::ActionKind;
pub use activity::{Activity, ActivityKind, DownloadedFile};
pub use added::Added;
pub use administrator::{Administrator, AdministratorRole};
pub use apply::{
    CLOCK_TOLERANCE_MS, Firing, NewHome, NewMainSite, ObjectChange, QuarantinedFile, REST_MS, RESTORE_KIND, Schedule,
    ScheduleRun, StoredObject, TestSubject, rounded_duration,
};
pub use approval::{
    ApprovalChange, ApprovalPolicy, ApprovalRefusal, ApprovalRequest, ApprovalStatus, Approvals, ChangeKind,
    Difference, EMERGENCY_CREDENTIAL, EmergencyChange, LOCAL_CREDENTIAL,
};
pub use arrival::{ArrivalNotes, Receiver, WayIn};
pub use as2_inbox::{As2Arrival, As2Message, As2Receipt, As2ReceiptDelivery, StoreAs2Message};
pub use as2_outbox::{
    As2Answer, As2Change, As2Dispatch, As2DispatchId, As2Envelope, As2Next, As2Result, As2Sealed, As2Wait,
};
pub use audit::{AuditId, AuditRecord, Origin};
pub use audit_chain::{ChainCheck, ChainError};
pub use audit_evidence::{AuditChange, AuditKey, AuditLowering, AuditShortening, AuditSignature, EarlyRemovals};
pub use change::{
    AffectedPartners, ChangeDescriber, ChangeDescription, ChangeEffect, FieldChange, FieldChangeKind, aligned,
    compare_fields, in_ranges, visible, without_secrets,
};
pub use command::{
    AddAdministratorCertificate, AdmitMember, AppendToUpload, ChangeProperties, ChangeRun, Command, CopyEntry,
    CreateApiToken, EncodedCommand, EncodingError, EventAction, FileStored, JoinUploads, MoveEntry, NewAccount,
    NodeStarted, OpenLoginSession, OpenPartnerSession, OpenUpload, ParameterChange, ParameterChanges, PublishFile,
    PutAccount, PutCondition, PutPartnerGroup, Replaces, ResolveAnswer, StoreFile, VersionedRow,
};
pub use contents::{CarriedContent, Contents, EncryptedBlob, Holding, ZONES_WANTED};
pub use data_key::{
    CONVERSIONS_MAX, Ciphertext, Conversion, DATA_KEYS_MAX, DataKeyRow, EncryptionChange, KeyUsage,
    REENCRYPTED_EVENTS_MAX, Retirement,
};
pub use deduplication::RememberedKey;
pub use deliveries::{DELIVERIES_MAX, Deliveries, DeliveryState};
pub use erasure::{Erasure, ErasureChange, NodeErasure};
pub use event::{
    DataKeySource, EventHeader, EventKind, EventOptions, EventRecord, EventState, EventTable, FileSubject,
    KeyedByEvent, Lease, ReencryptedData, Subject,
};
pub use expectation::{
    CountedFile, Deadline, DeadlineChange, DeadlineCounts, DeadlineMail, DeadlinePlan, DeadlineRule, DeadlineState,
    DeadlineTimes, DeadlineWatch, Expectation, ExpectationKey, ExpectationKind, ExpectationOwner, ExpectedFiles,
    WatchKey,
};
pub use failure_text::FailureText;
pub use feed::{FeedEntry, FeedFact, SentFile, TransferChange};
pub use file::{BlobRecord, FileRecord, Properties, TIME_MAX_MS, Usage};
pub use file_fault::FileFault;
pub use file_names::{DeliveryId, KnownName, NameScope};
pub use file_tree::FileTree;
pub use folder::{Entry, Folder, FolderRecord};
pub use folder_rights::{FolderRights, Right};
pub use formats::{Feature, Release};
pub use former_cluster::{FormerCluster, ROUND_IDS};
pub use hand_over::{HandOver, HandOverPhase, ReserveAnswer};
pub use ids::{BlobId, EventId, LaneId, NodeId, SessionId, Sha256, TransferId, WorkerId};
pub use integration::{DirectoryRefusals, Integration};
pub use invariants::Violation;
pub use isolation::Isolated;
pub use journal::{EventEnd, Journal, JournalEntry, JournalHeader};
pub use lane::{Lane, LaneCounts, LaneTotals, Priority};
pub use late_files::{
    LATE_CHANGES_MAX, LateChange, LateChanges, LateDelivery, LateDeliveryState, LateItem, LateKey, LatePlan,
    LateRecord, LateRemark, LateTables, LateVerdict, OldSiteState, StageLateContents,
};
pub use legacy::LegacyRunChange;
pub use legacy::SnapshotHead;
pub use limits::Limits;
pub use lock::{Lock, LockToken, Locks};
pub use login::{FactorProof, FailedLogins, LoginFailures, LoginSession, LoginSessionId, SecondFactor};
pub use login_policy::{PasswordExpiry, PasswordRecord};
pub use manual::{ConfigurationItem, FileItem, ManualReview, OverwrittenChange, Stated};
pub use member::{Authority, Cluster, JoinToken, Leaving, Member, MemberRole};
pub use named::NamedError;
pub use names::{
    AccountName, EventKey, ExpectationName, FilePath, GroupName, IntegrationName, KindName, KindPattern, LaneName,
    NameError, PathError,
};
pub use new_event::NewEvent;
pub use outcome::{Outcome, Publication, Rejection};
pub use parameter::{Parameter, ParameterVersion};
pub use partner_group::PartnerGroup;
pub use partner_session::{PartnerSession, PartnerSessions};
pub use password::{DirectoryPerson, Password};
pub use payload::{Payload, PayloadFile, WeakPayload};
#[cfg(feature = "planted-bugs")]
pub use planted::PlantedBug;
pub use promotion::{OldNode, Promotion, PromotionNotice};
pub use queue::{QueueBounds, QueueStatistics, Room};
pub use references::{Reference, RouteInUse, Users};
pub use report::{Month, MonthlyFigures, ReportStart, Volume};
pub use request::RememberedRequest;
pub use reserve::{RESERVE_SILENCE_MS, ReserveChange, ReserveReport};
pub use restore_point::RestorePoint;
pub use route::{Route, Step, Webhook};
pub use route_run::{
    DOWNLOADS_MAX, FetchedFile, Inputs, RUN_FILES_MAX, RemoteFate, RunChange, RunFailure, StepProgress, WorkFile,
};
pub use route_version::{REMOVED_ROUTES_MAX, ROUTE_VERSIONS_MAX, RouteVersion, RouteVersionKey};
pub use sealed::Sealed;
pub use selector::{RouteInput, Selector, TimeWindow, matches_pattern};
pub use shared_folder::SharedFolder;
pub use shared_route::{SHARED_ROUTE_NAMES_MAX, SHARED_ROUTES_MAX, SharedRoute, SharedRouteChange};
pub use site_slots::{SiteSlots, SlotRequest, SlotShare};
pub use site_state::{LoginTurn, SiteFailure, SiteNews, SiteState};
pub use snapshot::{PlacePayload, SnapshotError};
pub use ssh::{PartnerFactor, SshAccessChange, SshHostKey, SshHostKeyChange, SshKey};
pub use state::State;
pub use table::Table;
pub use temporary_names::TemporaryNames;
pub use transfer::{Protocol, Transfer, TransferState};
pub use transfer_status::{TransferNotes, TransferStatus};
pub use trust::{CertificateRecord, Revocation, SecretRotation, StoppedTm};
pub use undelivered::{NotDelivered, UndeliveredKind};
pub use unrouted::UnroutedFiles;
pub use upload::{LENGTH_UNKNOWN, PartialUpload, UPLOAD_PARTS_MAX, UploadId, UploadPart};
pub use work::{StepReport, StepResult, WorkEnd, WorkItem, WorkResult};
pub use work_area::{Conclusion, Original, OriginalFate};
pub use zone::{ZoneName, ZoneNameError};
