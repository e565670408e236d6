//! The links between groups of nodes, such as data centres: their delays, and cuts between them. Traffic within a group and with
//! programs on this machine is not affected.
//!
//! The nftables rules sit where a packet leaves the bridge for its destination. They drop the packet, or divert it to the delay line,
//! which returns it to the bridge.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::sync::{MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::Result;

use crate::delay_line::{DelayLine, Delays};
use crate::namespaces::{Namespaces, ip};
use crate::packet_loss::{Packets, nft};

/// The mark of packets that have passed the delay line.
const DELAYED: u32 = 1;

/// The state of a network's links. Each link has a source and a destination.
#[derive(Debug, Default)]
pub(crate) struct Links {
    cuts: BTreeSet<(Ipv4Addr, Ipv4Addr)>,
    delays: Delays,
    line: Option<DelayLine>,
    has_rules: bool,
    has_line_cable: bool,
}

impl Namespaces {
    /// Silently drops the packets between two groups of nodes, in addition to earlier cuts. `packets` is relative to `group`.
    pub fn cut_between(&self, group: &[u16], others: &[u16], packets: Packets) -> Result<()> {
        let mut links = self.links();
        if packets != Packets::Incoming {
            links.cuts.extend(self.pairs(group, others));
        }
        if packets != Packets::Outgoing {
            links.cuts.extend(self.pairs(others, group));
        }
        self.install(&mut links)
    }

    /// Ends all cuts between groups. The delays remain.
    pub fn end_cuts(&self) -> Result<()> {
        let mut links = self.links();
        links.cuts.clear();
        self.install(&mut links)
    }

    /// Delays the packets between two groups of nodes by half of `round_trip` in each direction. Packets that are being delayed at this
    /// moment are lost.
    pub fn delay_between(&self, group: &[u16], others: &[u16], round_trip: Duration) -> Result<()> {
        let mut links = self.links();
        for link in self.pairs(group, others).into_iter().chain(self.pairs(others, group)) {
            links.delays.insert(link, round_trip / 2);
        }
        links.delays.retain(|_, delay| !delay.is_zero());
        if !links.has_line_cable {
            links.has_line_cable = true;
            self.add_line_cable()?;
        }
        // Two lines would each return every frame.
        links.line = None;
        links.line = Some(DelayLine::start(&self.line_namespace(), links.delays.clone())?);
        self.install(&mut links)
    }

    /// Removes the rules and the delay line. Errors are ignored, because a missing item needs no removal.
    pub(crate) fn remove_links(&self) {
        let mut links = self.links();
        links.line = None;
        if links.has_rules {
            let _ = nft(&format!("delete table {}\n", self.table()));
        }
        if links.has_line_cable {
            let _ = ip(&["link", "delete", &self.line_port()]);
            let _ = ip(&["netns", "delete", &self.line_namespace()]);
        }
    }

    fn links(&self) -> MutexGuard<'_, Links> {
        self.links.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn pairs(&self, sources: &[u16], destinations: &[u16]) -> Vec<(Ipv4Addr, Ipv4Addr)> {
        let address = |number: &u16| self.address((*number).into());
        sources.iter().flat_map(|from| destinations.iter().map(move |to| (address(from), address(to)))).collect()
    }

    fn table(&self) -> String {
        format!("netdev {}links", self.bridge())
    }

    fn line_namespace(&self) -> String {
        format!("{}-delay", self.bridge())
    }

    fn line_port(&self) -> String {
        format!("{}d", self.bridge())
    }

    fn add_line_cable(&self) -> Result<()> {
        let namespace = self.line_namespace();
        let port = self.line_port();
        ip(&["netns", "add", &namespace])?;
        ip(&["link", "add", &port, "type", "veth", "peer", "name", "eth0", "netns", &namespace])?;
        // The kernel must split large packets first, because the line cannot send frames that exceed the MTU.
        ip(&["link", "set", &port, "gso_max_segs", "1", "master", self.bridge(), "up"])?;
        // Returned frames keep their senders' hardware addresses, which the bridge must not expect behind this port.
        ip(&["link", "set", &port, "type", "bridge_slave", "learning", "off", "flood", "off"])?;
        ip(&["-n", &namespace, "link", "set", "eth0", "up"])
    }

