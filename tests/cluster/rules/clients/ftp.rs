//! FTP in passive mode, with or without explicit TLS.

use std::net::SocketAddr;
use std::sync::Arc;

use futures::StreamExt;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::{Flow, Outcome, Reply, Status};
use crate::common::PASSWORD;
use crate::rules::access_methods::Action;
use crate::rules::fixture::Server;

trait Socket: AsyncRead + AsyncWrite + Unpin {}

impl<T: AsyncRead + AsyncWrite + Unpin> Socket for T {}

pub(super) struct FtpPartner {
    control: BufReader<Box<dyn Socket>>,
    address: SocketAddr,
    tls: Option<TlsConnector>,
}

async fn dial(address: SocketAddr) -> Outcome<Box<dyn Socket>> {
    let socket = TcpStream::connect(address).await?;
    socket.set_nodelay(true)?;
    Ok(Box::new(socket))
}

async fn secure(tls: &TlsConnector, address: SocketAddr, socket: Box<dyn Socket>) -> Outcome<Box<dyn Socket>> {
    Ok(Box::new(tls.connect(ServerName::from(address.ip()), socket).await?))
}

impl FtpPartner {
    pub(super) async fn log_in(server: &Server, account: &str, has_tls: bool) -> Outcome<Self> {
        let address = server.node().ftps_address().parse()?;
        let mut client = Self { control: BufReader::new(dial(address).await?), address, tls: None };
        client.reply().await?;
        if has_tls {
            client.command("AUTH TLS").await?;
            let tls = TlsConnector::from(Arc::clone(&server.tls));
            let control = BufReader::new(secure(&tls, address, client.control.into_inner()).await?);
            client = Self { control, address, tls: Some(tls) };
            client.command("PROT P").await?;
        }
        client.command(&format!("USER {account}")).await?;
        client.command(&format!("PASS {PASSWORD}")).await?;
        Ok(client)
    }

    pub(super) async fn perform(&mut self, verb: &str, action: &Action, flow: &Arc<Flow>) -> Outcome {
        let Action { path, target, .. } = action;
        match verb {
            "LIST" | "NLST" | "MLSD" | "RETR" => self.receive(&format!("{verb} /{path}"), flow).await,
            "STOR" | "APPE" => self.send(&format!("{verb} /{path}"), flow).await,
            "MFMT" => self.command(&format!("MFMT 20010203040506 /{path}")).await,
            "RNTO" => {
                self.command(&format!("RNFR /{path}")).await?;
                self.command(&format!("RNTO /{target}")).await
            }
            _ => self.command(&format!("{verb} /{path}")).await,
        }
    }

    async fn command(&mut self, line: &str) -> Outcome {
        self.control.write_all(format!("{line}\r\n").as_bytes()).await?;
        self.control.flush().await?;
        self.reply().await
    }

    async fn reply(&mut self) -> Outcome {
        let mut text = String::new();
        loop {
            let start = text.len();
            if self.control.read_line(&mut text).await? == 0 {
                return Err(Reply::new(Status::Broken, text));
            }
            if let Some(code) = text[start..].split_once(' ').and_then(|(code, _)| code.parse().ok()) {
                return if code < 400 { Ok(text) } else { Err(Reply::new(Status::Ftp(code), text)) };
            }
        }
    }

    async fn open_data(&mut self, line: &str) -> Outcome<Box<dyn Socket>> {
        let port = self.command("EPSV").await?.split('|').nth(3).unwrap_or_default().parse()?;
        let socket = dial(SocketAddr::new(self.address.ip(), port)).await?;
        self.command(line).await?;
        match &self.tls {
            Some(tls) => secure(tls, self.address, socket).await,
            None => Ok(socket),
        }
    }

    /// The reply determines a transfer's outcome, however its data connection ended.
    async fn receive(&mut self, line: &str, flow: &Flow) -> Outcome {
        let mut data = self.open_data(line).await?;
        let mut bytes = Vec::new();
        while data.read_buf(&mut bytes).await.is_ok_and(|length| length > 0) {
            flow.begin();
        }
        drop(data);
        match self.reply().await {
            Ok(_) => Ok(super::shown(&bytes)),
            Err(reply) => Err(Reply { text: reply.text + &super::shown(&bytes), ..reply }),
        }
    }

    async fn send(&mut self, line: &str, flow: &Arc<Flow>) -> Outcome {
        let mut data = self.open_data(line).await?;
        let mut pieces = flow.pieces();
        let writing = async {
            while let Some(piece) = pieces.next().await {
                data.write_all(&piece).await?;
                data.flush().await?;
            }
            data.shutdown().await
        };
        let mut reply = std::pin::pin!(self.reply());
        tokio::select! {
            early = &mut reply => early,
            _ = writing => reply.await,
        }
    }
}
