//! A site, its slots and its connection test.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use flotilla_config::{SiteSettings, Size, TimeSpan};
use flotilla_tcp::Dialler;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use zeroize::Zeroizing;

use crate::Session;
use crate::address::{SiteAddress, check_site};
use crate::error::{Result, SiteError};
use crate::folder::NodeFolder;
use crate::http::Http;
use crate::protocol::SiteLink;
use crate::s3::{S3Client, UnfinishedUploads};
use crate::sftp::SftpClient;
use crate::throttle::{Pacer, within};
use crate::webdav::WebDavClient;

const CONNECTIONS_DEFAULT: u32 = 4;
const TIMEOUT_DEFAULT: Duration = Duration::from_secs(30);

/// Everything needed to reach a site.
pub struct SiteConfig {
    /// Alternative addresses for the same files, in the order in which they are tried.
    pub urls: Vec<String>,
    pub settings: SiteSettings,
    /// The password, the secret access key, or a bearer token for HTTPS without a user.
    pub secret: Zeroizing<String>,
    pub further_secrets: FurtherSecrets,
    /// The trusted CAs and the client certificate.
    pub tls: rustls::ClientConfig,
    /// The only folders that `file://` addresses may point into.
    pub local_roots: Vec<PathBuf>,
}

/// A site's secrets other than its password. Missing ones are empty.
#[derive(Default)]
pub struct FurtherSecrets {
    /// SFTP: a key without a passphrase.
    pub private_key: Zeroizing<String>,
    pub proxy_password: Zeroizing<String>,
    /// S3: the token of temporary credentials.
    pub session_token: Zeroizing<String>,
}

/// The client of one site on one node, with the limits that its sessions share.
pub struct Site {
    context: Arc<SiteContext>,
    slots: Arc<Semaphore>,
}

/// A permit to use one of a site's connections.
pub struct Slot(OwnedSemaphorePermit);

pub(crate) struct SiteContext {
    pub config: SiteConfig,
    pub timeout: Duration,
    pub pacer: Pacer,
    pub dialler: Dialler,
    pub http: Http,
    pub uploads: UnfinishedUploads,
}

fn check(urls: &[String], settings: &SiteSettings) -> Result<()> {
    check_site(urls, settings).map_err(|(field, why)| SiteError::Invalid(format!("{field}: {why}")))
}

impl Site {
    /// Checks the configuration; no connection is made.
    pub fn new(config: SiteConfig) -> Result<Self> {
        let settings = &config.settings;
        check(&config.urls, settings)?;
        let timeout = settings.timeout.as_ref().map_or(TIMEOUT_DEFAULT, TimeSpan::duration);
        let connections = settings.max_connections.unwrap_or(CONNECTIONS_DEFAULT) as usize;
        let context = SiteContext {
            timeout,
            pacer: Pacer::new(settings.max_rate.as_ref().map(Size::bytes)),
            dialler: Dialler::default(),
            http: Http::new(&config, timeout, connections)?,
            uploads: UnfinishedUploads::default(),
            config,
        };
        Ok(Self { context: Arc::new(context), slots: Arc::new(Semaphore::new(connections)) })
    }

    /// Waits for a free slot and connects.
    pub async fn connect(&self) -> Result<Session> {
        self.connect_in(self.slot().await?).await
    }

    /// The next address is tried after a retryable failure, never after a refusal.
    pub async fn connect_in(&self, Slot(slot): Slot) -> Result<Session> {
        let mut urls = self.context.config.urls.iter().peekable();
        while let Some(url) = urls.next() {
            let address = SiteAddress::parse(url).map_err(SiteError::Invalid)?;
            let has_next = urls.peek().is_some();
            let attempt = async {
                let link = self.context.open(&address).await?;
                // HTTP has no login: only a request shows whether an address works.
                if has_next {
                    link.protocol().probe().await?;
                }
                Ok::<_, SiteError>(link)
            };
            match attempt.await {
                Err(error) if has_next && error.is_retryable() => {}
                link => return Ok(Session::new(self.context.clone(), address, link?, slot)),
            }
        }
        Err(SiteError::Invalid("a site needs an address".into()))
    }

    /// Logs in at one address and checks the base folder, without changing anything.
    pub async fn test(&self, url: &str) -> Result<String> {
        check(&[url.to_owned()], &self.context.config.settings)?;
        let busy = |_| SiteError::Failed("all connections are in use; try later or raise `max_connections`".into());
        let _slot = within(self.context.timeout, self.slot()).await.map_err(busy)??;
        let address = SiteAddress::parse(url).map_err(SiteError::Invalid)?;
        self.context.open(&address).await?.protocol().probe().await
    }

    /// Waits until a connection is free.
    pub async fn slot(&self) -> Result<Slot> {
        self.slots.clone().acquire_owned().await.map(Slot).map_err(|error| SiteError::Unreachable(error.to_string()))
    }
}

impl SiteContext {
    pub(crate) async fn open(self: &Arc<Self>, address: &SiteAddress) -> Result<SiteLink> {
        crate::proxy::check_login(self, address).await?;
        Ok(match address {
            SiteAddress::Sftp { host, port, base } => {
                SiteLink::Tree(Arc::new(Box::pin(SftpClient::connect(self, host, *port, base)).await?))
            }
            SiteAddress::WebDav(url) => SiteLink::Tree(Arc::new(WebDavClient::new(self.clone(), url))),
            SiteAddress::S3 { bucket, prefix } => {
                SiteLink::Bucket(Arc::new(S3Client::new(self.clone(), bucket, prefix)?))
            }
            SiteAddress::Folder(path) => SiteLink::Tree(Arc::new(NodeFolder::new(self, path).await?)),
        })
    }

    pub(crate) fn user(&self) -> &str {
        self.config.settings.user.as_deref().unwrap_or_default()
    }
}
