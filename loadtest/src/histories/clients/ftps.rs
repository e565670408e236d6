//! FTP over explicit TLS (RFC 959, 3659 and 4217), in passive mode.

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use rustls::ClientConfig;
use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::{ClientResult, Failure, OpenMode, no_answer};

pub(crate) struct FtpsClient {
    data: DataConnection,
    control: BufReader<TlsStream<TcpStream>>,
    address: SocketAddr,
    tls: TlsConnector,
}

enum DataConnection {
    Closed,
    /// The TLS handshake is deferred until the first bytes are sent, so an upload can be interrupted before the handshake.
    Connected(TcpStream),
    Secured(Box<TlsStream<TcpStream>>),
}

async fn dial(address: SocketAddr) -> ClientResult<TcpStream> {
    let socket = TcpStream::connect(address).await.map_err(no_answer)?;
    socket.set_nodelay(true).map_err(no_answer)?;
    Ok(socket)
}

/// Returns the last line of a positive reply.
async fn reply(control: &mut (impl AsyncBufRead + Unpin)) -> ClientResult<String> {
    loop {
        let mut line = String::new();
        if control.read_line(&mut line).await.map_err(no_answer)? == 0 {
            return Err(no_answer("the node has closed the connection"));
        }
        let Some(Ok(code)) = line.split_once(' ').map(|(code, _)| code.parse::<u16>()) else { continue };
        let line = line.trim_end().to_owned();
        return match code {
            ..400 => Ok(line),
            400..500 => Err(Failure::TryAgain(line)),
            552 => Err(Failure::Quota(line)),
            // Other refusals use the same code, so check the text too.
            550 if line.contains("there is no") => Err(Failure::Missing(line)),
            _ => Err(Failure::Refused(line)),
        };
    }
}

impl FtpsClient {
    pub(super) async fn log_in(
        address: SocketAddr,
        tls: Arc<ClientConfig>,
        account: &str,
        password: &str,
    ) -> ClientResult<Self> {
        let mut plain = BufReader::new(dial(address).await?);
        reply(&mut plain).await?;
        plain.write_all(b"AUTH TLS\r\n").await.map_err(no_answer)?;
        reply(&mut plain).await?;
        let tls = TlsConnector::from(tls);
        let control = tls.connect(address.ip().into(), plain.into_inner()).await.map_err(no_answer)?;
        let mut client = Self { data: DataConnection::Closed, control: BufReader::new(control), address, tls };
        for command in [&format!("USER {account}"), &format!("PASS {password}"), "PBSZ 0", "PROT P", "TYPE I"] {
            client.call(command).await?;
        }
        Ok(client)
    }

    async fn call(&mut self, command: &str) -> ClientResult<String> {
        self.control.write_all(format!("{command}\r\n").as_bytes()).await.map_err(no_answer)?;
        self.control.flush().await.map_err(no_answer)?;
        reply(&mut self.control).await
    }

    /// Opens a data connection and sends the commands of a transfer.
    async fn begin(&mut self, commands: &[String]) -> ClientResult<()> {
        let passive = self.call("EPSV").await?;
        let port = passive.split('|').nth(3).and_then(|port| port.parse().ok());
        let port = port.ok_or_else(|| no_answer(format!("no port in {passive:?}")))?;
        let data = dial(SocketAddr::new(self.address.ip(), port)).await?;
        for command in commands {
            self.call(command).await?;
        }
        self.data = DataConnection::Connected(data);
        Ok(())
    }

    async fn take_data(&mut self) -> std::io::Result<Box<TlsStream<TcpStream>>> {
        match std::mem::replace(&mut self.data, DataConnection::Closed) {
            DataConnection::Closed => Err(std::io::ErrorKind::NotConnected.into()),
            DataConnection::Connected(socket) => self.tls.connect(self.address.ip().into(), socket).await.map(Box::new),
            DataConnection::Secured(stream) => Ok(stream),
        }
    }

    pub(super) async fn size(&mut self, name: &str) -> ClientResult<u64> {
        match self.call(&format!("SIZE {name}")).await {
            Ok(line) => line[4..].parse().map_err(no_answer),
            // Clients treat any 550 here as a missing file, whatever its text.
            Err(Failure::Refused(line)) if line.starts_with("550") => Err(Failure::Missing(line)),
            Err(failure) => Err(failure),
        }
    }

    pub(super) async fn download(&mut self, name: &str) -> ClientResult<Vec<u8>> {
        self.begin(&[format!("RETR {name}")]).await?;
        let mut contents = Vec::new();
        let read = async {
            let mut data = self.take_data().await?;
            data.read_to_end(&mut contents).await
        };
        let read = read.await;
        reply(&mut self.control).await?;
        read.map(|_| contents).map_err(no_answer)
    }

    pub(super) async fn open(&mut self, name: &str, opening: OpenMode) -> ClientResult<()> {
        let commands = match opening {
            OpenMode::Truncate | OpenMode::At(0) => vec![format!("STOR {name}")],
            OpenMode::Append(_) => vec![format!("APPE {name}")],
            OpenMode::At(offset) => vec![format!("REST {offset}"), format!("STOR {name}")],
        };
        self.begin(&commands).await
    }

    pub(super) async fn send(&mut self, bytes: Bytes) -> ClientResult<()> {
        let sent = async {
            let mut data = self.take_data().await?;
            data.write_all(&bytes).await?;
            data.flush().await?;
            std::io::Result::Ok(data)
        };
        match sent.await {
            Ok(data) => self.data = DataConnection::Secured(data),
            // The server reports the reason on the control connection.
            Err(error) => return reply(&mut self.control).await.and(Err(no_answer(error))),
        }
        Ok(())
    }

    pub(super) async fn finish(&mut self) -> ClientResult<()> {
        if let Ok(mut data) = self.take_data().await {
            // Only the reply matters: a node that refuses the upload closes the data connection first.
            let _ = data.shutdown().await;
            let _ = data.read_to_end(&mut Vec::new()).await;
        }
        reply(&mut self.control).await.map(drop)
    }

    pub(super) async fn rename(&mut self, from: &str, to: &str) -> ClientResult<()> {
        self.call(&format!("RNFR {from}")).await?;
        self.call(&format!("RNTO {to}")).await.map(drop)
    }

    pub(super) async fn delete(&mut self, name: &str) -> ClientResult<()> {
        self.call(&format!("DELE {name}")).await.map(drop)
    }
}
