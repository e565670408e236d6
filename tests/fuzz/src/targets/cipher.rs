//! Fuzzes encrypted contents and event data.

use flotilla_cipher::{
    CHUNK_BYTES, DataKey, Decryptor, HEADER_BYTES, TAG_BYTES, clear_length, decrypt, encrypt, key_number, stored_length,
};

const CONTEXT: &[u8] = b"fuzz";
const LENGTHS: [usize; 4] = [0, 40, CHUNK_BYTES, CHUNK_BYTES + 40];
const BYTE: u8 = 7;

fn key(number: u32) -> DataKey {
    let mut bytes = [1; 32];
    bytes[..4].copy_from_slice(&number.to_be_bytes());
    DataKey::from_bytes(number, &bytes).expect("the key has 32 bytes")
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    LENGTHS.iter().map(|length| encrypt(&key(1), CONTEXT, &vec![BYTE; *length]).expect("random bytes exist")).collect()
}

/// Checks that only the seeds' contents are ever handed out, whole or by chunk, and that any input survives a round trip.
/// Returns whether the header is accepted.
pub(super) fn check(input: &[u8]) -> bool {
    let stored = encrypt(&key(1), b"round trip", input).expect("random bytes exist");
    assert_eq!(stored.len() as u64, stored_length(input.len() as u64));
    assert_eq!(decrypt(&key(1), b"round trip", &stored).as_deref(), Ok(input));

    let Ok(key) = key_number(input).map(key) else { return false };
    let Ok(decryptor) = Decryptor::new(&key, CONTEXT, input) else { return false };
    assert_eq!(key.number(), 1, "a changed key number is accepted");
    for (index, sealed) in (0..).zip(input[HEADER_BYTES..].chunks(CHUNK_BYTES + TAG_BYTES)) {
        if let Ok(clear) = decryptor.open(index, &mut sealed.to_vec()) {
            assert!(clear.iter().all(|byte| *byte == BYTE), "a changed chunk is accepted");
        }
    }
    let Ok(clear) = decrypt(&key, CONTEXT, input) else { return true };
    assert!(LENGTHS.contains(&clear.len()) && clear.iter().all(|byte| *byte == BYTE), "a changed message is accepted");
    assert_eq!(clear_length(input.len() as u64), Some(clear.len() as u64));
    true
}
