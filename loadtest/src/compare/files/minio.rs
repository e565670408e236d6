//! MinIO: three nodes with TLS and erasure code 2+1. Like Flotilla, it survives the loss of one node.

use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command as StdCommand;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::{NodeNetwork, free_base_port, wait_until};
use serde_json::json;
use tokio::process::Command;

use super::curl::Curl;
use super::sftp::{ClientSettings, Sftp, make_key};
use super::{Download, FileServer, Processes, Upload, certificates};
use crate::compare::contender::Group;
use crate::compare::programs::output_of;
use crate::daemon::Daemon;

const PACKAGE: &str = "minio-server=2025.01.20.14.49.07";
const USER: &str = "partner";
const BUCKET: &str = "files";
const READY_DEADLINE: Duration = Duration::from_secs(90);

pub(super) struct Minio {
    nodes: Vec<Daemon>,
    /// The bucket's URL on each node.
    urls: Vec<String>,
    curl: Curl,
    /// Present if files are uploaded over SFTP. OpenSSH's client cannot download from MinIO, so curl reads them back.
    sftp: Option<Sftp>,
    /// In a container, MinIO's nodes require an address other than loopback. Traffic to this machine's own address in a private network
    /// still uses the loopback interface.
    _network: NodeNetwork,
}

/// Returns the program in `programs`, and installs it first if necessary. Returns `None` if that needs micromamba, which is missing.
pub(in crate::compare) async fn install(programs: &Path) -> Result<Option<PathBuf>> {
    let prefix = std::path::absolute(programs.join("minio"))?;
    let program = prefix.join("bin/minio");
    if program.is_file() {
        return Ok(Some(program));
    }
    if Command::new("micromamba").arg("--version").output().await.is_err() {
        return Ok(None);
    }
    let mut create = Command::new("micromamba");
    create.args(["create", "--yes", "--quiet", "--override-channels", "--channel", "conda-forge", "--prefix"]);
    output_of(create.arg(&prefix).arg(PACKAGE)).await.context("cannot install MinIO")?;
    ensure!(program.is_file(), "{PACKAGE} does not contain {}", program.display());
    Ok(Some(program))
}

pub(super) async fn about(program: &Path) -> Result<String> {
    let output = output_of(Command::new(program).arg("--version")).await?;
    let version = output.split(" (").next().unwrap_or_default().trim();
    Ok(format!("{version}; three nodes, TLS, erasure code 2+1, no login over HTTPS, stored files not encrypted"))
}

