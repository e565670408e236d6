//! Resolves the addresses of nodes. The HTTP client has a single timeout for everything from the lookup to the TLS handshake, and an
//! unresponsive name server would use all of it. Addresses are therefore resolved beforehand with a separate timeout, and the client reads
//! them from here.

use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use flotilla_tcp::Dialler;
use parking_lot::Mutex;
use reqwest::Url;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};

/// A host is resolved again after this time. Working connections stay open, so lookups are rare.
const FOUND_FOR: Duration = Duration::from_secs(10);

pub(super) struct Finder {
    dialler: Dialler,
    /// The timeout for each address of a host.
    limit: Duration,
    found: Arc<Mutex<HashMap<String, CachedAddresses>>>,
}

struct CachedAddresses {
    at: Instant,
    addresses: Vec<IpAddr>,
}

impl Finder {
    pub(super) fn new(dialler: Dialler, limit: Duration) -> Self {
        Self { dialler, limit, found: Arc::default() }
    }

    /// Resolves the host of a URL, unless that was done recently.
    pub(super) async fn find(&self, url: &Url) -> io::Result<()> {
        let (Some(host), Some(port)) = (url.domain(), url.port_or_known_default()) else {
            // An IP address needs no lookup.
            return Ok(());
        };
        let is_fresh = |found: &CachedAddresses| found.at.elapsed() < FOUND_FOR;
        if self.found.lock().get(host).is_some_and(is_fresh) {
            return Ok(());
        }
        let addresses = self.dialler.locate(host, port, self.limit).await?;
        self.found.lock().insert(host.to_owned(), CachedAddresses { at: Instant::now(), addresses });
        Ok(())
    }
}

impl Resolve for Finder {
    fn resolve(&self, name: Name) -> Resolving {
        let found = self.found.lock().get(name.as_str()).map(|found| found.addresses.clone());
        Box::pin(async move {
            let addresses = found.ok_or("the host has not been resolved")?;
            // The client fills in the port from the URL.
            let addresses: Addrs = Box::new(addresses.into_iter().map(|address| SocketAddr::new(address, 0)));
            Ok(addresses)
        })
    }
}
