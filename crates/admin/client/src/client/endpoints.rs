//! The nodes that a client may use. Any node can serve any request, so if one does not respond, the next is tried.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use flotilla_tcp::Dialler;
use reqwest::{Request, Response, Url};

use super::ClientError;
use super::resolver::Finder;

/// The timeout for connecting to one address, including the TLS handshake. Name resolution has its own timeout.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// A change may have to wait for the cluster, but even an election takes far less time than this.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// The addresses of the nodes, and the timeout for each.
#[derive(Debug, Clone)]
pub struct Endpoints {
    urls: Vec<String>,
    name: Option<String>,
    dialler: Dialler,
    pub(super) user: Option<String>,
    pub(super) emergency: Option<String>,
    pub(super) request_reason: Option<String>,
    on_other: Option<fn(&str, &str)>,
    on_stale: Option<fn(&str, Option<u64>)>,
    pub(super) connect_timeout: Duration,
    pub(super) request_timeout: Duration,
}

impl Endpoints {
    /// Takes admin URLs in the order in which they are tried.
    pub fn new(urls: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        let urls = urls.into_iter().map(|url| url.as_ref().trim_end_matches('/').to_owned()).collect();
        Self {
            urls,
            name: None,
            dialler: Dialler::default(),
            user: None,
            emergency: None,
            request_reason: None,
            on_other: None,
            on_stale: None,
            connect_timeout: CONNECT_TIMEOUT,
            request_timeout: REQUEST_TIMEOUT,
        }
    }

    /// Sets the operating system user name for the audit log. It is sent with credentials from a node's folder.
    #[must_use]
    pub fn for_user(mut self, user: Option<String>) -> Self {
        self.user = user;
        self
    }

    /// Makes changes without approval, for this reason. A node accepts that only with its own local token, from its own host.
    #[must_use]
    pub fn in_emergency(mut self, reason: &str) -> Self {
        self.emergency = Some(reason.to_owned());
        self
    }

    /// Sets the reason that approvers read if a change has to wait.
    #[must_use]
    pub fn with_request_reason(mut self, reason: Option<String>) -> Self {
        self.request_reason = reason;
        self
    }

    /// Sets a callback that runs when a node other than the first responds. It receives both URLs, and is called once per node.
    #[must_use]
    pub fn telling(mut self, on_other: fn(&str, &str)) -> Self {
        self.on_other = Some(on_other);
        self
    }

    /// Sets a callback for the first of a series of stale responses. It receives the URL, and the data's age in seconds if that is known.
    #[must_use]
    pub fn on_stale(mut self, on_stale: fn(&str, Option<u64>)) -> Self {
        self.on_stale = Some(on_stale);
        self
    }

    /// Sets the label that errors show next to the URL, such as `profile prod`.
    #[must_use]
    pub fn named(mut self, name: &str) -> Self {
        self.name = Some(name.to_owned());
        self
    }

    /// Adds a node to be tried after the others. Returns whether it is new.
    pub fn add(&mut self, url: &str) -> bool {
        let url = url.trim_end_matches('/');
        let is_new = !self.urls.iter().any(|known| known == url);
        if is_new {
            self.urls.push(url.to_owned());
        }
        is_new
    }

    /// Sets a fallback address for a host, which is used while no name server responds.
    #[must_use]
    pub fn with_address(self, host: &str, address: IpAddr) -> Self {
        self.dialler.remember(host, address);
        self
    }

    /// Sets the request timeout, for callers that prefer retrying to waiting.
    #[must_use]
    pub fn with_patience(mut self, patience: Duration) -> Self {
        self.connect_timeout = CONNECT_TIMEOUT.min(patience);
        self.request_timeout = patience;
        self
    }
}

/// The node list, which remembers the node that responded last.
pub(super) struct Nodes {
    urls: Vec<String>,
    bases: Vec<Url>,
    name: Option<String>,
    on_other: Option<fn(&str, &str)>,
    on_stale: Option<fn(&str, Option<u64>)>,
    was_stale: AtomicBool,
    current: AtomicUsize,
    pub(super) finder: Arc<Finder>,
}

impl Nodes {
    pub(super) fn of(endpoints: &Endpoints) -> Result<Self, ClientError> {
        let wrong = |url: &str, reason: String| ClientError::Address { url: url.to_owned(), reason };
        let base = |url: &String| {
            let base = Url::parse(url).map_err(|error| wrong(url, error.to_string()))?;
            match base.scheme() {
                "https" => Ok(base),
                _ => Err(wrong(url, "it must begin with https://".to_owned())),
            }
        };
        let bases = endpoints.urls.iter().map(base).collect::<Result<Vec<_>, _>>()?;
        if bases.is_empty() {
            return Err(wrong("", "no node was specified".to_owned()));
        }
        let urls = endpoints.urls.clone();
        let name = endpoints.name.clone();
        let finder = Arc::new(Finder::new(endpoints.dialler.clone(), endpoints.connect_timeout));
        Ok(Self {
            urls,
            bases,
            name,
            on_other: endpoints.on_other,
            on_stale: endpoints.on_stale,
            was_stale: AtomicBool::new(false),
            current: AtomicUsize::new(0),
            finder,
        })
    }

