//! The key exchange `X25519MLKEM768` of TLS 1.3 (draft-ietf-tls-ecdhe-mlkem), which keeps recorded traffic from a later quantum computer.
//!
//! rustls offers it only with aws-lc. Here X25519 and all randomness come from ring, and ML-KEM from the library that SSH uses. In the
//! shares and in the secret, the part of ML-KEM comes first.
//!
//! That library is generic, so its code is compiled here. This crate is small enough for development builds to optimise it.

use ml_kem::ml_kem_768::{Ciphertext, DecapsulationKey, EncapsulationKey};
use ml_kem::{Decapsulate, KeyExport, TryKeyInit};
use ring::rand::{SecureRandom, SystemRandom};
use rustls::crypto::ring::kx_group::X25519;
use rustls::crypto::{ActiveKeyExchange, CompletedKeyExchange, SharedSecret, SupportedKxGroup};
use rustls::ffdhe_groups::FfdheGroup;
use rustls::{Error, NamedGroup, PeerMisbehaved, ProtocolVersion};
use zeroize::Zeroizing;

const X25519_BYTES: usize = 32;
const INVALID: Error = Error::PeerMisbehaved(PeerMisbehaved::InvalidKeyShare);

#[derive(Debug)]
pub struct HybridGroup;

/// A client's keys, while it waits for the server's share.
struct HybridExchange {
    post_quantum: DecapsulationKey,
    classical: Box<dyn ActiveKeyExchange>,
    share: Vec<u8>,
}

fn random<const BYTES: usize>() -> Result<Zeroizing<[u8; BYTES]>, Error> {
    let mut bytes = Zeroizing::new([0; BYTES]);
    SystemRandom::new().fill(&mut *bytes).map_err(|_| Error::FailedToGetRandomBytes)?;
    Ok(bytes)
}

impl SupportedKxGroup for HybridGroup {
    fn start(&self) -> Result<Box<dyn ActiveKeyExchange>, Error> {
        let post_quantum = DecapsulationKey::from_seed((*random::<64>()?).into());
        let classical = X25519.start()?;
        let share = [&post_quantum.encapsulation_key().to_bytes()[..], classical.pub_key()].concat();
        Ok(Box::new(HybridExchange { post_quantum, classical, share }))
    }

    fn start_and_complete(&self, client_share: &[u8]) -> Result<CompletedKeyExchange, Error> {
        let (key, point) = client_share.split_last_chunk::<X25519_BYTES>().ok_or(INVALID)?;
        let key = EncapsulationKey::new_from_slice(key).map_err(|_| INVALID)?;
        let classical = X25519.start_and_complete(point)?;
        // The variant that takes a generator cannot report that the system's has failed.
        let (ciphertext, secret) = key.encapsulate_deterministic(&(*random::<32>()?).into());
        let secret = [&Zeroizing::new(secret)[..], classical.secret.secret_bytes()].concat().into();
        Ok(CompletedKeyExchange { group: self.name(), pub_key: [&ciphertext[..], &classical.pub_key].concat(), secret })
    }

    fn ffdhe_group(&self) -> Option<FfdheGroup<'static>> {
        None
    }

    fn name(&self) -> NamedGroup {
        NamedGroup::X25519MLKEM768
    }

    fn usable_for_version(&self, version: ProtocolVersion) -> bool {
        version == ProtocolVersion::TLSv1_3
    }
}

impl ActiveKeyExchange for HybridExchange {
    fn complete(self: Box<Self>, server_share: &[u8]) -> Result<SharedSecret, Error> {
        let (ciphertext, point) = server_share.split_last_chunk::<X25519_BYTES>().ok_or(INVALID)?;
        let secret =
            Zeroizing::new(self.post_quantum.decapsulate(&Ciphertext::try_from(ciphertext).map_err(|_| INVALID)?));
        Ok([&secret[..], self.classical.complete(point)?.secret_bytes()].concat().into())
    }

    /// The X25519 share is also offered alone, so that an older server needs no further round trip.
    fn hybrid_component(&self) -> Option<(NamedGroup, &[u8])> {
        Some((NamedGroup::X25519, self.classical.pub_key()))
    }

    fn complete_hybrid_component(self: Box<Self>, server_share: &[u8]) -> Result<SharedSecret, Error> {
        self.classical.complete(server_share)
    }

    fn pub_key(&self) -> &[u8] {
        &self.share
    }

    fn ffdhe_group(&self) -> Option<FfdheGroup<'static>> {
        None
    }

    fn group(&self) -> NamedGroup {
        NamedGroup::X25519MLKEM768
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_sides_get_one_secret_and_malformed_shares_are_refused() {
        let client = HybridGroup.start().unwrap();
        let share = client.pub_key().to_vec();
        let server = HybridGroup.start_and_complete(&share).unwrap();
        assert_eq!((share.len(), server.pub_key.len(), server.secret.secret_bytes().len()), (1216, 1120, 64));
        assert_eq!(client.complete(&server.pub_key).unwrap().secret_bytes(), server.secret.secret_bytes());
        let unreduced = [&[0xff; 3], &share[3..]].concat();
        let zero_point = [&share[..1184], &[0; 32]].concat();
        for wrong in [&[][..], &share[1..], &unreduced, &zero_point] {
            assert_eq!(HybridGroup.start_and_complete(wrong).err(), Some(INVALID));
        }
        assert_eq!(HybridGroup.start().unwrap().complete(&server.pub_key[1..]).err(), Some(INVALID));
    }
}
