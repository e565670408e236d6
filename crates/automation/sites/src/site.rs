//! A site: logging in, reusing a connection, and the connection test.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use flotilla_config::{SiteSettings, Size, TimeSpan};
use flotilla_tcp::{Dialler, EdgeDialler};
use zeroize::Zeroizing;

use crate::Session;
use crate::access::{SiteUse, check_uses};
use crate::address::{SiteAddress, check_site};
use crate::error::{NO_PROGRESS, Result, SiteError};
use crate::ftps::FtpsQuirks;
use crate::http::Http;
use crate::kinds::SiteTransport;
use crate::pool::{ConnectionPool, Slot};
use crate::protocol::SiteLink;
use crate::s3::UnfinishedUploads;
use crate::secret_turns::SecretTurns;
use crate::throttle::Pacer;

/// The connections of each node to a site without `max_connections`.
pub const CONNECTIONS_DEFAULT: u32 = 4;
const TIMEOUT_DEFAULT: Duration = Duration::from_secs(30);

/// The connections of the whole cluster to a site, if they are limited.
///
/// z/OS lets one session at a time write to a generation group or a library, and a job pairs a trigger with the newest generation. So
/// the steps take turns at a site with data sets, unless it sets its own limit.
pub fn connections_limit(settings: &SiteSettings) -> Option<u32> {
    settings.max_connections.or(settings.data_sets.then_some(1))
}

/// Everything needed to reach a site.
pub struct SiteConfig {
    /// Alternative addresses for the same files, in the order in which they are tried.
    pub urls: Vec<String>,
    pub settings: SiteSettings,
    /// The password, the secret access key, or a bearer token for HTTPS without a user.
    pub secret: Zeroizing<String>,
    pub further_secrets: FurtherSecrets,
    /// The trusted CAs and the client certificate.
    pub tls: rustls::ClientConfig,
    /// The same, but limited to TLS 1.2, which some FTPS servers need.
    pub tls12: rustls::ClientConfig,
    /// The only folders that `file://` addresses may point into.
    pub local_roots: Vec<PathBuf>,
    /// Required for a site with the `edges` setting.
    pub edge_dialler: Option<Arc<dyn EdgeDialler>>,
}

/// A site's secrets other than its password. Missing ones are empty.
#[derive(Default)]
pub struct FurtherSecrets {
    /// SFTP: a key without a passphrase.
    pub private_key: Zeroizing<String>,
    pub proxy_password: Zeroizing<String>,
    /// S3: the token of temporary credentials.
    pub session_token: Zeroizing<String>,
    /// APIs: the value of `secret_header` beside another login.
    pub api_key: Zeroizing<String>,
}

/// The client of one site on one node, with the limits that its sessions share.
pub struct Site {
    context: Arc<SiteContext>,
    /// For callers that have no pool of their own, such as object stores.
    pool: Arc<ConnectionPool>,
}

pub(crate) struct SiteContext {
    pub config: SiteConfig,
    pub timeout: Duration,
    pub pacer: Pacer,
    pub dialler: Dialler,
    pub http: Http,
    pub tokens: Option<flotilla_http_client::oauth::TokenSource>,
    pub uploads: UnfinishedUploads,
    pub ftps: FtpsQuirks,
    pub login_turns: SecretTurns,
    /// See [`Site::overlap_unpooled_logins`].
    overlaps_logins: AtomicBool,
    /// A request to compute a checksum has cost a connection.
    pub breaks_at_checksums: AtomicBool,
    /// The server has been given the password. Some admit a user without asking for it.
    pub has_given_password: AtomicBool,
}

fn check(urls: &[String], settings: &SiteSettings) -> Result<()> {
    check_site(urls, settings).map_err(|(field, why)| SiteError::Invalid(format!("{field}: {why}")))
}

