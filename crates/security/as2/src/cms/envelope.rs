//! The fields of an encrypted container: the recipient, the content key under RSA, and the cipher's parameters.
//!
//! A sender must not learn whether a key could be decrypted, or it could use this node to decrypt the keys of other messages. Decryption
//! is therefore blinded, and a key that cannot be decrypted is replaced, so that the message fails later like any damaged one.

use flotilla_ber::der::{self, NULL, OCTET_STRING, SEQUENCE, SET, context};
use flotilla_ber::{Element, Head};
use ring::hmac;
use rsa::Oaep;
use zeroize::Zeroizing;

use super::UNEXPECTED;
use super::cipher::{ContentCipher, NONCE_BYTES, TAG_BYTES};
use super::oid;
use crate::algorithms::{Cipher, DigestAlgorithm, KeyTransport, with_digest};
use crate::certificate::{Certificate, PublicKey, describe_reference};
use crate::error::{Cause, SealError};
use crate::identity::Identity;
use crate::open::Policy;
use crate::random::{self, Generator};

/// The shortest and default tag of GCM in CMS (RFC 5084).
const SHORT_TAG_BYTES: usize = 12;

/// How a message is encrypted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Encryption {
    /// The recipient's certificate.
    pub certificate: Certificate,
    pub cipher: Cipher,
    pub key_transport: KeyTransport,
}

impl Encryption {
    /// AES-256-CBC and PKCS#1 v1.5, which every partner reads.
    pub fn new(certificate: Certificate) -> Self {
        Self { certificate, cipher: Cipher::default(), key_transport: KeyTransport::default() }
    }

    /// Chooses a content key. Returns the container up to its content, and the cipher for the content.
    pub(crate) fn start(&self) -> Result<(Vec<u8>, ContentCipher), SealError> {
        let PublicKey::Rsa(public) = self.certificate.key() else { return Err(SealError::NotRsa) };
        let key = Zeroizing::new(random::bytes(self.cipher.key_bytes())?);
        let iv = random::bytes(if self.cipher.is_gcm() { NONCE_BYTES } else { 16 })?;
        let cipher = ContentCipher::encrypt(self.cipher, &key, &iv);
        let cipher = cipher.ok_or_else(|| SealError::ReadOnly(self.cipher.to_string()))?;
        let (transport, encrypted) = match self.key_transport {
            KeyTransport::Pkcs1 => {
                (der::identified(oid::RSA, NULL), public.pkcs1v15_encrypt_with_rng(&mut Generator, &key))
            }
            KeyTransport::Oaep(digest) => (
                der::identified(oid::OAEP, &der::element(SEQUENCE, &[&oid::padding_fields(digest)])),
                with_digest!(digest, Hash => public.oaep_encrypt_with_rng::<Hash, _>(&mut Generator, &key)),
            ),
        };
        let encrypted = der::element(OCTET_STRING, &[&encrypted.map_err(|_| SealError::Library("RSA encryption"))?]);
        let recipient =
            der::element(SEQUENCE, &[&der::integer(0), &self.certificate.reference(), &transport, &encrypted]);
        let iv = der::element(OCTET_STRING, &[&iv]);
        let (kind, parameters) = if self.cipher.is_gcm() {
            (oid::AUTH_ENVELOPED_DATA, der::element(SEQUENCE, &[&iv, &der::integer(TAG_BYTES as u8)]))
        } else {
            (oid::ENVELOPED_DATA, iv)
        };
        let fields = [der::integer(0), der::element(SET, &[&recipient])].concat();
        let content_fields = [der::identifier(oid::DATA), der::identified(oid::of_cipher(self.cipher), &parameters)];
        Ok((der::open_container(kind, &fields, &content_fields.concat()), cipher))
    }
}

/// An incoming container whose content can be decrypted.
pub(crate) struct Envelope {
    pub(crate) encryption: Encryption,
    pub(crate) cipher: ContentCipher,
    /// The least length of a GCM tag that has its own field, as in `AuthEnvelopedData`.
    separate_tag_bytes: Option<usize>,
}

