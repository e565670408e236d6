//! The folders and ports of a local cluster, and the settings needed to restart it.

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use flotilla_free_ports::{BLOCK_PORTS, free_blocks, is_port_busy};
use serde::{Deserialize, Serialize};

use crate::place::Place;

/// The cluster's settings, saved beside the nodes' folders so that a restart brings up the same cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Layout {
    pub nodes: u16,
    pub base_port: u16,
    /// The first administrator and the one-time password that `init` printed.
    pub administrator: String,
    pub administrator_password: String,
    /// The places of the first nodes. Empty if all are full nodes without a zone.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub places: Vec<Place>,
}

impl Layout {
    const FILE: &str = "cluster.json";
    const ROOT_KEYS: &str = "root-keys";

    /// Loads the saved layout, or returns `None` in a new folder.
    pub fn load(dir: &Path) -> Result<Option<Self>> {
        let file = dir.join(Self::FILE);
        match fs::read(&file) {
            Ok(bytes) => {
                let layout: Self =
                    serde_json::from_slice(&bytes).with_context(|| format!("{} is damaged", file.display()))?;
                let made = (1..=layout.nodes).all(|number| Self::node_dir(dir, number).is_dir());
                if layout.nodes == 0 || !made || layout.base_port > NodePorts::BASE_PORT_MAX {
                    bail!("{} does not describe the nodes in this folder", file.display());
                }
                Ok(Some(layout))
            }
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error).with_context(|| format!("cannot read {}", file.display())),
        }
    }

    /// Saves the layout. Only the owner may read the file, because it contains a password.
    pub fn save(&self, dir: &Path) -> Result<()> {
        use std::io::Write;
        use std::os::unix::fs::OpenOptionsExt;
        let file = dir.join(Self::FILE);
        let temporary = dir.join("cluster.json.new");
        let mut options = fs::OpenOptions::new();
        options.write(true).create(true).truncate(true).mode(0o600);
        let mut writer = options.open(&temporary).with_context(|| format!("cannot write {}", temporary.display()))?;
        writer.write_all(&serde_json::to_vec_pretty(self)?)?;
        writer.sync_all()?;
        fs::rename(&temporary, &file).with_context(|| format!("cannot write {}", file.display()))
    }

    pub fn node_dir(dir: &Path, number: u16) -> PathBuf {
        dir.join(format!("node{number}"))
    }

    /// Gives a root key to each node that is created in `dir` from now on.
    pub fn use_root_keys(dir: &Path) -> Result<()> {
        let folder = dir.join(Self::ROOT_KEYS);
        let created =
            fs::create_dir_all(&folder).and_then(|()| fs::set_permissions(&folder, Permissions::from_mode(0o700)));
        created.with_context(|| format!("cannot create {}", folder.display()))
    }

    /// The key file of the node in `node_dir`, if its cluster uses root keys.
    pub fn root_key_file(node_dir: &Path) -> Option<PathBuf> {
        let folder = Some(node_dir.with_file_name(Self::ROOT_KEYS)).filter(|folder| folder.is_dir())?;
        Some(folder.join(node_dir.file_name()?).with_extension("key"))
    }

    /// The place of node `number` (1-based).
    pub fn place(&self, number: u16) -> Place {
        self.places.get(usize::from(number) - 1).cloned().unwrap_or_default()
    }

    pub fn ports(&self, number: u16) -> NodePorts {
        NodePorts::of(self.base_port, number)
    }
}

/// The disk space of the files below a folder. Files that cannot be read, or vanish meanwhile, count as empty.
pub fn bytes_below(folder: &Path) -> u64 {
    let bytes = |entry: fs::DirEntry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => bytes_below(&entry.path()),
        Ok(metadata) => metadata.blocks() * 512,
        Err(_) => 0,
    };
    fs::read_dir(folder).into_iter().flatten().flatten().map(bytes).sum()
}

/// The three listeners of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodePorts {
    pub cluster: u16,
    pub admin: u16,
    pub transfer: u16,
    pub sftp: u16,
}

impl NodePorts {
    /// Leaves room for the port blocks of all nodes.
    pub const BASE_PORT_MAX: u16 = 65_000;

    /// The ports of node `number` (1-based). Each node has a block of ten, with the same last digits as the default ports (8443, 8444).
    pub fn of(base_port: u16, number: u16) -> Self {
        let first = base_port + (number - 1) * 10;
        Self { cluster: first + 1, admin: first + 4, transfer: first + 3, sftp: first + 2 }
    }

    /// Computed rather than stored, because layouts saved by earlier releases lack this port.
    pub fn ftps(self) -> u16 {
        self.sftp + 3
    }

    fn all(self) -> [u16; 5] {
        [self.cluster, self.admin, self.transfer, self.sftp, self.ftps()]
    }

    /// Returns the first port of the block that is in use, or `None` if all are free.
    pub fn first_busy(self) -> Option<u16> {
        self.all().into_iter().find(|port| is_port_busy(*port))
    }
}

/// Reserves a loopback port until this process exits. The port refuses connections while no server listens on it.
pub fn free_port() -> Result<u16> {
    Ok(flotilla_free_ports::free_port()?)
}

/// Reserves the ports of `nodes` nodes until this process exits, in whole hundreds, and returns their base port.
pub fn free_base_port(nodes: u16) -> Result<u16> {
    let is_usable = |base| (1..=nodes).all(|number| NodePorts::of(base, number).first_busy().is_none());
    Ok(free_blocks(nodes.div_ceil(BLOCK_PORTS / 10), is_usable)?)
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, TcpListener};

    use super::*;

    #[test]
    fn a_block_is_handed_out_once_even_if_nothing_listens_on_it() -> Result<()> {
        let base = free_base_port(11)?;
        assert!(free_blocks(1, |first| first == base || first == base + 100).is_err());
        assert_eq!(NodePorts::of(base, 1).first_busy(), None);
        assert_ne!(free_base_port(1)?, base);
        Ok(())
    }

    #[test]
    fn a_port_with_a_listener_is_busy() -> Result<()> {
        let ports = NodePorts::of(free_base_port(1)?, 1);
        let _server = TcpListener::bind((Ipv4Addr::LOCALHOST, ports.admin))?;
        assert_eq!(ports.first_busy(), Some(ports.admin));
        Ok(())
    }
}
