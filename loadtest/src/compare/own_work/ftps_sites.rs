//! Sends files to vsftpd and fetches files from it, with Flotilla and with one `lftp` session. Every time includes the login.
//!
//! Small files pass relays with a delay. The large file does not, because a relay has no TCP window and would only measure itself.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Result;
use flotilla_local_cluster::free_base_port;
use flotilla_test_servers::vsftpd::Vsftpd;
use ring::digest::{SHA256, digest};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use tokio::process::Command;

use super::Spent;
use super::account::CaseAccount;
use super::relay::Relay;
use super::sites::{Originals, SMALL_BYTES, extrapolated_rate};
use crate::compare::programs::{output_of, seconds_of};
use crate::compare::sizes::Sizes;
use crate::compare::{RoundResult, Values};
use crate::testbed::Testbed;

const NEAR: Ipv4Addr = Ipv4Addr::LOCALHOST;
/// The relays have the server's ports on this address, so the ports in its replies stay valid.
const DISTANT: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 2);
const LFTP_SETTINGS: &str = "set cmd:fail-exit yes; set net:max-retries 1; set ftp:ssl-force yes
set ftp:ssl-protect-data yes; set ftp:prefer-epsv yes; set ssl:verify-certificate no";

struct FtpsSite {
    server: Vsftpd,
    _relays: Vec<Relay>,
}

impl FtpsSite {
    async fn start(sizes: &Sizes) -> Result<Self> {
        // The first ten ports of the block are taken.
        let base = free_base_port(1)?;
        let first = base + 10;
        let last = base + 99;
        let server = Vsftpd::start_with(&format!("pasv_min_port={first}\npasv_max_port={last}\n")).await?;
        let mut relays = Vec::new();
        for port in (first..=last).chain([server.port]) {
            let address = SocketAddr::from((DISTANT, port));
            relays.push(Relay::start_at(address, port, Duration::from_millis(sizes.round_trip_ms)).await?);
        }
        Ok(Self { server, _relays: relays })
    }

    /// Creates a folder that the server's user may change, and returns its path on this machine.
    fn folder(&self, name: &str) -> Result<PathBuf> {
        let folder = self.server.root.join(name);
        fs::create_dir_all(&folder)?;
        fs::set_permissions(&folder, fs::Permissions::from_mode(0o777))?;
        Ok(folder)
    }

    /// Adds a site and an account, both named like their folder.
    async fn add_to<'a>(&self, testbed: &'a Testbed, case: &FtpsCase<'a>) -> Result<CaseAccount<'a>> {
        let certificate = CertificateDer::from_pem_slice(&fs::read(self.server.folder.path().join("server.pem"))?)?;
        let digits: Vec<_> = digest(&SHA256, &certificate).as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
        let url = format!("ftpes://{}:{}/{}", case.host, self.server.port, case.name);
        let user = format!("user={}", Vsftpd::USER);
        let pin = format!("certificates={}", digits.concat());
        let mut words = vec!["integration", "set", "site", case.name, "--server", &url, "--secret-stdin", &user, &pin];
        words.extend(case.settings);
        testbed.cluster.command_with_input(0, &words, Vsftpd::PASSWORD).await?;
        CaseAccount::add(testbed, case.name).await
    }

    async fn send(&self, testbed: &Testbed, case: FtpsCase<'_>) -> Result<Spent> {
        let folder = self.folder(case.name)?;
        let account = self.add_to(testbed, &case).await?;
        case.files.upload(&account).await?;
        let spent = account.run(&["select", &format!("send site={}", case.name)]).await?;
        case.files.check(&folder)?;
        Ok(spent)
    }

    async fn fetch(&self, testbed: &Testbed, case: FtpsCase<'_>, copies: &Path) -> Result<Spent> {
        let folder = self.folder(case.name)?;
        let account = self.add_to(testbed, &case).await?;
        for name in &case.files.names {
            fs::copy(case.files.dir.join(name), folder.join(name))?;
        }
        let spent = account.run(&[&format!("fetch site={} stable_for=0s", case.name)]).await?;
        fs::create_dir_all(copies)?;
        for name in &case.files.names {
            account.download(name, &copies.join(name)).await?;
        }
        case.files.check(copies)?;
        Ok(spent)
    }

    /// Returns the seconds of one session with these commands.
    async fn lftp(&self, host: Ipv4Addr, commands: &str, dir: &Path) -> Result<f64> {
        let user = Vsftpd::USER;
        let password = Vsftpd::PASSWORD;
        let port = self.server.port;
        // `lftp` connects only when a command needs the server.
        let script =
            format!("{LFTP_SETTINGS}\nopen -u '{user},{password}' ftp://{host}:{port}\nquote NOOP\n{commands}\n");
        fs::write(dir.join("script"), script)?;
        seconds_of(Command::new("lftp").args(["--norc", "-f"]).arg(dir.join("script")).env("LFTP_HOME", dir)).await
    }
}

