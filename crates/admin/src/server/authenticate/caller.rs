//! The identity of a request's caller, and the credential that proved it.

use std::fmt;

use flotilla_model::{
    AccountName, Administrator, AdministratorRole, FactorProof, LoginSessionId, NodeId, Sha256, State,
};

use super::certificate;
use crate::error::ApiError;
use crate::problems::Code;

/// How someone showed who they are.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Credential {
    Password,
    PasswordAndCode,
    PasswordAndRecoveryCode,
    /// A login at the company's provider.
    SignOn,
    /// The token in a node's data folder, which belongs to no administrator.
    LocalToken(FolderReader),
    /// An API token, by its name.
    ApiToken(AccountName),
    Session(LoginSessionId),
    /// A client certificate, by its SHA-256.
    Certificate(Sha256),
    /// A join token, by its id.
    JoinToken(String),
}

/// A caller who can read the data folder of a node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct FolderReader {
    /// Another member, if it is not this node's own folder.
    pub(crate) node: Option<NodeId>,
    /// The user of that host's system, as the command line names them.
    pub(crate) user: Option<String>,
}

impl FolderReader {
    /// The longest name that Linux's own tools give a user.
    const USER_LENGTH_MAX: usize = 32;

    /// A name is for people who read the audit log, and proves nothing: one that is no name is left out.
    pub(super) fn new(node: Option<NodeId>, user: Option<&str>) -> Self {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-' | b'@' | b'+');
        let is_name = |user: &&str| (1..=Self::USER_LENGTH_MAX).contains(&user.len()) && user.bytes().all(is_plain);
        Self { node, user: user.filter(is_name).map(str::to_owned) }
    }
}

/// As the audit log says it.
impl fmt::Display for Credential {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Password => formatter.write_str("password"),
            Self::PasswordAndCode => formatter.write_str("password and code"),
            Self::PasswordAndRecoveryCode => formatter.write_str("password and recovery code"),
            Self::SignOn => formatter.write_str("sign-on"),
            Self::LocalToken(FolderReader { node, user }) => {
                formatter.write_str("local token")?;
                node.iter().try_for_each(|node| write!(formatter, " of node {node}"))?;
                user.iter().try_for_each(|user| write!(formatter, ", user {user}"))
            }
            Self::ApiToken(name) => write!(formatter, "token {name}"),
            Self::Session(id) => write!(formatter, "session {id}"),
            Self::Certificate(fingerprint) => write!(formatter, "certificate {}", certificate::short(fingerprint)),
            Self::JoinToken(id) => write!(formatter, "join token {id}"),
        }
    }
}

/// Someone who may administer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Caller {
    pub(crate) name: String,
    /// Address from which the request comes.
    pub(crate) remote: String,
    pub(crate) role: AdministratorRole,
    pub(crate) credential: Credential,
    pub(crate) must_change_password: bool,
    /// The version of the administrator's row that the password was checked against.
    pub(super) row_version: Option<u64>,
}

impl Caller {
    /// A caller with access to the data folder of this node or of another member.
    pub(super) fn local(reader: FolderReader, remote: String) -> Self {
        Self {
            name: "local".to_owned(),
            remote,
            role: AdministratorRole::Administrator,
            credential: Credential::LocalToken(reader),
            must_change_password: false,
            row_version: None,
        }
    }

    pub(crate) fn with_password(row: &Administrator, proof: Option<FactorProof>, remote: String) -> Self {
        Self {
            name: row.name.to_string(),
            remote,
            role: row.role,
            credential: match proof {
                None => Credential::Password,
                Some(FactorProof::Code { .. }) => Credential::PasswordAndCode,
                Some(FactorProof::RecoveryCode { .. }) => Credential::PasswordAndRecoveryCode,
            },
            must_change_password: row.must_change_password,
            row_version: Some(row.version),
        }
    }

    pub(crate) fn signed_on(row: &Administrator, remote: String) -> Self {
        Self { credential: Credential::SignOn, ..Self::with_password(row, None, remote) }
    }

    /// A node that joins: its token speaks for it.
    pub(crate) fn joining(token: &str, remote: String) -> Self {
        Self {
            name: format!("join token {token}"),
            remote,
            role: AdministratorRole::Auditor,
            credential: Credential::JoinToken(token.to_owned()),
            must_change_password: false,
            row_version: None,
        }
    }

    /// For what is not one's own.
    pub(crate) fn require_auditor(&self) -> Result<(), ApiError> {
        self.require(AdministratorRole::Auditor)
    }

    /// For what depends on more than the role.
    pub(crate) fn require_administrator(&self) -> Result<(), ApiError> {
        self.require(AdministratorRole::Administrator)
    }

    /// For what a token or a certificate must not do, whatever its role: who has got hold of it would keep what it made when it is revoked.
    pub(crate) fn require_person(&self) -> Result<(), ApiError> {
        match &self.credential {
            Credential::ApiToken(name) => {
                let detail = format!("the API token {name} stands for a program, and this is for people");
                Err(ApiError::new(Code::Forbidden, detail).mend("log in with name and password"))
            }
            Credential::Certificate(fingerprint) => {
                let shown = certificate::short(fingerprint);
                let detail = format!("the certificate {shown} stands for a program, and this is for people");
                Err(ApiError::new(Code::Forbidden, detail).mend("log in with name and password"))
            }
            _ => Ok(()),
        }
    }

    /// Whether this is the administrator in person, or somebody with their session.
    pub(crate) fn is_in_person(&self, name: &AccountName) -> bool {
        let is_program = matches!(self.credential, Credential::ApiToken(_) | Credential::Certificate(_));
        !is_program && !self.is_local() && self.name == name.as_str()
    }

    /// Whether this is nobody in particular, but who can read a node's folder.
    pub(crate) fn is_local(&self) -> bool {
        matches!(self.credential, Credential::LocalToken(_))
    }

    /// Whether what this caller has shown would be good now: it was not taken back since.
    pub(crate) fn is_in_force(&self, state: &State, now_ms: u64) -> bool {
        if let Credential::LocalToken(reader) = &self.credential {
            return reader.node.is_none_or(|node| state.members.contains(&node));
        }
        let row = AccountName::parse(&self.name).ok().and_then(|name| state.administrators.get(&name));
        let Some(row) = row.filter(|row| row.is_enabled()) else { return false };
        match &self.credential {
            Credential::ApiToken(name) => {
                state.api_token(name).is_some_and(|token| token.owner == row.name && !token.has_expired(now_ms))
            }
            Credential::Certificate(fingerprint) => certificate::is_of(state, fingerprint, &row.name),
            Credential::Session(id) => state.login_sessions.get(id).is_some_and(|session| session.expires_ms > now_ms),
            // Any change to the row revokes access; a caller whose credentials are still valid reconnects.
            _ => Some(row.version) == self.row_version,
        }
    }

    pub(super) fn require(&self, least: AdministratorRole) -> Result<(), ApiError> {
        if self.role.includes(least) {
            return Ok(());
        }
        let detail = format!("{} has the role {}, which does not allow this", self.name, self.role.name());
        Err(ApiError::new(Code::Forbidden, detail).mend("ask an administrator"))
    }
}
