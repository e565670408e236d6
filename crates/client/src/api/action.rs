//! Steps that select, change and move files. Their comments are the help in the console, on the command line and in the manual.

use flotilla_config::{Size, TimeSpan};
use serde::{Deserialize, Serialize};
use utoipa::openapi::{RefOr, Schema};
use utoipa::{PartialSchema, ToSchema};

macro_rules! actions {
    ($($name:literal $variant:ident $settings:ident;)*) => {
        /// One of these steps. In JSON it stands among the others of a route, with its name as `type`.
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

            /// The settings of a kind.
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
    "encrypt" Encrypt EncryptStep;
    "decrypt" Decrypt DecryptStep;
    "sign" Sign SignStep;
    "verify" Verify VerifyStep;
    "send" Send SendStep;
    "fetch" Fetch FetchStep;
    "notify" Notify NotifyStep;
    "on-failure" OnFailure OnFailureStep;
}

/// As the first step: the files that take this route. All conditions must hold.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct WhenStep {
    /// Files in this folder or below it.
    pub folder: Option<String>,
    /// Patterns with `*` and `?`, one of which must match the name.
    pub names: Vec<String>,
    /// Smallest size.
    pub min_size: Option<Size>,
    /// Largest size.
    pub max_size: Option<Size>,
    /// Conditions `KEY=PATTERN`. Keys are `protocol`, `source` (address or site), and names of WebDAV properties.
    pub metadata: Vec<String>,
    /// Days of arrival, such as `mon-fri` or `sun`.
    pub days: Vec<String>,
    /// Time of arrival, such as `08:00-17:30`.
    pub hours: Option<String>,
    /// For days and hours, such as `Europe/Berlin`. Default: UTC.
    pub time_zone: Option<String>,
}

/// As the first step of a schedule: the times at which it runs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ScheduleStep {
    /// A cron expression, such as `30 6 * * mon-fri`.
    pub cron: Option<String>,
    /// An interval instead, such as `5m`.
    pub every: Option<TimeSpan>,
    /// Such as `Europe/Berlin`. Default: UTC.
    pub time_zone: Option<String>,
    /// A calendar of holidays on which it does not run.
    pub calendar: Option<String>,
    /// For runs that could not start in time: catch up `once`, run them `all`, or `skip` them. Default: once.
    #[schema(inline)]
    pub missed: Option<MissedRuns>,
    /// Run only when an operator asks for it.
    pub paused: bool,
}

/// Takes files of the account for the next steps. Without any, the steps up to the next select or fetch are skipped.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct SelectStep {
    /// Default: the top folder.
    pub folder: Option<String>,
    /// Patterns with `*` and `?`. Default: all files.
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

/// Waits until a trigger file or a set of files is there.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct WaitForStep {
    /// Required. A file must match each pattern, such as `{stem}.done`.
    pub names: Vec<String>,
    /// Default: the folder of the file.
    pub folder: Option<String>,
    /// Counted from the start of the run. Default: 1d.
    pub timeout: Option<TimeSpan>,
    /// The next steps work on these files too.
    pub include: bool,
}

/// Lets a virus scanner read the files. Infected ones go to the quarantine.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ScanStep {
    /// Required. Name of the scanner.
    pub scanner: String,
}

/// Copies, moves or renames each file. A copy takes no further space on the disks.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct PlaceStep {
    /// Default: the account that has the file.
    pub account: Option<String>,
    /// With placeholders; `/` is the top. Default: the folder of the file.
    pub folder: Option<String>,
    /// With placeholders. Default: the name of the file.
    pub name: Option<String>,
    /// Replace a file of the same name. Otherwise the new one gets a number.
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
    /// Name of the result, with placeholders. Default: the name with a further extension.
    pub name: Option<String>,
    /// Delete the original when the results appear.
    pub deletes_original: bool,
}

