//! The signed layer: content that is hashed as it passes, and the signature that follows it.

use flotilla_ber::Element;

use super::entity::{Entity, check_unsigned_text};
use super::hashes::Hashes;
use super::{Stage, State};
use crate::algorithms::{Compression, DigestAlgorithm};
use crate::cms::UNEXPECTED;
use crate::cms::oid;
use crate::cms::verify::{SignedContent, verify};
use crate::error::Cause;
use crate::headers::{Parameterised, split_entity};
use crate::mic::Mic;
use crate::mime::{HEADERS_MAX_BYTES, Multipart, Section, TransferDecoder};

/// Enough for a long chain of certificates in base64.
const SIGNATURE_MAX_BYTES: usize = 256 * 1024;

/// The entity that a signature covers.
pub(super) struct SignedEntity {
    entity: Entity,
    /// The hashes of the bytes as received, then those with canonical line ends if the partner has that option.
    readings: Vec<Hashes>,
    micalg: Vec<String>,
}

impl SignedEntity {
    pub(super) fn new(micalg: Vec<String>, state: &mut State) -> Result<Self, Cause> {
        if std::mem::replace(&mut state.is_signed, true) {
            return Err(Cause::Unsupported("a signature inside a signature".to_owned()));
        }
        state.compression = state.compression.map(|_| Compression::AfterSigning);
        let mut announced: Vec<DigestAlgorithm> = micalg.iter().filter_map(|name| name.parse().ok()).collect();
        // An empty list already stands for all hash functions.
        if !announced.is_empty() {
            announced.extend(state.signed_mic_algorithm());
        }
        let mut readings = vec![Hashes::new(&announced, false)];
        readings.extend(state.policy.canonical_line_ends.then(|| Hashes::new(&announced, true)));
        Ok(Self { entity: Entity::default(), readings, micalg })
    }

    pub(super) fn push(&mut self, bytes: &[u8], state: &mut State) -> Result<(), Cause> {
        self.readings.iter_mut().for_each(|hashes| hashes.update(bytes));
        self.entity.push(bytes, state)
    }

    pub(super) fn finish(&mut self, signed_data: &Element, state: &mut State) -> Result<(), Cause> {
        let mut result = Err(UNEXPECTED);
        for hashes in &self.readings {
            result = verify(signed_data, hashes, &state.keys.partner).map(|signature| (signature, hashes));
            if result.is_ok() {
                break;
            }
        }
        let (signature, hashes) = result?;
        let digest = signature.digest;
        if state.policy.refuses_legacy && digest == DigestAlgorithm::Sha1 {
            return Err(Cause::Forbidden(digest.to_string()));
        }
        let digest = state.signed_mic_algorithm().unwrap_or(digest);
        let spellings = [state.requested_digests.as_slice(), &self.micalg].concat();
        state.mic = hashes.hash(digest).map(|hash| Mic::new(hash, digest, &spellings));
        state.signature = Some(signature);
        self.entity.finish(state)
    }
}

/// The body of `multipart/signed`.
pub(super) struct SignedParts {
    multipart: Multipart,
    content: SignedEntity,
    signature: Vec<u8>,
    /// The preamble and the epilogue.
    surroundings: Vec<u8>,
}

impl SignedParts {
    pub(super) fn new(content_type: &Parameterised, state: &mut State) -> Result<Self, Cause> {
        Ok(Self {
            multipart: Multipart::new(content_type)?,
            content: SignedEntity::new(content_type.list("micalg"), state)?,
            signature: Vec::new(),
            surroundings: Vec::new(),
        })
    }
}

impl Stage for SignedParts {
    fn push(&mut self, bytes: &[u8], state: &mut State) -> Result<(), Cause> {
        let collect = |collected: &mut Vec<u8>, bytes: &[u8], max_bytes| {
            collected.extend_from_slice(bytes);
            let too_long = Cause::Malformed("the signature or the text around it is too long");
            if collected.len() > max_bytes { Err(too_long) } else { Ok(()) }
        };
        self.multipart.push(bytes, |section, bytes| match section {
            Section::Part(0) => self.content.push(bytes, state),
            Section::Part(1) => collect(&mut self.signature, bytes, SIGNATURE_MAX_BYTES),
            Section::Part(_) => Err(Cause::Malformed("a signed message has more than two parts")),
            Section::Preamble | Section::Epilogue => collect(&mut self.surroundings, bytes, HEADERS_MAX_BYTES),
        })
    }

    fn finish(&mut self, state: &mut State) -> Result<(), Cause> {
        self.multipart.finish()?;
        // The part's type and stated encoding vary between products; its bytes show what it is.
        let (head, body) = split_entity(&self.signature);
        let signature = Element::parse(&TransferDecoder::Ber.decode_all(body)?)?;
        if signature.kind()? != oid::SIGNED_DATA {
            return Err(UNEXPECTED);
        }
        self.content.finish(signature.child(1)?.child(0)?, state)?;
        check_unsigned_text(head, state)?;
        check_unsigned_text(&self.surroundings, state)
    }
}