impl Minio {
    pub(super) async fn start(program: &Path, dir: &Path, group: Group) -> Result<Self> {
        let network = NodeNetwork::namespaces(0).context("MinIO needs a private network")?;
        let (host, sftp_port, at) = (network.outside(), free_base_port(1)?, dir.display());
        let addresses = [1, 2, 3].map(|number| SocketAddr::new(host, sftp_port + number));
        write_keys(dir, &host.to_string())?;
        let password = format!("{:032x}", rand::random::<u128>());
        let drives = addresses.map(|address| format!("https://{address}{at}/drive-{}", address.port()));
        let mut nodes = Vec::new();
        for address in addresses {
            let mut command = StdCommand::new(program);
            command.args(["server", "--certs-dir", &format!("{at}/certs"), "--address", &address.to_string()]);
            if nodes.is_empty() {
                command.arg(format!("--sftp=address=127.0.0.1:{sftp_port}"));
                command.arg(format!("--sftp=ssh-private-key={at}/host"));
            }
            command.args(&drives).env("HOME", dir).env("MINIO_ROOT_USER", USER).env("MINIO_ROOT_PASSWORD", &password);
            command.envs(["MINIO_UPDATE", "MINIO_BROWSER", "MINIO_CALLHOME_ENABLE"].map(|name| (name, "off")));
            // `MINIO_CI_CD` allows drives on the system's disk.
            command.env("MINIO_STORAGE_CLASS_STANDARD", "EC:1").env("MINIO_CI_CD", "1");
            nodes.push(Daemon::start_at(command, address, &dir.join(format!("minio-{}.log", address.port()))).await?);
        }
        let options = format!("cacert = \"{at}/authority.pem\"\n");
        let signed = format!(
            "{options}aws-sigv4 = \"aws:amz:us-east-1:s3\"\nuser = \"{USER}:{password}\"\n\
             header = \"x-amz-content-sha256: UNSIGNED-PAYLOAD\"\n"
        );
        let urls = addresses.map(|address| format!("https://{address}/{BUCKET}")).to_vec();
        create_bucket(&Curl::new(dir, signed), &urls).await?;
        let mut sftp = None;
        if group == Group::Sftp {
            let listens = async || anyhow::Ok(TcpStream::connect(("127.0.0.1", sftp_port)).ok());
            wait_until("MinIO's SFTP port is open", READY_DEADLINE, listens).await?;
            let host_key = fs::read_to_string(dir.join("host.pub"))?;
            fs::write(dir.join("known_hosts"), format!("[127.0.0.1]:{sftp_port} {host_key}"))?;
            let client = Sftp::new(
                dir,
                "127.0.0.1",
                &sftp_port.to_string(),
                USER,
                format!("/{BUCKET}/"),
                ClientSettings::Synced,
            )?;
            sftp = Some(client.with_password(&password)?);
        }
        Ok(Self { nodes, urls, curl: Curl::new(dir, options), sftp, _network: network })
    }
}

fn write_keys(dir: &Path, host: &str) -> Result<()> {
    certificates::write(dir, host)?;
    fs::create_dir_all(dir.join("certs/CAs"))?;
    for (from, to) in [("server.pem", "public.crt"), ("server.key.pem", "private.key"), ("authority.pem", "CAs/ca.crt")]
    {
        fs::copy(dir.join(from), dir.join("certs").join(to))?;
    }
    make_key(&dir.join("host"))
}

/// Returns when every node serves the bucket. The bucket needs no login, because curl 7 signs uploads without `Expect` wrongly.
async fn create_bucket(signed: &Curl, urls: &[String]) -> Result<()> {
    let rule = json!({
        "Effect": "Allow",
        "Principal": { "AWS": ["*"] },
        "Action": ["s3:GetObject", "s3:PutObject"],
        "Resource": [format!("arn:aws:s3:::{BUCKET}/*")],
    });
    let policy = json!({ "Version": "2012-10-17", "Statement": [rule] }).to_string();
    let create = async || output_of(&mut signed.request("PUT", &urls[0])?).await.map(Some);
    wait_until("MinIO has created the bucket", READY_DEADLINE, create).await?;
    for url in urls {
        let url = format!("{url}?policy=");
        let open = async || output_of(signed.request("PUT", &url)?.arg("--data-binary").arg(&policy)).await.map(Some);
        wait_until("MinIO has opened the bucket", READY_DEADLINE, open).await?;
    }
    Ok(())
}

impl FileServer for Minio {
    fn upload(&self, client: usize, files: &[Upload]) -> Result<Command> {
        match &self.sftp {
            Some(sftp) => sftp.upload(client, files),
            None => self.curl.upload(client, &self.urls[client % self.urls.len()], files),
        }
    }

    fn download(&self, files: &[Download]) -> Result<Command> {
        // MinIO's SFTP port reports every new name as a folder, so `sftp` appends the name of the source. The large file has the same name.
        let stored = |Download { name, target }: &Download| Download {
            name: if self.sftp.is_some() { format!("{name}/{name}") } else { name.clone() },
            target: target.clone(),
        };
        self.curl.download(&self.urls[0], &files.iter().map(stored).collect::<Vec<_>>())
    }

    fn processes(&self) -> Processes {
        Processes::of(self.nodes.iter().map(Daemon::process_id).collect())
    }
}
