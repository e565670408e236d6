//! The names of the parameters that `apply` itself reads. The catalogue with types and ranges is in `flotilla-config`; `CreateCluster`
//! copies its defaults into the state.

pub const MAX_RETRY_COUNT: &str = "EventQueue.maxRetryCount";
/// In seconds.
pub const RETRY_DELAY: &str = "EventQueue.retryDelayInterval";
/// In seconds.
pub const INTERNAL_RETRY_DELAY: &str = "EventQueue.internalRetryDelayInterval";
pub const RETRY_BACKOFF: &str = "EventQueue.retryBackoffFactor";
/// In seconds.
pub const MAX_RETRY_DELAY: &str = "EventQueue.maxRetryDelayInterval";
pub const POISON_LIMIT: &str = "EventQueue.poisonLimit";
pub const MAX_EVENTS: &str = "EventQueue.maxEvents";
/// Bytes of application event data.
pub const MAX_BYTES: &str = "EventQueue.maxBytes";
/// Bytes of application event data that each node keeps in memory.
pub const MEMORY_BYTES: &str = "EventQueue.memoryBytes";
/// The number of events kept in the journal.
pub const MAX_HISTORY: &str = "EventQueue.maxHistory";
/// In seconds.
pub const DEDUPLICATION_WINDOW: &str = "EventQueue.deduplicationWindow";
pub const MAX_DEDUPLICATION_KEYS: &str = "EventQueue.maxDeduplicationKeys";
/// In seconds.
pub const LEASE_TIMEOUT: &str = "EventQueue.leaseTimeout";
pub const MAX_OPEN_UPLOADS: &str = "Files.maxOpenUploads";
/// The file limit for an account without a file quota.
pub const MAX_FILES: &str = "Files.maxPerAccount";
pub const REPLICAS: &str = "Files.replicas";
/// `refuse` rejects new contents while only one zone is running.
pub const ZONE_LOSS: &str = "Files.zoneLoss";
/// Set by a node for itself while its store cannot take new contents; the value is the reason. Not in the catalogue.
pub const STORE_FAULT: &str = "Files.storeFault";
/// The names under which clients upload files before renaming them.
pub const TEMPORARY_NAMES: &str = "Files.temporaryNames";
/// `ask` leaves doubts about files without a guard to a person.
pub const WHEN_IN_DOUBT: &str = "Delivery.whenInDoubt";
pub const MAX_TRANSFERS: &str = "TransferLog.maxRecords";
/// The id of the first event whose webhooks send their idempotency key in quotes. Earlier versions sent the bare key, and all attempts
/// for one event must send the same form. Set by the cluster itself; not in the catalogue.
pub const QUOTED_KEYS_FROM: &str = "Webhooks.quotedKeysFrom";
/// The clusters that this one was restored from. Not in the catalogue.
pub const FORMER_CLUSTERS: &str = "Cluster.formerClusters";
/// See [`crate::RestorePoint`]. Not in the catalogue.
pub const RESTORE_POINTS: &str = "Cluster.restorePoints";
/// See [`crate::recovery::RecoveryReport`]. Not in the catalogue.
pub const RECOVERY_REPORT: &str = "Cluster.recoveryReport";
/// The alias of a company's certificate that a recovery has left behind. Not in the catalogue.
pub const AWAITED_CERTIFICATE: &str = "Cluster.awaitedCertificate";
/// The latest period in which a former cluster may have delivered files. Not in the catalogue.
pub const LOST_PERIOD: &str = "Cluster.lostPeriod";
/// The `fetch` steps that have run since that period, and the files that they have left out. Not in the catalogue.
pub const RESUMED_FETCHES: &str = "Cluster.resumedFetches";
/// See [`crate::recovery::GuardsDoubt`]. Not in the catalogue.
pub const GUARDS_DOUBT: &str = "Guards.lostPeriod";
/// The wrong time by which the guards have forgotten files. Not in the catalogue.
pub const GUARDS_EARLY_EXPIRY: &str = "Guards.earlyExpiry";
/// Exists from an import until `guard trust`, because the guards cannot read encrypted imports. Not in the catalogue.
pub const GUARDS_UNREAD_IMPORTS: &str = "Guards.unreadImports";
/// The doubts that `guard trust` ends.
pub const GUARDS_DOUBTS: [&str; 3] = [GUARDS_DOUBT, GUARDS_EARLY_EXPIRY, GUARDS_UNREAD_IMPORTS];
/// The operator's `--counter-gap` at the last recovery. Not in the catalogue.
pub const COUNTER_GAP: &str = "Cluster.counterGap";
/// The term and the lineage of the last start from copied disks. Not in the catalogue.
pub const COPIED_DISKS: &str = "Cluster.copiedDisks";
/// See [`crate::PromotionNotice`]. Not in the catalogue.
pub const PROMOTIONS: &str = "Cluster.promotions";
/// See [`crate::OldNode`]. Not in the catalogue.
pub const OLD_NODES: &str = "Cluster.oldNodes";
/// See [`crate::recovery::Announcement`]. Not in the catalogue.
pub const ANNOUNCEMENTS: &str = "Cluster.announcements";
/// For each promotion that lacked contents, their number. Not in the catalogue.
pub const LOST_CONTENTS: &str = "Cluster.lostContents";
/// The log's time before it was last corrected. Not in the catalogue.
pub const CLOCK_CORRECTION: &str = "Cluster.clockCorrection";
/// Exists while the log's time is [in doubt](crate::ClockDoubt). Not in the catalogue.
pub const CLOCK_DOUBT: &str = "Cluster.clockDoubt";
/// The latest correction that has set the log's time forward. Not in the catalogue.
pub const CLOCK_ADVANCE: &str = "Cluster.clockAdvance";
/// The latest correction that has set the log's time back, until one sets it forward. Not in the catalogue.
pub const CLOCK_SETBACK: &str = "Cluster.clockSetback";
/// The corrections forward across the end of a month. Not in the catalogue.
pub const MISDATED_PERIODS: &str = "Cluster.misdatedPeriods";
/// The latest doubt about the time in which expected files may have been miscounted. Not in the catalogue.
pub const UNCERTAIN_DEADLINES: &str = "Cluster.uncertainDeadlines";
/// Exists while the cluster is [isolated](crate::Isolated). Not in the catalogue.
pub const ISOLATED: &str = "Cluster.isolated";
/// The lost periods that have ended after their recovery. Not in the catalogue.
pub const LATE_GAP_ENDS: &str = "Cluster.lateGapEnds";
/// The lost periods that had dates from a clock that was ahead. Not in the catalogue.
pub const CORRECTED_GAPS: &str = "Cluster.correctedGaps";
/// The members of the cluster of which this one was made as an isolated copy. Not in the catalogue.
pub const ORIGINAL_MEMBERS: &str = "Cluster.originalMembers";
/// The term in which the recovery was postponed after a start from copied disks, because the upgrade was not finished. Not in the catalogue.
pub const STOPPED_FOR_COPIES: &str = "Cluster.stoppedForCopies";
/// The time and the last records of those copies. Not in the catalogue.
pub const END_OF_COPIES: &str = "Cluster.endOfCopies";
/// The [last verified backup](crate::backups). Not in the catalogue.
pub const VERIFIED_BACKUP: &str = "Cluster.verifiedBackup";
/// The release whose formats the cluster uses, such as `0.2`; see [`crate::Release`]. Set when an upgrade is finished. Not in the
/// catalogue.
pub const FORMATS: &str = "Cluster.formats";
/// `disabled` limits the cluster to a single member.
pub const CLUSTER_MODE: &str = "Cluster.mode";
pub const MAX_ACTIVITY: &str = "Activity.maxRecords";
/// In seconds.
pub const HISTORY_RETENTION: &str = "History.retention";
/// In seconds.
pub const FEED_RETENTION: &str = "History.feedRetention";
pub const HISTORY_UNWRITTEN: &str = "History.maxUnwritten";
pub const MAX_REPORT_ROWS: &str = "Reports.maxRecords";
/// In seconds.
pub const ACTIVITY_RETENTION: &str = "Activity.retention";
pub const MAX_GUARD_ENTRIES: &str = "Guards.maxEntries";
pub const MAX_GUARD_ENTRIES_PER_ACCOUNT: &str = "Guards.maxEntriesPerAccount";
pub const MAX_AS2_IDS: &str = "As2.maxMessageIds";
pub const MAX_AS2_RECEIPTS: &str = "As2.maxReceipts";
/// In seconds.
pub const AS2_ID_RETENTION: &str = "As2.messageIdRetention";
pub const FEED_KEPT: &str = "Tracking.keptEntries";
pub const FEED_MAX: &str = "Tracking.maxEntries";
/// In seconds.
pub const QUARANTINE_RETENTION: &str = "Quarantine.retention";
pub const MAX_AUDIT_RECORDS: &str = "Audit.maxRecords";
pub const KEEP_PASSWORD_AUTHORS: &str = "Access.keepPasswordAuthors";
/// Whether a leaver's credentials close partners' logins, and end colleagues' tokens and certificates.
pub const REFUSE_LEAVER_CREDENTIALS: &str = "Access.refuseLeaverCredentials";
/// The partners and leavers for which an administrator has decided to keep partners' logins open.
pub const KEEP_LEAVER_CREDENTIALS: &str = "Access.keepLeaverCredentials";
/// Whether a SAML provider's certificate works only within its dates.
pub const REQUIRE_SAML_DATES: &str = "Access.requireSamlDates";
/// Whether a SAML login needs an id that is never reused.
pub const REQUIRE_STABLE_IDS: &str = "Access.requireStableIds";
/// The days for which a sign-on keeps a person's other credentials working.
pub const SIGN_ON_DAYS: &str = "Access.signOnDays";
/// The cluster sets this when [`SIGN_ON_DAYS`] is switched on.
pub const SIGN_ONS_REQUIRED_SINCE: &str = "Access.signOnsRequiredSince";
pub const AUDIT_WHEN_FULL: &str = "Audit.whenFull";
/// In seconds.
pub const AUDIT_RETENTION: &str = "Audit.retention";
/// In seconds.
pub const AUDIT_SIGNING_INTERVAL: &str = "Audit.signingInterval";
/// 0 disables lockouts.
pub const MAX_LOGIN_FAILURES: &str = "Access.maxLoginFailures";
/// In seconds.
pub const LOCKOUT_WINDOW: &str = "Access.lockoutWindow";
/// In seconds.
pub const LOCKOUT_DURATION: &str = "Access.lockoutDuration";
pub const REQUIRE_SECOND_FACTOR: &str = "Access.requireSecondFactor";
/// In seconds; 0 if passwords do not expire.
pub const ADMINISTRATOR_PASSWORD_AGE: &str = "Passwords.administratorMaxAge";
/// In seconds; 0 if passwords do not expire.
pub const PARTNER_PASSWORD_AGE: &str = "Passwords.partnerMaxAge";
pub const ADMINISTRATOR_MAIL: &str = "Access.administratorMail";
pub const PASSWORD_HISTORY: &str = "Passwords.history";
/// The time at which [`ADMINISTRATOR_PASSWORD_AGE`] was last changed from 0. Not in the catalogue.
pub const ADMINISTRATOR_PASSWORDS_EXPIRE_SINCE: &str = "Passwords.administratorExpirySince";
/// The time at which [`PARTNER_PASSWORD_AGE`] was last changed from 0. Not in the catalogue.
pub const PARTNER_PASSWORDS_EXPIRE_SINCE: &str = "Passwords.partnerExpirySince";
/// The mail integration for the cluster's own mail.
pub const MAIL_SERVER: &str = "Mail.server";
pub const MAIL_OPERATORS: &str = "Mail.operators";
pub const EXPIRY_MAIL_TO: &str = "Expiry.mailTo";
pub const MAILS_PER_RECIPIENT: &str = "Mail.maxPerRecipient";
pub const MAILS_PER_SENDER: &str = "Mail.maxPerSender";
pub const PUBLIC_URL: &str = "Gateway.publicUrl";
pub const PARTNER_RESET: &str = "Passwords.partnerReset";
pub const LINKS_ENABLED: &str = "Links.enabled";
/// In seconds.
pub const LINK_LIFETIME: &str = "Links.maxLifetime";
pub const LINK_UPLOAD_SIZE: &str = "Links.maxUploadSize";
/// 0 if unused logins of partners stay enabled.
pub const UNUSED_PARTNER_DAYS: &str = "Access.unusedPartnerDays";
/// 0 if unused administrators stay enabled.
pub const UNUSED_ADMINISTRATOR_DAYS: &str = "Access.unusedAdministratorDays";
pub const KEEP_UNUSED: &str = "Access.keepUnused";
