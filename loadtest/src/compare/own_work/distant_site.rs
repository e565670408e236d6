//! OpenSSH's server as a partner's site, reached through relays with a delay.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use tokio::process::Command;

use super::relay::Relay;
use crate::compare::files::{ClientSettings, Sftp, Sshd};
use crate::compare::programs::output_of;
use crate::compare::sizes::Sizes;
use crate::testbed::Testbed;

pub(super) struct DistantSite {
    server: Sshd,
    round_trip: Duration,
}

impl DistantSite {
    pub(super) async fn start(dir: &Path, sizes: &Sizes) -> Result<Self> {
        let server = Sshd::start(&dir.join("site")).await?;
        Ok(Self { server, round_trip: Duration::from_millis(sizes.round_trip_ms) })
    }

    /// Creates a folder on the server, and returns its path on this machine.
    pub(super) fn folder(&self, name: &str) -> Result<PathBuf> {
        let folder = self.server.files().join(name);
        fs::create_dir_all(&folder).with_context(|| format!("cannot create {}", folder.display()))?;
        Ok(folder)
    }

    /// Adds a site with default settings to the cluster, for the folder of the same name. Each site has a relay of its own, so no case finds
    /// connections that another case has opened.
    pub(super) async fn add_to(&self, testbed: &Testbed, name: &str) -> Result<Relay> {
        let relay = Relay::start(self.server.port, self.round_trip).await?;
        let folder = reqwest::Url::from_file_path(self.folder(name)?).ok().context("the site's folder is relative")?;
        let url = format!("sftp://127.0.0.1:{}{}", relay.port, folder.path());
        let described = output_of(Command::new("ssh-keygen").arg("-lf").arg(self.server.dir.join("host.pub"))).await?;
        let fingerprint = described.split(' ').nth(1).context("ssh-keygen printed no fingerprint")?;
        let user = format!("user={}", self.server.user);
        let host_keys = format!("host_keys={fingerprint}");
        let key = self.server.dir.join("user").display().to_string();
        let words = ["integration", "set", "site", name, "--server", &url, "--secret-file", &key, &user, &host_keys];
        testbed.cluster.command(0, &words).await?;
        Ok(relay)
    }

    /// OpenSSH's client with its default settings, and the relay that it uses.
    pub(super) async fn client(&self) -> Result<(Sftp, Relay)> {
        let relay = Relay::start(self.server.port, self.round_trip).await?;
        Ok((self.server.client(relay.port, ClientSettings::Defaults)?, relay))
    }
}
