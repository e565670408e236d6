//! The columns of the table: the ways (access methods), and the requests that each uses for an operation.

use flotilla_model::Protocol;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Way {
    Https,
    WebDav,
    Tus,
    Zip,
    Page,
    Events,
    Sftp,
    Ftps,
    /// Without TLS.
    Ftp,
    As2,
}

/// A partner's request, independent of the access method.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operation {
    /// Size or time of a file.
    Stat,
    /// SHA-256 of a file.
    Checksum,
    /// The headers of a download, which include the checksum.
    Headers,
    /// Makes a folder the current one, or checks that it exists.
    Enter,
    List,
    Read,
    ReadTree,
    Put,
    /// Uploads in parallel parts, and specifies the final path only at the end.
    PutInParts,
    Append,
    MakeFolder,
    Delete,
    DeleteEmptyFolder,
    DeleteTree,
    /// Moves to an unused name.
    Move,
    MoveOverFile,
    MoveOverFolder,
    /// Copies a file to an unused name or over another file.
    Copy,
    /// Copies with a folder as the source or the target.
    CopyTree,
    SetTime,
    /// Sets the time through a handle that is open for reading.
    SetTimeOfOpenFile,
    Lock,
    Publish,
    Follow,
}

impl Operation {
    /// Whether a successful response reveals a name, contents or a checksum.
    pub(super) fn reveals(self) -> bool {
        matches!(self, Self::Checksum | Self::Headers | Self::List | Self::Read | Self::ReadTree)
    }

    pub(super) fn changes_files(self) -> bool {
        !self.reveals() && !matches!(self, Self::Stat | Self::Enter | Self::Publish | Self::Follow)
    }

    pub(super) fn on(self, path: &str) -> Action {
        self.between(path, "")
    }

    pub(super) fn between(self, path: &str, target: &str) -> Action {
        Action { operation: self, path: path.to_owned(), target: target.to_owned() }
    }
}

/// An operation with its paths.
#[derive(Clone, Debug)]
pub(super) struct Action {
    pub(super) operation: Operation,
    pub(super) path: String,
    /// Empty, except for a move or a copy.
    pub(super) target: String,
}

impl Way {
    pub(super) fn all() -> Vec<Self> {
        for_every!(Protocol {
            Protocol::Https => [Self::Https, Self::Tus, Self::Zip, Self::Page, Self::Events],
            Protocol::Webdav => [Self::WebDav],
            Protocol::Sftp => [Self::Sftp],
            Protocol::Ftps => [Self::Ftps],
            Protocol::Ftp => [Self::Ftp],
            Protocol::As2 => [Self::As2],
            // The cluster itself fetches and publishes files; no partner logs in.
            Protocol::Fetch => [],
            Protocol::Publish => [],
            Protocol::PassOn => [],
            // An administrator does not act as the partner.
            Protocol::Admin => [],
            // A guest has no login. The tests of links cover its rules.
            Protocol::Link => [],
        })
    }

    /// The protocol that an account must be allowed to use.
    pub(super) fn protocol(self) -> Protocol {
        match self {
            Self::Https | Self::WebDav | Self::Tus | Self::Zip | Self::Page | Self::Events => Protocol::Https,
            Self::Sftp => Protocol::Sftp,
            Self::Ftps => Protocol::Ftps,
            Self::Ftp => Protocol::Ftp,
            Self::As2 => Protocol::As2,
        }
    }

    /// The requests for an operation, each of which is tried. Empty if the access method does not support the operation.
    pub(super) fn verbs(self, operation: Operation) -> &'static [&'static str] {
        use Operation::*;
        match (self, operation) {
            (Self::Https | Self::Page, Headers) => &["HEAD"],
            (Self::Https, List) => &["GET JSON", "GET HTML"],
            (Self::Https, Read) => &["GET", "GET range"],
            (Self::Https, Put) => &["PUT"],
            (Self::Https, Delete | DeleteTree) => &["DELETE"],
            (Self::WebDav, Stat | Checksum | Enter | List) => &["PROPFIND"],
            (Self::WebDav, MakeFolder) => &["MKCOL"],
            (Self::WebDav, Move | MoveOverFile | MoveOverFolder) => &["MOVE"],
            (Self::WebDav, Copy | CopyTree) => &["COPY"],
            (Self::WebDav, SetTime) => &["PROPPATCH"],
            (Self::WebDav, Lock) => &["LOCK"],
            (Self::Tus, Put) => &["tus PATCH", "tus POST"],
            (Self::Tus, PutInParts) => &["tus concatenation"],
            (Self::Zip, Read | ReadTree) => &["archive"],
            (Self::Page, Enter | List) => &["browse"],
            (Self::Page, Read) => &["GET"],
            (Self::Page, Put) => &["send"],
            (Self::Page, MakeFolder) => &["make-folder"],
            (Self::Page, Delete | DeleteTree) => &["delete"],
            (Self::Page, Move) => &["rename"],
            (Self::Events, Publish) => &["publish stream", "publish one"],
            (Self::Events, Follow) => &["follow"],
            (Self::Sftp, Stat | Enter) => &["STAT", "LSTAT"],
            (Self::Sftp, List) => &["OPENDIR"],
            (Self::Sftp, Read) => &["READ"],
            (Self::Sftp, Put | Append) => &["WRITE"],
            (Self::Sftp, MakeFolder) => &["MKDIR"],
            (Self::Sftp, Delete) => &["REMOVE"],
            (Self::Sftp, DeleteEmptyFolder) => &["RMDIR"],
            (Self::Sftp, Move) => &["RENAME"],
            (Self::Sftp, MoveOverFile) => &["posix-rename"],
            (Self::Sftp, Copy) => &["copy-data"],
            (Self::Sftp, SetTime) => &["SETSTAT"],
            (Self::Sftp, SetTimeOfOpenFile) => &["FSETSTAT"],
            (Self::Ftps | Self::Ftp, Stat) => &["SIZE", "MDTM", "MLST", "STAT", "RNFR"],
            (Self::Ftps | Self::Ftp, Enter) => &["CWD"],
            (Self::Ftps | Self::Ftp, List) => &["LIST", "NLST", "MLSD"],
            (Self::Ftps | Self::Ftp, Read) => &["RETR"],
            (Self::Ftps | Self::Ftp, Put) => &["STOR"],
            (Self::Ftps | Self::Ftp, Append) => &["APPE"],
            (Self::Ftps | Self::Ftp, MakeFolder) => &["MKD"],
            (Self::Ftps | Self::Ftp, Delete) => &["DELE"],
            (Self::Ftps | Self::Ftp, DeleteEmptyFolder) => &["RMD"],
            (Self::Ftps | Self::Ftp, Move | MoveOverFile) => &["RNTO"],
            (Self::Ftps | Self::Ftp, SetTime) => &["MFMT"],
            (Self::As2, Put) => &["message"],
            _ => &[],
        }
    }

    pub(super) fn offers(self, operation: Operation) -> bool {
        !self.verbs(operation).is_empty()
    }
}
