//! Fuzzes BER, as found in PKCS#7 and PKCS#12 files.

use flotilla_ber::to_der;
use flotilla_pki::read_certificates;

use super::assert_stable;

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let open = |tag: u8, parts: &[&[u8]]| [&[tag, 0x80][..], &parts.concat(), &[0, 0]].concat();
    let signed_data = b"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x02";
    let certificates = open(0xa0, &[&open(0x30, &[&[2, 1, 1]]), &[0xa1, 0]]);
    vec![
        open(0x30, &[signed_data, &open(0xa0, &[&open(0x30, &[&[2, 1, 1], &[0x31, 0], &certificates])])]),
        open(0x30, &[&[6, 1, 42], &[0x30, 0], &open(0xa0, &[&[4, 1, 7], &[4, 1, 8]])]),
        open(0x24, &[&[4, 0x82, 0, 200], &[7; 200], &[0x24, 4, 4, 2, 8, 9]]),
        vec![0xbf, 0x81, 1, 0x80, 5, 0, 0, 0],
        (0..32).fold(vec![5, 0], |inner, _| open(0x30, &[&inner])),
    ]
}

/// Checks that the result is DER, is unchanged by a second conversion, is at most a quarter longer than the input, and has the same
/// certificates.
pub(super) fn check(input: &[u8]) -> bool {
    let certificates = read_certificates(input).ok();
    let Some(der) = to_der(input) else { return false };
    assert!(der.len() <= input.len() + input.len() / 4);
    assert_eq!(der_bytes(&der), Some(der.len()), "the result is not DER");
    // PEM text may happen to be valid BER too.
    if certificates.is_some() && !input.windows(5).any(|mark| mark == b"-----") {
        assert_eq!(read_certificates(&der).map(|found| found.len()).ok(), certificates.map(|found| found.len()));
    }
    assert_stable(input, to_der)
}

/// The length of the first element, provided that it and all nested elements use definite lengths in the shortest form.
fn der_bytes(bytes: &[u8]) -> Option<usize> {
    let tag_bytes =
        if bytes.first()? & 0x1f == 0x1f { 2 + bytes[1..].iter().position(|byte| *byte < 0x80)? } else { 1 };
    let (first, rest) = bytes[tag_bytes..].split_first()?;
    let (digits, rest) = rest.split_at_checked(usize::from(first.saturating_sub(0x80)))?;
    let length = match digits {
        _ if *first < 0x80 => usize::from(*first),
        [] | [0, ..] | [0..0x80] => return None,
        _ => digits.iter().fold(0, |length, digit| length << 8 | usize::from(*digit)),
    };
    let mut parts = rest.get(..length)?;
    while bytes[0] & 0x20 != 0 && !parts.is_empty() {
        parts = &parts[der_bytes(parts)?..];
    }
    Some(bytes.len() - rest.len() + length)
}
