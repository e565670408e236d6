//! Sends and fetches a large file with the clients for Azure, SMB and APIs, in turn with `rclone` or `smbclient`. Nothing is read back,
//! because those programs do not either. Needs root, and the servers that `cargo xtask test` installs.
//!
//! `cargo run --release -p flotilla-sites --example large_file -- MEBIBYTES`
#![expect(clippy::print_stdout, reason = "a benchmark")]

use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use flotilla_config::SiteSettings;
use flotilla_sites::{
    BlobHash, Chunks, Delivery, FurtherSecrets, RemoteFile, Site, SiteConfig, Source, TransferOptions,
};
use flotilla_test_servers::{azurite::Azurite, nginx::Nginx, samba::Samba};
use futures::future::BoxFuture;
use futures::{StreamExt, TryStreamExt, stream};
use ring::digest;

const ROUNDS: usize = 5;
const CHUNK_BYTES: usize = 256 << 10;

struct Original {
    path: PathBuf,
    delivery: Delivery,
}

impl Source for Original {
    fn read_from(&self, offset: u64) -> BoxFuture<'_, io::Result<Chunks>> {
        Box::pin(async move {
            let mut file = File::open(&self.path)?;
            file.seek(SeekFrom::Start(offset))?;
            let next = move || {
                let mut chunk = Vec::with_capacity(CHUNK_BYTES);
                (&file)
                    .take(CHUNK_BYTES as u64)
                    .read_to_end(&mut chunk)
                    .map(|read| (read > 0).then(|| chunk.into()))
                    .transpose()
            };
            Ok(stream::iter(std::iter::from_fn(next)).boxed())
        })
    }

    fn advanced(&self) {}

    /// The file stands for encrypted contents. Their decryption is the store's work, and is not measured here.
    fn is_authenticated(&self, _delivery: &Delivery) -> bool {
        true
    }
}

impl Original {
    fn create(path: PathBuf, length: u64) -> Result<Self> {
        let mut file = File::create(&path)?;
        let mut hash = digest::Context::new(&digest::SHA256);
        let mut chunk = vec![0; CHUNK_BYTES];
        for _ in 0..length / CHUNK_BYTES as u64 {
            File::open("/dev/urandom")?.read_exact(&mut chunk)?;
            hash.update(&chunk);
            file.write_all(&chunk)?;
        }
        let hash = BlobHash(hash.finish().as_ref().try_into()?);
        let options = TransferOptions::default();
        Ok(Self {
            path,
            delivery: Delivery {
                path: "ours".into(),
                id: "1".into(),
                generation: 0,
                length,
                hash,
                replaces: true,
                options,
            },
        })
    }

    async fn send(&self, site: &Site) -> Result<()> {
        let session = site.connect().await?;
        Ok(session.commit(session.stage(&self.delivery, self).await?, self).await.map(drop)?)
    }

    async fn fetch(&self, site: &Site, copy: &Path) -> Result<()> {
        let listed =
            RemoteFile { path: "ours".into(), length: self.delivery.length, modified_ms: None, version: String::new() };
        let mut chunks = site.connect().await?.download(&listed, None).chunks;
        let mut file = File::create(copy)?;
        while let Some(chunk) = chunks.try_next().await? {
            file.write_all(&chunk)?;
        }
        Ok(())
    }

    /// The rival's two commands send the file `original`, and fetch it as `copy`.
    async fn compare(&self, title: &str, site: &Site, mut rival: [Command; 2]) -> Result<()> {
        let copy = self.path.with_file_name("copy");
        let mut rates = [const { Vec::new() }; 4];
        for case in (0..4).cycle().take(4 * ROUNDS) {
            rustix::fs::sync();
            let started = Instant::now();
            match case {
                0 => self.send(site).await?,
                2 => self.fetch(site, &copy).await?,
                _ => run(rival[case / 2].current_dir(self.path.parent().context("no folder")?))?,
            }
            rates[case].push(self.delivery.length as f64 / 1e6 / started.elapsed().as_secs_f64());
            if case >= 2 {
                run(Command::new("cmp").args([&self.path, &copy]))?;
                fs::remove_file(&copy)?;
            }
        }
        let medians = rates.map(|mut rates| *rates.select_nth_unstable_by(ROUNDS / 2, f64::total_cmp).1);
        for (work, ours, theirs) in [("send", medians[0], medians[1]), ("fetch", medians[2], medians[3])] {
            println!("{title}, {work}: {ours:.0} MB/s against {theirs:.0}, ratio {:.2}", ours / theirs);
        }
        Ok(())
    }
}

fn run(command: &mut Command) -> Result<()> {
    let output = command.output()?;
    ensure!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

fn rclone(remote: &str, options: &[&str]) -> [Command; 2] {
    [["original", remote], [remote, "copy"]].map(|files| {
        let mut command = Command::new("rclone");
        command.args(["copyto", "--ignore-times", "--config", "/dev/null"]).args(files).args(options);
        command
    })
}

fn site(url: String, [user, secret]: [&str; 2], settings: SiteSettings) -> Result<Site> {
    let tls = rustls::ClientConfig::builder_with_provider(flotilla_http_client::ring_provider().into())
        .with_safe_default_protocol_versions()
        .expect("ring has both versions")
        .with_root_certificates(rustls::RootCertStore::empty())
        .with_no_client_auth();
    Ok(Site::new(SiteConfig {
        urls: vec![url],
        settings: SiteSettings { user: Some(user.into()), skip_checksum: true, ..settings },
        secret: secret.to_owned().into(),
        further_secrets: FurtherSecrets::default(),
        tls12: tls.clone(),
        tls,
        local_roots: Vec::new(),
        edge_dialler: None,
    })?)
}

#[tokio::main]
async fn main() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mebibytes = std::env::args().nth(1).context("give the size in MiB")?.parse::<u64>()?;
    let file = Original::create(folder.path().join("original"), mebibytes << 20)?;

    let samba = Samba::start("").await?;
    let share =
        site(format!("smb://127.0.0.1:{}/files", samba.port), [Samba::USER, Samba::PASSWORD], SiteSettings::default())?;
    file.compare("SMB", &share, ["put original theirs", "get theirs copy"].map(|line| samba.client(line))).await?;

    let nginx = Nginx::start("satisfy any; allow all;").await?;
    let certificates = vec![hex::encode(digest::digest(&digest::SHA256, nginx.certificate.der()))];
    let settings = SiteSettings { method: Some("put".into()), certificates, ..SiteSettings::default() };
    let api = site(format!("api://127.0.0.1:{}", nginx.port), [Nginx::USER, Nginx::PASSWORD], settings)?;
    let url = format!("https://127.0.0.1:{}", nginx.port);
    file.compare("API", &api, rclone(":webdav:theirs", &["--no-check-certificate", "--webdav-url", &url])).await?;

    let azurite = Azurite::start().await?;
    let endpoint = Azurite::endpoint(azurite.port);
    let signature = Azurite::signature("rwdlc")?;
    let url = format!("{endpoint}/{}?{signature}", Azurite::CONTAINER);
    let settings = SiteSettings { endpoint: Some(endpoint), ..SiteSettings::default() };
    let container = site(format!("azure://{}", Azurite::CONTAINER), [Azurite::ACCOUNT, &signature], settings)?;
    file.compare(
        "Azure",
        &container,
        rclone(&format!(":azureblob:{}/theirs", Azurite::CONTAINER), &["--azureblob-sas-url", &url]),
    )
    .await?;

    let status = fs::read_to_string("/proc/self/status")?;
    println!("peak memory: {}", status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap_or_default().trim());
    Ok(())
}
