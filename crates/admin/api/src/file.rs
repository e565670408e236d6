//! Files in accounts.

use flotilla_model::NodeId;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// A file in an account.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FileView {
    pub account: String,
    pub path: String,
    pub size_bytes: u64,
    pub sha256: String,
    pub modified_at: Timestamp,
    /// Nodes that have a copy.
    #[schema(value_type = Vec<u64>)]
    pub nodes: Vec<NodeId>,
    /// Whether a running node or an object store has a copy.
    pub is_available: bool,
    /// The file came from an import, so no route has taken it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_imported: bool,
    /// The transfer that brought the file, or the one from which a step made it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transfer: Option<u64>,
    /// Set for an unavailable file outside the folders. Its `sha256` is empty, and its time is that of its transfer, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub holder: Option<FileHolderView>,
}

/// The holder of an unavailable file outside the folders.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FileHolderView {
    /// The id for `DELETE files/unavailable/{id}`.
    pub id: String,
    /// `archive`, `link`, `quarantine`, `event`, `unfinished-upload`, `as2-message`, `history` or `late-file`.
    pub kind: String,
    /// The holder in words, such as `archived file 7`.
    pub description: String,
}

/// A page of files, sorted by account and path.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FileList {
    pub items: Vec<FileView>,
    /// Pass this as `cursor` to get the next page; absent on the last page. Earlier pages may be short or empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_cursor: Option<String>,
}

/// The filter for a list of files.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct FileQuery {
    /// Only files of this account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<String>,
    /// Only files whose path contains this text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub contains: Option<String>,
    /// Only files that have no copy on any running node. Those outside the folders follow, except for delegates.
    #[serde(default)]
    pub unavailable: bool,
    /// The number of rows per page, up to 1000. Default: 50.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<usize>,
    /// The `next_cursor` of the previous page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<String>,
}

/// The file to delete.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct FileName {
    pub account: String,
    pub path: String,
    /// Delete the file only if its contents have this SHA-256.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sha256: Option<String>,
}

/// A file or a folder of an account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, IntoParams, ToSchema)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct EntryName {
    pub account: String,
    pub path: String,
}

/// A move or a rename within an account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct EntryMove {
    pub account: String,
    pub from: String,
    pub to: String,
    /// Replaces a file that has the new name.
    #[serde(default)]
    pub replace: bool,
}

/// A file whose contents are the request's body.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct NewFileQuery {
    pub account: String,
    pub path: String,
    pub size_bytes: u64,
    /// The audit log records it, and an approval holds only for these contents.
    pub sha256: String,
    /// Replaces a file that has the name.
    #[serde(default)]
    pub replace: bool,
    /// Makes the checks and requests a needed approval, but stores nothing. The body is ignored.
    #[serde(default)]
    pub check_only: bool,
}

/// A file that was stored. After `check_only`, both fields are absent.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FileSaved {
    /// The checksum of the bytes that the node has stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sha256: Option<String>,
    /// Absent for an imported file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transfer: Option<u64>,
}
