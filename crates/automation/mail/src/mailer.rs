//! The SMTP conversation. Each stage has a deadline, since lettre's own timeout applies only to connecting.

use std::time::Duration;

use flotilla_config::MailSettings;
use flotilla_http_client::oauth::AccessToken;
use lettre::Message;
use lettre::message::header::{ContentTransferEncoding, ContentType, HeaderName, HeaderValue};
use lettre::message::{Attachment, Body, Mailbox, MultiPart, SinglePart};
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS, Mechanism};
use lettre::transport::smtp::client::{AsyncSmtpConnection, Certificate, TlsParameters};
use lettre::transport::smtp::extension::ClientId;
use lettre::transport::smtp::{self, commands};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use zeroize::Zeroizing;

use crate::oauth::MailTokens;
use crate::settings::{Encryption, Relay, mailbox};
use crate::{MailError, check_mail, printable};

const QUIT_TIMEOUT: Duration = Duration::from_secs(1);
const TOKEN_REMEDY: &str = "; check that user is the mailbox, that SMTP AUTH is on for it, and that the application may use it \
    (Microsoft 365: the permission SMTP.SendAsApp, a service principal in Exchange, and its access to the mailbox)";

#[derive(Clone, Copy)]
enum SmtpStage {
    Connection,
    StartTls,
    Login,
    TokenLogin,
    Sender,
    Mail,
}

pub struct MailAttachment {
    pub name: String,
    pub media_type: &'static str,
    pub contents: Vec<u8>,
}

impl MailAttachment {
    /// Base64 keeps every byte, which the other encodings do not promise for line ends.
    fn part(&self) -> Result<SinglePart, MailError> {
        let media_type = ContentType::parse(self.media_type).map_err(|error| MailError::Invalid(error.to_string()))?;
        let body = Body::new_with_encoding(self.contents.clone(), ContentTransferEncoding::Base64);
        Ok(Attachment::new(self.name.clone()).body(body.unwrap_or_else(Body::new), media_type))
    }
}

/// One node's client for a mail server.
pub struct Mailer {
    relays: Vec<Relay>,
    settings: MailSettings,
    from: Mailbox,
    password: Zeroizing<String>,
    /// With OAuth, tokens take the place of the password.
    tokens: Option<MailTokens>,
    authorities: Vec<Certificate>,
    timeout: Duration,
}

impl Mailer {
    /// Trusts `authorities_pem`, which may be empty, in addition to the operating system's CAs. `oauth_tls` is for the token provider.
    pub fn new(
        urls: &[String],
        settings: MailSettings,
        password: Zeroizing<String>,
        authorities_pem: &str,
        oauth_tls: rustls::ClientConfig,
    ) -> Result<Self, MailError> {
        check_mail(urls, &settings).map_err(|(_, problem)| MailError::Invalid(problem))?;
        let relays: Result<_, _> = urls.iter().map(|url| Relay::parse(url, settings.without_tls)).collect();
        let authorities = CertificateDer::pem_slice_iter(authorities_pem.as_bytes())
            .map(|der| Certificate::from_der(der.ok()?.to_vec()).ok())
            .collect::<Option<Vec<_>>>()
            .filter(|found| !found.is_empty() || authorities_pem.trim().is_empty())
            .ok_or_else(|| MailError::Invalid("the CAs are not PEM certificates".to_owned()))?;
        let from = mailbox(&settings.from)?;
        let timeout = settings.timeout.as_ref().map_or(Duration::from_secs(15), |timeout| timeout.duration());
        let tokens = MailTokens::new(&settings, &password, oauth_tls, timeout)?;
        Ok(Self { relays: relays?, settings, from, password, tokens, authorities, timeout })
    }

    /// Sends plain text. The same `id` and recipient produce the same `Message-ID`, which lets receivers drop duplicates.
    pub async fn send(&self, to: &str, subject: &str, body: &str, id: &str) -> Result<(), MailError> {
        self.send_with(to, subject, body, id, None).await
    }

    /// Like [`Self::send`], with an optional file.
    pub async fn send_with(
        &self,
        to: &str,
        subject: &str,
        body: &str,
        id: &str,
        attachment: Option<&MailAttachment>,
    ) -> Result<(), MailError> {
        let message = self.compose(to, subject, body, id, attachment)?;
        let mut result = Ok(());
        for relay in &self.relays {
            result = self.deliver(relay, &message).await;
            if !result.as_ref().is_err_and(MailError::is_retryable) {
                break;
            }
        }
        result
    }

