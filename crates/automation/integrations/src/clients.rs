//! One client per integration. It is cached until the settings change, since it holds the connection and bandwidth limits.

use std::collections::BTreeMap;
use std::error::Error;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

use flotilla_config::SiteSettings;
use flotilla_integration_core::HealthOfAll;
use flotilla_mail::Mailer;
use flotilla_model::{Integration, IntegrationName, NodeId, recovery};
use flotilla_openpgp::{PrivateKey, PublicKey};
use flotilla_pki::{ReceiverAuthorities, ReceiverTrust, SecretHandle};
use flotilla_replicated_log::ReplicatedLog;
use flotilla_scanner::Scanner;
use flotilla_settings::{SecretPart, Service};
use flotilla_sites::{FurtherSecrets, Site, SiteConfig};
use flotilla_tracking::Tracker;
use parking_lot::Mutex;
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, SupportedProtocolVersion};

use crate::SecretParts;
use crate::as2_partners::As2Cache;
use crate::edges::NodeEdges;
use crate::expiry::{ExpiryDates, ExpiryKind};
use crate::site_pools::SitePools;

/// Why no client is available for an integration.
#[derive(Debug, thiserror::Error)]
pub enum ServiceError {
    #[error("there is no {kind} {name}")]
    Missing { kind: &'static str, name: String },
    #[error("{name} cannot be used: {reason}")]
    Unusable { name: String, reason: String },
}

#[derive(Clone)]
enum ServiceClient {
    Site(Arc<Site>),
    Scanner(Arc<Scanner>),
    Mail(Arc<Mailer>),
    Tracking(Arc<Tracker>),
}

pub struct Services {
    pub(crate) node: NodeId,
    pub(crate) log: Arc<dyn ReplicatedLog>,
    pub(crate) secrets: SecretHandle,
    trust: ReceiverTrust,
    /// The folder under which this node allows `file://` sites.
    sites_dir: Option<PathBuf>,
    /// The cached clients, each with the version of its settings.
    clients: Mutex<BTreeMap<IntegrationName, (u64, ServiceClient)>>,
    pub(crate) edges: Arc<NodeEdges>,
    pub(crate) pools: SitePools,
    pub(crate) old_servers: crate::old_servers::OldServerLogins,
    pub(crate) as2: As2Cache,
    pub expiry_dates: Arc<ExpiryDates>,
    /// From the last review: the items of each kind that expire soon, and those that have expired.
    pub(crate) expiry_counts: Mutex<Vec<(ExpiryKind, [usize; 2])>>,
    pub(crate) health: HealthOfAll,
    /// When each integration was last used, and with which version of its settings.
    pub(crate) used: Mutex<BTreeMap<IntegrationName, (u64, Instant)>>,
}

pub(crate) fn unusable(name: &str, reason: impl ToString) -> ServiceError {
    ServiceError::Unusable { name: name.to_owned(), reason: reason.to_string() }
}

macro_rules! client_of_kind {
    ($($method:ident: $variant:ident, $client:ty, $kind:ident;)*) => {$(
        pub fn $method(&self, name: &str) -> Result<Arc<$client>, ServiceError> {
            match self.client(Integration::$kind, name)? {
                ServiceClient::$variant(client) => Ok(client),
                _ => Err(ServiceError::Missing { kind: Integration::$kind, name: name.to_owned() }),
            }
        }
    )*};
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("its secret cannot be decrypted with the cluster secret: set it again")]
pub(crate) struct SealedSecret;

impl Services {
    pub fn new(
        node: NodeId,
        log: Arc<dyn ReplicatedLog>,
        secrets: SecretHandle,
        trust: ReceiverTrust,
        sites_dir: Option<PathBuf>,
    ) -> Self {
        Self {
            node,
            log,
            secrets,
            trust,
            sites_dir,
            clients: Mutex::default(),
            edges: Arc::default(),
            pools: SitePools::default(),
            old_servers: Default::default(),
            as2: As2Cache::default(),
            expiry_dates: Arc::default(),
            expiry_counts: Mutex::default(),
            health: HealthOfAll::default(),
            used: Mutex::default(),
        }
    }

    client_of_kind! {
        site: Site, Site, SITE;
        scanner: Scanner, Scanner, SCANNER;
        mailer: Mail, Mailer, MAIL;
        tracker: Tracking, Tracker, TRACKING;
    }

    pub fn public_key(&self, name: &str) -> Result<PublicKey, ServiceError> {
        let Some(Service::PgpKey(settings)) = Service::of(&self.row(Integration::PGP_KEY, name)?.1) else {
            return Err(unusable(name, "its settings cannot be read"));
        };
        PublicKey::parse(settings.public_key.as_bytes()).map_err(|error| unusable(name, error))
    }

    pub fn private_key(&self, name: &str) -> Result<PrivateKey, ServiceError> {
        let (key, row) = self.row(Integration::PGP_KEY, name)?;
        let secret = self.secret(&key, &row).map_err(|error| unusable(name, error))?.text(SecretPart::Password);
        PrivateKey::parse(secret.as_bytes(), None).map_err(|error| unusable(name, error))
    }

    pub(crate) fn row(
        &self,
        kind: &'static str,
        name: &str,
    ) -> Result<(IntegrationName, Arc<Integration>), ServiceError> {
        let state = self.log.view().state;
        let key = IntegrationName::parse(name).ok();
        let row = key.as_ref().and_then(|key| state.integrations.shared(key)).filter(|row| row.kind == kind).cloned();
        key.zip(row).ok_or_else(|| ServiceError::Missing { kind, name: name.to_owned() })
    }

