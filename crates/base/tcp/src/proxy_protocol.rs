//! The PROXY protocol, which a load balancer uses to send the client's address before any other data.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};

use ppp::{HeaderResult, v1, v2};
use tokio::io::{AsyncRead, AsyncReadExt};

/// The maximum length of a version 1 line, including its line ending.
const LINE_BYTES_MAX: usize = 107;
const V2_BEGIN: &[u8; 12] = b"\r\n\r\n\0\r\nQUIT\n";
/// Addresses take at most 216 bytes; the rest is room for the load balancer's metadata.
const V2_BYTES_MAX: usize = 4 << 10;

/// Reads the client's address. Returns `None` for the load balancer's own connections, such as health checks.
pub async fn proxied_client(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Option<SocketAddr>> {
    let mut bytes = vec![0; V2_BEGIN.len()];
    stream.read_exact(&mut bytes).await?;
    if bytes == V2_BEGIN {
        let mut rest = [0; 4];
        stream.read_exact(&mut rest).await?;
        bytes.extend_from_slice(&rest);
        let length = usize::from(u16::from_be_bytes([rest[2], rest[3]]));
        if length > V2_BYTES_MAX {
            return Err(invalid("the header is too long"));
        }
        let begin = bytes.len();
        bytes.resize(begin + length, 0);
        stream.read_exact(&mut bytes[begin..]).await?;
    } else {
        while !bytes.ends_with(b"\r\n") {
            if !bytes.starts_with(b"PROXY ") || bytes.len() == LINE_BYTES_MAX {
                return Err(invalid("the header is missing or not terminated"));
            }
            bytes.push(stream.read_u8().await?);
        }
    }
    let client = match HeaderResult::parse(&bytes) {
        HeaderResult::V1(header) => match header.map_err(invalid)?.addresses {
            v1::Addresses::Unknown => None,
            v1::Addresses::Tcp4(client) => Some(v4(client.source_address, client.source_port)),
            v1::Addresses::Tcp6(client) => Some(v6(client.source_address, client.source_port)),
        },
        HeaderResult::V2(header) => {
            let header = header.map_err(invalid)?;
            match header.addresses {
                _ if header.command == v2::Command::Local => None,
                v2::Addresses::IPv4(client) => Some(v4(client.source_address, client.source_port)),
                v2::Addresses::IPv6(client) => Some(v6(client.source_address, client.source_port)),
                v2::Addresses::Unspecified | v2::Addresses::Unix(_) => None,
            }
        }
    };
    Ok(client.map(crate::canonical))
}

fn v4(address: Ipv4Addr, port: u16) -> SocketAddr {
    SocketAddr::from((address, port))
}

fn v6(address: Ipv6Addr, port: u16) -> SocketAddr {
    SocketAddr::from((address, port))
}

fn invalid(error: impl std::fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("invalid PROXY protocol header: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn read(bytes: &[u8]) -> io::Result<(Option<SocketAddr>, Vec<u8>)> {
        let mut rest = bytes;
        let client = proxied_client(&mut rest).await?;
        Ok((client, rest.to_vec()))
    }

    fn v2(command: u8, family: u8, addresses: &[u8]) -> Vec<u8> {
        let length = (addresses.len() as u16).to_be_bytes();
        [V2_BEGIN.as_slice(), &[0x20 | command, family], &length, addresses, b"TLS"].concat()
    }

    #[tokio::test]
    async fn the_client_address_is_read_without_consuming_the_data_after_it() {
        let ipv4 = [192, 0, 2, 7, 10, 0, 0, 1, 0x30, 0x39, 0x20, 0xfb];
        let mapped = [&[0; 10][..], &[0xff, 0xff, 192, 0, 2, 7], &[0; 16], &[0x30, 0x39, 0, 1]].concat();
        let client = Some("192.0.2.7:12345".parse().unwrap());
        for (bytes, expected) in [
            (b"PROXY TCP4 192.0.2.7 10.0.0.1 12345 8443\r\nTLS".to_vec(), client),
            (
                b"PROXY TCP6 2001:db8::7 2001:db8::1 12345 8443\r\nTLS".to_vec(),
                Some("[2001:db8::7]:12345".parse().unwrap()),
            ),
            (b"PROXY UNKNOWN\r\nTLS".to_vec(), None),
            (v2(1, 0x11, &ipv4), client),
            (v2(1, 0x21, &mapped), client),
            (v2(1, 0x11, &[&ipv4[..], &[4, 0, 1, 0]].concat()), client),
            (v2(0, 0x00, &[]), None),
        ] {
            assert_eq!(read(&bytes).await.unwrap(), (expected, b"TLS".to_vec()), "{bytes:?}");
        }
    }

    #[tokio::test]
    async fn malformed_headers_are_refused() {
        let endless = [b"PROXY TCP4 ".as_slice(), &[b'1'; 200]].concat();
        let long = [V2_BEGIN.as_slice(), &[0x21, 0x11, 0xff, 0xff]].concat();
        for bytes in [
            b"\x16\x03\x01\x02\0\x01\0\x01\xfc\x03\x03\0\0\0\0".as_slice(),
            b"GET / HTTP/1.1\r\n\r\n",
            b"PROXY",
            &endless,
            &long,
        ] {
            assert!(read(bytes).await.is_err(), "{bytes:?}");
        }
    }
}
