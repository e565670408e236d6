//! Damaged messages, and messages that break the partner's policy.

use flotilla_as2::*;

use crate::support::*;

fn refusal(message: &Document, policy: Policy) -> (Problem, Cause) {
    let failure = open_with(message, keys(), policy, 500).unwrap_err();
    (failure.answer, failure.cause)
}

#[test]
fn a_message_without_a_required_layer_yields_no_byte() {
    let insufficient = Problem::InsufficientMessageSecurity;
    let cases = [
        (false, false, insufficient, Cause::NotEncrypted),
        (true, false, insufficient, Cause::NotEncrypted),
        (false, true, Problem::DecryptionFailed, Cause::NotSigned),
    ];
    for (is_signed, is_encrypted, answer, cause) in cases {
        for compression in [None, Some(Compression::AfterSigning)] {
            let (message, _) = seal(&sealing(is_signed, is_encrypted, compression), FILE);
            let mut opener = Opener::new(&message.headers, keys(), Policy::default());
            let mut file = Vec::new();
            assert_eq!(opener.push(&message.body, &mut file), message.body.len());
            assert_eq!(opener.finish(&mut file), Err(Failure { answer, cause: cause.clone() }));
            assert!(file.is_empty());
        }
    }
}

#[test]
fn failures_outside_an_envelope_are_named() {
    let mut changed = signed_by(&ALICE, &entity(FILE));
    changed.body = replaced(&changed.body, "ISA", "ISB");
    assert_eq!(refusal(&changed, lenient()), (Problem::IntegrityCheckFailed, Cause::ContentChanged));

    let mut signature = Signing::new(ALICE.clone()).detached(&entity(FILE), NOW_MS).unwrap();
    *signature.last_mut().unwrap() ^= 1;
    let forged = multipart(&entity(FILE), &signature_part(&signature));
    assert_eq!(refusal(&forged, lenient()), (Problem::AuthenticationFailed, Cause::BadSignature));

    let (mut compressed, _) = seal(&sealing(false, false, Some(Compression::BeforeSigning)), FILE);
    let checksum = compressed.body.len() - 13;
    compressed.body[checksum] ^= 1;
    assert_eq!(refusal(&compressed, lenient()), (Problem::DecompressionFailed, Cause::Decompression));
}

#[test]
fn every_failure_inside_an_envelope_gets_one_answer() {
    let mut causes = std::collections::BTreeSet::new();
    let layers = [None, Some(Compression::AfterSigning)].map(|compression| sealing(true, true, compression));
    for sealing in layers.into_iter().chain([with_cipher(sealing(false, true, None), Cipher::Aes128Gcm)]) {
        let (message, _) = seal(&sealing, &noise(200));
        let policy = Policy { must_be_signed: sealing.signing.is_some(), ..Policy::default() };
        for position in (0..message.body.len()).step_by(19) {
            let mut changed = message.clone();
            changed.body[position] ^= 4;
            match open_with(&changed, keys(), policy.clone(), 500) {
                // Some fields have no effect, such as version numbers.
                Ok((file, _)) => assert_eq!(file, noise(200)),
                Err(failure) => {
                    assert_eq!(failure.to_string(), "decryption-failed", "byte {position}: {}", failure.cause);
                    causes.insert(failure.cause.to_string());
                }
            }
        }
    }
    for cause in [Cause::Undecryptable, Cause::ContentChanged, Cause::Decompression] {
        assert!(causes.contains(&cause.to_string()), "{causes:?}");
    }
}

#[test]
fn an_undecryptable_key_fails_only_at_the_end_like_damaged_content() {
    for key_transport in [KeyTransport::Pkcs1, KeyTransport::Oaep(DigestAlgorithm::Sha256)] {
        let mut sealing = with_cipher(sealing(true, true, None), Cipher::Aes256Gcm);
        sealing.encryption.as_mut().unwrap().key_transport = key_transport;
        let (mut message, _) = seal(&sealing, FILE);
        let key = find(&message.body, [4, 0x82, 1, 0]).unwrap() + 4;
        message.body[key + 100] ^= 1;
        assert_eq!(refusal(&message, lenient()), (Problem::DecryptionFailed, Cause::Undecryptable));
        message.body.pop();
        assert_eq!(refusal(&message, lenient()).1, Cause::Malformed("a CMS structure is incomplete"));
    }
}

#[test]
fn blocks_appended_to_a_signed_message_are_refused_even_with_valid_padding() {
    let (mut message, _) = seal(&sealing(true, true, None), FILE);
    // The body ends with a piece of whole blocks, a piece with the padded block, and five end marks.
    let end = message.body.len() - 10;
    let last_blocks = [&[4, 32], &message.body[end - 34..end - 18], &message.body[end - 16..end]].concat();
    message.body.splice(end..end, last_blocks);
    let cause = Cause::Malformed("the text around the signed content has binary data");
    assert_eq!(refusal(&message, lenient()), (Problem::DecryptionFailed, cause));
}

#[test]
fn a_truncated_message_is_never_accepted() {
    for sealing in &combinations()[1..] {
        let (message, _) = seal(sealing, FILE);
        // The line end after the last delimiter is optional.
        for length in (0..message.body.len() - 2).rev().step_by(211).chain([0]) {
            let truncated = Document { headers: message.headers.clone(), body: message.body[..length].to_vec() };
            assert!(open(&truncated).is_err(), "{length} bytes of {sealing:?}");
        }
    }
}

#[test]
fn a_partner_can_be_held_to_oaep() {
    let policy = Policy { oaep_only: true, ..Policy::default() };
    let mut sealing = sealing(true, true, None);
    assert!(matches!(
        refusal(&seal(&sealing, FILE).0, policy.clone()),
        (Problem::DecryptionFailed, Cause::Forbidden(_))
    ));
    sealing.encryption.as_mut().unwrap().key_transport = KeyTransport::Oaep(DigestAlgorithm::Sha256);
    assert!(open_with(&seal(&sealing, FILE).0, keys(), policy, 500).is_ok());
}

#[test]
fn an_abort_by_the_caller_gets_the_answer_of_the_envelope() {
    for (is_encrypted, answer) in [(true, Problem::DecryptionFailed), (false, Problem::UnexpectedProcessingError)] {
        let (message, _) = seal(&sealing(true, is_encrypted, None), FILE);
        let mut opener = Opener::new(&message.headers, keys(), lenient());
        assert_eq!(opener.push(&message.body, &mut Vec::new()), message.body.len());
        opener.abort("the quota is used up");
        assert_eq!(
            opener.finish(&mut Vec::new()),
            Err(Failure { answer, cause: Cause::Aborted("the quota is used up".into()) })
        );
    }
}

#[test]
fn repeated_layers_and_extra_parts_are_refused() {
    let inner =
        |is_signed, is_encrypted, compression| seal(&sealing(is_signed, is_encrypted, compression), FILE).0.to_bytes();
    let cause = |entity: &[u8]| refusal(&signed_by(&ALICE, entity), lenient()).1.to_string();
    assert!(cause(&inner(true, false, None)).contains("a signature inside a signature"));
    assert!(cause(&inner(false, true, None)).contains("encryption inside another layer"));
    assert!(cause(b"Content-Type: multipart/related; boundary=x\r\n\r\n--x--").contains("multipart/related"));
    let mut extended = signed_by(&ALICE, &entity(FILE));
    extended.body = replaced(&extended.body, "--edge--", "--edge\r\n\r\nmore\r\n--edge--");
    assert!(refusal(&extended, lenient()).1.to_string().contains("more than two parts"));
}
