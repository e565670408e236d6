//! Small clients that report the server's own status. They never retry and check nothing in advance.

mod as2;
mod flow;
mod ftp;
mod http;
mod sftp;

use std::sync::Arc;

pub(super) use self::flow::Flow;
use self::ftp::FtpPartner;
use self::http::HttpPartner;
use self::sftp::SftpPartner;
pub(super) use self::sftp::public_key;
use super::access_methods::{Action, Way};
use super::fixture::Fixture;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Status {
    Http(u16),
    Sftp(u32),
    Ftp(u16),
    /// A signed AS2 receipt reports an error.
    NegativeReceipt,
    /// SSH rejected the password or the key.
    NoLogin,
    /// The connection or the stream ended without a response.
    Broken,
}

/// The response that ended an operation.
#[derive(Clone, Debug)]
pub(super) struct Reply {
    pub(super) status: Status,
    /// Everything that the response reveals: messages, names, contents and checksums.
    pub(super) text: String,
}

/// `Ok` holds what the server revealed, and `Err` holds its refusal.
pub(super) type Outcome<T = String> = Result<T, Reply>;

impl Reply {
    fn new(status: Status, text: impl AsRef<[u8]>) -> Self {
        Self { status, text: String::from_utf8_lossy(text.as_ref()).into_owned() }
    }
}

impl<E: std::error::Error> From<E> for Reply {
    fn from(error: E) -> Self {
        Self::new(Status::Broken, format!("{error:?}"))
    }
}

/// One session of a cell's account. It logs in with its first request, and never logs in again once that has succeeded.
pub(super) struct Visitor<'a> {
    fixture: &'a Fixture<'a>,
    way: Way,
    session: Option<Connection>,
}

enum Connection {
    Http(HttpPartner),
    Sftp(Box<SftpPartner>),
    Ftp(FtpPartner),
    /// Every message carries its own proof.
    As2,
}

impl<'a> Visitor<'a> {
    pub(super) fn new(fixture: &'a Fixture<'a>, way: Way) -> Self {
        Self { fixture, way, session: None }
    }

    async fn log_in(&self) -> Outcome<Connection> {
        let Fixture { server, login, uses_key, .. } = self.fixture;
        Ok(match self.way {
            Way::Https | Way::WebDav | Way::Tus | Way::Events => Connection::Http(HttpPartner::basic(server, login)),
            Way::Zip | Way::Page => Connection::Http(HttpPartner::log_in(server, login).await?),
            Way::Sftp => Connection::Sftp(Box::new(SftpPartner::log_in(server, login, *uses_key).await?)),
            Way::Ftps | Way::Ftp => Connection::Ftp(FtpPartner::log_in(server, login, self.way == Way::Ftps).await?),
            Way::As2 => Connection::As2,
        })
    }

    /// `verb` is one of [`Way::verbs`].
    pub(super) async fn perform(&mut self, verb: &str, action: &Action, flow: &Arc<Flow>) -> Outcome {
        let session = match self.session.take() {
            Some(session) => session,
            None => self.log_in().await?,
        };
        match self.session.insert(session) {
            Connection::Http(client) => client.perform(verb, action, flow).await,
            Connection::Sftp(client) => client.perform(verb, action, flow).await,
            Connection::Ftp(client) => client.perform(verb, action, flow).await,
            Connection::As2 => as2::send(self.fixture, action, flow).await,
        }
    }
}

/// Received bytes as text. Only the beginning of a large download is kept.
fn shown(bytes: &[u8]) -> String {
    String::from_utf8_lossy(&bytes[..bytes.len().min(64 << 10)]).into_owned()
}
