//! The rules of the format. `vectors` and `python` compare it with other implementations.

mod python;
mod vectors;

use super::*;
use crate::layout::SEALED_CHUNK_BYTES;

const CONTEXT: &[u8] = b"sample";
/// Lengths on both sides of each chunk boundary.
const LENGTHS: [usize; 8] = [0, 1, 16383, 16384, 16385, 32768, 32769, 100_000];

fn key() -> DataKey {
    DataKey::from_bytes(258, &(0..32).collect::<Vec<u8>>()).unwrap()
}

fn message(length: usize) -> Vec<u8> {
    (0..length).map(|at| (at % 251) as u8).collect()
}

/// Stored data has this form, so the sample must never change. `docs/design/encryption-format.md` shows it too.
#[test]
fn version_1_keeps_its_bytes() {
    let stored = hex::decode(include_str!("golden-v1.txt").trim()).unwrap();
    assert_eq!(key_number(&stored), Ok(258));
    assert_eq!(decrypt(&key(), CONTEXT, &stored).unwrap(), b"Flotilla");
    let (encryptor, header) = Encryptor::with_salt(&key(), CONTEXT, stored[5..29].try_into().unwrap());
    assert_eq!(whole::seal_all(encryptor, &header, b"Flotilla").unwrap(), stored);
}

#[test]
fn messages_round_trip_and_have_the_predicted_length() {
    for length in LENGTHS {
        let stored = encrypt(&key(), CONTEXT, &message(length)).unwrap();
        assert_eq!(stored.len() as u64, stored_length(length as u64));
        assert_eq!(decrypt(&key(), CONTEXT, &stored).unwrap(), message(length));
    }
}

#[test]
fn clear_length_accepts_exactly_the_lengths_that_encryption_produces() {
    let accepted: Vec<_> =
        (0..=stored_length(50_000)).filter_map(|stored| Some((clear_length(stored)?, stored))).collect();
    assert!(accepted.into_iter().eq((0..=50_000).map(|clear| (clear, stored_length(clear)))));
    assert_eq!(stored_length(u64::MAX), u64::MAX);
    assert_eq!(clear_length(stored_length(1 << 52)), Some(1 << 52));
}

#[test]
fn equal_messages_get_different_ciphertexts() {
    let [first, second] = [(); 2].map(|()| encrypt(&key(), CONTEXT, &[0; 32]).unwrap());
    assert_ne!(first[HEADER_BYTES..][..32], second[HEADER_BYTES..][..32]);
}

#[test]
fn a_change_of_any_bit_is_detected_including_the_prefix() {
    let stored = encrypt(&key(), CONTEXT, &message(40)).unwrap();
    for bit in 0..stored.len() * 8 {
        let mut changed = stored.clone();
        changed[bit / 8] ^= 1 << (bit % 8);
        assert!(decrypt(&key(), CONTEXT, &changed).is_err(), "bit {bit}");
    }
}

#[test]
fn a_changed_key_number_selects_a_key_that_the_commitment_rejects() {
    let mut stored = encrypt(&key(), CONTEXT, b"x").unwrap();
    let other = DataKey::generate(259).unwrap();
    assert_eq!(decrypt(&other, CONTEXT, &stored), Err(CipherError::OtherKey { stored: 258, given: 259 }));
    stored[4] = 3;
    assert_eq!(decrypt(&other, CONTEXT, &stored), Err(CipherError::HeaderMismatch));
    stored[0] = 2;
    assert_eq!(key_number(&stored), Err(CipherError::UnknownVersion(2)));
}

#[test]
fn a_message_that_is_cut_or_extended_is_refused() {
    let mut stored = encrypt(&key(), CONTEXT, &message(CHUNK_BYTES + 5)).unwrap();
    for length in (0..100).chain(stored.len() - 50..stored.len()) {
        assert!(decrypt(&key(), CONTEXT, &stored[..length]).is_err(), "{length} bytes");
    }
    stored.push(0);
    assert_eq!(decrypt(&key(), CONTEXT, &stored), Err(CipherError::DamagedChunk(1)));
}

#[test]
fn each_chunk_opens_alone_and_only_at_its_index() {
    let clear = message(2 * CHUNK_BYTES + 9);
    let stored = encrypt(&key(), CONTEXT, &clear).unwrap();
    let decryptor = Decryptor::new(&key(), CONTEXT, &stored[..HEADER_BYTES]).unwrap();
    let chunks = stored[HEADER_BYTES..].chunks(SEALED_CHUNK_BYTES).zip(clear.chunks(CHUNK_BYTES));
    for (index, (sealed, expected)) in chunks.enumerate().rev() {
        let index = index as u64;
        assert_eq!(decryptor.open(index, &mut sealed.to_vec()).unwrap(), expected);
        assert_eq!(decryptor.open(index + 1, &mut sealed.to_vec()), Err(CipherError::DamagedChunk(index + 1)));
    }
    assert_eq!(decryptor.open(1 << 38, &mut [0; TAG_BYTES]), Err(CipherError::TooManyChunks));
    assert_eq!(decryptor.open(0, &mut [0; TAG_BYTES - 1]), Err(CipherError::Truncated));
    assert_eq!(decryptor.open(0, &mut [0; SEALED_CHUNK_BYTES + 1]), Err(CipherError::ChunkTooLong(16401)));
}

#[test]
fn nothing_can_be_sealed_after_a_short_chunk() {
    let (mut encryptor, _) = Encryptor::new(&key(), CONTEXT).unwrap();
    assert_eq!(encryptor.seal(&mut [0; CHUNK_BYTES + 1]), Err(CipherError::ChunkTooLong(16385)));
    encryptor.seal(&mut [0; CHUNK_BYTES]).unwrap();
    encryptor.seal(&mut []).unwrap();
    assert_eq!(encryptor.seal(&mut [0; CHUNK_BYTES]), Err(CipherError::Finished));
}

#[test]
fn generated_keys_differ_and_debug_output_hides_them() {
    let [first, second] = [7, 7].map(|number| DataKey::generate(number).unwrap());
    assert_ne!(first.bytes(), second.bytes());
    assert_eq!(format!("{first:?}"), "DataKey { number: 7, .. }");
}
