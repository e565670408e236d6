//! Sends files to a distant site and fetches files from it, with Flotilla and with one `sftp` session. Every time includes the login.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};

use super::account::CaseAccount;
use super::distant_site::DistantSite;
use super::{DEADLINE, Spent, timed};
use crate::compare::contents::{check_copy, write_random};
use crate::compare::files::openssh_version;
use crate::compare::programs::seconds_of;
use crate::compare::sizes::Sizes;
use crate::compare::{RoundResult, Values};
use crate::events::Queue;
use crate::testbed::Testbed;

pub(super) const SMALL_BYTES: u64 = 4096;

/// The files of a case.
pub(super) struct Originals {
    pub(super) dir: PathBuf,
    pub(super) names: Vec<String>,
}

impl Originals {
    pub(super) fn make(dir: PathBuf, count: u64, bytes: u64) -> Result<Self> {
        fs::create_dir_all(&dir)?;
        let names: Vec<String> = (0..count).map(|number| format!("file-{number}")).collect();
        names.iter().try_for_each(|name| write_random(&dir.join(name), bytes))?;
        Ok(Self { dir, names })
    }

    pub(super) async fn upload(&self, account: &CaseAccount<'_>) -> Result<()> {
        for name in &self.names {
            account.upload(&self.dir.join(name), name).await?;
        }
        Ok(())
    }

    /// The folder must hold these files and nothing else.
    pub(super) fn check(&self, folder: &Path) -> Result<()> {
        let found = fs::read_dir(folder)?.count();
        let count = self.names.len();
        ensure!(found == count, "{} has {found} files instead of {count}", folder.display());
        self.names.iter().try_for_each(|name| check_copy(&self.dir.join(name), &folder.join(name)))
    }

    /// The commands of a script that hides each file until it is complete, as the `send` step does.
    fn put_and_rename(&self, folder: &Path) -> String {
        let from = self.dir.display();
        let to = folder.display();
        let lines = |name: &String| format!("put {from}/{name} {to}/{name}.tmp\nrename {to}/{name}.tmp {to}/{name}\n");
        self.names.iter().map(lines).collect::<Vec<_>>().concat()
    }
}

pub(in crate::compare) async fn measure_ours(testbed: &Testbed, dir: &Path, sizes: &Sizes) -> Result<Values> {
    let site = DistantSite::start(dir, sizes).await?;
    let small = Originals::make(dir.join("small"), sizes.site_files, SMALL_BYTES)?;
    let large = Originals::make(dir.join("large"), 1, sizes.send_mib << 20)?;
    let files = sizes.site_files as f64;
    let megabytes = (sizes.send_mib << 20) as f64 / 1e6;
    let (routed, logins) = send_by_route(testbed, &site, &small).await?;
    let sent = send(testbed, &site, "send", &small).await?;
    let fetched = fetch(testbed, &site, &small, &dir.join("fetched")).await?;
    let sent_large = send(testbed, &site, "large", &large).await?;
    let mut values = Values::from([
        ("route_logins".to_owned(), logins as f64),
        ("large_mb_per_s".to_owned(), megabytes / sent_large.seconds),
        ("large_servers_us_per_mb".to_owned(), sent_large.nodes_s * 1e6 / megabytes),
    ]);
    for (case, spent) in [("route", routed), ("send", sent), ("fetch", fetched)] {
        values.insert(format!("{case}_per_s"), files / spent.seconds);
        values.insert(format!("{case}_servers_us"), spent.nodes_s * 1e6 / files);
    }
    Ok(values)
}

async fn send(testbed: &Testbed, site: &DistantSite, name: &str, files: &Originals) -> Result<Spent> {
    let _relay = site.add_to(testbed, name).await?;
    let account = CaseAccount::add(testbed, name).await?;
    files.upload(&account).await?;
    let spent = account.run(&["select", &format!("send site={name}")]).await?;
    files.check(&site.folder(name)?)?;
    Ok(spent)
}

