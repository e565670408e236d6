//! From the first byte to a connection that is ready for transfers (RFC 4217). Nothing secret is sent before TLS.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use rustls::ClientConfig;
use tokio::io::{AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use super::FtpsQuirks;
use super::control::{FtpControl, read_reply};
use super::dialling::dial_control;
use super::reply::{FtpCommandLine, ReplyAssembler, SiteReply, blames_login, can_be_sent};
use super::tls::{CLOSED, LoginTls, cause_of, explain};
use crate::address::SiteAddress;
use crate::error::{Result, SiteError};
use crate::login_failures::unanswered_login;
use crate::names::join;
use crate::site::SiteContext;
use crate::throttle::within;

/// A failure to establish TLS.
struct TlsSetback {
    error: SiteError,
    is_untrusted: bool,
}

impl From<SiteError> for TlsSetback {
    fn from(error: SiteError) -> Self {
        Self { error, is_untrusted: false }
    }
}

/// Whether TLS begins with the first byte, and not after `AUTH TLS`.
fn is_implicit(address: &SiteAddress) -> bool {
    address.url.scheme() == "ftps"
}

pub(super) async fn log_in(site: &Arc<SiteContext>, address: &SiteAddress) -> Result<FtpControl> {
    if !can_be_sent(&site.config.secret) {
        return Err(SiteError::Invalid("the password contains a line break or a zero byte; set it again".into()));
    }
    let steps = async {
        let sends_host = site.ftps.needs_host.load(Relaxed);
        let (mut control, mut reply) = authenticate(site, address).await?;
        if reply.asks_for_host() && !sends_host {
            site.ftps.needs_host.store(true, Relaxed);
            control.quit();
            (control, reply) = authenticate(site, address).await?;
        }
        if !reply.is_positive() {
            return Err(reply.login_error());
        }
        prepare(&mut control, address).await?;
        Ok::<_, SiteError>(control)
    };
    // No file has been touched yet, and all files would fail in the same way.
    steps.await.map_err(|error| match error {
        SiteError::Interrupted(why) => SiteError::Unreachable(format!("{} port {}: {why}", address.host, address.port)),
        other => other,
    })
}

/// Chooses the version of TLS.
async fn connect(site: &Arc<SiteContext>, address: &SiteAddress) -> Result<FtpControl> {
    let config = &site.config;
    if config.settings.skip_tls13 {
        return connect_with(site, address, &config.tls12).await;
    }
    if site.ftps.prefers_tls12.load(Relaxed) {
        match connect_with(site, address, &config.tls12).await {
            // The server may accept only TLS 1.3. Each login then brings new tickets.
            Err(error) if error.is_retryable() => site.ftps.prefers_tls12.store(false, Relaxed),
            connected => return connected,
        }
    }
    connect_with(site, address, &config.tls).await
}

async fn connect_with(site: &Arc<SiteContext>, address: &SiteAddress, config: &ClientConfig) -> Result<FtpControl> {
    let pins = Some(site.config.settings.certificates.as_slice()).filter(|pins| !pins.is_empty());
    let error = match secure(site, address, LoginTls::new(config, pins, &address.host)?).await {
        Ok(control) => return Ok(control),
        Err(TlsSetback { error, is_untrusted: false }) => return Err(error),
        Err(TlsSetback { error, .. }) => error,
    };
    // Only a refusal by pins names the fingerprint, which the operator needs for a self-signed certificate.
    match secure(site, address, LoginTls::new(config, Some(&[]), &address.host)?).await {
        Err(TlsSetback { error: SiteError::Refused(unpinned), .. }) => Err(error.advising(&unpinned)),
        _ => Err(error),
    }
}

async fn secure(site: &Arc<SiteContext>, address: &SiteAddress, tls: LoginTls) -> Result<FtpControl, TlsSetback> {
    let (mut socket, route) = dial_control(site, address).await?;
    if !is_implicit(address) {
        let asked = within(site.timeout, ask_for_tls(&site.ftps, &mut socket, host_command(site, address)?)).await;
        asked.map_err(|_| {
            let advice = "if it expects TLS from the first byte, use ftps:// instead of ftpes://";
            SiteError::Interrupted(format!("the server has not replied within {:?}; {advice}", site.timeout))
        })??;
    }
    let connected = within(site.timeout, tls.connect(socket)).await?;
    let error = match connected {
        Ok(stream) => return Ok(FtpControl::new(Arc::clone(site), stream, tls, route)),
        Err(error) => error,
    };
    Err(match cause_of(&error) {
        Some(rustls::Error::InvalidMessage(_)) if is_implicit(address) => {
            let why = "the server does not begin with TLS; if it expects AUTH TLS, use ftpes:// instead of ftps://";
            SiteError::Interrupted(why.into()).into()
        }
        cause => TlsSetback {
            error: explain(&error),
            is_untrusted: matches!(cause, Some(rustls::Error::InvalidCertificate(_))),
        },
    })
}

fn check_greeting(quirks: &FtpsQuirks, greeting: &SiteReply) -> Result<()> {
    if greeting.is_positive() {
        quirks.changes_names.store(greeting.texts().any(|line| line.contains("Pure-FTPd")), Relaxed);
        return Ok(());
    }
    Err(SiteError::Unreachable(format!("the server does not accept the connection: {greeting}")))
}

async fn ask_for_tls(quirks: &FtpsQuirks, socket: &mut TcpStream, host: Option<FtpCommandLine>) -> Result<()> {
    let mut stream = BufReader::new(socket);
    let mut assembler = ReplyAssembler::default();
    let mut greeting = read_reply(&mut stream, &mut assembler).await?;
    while greeting.is_preliminary() {
        greeting = read_reply(&mut stream, &mut assembler).await?;
    }
    check_greeting(quirks, &greeting)?;
    if let Some(host) = host {
        stream.write_all(host.as_bytes()).await.map_err(|error| explain(&error))?;
        while read_reply(&mut stream, &mut assembler).await?.is_preliminary() {}
    }
    stream.write_all(b"AUTH TLS\r\n").await.map_err(|error| explain(&error))?;
    let reply = read_reply(&mut stream, &mut assembler).await?;
    match reply.code {
        234 if stream.buffer().is_empty() => Ok(()),
        234 => Err(SiteError::Interrupted("unencrypted data follows the reply to AUTH TLS".into())),
        500.. => Err(SiteError::Refused(format!(
            "the server does not offer TLS ({reply}), and FTP without it is not supported; ask the partner for FTPS or SFTP"
        ))),
        _ => Err(SiteError::Interrupted(format!("the server returned {reply} for AUTH TLS"))),
    }
}

/// `HOST` (RFC 7151) is sent only to a server that has asked for it. If it is refused, the login reports the problem.
fn host_command(site: &SiteContext, address: &SiteAddress) -> Result<Option<FtpCommandLine>> {
    let host = if address.host.contains(':') { format!("[{}]", address.host) } else { address.host.clone() };
    site.ftps.needs_host.load(Relaxed).then(|| FtpCommandLine::new("HOST", &host)).transpose()
}

/// Connects, and returns the last reply to the user and the password.
async fn authenticate(site: &Arc<SiteContext>, address: &SiteAddress) -> Result<(FtpControl, SiteReply)> {
    let mut control = connect(site, address).await?;
    if is_implicit(address) {
        check_greeting(&site.ftps, &control.final_reply().await?)?;
        if let Some(host) = host_command(site, address)? {
            control.query(&[host]).await?;
        }
    }
    let mut reply = control.ask_with("USER", site.user()).await?;
    if reply.code == 331 {
        if site.config.secret.is_empty() {
            return Err(SiteError::Invalid("the server requires a password; set the site's secret".into()));
        }
        let answer = control.ask_with("PASS", &site.config.secret).await.map_err(|error| match error {
            // Another attempt could lock the account.
            stall if stall.is_stall() => unanswered_login(stall),
            SiteError::Interrupted(why) if why == CLOSED || (why.starts_with(CLOSED) && blames_login(&why)) => {
                SiteError::LoginRejected(format!("{why} after the password; check the user and the password"))
            }
            other => other,
        })?;
        site.has_given_password.store(true, Relaxed);
        reply = answer.hiding(&site.config.secret);
    }
    Ok((control, reply))
}

/// Switches to encrypted, binary transfers, and finds the base folder.
async fn prepare(control: &mut FtpControl, address: &SiteAddress) -> Result<()> {
    let required = |reply: SiteReply, what: &str| match reply.code {
        200..=299 => Ok(()),
        500.. => {
            Err(SiteError::Refused(format!("the server refuses {what} with {reply}; ask the partner to allow them")))
        }
        _ => Err(SiteError::Interrupted(format!("the server returned {reply} when asked for {what}"))),
    };
    control.ask("PBSZ 0").await?;
    let protection = control.ask("PROT P").await?;
    // Implicit FTPS is older than this command, and always encrypts.
    if !(is_implicit(address) && protection.is_unknown_command()) {
        required(protection, "encrypted data connections")?;
    }
    let features = control.ask("FEAT").await?;
    control.dialect.has_hash = features.offers("HASH");
    control.dialect.has_mlst = features.offers("MLST") || features.offers("MLSD");
    control.dialect.lacks_list_options = control.site.ftps.was_cut_by_list_option.swap(false, Relaxed);
    control.dialect.lacks_epsv = control.site.config.settings.skip_epsv;
    if features.offers("UTF8") {
        control.ask("OPTS UTF8 ON").await?;
    }
    required(control.ask("TYPE I").await?, "binary transfers")?;
    if control.has_data_sets() {
        return control.find_root(&address.base).await;
    }
    if address.base.starts_with('/') {
        control.base.clone_from(&address.base);
        return Ok(());
    }
    let reply = control.ask("PWD").await?;
    let Some(home) = reply.quoted_path().filter(|home| reply.is_positive() && home.starts_with('/')) else {
        return Err(SiteError::Refused(format!(
            "the server does not report the home folder as a path ({reply}); write the folder's full path in the address, or set `data_sets` for the data sets of z/OS"
        )));
    };
    control.base = join(&home, &address.base);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_pure_ftpd_is_refused_a_name_that_ends_with_a_space() {
        for (line, is_refused) in [("220 Welcome to Pure-FTPd [TLS]", true), ("220 (vsFTPd 3.0.3)", false)] {
            let quirks = FtpsQuirks::default();
            check_greeting(&quirks, &SiteReply { code: 220, lines: vec![line.into()] }).unwrap();
            assert_eq!(quirks.check_name("a ").is_err(), is_refused);
            assert!(quirks.check_name("a b").is_ok());
        }
    }
}