impl Site {
    /// Checks the configuration; no connection is made.
    pub fn new(config: SiteConfig) -> Result<Self> {
        let settings = &config.settings;
        check(&config.urls, settings)?;
        let timeout = settings.timeout.as_ref().map_or(TIMEOUT_DEFAULT, TimeSpan::duration);
        let connections = connections_limit(settings).unwrap_or(CONNECTIONS_DEFAULT) as usize;
        let context = SiteContext {
            timeout,
            pacer: Pacer::new(settings.max_rate.as_ref().map(Size::bytes)),
            dialler: Dialler::default(),
            http: Http::new(&config, timeout, connections)?,
            tokens: crate::oauth::tokens_of(&config, timeout),
            uploads: UnfinishedUploads::default(),
            ftps: FtpsQuirks::default(),
            login_turns: SecretTurns::default(),
            overlaps_logins: AtomicBool::default(),
            breaks_at_checksums: AtomicBool::default(),
            has_given_password: AtomicBool::default(),
            config,
        };
        Ok(Self { context: Arc::new(context), pool: ConnectionPool::new(connections, || ()) })
    }

    pub fn timeout(&self) -> Duration {
        self.context.timeout
    }

    /// A site that keeps no idle connections logs in for every step, so turns limit its throughput.
    pub fn overlap_unpooled_logins(&self, is_allowed: bool) {
        let is_unpooled =
            self.context.config.settings.idle_timeout.as_ref().is_some_and(|time| time.duration().is_zero());
        self.context.overlaps_logins.store(is_allowed && is_unpooled, Ordering::Relaxed);
    }

    /// Whether the site gets a password once for each connection, and such logins wait for each other.
    pub fn has_login_turns(&self) -> bool {
        let mut addresses = self.context.config.urls.iter().filter_map(|url| SiteAddress::parse(url).ok());
        addresses.any(|address| self.context.has_login_turns(&address))
    }

    /// The connections that each of these nodes may use to move contents. A quarter of the limit is left to downloads.
    pub fn background_connections(&self, nodes: usize) -> usize {
        let limit = connections_limit(&self.context.config.settings);
        let (limit, nodes) = limit.map_or((CONNECTIONS_DEFAULT, 1), |limit| (limit, nodes.max(1)));
        (limit as usize * 3 / 4 / nodes).max(1)
    }

    /// Waits for a free slot of this client's own pool, and connects.
    pub async fn connect(&self) -> Result<Session> {
        let mut slot = self.pool.slot().await;
        self.check_idle_connection(&mut slot).await;
        self.connect_in(slot).await
    }

    /// Returns whether the slot has a connection that works and has this client's settings. Any other connection is closed.
    pub async fn check_idle_connection(&self, slot: &mut Slot) -> bool {
        let idle = slot.connection.take().filter(|connection| Arc::ptr_eq(&connection.site, &self.context));
        let Some(connection) = idle else { return false };
        if !connection.responds().await {
            // The other idle connections have been unused for even longer.
            slot.pool.close_expired(0);
            return false;
        }
        slot.connection = Some(connection);
        true
    }

    /// Logs in, unless the slot has a connection, which the caller must have checked. The next address is tried after a retryable failure,
    /// never after a refusal.
    pub async fn connect_in(&self, mut slot: Slot) -> Result<Session> {
        if let Some(address) = slot.connection.as_ref().map(|connection| connection.address.clone()) {
            return Ok(Session::new(self.context.clone(), address, slot, true));
        }
        let mut urls = self.context.config.urls.iter().peekable();
        while let Some(url) = urls.next() {
            let address = Arc::new(SiteAddress::parse(url)?);
            let has_next = urls.peek().is_some();
            let attempt = async {
                let connection = slot.log_in(&self.context, &address).await?;
                // HTTP has no login: only a request shows whether an address works.
                if has_next {
                    connection.link.protocol().probe().await?;
                }
                Ok::<_, SiteError>(())
            };
            let Err(error) = attempt.await else { return Ok(Session::new(self.context.clone(), address, slot, false)) };
            slot.close_connection();
            if !has_next || !error.is_retryable() {
                return Err(error);
            }
        }
        Err(SiteError::Invalid("a site needs an address".into()))
    }

