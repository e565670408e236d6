//! Estimates the cost of reading a PKCS#12 file before that work is done.
//!
//! A file specifies its own iteration counts, for its MAC and for each encrypted item, and encrypted items can be nested. The user who
//! supplies the file also supplies its password, so a valid MAC does not make the file trustworthy. The estimate walks the whole file and
//! decrypts containers along the way.

use flotilla_ber::to_der;
use pkcs8::ObjectIdentifier;
use pkcs8::der::asn1::{AnyRef, OctetStringRef, UintRef};
use pkcs8::der::{Decode, Encode, Reader, SliceReader, Tag, Tagged};
use zeroize::Zeroizing;

use super::{Pkcs12Error, container};

/// The limit on iterations for the whole file. This many iterations take a few seconds. OpenSSL uses 2048 to 600,000 for each of three
/// items, and keytool uses 10,000.
pub(super) const ITERATIONS_MAX: u64 = 4_000_000;
/// The nesting limit, which bounds recursion. No real file is nested this deeply.
const DEPTH_MAX: usize = 32;

const PBKDF2: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.5.12");
const SCRYPT: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.6.1.4.1.11591.4.11");
const DATA: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.7.1");
const SHA1: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.14.3.2.26");
/// The SHA-2 digests are children 1 to 6 of this OID.
const SHA2_PREFIX: &str = "2.16.840.1.101.3.4.2.";
/// pkcs-12PbeIds: the legacy ciphers are children of this OID.
const PBE_PREFIX: &str = "1.2.840.113549.1.12.1.";

#[derive(Default)]
struct DecryptionCost {
    iterations: u64,
    containers: Vec<Container>,
}

/// An encrypted container of further items: its algorithm (DER) and ciphertext.
pub(super) struct Container {
    pub(super) algorithm: Vec<u8>,
    pub(super) ciphertext: Vec<u8>,
}

/// Rejects a file that would take too much time or memory to read.
pub(super) fn check(file: &[u8], password: &str) -> Result<(), Pkcs12Error> {
    let mut tally = DecryptionCost::default();
    tally.walk_all(file, 0)?;
    let mut opened = 0;
    // Count the cost of decrypting a container before decrypting it, and then count its contents.
    while let Some(container) = tally.containers.pop() {
        tally.check()?;
        opened += 1;
        if opened > DEPTH_MAX {
            return Err(Pkcs12Error::Damaged);
        }
        // A container that this password does not decrypt can be skipped: the parser does not read it either.
        if let Some(plain) = container::open(&container, password) {
            // Count the contents in DER, as the parser will read them.
            let plain = to_der(&plain).map_or(plain, Zeroizing::new);
            tally.walk_all(&plain, 0)?;
        }
    }
    tally.check()
}

impl DecryptionCost {
    fn check(&self) -> Result<(), Pkcs12Error> {
        if self.iterations > ITERATIONS_MAX {
            return Err(Pkcs12Error::TooCostly { iterations: self.iterations });
        }
        Ok(())
    }

    /// Walks consecutive elements in `bytes` up to the first invalid one. A salt or a digest can look like the start of an encoding, and
    /// only the parser knows whether it is one.
    fn walk_all(&mut self, bytes: &[u8], depth: usize) -> Result<(), Pkcs12Error> {
        let Ok(mut reader) = SliceReader::new(bytes) else { return Ok(()) };
        while !reader.is_finished() {
            let Ok(element) = AnyRef::decode(&mut reader) else { break };
            self.walk(element, depth)?;
        }
        Ok(())
    }

    fn walk(&mut self, element: AnyRef<'_>, depth: usize) -> Result<(), Pkcs12Error> {
        if depth > DEPTH_MAX {
            return Err(Pkcs12Error::Damaged);
        }
        match element.tag() {
            Tag::Sequence => {
                self.judge(element.value())?;
                self.walk_all(element.value(), depth + 1)
            }
            // An octet string may contain a nested encoding, as it does around each safe.
            Tag::Set | Tag::ContextSpecific { constructed: true, .. } | Tag::OctetString => {
                self.walk_all(element.value(), depth + 1)
            }
            _ => Ok(()),
        }
    }

