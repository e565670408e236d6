//! The client for one directory and its servers. It finds people and checks passwords.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use flotilla_config::{DirectoryKind, DirectoryServer, DirectorySettings};
use flotilla_integration_core::Check;
use flotilla_model::FailureText;
use flotilla_tcp::Dialler;
use futures::FutureExt;
use futures::future::BoxFuture;
use ldap3_proto::proto::{LdapFilter, LdapSearchResultEntry, LdapSearchScope};
use parking_lot::Mutex;
use rustls::ClientConfig;
use tokio::time::timeout;
use zeroize::Zeroizing;

use crate::connection::{Connection, ConnectionError, NO_SUCH_OBJECT};
use crate::groups::{groups_of, problem_of_group};
use crate::person::{Entry, Person, attributes};

/// The overall timeout for a login, however many servers are down.
const WHOLE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a server that did not respond stays at the end of the list.
const AVOIDED_FOR: Duration = Duration::from_secs(30);

/// Result codes that indicate a problem with the server rather than the request, so another server may succeed.
const BUSY: [i64; 3] = [51, 52, 80];
const INVALID_CREDENTIALS: i64 = 49;

/// An error that prevented the directory from returning a result.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DirectoryError {
    #[error("none of the directory's servers responded: {0}")]
    Unavailable(String),
    #[error("the directory refused the cluster's login as {dn}: {reason}")]
    NotLetIn { dn: String, reason: String },
    #[error("the directory refused a search: {0}")]
    Refused(String),
}

