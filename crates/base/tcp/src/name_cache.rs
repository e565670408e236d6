//! Name lookups, and the last working address of each name.
//!
//! The system's resolver always starts with the first name server, waits 5 s for each server by default (resolv.conf(5)), and cannot be
//! interrupted. Each name therefore has at most one lookup at a time. The lookup continues if its caller gives up, and its result is kept
//! for the next caller.

use std::collections::HashMap;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use crate::race::Candidates;

/// Long enough for two unresponsive name servers to time out (10 s) before a working one is tried.
pub(crate) const LOOKUP_TIMEOUT: Duration = Duration::from_secs(20);
/// How long a lookup may take before previously known addresses are tried. A name server normally answers within milliseconds.
const LOOKUP_PATIENCE: Duration = Duration::from_millis(250);
/// The maximum number of remembered names. When the cache is full, the least recently used name is dropped. Nodes mainly dial their peers.
const NAMES_MAX: usize = 1024;

/// Why a name could not be resolved.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LookupError {
    /// The resolver's error message.
    #[error("{0}")]
    Refused(String),
    #[error("it has no address")]
    NoAddress,
    #[error("no name server answered within {0:?}")]
    Silence(Duration),
}

impl From<LookupError> for io::Error {
    fn from(error: LookupError) -> Self {
        let kind = match error {
            LookupError::Silence(_) => io::ErrorKind::TimedOut,
            LookupError::Refused(_) | LookupError::NoAddress => io::ErrorKind::NotFound,
        };
        Self::new(kind, format!("the name does not resolve: {error}"))
    }
}

pub(crate) type LookupResult = Result<Vec<IpAddr>, LookupError>;
pub(crate) type Lookup = Shared<BoxFuture<'static, LookupResult>>;
/// The system's resolver, or a fake in tests.
type Resolver = fn(String) -> BoxFuture<'static, io::Result<Vec<IpAddr>>>;

/// A cache of name lookups, shared by its clones.
#[derive(Clone)]
pub(crate) struct NameCache {
    resolver: Resolver,
    table: Arc<Mutex<HashMap<String, CachedName>>>,
    /// Signals a change of the last working addresses.
    changes: watch::Sender<()>,
}

struct CachedName {
    lookup: Option<Lookup>,
    /// The addresses from the last successful lookup.
    found: Vec<IpAddr>,
    /// The last working address.
    proven: Option<IpAddr>,
    used: Instant,
    /// Whether the lookup failure has already been logged.
    is_reported: bool,
}

impl Default for NameCache {
    fn default() -> Self {
        Self::with(|name| {
            async move { Ok(tokio::net::lookup_host((name, 0)).await?.map(|address| address.ip()).collect()) }.boxed()
        })
    }
}

impl NameCache {
    fn with(resolver: Resolver) -> Self {
        Self { resolver, table: Arc::default(), changes: watch::Sender::new(()) }
    }

    /// The addresses to dial now, and the pending lookup that may still yield more.
    pub(crate) async fn candidates(&self, name: &str) -> Result<(Candidates, Option<Lookup>), LookupError> {
        let mut lookup = self.look_up(name);
        let known = self.known(name);
        if known.addresses.is_empty() {
            let found = timeout(LOOKUP_TIMEOUT, lookup).await.map_err(|_| LookupError::Silence(LOOKUP_TIMEOUT))??;
            return Ok((Candidates { addresses: found, proven: None }, None));
        }
        match timeout(LOOKUP_PATIENCE, &mut lookup).await {
            Ok(Ok(found)) => {
                self.change(name, |entry| entry.is_reported = false);
                let proven = known.proven.filter(|address| found.contains(address));
                Ok((Candidates { addresses: found, proven }, None))
            }
            Ok(Err(error)) => {
                self.report(name, &error.to_string());
                Ok((known, None))
            }
            Err(_) => {
                self.report(name, "no name server answered in time");
                Ok((known, Some(lookup)))
            }
        }
    }

    /// Resolves a name with the system's resolver.
    pub(crate) async fn find(&self, name: &str) -> LookupResult {
        let found = timeout(LOOKUP_TIMEOUT, self.look_up(name)).await;
        found.map_err(|_| LookupError::Silence(LOOKUP_TIMEOUT))?
    }

    /// Records a working address for the name.
    pub(crate) fn prove(&self, name: &str, address: IpAddr) {
        if self.change(name, |entry| entry.proven.replace(address)) != Some(address) {
            self.changes.send_replace(());
        }
    }

    pub(crate) fn proven(&self) -> Vec<(String, IpAddr)> {
        self.table.lock().iter().filter_map(|(name, entry)| Some((name.clone(), entry.proven?))).collect()
    }

    pub(crate) fn changes(&self) -> watch::Receiver<()> {
        self.changes.subscribe()
    }

    fn known(&self, name: &str) -> Candidates {
        let table = self.table.lock();
        let Some(entry) = table.get(name) else { return Candidates::default() };
        let mut addresses = entry.found.clone();
        addresses.extend(entry.proven.filter(|address| !entry.found.contains(address)));
        Candidates { addresses, proven: entry.proven }
    }

    /// Returns the running lookup, or starts a new one.
    fn look_up(&self, name: &str) -> Lookup {
        self.change(name, |entry| entry.lookup.get_or_insert_with(|| self.start(name)).clone())
    }

    fn start(&self, name: &str) -> Lookup {
        let names = self.clone();
        let name = name.to_owned();
        // The task ends when the system's resolver returns, whether or not a caller is still waiting.
        let task = tokio::spawn(async move {
            let found = match (names.resolver)(name.clone()).await {
                Ok(addresses) if addresses.is_empty() => Err(LookupError::NoAddress),
                Ok(addresses) => Ok(addresses),
                Err(error) => Err(LookupError::Refused(error.to_string())),
            };
            names.change(&name, |entry| {
                entry.lookup = None;
                if let Ok(found) = &found {
                    entry.found.clone_from(found);
                    // Forget the working address if the host has moved.
                    entry.proven = entry.proven.filter(|address| found.contains(address));
                }
            });
            found
        });
        let ended = async { task.await.unwrap_or_else(|error| Err(LookupError::Refused(error.to_string()))) };
        ended.boxed().shared()
    }

    fn report(&self, name: &str, reason: &str) {
        self.change(name, |entry| {
            if !std::mem::replace(&mut entry.is_reported, true) {
                tracing::warn!(name, reason, "a name cannot be resolved; using its last known address");
            }
        });
    }

    fn change<T>(&self, name: &str, change: impl FnOnce(&mut CachedName) -> T) -> T {
        let mut table = self.table.lock();
        let now = Instant::now();
        if !table.contains_key(name) && table.len() >= NAMES_MAX {
            let unused = table.iter().min_by_key(|(_, entry)| entry.used).map(|(name, _)| name.clone());
            unused.and_then(|name| table.remove(&name));
        }
        let new = || CachedName { lookup: None, found: Vec::new(), proven: None, used: now, is_reported: false };
        let entry = table.entry(name.to_owned()).or_insert_with(new);
        entry.used = now;
        change(entry)
    }
}

#[cfg(test)]
mod tests;
