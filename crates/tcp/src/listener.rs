//! Listening sockets. `[::]` takes IPv4 and IPv6, whatever the system's default for it is.

use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};

use rustix::io::Errno;
use socket2::{Domain, Protocol, Socket, Type};

/// Listens on an address; `queue` connections wait until they are accepted. The socket does not block.
///
/// `[::]` takes both families, and IPv4 alone on a system without IPv6: it means every address that there is.
pub fn listen(address: SocketAddr, queue: i32) -> io::Result<TcpListener> {
    if address.ip() != IpAddr::V6(Ipv6Addr::UNSPECIFIED) {
        return open(address, None, queue);
    }
    match open(address, Some(false), queue) {
        Err(error) if error.raw_os_error() == Some(Errno::AFNOSUPPORT.raw_os_error()) => {
            open(SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), address.port()), None, queue)
        }
        // Another program has the port for IPv4. Where the system keeps the families apart (`bindv6only`), both fit.
        Err(error) if error.kind() == ErrorKind::AddrInUse => open(address, None, queue),
        opened => opened,
    }
}

fn open(address: SocketAddr, is_only_v6: Option<bool>, queue: i32) -> io::Result<TcpListener> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    if let Some(is_only_v6) = is_only_v6 {
        socket.set_only_v6(is_only_v6)?;
    }
    // A restarted node takes its port back, though connections of its predecessor still end.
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
        let text = format!("{error}: ports below 1024 take root or the capability CAP_NET_BIND_SERVICE");
        return io::Error::new(ErrorKind::PermissionDenied, text);
    }
    error
}

/// Where a connection comes from. A socket that takes both families shows IPv4 addresses as `::ffff:10.0.0.1`; logs, limits and
/// records need the address itself.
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
    fn a_refused_low_port_names_the_missing_capability() {
        let refused = |port| explained(ErrorKind::PermissionDenied.into(), port).to_string();
        assert!(refused(443).contains("CAP_NET_BIND_SERVICE"), "{}", refused(443));
        assert!(!refused(8443).contains("CAP_NET_BIND_SERVICE"), "{}", refused(8443));
        assert!(!explained(ErrorKind::AddrInUse.into(), 443).to_string().contains("CAP_NET_BIND_SERVICE"));
    }

    #[test]
    fn the_unspecified_address_takes_both_families() {
        let listener = listen(local(Ipv6Addr::UNSPECIFIED, 0), 8).unwrap();
        listener.set_nonblocking(false).unwrap();
        let port = listener.local_addr().unwrap().port();
        let stream = TcpStream::connect(local(Ipv4Addr::LOCALHOST, port)).unwrap();
        let (_, peer) = listener.accept().unwrap();
        assert_eq!(canonical(peer), stream.local_addr().unwrap());
        if let Ok(stream) = TcpStream::connect(local(Ipv6Addr::LOCALHOST, port)) {
            assert_eq!(canonical(listener.accept().unwrap().1), stream.local_addr().unwrap());
        }
        // A port that is taken is taken for both.
        assert_eq!(listen(local(Ipv6Addr::UNSPECIFIED, port), 8).unwrap_err().kind(), ErrorKind::AddrInUse);
        assert_eq!(listen(local(Ipv4Addr::UNSPECIFIED, port), 8).unwrap_err().kind(), ErrorKind::AddrInUse);
    }
}
