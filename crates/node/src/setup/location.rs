//! The location of a node: its folder, its name and its three ports.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;

use flotilla_config::{HostPort, Mismatch, NodeFile, RootKeySource, check_host};
use flotilla_host::pki::certificate_names;

/// The folder, name and ports of a new node.
#[derive(Clone, Debug)]
pub struct NodeLocation {
    pub dir: PathBuf,
    /// The name (or address) by which partners and other nodes reach the host.
    pub name: String,
    /// Further names for the node's certificate.
    pub other_names: Vec<String>,
    /// The address to listen on; without one, [`NodeLocation::listen_where_found`] chooses it.
    pub bind: Option<IpAddr>,
    pub cluster_port: u16,
    pub admin_port: u16,
    pub transfer_port: u16,
    /// If unset, the node listens on the default port if that is free.
    pub sftp_port: Option<u16>,
    pub ftps_port: Option<u16>,
    /// The zone is kept in the cluster's state, not in the node file.
    pub zone: Option<flotilla_model::ZoneName>,
    /// Paths in the source are absolute.
    pub root_key: Option<RootKeySource>,
}

impl NodeLocation {
    pub fn check(&self) -> Result<(), Mismatch> {
        check_host(&self.name).map(|_| ())
    }

    /// Chooses the address families to listen on from the host's resolved addresses, unless a bind address was given.
    ///
    /// IPv4 alone is enough if the name has no IPv6 address. However, many systems resolve their own name to a loopback address
    /// (`127.0.1.1` in `/etc/hosts`), which does not show how other hosts resolve it.
    pub(super) fn listen_where_found(&mut self, addresses: &[IpAddr]) {
        let is_own = |address: &IpAddr| address.is_loopback() && self.name.parse::<IpAddr>().is_err();
        let is_only_v4 = addresses.iter().all(|address| address.is_ipv4() && !is_own(address));
        let every = if is_only_v4 { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
        self.bind.get_or_insert(every);
    }

    pub(super) fn listen(&self, port: u16) -> SocketAddr {
        SocketAddr::new(self.bind.unwrap_or(Ipv6Addr::UNSPECIFIED.into()), port)
    }

    fn host_port(&self, port: u16) -> HostPort {
        HostPort { host: self.name.clone(), port }
    }

    pub fn mesh_address(&self) -> String {
        self.host_port(self.cluster_port).to_string()
    }

    pub fn admin_url(&self) -> String {
        format!("https://{}", self.host_port(self.admin_port))
    }

    pub fn transfer_url(&self) -> String {
        format!("https://{}", self.host_port(self.transfer_port))
    }

    /// The contents of the node file, with every setting that differs from its default.
    pub fn node_file(&self) -> String {
        let file = NodeFile::new(&self.name)
            .data_dir(".")
            .root_key(self.root_key.as_ref())
            .cluster_listen(self.listen(self.cluster_port))
            .cluster_advertise(&self.host_port(self.cluster_port))
            .admin_listen(self.listen(self.admin_port))
            .admin_url(&self.admin_url())
            .gateway_listen(self.listen(self.transfer_port))
            .gateway_url(&self.transfer_url());
        let file = match self.sftp_port {
            Some(port) => file.sftp_listen(self.listen(port)),
            None => file,
        };
        match self.ftps_port {
            Some(port) => file.ftps_listen(self.listen(port)).render(),
            None => file.render(),
        }
    }

    /// The names that the node's certificate covers.
    pub fn certificate_names(&self) -> Vec<String> {
        [certificate_names(&self.name), self.other_names.clone()].concat()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_listens_on_the_address_families_that_its_name_resolves_to() {
        for (name, addresses, chosen, expected) in [
            ("n1.test", &["10.0.0.1"][..], None, "0.0.0.0"),
            ("n1.test", &["10.0.0.1", "10.0.1.1"], None, "0.0.0.0"),
            ("n1.test", &["2001:db8::1"], None, "::"),
            ("n1.test", &["2001:db8::1", "10.0.0.1"], None, "::"),
            ("10.0.0.1", &["10.0.0.1"], None, "0.0.0.0"),
            ("127.0.0.1", &["127.0.0.1"], None, "0.0.0.0"),
            ("::1", &["::1"], None, "::"),
            // Debian's installer writes such an entry.
            ("n1.test", &["127.0.1.1"], None, "::"),
            ("n1.test", &["2001:db8::1"], Some("0.0.0.0"), "0.0.0.0"),
            ("n1.test", &["10.0.0.1"], Some("10.0.0.1"), "10.0.0.1"),
        ] {
            let bind = chosen.map(|chosen: &str| chosen.parse().unwrap());
            let name = name.to_owned();
            let cluster_port = 1;
            let admin_port = 2;
            let transfer_port = 3;
            let mut place = NodeLocation {
                dir: PathBuf::new(),
                name,
                bind,
                cluster_port,
                admin_port,
                transfer_port,
                sftp_port: None,
                ftps_port: None,
                zone: None,
                root_key: None,
                other_names: Vec::new(),
            };
            let addresses: Vec<IpAddr> = addresses.iter().map(|text| text.parse().unwrap()).collect();
            place.listen_where_found(&addresses);
            assert_eq!(place.listen(1), SocketAddr::new(expected.parse().unwrap(), 1), "{place:?} {addresses:?}");
        }
    }
}