    fn client(&self, kind: &'static str, name: &str) -> Result<ServiceClient, ServiceError> {
        let (key, row) = self.row(kind, name)?;
        recovery::check_contact(&self.log.view().state).map_err(|error| unusable(name, error))?;
        let mut clients = self.clients.lock();
        if let Some((_, client)) = clients.get(&key).filter(|(version, _)| *version == row.version)
            && !matches!(client, ServiceClient::Tracking(tracker) if !tracker.is_for(&self.log.view().state))
        {
            return Ok(client.clone());
        }
        let client = self.build(&key, &row).map_err(|error| unusable(name, error))?;
        clients.insert(key, (row.version, client.clone()));
        Ok(client)
    }

    /// Closes the connections of integrations that were removed.
    pub(crate) fn drop_removed(&self) {
        let state = self.log.view().state;
        self.clients.lock().retain(|name, _| state.integrations.contains(name));
        self.as2.drop_removed(&state);
    }

    pub(crate) fn secret(&self, name: &IntegrationName, row: &Integration) -> Result<SecretParts, SealedSecret> {
        SecretParts::open(&self.secrets.current(), name, row).ok_or(SealedSecret)
    }

    pub(crate) fn tls(&self, row: &Integration, parts: &SecretParts) -> Result<ClientConfig, Box<dyn Error>> {
        self.tls_with(row, parts, &[&TLS13, &TLS12])
    }

    fn tls_with(
        &self,
        row: &Integration,
        parts: &SecretParts,
        versions: &[&'static SupportedProtocolVersion],
    ) -> Result<ClientConfig, Box<dyn Error>> {
        let pem = &row.authorities_pem;
        let authorities =
            if pem.is_empty() { ReceiverAuthorities::default() } else { ReceiverAuthorities::parse(pem.as_bytes())? };
        let mut tls = self.trust.client_config_with(&authorities, versions)?;
        tls.alpn_protocols.clear();
        if let Some(identity) = parts.client_identity()? {
            identity.present_in(&mut tls);
        }
        Ok(tls)
    }

    /// A new client that uses only one of the site's Edges.
    pub(crate) fn site_through(&self, name: &str, edge: &str) -> Result<Site, ServiceError> {
        let (key, row) = self.row(Integration::SITE, name)?;
        let Some(Service::Site(mut settings)) = Service::of(&row) else {
            return Err(unusable(name, "its settings cannot be read"));
        };
        settings.edges = vec![edge.to_owned()];
        let parts = self.secret(&key, &row).map_err(|error| unusable(name, error))?;
        let site = self.tls(&row, &parts).and_then(|tls| self.build_site(&row, &parts, settings, tls));
        site.map_err(|error| unusable(name, error))
    }

    /// A new client that has only this password: neither the site's key nor its client certificate can make its login succeed.
    pub(crate) fn site_with_password(
        &self,
        name: &str,
        change: impl FnOnce(SiteSettings) -> SiteSettings,
        password: &str,
    ) -> Result<Site, ServiceError> {
        let (key, row) = self.row(Integration::SITE, name)?;
        let Some(Service::Site(settings)) = Service::of(&row) else {
            return Err(unusable(name, "its settings cannot be read"));
        };
        let parts = self.secret(&key, &row).map_err(|error| unusable(name, error))?.for_other_user(password);
        let site = self.tls(&row, &parts).and_then(|tls| self.build_site(&row, &parts, change(settings), tls));
        site.map_err(|error| unusable(name, error))
    }

    fn build_site(
        &self,
        row: &Integration,
        parts: &SecretParts,
        settings: SiteSettings,
        tls: ClientConfig,
    ) -> Result<Site, Box<dyn Error>> {
        Ok(Site::new(SiteConfig {
            urls: row.urls.clone(),
            settings,
            secret: parts.text(SecretPart::Password),
            further_secrets: FurtherSecrets {
                private_key: parts.text(SecretPart::PrivateKey),
                proxy_password: parts.text(SecretPart::ProxyPassword),
                session_token: parts.text(SecretPart::SessionToken),
                api_key: parts.text(SecretPart::ApiKey),
            },
            tls,
            tls12: self.tls_with(row, parts, &[&TLS12])?,
            local_roots: self.sites_dir.iter().cloned().collect(),
            edge_dialler: Some(self.edges.clone()),
        })?)
    }

    fn build(&self, name: &IntegrationName, row: &Integration) -> Result<ServiceClient, Box<dyn Error>> {
        let parts = self.secret(name, row)?;
        let secret = parts.text(SecretPart::Password);
        let urls = &row.urls;
        let pem = &row.authorities_pem;
        let tls = self.tls(row, &parts)?;
        Ok(match Service::of(row) {
            Some(Service::Site(settings)) => {
                ServiceClient::Site(Arc::new(self.build_site(row, &parts, settings, tls)?))
            }
            Some(Service::Scanner(settings)) => ServiceClient::Scanner(Arc::new(Scanner::new(urls, settings, tls)?)),
            Some(Service::Mail(settings)) => {
                ServiceClient::Mail(Arc::new(Mailer::new(urls, settings, secret, pem, tls)?))
            }
            Some(Service::Tracking(settings)) => {
                let cluster = format!("{:032x}", recovery::lineage(&self.log.view().state));
                ServiceClient::Tracking(Arc::new(Tracker::new(cluster, urls, settings, secret, tls)?))
            }
            _ => return Err("its settings cannot be read".into()),
        })
    }
}