#[derive(Clone, Copy)]
struct FtpsCase<'a> {
    name: &'a str,
    host: Ipv4Addr,
    files: &'a Originals,
    settings: &'a [&'a str],
}

pub(in crate::compare) async fn measure_ours(testbed: &Testbed, dir: &Path, sizes: &Sizes) -> Result<Values> {
    let site = FtpsSite::start(sizes).await?;
    let small_files = Originals::make(dir.join("small"), sizes.site_files, SMALL_BYTES)?;
    let large_file = Originals::make(dir.join("large"), 1, sizes.send_mib << 20)?;
    let small = FtpsCase { name: "send", host: DISTANT, files: &small_files, settings: &[] };
    let large = FtpsCase { name: "verified", host: NEAR, files: &large_file, settings: &[] };
    let sent = site.send(testbed, small).await?;
    let unordered = site.send(testbed, FtpsCase { name: "unordered", settings: &["any_order=true"], ..small }).await?;
    let settings = &["any_order=true", "files_in_flight=12", "max_connections=13"];
    let parallel = site.send(testbed, FtpsCase { name: "parallel", settings, ..small }).await?;
    let fetched = site.fetch(testbed, FtpsCase { name: "fetch", ..small }, &dir.join("fetched")).await?;
    let verified = site.send(testbed, large).await?;
    let uploaded = site.send(testbed, FtpsCase { name: "upload", settings: &["skip_checksum=true"], ..large }).await?;
    let downloaded = site.fetch(testbed, FtpsCase { name: "download", ..large }, &dir.join("downloaded")).await?;
    let files = sizes.site_files as f64;
    let megabytes = (sizes.send_mib << 20) as f64 / 1e6;
    let mut values = Values::new();
    for (case, spent) in [("send", sent), ("any_order", unordered), ("connections", parallel), ("fetch", fetched)] {
        values.insert(format!("ftps_{case}_per_s"), files / spent.seconds);
    }
    for (case, spent) in [("upload", uploaded), ("verified", verified), ("download", downloaded)] {
        values.insert(format!("ftps_{case}_mb_per_s"), megabytes / spent.seconds);
        values.insert(format!("ftps_{case}_servers_us_per_mb"), spent.nodes_s * 1e6 / megabytes);
    }
    Ok(values)
}

/// `lftp` renames each small file, as the `send` step does. It neither reads files back nor syncs what it fetches.
pub(in crate::compare) async fn measure_lftp(dir: &Path, sizes: &Sizes) -> Result<RoundResult> {
    let site = FtpsSite::start(sizes).await?;
    let sample = sizes.script_files.min(sizes.site_files);
    let small = Originals::make(dir.join("small"), sample, SMALL_BYTES)?;
    let large = Originals::make(dir.join("large"), 1, sizes.send_mib << 20)?;
    let mut seconds = Vec::new();
    for (name, host, files) in [("small", DISTANT, &small), ("large", NEAR, &large)] {
        let sent = site.folder(name)?;
        let fetched = dir.join(format!("fetched-{name}"));
        let put = |file: &String| format!("put '{}/{file}' -o {file}.tmp; mv {file}.tmp {file}\n", files.dir.display());
        let puts = files.names.iter().map(put).collect::<Vec<_>>().concat();
        let send_s = site.lftp(host, &format!("cd {name}\n{puts}"), dir).await?;
        files.check(&sent)?;
        fs::create_dir_all(&fetched)?;
        let fetch_s = site.lftp(host, &format!("cd {name}\nmget -O '{}' *", fetched.display()), dir).await?;
        files.check(&fetched)?;
        seconds.push((send_s, fetch_s));
    }
    let login_s = site.lftp(DISTANT, "cd small", dir).await?;
    let rate = |sample_s: f64| extrapolated_rate(login_s, sample_s, sample, sizes.site_files);
    let megabytes = (sizes.send_mib << 20) as f64 / 1e6;
    let values = Values::from([
        ("ftps_send_per_s".to_owned(), rate(seconds[0].0)),
        ("ftps_any_order_per_s".to_owned(), rate(seconds[0].0)),
        ("ftps_connections_per_s".to_owned(), rate(seconds[0].0)),
        ("ftps_fetch_per_s".to_owned(), rate(seconds[0].1)),
        ("ftps_upload_mb_per_s".to_owned(), megabytes / seconds[1].0),
        ("ftps_verified_mb_per_s".to_owned(), megabytes / seconds[1].0),
        ("ftps_download_mb_per_s".to_owned(), megabytes / seconds[1].1),
    ]);
    let version = output_of(Command::new("lftp").arg("--version")).await?;
    let version = version.split('|').nth(1).unwrap_or_default().trim();
    Ok(RoundResult { about: format!("{version}; one session with vsftpd, timed for {sample} small files"), values })
}
