//! The hello message: the sender's identity, the purpose of the connection, and the proofs.
//!
//! The encoding is `minimum u16, maximum u16` (protocol versions, big-endian), followed by the fields in postcard. Newer versions append
//! fields, and readers ignore unknown ones.
//!
//! Each side proves that it knows the cluster secret with a MAC under the secret's mesh key. The MAC covers the TLS channel's exporter
//! value (RFC 8446 section 7.5), the direction, and the claims in the hello. A proof therefore cannot be replayed on another channel or
//! reflected back to its sender.

use flotilla_model::NodeId;
use flotilla_pki::{Key, Purpose, SecretSet};
use serde::{Deserialize, Serialize};

use crate::handshake::error::HandshakeError;
use crate::identity::PeerRole;
use crate::traffic_class::TrafficClass;
use crate::wire::refusal::CutReason;

/// The lowest and highest supported protocol versions.
pub(crate) const VERSION_MIN: u16 = 1;
pub(crate) const VERSION_MAX: u16 = 1;

/// A set has up to three secrets. This leaves room for more in a later version.
const PROOFS_MAX: usize = 8;
/// A fingerprint is 16 hexadecimal digits.
pub(super) const FINGERPRINT_MAX_BYTES: usize = 64;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Hello {
    pub(crate) node_id: NodeId,
    pub(crate) role: PeerRole,
    pub(crate) class: TrafficClass,
    pub(crate) cluster_id: String,
    pub(crate) software_version: String,
    /// The node that the dialler wants to reach. The acceptor sends its own id here.
    pub(crate) meant_for: NodeId,
    /// Why the sender cut the previous connection of this traffic class, if it could not send the reason at the time.
    pub(crate) previous_cut: Option<CutReason>,
    /// One proof for each of the sender's active secrets.
    pub(crate) proofs: Vec<Proof>,
    /// The fingerprint of the sender's current secret, so that an error can name both secrets if they differ.
    pub(crate) secret_fingerprint: String,
}

impl Hello {
    pub(crate) fn encode(&self) -> Result<Vec<u8>, HandshakeError> {
        let mut bytes = Vec::with_capacity(256);
        bytes.extend_from_slice(&VERSION_MIN.to_be_bytes());
        bytes.extend_from_slice(&VERSION_MAX.to_be_bytes());
        postcard::serialize_with_flavor(self, bytes).map_err(|_| HandshakeError::Malformed)
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, HandshakeError> {
        let (minimum, rest) = bytes.split_first_chunk::<2>().ok_or(HandshakeError::Malformed)?;
        let (maximum, rest) = rest.split_first_chunk::<2>().ok_or(HandshakeError::Malformed)?;
        let minimum = u16::from_be_bytes(*minimum);
        let maximum = u16::from_be_bytes(*maximum);
        if minimum > VERSION_MAX || maximum < VERSION_MIN {
            return Err(HandshakeError::Version { minimum, maximum, ours: VERSION_MAX });
        }
        let (mut hello, _newer): (Self, &[u8]) =
            postcard::take_from_bytes(rest).map_err(|_| HandshakeError::Malformed)?;
        if hello.proofs.len() > PROOFS_MAX {
            return Err(HandshakeError::Malformed);
        }
        // The fingerprint is displayed to operators, so accept only hexadecimal digits.
        let text = &hello.secret_fingerprint;
        if text.len() > FINGERPRINT_MAX_BYTES || !text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            hello.secret_fingerprint.clear();
        }
        Ok(hello)
    }
}

pub(crate) type Proof = [u8; 32];

/// The exporter's label, in the private-use form that RFC 5705 requires.
pub(crate) const EXPORTER_LABEL: &[u8] = b"EXPORTER-flotilla-mesh-proof-v1";

/// The side that sends the hello.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Direction {
    FromDialler,
    FromAcceptor,
}

/// Keying material that is unique to one TLS channel and known only to its two ends.
#[derive(Clone)]
pub(crate) struct ChannelBinding(pub(crate) [u8; 32]);

/// Creates one proof for each active secret.
pub(crate) fn make(secrets: &SecretSet, binding: &ChannelBinding, direction: Direction, hello: &Hello) -> Vec<Proof> {
    secrets.keys(Purpose::MeshProof).iter().map(|key| mac(key, binding, direction, hello)).collect()
}

/// Whether one of the hello's proofs was made under one of our secrets for this channel.
pub(crate) fn verify(secrets: &SecretSet, binding: &ChannelBinding, direction: Direction, hello: &Hello) -> bool {
    let expected = make(secrets, binding, direction, hello);
    // Compare every pair, so that the timing reveals nothing.
    let mut matches = 0;
    for ours in &expected {
        for theirs in &hello.proofs {
            matches += usize::from(flotilla_pki::constant_time_eq(ours, theirs));
        }
    }
    matches > 0
}

fn mac(key: &Key, binding: &ChannelBinding, direction: Direction, hello: &Hello) -> Proof {
    let direction: &[u8] = match direction {
        Direction::FromDialler => b"dialler",
        Direction::FromAcceptor => b"acceptor",
    };
    key.mac(&[
        &binding.0,
        direction,
        &hello.node_id.0.to_be_bytes(),
        &[hello.role.code()],
        &[hello.class.code()],
        hello.cluster_id.as_bytes(),
        &hello.meant_for.0.to_be_bytes(),
    ])
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn sample() -> Hello {
        Hello {
            node_id: NodeId(3),
            role: PeerRole::Member,
            class: TrafficClass::Raft,
            cluster_id: "c1".to_owned(),
            software_version: "0.1.0".to_owned(),
            meant_for: NodeId(300),
            previous_cut: Some(CutReason::SlowPeer),
            proofs: vec![[7; 32]],
            secret_fingerprint: String::new(),
        }
    }

    #[test]
    fn the_version_1_encoding_is_stable_and_newer_fields_are_ignored() {
        let mut golden = b"\0\x01\0\x01\x03\0\x01\x02c1\x050.1.0\xac\x02\x01\x01\x01".to_vec();
        golden.extend_from_slice(&[7; 32]);
        golden.extend_from_slice(b"\x02a7");
        let named = Hello { secret_fingerprint: "a7".to_owned(), ..sample() };
        assert_eq!(named.encode().unwrap(), golden);
        golden.extend_from_slice(b"fields of version 2");
        golden[3] = 2;
        assert_eq!(Hello::decode(&golden).unwrap(), named);
        let forged = Hello { secret_fingerprint: "\u{1b}[2J".to_owned(), ..sample() };
        assert_eq!(Hello::decode(&forged.encode().unwrap()).unwrap(), sample(), "terminals are not steered");
    }

    #[test]
    fn non_overlapping_version_ranges_are_refused() {
        let mut newer = sample().encode().unwrap();
        newer[1] = 9;
        newer[3] = 9;
        assert!(matches!(Hello::decode(&newer), Err(HandshakeError::Version { minimum: 9, maximum: 9, ours: 1 })));
    }

    proptest! {
        #[test]
        fn random_bytes_never_cause_a_panic(mut bytes in proptest::collection::vec(any::<u8>(), 0..300)) {
            let _ = Hello::decode(&bytes);
            if bytes.len() >= 4 {
                bytes[..4].copy_from_slice(b"\0\x01\0\x01");
                let _ = Hello::decode(&bytes);
            }
        }
    }
}