/// The person to find.
pub(crate) enum PersonQuery<'a> {
    Named(&'a str),
    /// By [`Person::id`].
    Identified(&'a str),
}

pub struct Directory {
    settings: DirectorySettings,
    servers: Vec<Server>,
    password: Zeroizing<String>,
    tls: Arc<ClientConfig>,
    dialler: Dialler,
}

struct Server {
    address: DirectoryServer,
    failed_at: Mutex<Option<Instant>>,
}

impl Directory {
    pub(crate) fn new(
        settings: DirectorySettings,
        servers: Vec<DirectoryServer>,
        password: Zeroizing<String>,
        tls: Arc<ClientConfig>,
        dialler: Dialler,
    ) -> Self {
        let servers = servers.into_iter().map(|address| Server { address, failed_at: Mutex::default() }).collect();
        Self { settings, servers, password, tls, dialler }
    }

    pub(crate) fn settings(&self) -> &DirectorySettings {
        &self.settings
    }

    fn name_attribute(&self) -> &str {
        let usual = match self.settings.kind {
            DirectoryKind::Ldap => "uid",
            DirectoryKind::ActiveDirectory => "sAMAccountName",
        };
        self.settings.name_attribute.as_deref().unwrap_or(usual)
    }

    fn key_attribute(&self) -> &str {
        self.settings.key_attribute.as_deref().unwrap_or("sshPublicKey")
    }

    /// Returns `None` if the directory has no matching person, or more than one.
    pub(crate) async fn find(&self, who: &PersonQuery<'_>) -> Result<Option<Person>, DirectoryError> {
        let ask = |server| {
            let asking = async move {
                let mut connection = self.enter(server).await?;
                self.person(&mut connection, who).await
            };
            asking.boxed()
        };
        self.with_server(ask).await
    }

    /// Whether this is the person's password.
    pub(crate) async fn check(&self, person: &Person, password: &str) -> Result<bool, DirectoryError> {
        let ask = |server| self.is_password_of(server, person, password).boxed();
        self.with_server(ask).await
    }

    async fn is_password_of(&self, server: &Server, person: &Person, password: &str) -> Result<bool, ConnectionError> {
        // Use a separate connection, because a connection has the rights of its last bind.
        let mut connection = Connection::open(&self.dialler, &server.address, Arc::clone(&self.tls)).await?;
        match connection.bind(&person.dn, password).await {
            Ok(()) => Ok(true),
            Err(ConnectionError::Refused { code, message }) if !BUSY.contains(&code) => {
                tracing::debug!(dn = person.dn, code, message, "the directory refused a password");
                Ok(false)
            }
            Err(error) => Err(error),
        }
    }

    /// Tries the servers in turn, leaving those that failed recently until last.
    async fn with_server<'a, T>(
        &'a self,
        ask: impl Fn(&'a Server) -> BoxFuture<'a, Result<T, ConnectionError>>,
    ) -> Result<T, DirectoryError> {
        let has_failed =
            |server: &&Server| server.failed_at.lock().is_some_and(|at: Instant| at.elapsed() < AVOIDED_FOR);
        let mut servers: Vec<&Server> = self.servers.iter().collect();
        servers.sort_by_key(has_failed);
        let mut reasons = Vec::new();
        let asking = async {
            for server in servers {
                match ask(server).await {
                    Ok(answer) => {
                        *server.failed_at.lock() = None;
                        return Ok(answer);
                    }
                    Err(ConnectionError::Refused { code: INVALID_CREDENTIALS, message }) => {
                        let dn = self.settings.bind_dn.clone();
                        return Err(DirectoryError::NotLetIn { dn, reason: message });
                    }
                    Err(error @ ConnectionError::Refused { code, .. }) if !BUSY.contains(&code) => {
                        return Err(DirectoryError::Refused(error.to_string()));
                    }
                    Err(error) => {
                        *server.failed_at.lock() = Some(Instant::now());
                        reasons.push(format!("{}: {error}", server.address));
                    }
                }
            }
            Err(DirectoryError::Unavailable(reasons.join("; ")))
        };
        let late = || DirectoryError::Unavailable(format!("no response within {WHOLE_TIMEOUT:?}"));
        timeout(WHOLE_TIMEOUT, asking).await.map_err(|_| late())?
    }

    /// Opens a connection that is bound as the cluster's own account.
    async fn enter(&self, server: &Server) -> Result<Connection, ConnectionError> {
        let mut connection = Connection::open(&self.dialler, &server.address, Arc::clone(&self.tls)).await?;
        connection.bind(&self.settings.bind_dn, &self.password).await?;
        Ok(connection)
    }

    async fn person(
        &self,
        connection: &mut Connection,
        who: &PersonQuery<'_>,
    ) -> Result<Option<Person>, ConnectionError> {
        let kind = self.settings.kind;
        let equals = |attribute: &str, value: &str| LdapFilter::Equality(attribute.to_owned(), value.to_owned());
        let guid_base;
        let (base, scope, filter) = match (who, kind) {
            (PersonQuery::Named(name), DirectoryKind::Ldap) => {
                (self.settings.base_dn.as_str(), LdapSearchScope::Subtree, equals(self.name_attribute(), name))
            }
            (PersonQuery::Named(name), DirectoryKind::ActiveDirectory) => {
                let named = [equals(self.name_attribute(), name), equals("userPrincipalName", name)];
                let is_person = equals("objectCategory", "person");
                let filter = LdapFilter::And(vec![is_person, LdapFilter::Or(named.to_vec())]);
                (self.settings.base_dn.as_str(), LdapSearchScope::Subtree, filter)
            }
            (PersonQuery::Identified(id), DirectoryKind::Ldap) => {
                (self.settings.base_dn.as_str(), LdapSearchScope::Subtree, equals("entryUUID", id))
            }
            (PersonQuery::Identified(id), DirectoryKind::ActiveDirectory) => {
                guid_base = format!("<GUID={id}>");
                (guid_base.as_str(), LdapSearchScope::Base, LdapFilter::Present("objectClass".to_owned()))
            }
        };
        let wanted = [&[self.name_attribute(), self.key_attribute()], attributes(kind)].concat();
        let found = match connection.search(base, scope, filter, &wanted).await {
            // A missing base is a fault of the settings, and must not make leavers of everybody.
            Err(ConnectionError::Refused { code: NO_SUCH_OBJECT, .. }) if base != self.settings.base_dn => {
                return Ok(None);
            }
            found => found?,
        };
        let [entry] = found.as_slice() else {
            if found.len() > 1 {
                tracing::warn!(count = found.len(), "several directory users have the same name");
            }
            return Ok(None);
        };
        let read = Entry(entry);
        let (Some(id), Some(name)) = (read.id(kind), read.text(self.name_attribute())) else {
            tracing::warn!(dn = entry.dn, "the directory does not return the id or the name of a person");
            return Ok(None);
        };
        let keys = read.values(self.key_attribute()).filter_map(|key| std::str::from_utf8(key).ok());
        Ok(Some(Person {
            dn: entry.dn.clone(),
            id,
            name: name.to_owned(),
            groups: groups_of(connection, &self.settings, &read).await?,
            public_keys: keys.map(|key| key.trim().to_owned()).collect(),
            refusal: read.refusal(kind),
        }))
    }

    /// Runs the requests of a login against each server, and reports mapped groups through which nobody can log in.
    pub async fn test(&self) -> Vec<Check> {
        let mut checks = self.test_servers().await;
        for (server, check) in self.servers.iter().zip(&mut checks) {
            let Ok(detail) = &check.result else { continue };
            let started = Instant::now();
            check.result = match timeout(WHOLE_TIMEOUT, self.own_groups(server)).await {
                Ok(Ok(count)) => Ok(format!("{detail}; a search for this account's groups found {count}")),
                Ok(Err(error)) => Err(format!("the search for groups failed: {error}").into()),
                Err(_) => Err(format!("the search for groups did not finish within {WHOLE_TIMEOUT:?}").into()),
            };
            check.took_ms += started.elapsed().as_millis() as u64;
        }
        let Some((server, _)) = self.servers.iter().zip(&checks).find(|(_, check)| check.result.is_ok()) else {
            return checks;
        };
        let started = Instant::now();
        let problems = match timeout(WHOLE_TIMEOUT, self.problems_of_groups(server)).await {
            Ok(Ok(problems)) => problems,
            Ok(Err(error)) => vec![format!("the mapped groups were not checked: {error}")],
            Err(_) => vec![format!("the mapped groups were not checked within {WHOLE_TIMEOUT:?}")],
        };
        let took_ms = started.elapsed().as_millis() as u64;
        let failed =
            |problem: String| Check { server: server.address.to_string(), took_ms, result: Err(problem.into()) };
        checks.extend(problems.into_iter().map(failed));
        checks
    }

    /// Counts the groups of the cluster's own account, using the same searches as a login.
    async fn own_groups(&self, server: &Server) -> Result<usize, ConnectionError> {
        let mut connection = self.enter(server).await?;
        let dn = &self.settings.bind_dn;
        let any = LdapFilter::Present("objectClass".to_owned());
        let own = match connection.search(dn, LdapSearchScope::Base, any, attributes(self.settings.kind)).await {
            // The root DN (manager) of an OpenLDAP server has no entry.
            Err(ConnectionError::Refused { .. }) => None,
            found => found?.pop(),
        };
        let own = own.unwrap_or_else(|| LdapSearchResultEntry { dn: dn.clone(), attributes: Vec::new() });
        Ok(groups_of(&mut connection, &self.settings, &Entry(&own)).await?.len())
    }

    async fn problems_of_groups(&self, server: &Server) -> Result<Vec<String>, ConnectionError> {
        let partners = self.settings.partners.iter().map(|mapping| mapping.members_of.as_str());
        let roles = self.settings.roles.iter().map(|mapping| mapping.members_of.as_str());
        let mut connection = self.enter(server).await?;
        let mut problems = Vec::new();
        for dn in partners.chain(roles).collect::<BTreeSet<_>>() {
            let problem = problem_of_group(&mut connection, &self.settings, dn).await?;
            problems.extend(problem.map(|problem| format!("the mapped group {dn} {problem}")));
        }
        Ok(problems)
    }

    pub(crate) async fn test_servers(&self) -> Vec<Check> {
        let mut checks = Vec::new();
        for server in &self.servers {
            let started = Instant::now();
            let asking = async {
                let mut connection = self.enter(server).await?;
                let base = self.settings.base_dn.as_str();
                connection
                    .search(base, LdapSearchScope::Base, LdapFilter::Present("objectClass".to_owned()), &["1.1"])
                    .await
            };
            let result = match timeout(WHOLE_TIMEOUT, asking).await {
                Ok(Ok(found)) if found.is_empty() => Err(format!("there is no {}", self.settings.base_dn).into()),
                Ok(Ok(_)) => Ok(format!("logged in as {}, found {}", self.settings.bind_dn, self.settings.base_dn)),
                Ok(Err(error)) => Err(FailureText::of(error)),
                Err(_) => Err(format!("no response within {WHOLE_TIMEOUT:?}").into()),
            };
            let took_ms = started.elapsed().as_millis() as u64;
            checks.push(Check { server: server.address.to_string(), took_ms, result });
        }
        checks
    }
}
