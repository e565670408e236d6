//! An open connection to a site, and the conditions under which a later step may use it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use flotilla_config::TimeSpan;

use crate::address::SiteAddress;
use crate::error::Result;
use crate::protocol::SiteLink;
use crate::site::SiteContext;

/// Longer than a minute, so that a schedule that looks every minute needs no new login.
const IDLE_TIMEOUT_DEFAULT: Duration = Duration::from_secs(90);
/// A server applies a new password or new permissions only at the login, so no connection is reused for longer than this.
pub(crate) const AGE_MAX: Duration = Duration::from_secs(15 * 60);
/// The least time that a server gets to answer the check before a reuse.
const CHECK_TIME_MIN: Duration = Duration::from_secs(2);

/// Dropping a connection closes it immediately, so that its slot can be used again.
pub(crate) struct Connection {
    pub site: Arc<SiteContext>,
    pub address: Arc<SiteAddress>,
    pub link: SiteLink,
    opened_at: Instant,
    pub login_time: Duration,
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.link.protocol().close();
    }
}

impl Connection {
    pub(crate) async fn open(site: &Arc<SiteContext>, address: &Arc<SiteAddress>) -> Result<Self> {
        let login = Box::pin(async {
            let opened_at = Instant::now();
            let link = site.open(address).await?;
            Ok(Self { site: site.clone(), address: address.clone(), link, opened_at, login_time: opened_at.elapsed() })
        });
        if site.has_login_turns(address) { site.login_turns.log_in(site.timeout, login).await } else { login.await }
    }

    pub(crate) fn is_reusable_after(&self, idle_time: Duration) -> bool {
        let idle_timeout = self.site.config.settings.idle_timeout.as_ref();
        idle_time < idle_timeout.map_or(IDLE_TIMEOUT_DEFAULT, TimeSpan::duration)
            && self.opened_at.elapsed() < AGE_MAX
            && self.link.protocol().is_reusable()
    }

    /// A firewall may have dropped the connection silently. The login took several round trips, so one answer must not take longer.
    pub(crate) async fn responds(&self) -> bool {
        let limit = self.login_time.max(CHECK_TIME_MIN).min(self.site.timeout);
        tokio::time::timeout(limit, self.link.protocol().responds()).await.unwrap_or(false)
    }
}