    /// Adds the cost of a sequence, if it specifies any work.
    fn judge(&mut self, value: &[u8]) -> Result<(), Pkcs12Error> {
        let Some(parts) = elements(value) else { return Ok(()) };
        let named = parts.first().and_then(|first| first.decode_as::<ObjectIdentifier>().ok());
        match (named, parts.get(1)) {
            (Some(SCRYPT), _) => return Err(Pkcs12Error::Unsupported { what: "scrypt".to_owned() }),
            (Some(name), Some(parameters)) if name == PBKDF2 || name.to_string().starts_with(PBE_PREFIX) => {
                self.count(elements(parameters.value()).as_ref().and_then(|parameters| parameters.get(1)))?;
            }
            // EncryptedContentInfo: type, algorithm, [0] ciphertext.
            (Some(DATA), Some(algorithm)) => {
                if let (Some(content), Ok(algorithm)) = (parts.get(2), algorithm.to_der()) {
                    self.containers.push(Container { algorithm, ciphertext: content.value().to_vec() });
                }
            }
            _ => self.judge_mac(&parts)?,
        }
        Ok(())
    }

    /// MacData: (digest algorithm, digest), salt, iterations.
    fn judge_mac(&mut self, parts: &[AnyRef<'_>]) -> Result<(), Pkcs12Error> {
        let [digest, salt, iterations] = parts else { return Ok(()) };
        if digest.tag() != Tag::Sequence || salt.decode_as::<&OctetStringRef>().is_err() {
            return Ok(());
        }
        let algorithm = elements(digest.value()).and_then(|digest| digest.first().and_then(|it| elements(it.value())));
        let name = algorithm.and_then(|parts| parts.first().and_then(|it| it.decode_as::<ObjectIdentifier>().ok()));
        if name.is_some_and(|name| name == SHA1 || name.to_string().starts_with(SHA2_PREFIX)) {
            self.count(Some(iterations))?;
        }
        Ok(())
    }

    fn count(&mut self, iterations: Option<&AnyRef<'_>>) -> Result<(), Pkcs12Error> {
        let number =
            iterations.and_then(|number| number.decode_as::<UintRef<'_>>().ok()).ok_or(Pkcs12Error::Damaged)?;
        let number =
            number.as_bytes().iter().fold(0u64, |sum, byte| sum.saturating_mul(256).saturating_add(u64::from(*byte)));
        self.iterations = self.iterations.saturating_add(number);
        self.check()
    }
}

/// All elements of an encoding; `None` unless it is valid up to its last byte.
fn elements(bytes: &[u8]) -> Option<Vec<AnyRef<'_>>> {
    let mut reader = SliceReader::new(bytes).ok()?;
    let mut elements = Vec::new();
    while !reader.is_finished() {
        elements.push(AnyRef::decode(&mut reader).ok()?);
    }
    Some(elements)
}

#[cfg(test)]
mod tests {
    use pkcs8::pkcs5::pbes2;

    use super::*;

    fn element(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
        let body = parts.concat();
        let length = u16::try_from(body.len()).unwrap().to_be_bytes();
        [&[tag, 0x82][..], &length, &body].concat()
    }

    fn shorten(element: Vec<u8>) -> Vec<u8> {
        // DER requires the shortest form of a length.
        match element[2..4] {
            [0, length @ 0..0x80] => [&[element[0], length], &element[4..]].concat(),
            [0, length] => [&[element[0], 0x81, length], &element[4..]].concat(),
            _ => element,
        }
    }

    fn sequence(parts: &[&[u8]]) -> Vec<u8> {
        shorten(element(0x30, parts))
    }

    fn octets(bytes: &[u8]) -> Vec<u8> {
        shorten(element(0x04, &[bytes]))
    }

