//! Files that let an SFTP client connect to the demo without prompts: the account's key and the host keys.

use std::fs::File;
use std::io::{ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;

use anyhow::{Context, Result};
use flotilla_api::{SshHostKeyView, SshKeyView};
use flotilla_local_cluster::{LocalCluster, LocalNode};
use flotilla_ssh_keys::begin_client_key;

use super::partner::ACCOUNT;

fn key_file(cluster: &LocalCluster) -> PathBuf {
    cluster.dir.join("sftp.key")
}

fn known_hosts_file(cluster: &LocalCluster) -> PathBuf {
    cluster.dir.join("known_hosts")
}

/// Writes the key and the known hosts into the demo's folder. An interrupted or restarted demo keeps its key.
pub(super) async fn prepare(cluster: &LocalCluster) -> Result<()> {
    let file = key_file(cluster);
    let public_file = file.with_extension("key.pub");
    let public = match std::fs::read_to_string(&public_file) {
        Ok(text) => text,
        Err(error) if error.kind() == ErrorKind::NotFound => {
            let key = begin_client_key(ACCOUNT)?;
            let mut writer = File::options().write(true).create(true).truncate(true).mode(0o600).open(&file)?;
            writer.write_all(key.private.as_bytes())?;
            // Written last, because its presence marks the key pair as complete.
            std::fs::write(&public_file, format!("{}\n", key.public))?;
            key.public
        }
        Err(error) => return Err(error).with_context(|| format!("cannot read {}", public_file.display())),
    };
    let known: Vec<SshKeyView> =
        serde_json::from_value(cluster.command(0, &["account", "key", "list", ACCOUNT]).await?)?;
    if !known.iter().any(|key| public.starts_with(&key.public_key)) {
        cluster.command_with_input(0, &["account", "key", "add", ACCOUNT, "-"], &public).await?;
    }
    let hosts: Vec<SshHostKeyView> = serde_json::from_value(cluster.command(0, &["host-key", "list"]).await?)?;
    let mut lines = String::new();
    for node in &cluster.nodes {
        let (host, port) = address(node);
        for key in &hosts {
            lines += &format!("[{host}]:{port} {}\n", key.public_key);
        }
    }
    Ok(std::fs::write(known_hosts_file(cluster), lines)?)
}

/// The command that opens a session with this node.
pub(super) fn command(cluster: &LocalCluster, node: &LocalNode) -> String {
    let (host, port) = address(node);
    let key = key_file(cluster);
    let known = known_hosts_file(cluster);
    format!("sftp -P {port} -i {} -o UserKnownHostsFile={} {ACCOUNT}@{host}", key.display(), known.display())
}

fn address(node: &LocalNode) -> (String, String) {
    let address = node.sftp_address();
    let (host, port) = address.rsplit_once(':').unwrap_or((&address, "22"));
    (host.to_owned(), port.to_owned())
}
