//! The connections of one FTP session with explicit TLS. `ftp_commands` decides what they carry.

use std::sync::{Arc, LazyLock};

use ring::digest::{SHA256, digest};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::pki_types::PrivateKeyDer;
use tokio_rustls::server::TlsStream;

use super::ftp_commands::{FtpAction, FtpLogin};
use super::hold::in_turn;
use super::{Operation, SharedState};

/// Each block of an upload counts as a request.
const BLOCK_BYTES: u64 = 32 * 1024;

/// The server's side of TLS, and the fingerprint of its certificate.
pub(super) static TLS: LazyLock<(TlsAcceptor, String)> = LazyLock::new(|| {
    let identity = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).expect("the name is valid");
    let certificate = identity.cert.der().clone();
    let key = identity.signing_key.serialize_der();
    let fingerprint = digest(&SHA256, &certificate).as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
    let builder = ServerConfig::builder_with_provider(flotilla_http_client::ring_provider().into())
        .with_safe_default_protocol_versions()
        .expect("ring has both versions")
        .with_no_client_auth();
    let config = builder.with_single_cert(vec![certificate], PrivateKeyDer::Pkcs8(key.into()));
    (TlsAcceptor::from(Arc::new(config.expect("the key belongs to the certificate"))), fingerprint)
});

pub(super) fn fingerprint() -> String {
    TLS.1.clone()
}

pub(super) async fn serve(stream: TcpStream, state: SharedState) {
    // The session ends with its connection, whatever the reason.
    let _ = converse(stream, state).await;
}

pub(super) async fn reply(stream: &mut (impl AsyncWrite + Unpin), text: &str) -> Option<()> {
    stream.write_all(format!("{text}\r\n").as_bytes()).await.ok()?;
    stream.flush().await.ok()
}

pub(super) async fn read_command(stream: &mut (impl AsyncBufReadExt + Unpin)) -> Option<(String, Vec<u8>)> {
    let mut line = Vec::new();
    stream.read_until(b'\n', &mut line).await.ok()?;
    let mut words = line.strip_suffix(b"\r\n")?.splitn(2, |byte| *byte == b' ');
    Some((String::from_utf8_lossy(words.next()?).into_owned(), words.next().unwrap_or_default().to_vec()))
}

async fn converse(stream: TcpStream, state: SharedState) -> Option<()> {
    let mut plain = BufReader::new(stream);
    let mut login = FtpLogin::default();
    reply(&mut plain, "220 Ready").await?;
    while read_command(&mut plain).await?.0 == "HOST" {
        login.has_host = true;
        reply(&mut plain, "220 Host accepted").await?;
    }
    reply(&mut plain, "234 Begin TLS").await?;
    let mut control = TLS.0.accept(plain.into_inner()).await.ok()?;
    let mut passive = None;
    loop {
        let (verb, argument) = read_command(&mut control).await?;
        let action = match login.prepare(&state, &verb, &argument) {
            Some(text) => FtpAction::Reply(text),
            None => {
                let renames_to = (verb == "RNTO").then_some(&argument[..]);
                in_turn(&state, renames_to, |state| login.carry_out(state, &verb, &argument)).await
            }
        };
        let text = match action {
            FtpAction::Reply(text) => text,
            FtpAction::HangUp => return None,
            FtpAction::Listen => {
                let listener = passive.insert(TcpListener::bind("127.0.0.1:0").await.ok()?);
                format!("229 Entering Extended Passive Mode (|||{}|)", listener.local_addr().ok()?.port())
            }
            FtpAction::Send(bytes) => {
                let mut data = accept_data(&mut control, passive.take()?).await?;
                data.write_all(&bytes).await.ok()?;
                data.shutdown().await.ok()?;
                // Closing a socket with unread bytes would reset it.
                let _ = data.read(&mut [0]).await;
                "226 Done".to_owned()
            }
            FtpAction::Receive { file, offset } => {
                receive(accept_data(&mut control, passive.take()?).await?, &state, file, offset).await?;
                "226 Done".to_owned()
            }
        };
        reply(&mut control, &text).await?;
    }
}

async fn accept_data(control: &mut TlsStream<TcpStream>, listener: TcpListener) -> Option<TlsStream<TcpStream>> {
    reply(control, "150 Opening the data connection").await?;
    let (stream, _) = listener.accept().await.ok()?;
    stream.set_nodelay(true).ok()?;
    TLS.0.accept(stream).await.ok()
}

/// Without an offset, each block goes to the end of the file, as with `O_APPEND`. Any fault ends the session.
async fn receive(
    mut data: TlsStream<TcpStream>,
    state: &SharedState,
    file: usize,
    mut offset: Option<usize>,
) -> Option<()> {
    loop {
        let mut block = Vec::new();
        if (&mut data).take(BLOCK_BYTES).read_to_end(&mut block).await.ok()? == 0 {
            state.lock().arrived(file);
            return data.shutdown().await.ok();
        }
        let writing = in_turn(state, None, |state| {
            let fault = state.begin(Operation::Write);
            if fault.is_none_or(|fault| fault.takes_effect) {
                state.write_at(file, offset.unwrap_or(state.files[file].bytes.len()), &block);
            }
            fault.is_none().then_some(())
        });
        writing.await?;
        offset = offset.map(|offset| offset + block.len());
    }
}
