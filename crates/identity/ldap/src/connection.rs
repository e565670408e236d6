//! One connection to a directory. Nothing except the `StartTLS` request is sent before TLS.

use std::sync::Arc;
use std::time::Duration;

use flotilla_config::DirectoryServer;
use flotilla_tcp::Dialler;
use futures::{SinkExt, StreamExt};
use ldap3_proto::LdapCodec;
use ldap3_proto::control::LdapControl;
use ldap3_proto::proto::{
    LdapBindCred, LdapBindRequest, LdapDerefAliases, LdapExtendedRequest, LdapFilter, LdapMsg, LdapOp, LdapResult,
    LdapResultCode, LdapSearchRequest, LdapSearchResultEntry, LdapSearchScope,
};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_util::codec::Framed;

/// Only an entry with a large photo or thousands of groups would exceed this, and neither attribute is requested.
const MESSAGE_BYTES_MAX: usize = 1 << 20;
const DIAL_TIMEOUT: Duration = Duration::from_secs(2);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// Smaller than the page size limit of typical servers.
const PAGE_ENTRIES: i64 = 200;
/// The maximum number of entries in one search, across all pages.
const ENTRIES_MAX: usize = 10_000;
const START_TLS: &str = "1.3.6.1.4.1.1466.20037";
pub(crate) const NO_SUCH_OBJECT: i64 = 32;

/// The reason why a server gave no usable response.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ConnectionError {
    #[error("{server}: {reason}")]
    Unreachable { server: String, reason: String },
    #[error("no response within {ANSWER_TIMEOUT:?}")]
    TimedOut,
    #[error("the connection was lost: {0}")]
    BrokenOff(String),
    /// The server explicitly refused the request.
    #[error("refused with code {code}{}", described(message))]
    Refused { code: i64, message: String },
}

fn described(message: &str) -> String {
    if message.is_empty() { String::new() } else { format!(": {message}") }
}

trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Stream for T {}

pub(crate) struct Connection {
    framed: Framed<Box<dyn Stream>, LdapCodec>,
    last_id: i32,
}

fn framed(stream: Box<dyn Stream>) -> Framed<Box<dyn Stream>, LdapCodec> {
    Framed::new(stream, LdapCodec::new(Some(MESSAGE_BYTES_MAX), None))
}

impl Connection {
    pub(crate) async fn open(
        dialler: &Dialler,
        server: &DirectoryServer,
        tls: Arc<ClientConfig>,
    ) -> Result<Self, ConnectionError> {
        let unreachable = |reason: String| ConnectionError::Unreachable { server: server.to_string(), reason };
        let host = &server.address.host;
        let port = server.address.port;
        let stream = dialler.dial(host, port, DIAL_TIMEOUT).await.map_err(|error| unreachable(error.to_string()))?;
        let name = ServerName::try_from(host.clone()).map_err(|error| unreachable(error.to_string()))?;
        let mut stream: Box<dyn Stream> = Box::new(stream);
        if !server.begins_with_tls {
            let mut plain = Self { framed: framed(stream), last_id: 0 };
            let wish = LdapExtendedRequest { name: START_TLS.to_owned(), value: None };
            match plain.ask(LdapOp::ExtendedRequest(wish)).await? {
                LdapOp::ExtendedResponse(answer) => accepted(answer.res)?,
                _ => return Err(unexpected()),
            }
            let parts = plain.framed.into_parts();
            // Bytes received in clear text must not be mistaken for data that TLS protected.
            if !parts.read_buf.is_empty() {
                return Err(unreachable("the server sent unexpected data before TLS".to_owned()));
            }
            stream = parts.io;
        }
        let connecting = timeout(ANSWER_TIMEOUT, TlsConnector::from(tls).connect(name, stream)).await;
        let stream = connecting.map_err(|_| ConnectionError::TimedOut)?;
        let stream = stream.map_err(|error| unreachable(format!("TLS: {error}")))?;
        Ok(Self { framed: framed(Box::new(stream)), last_id: 0 })
    }

