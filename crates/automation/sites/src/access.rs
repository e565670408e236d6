//! Finds out whether `send` and `fetch` would work at a site, without changing anything there.

use crate::Session;
use crate::error::{Result, SiteError};
use crate::names::check_path;
use crate::protocol::SiteProtocol;

/// The most folders that the test of a site checks, since each may need a listing.
const USES_MAX: usize = 10;

pub(crate) const WRITING_UNTESTED: &str = "not tested: whether the site accepts a file (`site test --probe` sends one)";

const REMOVING_UNTESTED: &str = "not tested: whether the site lets files be removed";

/// A description of what a successful check could not find out.
pub(crate) type Untested = Option<&'static str>;

/// A step's use of a folder at a site.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum SiteUse {
    Send(String),
    Fetch(String),
    /// A `fetch` that deletes or moves the files.
    Remove(String),
    /// The `move_to` of a `fetch`. `None` if the folder has placeholders.
    MoveTo(Option<String>),
}

async fn check_use(protocol: &dyn SiteProtocol, usage: &SiteUse) -> Result<Untested> {
    let (SiteUse::Send(folder) | SiteUse::Fetch(folder) | SiteUse::Remove(folder) | SiteUse::MoveTo(Some(folder))) =
        usage
    else {
        return protocol.check_writing().map(|()| None);
    };
    if !folder.is_empty() {
        check_path(folder)?;
    }
    match usage {
        SiteUse::Send(_) => protocol.check_sending(folder).await,
        SiteUse::Fetch(_) => protocol.check_fetching(folder).await,
        SiteUse::Remove(_) => protocol.check_removing().map(|()| Some(REMOVING_UNTESTED)),
        // The remark of the removal covers what remains unknown.
        SiteUse::MoveTo(_) => protocol.check_sending(folder).await.map(|_| None),
    }
}

/// Returns the end of a test's report. A site without known uses must allow either sending or fetching.
pub(crate) async fn check_uses(protocol: &dyn SiteProtocol, uses: &[SiteUse]) -> Result<String> {
    let mut remarks = Vec::new();
    if uses.is_empty() {
        match protocol.check_sending("").await {
            Err(error) if !error.concerns_site() => {
                let untested = protocol.check_fetching("").await.map_err(|_| error.clone())?;
                remarks.push(format!("`send` would fail: {error}"));
                remarks.extend(untested.map(str::to_owned));
            }
            checked => remarks.extend(checked?.map(str::to_owned)),
        }
    }
    for usage in uses.iter().take(USES_MAX) {
        let untested = check_use(protocol, usage).await.map_err(|error| match usage {
            _ if error.concerns_site() => error,
            SiteUse::Send(folder) => SiteError::Refused(format!("a route sends to /{folder}, but {error}")),
            SiteUse::Fetch(folder) => SiteError::Refused(format!("a route fetches from /{folder}, but {error}")),
            SiteUse::Remove(folder) => SiteError::Refused(format!("a route removes files from /{folder}, but {error}")),
            SiteUse::MoveTo(Some(folder)) => {
                SiteError::Refused(format!("a route moves files to /{folder}, but {error}"))
            }
            SiteUse::MoveTo(None) => SiteError::Refused(format!("a route moves files, but {error}")),
        })?;
        remarks.extend(untested.map(str::to_owned));
    }
    if uses.len() > USES_MAX {
        remarks.push(format!("not tested: {} more folders (use `route test`)", uses.len() - USES_MAX));
    }
    remarks.dedup();
    Ok(remarks.iter().flat_map(|remark| ["; ", remark.as_str()]).collect())
}

impl Session {
    /// Fails if the site shows that the step would fail. Otherwise returns what the check could not find out.
    pub async fn check_use(&self, usage: &SiteUse) -> Result<Option<&'static str>> {
        let link = self.link().await?;
        check_use(link.protocol(), usage).await
    }

    /// Fails if the login itself shows that it may not download files.
    pub async fn check_reading(&self) -> Result<()> {
        self.link().await?.protocol().check_reading()
    }

    /// Finds out whether the login is the reason why `fetch` cannot list its folder.
    pub async fn explain_failed_listing(&self, error: SiteError) -> SiteError {
        if self.kind().probes_login
            && matches!(error, SiteError::Refused(_))
            && let Ok(link) = self.link().await
        {
            return link.protocol().explain_failed_listing(error).await;
        }
        error
    }

    /// Whether the site has real folders or objects. An API has only fixed addresses, which cannot be moved or deleted.
    pub fn has_stored_files(&self) -> bool {
        !self.kind().has("downloads")
    }

    /// Whether the protocol shows no open writer, and has no conditional removal.
    pub fn hides_writers(&self) -> bool {
        matches!(self.kind().scheme(), "sftp" | "ftpes" | "ftps" | "file")
    }

    /// Whether a delivery that replaces nothing would find this name taken.
    pub async fn refuses_name(&self, path: &str) -> Result<bool> {
        let link = self.link().await?;
        Ok(self.is_taken(path).await? || link.protocol().has_unlisted_file(path).await?)
    }
}
