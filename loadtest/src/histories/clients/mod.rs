//! SFTP, FTPS and HTTPS clients whose uploads advance one step at a time, so that a history can pause or interrupt them.
//!
//! A client never retries a request and has no timeouts. Dropping it closes its connections abruptly.

mod ftps;
mod https;
mod sftp;

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;

use crate::driver::Target;
use ftps::FtpsClient;
use https::HttpsClient;
use sftp::SftpClient;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    Sftp,
    Ftps,
    Https,
}

impl Protocol {
    pub(super) const ALL: [Self; 3] = [Self::Sftp, Self::Ftps, Self::Https];
}

/// A protocol and a node number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AccessPath {
    pub(crate) protocol: Protocol,
    pub(crate) node: u16,
}

impl fmt::Display for AccessPath {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} node {}", format!("{:?}", self.protocol).to_uppercase(), self.node)
    }
}

/// How a request failed, with the server's message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Failure {
    Missing(String),
    Quota(String),
    /// A final refusal: nothing was changed.
    Refused(String),
    /// FTP 4xx, SFTP status 4 or HTTP 5xx. During a fault, these can also mean an unknown outcome.
    TryAgain(String),
    NoAnswer(String),
}

impl fmt::Display for Failure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Missing(text) => write!(formatter, "no such file ({text})"),
            Self::Quota(text) | Self::Refused(text) | Self::TryAgain(text) => write!(formatter, "refused ({text})"),
            Self::NoAnswer(text) => write!(formatter, "no response ({text})"),
        }
    }
}

fn no_answer(error: impl fmt::Display) -> Failure {
    Failure::NoAnswer(error.to_string())
}

pub(crate) type ClientResult<T> = Result<T, Failure>;

/// How an upload begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OpenMode {
    /// `STOR`, OPEN with the truncate flag, or `PUT`.
    Truncate,
    /// `APPE`, or OPEN with the append flag and writes from this offset.
    Append(u64),
    /// `REST` and `STOR`, or OPEN without either flag and writes from this offset.
    At(u64),
}

pub(crate) enum Client {
    Sftp(Box<SftpClient>),
    Ftps(Box<FtpsClient>),
    Https(HttpsClient),
}

/// Forwards a method call to the client of the protocol in use.
macro_rules! forward {
    ($client:ident.$method:ident($($argument:expr),*)) => {
        match $client {
            Client::Sftp(client) => client.$method($($argument),*).await,
            Client::Ftps(client) => client.$method($($argument),*).await,
            Client::Https(client) => client.$method($($argument),*).await,
        }
    };
}

impl Client {
    pub(crate) async fn log_in(target: &Target, way: AccessPath, account: &str) -> ClientResult<Self> {
        let entrance = target.entrance(way.node).map_err(no_answer)?;
        let ports = entrance.file_ports.ok_or_else(|| no_answer("the SFTP and FTPS ports are unknown"))?;
        let password = target.password.as_str();
        Ok(match way.protocol {
            Protocol::Sftp => Self::over_sftp(ports.sftp, account, password).await?,
            Protocol::Ftps => Self::over_ftps(ports.ftps, target.tls(), account, password).await?,
            Protocol::Https => Self::Https(HttpsClient::new(target.http(), &entrance.gateway, account, password)),
        })
    }

    pub(crate) async fn over_sftp(address: SocketAddr, account: &str, password: &str) -> ClientResult<Self> {
        Ok(Self::Sftp(Box::new(SftpClient::log_in(address, account, password).await?)))
    }

    pub(crate) async fn over_ftps(
        address: SocketAddr,
        tls: Arc<rustls::ClientConfig>,
        account: &str,
        password: &str,
    ) -> ClientResult<Self> {
        Ok(Self::Ftps(Box::new(FtpsClient::log_in(address, tls, account, password).await?)))
    }

    pub(super) async fn size(&mut self, name: &str) -> ClientResult<u64> {
        forward!(self.size(name))
    }

    pub(crate) async fn download(&mut self, name: &str) -> ClientResult<Vec<u8>> {
        forward!(self.download(name))
    }

    /// Begins an upload of `length` bytes. Only HTTPS announces the length, and HTTPS can only overwrite.
    pub(crate) async fn open(&mut self, name: &str, opening: OpenMode, length: usize) -> ClientResult<()> {
        match self {
            Self::Sftp(client) => client.open(name, opening).await,
            Self::Ftps(client) => client.open(name, opening).await,
            Self::Https(client) if opening == OpenMode::Truncate => {
                client.open(name, length);
                Ok(())
            }
            Self::Https(_) => Err(Failure::Refused("PUT cannot extend a file".to_owned())),
        }
    }

    /// A failure ends the upload, which must then not become a file.
    pub(crate) async fn send(&mut self, bytes: Bytes) -> ClientResult<()> {
        forward!(self.send(bytes))
    }

    /// Ends the upload and waits for the acknowledgement.
    pub(crate) async fn finish(&mut self) -> ClientResult<()> {
        forward!(self.finish())
    }

    /// Replaces any file that already has the new name.
    pub(crate) async fn rename(&mut self, from: &str, to: &str) -> ClientResult<()> {
        forward!(self.rename(from, to))
    }

    pub(super) async fn delete(&mut self, name: &str) -> ClientResult<()> {
        forward!(self.delete(name))
    }
}
