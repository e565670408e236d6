//! Prepares a PKCS#12 file for the parser: converts it to DER, verifies it, and decrypts its containers.
//!
//! The standard allows BER at each layer, and the MAC covers the contents as they were written. The file is therefore first converted to
//! estimate its cost. Next, its MAC is verified over the original bytes. Only then are the containers decrypted; their contents may again
//! be BER. Keys stay encrypted, and the parser decrypts them.

use cms::encrypted_data::EncryptedData;
use flotilla_ber::to_der;
use pkcs8::ObjectIdentifier;
use pkcs8::der::asn1::{Any, AnyRef, OctetStringRef};
use pkcs8::der::{Decode, Encode, Tag};
use pkcs12::AuthenticatedSafe;
use pkcs12::pfx::Pfx;
use zeroize::Zeroizing;

use super::cost::{self, Container};
use super::{Pkcs12Error, container, mac, of_der};

const DATA: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.7.1");
const ENCRYPTED_DATA: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.7.6");

/// Whether the bytes start like a PKCS#12 file: a version, followed by the contents.
pub(crate) fn is_pfx(file: &[u8]) -> bool {
    let Some(file) = to_der(file) else { return false };
    AnyRef::from_der(&file).is_ok_and(|pfx| pfx.value().starts_with(&[0x02, 0x01, 0x03, 0x30]))
}

/// Verifies the MAC and returns the file without it.
pub(super) fn open(file: &[u8], password: &str) -> Result<Zeroizing<Vec<u8>>, Pkcs12Error> {
    let file = to_der(file).ok_or(Pkcs12Error::Damaged)?;
    let mut pfx = Pfx::from_der(&file).map_err(|error| of_der(&error))?;
    if pfx.mac_data.is_none() {
        return Err(Pkcs12Error::NoMac);
    }
    if pfx.auth_safe.content_type != DATA {
        return Err(Pkcs12Error::Unsupported { what: "contents of an unknown type".to_owned() });
    }
    let original = octets(&pfx.auth_safe.content)?;
    let mut safes =
        AuthenticatedSafe::from_der(&to_der(&original).ok_or(Pkcs12Error::Damaged)?).map_err(|error| of_der(&error))?;
    for safe in safes.iter_mut().filter(|safe| safe.content_type == DATA) {
        safe.content = data(&to_der(&octets(&safe.content)?).ok_or(Pkcs12Error::Damaged)?)?;
    }
    pfx.auth_safe.content = data(&encoded(&safes)?)?;
    cost::check(&encoded(&pfx)?, password)?;
    if let Some(mac) = pfx.mac_data.take() {
        mac::verify(&mac, password, &original)?;
    }
    for safe in safes.iter_mut().filter(|safe| safe.content_type == ENCRYPTED_DATA) {
        // A container that cannot be decrypted is left to the parser, whose error names the cipher.
        if let Some(plain) = opened(&safe.content, password) {
            (safe.content_type, safe.content) = (DATA, data(&plain)?);
        }
    }
    pfx.auth_safe.content = data(&encoded(&safes)?)?;
    encoded(&pfx)
}

fn opened(content: &Any, password: &str) -> Option<Zeroizing<Vec<u8>>> {
    let encrypted = content.decode_as::<EncryptedData>().ok()?.enc_content_info;
    let ciphertext = encrypted.encrypted_content?.into_bytes().into();
    let container = Container { algorithm: encrypted.content_enc_alg.to_der().ok()?, ciphertext };
    let plain = container::open(&container, password)?;
    to_der(&plain).map(Zeroizing::new)
}

fn octets(content: &Any) -> Result<Vec<u8>, Pkcs12Error> {
    let octets = content.decode_as::<&OctetStringRef>().map_err(|error| of_der(&error))?;
    Ok(octets.as_bytes().to_vec())
}

fn data(contents: &[u8]) -> Result<Any, Pkcs12Error> {
    Any::new(Tag::OctetString, contents).map_err(|error| of_der(&error))
}

fn encoded(value: &impl Encode) -> Result<Zeroizing<Vec<u8>>, Pkcs12Error> {
    value.to_der().map(Zeroizing::new).map_err(|error| of_der(&error))
}
