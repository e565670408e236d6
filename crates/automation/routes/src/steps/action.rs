//! Steps that select, change and move files. Their doc comments serve as help text in the console, on the command line and in the manual.

use flotilla_config::{Size, TimeSpan};
use serde::{Deserialize, Serialize};
use utoipa::openapi::{RefOr, Schema};
use utoipa::{PartialSchema, ToSchema};

use crate::{AfterwardsStep, ConvertStep};

macro_rules! actions {
    ($($name:literal $variant:ident $settings:ident;)*) => {
        /// A step that works on files. In JSON it appears among a route's other steps, with its name as `type`.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(tag = "type")]
        pub enum Action {
            $(#[serde(rename = $name)] $variant($settings),)*
        }

        impl Action {
            pub const KINDS: &[&str] = &[$($name,)*];

            pub fn kind(&self) -> &'static str {
                match self {
                    $(Self::$variant(_) => $name,)*
                }
            }

            /// The schema for the settings of one step kind.
            pub fn schema(kind: &str) -> Option<RefOr<Schema>> {
                match kind {
                    $($name => Some($settings::schema()),)*
                    _ => None,
                }
            }
        }
    };
}

actions! {
    "when" When WhenStep;
    "schedule" Schedule ScheduleStep;
    "select" Select SelectStep;
    "wait-for" WaitFor WaitForStep;
    "scan" Scan ScanStep;
    "copy" Copy PlaceStep;
    "move" Move PlaceStep;
    "rename" Rename PlaceStep;
    "delete" Delete DeleteStep;
    "compress" Compress CompressStep;
    "decompress" Decompress DecompressStep;
    "convert" Convert ConvertStep;
    "encrypt" Encrypt EncryptStep;
    "decrypt" Decrypt DecryptStep;
    "sign" Sign SignStep;
    "verify" Verify VerifyStep;
    "send" Send SendStep;
    "fetch" Fetch FetchStep;
    "notify" Notify NotifyStep;
    "afterwards" Afterwards AfterwardsStep;
    "on-failure" OnFailure OnFailureStep;
}

/// As the first step: selects the files that take this route. All conditions must match.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct WhenStep {
    /// Files in this folder or below it.
    #[schema(format = "folder")]
    pub folder: Option<String>,
    /// Patterns with `*` and `?`. The file name must match at least one.
    #[schema(format = "pattern")]
    pub names: Vec<String>,
    /// Minimum size.
    pub min_size: Option<Size>,
    /// Maximum size.
    pub max_size: Option<Size>,
    /// Conditions `KEY=PATTERN`. Keys are `protocol`, `source` (address or site), and names of WebDAV properties.
    #[schema(format = "condition")]
    pub metadata: Vec<String>,
    /// Days of arrival, such as `mon-fri` or `sun`.
    pub days: Vec<String>,
    /// Time of arrival, such as `08:00-17:30`.
    pub hours: Option<String>,
    /// Time zone for days and hours, such as `Europe/Berlin`. Default: UTC.
    #[schema(format = "time-zone")]
    pub time_zone: Option<String>,
}

/// As the first step of a schedule: sets the times at which it runs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ScheduleStep {
    /// A cron expression, such as `30 6 * * mon-fri`.
    pub cron: Option<String>,
    /// An interval instead of a cron expression, such as `5m`.
    pub every: Option<TimeSpan>,
    /// Such as `Europe/Berlin`. Default: UTC.
    #[schema(format = "time-zone")]
    pub time_zone: Option<String>,
    /// A calendar of holidays on which the schedule does not run.
    pub calendar: Option<String>,
    /// How to handle missed runs: catch up `once`, run them `all`, or `skip` them. Default: once.
    #[schema(inline)]
    pub missed: Option<MissedRuns>,
    /// Run only when an operator starts it.
    pub paused: bool,
}

