//! Links to files, and file requests.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// A link to files, or a file request. Only its recipient knows its address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LinkView {
    pub id: u64,
    pub account: String,
    /// The recipient's mail address.
    pub to: String,
    /// An administrator, `partner LOGIN`, or `route of ACCOUNT`.
    pub made_by: String,
    /// `open`, `used`, `expired`, `revoked`, `cancelled`, or after a recovery `suspended` and `renewed`.
    pub status: String,
    /// The link is open or suspended, or its recipient may still be inside after the last use.
    pub can_be_revoked: bool,
    /// Why an open or suspended link, or one of its files, does not work now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<String>,
    pub created_at: Timestamp,
    /// When the mail server accepted the link.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mailed_at: Option<Timestamp>,
    /// The event that has failed to mail an open link.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed_mail_event: Option<u64>,
    pub expires_at: Timestamp,
    /// How often the recipient has entered with a code.
    pub uses: u32,
    pub uses_max: u32,
    pub note: String,
    /// Empty for a file request.
    pub files: Vec<LinkedFileView>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request: Option<FileRequestView>,
}

/// The version of a file that a link gives.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LinkedFileView {
    pub path: String,
    pub size_bytes: u64,
    pub sha256: String,
    pub transfer: u64,
    /// The number of complete downloads.
    pub downloads: u32,
}

/// The limits of a file request, and what it has received.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FileRequestView {
    /// The request's own subfolder.
    pub folder: String,
    pub files: u32,
    /// Those of `files` that have not passed their scan, among the account's last 5,000 transfers.
    #[serde(default)]
    pub files_rejected: u32,
    pub files_max: u32,
    pub size_bytes: u64,
    pub size_bytes_max: u64,
}

impl LinkView {
    /// The files or the folder, in a few words.
    pub fn subject(&self) -> String {
        match (&self.request, self.files.as_slice()) {
            (Some(request), _) => format!("request into /{}", request.folder),
            (None, [one]) => format!("/{}", one.path),
            (None, files) => format!("{} files", files.len()),
        }
    }

    /// The files that were downloaded or received, in a few words.
    pub fn result(&self) -> String {
        match &self.request {
            Some(request) if request.files_rejected > 0 => {
                format!("{} received, {} of them rejected", request.files, request.files_rejected)
            }
            Some(request) => format!("{} received", request.files),
            None => {
                let downloaded = self.files.iter().filter(|one| one.downloads > 0).count();
                format!("{downloaded} of {} downloaded", self.files.len())
            }
        }
    }
}

/// Body of `POST links`. Give either `files` or `request_into`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LinkRequest {
    pub account: String,
    /// The recipient's mail address, which gets the link and its codes.
    pub to: String,
    /// The paths of the files to give, at most 100.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<String>,
    /// Asks for files, which go into a new subfolder of this folder. `/` is the top folder.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request_into: Option<String>,
    /// For a file request: the number of files. Default: 20.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub files_max: Option<u32>,
    /// For a file request: the size of all files together. Default: `Links.maxUploadSize`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size_bytes_max: Option<u64>,
    /// Default: 7 days. At most `Links.maxLifetime`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lifetime_s: Option<u64>,
    /// How often the recipient can enter with a code. Default: 3.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uses_max: Option<u32>,
    /// Plain text that the recipient reads after the code.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub note: String,
    /// The language of the mails, such as `de`. Default: `PartnerPage.language`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub language: Option<String>,
}

/// Query of `GET links`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct LinkQuery {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<usize>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<u64>,
    /// Only the links of this account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<String>,
    /// Part of the recipient's address, ignoring case.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// Only the links that are still open.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub open: bool,
    /// Only the links that a recovery has suspended.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub suspended: bool,
}

/// Body of `POST links/operations/renew`. Give either `ids` or `all`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LinkRenewal {
    /// At most 200 suspended links. If one is refused, none is renewed.
    #[serde(default)]
    pub ids: Vec<u64>,
    /// The suspended links that have a file without a recorded download, up to 200 at a time.
    #[serde(default)]
    pub all: bool,
}

/// The result of a renewal.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RenewedLinks {
    /// The new links.
    pub renewed: Vec<LinkView>,
    /// With `all`: the number of links that still wait.
    pub remaining: u64,
    /// With `all`: the reasons for the first ten links that cannot be renewed now.
    pub refusals: Vec<String>,
}