    /// Connects, logs in and checks that the server accepts the sender. Sends no mail.
    pub async fn test(&self, url: &str) -> Result<String, MailError> {
        let relay = Relay::parse(url, self.settings.without_tls)?;
        let mut connection = self.connect(&relay).await?;
        let sender = commands::Mail::new(Some(self.from.email.clone()), Vec::new());
        self.run(&relay, SmtpStage::Sender, connection.command(sender)).await?;
        let _ = tokio::time::timeout(QUIT_TIMEOUT, connection.quit()).await;
        let tls = if self.settings.without_tls { "without" } else { "with" };
        let method = if self.tokens.is_some() { " by OAuth" } else { "" };
        let login = self.settings.user.as_ref().map(|user| format!(" as {user}{method}")).unwrap_or_default();
        Ok(format!("connected {tls} TLS{login}; the server accepts the sender {}", self.from.email))
    }

    fn compose(
        &self,
        to: &str,
        subject: &str,
        body: &str,
        id: &str,
        attachment: Option<&MailAttachment>,
    ) -> Result<Message, MailError> {
        let to = mailbox(to)?;
        let digest = ring::digest::digest(&ring::digest::SHA256, format!("{}\n{id}", to.email).as_bytes());
        let unique = digest.as_ref()[..16].iter().fold(0, |number, byte| (number << 8) | u128::from(*byte));
        let header = |name, value: &str| HeaderValue::new(HeaderName::new_from_ascii_str(name), value.to_owned());
        let builder = Message::builder()
            .from(self.from.clone())
            .to(to)
            .subject(inert_subject(subject))
            .message_id(Some(format!("<{unique:032x}@{}>", self.domain())))
            // RFC 3834: prevents out-of-office replies.
            .raw_header(header("Auto-Submitted", "auto-generated"));
        // Some servers treat a lone CR as a line break, and would read a following dot as the end of the mail.
        let text = body.replace("\r\n", "\n").replace('\r', "\n").replace('\0', "\u{fffd}");
        let message = match attachment {
            Some(file) => {
                builder.multipart(MultiPart::mixed().singlepart(SinglePart::plain(text)).singlepart(file.part()?))
            }
            None => builder
                .raw_header(header("MIME-Version", "1.0"))
                .raw_header(header("Content-Type", "text/plain; charset=utf-8"))
                .body(text),
        };
        message.map_err(|error| MailError::Invalid(format!("cannot compose the mail: {error}")))
    }

    /// The sender's domain in ASCII.
    fn domain(&self) -> String {
        let domain = self.from.email.domain();
        url::Host::parse(domain).map_or_else(|_| domain.to_owned(), |host| host.to_string())
    }

    async fn deliver(&self, relay: &Relay, message: &Message) -> Result<(), MailError> {
        let mut connection = self.connect(relay).await?;
        self.run(relay, SmtpStage::Mail, connection.send(message.envelope(), &message.formatted())).await?;
        // The server has accepted the mail, so a failure no longer matters.
        let _ = tokio::time::timeout(QUIT_TIMEOUT, connection.quit()).await;
        Ok(())
    }

    /// Connects and logs in.
    async fn connect(&self, relay: &Relay) -> Result<AsyncSmtpConnection, MailError> {
        let Some(user) = &self.settings.user else { return self.open(relay).await };
        let Some(tokens) = &self.tokens else {
            let mut connection = self.open(relay).await?;
            let credentials = Credentials::new(user.clone(), self.password.to_string());
            self.run(relay, SmtpStage::Login, connection.auth(DEFAULT_MECHANISMS, &credentials)).await?;
            return Ok(connection);
        };
        let mut may_repeat = true;
        loop {
            let token = tokens.token(&relay.name()).await?;
            let result = Box::pin(self.connect_with_token(relay, user, &token)).await;
            if !matches!(result, Err(MailError::Refused { .. })) {
                return result;
            }
            tokens.source.forget(&token).await;
            if !(token.is_reused && std::mem::take(&mut may_repeat)) {
                return result;
            }
        }
    }

