//! PROXY protocol headers.

use flotilla_tcp::{canonical, proxied_client};

use crate::stream::{Trickle, block_on};

const HEADER_BYTES_MAX: usize = 16 + (4 << 10);

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let binary = |command: u8, family: u8, addresses: &[u8]| {
        let length = (addresses.len() as u16).to_be_bytes();
        [&b"\r\n\r\n\0\r\nQUIT\n"[..], &[0x20 | command, family], &length, addresses, b"TLS"].concat()
    };
    vec![
        b"PROXY TCP4 192.0.2.7 192.0.2.1 12345 443\r\nTLS".to_vec(),
        b"PROXY TCP6 2001:db8::7 ::ffff:192.0.2.1 12345 443\r\n".to_vec(),
        b"PROXY UNKNOWN\r\nTLS".to_vec(),
        binary(1, 0x11, &[192, 0, 2, 7, 192, 0, 2, 1, 0x30, 0x39, 1, 187, 4, 0, 1, 0]),
        binary(1, 0x21, &[&[0; 10][..], &[0xff, 0xff, 192, 0, 2, 7], &[0; 16], &[0x30, 0x39, 0, 1]].concat()),
        binary(1, 0x31, &[b'a'; 216]),
        binary(0, 0, &[]),
    ]
}

/// Checks that the parser consumes the header but none of the client's data, however the network splits the input.
pub(super) fn check(input: &[u8]) -> bool {
    let mut rest = input;
    let client = block_on(proxied_client(&mut rest)).ok();
    let header = &input[..input.len() - rest.len()];
    assert!(header.len() <= HEADER_BYTES_MAX);
    assert_eq!(block_on(proxied_client(&mut Trickle::new(input))).ok(), client);
    let Some(client) = client else { return false };
    assert_eq!(client.map(canonical), client);
    let followed = [header, b"\r\nnext"].concat();
    let mut rest = followed.as_slice();
    assert_eq!(block_on(proxied_client(&mut rest)).ok(), Some(client));
    assert_eq!(rest, b"\r\nnext");
    assert!(block_on(proxied_client(&mut &header[..header.len() - 1])).is_err(), "a part of a header is accepted");
    true
}
