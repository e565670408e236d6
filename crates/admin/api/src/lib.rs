//! The documents of the REST API, shared by the server and the client.
//!
//! Everything here is JSON below `/api/v2.0/`. Times are RFC 3339 in UTC. Requests are parsed strictly (an unknown field is
//! refused). Responses may gain fields, so clients must ignore unknown ones.
//!
//! | file | subject |
//! |---|---|
//! | `account`, `account_import`, `group`, `partner_access`, `partner_set_up`, `partner_login`, `rule_text`, `declared_folder`, `ssh`, `file` | partners and their files |
//! | `route`, `dry_run`, `automation`, `expectation`, `guard`, `counter`, `integration`, `integration_change`, `as2` | file processing |
//! | `shared_route`, `route_version` | routes for many accounts; the saved versions of routes |
//! | `grants` | invitations, password resets and other mailed links |
//! | `links` | links to files, and file requests |
//! | `migration`, `file_import`, `rehearsal` | the move from another server; the replay of records against a change |
//! | `file_archive` | the archive of received and sent files; resubmissions |
//! | `record_erasure` | the erasure of an account's records |
//! | `route_test` | the test of a route on a copy |
//! | `event`, `hold`, `queue`, `transaction_manager` | the event queue |
//! | `transfer`, `records`, `history_status`, `destination`, `activity`, `audit`, `audit_evidence`, `audit_signature`, `server_log`, `change` | logs and streams |
//! | `cluster`, `clock`, `servers`, `join`, `sync`, `backup`, `reserve`, `old_site`, `erasure`, `parameter`, `configuration` | members and settings |
//! | `connection` | connected partners |
//! | `administrator`, `session`, `api_token`, `approval` | administrators |
//! | `certificate`, `authority`, `acme`, `secret`, `encryption` | keys and trust |
//! | `status`, `summary`, `doctor`, `zones`, `statistics`, `report`, `review`, `history` | monitoring |
//! | `change_description`, `login_state`, `page`, `problem`, `schemas` | parts of many documents |
//! | `wording`, `sentences` | the words for states that people read; steps and changes in sentences |
//! | `transfer_columns` | exports as CSV |
//! | `nodes` | requests from one node to another |
//! | `join_token`, `sealing` | formats that the admin server and the rest of a node share |
//! | `account_settings` | the table of the settings of accounts and groups |

mod account;
mod account_import;
pub mod account_settings;
mod acme;
mod activity;
mod administrator;
mod api_token;
mod approval;
mod as2;
mod audit;
mod audit_evidence;
mod audit_signature;
mod authority;
mod automation;
mod backup;
mod certificate;
mod change;
mod change_description;
mod clock;
mod cluster;
mod configuration;
mod connection;
mod counter;
mod declared_folder;
mod destination;
mod doctor;
mod dry_run;
mod encryption;
mod erasure;
mod event;
mod expectation;
mod file;
mod file_archive;
mod file_import;
mod grants;
mod group;
mod guard;
mod history;
mod history_status;
mod hold;
mod integration;
mod integration_change;
mod join;
pub mod join_token;
mod links;
mod login_state;
mod migration;
pub mod nodes;
mod old_site;
mod page;
mod parameter;
mod partner_access;
mod partner_login;
mod partner_set_up;
mod problem;
mod queue;
mod record_erasure;
mod records;
mod rehearsal;
mod report;
mod reserve;
mod review;
mod route;
mod route_test;
mod route_version;
mod rule_text;
mod schemas;
mod sealing;
mod secret;
pub mod sentences;
mod server_log;
mod servers;
mod session;
mod shared_route;
mod ssh;
mod statistics;
mod status;
pub mod summary;
mod sync;
mod transaction_manager;
mod transfer;
pub mod transfer_columns;
pub mod wording;
mod zones;

