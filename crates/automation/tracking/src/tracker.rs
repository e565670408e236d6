//! One reader of the feed, with fail-over between its servers.

use std::error::Error;
use std::time::{Duration, Instant};

use flotilla_config::TrackingSettings;
use flotilla_model::State;
use serde_json::Value;
use tokio::sync::Mutex;
use zeroize::Zeroizing;

use crate::batch::{BATCH_MAX_ENTRIES, FeedBatch, FeedItem};
use crate::event::short_type;
use crate::postgres::{self, DatabaseSession};
use crate::settings::{ReaderAddress, ReaderKind, parse_all, selects};
use crate::{Cause, Feed, FeedError, Lineage, TrackingError, check_tracker, http, syslog};

/// For this long after a failure, a server is tried last.
const DEMOTION: Duration = Duration::from_secs(30);

/// Everything needed to reach a reader's servers.
pub(crate) struct ReaderAccess {
    pub(crate) cluster: String,
    pub(crate) secret: Zeroizing<String>,
    pub(crate) tls: rustls::ClientConfig,
    pub(crate) http: reqwest::Client,
    pub(crate) timeout: Duration,
}

struct ReaderServer {
    address: ReaderAddress,
    failed_at: Option<Instant>,
    session: Option<DatabaseSession>,
}

/// A receiver of CloudEvents, a syslog server or a database.
pub struct Tracker {
    access: ReaderAccess,
    types: Vec<String>,
    servers: Mutex<Vec<ReaderServer>>,
}

impl Tracker {
    /// `cluster` identifies the sequence of positions, so a feed that starts over needs a different name.
    pub fn new(
        cluster: String,
        urls: &[String],
        settings: TrackingSettings,
        secret: Zeroizing<String>,
        mut tls: rustls::ClientConfig,
    ) -> Result<Self, TrackingError> {
        check_tracker(urls, &settings).map_err(|(_, problem)| TrackingError::Settings(problem))?;
        let addresses = parse_all(urls)?;
        addresses.iter().try_for_each(|address| check_secret(address, &secret))?;
        tls.alpn_protocols.clear();
        let http = http::client(tls.clone()).map_err(|error| TrackingError::Settings(error.to_string()))?;
        let timeout = settings.timeout.map_or(Duration::from_secs(10), |timeout| timeout.duration());
        let servers = addresses.into_iter().map(|address| ReaderServer { address, failed_at: None, session: None });
        let access = ReaderAccess { cluster, secret, tls, http, timeout };
        Ok(Self { access, types: settings.types, servers: Mutex::new(servers.collect()) })
    }

    /// Whether this tracker names its records after the state's lineage, which changes when the cluster continues from copied disks.
    pub fn is_for(&self, state: &flotilla_model::State) -> bool {
        self.access.cluster == format!("{:032x}", flotilla_model::recovery::lineage(state))
    }

    /// Delivers one batch after `position` and returns the new position.
    ///
    /// A database uses its own position, so the result may be below `position`; it never exceeds the end of the view.
    /// Every wait has a deadline. Do not put a deadline on the whole call, since a back-fill is one long transaction.
    pub async fn advance(&self, position: u64, feed: &dyn Feed) -> Result<u64, TrackingError> {
        let mut servers = self.servers.lock().await;
        let mut ordered: Vec<_> = servers.iter_mut().collect();
        ordered.sort_by_cached_key(|server| server.failed_at.filter(|at| at.elapsed() < DEMOTION));
        let mut reasons = Vec::new();
        for server in ordered {
            match self.deliver(server, position, feed).await {
                Ok(position) => {
                    server.failed_at = None;
                    return Ok(position);
                }
                Err(cause) => match cause.downcast::<FeedError>() {
                    // The server is not at fault, and another one would fare no better.
                    Ok(error) => return Err(TrackingError::Feed(*error)),
                    Err(cause) => {
                        server.failed_at = Some(Instant::now());
                        reasons.push(describe(&server.address, &*cause));
                    }
                },
            }
        }
        Err(TrackingError::Unavailable(reasons.join("; ")))
    }

    /// Connects and logs in. Delivers no event and changes nothing.
    pub async fn test(&self, url: &str) -> Result<String, TrackingError> {
        let address = ReaderAddress::parse(url)?;
        check_secret(&address, &self.access.secret)?;
        let result = match address.kind {
            ReaderKind::Http => http::send(&self.access, &address, &[])
                .await
                .map(|()| "the receiver accepted an empty batch".to_owned()),
            ReaderKind::Syslog => syslog::send(&self.access, &address, &[])
                .await
                .map(|()| "the server accepted a TLS connection".to_owned()),
            ReaderKind::Postgres => postgres::test(&self.access, &address).await,
        };
        result.map_err(|cause| TrackingError::Unavailable(describe(&address, &*cause)))
    }

    async fn deliver(&self, server: &mut ReaderServer, position: u64, feed: &dyn Feed) -> Result<u64, Cause> {
        if server.address.kind == ReaderKind::Postgres {
            return postgres::advance(&self.access, &server.address, &mut server.session, feed).await;
        }
        let batch = feed.after(position, BATCH_MAX_ENTRIES).await?;
        let events = self.events(&batch, feed.state());
        match server.address.kind {
            _ if events.is_empty() => {}
            ReaderKind::Syslog => syslog::send(&self.access, &server.address, &events).await?,
            _ => http::send(&self.access, &server.address, &events).await?,
        }
        Ok(batch.end())
    }

    /// A gap passes every filter, since the types of its entries are unknown.
    fn events(&self, batch: &FeedBatch, state: &State) -> Vec<Value> {
        let lineage = Lineage::new(&self.access.cluster, state);
        let wanted = batch.items().iter().filter(|item| match item {
            FeedItem::Entry(_, entry) if !self.types.is_empty() => {
                self.types.iter().any(|pattern| selects(pattern, &short_type(entry)))
            }
            _ => true,
        });
        wanted.map(|item| item.event(&lineage, state.clock_ms())).collect()
    }
}

fn check_secret(address: &ReaderAddress, secret: &str) -> Result<(), TrackingError> {
    let problem = match address.url.scheme() {
        "http" if !secret.is_empty() => "a token is sent only over TLS; use https:// or remove the secret",
        "https" if secret.contains(char::is_control) => "the token contains a control character, such as a line break",
        _ => return Ok(()),
    };
    Err(TrackingError::Settings(problem.to_owned()))
}

/// Omits the path and query of the address, which may contain a key.
fn describe(address: &ReaderAddress, cause: &(dyn Error + 'static)) -> String {
    let causes: Vec<_> = std::iter::successors(Some(cause), |&cause| cause.source()).map(ToString::to_string).collect();
    let reason = causes.join(": ").chars().take(500).collect::<String>().replace(char::is_control, " ");
    format!("{}: {reason}", &address.url[..url::Position::AfterPort])
}
