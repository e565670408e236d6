//! Reserves loopback ports for servers that start later, restart or never start. For the demo, the tests and the load harness.
//!
//! A port that was found by binding port 0 can go to any other socket once it is released. The ports here lie below the kernel's default
//! ephemeral range (from 32768), so neither port 0 nor an outgoing connection gets them. Callers exclude each other through a lock: an
//! abstract Unix socket that is named after the port. Like the port, the lock belongs to the network namespace, and the kernel releases it
//! no matter how the process exits.

use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::ops::Range;
use std::os::fd::OwnedFd;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};

use rustix::net::{AddressFamily, SocketFlags, SocketType};

/// The number of ports in a block.
pub const BLOCK_PORTS: u16 = 100;

const SINGLE_PORTS: Pool = Pool { ports: 17_000..18_000, unit_ports: 1 };
const BLOCKS: Pool = Pool { ports: 20_000..30_000, unit_ports: BLOCK_PORTS };

/// Reserves a port until this process exits. The port refuses connections while no server listens on it.
pub fn free_port() -> io::Result<u16> {
    SINGLE_PORTS.reserve(1, |port| !is_port_busy(port))
}

/// Reserves `count` adjacent blocks until this process exits, and returns their first port. `is_usable` receives that port, and checks the
/// ports that the caller needs.
pub fn free_blocks(count: u16, is_usable: impl Fn(u16) -> bool) -> io::Result<u16> {
    BLOCKS.reserve(count, is_usable)
}

/// Whether a server would fail to listen on this loopback port.
pub fn is_port_busy(port: u16) -> bool {
    probe(port).is_err()
}

/// Binds a loopback port without listening, which fails if a server listens on it.
///
/// A process that another thread is starting holds a copy of each open socket for a moment. A copy of a listener would keep the port busy.
fn probe(port: u16) -> io::Result<OwnedFd> {
    let socket = rustix::net::socket_with(AddressFamily::INET, SocketType::STREAM, SocketFlags::CLOEXEC, None)?;
    rustix::net::sockopt::set_socket_reuseaddr(&socket, true)?;
    rustix::net::bind(&socket, &SocketAddrV4::new(Ipv4Addr::LOCALHOST, port))?;
    Ok(socket)
}

/// Ports that are handed out in units of one size, each with one lock.
struct Pool {
    ports: Range<u16>,
    unit_ports: u16,
}

impl Pool {
    fn reserve(&self, count: u16, is_usable: impl Fn(u16) -> bool) -> io::Result<u16> {
        let units: Vec<u16> = self.ports.clone().step_by(self.unit_ports.into()).collect();
        let candidates = units.windows(count.max(1).into());
        // Each process starts elsewhere, so that a port is rarely reused while clients of its last server still run.
        let skipped = std::process::id() as usize * 7 % units.len();
        for candidate in candidates.clone().skip(skipped).chain(candidates.take(skipped)) {
            match candidate.iter().copied().map(lock).collect::<io::Result<Vec<_>>>() {
                Ok(locks) if is_usable(candidate[0]) => {
                    locks.leak();
                    return Ok(candidate[0]);
                }
                Err(error) if error.kind() != io::ErrorKind::AddrInUse => return Err(error),
                Ok(_) | Err(_) => {}
            }
        }
        let Range { start, end } = self.ports;
        Err(io::Error::new(io::ErrorKind::AddrInUse, format!("too few ports are free between {start} and {end}")))
    }
}

fn lock(port: u16) -> io::Result<UnixDatagram> {
    UnixDatagram::bind_addr(&SocketAddr::from_abstract_name(format!("flotilla-port-{port}"))?)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::net::{TcpListener, TcpStream, UdpSocket};
    use std::process::Command;

    use super::*;

    /// A pool inside a reserved block, which no other test uses.
    fn private_pool(length: u16) -> Pool {
        let first = free_blocks(1, |_| true).unwrap() + 1;
        Pool { ports: first..first + length, unit_ports: 1 }
    }

    #[test]
    fn concurrent_callers_get_different_ports() {
        let callers = [(); 20].map(|()| std::thread::spawn(|| free_port().unwrap()));
        assert_eq!(BTreeSet::from(callers.map(|caller| caller.join().unwrap())).len(), 20);
    }

    #[test]
    fn a_port_refuses_connections_until_its_server_starts_and_stays_reserved_afterwards() {
        let address = SocketAddrV4::new(Ipv4Addr::LOCALHOST, free_port().unwrap());
        assert_eq!(TcpStream::connect(address).unwrap_err().kind(), io::ErrorKind::ConnectionRefused);
        drop(TcpListener::bind(address).unwrap());
        drop(UdpSocket::bind(address).unwrap());
        assert!(lock(address.port()).is_err());
    }

    #[test]
    fn a_port_is_busy_with_a_listener_but_not_with_a_probe() {
        let port = free_port().unwrap();
        let _inherited = probe(port).unwrap();
        assert!(!is_port_busy(port));
        let _server = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).unwrap();
        assert!(is_port_busy(port));
    }

    #[test]
    fn adjacent_units_are_reserved_together_and_unusable_ones_are_skipped() {
        let pool = private_pool(2);
        assert!(pool.reserve(3, |_| true).is_err());
        assert_eq!(pool.reserve(2, |_| true).unwrap(), pool.ports.start);
        assert!(pool.reserve(1, |_| true).unwrap_err().to_string().contains("too few ports"));

        let pool = private_pool(9);
        let usable = pool.ports.start + 4;
        assert_eq!(pool.reserve(1, |port| port == usable).unwrap(), usable);
    }

    #[test]
    fn a_reservation_excludes_other_processes_and_ends_with_its_own() {
        const NAME: &str = "tests::a_reservation_excludes_other_processes_and_ends_with_its_own";
        const VARIABLE: &str = "PORT_TO_RESERVE";
        let reserve = |port: u16| Pool { ports: port..port + 1, unit_ports: 1 }.reserve(1, |_| true).unwrap();
        if let Ok(port) = std::env::var(VARIABLE) {
            reserve(port.parse().unwrap());
            return;
        }
        let port = private_pool(1).ports.start;
        let mut child = Command::new(std::env::current_exe().unwrap());
        child.args(["--exact", NAME]).env(VARIABLE, port.to_string());
        assert!(child.output().unwrap().status.success());
        reserve(port);
        assert!(!child.output().unwrap().status.success());
    }
}