    async fn send(&mut self, op: LdapOp, ctrl: Vec<LdapControl>) -> Result<i32, ConnectionError> {
        self.last_id += 1;
        let message = LdapMsg { msgid: self.last_id, op, ctrl };
        let sent = timeout(ANSWER_TIMEOUT, self.framed.send(message)).await.map_err(|_| ConnectionError::TimedOut)?;
        sent.map_err(|error| ConnectionError::BrokenOff(error.to_string()))?;
        Ok(self.last_id)
    }

    async fn next(&mut self, id: i32) -> Result<LdapMsg, ConnectionError> {
        loop {
            let next = timeout(ANSWER_TIMEOUT, self.framed.next()).await.map_err(|_| ConnectionError::TimedOut)?;
            let message = next.ok_or_else(|| ConnectionError::BrokenOff("the server closed it".to_owned()))?;
            let message = message.map_err(|error| ConnectionError::BrokenOff(error.to_string()))?;
            if message.msgid == id {
                return Ok(message);
            }
        }
    }

    async fn ask(&mut self, op: LdapOp) -> Result<LdapOp, ConnectionError> {
        let id = self.send(op, Vec::new()).await?;
        Ok(self.next(id).await?.op)
    }

    /// Refuses an empty password, because many servers treat it as an anonymous bind and report success.
    pub(crate) async fn bind(&mut self, dn: &str, password: &str) -> Result<(), ConnectionError> {
        if password.is_empty() || dn.is_empty() {
            return Err(ConnectionError::Refused { code: 49, message: "the name or the password is empty".to_owned() });
        }
        let cred = LdapBindCred::Simple(password.to_owned());
        match self.ask(LdapOp::BindRequest(LdapBindRequest { version: 3, dn: dn.to_owned(), cred })).await? {
            LdapOp::BindResponse(answer) => accepted(answer.res),
            _ => Err(unexpected()),
        }
    }

    /// Fetches all entries, page by page. Referrals are ignored.
    pub(crate) async fn search(
        &mut self,
        base: &str,
        scope: LdapSearchScope,
        filter: LdapFilter,
        attributes: &[&str],
    ) -> Result<Vec<LdapSearchResultEntry>, ConnectionError> {
        let request = LdapSearchRequest {
            base: base.to_owned(),
            scope,
            aliases: LdapDerefAliases::Never,
            sizelimit: 0,
            timelimit: ANSWER_TIMEOUT.as_secs() as i32,
            typesonly: false,
            filter,
            attrs: attributes.iter().map(|name| (*name).to_owned()).collect(),
        };
        let mut entries = Vec::new();
        let mut cookie = Vec::new();
        loop {
            let page = LdapControl::SimplePagedResults { size: PAGE_ENTRIES, cookie };
            let id = self.send(LdapOp::SearchRequest(request.clone()), vec![page]).await?;
            let controls = loop {
                let message = self.next(id).await?;
                match message.op {
                    LdapOp::SearchResultEntry(entry) => entries.push(entry),
                    LdapOp::SearchResultReference(_) => {}
                    LdapOp::SearchResultDone(result) => {
                        accepted(result)?;
                        break message.ctrl;
                    }
                    _ => return Err(unexpected()),
                }
                if entries.len() > ENTRIES_MAX {
                    return Err(ConnectionError::BrokenOff(format!("a search found more than {ENTRIES_MAX} entries")));
                }
            };
            let next = controls.into_iter().find_map(|control| match control {
                LdapControl::SimplePagedResults { cookie, .. } => Some(cookie),
                _ => None,
            });
            cookie = next.unwrap_or_default();
            if cookie.is_empty() {
                return Ok(entries);
            }
        }
    }
}

fn accepted(result: LdapResult) -> Result<(), ConnectionError> {
    match result.code {
        LdapResultCode::Success => Ok(()),
        code => Err(ConnectionError::Refused { code: code as i64, message: result.message }),
    }
}

fn unexpected() -> ConnectionError {
    ConnectionError::BrokenOff("unexpected response from the server".to_owned())
}