// The parts of documents that lower crates define.
pub use flotilla_clock::{from_ms, from_us, to_ms, to_us};
pub use flotilla_model::NodeId;
pub use flotilla_routes::{
    ChecksumStep, CommandStep, Deletions, LogStep, PublishStep, RouteTest, RouteTestOutcome, StepChange, StepView,
    TestedFile, TestedFiles, TestedStep, TestedStepOutcome, WebhookStep,
};
pub use flotilla_settings::{
    ExpectationSettings, ExpectedMove, IntegrationProblem, Password, SecretChanges, SecretPart, Service, SiteHabits,
};
pub use flotilla_sheets::{As2CertificateView, Sheet, SheetLine, SheetSection};

pub use account::{AccountChange, AccountView, AccountsQuery, PartnerSessionView, SheetQuery, UploadView};
pub use account_import::{AccountImport, AccountToImport, ImportResult, ImportedAccount};
pub use acme::{
    ACME_PROFILE_MARK, AcmeCertificateRequest, AcmeCertificateView, AcmeChallengeName, AcmeExternalAccountRequest,
    AcmeFailureView, acme_directory_and_profile,
};
pub use activity::{ActivityQuery, ActivityView};
pub use administrator::{
    AdministratorCertificateRequest, AdministratorCertificateView, AdministratorChange, AdministratorView,
    SecondFactorConfirmation, SecondFactorEnrolment,
};
pub use api_token::{ApiTokenAnswer, ApiTokenRequest, ApiTokenView};
pub use approval::{
    ApprovalDetail, ApprovalExplanation, ApprovalRejection, ApprovalView, ApprovalsQuery, EMERGENCY_HEADER,
    FourEyesChange, FourEyesView, HeldChangeView, HeldValueView, REQUEST_REASON_HEADER,
};
pub use as2::NewAs2Identity;
pub use audit::{AuditError, AuditExportQuery, AuditQuery, AuditView};
pub use audit_evidence::{AuditKeyView, AuditLoweringView, AuditShorteningView, AuditStatus, EarlyRemovalsView};
pub use audit_signature::{
    AUDIT_KEY_CONTEXT, AuditSignatureError, AuditSignatureView, AuditSigningError, AuditStatement,
    audit_key_fingerprint, new_audit_key, sign_audit_log,
};
pub use authority::{AuthorityView, GenerateAuthority, ImportAuthorities, RemoveAuthorityQuery, RenewAuthority};
pub use automation::{FeedPage, FeedQuery, QuarantineView, ScheduleRunView, ScheduleView, SchedulesQuery};
pub use backup::{
    BackupContent, BackupContentsRequest, BackupPermission, BackupStateRequest, BackupStatus, DamagedBackup,
    VerifiedBackup,
};
pub use certificate::{
    CertificateQuery, CertificateView, ExportCertificate, ExportFormat, ExportedCertificate, GenerateCertificate,
    Hidden, ImportCertificate, ImportReply, RequestCertificate, RequestView, RevocationView, RevokeCertificate,
};
pub use change::{Change, ChangeKind, NodeStanding};
pub use change_description::{AffectedPartnersView, ChangeView, FieldChangeView};
pub use clock::{ClockConfirmation, ClockView};
pub use cluster::{
    ClusterNode, ClusterStatus, HandOverAnswer, HandOverRequest, LinkStatus, NodeRole, OlderNode, PrimaryView,
    PromotionView, UpgradeView, label,
};
pub use configuration::{
    ALL_ITEMS, ConfigurationExport, ConfigurationFile, ConfigurationReport, ConfigurationRequest, ExportQuery,
    ItemAction, ItemChange, KeyChange, ManualChangeView,
};
pub use connection::{ConnectionList, ConnectionQuery, ConnectionView};
pub use counter::CounterChange;
pub use declared_folder::DeclaredFolderView;
pub use destination::DestinationView;
pub use doctor::{Diagnosis, DoctorQuery, Finding, FindingLevel};
pub use dry_run::{DryRun, DryRunRequest, DryStep};
pub use encryption::{DataKeyState, DataKeyView, EncryptionView, StoredAmount};
pub use erasure::{ErasureRequest, ErasureView, KeptContents, NodeErasureView};
pub use event::{
    CHANGED_EVENTS_MAX, CauseView, EventQuery, EventSelection, EventView, EventsChanged, ReceiverReference,
    RefusedEvent, Resolution, ResolveManyRequest, ResolveRequest, RetryManyRequest,
};
pub use expectation::{
    CountedFileView, DeadlineResultView, DeadlineView, DeadlinesQuery, ExpectationOwnerQuery, ExpectationView,
    ExpectationsQuery,
};
pub use file::{
    EntryMove, EntryName, FileHolderView, FileList, FileName, FileQuery, FileSaved, FileView, NewFileQuery,
};
pub use file_archive::{
    ArchiveQuery, ArchiveRemovalQuery, ArchivedFileList, ArchivedFileView, EarlierDeliveryView, ResubmissionQuery,
    ResubmissionView, Resubmitted,
};
pub use file_import::{
    EntryProblem, ImportChanges, ImportListView, ImportRequest, ImportResultView, ImportTotals, ImportedFile,
    ImportedFolder, ImportedPaths, OldUserView, OpenImportView, RecalledFile, RecalledFiles, SiteCopy, SiteCopyRequest,
    SiteCopyResult, SourceFile, SourceListing, SourceQuery,
};
pub use flotilla_reports::{
    DeliveredFile, DeliveredFiles, EquationView, ExceptionView, RECONCILIATION_STYLE, ReconciliationGap,
    ReconciliationHtml, ReconciliationQuery, ReconciliationReport, ReconciliationVerdict, ReportForm, ReportPeriod,
    spreadsheet,
};
pub use grants::{GrantQuery, GrantView, InvitationRequest};
pub use group::{GroupChange, GroupView};
pub use guard::{GuardMemoryView, GuardSeriesChange, GuardSeriesQuery, GuardSeriesView, GuardsQuery};
pub use history::{History, HistoryQuery, MachineSample, NodeHistory, ProcessSample, SAMPLE_EVERY_MS, Sample};
pub use history_status::{HistoryProblem, HistoryStatus};
pub use hold::{
    DecideManyRequest, DecideRequest, EarlierFileView, HeldFileView, HeldFilesView, HoldDecisionView, HoldView,
    OpenPartView,
};
pub use integration::{
    IntegrationCheck, IntegrationRequest, IntegrationView, SiteAvailabilityView, SitePauseRequest, SiteProbe,
};
pub use integration_change::IntegrationPatch;
pub use join::{DiscoveryMessage, JoinAnswer, JoinMember, JoinRequest, JoinTokenAnswer, JoinTokenRequest};
pub use links::{FileRequestView, LinkQuery, LinkRenewal, LinkRequest, LinkView, LinkedFileView, RenewedLinks};
pub use login_state::{LoginSource, LoginState, SourceKind};
pub use migration::{MigrationQuery, PartnerMove, PasswordProgress};
pub use old_site::{
    LateChangesMade, LateChangesRequest, LateContents, LateFilesList, LateFilesPermission, LateFilesRequest,
    OldNodeView, OldSite, RefusedLateChange,
};
pub use page::{KeyedPage, Page};
pub use parameter::{
    BulkParameterChange, NodeParameterView, ParameterChange, ParameterQuery, ParameterVersionView, ParameterView,
    ParametersChange,
};
pub use partner_access::{AccessView, FolderRightsView, SharedFolderView};
pub use partner_login::{LastUseView, PartnerLoginChange, PartnerLoginView};
pub use partner_set_up::{PartnerSetUp, SetUpQuery, SetUpRequest};
pub use problem::Problem;
pub use queue::{EventStatistics, LaneChange, LaneQuery, LaneView, QueueStatus, RoomStatus};
pub use record_erasure::{RecordErasureQuery, RecordErasureRequest, RecordErasureView, SegmentRemovalQuery};
pub use records::{RecordGap, RecordGapCause, RecordPage};
pub use rehearsal::{FindingKind, RehearsalFinding, RehearsalQuery, RehearsalReport};
pub use report::{AccountReport, MonthlyReport, MonthlyReportQuery, ReportFigures, ReportNote};
pub use reserve::{ReserveStatus, ReserveView, RunningEvent, SiteHandOver, SiteHandOverPhase, SiteHandOverRequest};
pub use review::{AccessQuery, ExpiryQuery, ExpiryView, LoginReview};
pub use route::{RouteChange, RoutePatch, RouteQuery, RouteView, RoutesQuery};
pub use route_test::RouteTestRequest;
pub use route_version::{RouteVersionView, RouteVersionsQuery};
pub use rule_text::RuleTextError;
pub use sealing::{acme_context, second_factor_context};
pub use secret::{
    RootKeyAction, RootKeyChangeRequest, RotationFinish, RotationRequest, RotationView, SecretExport, SecretView,
};
pub use server_log::{LogLevel, LogLineView, LogSourceView, ServerLog, ServerLogQuery, ServerLogStreamQuery};
pub use servers::{
    LeavingView, ServerChanged, ServerInvitation, ServerInvited, ServerMove, ServerRemoval, ServerView, ServersImport,
    ServersPlan, ZoneChange, ZoneChanged,
};
pub use session::{CurrentSession, SessionRequest, SessionView};
pub use shared_route::{
    PartnerProblem, RouteReach, RouteSaved, SharedRouteRequest, SharedRouteView, SharedRoutesQuery,
};
pub use ssh::{PartnerFactorEnrolment, SshHostKeyRequest, SshHostKeyView, SshKeyView, SshKeysRequest};
pub use statistics::{EventCounts, Statistics, StatisticsQuery, StatisticsView, TransferStatistics};
pub use status::{
    ActorStatus, CertificateStatus, CertificateWarning, ConsensusStatus, FilesStatus, GatewayStatus, GmpStatus,
    NodeStatus, PassStatus, PortCertificate, ProcessStatus, ReadyFor, ReadyStatus, RebalancingStatus,
};
pub use sync::{DigestView, RepairRequest, Repaired, SyncStatus, SyncView, Verification};
pub use transaction_manager::{ManagerOperation, ManagerState, ManagerView};
pub use transfer::{
    As2MessageView, DeliveryView, NameView, PublishedTransferView, StepRunView, TransferExport, TransferQuery,
    TransferView,
};
pub use zones::{LossOutlook, Prediction, UploadOutlook, ZoneProblem, ZoneProblemKind, ZoneView, ZonesView};