    /// Replaces all rules in one transaction, so that a cut begins on every link at the same moment.
    fn install(&self, links: &mut Links) -> Result<()> {
        let table = self.table();
        let line = self.line_port();
        let mut chains = Vec::new();
        if links.line.is_some() {
            let hook = format!("type filter hook ingress device \"{line}\" priority 0");
            chains.push(format!("chain returned {{ {hook}; meta mark set {DELAYED}; }}\n"));
        }
        for number in self.numbers() {
            let port = self.port(number);
            let address = self.address(number.into());
            let cut = from(links.cuts.iter(), address).map(|sources| format!("{sources} drop;"));
            let delay = from(links.delays.keys(), address)
                .map(|sources| format!("meta mark != {DELAYED} {sources} fwd to \"{line}\";"));
            let rules: String = cut.into_iter().chain(delay).collect();
            // The priority is ahead of the rules for single cables, which would otherwise see a delayed packet twice.
            let hook = format!("type filter hook egress device \"{port}\" priority -10");
            chains.push(format!("chain to_{number} {{ {hook}; {rules} }}\n"));
        }
        links.has_rules = true;
        nft(&format!("table {table}\ndelete table {table}\ntable {table} {{\n{}}}\n", chains.concat()))
    }
}

/// The nftables condition for packets on those of the links that end at `destination`, if there are any.
fn from<'a>(links: impl Iterator<Item = &'a (Ipv4Addr, Ipv4Addr)>, destination: Ipv4Addr) -> Option<String> {
    let sources: Vec<String> = links.filter(|(_, to)| *to == destination).map(|(from, _)| from.to_string()).collect();
    (!sources.is_empty()).then(|| format!("ip saddr {{ {} }}", sources.join(", ")))
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::io::{Read, Write};
    use std::net::{TcpListener, TcpStream, UdpSocket};
    use std::os::fd::AsFd;
    use std::time::Instant;

    use super::*;

    /// Creates a socket in a node's namespace.
    fn on<T: Send>(network: &Namespaces, number: u16, create: impl FnOnce(Ipv4Addr) -> T + Send) -> T {
        let enter = || {
            let file = File::open(format!("/var/run/netns/{}", network.namespace(number))).unwrap();
            rustix::thread::move_into_link_name_space(file.as_fd(), None).unwrap();
            create(network.address(number.into()))
        };
        std::thread::scope(|scope| scope.spawn(enter).join().unwrap())
    }

    /// Whether a datagram arrives. Only a datagram that is expected gets a long time.
    fn arrives(from: &UdpSocket, to: &UdpSocket, is_expected: bool) -> bool {
        from.send_to(b"x", to.local_addr().unwrap()).unwrap();
        to.set_read_timeout(Some(Duration::from_millis(if is_expected { 10_000 } else { 200 }))).unwrap();
        to.recv(&mut [0]).is_ok()
    }

    #[test]
    fn cables_between_groups_are_delayed_and_cut() {
        let network = Namespaces::make(3, false).unwrap();
        let round_trip = Duration::from_millis(60);
        network.delay_between(&[1], &[2], round_trip).unwrap();

        let listener = on(&network, 2, |address| TcpListener::bind((address, 0)).unwrap());
        let server = listener.local_addr().unwrap();
        let begun = Instant::now();
        let mut stream = on(&network, 1, |_| TcpStream::connect_timeout(&server, Duration::from_secs(10)).unwrap());
        assert!(begun.elapsed() >= round_trip);
        let sent = vec![0xa7; 300_001];
        let mut received = Vec::new();
        std::thread::scope(|scope| {
            scope.spawn(|| listener.accept().unwrap().0.read_to_end(&mut received).unwrap());
            stream.write_all(&sent).unwrap();
            drop(stream);
        });
        assert!(received == sent);

        let [one, two, three] =
            [1, 2, 3].map(|number| on(&network, number, |address| UdpSocket::bind((address, 0)).unwrap()));
        let check = |expected: [bool; 4]| {
            let links = [(&one, &two), (&two, &one), (&one, &three), (&three, &two)];
            for (index, ((from, to), is_open)) in links.into_iter().zip(expected).enumerate() {
                assert_eq!(arrives(from, to, is_open), is_open, "link {index} of {expected:?}");
            }
        };
        network.cut_between(&[1], &[2, 3], Packets::Outgoing).unwrap();
        check([false, true, false, true]);
        network.end_cuts().unwrap();
        network.cut_between(&[1], &[2], Packets::Both).unwrap();
        check([false, false, true, true]);
        network.end_cuts().unwrap();
        check([true; 4]);
    }
}
