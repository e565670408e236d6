//! Interoperability tests with the real GnuPG, in both directions.
#![cfg(test)]

macro_rules! assert_error {
    ($result:expr, $pattern:pat) => {{
        let error = $result.err();
        assert!(matches!(error, Some($pattern)), "{error:?}");
    }};
}

mod altered_messages;
mod gnupg;
mod keys;
mod messages;

use std::slice::from_ref;

use flotilla_openpgp::{PgpError, PrivateKey, PublicKey, ReadOptions, decrypt, encrypt, sign, verify};

const NOW_MS: u64 = 1_750_000_000_000;
const DAY_MS: u64 = 86_400_000;
const TEXT: &[u8] = b"invoice 17\n- total: 12\n";
const OPTIONS: ReadOptions = ReadOptions { bytes_max: 1 << 20, accepts_unprotected: false, unix_line_ends: false };

fn encrypted(to: &PublicKey, now_ms: u64) -> Result<Vec<u8>, PgpError> {
    let mut output = Vec::new();
    encrypt(&mut &*TEXT, &mut output, "a.txt", from_ref(to), None, false, now_ms).map(|()| output)
}

fn signed(key: &PrivateKey, detached: bool, armor: bool, now_ms: u64) -> Result<Vec<u8>, PgpError> {
    let mut output = Vec::new();
    sign(&mut &*TEXT, &mut output, "a.txt", key, detached, armor, now_ms).map(|()| output)
}

fn decrypted(mut message: &[u8], key: &PrivateKey, signed_by: &[PublicKey]) -> Result<Vec<u8>, PgpError> {
    let mut output = Vec::new();
    let signer = decrypt(&mut message, &mut output, from_ref(key), signed_by, OPTIONS)?.signer;
    assert_eq!(signer, signed_by.last().map(PublicKey::fingerprint));
    Ok(output)
}

fn verified(mut message: &[u8], key: &PublicKey) -> Result<Vec<u8>, PgpError> {
    let mut output = Vec::new();
    assert_eq!(verify(&mut message, &mut output, from_ref(key), OPTIONS)?.signer, Some(key.fingerprint()));
    Ok(output)
}