use serde::{Deserialize, Deserializer, Serialize};
use utoipa::ToSchema;

/// The path prefix of all resources.
pub const BASE_PATH: &str = "/api/v2.0";
/// Content type of a merge patch (RFC 7396).
pub const MERGE_PATCH: &str = "application/merge-patch+json";
/// The header that carries the operating system user name for the audit log. It is sent with credentials from a node's folder.
pub const SYSTEM_USER_HEADER: &str = "x-flotilla-user";
/// The header that gives the log index at which a backup's state was captured.
pub const LOG_INDEX_HEADER: &str = "flotilla-log-index";

/// Distinguishes `null` from an absent field.
fn present<'de, T: Deserialize<'de>, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Option<T>>, D::Error> {
    Option::deserialize(deserializer).map(Some)
}

/// The response to a successful change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Done {
    /// After a new password: the owner's other credentials. Somebody with the old password may have added them. After an administrator
    /// was disabled or removed: the credentials that they have set for others.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub still_valid: Vec<String>,
    /// After an administrator was disabled, removed or demoted: the closed logins, and the commands that replace credentials.
    /// After a change of an account: its closed logins. After the end of an isolation: a warning if the original was not asked.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remedies: Vec<String>,
    /// After a release: the other deliveries of the same run that are still held, by their events.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub still_held: Vec<u64>,
    /// The row's version after the change, for `If-Match`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<u64>,
    /// The log index that a node must have applied for the change to be visible.
    pub log_index: u64,
}
