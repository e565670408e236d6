//! Imports of files from another server.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// The accounts to import into, and the place of their files.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ImportRequest {
    pub accounts: Vec<String>,
    /// Stands for the members of these groups.
    pub groups: Vec<String>,
    /// The folder with an account's files. It may contain `{account}`, `{login}` and `{partner.NAME}`.
    pub folder: String,
    /// The site that has the folder. Without one, the caller sends the files.
    pub site: Option<String>,
    /// The changes to approve, by account. While four eyes guards files, an import can make no others.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub lists: BTreeMap<String, ImportListView>,
}

/// Everything that an import may do in one account.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ImportListView {
    /// The SHA-256 of each file, by its path.
    pub files: BTreeMap<String, String>,
    /// Imported files to remove.
    pub remove: BTreeSet<String>,
    /// The folders that no file brings with it.
    pub folders: BTreeSet<String>,
}

/// An import that is open for the caller.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct OpenImportView {
    pub account: String,
    /// The folder, with its placeholders filled in.
    pub folder: String,
    /// The last import from the same folder.
    pub previous: Option<ImportResultView>,
    /// Whether the partner has logged in here, and so may have changed imported files.
    pub has_logged_in: bool,
    /// The account's folders that a schedule with `passes_on` fills. Importing their files would deliver them twice.
    pub passed_on: Vec<String>,
    /// For each of those folders, the patterns of the names that a schedule fetches from it. Absent in the response of a node of release 0.10.
    #[schema(value_type = Option<Object>)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub passed_on_names: Option<BTreeMap<String, Vec<String>>>,
    /// The patterns of the names that those schedules skip: temporary and excluded ones.
    #[serde(default)]
    pub skipped_names: Vec<String>,
    /// Whether the cluster has a record of files that imports have stored in the account.
    #[serde(default)]
    pub has_record: bool,
    /// Whether that record covers all earlier imports.
    #[serde(default)]
    pub is_fully_recorded: bool,
    /// The scanner for the account's uploads.
    pub scanner: Option<String>,
    /// Whether that scanner also checks imported files. Absent in the response of a node of release 0.10.
    #[serde(default)]
    pub is_scanned: bool,
    /// Present if the import is limited to approved changes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approved: Option<ImportListView>,
    /// Absent in the response of a node of release 0.10.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub old_user: Option<OldUserView>,
}

/// The partner's Unix user at the old server. An import leaves out the entries that this user may not read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct OldUserView {
    /// The name of the account, which stands in for an empty list.
    pub account: String,
    /// The user's name and number.
    pub names: Vec<String>,
    /// The names and numbers of the user's groups.
    pub groups: Vec<String>,
    /// The value of `Access.trustOldServers`.
    pub trusts_server: bool,
}

/// An import that has ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ImportResultView {
    pub site: Option<String>,
    pub folder: String,
    pub began_at: Timestamp,
    pub ended_at: Timestamp,
    #[serde(flatten)]
    pub totals: ImportTotals,
}

/// The figures of an import, as its client has counted them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ImportTotals {
    /// The files at the source.
    pub files: u64,
    pub bytes: u64,
    /// The entries that differ from the source, and were left for a person.
    pub missing: u64,
}

/// A file whose contents are the request's body.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct ImportedFile {
    pub path: String,
    pub size_bytes: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub modified_at: Option<Timestamp>,
    /// Makes the checks, and stores nothing. The body is ignored.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub check_only: bool,
}

/// A folder at the site of an import.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(default, deny_unknown_fields)]
pub struct SourceQuery {
    /// Relative to the import's folder.
    pub folder: String,
}

/// The entries of one folder at the site. Paths are relative to the import's folder.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SourceListing {
    pub files: Vec<SourceFile>,
    pub folders: Vec<String>,
    /// The entries that cannot be read.
    pub left_out: Vec<EntryProblem>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SourceFile {
    pub path: String,
    pub size_bytes: u64,
    pub modified_at: Option<Timestamp>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct EntryProblem {
    pub path: String,
    pub problem: String,
}

/// Up to 200 files for the node to copy from the site.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SiteCopyRequest {
    pub files: Vec<SiteCopy>,
    /// Reads the files for their SHA-256, and stores nothing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub check_only: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SiteCopy {
    /// Relative to the import's folder.
    pub from: String,
    /// The path in the account.
    pub path: String,
    pub modified_at: Option<Timestamp>,
}

/// The files that were not copied, by their path in the account. All others were.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SiteCopyResult {
    pub failed: Vec<EntryProblem>,
    /// With `check_only`, the SHA-256 of each other file.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub sha256: BTreeMap<String, String>,
}

/// Up to 200 changes, of which all are made or none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ImportChanges {
    /// Imported files that the source no longer has.
    pub remove: Vec<String>,
    /// Folders to create, or to give their time.
    pub folders: Vec<ImportedFolder>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ImportedFolder {
    pub path: String,
    pub modified_at: Option<Timestamp>,
}

/// Up to 200 paths in the account.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ImportedPaths {
    pub paths: Vec<String>,
}

/// The last file that an import has stored at each path. Paths without one are left out.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RecalledFiles {
    pub files: Vec<RecalledFile>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RecalledFile {
    pub path: String,
    pub sha256: String,
    /// The file's time at the source.
    pub modified_at: Option<Timestamp>,
}
