//! Tries partners' passwords at the server that they come from. These logins use neither the site's pool nor its secrets, and their
//! failures do not hold the site back.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use flotilla_clock::now_ms;
use flotilla_config::SiteSettings;
use flotilla_credentials::random_password;
use flotilla_model::{Integration, IntegrationName, recovery};
use flotilla_settings::Service;
use flotilla_sites::SiteError;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use crate::clients::Services;

/// How long the result of a check is used. Each check is a failed login at the old server.
const TRUSTED_FOR: Duration = Duration::from_secs(60);
const DISTRUSTED_FOR: Duration = Duration::from_secs(5);
/// OpenSSH begins to drop connections when ten have not logged in yet.
const LOGINS_MAX: usize = 4;
/// The log treats an attempt as abandoned after twice this time.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(60);

/// Why the old server has not accepted a password.
#[derive(Clone, Debug, thiserror::Error)]
pub enum OldLoginError {
    /// The password was not sent.
    #[error("{0}")]
    NotAsked(String),
    #[error("{0}")]
    Refused(String),
    /// The password may have been sent.
    #[error("{0}")]
    Unclear(String),
}

/// The version of the site's settings, the end of the result's use, and the result.
type LastCheck = Option<(u64, Instant, Result<(), OldLoginError>)>;

pub(crate) struct OldServerLogins {
    checks: Mutex<BTreeMap<IntegrationName, Arc<tokio::sync::Mutex<LastCheck>>>>,
    logins: Semaphore,
}

impl Default for OldServerLogins {
    fn default() -> Self {
        Self { checks: Mutex::default(), logins: Semaphore::new(LOGINS_MAX) }
    }
}

/// Why passwords cannot be tried at a site. A server that is not identified by its own key could be anybody's.
pub fn why_not_an_old_server(row: &Integration) -> Option<&'static str> {
    let Some(Service::Site(settings)) = Service::of(row) else { return Some("it is not a site") };
    let against = |url: &String| match url.split_once("://").map(|(scheme, _)| scheme) {
        Some("sftp") => settings.host_keys.is_empty().then_some("it has no host_keys"),
        Some("ftpes" | "ftps" | "https") => settings
            .certificates
            .is_empty()
            .then_some("it has no certificates: set the fingerprint of the server's own"),
        _ => Some("its address is not one of SFTP, FTPS or HTTPS"),
    };
    row.urls.iter().find_map(against)
}

impl Services {
    /// Fails unless the site refuses a random password for a made-up name.
    pub async fn check_old_server(&self, site: &IntegrationName) -> Result<(), OldLoginError> {
        let version = self.log.view().state.integrations.get(site).map_or(0, |row| row.version);
        let last = Arc::clone(self.old_servers.checks.lock().entry(site.clone()).or_default());
        let mut last = last.lock().await;
        if let Some((_, _, result)) = last.as_ref().filter(|(of, until, _)| *of == version && Instant::now() < *until) {
            return result.clone();
        }
        let password = random_password().map_err(|error| OldLoginError::NotAsked(error.to_string()))?;
        let name = format!("flotilla-{:08x}", now_ms() as u32);
        let result = match self.log_in_at_old_server(site, &name, &password).await {
            Err(OldLoginError::Refused(_)) => Ok(()),
            Ok(()) => Err(format!("{site} has accepted a made-up name and password, so its answers prove nothing")),
            Err(error) => Err(format!("{site} has not refused a made-up login as expected: {error}")),
        };
        let result = result.map_err(OldLoginError::NotAsked);
        *last =
            Some((version, Instant::now() + if result.is_ok() { TRUSTED_FOR } else { DISTRUSTED_FOR }, result.clone()));
        result
    }

    /// Logs in with a partner's name and password, which is sent at most once.
    pub async fn log_in_at_old_server(
        &self,
        site: &IntegrationName,
        name: &str,
        password: &str,
    ) -> Result<(), OldLoginError> {
        let not_asked =
            |reason: &dyn std::fmt::Display| OldLoginError::NotAsked(format!("cannot ask {site}: {reason}"));
        recovery::check_contact(&self.log.view().state).map_err(|error| not_asked(&error))?;
        let (_, row) = self.row(Integration::SITE, site.as_str()).map_err(|error| not_asked(&error))?;
        if let Some(reason) = why_not_an_old_server(&row) {
            return Err(not_asked(&reason));
        }
        let as_partner = |settings: SiteSettings| SiteSettings { user: Some(name.to_owned()), ..settings };
        let client = self.site_with_password(site.as_str(), as_partner, password).map_err(|error| not_asked(&error))?;
        let deadline = tokio::time::Instant::now() + LOGIN_TIMEOUT;
        let turn = tokio::time::timeout(LOGIN_TIMEOUT / 2, self.old_servers.logins.acquire()).await;
        let _turn = turn.map_err(|_| not_asked(&"too many passwords are being tried"))?;
        match tokio::time::timeout_at(deadline, client.try_login()).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(error @ (SiteError::Unreachable(_) | SiteError::Invalid(_)))) => Err(not_asked(&error)),
            Ok(Err(SiteError::LoginRejected(why))) => Err(OldLoginError::Refused(why)),
            Ok(Err(error)) => Err(OldLoginError::Unclear(error.to_string())),
            Err(_) => Err(OldLoginError::Unclear(format!("{site} has not answered in time"))),
        }
    }
}
