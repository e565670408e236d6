//! Project Wycheproof's test vectors. The head of `vectors.txt` describes its columns.

use ring::digest::{SHA512, digest};

use crate::layout::{SEALED_CHUNK_BYTES, prefix};
use crate::whole::seal_all;
use crate::{CipherError, DataKey, Decryptor, Encryptor, HEADER_BYTES, decrypt};

fn bytes(text: &str) -> Vec<u8> {
    match text.strip_prefix('z') {
        Some(zeros) => vec![0; zeros.parse().unwrap()],
        None => hex::decode(text.trim_matches('-')).unwrap(),
    }
}

/// The bytes that a streaming reader hands out before the first error.
fn valid_beginning(decryptor: &Decryptor, stored: &[u8]) -> Vec<u8> {
    let chunks = (0..).zip(stored[HEADER_BYTES..].chunks(SEALED_CHUNK_BYTES));
    let open = |(index, sealed): (u64, &[u8])| Some(decryptor.open(index, &mut sealed.to_vec()).ok()?.to_vec());
    chunks.map_while(open).flatten().collect()
}

#[test]
fn all_published_vectors_give_their_result() {
    let rows: Vec<_> = include_str!("vectors.txt").lines().filter(|line| !line.starts_with('#')).collect();
    assert_eq!(rows.len(), 35);
    for row in rows {
        let columns: Vec<_> = row.split(' ').collect();
        let [number, result, key, context, length, sha512] = columns[..6] else { panic!("{row}") };
        let stored = [prefix(1).to_vec(), columns[6..].iter().flat_map(|part| bytes(part)).collect()].concat();
        let key = DataKey::from_bytes(1, &bytes(key));
        let context = bytes(context);
        if result == "bad-key" {
            assert!(matches!(key, Err(CipherError::KeyLength(_))), "vector {number}");
            continue;
        }
        let key = key.unwrap();
        let whole = decrypt(&key, &context, &stored);
        let decryptor = Decryptor::new(&key, &context, &stored);
        assert_eq!((whole.is_ok(), decryptor.is_err()), (result == "valid", result == "bad-header"), "vector {number}");
        let Ok(decryptor) = decryptor else { continue };
        let streamed = valid_beginning(&decryptor, &stored);
        assert_eq!(streamed.len().to_string(), length, "vector {number}");
        assert!(sha512 == "-" || digest(&SHA512, &streamed).as_ref() == bytes(sha512), "vector {number}");
        if let Ok(clear) = whole {
            assert!(clear == streamed, "vector {number}");
            let (encryptor, header) = Encryptor::with_salt(&key, &context, stored[5..29].try_into().unwrap());
            assert!(
                seal_all(encryptor, &header, &clear).unwrap() == stored,
                "vector {number} is encrypted differently"
            );
        }
    }
}