/// Selects files of the account for the following steps. If there are none, the steps up to the next select or fetch are skipped.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct SelectStep {
    /// Default: the top folder.
    #[schema(format = "folder-template")]
    pub folder: Option<String>,
    /// Patterns with `*` and `?`. Default: all files.
    #[schema(format = "pattern-template")]
    pub names: Vec<String>,
    /// Include subfolders.
    pub recursive: bool,
    /// Only files that arrived at least this long ago, such as `90d` or `3 months`.
    pub older_than: Option<TimeSpan>,
    /// Only files that a partner downloaded at least this long ago, such as `0s`.
    pub fetched_before: Option<TimeSpan>,
    /// Fail if there is no file.
    pub required: bool,
}

/// Waits until a trigger file or a set of files exists.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct WaitForStep {
    /// Required. Each pattern, such as `{stem}.done`, must match a file.
    #[schema(format = "pattern-template")]
    pub names: Vec<String>,
    /// Default: the folder of the file.
    #[schema(format = "folder-template")]
    pub folder: Option<String>,
    /// Counted from the start of the run. Default: 1d.
    pub timeout: Option<TimeSpan>,
    /// The following steps also process these files.
    pub include: bool,
}

/// Checks the files with a virus scanner. Infected files go to the quarantine.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ScanStep {
    /// Required. Name of the scanner.
    pub scanner: String,
}

/// Copies, moves or renames each file. A copy uses no additional disk space.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct PlaceStep {
    /// Default: the account that owns the file.
    pub account: Option<String>,
    /// Supports placeholders; `/` is the top folder. Default: the folder of the file.
    #[schema(format = "folder-template")]
    pub folder: Option<String>,
    /// Supports placeholders. Default: the name of the file.
    #[schema(format = "name-template")]
    pub name: Option<String>,
    /// Replace a file of the same name. Otherwise a number is added to the new file's name.
    pub replaces: bool,
}

/// Deletes the files.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DeleteStep {}

/// Compresses each file, or packs all of them into one ZIP archive.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct CompressStep {
    /// Default: zip.
    #[schema(inline)]
    pub format: Option<CompressionFormat>,
    /// Name of the result, with placeholders. Default: the name with an added extension.
    #[schema(format = "name-template")]
    pub name: Option<String>,
    /// Delete the original once the results are stored.
    pub deletes_original: bool,
}

/// Unpacks ZIP, gzip, bzip2 and zstd.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct DecompressStep {
    /// Supports placeholders. Default: the folder of the archive.
    #[schema(format = "folder-template")]
    pub folder: Option<String>,
    /// Default and maximum: 10000.
    pub max_files: Option<u32>,
    /// Maximum total size of the files in an archive. Default: 10GB.
    pub max_size: Option<Size>,
    /// Maximum ratio of unpacked size to archive size. Default: 1000.
    pub max_ratio: Option<u32>,
    /// The code page for ZIP entry names that are not UTF-8, such as 850 (Western Europe), 866 (Cyrillic) or 932 (Japanese). Default: 437.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub code_page: Option<u32>,
    /// Delete the original once the results are stored.
    pub deletes_original: bool,
}

/// Encrypts each file with OpenPGP.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct EncryptStep {
    /// Required. Names of the recipients' keys.
    pub to: Vec<String>,
    /// Name of one of your private keys.
    pub sign_with: Option<String>,
    /// Write ASCII instead of binary data.
    pub armor: bool,
    /// Name of the result, with placeholders. Default: the name with `.pgp` or `.asc`.
    #[schema(format = "name-template")]
    pub name: Option<String>,
    /// Delete the original once the results are stored.
    pub deletes_original: bool,
}

/// Decrypts each file with OpenPGP.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct DecryptStep {
    /// Required. Names of your private keys, one of which must match.
    pub keys: Vec<String>,
    /// Require a signature by one of these keys.
    pub signed_by: Vec<String>,
    /// Name of the result, with placeholders. Default: the name without `.pgp`, `.gpg` or `.asc`.
    #[schema(format = "name-template")]
    pub name: Option<String>,
    /// Accept messages that lack integrity protection (MDC), as old programs write them. Without `signed_by`, an altered message goes
    /// unnoticed.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub accepts_unprotected: bool,
    /// Write LF instead of CRLF if the sender has marked the contents as text, as GnuPG does on Linux.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub unix_line_ends: bool,
    /// Delete the original once the results are stored.
    pub deletes_original: bool,
}

