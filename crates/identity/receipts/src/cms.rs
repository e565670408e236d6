//! Writes the one form of CMS `SignedData` (RFC 5652) that receipts use: enclosed content and one ECDSA signature with SHA-256.
//!
//! There are no signed attributes, so the signature covers the content itself. The content has the time.

use flotilla_ber::der::{OCTET_STRING, SEQUENCE, SET, context, element, primitive_context, sorted};

/// The version that a signer with a key identifier requires.
const VERSION_3: &[u8] = b"\x02\x01\x03";
/// The object identifiers 1.2.840.113549.1.7.1 and 1.2.840.113549.1.7.2.
const DATA: &[u8] = b"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x01";
const SIGNED_DATA: &[u8] = b"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x02";
/// The algorithms 2.16.840.1.101.3.4.2.1 and 1.2.840.10045.4.3.2, without parameters.
const SHA_256: &[u8] = b"\x30\x0b\x06\x09\x60\x86\x48\x01\x65\x03\x04\x02\x01";
const ECDSA_WITH_SHA_256: &[u8] = b"\x30\x0a\x06\x08\x2a\x86\x48\xce\x3d\x04\x03\x02";

/// `key_identifier` names the signer's certificate among the `certificates`. All arguments except the content are in DER.
pub(crate) fn signed_data(
    content: &[u8],
    certificates: [&[u8]; 2],
    key_identifier: &[u8],
    signature: &[u8],
) -> Vec<u8> {
    let signer = element(primitive_context(0), &[key_identifier]);
    let signature = element(OCTET_STRING, &[signature]);
    let signer = element(SEQUENCE, &[VERSION_3, &signer, SHA_256, ECDSA_WITH_SHA_256, &signature]);
    let enclosed = element(context(0), &[&element(OCTET_STRING, &[content])]);
    let fields = [
        VERSION_3.to_vec(),
        element(SET, &[SHA_256]),
        element(SEQUENCE, &[DATA, &enclosed]),
        sorted(context(0), &certificates),
        element(SET, &[&signer]),
    ];
    let body = element(context(0), &[&element(SEQUENCE, &[&fields.concat()])]);
    element(SEQUENCE, &[SIGNED_DATA, &body])
}