    /// Only logs in, and sends the password at most once. The next address is tried only if one cannot be reached.
    pub async fn try_login(&self) -> Result<()> {
        let mut result = Err(SiteError::Invalid("a site needs an address".into()));
        for url in &self.context.config.urls {
            let attempt = async {
                let link = self.context.open(&SiteAddress::parse(url)?).await?;
                let confirmed = link.protocol().confirm_login().await;
                link.protocol().close();
                confirmed?;
                let unasked = || SiteError::Invalid("the server admits this user without a password".into());
                self.context.has_given_password.load(Ordering::Relaxed).then_some(()).ok_or_else(unasked)
            };
            result = attempt.await.map_err(|error| match error {
                // A slow server is no reason to count a partner's password as wrong.
                SiteError::LoginRejected(why) if why.contains(NO_PROGRESS) => SiteError::Interrupted(why),
                other => other,
            });
            if !matches!(result, Err(SiteError::Unreachable(_))) {
                break;
            }
        }
        result
    }

    /// Like [`Self::test_in`], with a slot of this client's own pool.
    pub async fn test(&self, url: &str) -> Result<String> {
        let slot = self.pool.slot_within(self.context.timeout).await.ok_or_else(SiteError::no_free_connection)?;
        self.test_in(slot, url).await
    }

    /// Logs in at one address and checks the base folder, without changing anything. The connection is not kept.
    pub async fn test_in(&self, mut slot: Slot, url: &str) -> Result<String> {
        check(&[url.to_owned()], &self.context.config.settings)?;
        let address = Arc::new(SiteAddress::parse(url)?);
        let tested = slot.log_in(&self.context, &address).await?.link.protocol().probe().await;
        slot.close_connection();
        tested
    }

    /// Like [`Self::test_in`], and also checks these uses. The inner error concerns only a use: the login has worked.
    pub async fn test_for_uses(&self, mut slot: Slot, url: &str, uses: &[SiteUse]) -> Result<Result<String>> {
        let address = Arc::new(SiteAddress::parse(url)?);
        let link = slot.log_in(&self.context, &address).await?.link.clone();
        let tested = match link.protocol().probe().await {
            Ok(report) => match check_uses(link.protocol(), uses).await {
                Err(error) if error.concerns_site() => Err(error),
                checked => Ok(checked.map(|remarks| report + &remarks)),
            },
            Err(error) => Err(error),
        };
        drop(link);
        slot.close_connection();
        tested
    }

    /// The rest of the pause that a server of the site has asked for with `Retry-After`.
    pub fn asked_pause(&self) -> Option<Duration> {
        self.context.http.pause.remaining()
    }

    /// Like [`Self::asked_pause`], if the site has no other server.
    pub fn blocking_pause(&self) -> Option<Duration> {
        self.context.blocking_pause()
    }

    /// The HTTP client keeps connections for a few seconds, outside the pool. They must end before another node gets their slots.
    pub fn close_idle_http_connections(&self) {
        self.context.http.close_idle(&self.context.config);
    }
}

impl SiteContext {
    pub(crate) fn has_login_turns(&self, address: &SiteAddress) -> bool {
        !self.overlaps_logins.load(Ordering::Relaxed)
            && !self.config.secret.is_empty()
            && matches!(address.kind.transport, SiteTransport::Tcp { .. })
    }

    pub(crate) async fn open(self: &Arc<Self>, address: &SiteAddress) -> Result<SiteLink> {
        crate::proxy::check_login(self, address).await?;
        (address.kind.open)(self, address).await
    }

    pub(crate) fn blocking_pause(&self) -> Option<Duration> {
        self.http.pause.remaining().filter(|_| self.config.urls.len() == 1)
    }

    pub(crate) fn user(&self) -> &str {
        self.config.settings.user.as_deref().unwrap_or_default()
    }
}
