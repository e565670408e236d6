//! The protocols, which settings, routes, transfers and activity all name.

use serde::{Deserialize, Serialize};

/// How a file arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Protocol {
    Https,
    Webdav,
    Sftp,
    Ftps,
    /// Without TLS. Accounts must allow it explicitly.
    Ftp,
    /// The cluster fetched the file from a site.
    Fetch,
    As2,
    /// A `publish` step has given the file to the account, and has started its route.
    Publish,
    /// The recipient of a link or of a file request, who has no login.
    Link,
    /// An administrator has put the file into the account.
    Admin,
    /// A schedule with `passes_on` has fetched the file from the old server.
    #[serde(rename = "pass-on")]
    PassOn,
}

impl Protocol {
    /// Whether the sender has no login of the account. Such a file needs no route, and takes only one that asks for its protocol.
    pub fn is_of_visitor(self) -> bool {
        matches!(self, Self::Link | Self::Admin | Self::PassOn)
    }

    /// The user-facing name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Https => "https",
            Self::Webdav => "webdav",
            Self::Sftp => "sftp",
            Self::Ftps => "ftps",
            Self::Ftp => "ftp",
            Self::Fetch => "fetch",
            Self::As2 => "as2",
            Self::Publish => "publish",
            Self::Link => "link",
            Self::Admin => "admin",
            Self::PassOn => "pass-on",
        }
    }
}
