//! Site errors, and which of them are worth retrying.

pub(crate) type Result<T, E = SiteError> = std::result::Result<T, E>;

/// Ends the message about a file that is in use.
pub(crate) const IN_USE: &str = "; another program at the site may have the file open";

/// Ends the message about a server that cannot reach its files.
pub(crate) const STORAGE_FAILED: &str = "; the site's storage may be unavailable";

/// Ends the message about a login in which the connection ended after the password was sent.
pub(crate) const UNANSWERED: &str = "; either the connection broke, or the server has rejected the password";

/// Part of each message about a timeout.
pub(crate) const NO_PROGRESS: &str = "no progress for";

/// A failed operation on a site.
#[derive(Debug, Clone, thiserror::Error)]
pub enum SiteError {
    /// A setting, the secret or a path cannot be used.
    #[error("{0}")]
    Invalid(String),
    /// No request was sent.
    #[error("cannot connect to the site: {0}")]
    Unreachable(String),
    /// A request got no usable response, and may have been carried out.
    #[error("the exchange with the site was interrupted: {0}")]
    Interrupted(String),
    /// The site reported a possibly temporary failure, such as a full disk.
    #[error("{0}")]
    Failed(String),
    /// Like `Failed`, but while opening a file, so nothing was written.
    #[error("{0}")]
    NotOpened(String),
    /// All bytes of a file were written, but the close request got no response.
    #[error("the site did not confirm the end of the file: {0}")]
    NotClosed(String),
    /// The site or the proxy rejected the credentials. Retrying with them may lock the account.
    #[error("{0}")]
    LoginRejected(String),
    /// An identity or an operation was rejected.
    #[error("{0}")]
    Refused(String),
    #[error("{0:?} does not exist on the site; check the path")]
    Missing(String),
    #[error("{0:?} already exists on the site; {remedy}", remedy = Self::EXISTS_REMEDY)]
    Exists(String),
    #[error("{0:?} changed on the site while it was being read")]
    Changed(String),
    #[error("{0:?} on the site does not have the expected size or checksum")]
    Damaged(String),
    #[error(
        "the site reports {reported} bytes for {path:?}, but {sent} were sent; if it reports wrong sizes, set `skip_size`"
    )]
    WrongSize { path: String, reported: u64, sent: u64 },
    /// A complete temporary file is gone, so the partner may have it.
    #[error(
        "the temporary file {0:?} disappeared after it was written, so the partner may have taken it: ask them. \
         If the site collects or hides such files, set `skip_temporary_name`; if it hands each file out once, set `skip_checksum`"
    )]
    Vanished(String),
    /// The site failed partway through a file that the partner can see. The file's size proves nothing, since later blocks may have been
    /// written.
    #[error(
        "the site failed while the file was being written under its final name, so the partner may have part of it: {0}"
    )]
    Incomplete(String),
    /// The site may have the file, and no later look can show whether it has.
    #[error("{0}")]
    Unconfirmed(String),
    /// A download returned something other than the file, and must restart from the first byte.
    #[error("{0}")]
    Unexpected(String),
    /// An API has answered a download with 204.
    #[error("the server has nothing new")]
    NothingNew,
    #[error("cannot read the file to send: {0}")]
    Source(String),
}

impl SiteError {
    pub const EXISTS_REMEDY: &str = "choose another name or allow replacing";

    /// Whether a retry may succeed without an administrator's help.
    pub fn is_retryable(&self) -> bool {
        !matches!(
            self,
            Self::Invalid(_)
                | Self::LoginRejected(_)
                | Self::Refused(_)
                | Self::Missing(_)
                | Self::Exists(_)
                | Self::Vanished(_)
        )
    }

    /// Whether a login counts as rejected only because its connection ended without an answer.
    pub fn is_unanswered_login(&self) -> bool {
        matches!(self, Self::LoginRejected(why) if why.ends_with(UNANSWERED))
    }

    /// Whether other files and folders would fail in the same way.
    pub fn concerns_site(&self) -> bool {
        matches!(self, Self::Unreachable(_) | Self::LoginRejected(_))
    }

    /// Whether a comparison showed that the file is not the expected one.
    pub(crate) fn is_mismatch(&self) -> bool {
        matches!(self, Self::Damaged(_) | Self::WrongSize { .. } | Self::Changed(_))
    }

    /// Prevents a failure in the middle of a file from being mistaken for a refusal that wrote nothing.
    pub(crate) fn after_opening(self) -> Self {
        if self.is_retryable() { self } else { Self::Failed(self.to_string()) }
    }

    /// Whether the site has reported that the file is in use. No setting helps against that.
    pub(crate) fn is_in_use(&self) -> bool {
        matches!(self, Self::Failed(why) | Self::NotOpened(why) if why.ends_with(IN_USE))
    }

    /// Whether the site has named a reason that passes by itself.
    pub(crate) fn has_passing_reason(&self) -> bool {
        self.is_in_use() || matches!(self, Self::Failed(why) | Self::NotOpened(why) if why.ends_with(STORAGE_FAILED))
    }

    /// Whether the site has let its timeout pass.
    pub(crate) fn is_stall(&self) -> bool {
        matches!(self, Self::Interrupted(why) if why.contains(NO_PROGRESS))
    }

    /// Adds advice to a refusal.
    pub(crate) fn advising(self, advice: &str) -> Self {
        match self {
            passing if passing.has_passing_reason() => passing,
            Self::Refused(why) => Self::Refused(format!("{why}; {advice}")),
            Self::NotOpened(why) => Self::NotOpened(format!("{why}; {advice}")),
            other => other,
        }
    }

    pub fn no_free_connection() -> Self {
        Self::Failed("all connections are in use; try later or raise `max_connections`".into())
    }

    pub(crate) fn malformed(protocol: &str) -> Self {
        Self::Interrupted(format!("the response is not valid {protocol}; check the address"))
    }
}

/// A failed commit.
#[derive(Debug, thiserror::Error)]
pub enum CommitError {
    /// The partner has definitely not received the file.
    #[error(transparent)]
    NotDone(SiteError),
    /// The partner may have received the file, or a part of it.
    #[error("the outcome is unknown: {0}")]
    Unknown(SiteError),
}

/// Turns a missing file into `None`.
pub(crate) fn found<T>(result: Result<T>) -> Result<Option<T>> {
    match result {
        Err(SiteError::Missing(_)) => Ok(None),
        other => other.map(Some),
    }
}

/// Shortens a server's text to one line for a message.
pub(crate) fn printable(text: &str) -> String {
    text.chars().filter(|character| !character.is_control()).take(200).collect()
}