/// Uploads the files one after the other. Returns the time until the last one is sent, and the number of logins at the site.
async fn send_by_route(testbed: &Testbed, site: &DistantSite, files: &Originals) -> Result<(Spent, u64)> {
    let relay = site.add_to(testbed, "route").await?;
    let account = CaseAccount::add(testbed, "route").await?;
    testbed.cluster.command(0, &["route", "set", "route", "--step", "send site=route"]).await?;
    let queue = Queue::of(testbed)?;
    let goal = queue.statistics().await?.completed_total + files.names.len() as u64;
    let work = async {
        files.upload(&account).await?;
        queue.wait_completed(goal, DEADLINE).await
    };
    let spent = timed(testbed, work).await?;
    files.check(&site.folder("route")?)?;
    Ok((spent, relay.connections()))
}

async fn fetch(testbed: &Testbed, site: &DistantSite, files: &Originals, copies: &Path) -> Result<Spent> {
    let _relay = site.add_to(testbed, "fetch").await?;
    let account = CaseAccount::add(testbed, "fetch").await?;
    let folder = site.folder("fetch")?;
    for name in &files.names {
        fs::copy(files.dir.join(name), folder.join(name))?;
    }
    let spent = account.run(&["fetch site=fetch stable_for=0s deletes"]).await?;
    let left = fs::read_dir(&folder)?.count();
    ensure!(left == 0, "the fetch has left {left} files at the site");
    fs::create_dir_all(copies)?;
    for name in &files.names {
        account.download(name, &copies.join(name)).await?;
    }
    files.check(copies)?;
    Ok(spent)
}

/// `sftp` neither reads back what it sends nor deletes what it fetches. Flotilla does both.
pub(in crate::compare) async fn measure_script(dir: &Path, sizes: &Sizes) -> Result<RoundResult> {
    let site = DistantSite::start(dir, sizes).await?;
    let (client, _relay) = site.client().await?;
    let sample = sizes.script_files.min(sizes.site_files);
    let small = Originals::make(dir.join("small"), sample, SMALL_BYTES)?;
    let large = Originals::make(dir.join("large"), 1, sizes.send_mib << 20)?;
    let sent = site.folder("send")?;
    let sent_large = site.folder("large")?;
    let fetched = dir.join("fetched");
    fs::create_dir_all(&fetched)?;
    let session = async |batch: String| seconds_of(&mut client.command("script", &batch)?).await;

    let login_s = session(String::new()).await?;
    let send_s = session(small.put_and_rename(&sent)).await?;
    small.check(&sent)?;
    let fetch_s = session(format!("get {}/* {}\n", sent.display(), fetched.display())).await?;
    small.check(&fetched)?;
    let large_s = session(format!("put {}/* {}\n", large.dir.display(), sent_large.display())).await?;
    large.check(&sent_large)?;

    let rate = |sample_s: f64| extrapolated_rate(login_s, sample_s, sample, sizes.site_files);
    let values = Values::from([
        ("route_per_s".to_owned(), rate(send_s)),
        ("send_per_s".to_owned(), rate(send_s)),
        ("fetch_per_s".to_owned(), rate(fetch_s)),
        ("large_mb_per_s".to_owned(), (sizes.send_mib << 20) as f64 / 1e6 / large_s),
    ]);
    let about = format!("{}; one `sftp` session with default settings, timed for {sample} files", openssh_version()?);
    Ok(RoundResult { about, values })
}

/// The files a second of one session with `files` files. `sftp` needs the same round trips for each file, but logs in only once.
pub(super) fn extrapolated_rate(login_s: f64, sample_s: f64, sample: u64, files: u64) -> f64 {
    let each_s = (sample_s - login_s).max(0.0) / sample as f64;
    files as f64 / (sample_s + each_s * (files - sample) as f64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_login_of_a_script_counts_once() {
        assert_eq!(extrapolated_rate(2.0, 7.0, 10, 96), 96.0 / 50.0);
        assert_eq!(extrapolated_rate(2.0, 5.0, 10, 10), 2.0);
    }
}
