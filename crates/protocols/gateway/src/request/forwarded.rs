//! Determines the client's address behind TLS-terminating proxies.

use std::net::{IpAddr, SocketAddr};

use actix_web::http::header::{self, HeaderMap};
use ipnet::IpNet;

/// The peer address, or the client's address from `X-Forwarded-For` if the peer is one of `proxies`. Each proxy appends an address; any
/// earlier entries were written by the client and are ignored.
pub(crate) fn client(proxies: &[IpNet], peer: Option<SocketAddr>, headers: &HeaderMap) -> Option<SocketAddr> {
    let is_proxy = |address: IpAddr| proxies.iter().any(|network| network.contains(&address));
    let mut client = peer?;
    let values = headers.get_all(header::X_FORWARDED_FOR).filter_map(|value| value.to_str().ok());
    let mut named: Vec<&str> = values.flat_map(|value| value.split(',')).collect();
    while is_proxy(client.ip())
        && let Some(address) = named.pop().and_then(address)
    {
        client = SocketAddr::new(address.to_canonical(), 0);
    }
    Some(client)
}

/// Some proxies add the port.
fn address(text: &str) -> Option<IpAddr> {
    let text = text.trim();
    let bare = text.strip_prefix('[').and_then(|text| text.strip_suffix(']')).unwrap_or(text);
    bare.parse().ok().or_else(|| text.parse::<SocketAddr>().ok().map(|address| address.ip()))
}

#[cfg(test)]
mod tests {
    use actix_web::http::header::HeaderValue;

    use super::*;

    #[test]
    fn only_configured_proxies_are_trusted() {
        let proxies = ["10.0.0.0/8".parse().unwrap(), "::1/128".parse().unwrap()];
        for (peer, forwarded, expected) in [
            ("10.0.0.1:5", "192.0.2.7", "192.0.2.7:0"),
            ("10.0.0.1:5", "198.51.100.1, 192.0.2.7", "192.0.2.7:0"),
            ("10.0.0.1:5", "192.0.2.7, 10.0.0.2", "192.0.2.7:0"),
            ("10.0.0.1:5", "[2001:db8::7]:443", "[2001:db8::7]:0"),
            ("[::1]:5", "::ffff:192.0.2.7", "192.0.2.7:0"),
            ("10.0.0.1:5", "unknown", "10.0.0.1:5"),
            ("10.0.0.1:5", "", "10.0.0.1:5"),
            ("192.0.2.9:5", "192.0.2.7", "192.0.2.9:5"),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(header::X_FORWARDED_FOR, HeaderValue::from_static(forwarded));
            let client = client(&proxies, Some(peer.parse().unwrap()), &headers);
            assert_eq!(client, Some(expected.parse().unwrap()), "{peer} {forwarded}");
        }
    }
}