/// Signs each file with OpenPGP.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct SignStep {
    /// Required. Name of one of your private keys.
    pub key: String,
    /// Write the signature to a separate file. The following steps process both files.
    pub detached: bool,
    /// Write ASCII instead of binary data.
    pub armor: bool,
    /// Delete the original once the results are stored.
    pub deletes_original: bool,
}

/// Checks the OpenPGP signature of each file, and unpacks a signed message.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct VerifyStep {
    /// Required. Names of the keys, one of which must have signed the file.
    pub signed_by: Vec<String>,
    /// Name of a detached signature in the same folder, such as `{name}.sig`.
    #[schema(format = "name-template")]
    pub signature: Option<String>,
    /// Write LF instead of CRLF if the sender has marked the contents as text, as GnuPG does on Linux.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub unix_line_ends: bool,
    /// Delete the original once the results are stored.
    pub deletes_original: bool,
}

/// Delivers each file to a site, or as a message to an AS2 partner.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct SendStep {
    /// Required. Name of the site or AS2 partner.
    pub site: String,
    /// Supports placeholders. Default: the site's own folder.
    #[schema(format = "site-folder-template")]
    pub folder: Option<String>,
    /// Supports placeholders. Default: the name of the file.
    #[schema(format = "name-template")]
    pub name: Option<String>,
    /// Replace a file of the same name. Otherwise the step fails.
    pub replaces: bool,
}

/// Fetches each new, complete file in a site's folder once. The files are routed like uploads. If there are none, the steps up to the next
/// select or fetch are skipped.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct FetchStep {
    /// Required. Name of the site.
    pub site: String,
    /// Supports placeholders. Default: the site's own folder.
    #[schema(format = "site-folder-template")]
    pub folder: Option<String>,
    /// Patterns with `*` and `?`. Default: all but temporary names.
    #[schema(format = "pattern-template")]
    pub names: Vec<String>,
    /// Include subfolders.
    pub recursive: bool,
    /// Destination folder in the account. Supports placeholders. Default: the top folder.
    #[schema(format = "folder-template")]
    pub into: Option<String>,
    /// A file counts as complete when it has not changed for this long. Default: 5s.
    pub stable_for: Option<TimeSpan>,
    /// Delete each file from the site once the cluster has stored it.
    pub deletes: bool,
    /// Move each file to this folder on the site instead of deleting it. Supports placeholders.
    #[schema(format = "site-folder-template")]
    pub move_to: Option<String>,
    /// Fetch a file only when its marker exists next to it, such as `{name}.done`, `{stem}.ok` or `READY`. Markers are not fetched, but are
    /// deleted or moved with their files.
    #[schema(format = "name-template")]
    pub marker: Option<String>,
    /// Fail if there is no new file.
    pub required: bool,
}

/// Sends an email.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct NotifyStep {
    /// Required. Name of the mail server.
    pub mail: String,
    /// Required. The recipients' addresses.
    #[schema(format = "mail-address")]
    pub to: Vec<String>,
    /// Supports placeholders. The default mentions the account but no file.
    #[schema(format = "text-template")]
    pub subject: Option<String>,
    /// Supports placeholders. The default lists the files, and the reason for any failure.
    #[schema(format = "text-template")]
    pub body: Option<String>,
    /// Whether the recipients are `partners` or `operators`. Partners learn only of faults in their files. Default: the accounts' contacts
    /// are partners.
    #[schema(inline)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub audience: Option<Audience>,
    /// The subject for partners, with placeholders. Default: `subject`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = "text-template")]
    pub partner_subject: Option<String>,
    /// The text for partners, with placeholders. Default: `body`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = "text-template")]
    pub partner_body: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Audience {
    Partners,
    Operators,
}

/// Ends the route. The steps below it run when a step above it has failed permanently.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct OnFailureStep {}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum MissedRuns {
    #[default]
    Once,
    All,
    Skip,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum CompressionFormat {
    #[default]
    Zip,
    Gzip,
    Zstd,
}
