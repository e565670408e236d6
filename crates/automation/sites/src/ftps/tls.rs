//! TLS for one login. Its data connections resume the control connection's session, which proves to the server that they have one client.
//!
//! rustls uses a TLS 1.3 ticket only once, and some servers issue none on data connections. When the tickets run out, the site changes to
//! TLS 1.2, whose sessions can be resumed any number of times.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use parking_lot::Mutex;
use rustls::client::{ClientSessionStore, Resumption, Tls12ClientSessionValue, Tls13ClientSessionValue};
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, InvalidMessage, NamedGroup};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use crate::error::{Result, SiteError, printable};
use crate::{login_failures, pinning};

/// The oldest ticket is dropped. Servers issue one or two at a time.
const TICKETS_MAX: usize = 8;
pub(super) const CLOSED: &str = "the server closed the connection";
const NOT_TLS: &str = "TLS failed: the server has answered without TLS; \
                       ask the partner about an error such as vsftpd's 500 OOPS for a missing or writable home folder";

#[derive(Clone)]
pub(super) struct LoginTls {
    connector: TlsConnector,
    name: ServerName<'static>,
    sessions: Arc<LoginSessions>,
}

impl LoginTls {
    /// With `pins`, only certificates with these fingerprints are accepted.
    pub(super) fn new(config: &ClientConfig, pins: Option<&[String]>, host: &str) -> Result<Self> {
        let name = ServerName::try_from(host.to_owned())
            .map_err(|_| SiteError::Invalid(format!("{host:?} is not a valid name of a server")))?;
        let mut config = config.clone();
        let sessions = Arc::new(LoginSessions::default());
        config.alpn_protocols.clear();
        if let Some(pins) = pins {
            pinning::pin(&mut config, pins);
        }
        config.resumption = Resumption::store(sessions.clone());
        Ok(Self { connector: TlsConnector::from(Arc::new(config)), name, sessions })
    }

    /// A ticket is spent only when the future is first polled.
    pub(super) async fn connect<S: AsyncRead + AsyncWrite + Unpin>(&self, socket: S) -> io::Result<TlsStream<S>> {
        self.connector.connect(self.name.clone(), socket).await
    }

    /// Whether the server issues tickets, but none is left for another data connection.
    pub(super) fn has_spent_tickets(&self) -> bool {
        let stored = self.sessions.0.lock();
        stored.has_had_tickets && stored.tickets.is_empty()
    }
}

pub(super) fn cause_of(error: &io::Error) -> Option<&rustls::Error> {
    error.get_ref()?.downcast_ref()
}

/// Explains a failure of the control connection. With TLS 1.3, a client certificate is refused only after the handshake.
pub(super) fn explain(error: &io::Error) -> SiteError {
    match cause_of(error) {
        Some(rustls::Error::General(why)) => SiteError::Refused(why.clone()),
        Some(rustls::Error::InvalidCertificate(why)) => {
            SiteError::Refused(format!("the server's certificate is not trusted ({why}); add its CA, or pin it"))
        }
        Some(rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType)) => {
            SiteError::Interrupted(NOT_TLS.into())
        }
        Some(cause) => login_failures::of_connection(cause)
            .unwrap_or_else(|| SiteError::Interrupted(format!("TLS failed: {}", printable(&cause.to_string())))),
        None if error.kind() == io::ErrorKind::UnexpectedEof => closed(),
        None => SiteError::Interrupted(error.to_string()),
    }
}

pub(super) fn closed() -> SiteError {
    SiteError::Interrupted(CLOSED.into())
}

/// A store that other logins share would offer their sessions, which the server refuses.
#[derive(Debug, Default)]
struct LoginSessions(Mutex<ResumableSessions>);

#[derive(Debug, Default)]
struct ResumableSessions {
    group: Option<NamedGroup>,
    /// The session of the control connection. Those of data connections do not replace it.
    tls12: Option<Tls12ClientSessionValue>,
    tickets: VecDeque<Tls13ClientSessionValue>,
    has_had_tickets: bool,
}

impl ClientSessionStore for LoginSessions {
    fn set_kx_hint(&self, _: ServerName<'static>, group: NamedGroup) {
        self.0.lock().group = Some(group);
    }

    fn kx_hint(&self, _: &ServerName<'_>) -> Option<NamedGroup> {
        self.0.lock().group
    }

    fn set_tls12_session(&self, _: ServerName<'static>, session: Tls12ClientSessionValue) {
        self.0.lock().tls12.get_or_insert(session);
    }

    fn tls12_session(&self, _: &ServerName<'_>) -> Option<Tls12ClientSessionValue> {
        self.0.lock().tls12.clone()
    }

    fn remove_tls12_session(&self, _: &ServerName<'static>) {
        self.0.lock().tls12 = None;
    }

    fn insert_tls13_ticket(&self, _: ServerName<'static>, ticket: Tls13ClientSessionValue) {
        let mut stored = self.0.lock();
        if stored.tickets.len() == TICKETS_MAX {
            stored.tickets.pop_front();
        }
        stored.tickets.push_back(ticket);
        stored.has_had_tickets = true;
    }

    fn take_tls13_ticket(&self, _: &ServerName<'static>) -> Option<Tls13ClientSessionValue> {
        self.0.lock().tickets.pop_back()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_in_plain_text_is_explained() {
        let cause = rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType);
        let error = explain(&io::Error::new(io::ErrorKind::InvalidData, cause));
        assert!(error.is_retryable() && error.to_string().contains("without TLS"), "{error}");
    }
}
