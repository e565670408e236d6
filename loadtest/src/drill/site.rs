//! The site that receives the scheduled sends: OpenSSH's server, outside both zones.
//!
//! The kernel reports each file that appears in the site's folder. The send step may replace files, so a second delivery succeeds and is
//! counted, instead of failing on the existing name.

use std::collections::BTreeMap;
use std::fs;
use std::mem::MaybeUninit;
use std::net::SocketAddr;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::{free_base_port, wait_closely};
use rustix::fs::inotify::{self, CreateFlags, ReadFlags, WatchFlags};

use super::cluster::DrillCluster;
use super::partners::{PAYMENTS, Upload};
use crate::daemon::Daemon;

/// The time for the schedule to send a file, including a run that must be taken over from a lost node.
pub(super) const SEND_DEADLINE: Duration = Duration::from_secs(90);

pub(super) struct ReceivingSite {
    _daemon: Daemon,
    pub(super) inbox: Inbox,
}

impl ReceivingSite {
    /// Starts the server in `dir`, and adds the site and its schedule to the cluster.
    pub(super) async fn start(cluster: &DrillCluster, dir: &Path) -> Result<Self> {
        let inbox = Inbox::watch(dir.join("inbox"))?;
        let at = dir.display();
        let host_key = format!("{at}/host");
        let user_key = format!("{at}/user");
        for key in [&host_key, &user_key] {
            output_of("ssh-keygen", &["-q", "-t", "ed25519", "-N", "", "-f", key])?;
        }
        let address = SocketAddr::new(cluster.target.outside, free_base_port(1)?);
        let settings = format!(
            "ListenAddress {address}\nHostKey \"{host_key}\"\nAuthorizedKeysFile \"{user_key}.pub\"\nPidFile none\n\
             PasswordAuthentication no\nKbdInteractiveAuthentication no\nPermitRootLogin prohibit-password\nUsePAM no\nUseDNS no\n\
             StrictModes no\nMaxStartups 100\nDisableForwarding yes\nSubsystem sftp internal-sftp\n\
             ForceCommand internal-sftp\n"
        );
        fs::write(dir.join("sshd_config"), settings)?;
        // sshd confines its logins to this folder. Debian creates it only when it starts the service.
        fs::create_dir_all("/run/sshd").context("cannot create /run/sshd")?;
        let mut command = Command::new("/usr/sbin/sshd");
        command.args(["-D", "-e", "-f"]).arg(dir.join("sshd_config"));
        let daemon = Daemon::start_at(command, address, &dir.join("sshd.log")).await;
        let daemon = daemon.context("cannot start the site (install openssh-server)")?;

        let described = output_of("ssh-keygen", &["-l", "-f", &host_key])?;
        let host_keys =
            format!("host_keys={}", described.split(' ').nth(1).context("ssh-keygen printed no fingerprint")?);
        let server = url_of(address, &inbox.dir)?;
        let user = format!("user={}", output_of("id", &["-un"])?);
        let site =
            ["integration", "set", "site", "bank", "--server", &server, "--secret-file", &user_key, &user, &host_keys];
        cluster.command(1, &site).await?;
        let mut schedule = vec!["schedule", "set", PAYMENTS, "send", "--every", "1s"];
        schedule.extend(["select", "send site=bank replaces", "delete"].into_iter().flat_map(|step| ["--step", step]));
        cluster.command(1, &schedule).await?;
        Ok(Self { _daemon: daemon, inbox })
    }
}

/// The address names the folder in full. With `internal-sftp -d`, OpenSSH would use the home folder if it could not enter this one.
fn url_of(address: SocketAddr, dir: &Path) -> Result<String> {
    let url = reqwest::Url::from_file_path(dir).ok().with_context(|| format!("{} is not absolute", dir.display()))?;
    Ok(format!("sftp://{address}{}", url.path()))
}