    async fn connect_with_token(
        &self,
        relay: &Relay,
        user: &str,
        token: &AccessToken,
    ) -> Result<AsyncSmtpConnection, MailError> {
        let mut connection = self.open(relay).await?;
        if !connection.server_info().supports_auth_mechanism(Mechanism::Xoauth2) {
            let reason = "the server does not offer XOAUTH2; check the address, or use a password".to_owned();
            return Err(MailError::Refused { server: relay.name(), stage: "the login", reason });
        }
        let login = async {
            let credentials = Credentials::new(user.to_owned(), token.text.to_string());
            let answer = connection.command(commands::Auth::new(Mechanism::Xoauth2, credentials, None)?).await?;
            // Gmail signals a failed login with a challenge, and sends the reason only after the client replies with an empty line.
            // lettre's own login would hide that reason.
            if answer.has_code(334) { connection.command("\r\n").await } else { Ok(answer) }
        };
        self.run(relay, SmtpStage::TokenLogin, login).await?;
        Ok(connection)
    }

    async fn open(&self, relay: &Relay) -> Result<AsyncSmtpConnection, MailError> {
        let name = ClientId::Domain(self.domain());
        let tls = if relay.encryption == Encryption::Implicit { Some(self.tls(relay).await?) } else { None };
        let connecting = AsyncSmtpConnection::connect_tokio1((relay.host.clone(), relay.port), None, &name, tls, None);
        let mut connection = self.run(relay, SmtpStage::Connection, Box::pin(connecting)).await?;
        if relay.encryption == Encryption::StartTls {
            if !connection.can_starttls() {
                let reason = "the server does not offer STARTTLS; use its port for TLS, or send without TLS \
                    if it is a relay on a trusted network"
                    .to_owned();
                return Err(MailError::Unavailable { server: relay.name(), stage: "the start of TLS", reason });
            }
            let tls = self.tls(relay).await?;
            self.run(relay, SmtpStage::StartTls, Box::pin(connection.starttls(tls, &name))).await?;
        }
        Ok(connection)
    }

    async fn tls(&self, relay: &Relay) -> Result<TlsParameters, MailError> {
        let mut builder = TlsParameters::builder(relay.host.clone());
        for authority in &self.authorities {
            builder = builder.add_root_certificate(authority.clone());
        }
        // This reads the operating system's CAs from disk.
        match tokio::task::spawn_blocking(|| builder.build_rustls()).await {
            Ok(built) => built.map_err(|error| MailError::Invalid(format!("cannot use the CAs: {error}"))),
            Err(error) => Err(MailError::Unavailable {
                server: relay.host.clone(),
                stage: "the start of TLS",
                reason: error.to_string(),
            }),
        }
    }

    async fn run<T>(
        &self,
        relay: &Relay,
        stage: SmtpStage,
        work: impl Future<Output = Result<T, smtp::Error>>,
    ) -> Result<T, MailError> {
        let timeout = self.timeout;
        let (permanent, reason) = match tokio::time::timeout(timeout, work).await {
            Ok(Ok(value)) => return Ok(value),
            Ok(Err(error)) => (error.is_permanent() || error.is_client(), error.to_string()),
            Err(_) => (false, format!("no response within {timeout:?}")),
        };
        // A refusal before the login is specific to this server, so the next one may work.
        let (stage, refused, fix) = match stage {
            SmtpStage::Connection => ("the connection", false, "; check the address and the CA"),
            SmtpStage::StartTls => ("the start of TLS", false, "; check the port and the CA"),
            SmtpStage::Login if refuses_passwords(&reason) => (
                "the login",
                permanent,
                "; the server does not accept passwords: set oauth_token_url and oauth_client_id",
            ),
            SmtpStage::Login => ("the login", permanent, "; check the user and the secret"),
            SmtpStage::TokenLogin => ("the login", permanent, TOKEN_REMEDY),
            SmtpStage::Sender => ("the sender", permanent, "; check the `from` and `user` settings"),
            SmtpStage::Mail => ("the delivery", permanent, ""),
        };
        let server = relay.name();
        let reason = printable(&reason) + fix;
        Err(if refused {
            MailError::Refused { server, stage, reason }
        } else {
            MailError::Unavailable { server, stage, reason }
        })
    }
}

/// One line of limited length. A file name may look like an encoded word (RFC 2047), which the reader's program would decode. A zero-width
/// space breaks its opening mark, and still does so after any decoding of the header.
fn inert_subject(subject: &str) -> String {
    subject.chars().take(500).collect::<String>().replace(char::is_control, " ").replace("=?", "=\u{200b}?")
}

/// Matches Microsoft 365's error text, and the error that lettre returns if a server offers neither PLAIN nor LOGIN.
fn refuses_passwords(reason: &str) -> bool {
    let reason = reason.to_ascii_lowercase();
    reason.contains("basic authentication") || reason.contains("no compatible authentication mechanism")
}