    fn pbe(iterations: &[u8]) -> Vec<u8> {
        let number = shorten(element(0x02, &[iterations]));
        sequence(&[
            &ObjectIdentifier::new_unwrap("1.2.840.113549.1.12.1.3").to_der().unwrap(),
            &sequence(&[&octets(b"saltsalt"), &number]),
        ])
    }

    fn container(plain: &[u8]) -> Vec<u8> {
        let parameters = pbes2::Parameters::generate_pbkdf2_sha256_aes256cbc(1000, b"saltsalt", [7; 16]).unwrap();
        let ciphertext = parameters.encrypt("password", plain).unwrap();
        let algorithm = sequence(&[
            &ObjectIdentifier::new_unwrap("1.2.840.113549.1.5.13").to_der().unwrap(),
            &parameters.to_der().unwrap(),
        ]);
        let content = shorten(element(0x80, &[&ciphertext]));
        octets(&sequence(&[&DATA.to_der().unwrap(), &algorithm, &content]))
    }

    #[test]
    fn iterations_are_counted_wherever_they_appear_in_the_file() {
        // 4,000,001 iterations in one item, spread over many items, and inside an encrypted container.
        let much = pbe(&[0x3d, 0x09, 0x01]);
        let many: Vec<u8> = std::iter::repeat_n(pbe(&[0x01, 0x86, 0xa0]), 41).flatten().collect();
        let bearable: Vec<u8> = std::iter::repeat_n(pbe(&[0x01, 0x86, 0xa0]), 39).flatten().collect();
        for (contents, is_refused) in [(much, true), (many, true), (bearable, false)] {
            let plain = sequence(&[&octets(&sequence(&[&contents]))]);
            let nested = sequence(&[&container(&sequence(&[&contents]))]);
            let twice = sequence(&[&container(&sequence(&[&container(&sequence(&[&contents]))]))]);
            for file in [plain, nested, twice] {
                let answer = check(&file, "password");
                assert_eq!(matches!(answer, Err(Pkcs12Error::TooCostly { .. })), is_refused, "{answer:?}");
            }
        }
        let beyond_all_numbers = pbe(&[0x7f; 40]);
        assert!(matches!(check(&beyond_all_numbers, "password"), Err(Pkcs12Error::TooCostly { .. })));
    }

    #[test]
    fn scrypt_is_rejected_even_inside_an_encrypted_container() {
        let scrypt = sequence(&[&SCRYPT.to_der().unwrap(), &sequence(&[])]);
        for file in [scrypt.clone(), sequence(&[&container(&scrypt)])] {
            assert!(matches!(check(&file, "password"), Err(Pkcs12Error::Unsupported { .. })));
        }
    }

    #[test]
    fn octets_that_only_resemble_an_encoding_do_not_count_as_damage() {
        // In one file out of 2000, a salt of eight random bytes looks like this.
        for salt in [[0xa2, 6, 0xe6, 0xa2, 0xcf, 0xb8, 0xe4, 0xe3], [0x30, 6, 0x30, 0x7f, 1, 2, 3, 4]] {
            let work = sequence(&[&octets(&salt), &pbe(&[0x01, 0x86, 0xa0])]);
            assert_eq!(check(&work, "password"), Ok(()));
            // The items before and after the junk are still counted.
            let much = sequence(&[&pbe(&[0x3d, 0x09, 0x01])]);
            let before = sequence(&[&octets(&[&much[..], &salt].concat())]);
            let behind = sequence(&[&octets(&salt), &much]);
            for file in [before, behind] {
                assert!(matches!(check(&file, "password"), Err(Pkcs12Error::TooCostly { .. })));
            }
        }
    }

    #[test]
    fn excessive_nesting_counts_as_damage() {
        let mut deep = Vec::new();
        for _ in 0..100 {
            deep = sequence(&[&deep]);
        }
        assert_eq!(check(&deep, "password"), Err(Pkcs12Error::Damaged));
    }

    proptest::proptest! {
        #[test]
        fn junk_input_returns_an_error_instead_of_panicking(bytes: Vec<u8>) {
            let _ = super::super::read(&bytes, "password");
        }
    }
}