fn output_of(program: &str, arguments: &[&str]) -> Result<String> {
    let output = Command::new(program).args(arguments).output().with_context(|| format!("cannot run {program}"))?;
    ensure!(output.status.success(), "{program} failed: {}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// The site's folder, and how often each name has appeared in it.
pub(super) struct Inbox {
    dir: PathBuf,
    events: OwnedFd,
    arrivals: BTreeMap<String, u32>,
    /// The number of temporary files that have appeared.
    sends_begun: u64,
    /// The names that have appeared again since the last call of [`Self::take_duplicates`].
    duplicates: Vec<String>,
}

impl Inbox {
    fn watch(dir: PathBuf) -> Result<Self> {
        fs::create_dir_all(&dir).with_context(|| format!("cannot create {}", dir.display()))?;
        let events = inotify::init(CreateFlags::NONBLOCK | CreateFlags::CLOEXEC)?;
        // OpenSSH renames a file either with `rename`, or with `link` and `unlink`.
        inotify::add_watch(&events, dir.as_path(), WatchFlags::CREATE | WatchFlags::MOVED_TO)
            .with_context(|| format!("cannot watch {}", dir.display()))?;
        Ok(Self { dir, events, arrivals: BTreeMap::new(), sends_begun: 0, duplicates: Vec::new() })
    }

    /// Counts the arrivals since the last call.
    pub(super) fn refresh(&mut self) -> Result<()> {
        let mut buffer = [MaybeUninit::uninit(); 4096];
        let mut reader = inotify::Reader::new(&self.events, &mut buffer);
        loop {
            let event = match reader.next() {
                Err(rustix::io::Errno::WOULDBLOCK) => return Ok(()),
                event => event.context("cannot read the arrivals at the site")?,
            };
            ensure!(
                !event.events().contains(ReadFlags::QUEUE_OVERFLOW),
                "too many files arrived to count: lower --rate"
            );
            let Some(name) = event.file_name().map(|name| name.to_string_lossy().into_owned()) else { continue };
            // Temporary names begin with a dot.
            if name.starts_with('.') {
                self.sends_begun += 1;
                continue;
            }
            let count = self.arrivals.entry(name.clone()).or_default();
            *count += 1;
            if *count > 1 {
                self.duplicates.push(name);
            }
        }
    }

    /// Waits until the cluster begins to write another file.
    pub(super) async fn next_send(&mut self) -> Result<()> {
        self.refresh()?;
        let before = self.sends_begun;
        let has_begun = async || self.refresh().map(|()| (self.sends_begun > before).then_some(()));
        wait_closely("the schedule sends a file", SEND_DEADLINE, has_begun).await
    }

    pub(super) fn has(&self, upload: &Upload) -> bool {
        self.has_name(&upload.name)
    }

    pub(super) fn has_name(&self, name: &str) -> bool {
        self.arrivals.contains_key(name)
    }

    /// Describes the problem if the file has not arrived with the bytes that were uploaded.
    pub(super) fn problem_of(&self, upload: &Upload) -> Option<String> {
        let compared = match fs::read(self.dir.join(&upload.name)) {
            Ok(bytes) => super::verify::compare(upload, &bytes),
            Err(_) => Err("not at the site".to_owned()),
        };
        compared.err().map(|why| format!("{} ({why})", upload.name))
    }

    pub(super) fn take_duplicates(&mut self) -> Vec<String> {
        std::mem::take(&mut self.duplicates)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use super::super::partners::tests::upload;
    use super::*;

    #[test]
    fn missing_damaged_and_repeated_deliveries_are_found() {
        let folder = tempfile::tempdir().unwrap();
        let dir = folder.path();
        let start = Instant::now();
        let mut inbox = Inbox::watch(dir.to_owned()).unwrap();
        let deliver = |upload: &Upload, skipped: usize| {
            let bytes: Vec<u8> = upload.contents.chunks().flatten().skip(skipped).collect();
            fs::write(dir.join(".part"), bytes).unwrap();
            fs::rename(dir.join(".part"), dir.join(&upload.name)).unwrap();
        };
        let [once, twice, damaged, missing] =
            ["once", "twice", "damaged", "missing"].map(|name| upload(name, 1, start, [0, 1]));
        for (upload, skipped) in [(&once, 0), (&twice, 0), (&twice, 0), (&damaged, 100)] {
            deliver(upload, skipped);
        }
        inbox.refresh().unwrap();
        assert_eq!(inbox.take_duplicates(), ["twice"]);
        assert_eq!(inbox.sends_begun, 4);
        assert!(inbox.has(&once) && !inbox.has(&missing));
        assert_eq!(inbox.problem_of(&once), None);
        assert_eq!(inbox.problem_of(&damaged).unwrap(), "damaged (0 bytes instead of 100)");
        assert_eq!(inbox.problem_of(&missing).unwrap(), "missing (not at the site)");
    }
}
