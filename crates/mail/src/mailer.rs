//! The dialogue with a mail server. Each stage has a deadline, since lettre's own timeout covers only the connection.

use std::time::Duration;

use flotilla_config::MailSettings;
use lettre::Message;
use lettre::message::Mailbox;
use lettre::message::header::{HeaderName, HeaderValue};
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS};
use lettre::transport::smtp::client::{AsyncSmtpConnection, Certificate, TlsParameters};
use lettre::transport::smtp::extension::ClientId;
use lettre::transport::smtp::{self, commands};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use zeroize::Zeroizing;

use crate::settings::{Encryption, Relay, mailbox};
use crate::{MailError, check_mail};

const QUIT_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone, Copy)]
enum SmtpStage {
    Connection,
    StartTls,
    Login,
    Sender,
    Mail,
}

/// One node's client of a mail server.
pub struct Mailer {
    relays: Vec<Relay>,
    settings: MailSettings,
    from: Mailbox,
    password: Zeroizing<String>,
    authorities: Vec<Certificate>,
}

impl Mailer {
    /// Trusts `authorities_pem`, which may be empty, besides the CAs of the operating system.
    pub fn new(
        urls: &[String],
        settings: MailSettings,
        password: Zeroizing<String>,
        authorities_pem: &str,
    ) -> Result<Self, MailError> {
        check_mail(urls, &settings).map_err(|(_, problem)| MailError::Invalid(problem))?;
        let relays: Result<_, _> = urls.iter().map(|url| Relay::parse(url, settings.without_tls)).collect();
        let authorities = CertificateDer::pem_slice_iter(authorities_pem.as_bytes())
            .map(|der| Certificate::from_der(der.ok()?.to_vec()).ok())
            .collect::<Option<Vec<_>>>()
            .filter(|found| !found.is_empty() || authorities_pem.trim().is_empty())
            .ok_or_else(|| MailError::Invalid("the CAs are not certificates in PEM".to_owned()))?;
        let from = mailbox(&settings.from).map_err(MailError::Invalid)?;
        Ok(Self { relays: relays.map_err(MailError::Invalid)?, settings, from, password, authorities })
    }

    /// Sends plain text. The same `id` and recipient give the same `Message-ID`, by which receivers drop repetitions.
    pub async fn send(&self, to: &str, subject: &str, body: &str, id: &str) -> Result<(), MailError> {
        let message = self.compose(to, subject, body, id)?;
        let mut result = Ok(());
        for relay in &self.relays {
            result = self.deliver(relay, &message).await;
            if !result.as_ref().is_err_and(MailError::is_retryable) {
                break;
            }
        }
        result
    }

    /// Connects, logs in and names the sender. Sends no mail.
    pub async fn test(&self, url: &str) -> Result<String, MailError> {
        let relay = Relay::parse(url, self.settings.without_tls).map_err(MailError::Invalid)?;
        let mut connection = self.connect(&relay).await?;
        let sender = commands::Mail::new(Some(self.from.email.clone()), Vec::new());
        self.run(&relay, SmtpStage::Sender, connection.command(sender)).await?;
        let _ = tokio::time::timeout(QUIT_TIMEOUT, connection.quit()).await;
        let tls = if self.settings.without_tls { "without" } else { "with" };
        let login = self.settings.user.as_ref().map(|user| format!(" as {user}")).unwrap_or_default();
        Ok(format!("connected {tls} TLS{login}; the server accepts the sender {}", self.from.email))
    }

    fn compose(&self, to: &str, subject: &str, body: &str, id: &str) -> Result<Message, MailError> {
        let to = mailbox(to).map_err(MailError::Invalid)?;
        let digest = ring::digest::digest(&ring::digest::SHA256, format!("{}\n{id}", to.email).as_bytes());
        let unique = digest.as_ref()[..16].iter().fold(0, |number, byte| (number << 8) | u128::from(*byte));
        let header = |name, value: &str| HeaderValue::new(HeaderName::new_from_ascii_str(name), value.to_owned());
        Message::builder()
            .from(self.from.clone())
            .to(to)
            .subject(subject.chars().take(500).collect::<String>().replace(char::is_control, " "))
            .message_id(Some(format!("<{unique:032x}@{}>", self.domain())))
            // RFC 3834: prevents out-of-office replies.
            .raw_header(header("Auto-Submitted", "auto-generated"))
            .raw_header(header("MIME-Version", "1.0"))
            .raw_header(header("Content-Type", "text/plain; charset=utf-8"))
            // Some servers read a lone CR as the end of a line, and so a following dot as the end of the mail.
            .body(body.replace("\r\n", "\n").replace('\r', "\n").replace('\0', "\u{fffd}"))
            .map_err(|error| MailError::Invalid(format!("cannot compose the mail: {error}")))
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

    async fn connect(&self, relay: &Relay) -> Result<AsyncSmtpConnection, MailError> {
        let name = ClientId::Domain(self.domain());
        let tls = if relay.encryption == Encryption::Implicit { Some(self.tls(relay).await?) } else { None };
        let connecting = AsyncSmtpConnection::connect_tokio1((relay.host.clone(), relay.port), None, &name, tls, None);
        let mut connection = self.run(relay, SmtpStage::Connection, Box::pin(connecting)).await?;
        if relay.encryption == Encryption::StartTls {
            let tls = self.tls(relay).await?;
            self.run(relay, SmtpStage::StartTls, Box::pin(connection.starttls(tls, &name))).await?;
        }
        if let Some(user) = &self.settings.user {
            let credentials = Credentials::new(user.clone(), self.password.to_string());
            self.run(relay, SmtpStage::Login, connection.auth(DEFAULT_MECHANISMS, &credentials)).await?;
        }
        Ok(connection)
    }

    async fn tls(&self, relay: &Relay) -> Result<TlsParameters, MailError> {
        let mut builder = TlsParameters::builder(relay.host.clone());
        for authority in &self.authorities {
            builder = builder.add_root_certificate(authority.clone());
        }
        // The CAs of the operating system are read from disk.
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
        let timeout = self.settings.timeout.as_ref().map_or(Duration::from_secs(15), |timeout| timeout.duration());
        let (permanent, reason) = match tokio::time::timeout(timeout, work).await {
            Ok(Ok(value)) => return Ok(value),
            Ok(Err(error)) => (error.is_permanent() || error.is_client(), error.to_string()),
            Err(_) => (false, format!("no answer within {timeout:?}")),
        };
        // Before the login, a refusal concerns this server alone, and the next one may work.
        let (stage, refused, fix) = match stage {
            SmtpStage::Connection => ("the connection", false, "; check the address and the CA"),
            SmtpStage::StartTls => ("the start of TLS", false, "; check the port and the CA"),
            SmtpStage::Login => ("the login", permanent, "; check user and the secret"),
            SmtpStage::Sender => ("the sender", permanent, "; check from and user"),
            SmtpStage::Mail => ("the delivery", permanent, ""),
        };
        let server = format!("{}:{}", relay.host, relay.port);
        let reason = reason.chars().take(300).collect::<String>().replace(char::is_control, " ") + fix;
        Err(if refused {
            MailError::Refused { server, stage, reason }
        } else {
            MailError::Unavailable { server, stage, reason }
        })
    }
}