    /// The URL of the node that responded last, or of the first node.
    pub(super) fn current(&self) -> &str {
        &self.urls[self.current.load(Ordering::Relaxed)]
    }

    /// The indexes of all nodes, starting with the one that responded last.
    pub(super) fn in_turn(&self) -> impl Iterator<Item = usize> + use<> {
        let first = self.current.load(Ordering::Relaxed);
        let count = self.urls.len();
        (0..count).map(move |step| (first + step) % count)
    }

    pub(super) fn answered(&self, index: usize) {
        let before = self.current.swap(index, Ordering::Relaxed);
        if let Some(tell) = self.on_other.filter(|_| index > 0 && index != before) {
            tell(&self.urls[0], &self.urls[index]);
        }
    }

    pub(super) fn was_stale(&self) -> bool {
        self.was_stale.load(Ordering::Relaxed)
    }

    pub(super) fn report_staleness(&self, index: usize, response: &Response) {
        let mark = response.headers().get("flotilla-stale");
        let was_stale = self.was_stale.swap(mark.is_some(), Ordering::Relaxed);
        if let Some((mark, report)) = mark.zip(self.on_stale).filter(|_| !was_stale) {
            report(&self.urls[index], mark.to_str().ok().and_then(|age_s| age_s.parse().ok()));
        }
    }

    /// The label of a node in error messages.
    pub(super) fn place(&self, index: usize) -> String {
        match &self.name {
            Some(name) => format!("{} ({name})", self.urls[index]),
            None => self.urls[index].clone(),
        }
    }

    /// The base URL from which all requests are built.
    pub(super) fn template(&self) -> &str {
        &self.urls[0]
    }

    /// Copies a request built from [`Nodes::template`] and addresses it to one node. Returns `None` if its body can be sent only once.
    pub(super) fn addressed(&self, request: &Request, index: usize) -> Option<Request> {
        let mut request = request.try_clone()?;
        let path = request.url().path();
        let path = path.strip_prefix(prefix(&self.bases[0])).unwrap_or(path);
        let mut url = self.bases[index].clone();
        url.set_path(&format!("{}{path}", prefix(&self.bases[index])));
        url.set_query(request.url().query());
        *request.url_mut() = url;
        Some(request)
    }
}

/// The base URL's path prefix, as used behind a proxy.
fn prefix(base: &Url) -> &str {
    base.path().trim_end_matches('/')
}

#[cfg(test)]
mod tests {
    use reqwest::Method;

    use super::*;

    fn nodes(urls: &[&str]) -> Nodes {
        Nodes::of(&Endpoints::new(urls)).unwrap()
    }

    #[test]
    fn a_request_is_readdressed_to_each_node_without_other_changes() {
        let nodes = nodes(&["https://a.example:8444/", "https://B.example:443", "https://c.example/flotilla/"]);
        let url = format!("{}/api/v2.0/routes/a%2Fb?kind=order%2E%2A", nodes.template());
        let request = Request::new(Method::GET, url.parse().unwrap());
        let urls: Vec<String> =
            (0..3).map(|index| nodes.addressed(&request, index).unwrap().url().to_string()).collect();
        let path = "api/v2.0/routes/a%2Fb?kind=order%2E%2A";
        let wanted = ["https://a.example:8444/", "https://b.example/", "https://c.example/flotilla/"];
        assert_eq!(urls, wanted.map(|base| format!("{base}{path}")));
    }

    #[test]
    fn the_node_that_responded_last_is_tried_first() {
        let nodes = nodes(&["https://a", "https://b", "https://c"]);
        assert_eq!(nodes.in_turn().collect::<Vec<_>>(), [0, 1, 2]);
        nodes.answered(2);
        assert_eq!(nodes.in_turn().collect::<Vec<_>>(), [2, 0, 1]);
        assert_eq!(nodes.current(), "https://c");
    }

    #[test]
    fn urls_are_validated_and_labelled_for_errors() {
        for wrong in [&[][..], &["ft1.example.org:8444"], &["http://ft1.example.org:8444"], &["https://"]] {
            assert!(matches!(Nodes::of(&Endpoints::new(wrong)), Err(ClientError::Address { .. })), "{wrong:?}");
        }
        let named = Nodes::of(&Endpoints::new(["https://a/"]).named("profile prod")).unwrap();
        assert_eq!(named.place(0), "https://a (profile prod)");
    }
}
