//! The last known addresses of the other nodes. The node writes them, and commands use them while it is down.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::Path;

use flotilla_model::NodeId;
use serde::{Deserialize, Serialize};

use crate::data_dir::{DataDir, Identity};

/// The contents of `addresses.json`. The file can be removed at any time and is then rewritten.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Addresses {
    pub format_version: u32,
    pub hosts: BTreeMap<String, IpAddr>,
    /// The admin URLs of the other members, ordered by id.
    #[serde(default)]
    pub admin_urls: Vec<String>,
}

impl Addresses {
    pub const FORMAT_VERSION: u32 = 1;
}

/// The addresses at which commands on this host reach the other members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OtherMembers {
    /// The node that owns the folder.
    pub own: NodeId,
    pub admin_urls: Vec<String>,
    /// The last known address of each host, for use when DNS is unavailable.
    pub hosts: BTreeMap<String, IpAddr>,
}

impl OtherMembers {
    /// Reads the other members' addresses from a node's folder; `None` if the node has never known another member.
    pub fn of_folder(dir: &Path) -> Option<Self> {
        let dir = DataDir::new(dir);
        let own = dir.read_json::<Identity>(&dir.identity_file()).ok()??.node;
        let Addresses { admin_urls, hosts, .. } = dir.read_json(&dir.addresses_file()).ok()??;
        (!admin_urls.is_empty()).then_some(Self { own, admin_urls, hosts })
    }
}