/// Unpacks ZIP, gzip, bzip2 and zstd.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct DecompressStep {
    /// With placeholders. Default: the folder of the archive.
    pub folder: Option<String>,
    /// Default and maximum: 10000.
    pub max_files: Option<u32>,
    /// Largest size of all files of an archive together. Default: 10GB.
    pub max_size: Option<Size>,
    /// How many times larger than the archive its files may be. Default: 1000.
    pub max_ratio: Option<u32>,
    /// For names in ZIP files that are not UTF-8, such as 850 (Western Europe), 866 (Cyrillic) or 932 (Japanese). Default: 437.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub code_page: Option<u32>,
    /// Delete the original when the results appear.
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
    pub name: Option<String>,
    /// Delete the original when the results appear.
    pub deletes_original: bool,
}

/// Decrypts each file with OpenPGP.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct DecryptStep {
    /// Required. Names of your private keys, one of which must fit.
    pub keys: Vec<String>,
    /// Require a signature by one of these keys.
    pub signed_by: Vec<String>,
    /// Name of the result, with placeholders. Default: the name without `.pgp`, `.gpg` or `.asc`.
    pub name: Option<String>,
    /// Accept messages of old programs that have no integrity protection (MDC). Without `signed_by`, an altered message is not noticed.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub accepts_unprotected: bool,
    /// Write LF instead of CRLF if the sender has marked the contents as text, as GnuPG does on Linux.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub unix_line_ends: bool,
    /// Delete the original when the results appear.
    pub deletes_original: bool,
}

/// Signs each file with OpenPGP.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct SignStep {
    /// Required. Name of one of your private keys.
    pub key: String,
    /// Write the signature to a file of its own. The next steps work on both files.
    pub detached: bool,
    /// Write ASCII instead of binary data.
    pub armor: bool,
    /// Delete the original when the results appear.
    pub deletes_original: bool,
}

/// Checks the OpenPGP signature of each file, and unpacks a signed message.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct VerifyStep {
    /// Required. Names of the keys, one of which must have signed.
    pub signed_by: Vec<String>,
    /// Name of a detached signature in the same folder, such as `{name}.sig`.
    pub signature: Option<String>,
    /// Write LF instead of CRLF if the sender has marked the contents as text, as GnuPG does on Linux.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub unix_line_ends: bool,
    /// Delete the original when the results appear.
    pub deletes_original: bool,
}

/// Delivers each file to a site.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct SendStep {
    /// Required. Name of the site.
    pub site: String,
    /// With placeholders. Default: the site's own folder.
    pub folder: Option<String>,
    /// With placeholders. Default: the name of the file.
    pub name: Option<String>,
    /// Replace a file of the same name. Otherwise the step fails.
    pub replaces: bool,
}

/// Fetches each new, complete file of a site's folder once. The files take the account's routes like uploads. Without any, the steps up to the next select or fetch are skipped.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct FetchStep {
    /// Required. Name of the site.
    pub site: String,
    /// With placeholders. Default: the site's own folder.
    pub folder: Option<String>,
    /// Patterns with `*` and `?`. Default: all but temporary names.
    pub names: Vec<String>,
    /// Include subfolders.
    pub recursive: bool,
    /// Folder of the account, with placeholders. Default: the top folder.
    pub into: Option<String>,
    /// A file is complete when it has not changed for so long. Default: 5s.
    pub stable_for: Option<TimeSpan>,
    /// Delete each file at the site when the cluster has it.
    pub deletes: bool,
    /// Move each file to this folder of the site instead, with placeholders.
    pub move_to: Option<String>,
    /// Fetch a file only when its marker lies beside it, such as `{name}.done`, `{stem}.ok` or `READY`. Markers are not fetched, but deleted or moved with their files.
    pub marker: Option<String>,
    /// Fail if there is no new file.
    pub required: bool,
}

/// Sends a mail.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct NotifyStep {
    /// Required. Name of the mail server.
    pub mail: String,
    /// Required. Addresses.
    pub to: Vec<String>,
    /// With placeholders. The default names the account and no file.
    pub subject: Option<String>,
    /// With placeholders. The default lists the files, and the reason of a failure.
    pub body: Option<String>,
}

/// Ends the route. The steps below it run when a step above it has failed for good.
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