impl Envelope {
    /// Performs at most one RSA operation, for the first recipient that is one of `ours`.
    pub(crate) fn open(head: &Head<'_>, ours: &[Identity], policy: &Policy) -> Result<Self, Cause> {
        let algorithm = head.content_info.child(1)?;
        let cipher = oid::cipher(algorithm)?;
        let parameters = algorithm.child(1)?;
        if policy.refuses_legacy && cipher == Cipher::TripleDesCbc {
            return Err(Cause::Forbidden(cipher.to_string()));
        }
        let (iv, tag_bytes) = if cipher.is_gcm() {
            let tag_bytes = parameters.children.get(1).map_or(Ok(SHORT_TAG_BYTES), Element::small_integer)?;
            (parameters.child(0)?.octets(), tag_bytes)
        } else {
            (parameters.octets(), 0)
        };
        let is_tag_separate = head.kind == oid::AUTH_ENVELOPED_DATA;
        if (cipher.is_gcm() || is_tag_separate) && !(SHORT_TAG_BYTES..=TAG_BYTES).contains(&tag_bytes) {
            return Err(UNEXPECTED);
        }
        let (recipient, identity) = find_recipient(head.container, ours)?;
        let (key_transport, key) = decrypt_key(recipient, identity, cipher, policy)?;
        let appended_tag_bytes = if is_tag_separate { 0 } else { tag_bytes };
        Ok(Self {
            encryption: Encryption { certificate: identity.certificate().clone(), cipher, key_transport },
            cipher: ContentCipher::decrypt(cipher, &key, &iv, appended_tag_bytes).ok_or(UNEXPECTED)?,
            separate_tag_bytes: is_tag_separate.then_some(tag_bytes),
        })
    }

    /// Returns the last plain text, and whether the padding or the tag is right.
    pub(crate) fn finish(&mut self, container: &Element) -> Result<(Vec<u8>, bool), Cause> {
        let Some(least_bytes) = self.separate_tag_bytes else { return Ok(self.cipher.finish_decryption(&[])) };
        // GCM hashes these attributes before the content, but they arrive after it.
        if container.tagged(context(1)).is_some() {
            return Err(Cause::Unsupported("authenticated attributes with AES-GCM".to_owned()));
        }
        let tag = container.tagged(OCTET_STRING).filter(|tag| tag.value.len() >= least_bytes).ok_or(UNEXPECTED)?;
        Ok(self.cipher.finish_decryption(&tag.value))
    }
}

fn find_recipient<'a>(container: &'a Element, ours: &'a [Identity]) -> Result<(&'a Element, &'a Identity), Cause> {
    // Recipients with other tags use key agreement or passwords.
    let recipients = container.tagged(SET).ok_or(UNEXPECTED)?.children.iter().filter(|child| child.tag == SEQUENCE);
    let mut first = None;
    for recipient in recipients {
        let reference = recipient.child(1)?;
        if let Some(identity) = ours.iter().find(|identity| identity.certificate().is_named_by(reference)) {
            return Ok((recipient, identity));
        }
        first.get_or_insert(reference);
    }
    Err(match first {
        Some(reference) => Cause::UnknownRecipient(describe_reference(reference)),
        None => Cause::Unsupported("encryption without RSA".to_owned()),
    })
}

/// Fails only for reasons that the sender can see in the message itself.
fn decrypt_key(
    recipient: &Element,
    identity: &Identity,
    cipher: Cipher,
    policy: &Policy,
) -> Result<(KeyTransport, Zeroizing<Vec<u8>>), Cause> {
    let algorithm = recipient.child(2)?;
    let encrypted = recipient.child(3)?.octets();
    let private = &identity.0.decryption;
    let (transport, decrypted) = match algorithm.kind()? {
        oid::RSA if policy.oaep_only => return Err(Cause::Forbidden("RSA without OAEP".to_owned())),
        oid::RSA => (KeyTransport::Pkcs1, private.pkcs1v15_decrypt_with_rng(&mut Generator, &encrypted)),
        oid::OAEP => {
            let absent = Element::default();
            let parameters = algorithm.children.get(1).unwrap_or(&absent);
            let (digest, mask) = oid::padding_digests(parameters)?;
            if let Some(label) = parameters.tagged(context(2))
                && !label.child(0)?.child(1)?.octets().is_empty()
            {
                return Err(Cause::Unsupported("OAEP with a label".to_owned()));
            }
            let decrypted = if mask == digest {
                with_digest!(digest, Hash => private.oaep_decrypt_with_rng::<Hash, _>(&mut Generator, &encrypted))
            } else if mask == DigestAlgorithm::Sha1 {
                // Java's default, whatever the hash function.
                with_digest!(digest, Hash => {
                    private.decrypt_blinded(&mut Generator, Oaep::<Hash, sha1::Sha1>::new_with_mgf_hash(), &encrypted)
                })
            } else {
                return Err(Cause::Unsupported(format!("OAEP with {digest} and a mask of {mask}")));
            };
            (KeyTransport::Oaep(digest), decrypted)
        }
        other => return Err(oid::unsupported("the key transport", other)),
    };
    let decrypted = Zeroizing::new(decrypted.unwrap_or_default());
    let substitute = hmac::sign(&identity.0.substitution, &[oid::of_cipher(cipher), &encrypted].concat());
    let key = if decrypted.len() == cipher.key_bytes() { &decrypted[..] } else { substitute.as_ref() };
    Ok((transport, Zeroizing::new(key[..cipher.key_bytes()].to_vec())))
}
