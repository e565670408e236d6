//! Listening sockets. `[::]` accepts both IPv4 and IPv6, regardless of the system's default.

use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};

use rustix::io::Errno;
use socket2::{Domain, Protocol, Socket, Type};

/// Opens a non-blocking listener on an address, with a backlog of `queue` connections.
///
/// `[::]` means all addresses: both families, or only IPv4 on a system without IPv6.
pub fn listen(address: SocketAddr, queue: i32) -> io::Result<TcpListener> {
    if address.ip() != IpAddr::V6(Ipv6Addr::UNSPECIFIED) {
        return open(address, None, queue);
    }
    match open(address, Some(false), queue) {
        Err(error) if error.raw_os_error() == Some(Errno::AFNOSUPPORT.raw_os_error()) => {
            open(SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), address.port()), None, queue)
        }
        // Another program is using the port for IPv4. If the system separates the families (`bindv6only`), both programs can use it.
        Err(error) if error.kind() == ErrorKind::AddrInUse => open(address, None, queue),
        opened => opened,
    }
}

fn open(address: SocketAddr, is_only_v6: Option<bool>, queue: i32) -> io::Result<TcpListener> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    if let Some(is_only_v6) = is_only_v6 {
        socket.set_only_v6(is_only_v6)?;
    }
    // A restarted node must be able to bind its port while its predecessor's connections are still closing.
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into()).map_err(|error| explained(error, address.port()))?;
    socket.listen(queue)?;
    Ok(socket.into())
}

/// Adds a hint when a port below 1024 is refused, because users seldom know which privilege is missing.
fn explained(error: io::Error, port: u16) -> io::Error {
    let is_refused = error.kind() == ErrorKind::PermissionDenied && (1..1024).contains(&port);
    if is_refused {
        let text = format!("{error}: ports below 1024 require root or the capability CAP_NET_BIND_SERVICE");
        return io::Error::new(ErrorKind::PermissionDenied, text);
    }
    error
}

/// Normalises a peer's address. A dual-stack socket reports IPv4 addresses as `::ffff:10.0.0.1`, but logs, limits and records need the
/// plain address.
pub fn canonical(peer: SocketAddr) -> SocketAddr {
    SocketAddr::new(peer.ip().to_canonical(), peer.port())
}

#[cfg(test)]
mod tests {
    use std::net::TcpStream;

    use super::*;

    fn local(address: impl Into<IpAddr>, port: u16) -> SocketAddr {
        SocketAddr::new(address.into(), port)
    }

    #[test]
    fn the_error_for_a_privileged_port_names_the_missing_capability() {
        let refused = |port| explained(ErrorKind::PermissionDenied.into(), port).to_string();
        assert!(refused(443).contains("CAP_NET_BIND_SERVICE"), "{}", refused(443));
        assert!(!refused(8443).contains("CAP_NET_BIND_SERVICE"), "{}", refused(8443));
        assert!(!explained(ErrorKind::AddrInUse.into(), 443).to_string().contains("CAP_NET_BIND_SERVICE"));
    }

    #[test]
    fn the_unspecified_address_accepts_both_ipv4_and_ipv6() {
        let listener = listen(local(Ipv6Addr::UNSPECIFIED, 0), 8).unwrap();
        listener.set_nonblocking(false).unwrap();
        let port = listener.local_addr().unwrap().port();
        let stream = TcpStream::connect(local(Ipv4Addr::LOCALHOST, port)).unwrap();
        let (_, peer) = listener.accept().unwrap();
        assert_eq!(canonical(peer), stream.local_addr().unwrap());
        if let Ok(stream) = TcpStream::connect(local(Ipv6Addr::LOCALHOST, port)) {
            assert_eq!(canonical(listener.accept().unwrap().1), stream.local_addr().unwrap());
        }
        // The port is now in use for both families.
        assert_eq!(listen(local(Ipv6Addr::UNSPECIFIED, port), 8).unwrap_err().kind(), ErrorKind::AddrInUse);
        assert_eq!(listen(local(Ipv4Addr::UNSPECIFIED, port), 8).unwrap_err().kind(), ErrorKind::AddrInUse);
    }
}
