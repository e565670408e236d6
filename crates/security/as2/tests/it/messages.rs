//! Messages that are sealed and opened by this crate.

use flotilla_as2::*;

use crate::support::*;

#[test]
fn every_combination_of_layers_arrives_unchanged() {
    for (mut sealing, is_base64) in
        combinations().into_iter().flat_map(|sealing| [(sealing.clone(), false), (sealing, true)])
    {
        sealing.is_base64 = is_base64;
        for file in [&[][..], FILE, &noise(300_000)] {
            let (message, mic) = seal(&sealing, file);
            let (received, verdict) = open(&message).unwrap();
            assert!(received == file, "{sealing:?}");
            assert_eq!((verdict.mic, verdict.payload_bytes), (mic, file.len() as u64), "{sealing:?}");
            assert_eq!(
                (verdict.file_name.as_str(), verdict.content_type.as_str()),
                (sealing.file_name, sealing.content_type)
            );
            assert_eq!((&verdict.encryption, verdict.compression), (&sealing.encryption, sealing.compression));
            let signer = verdict.signature.map(|signature| signature.certificate);
            assert_eq!(signer.as_ref(), sealing.signing.as_ref().map(|_| ALICE.certificate()));
            assert!(!is_receipt(&message.headers, &message.body));
        }
    }
}

#[test]
fn every_algorithm_that_can_be_written_can_be_read() {
    let ciphers = Cipher::ALL.iter().filter(|cipher| **cipher != Cipher::TripleDesCbc);
    let signatures = [SignatureScheme::Pkcs1, SignatureScheme::Pss]
        .into_iter()
        .flat_map(|scheme| DigestAlgorithm::ALL[1..].iter().map(move |digest| (scheme, *digest)));
    for ((&cipher, &key_transport), (scheme, digest)) in ciphers.zip(KeyTransport::ALL.iter().cycle()).zip(signatures) {
        let mut sealing = sealing(true, true, None);
        sealing.signing = Some(Signing { identity: ALICE.clone(), digest, scheme });
        sealing.encryption = Some(Encryption { certificate: BOB.certificate().clone(), cipher, key_transport });
        let (message, mic) = seal(&sealing, FILE);
        let (file, verdict) = open_with(&message, keys(), Policy::default(), 100).unwrap();
        assert_eq!((file.as_slice(), verdict.mic, verdict.encryption), (FILE, mic, sealing.encryption));
        assert_eq!(verdict.signature, Some(Signature { certificate: ALICE.certificate().clone(), digest, scheme }));
    }
}

#[test]
fn unusable_settings_are_refused_before_the_first_byte() {
    let refusal = |change: fn(&mut Sealing<'static>)| {
        let mut sealing = sealing(true, true, None);
        change(&mut sealing);
        Sealer::new(&sealing).err().unwrap().to_string()
    };
    assert!(
        refusal(|sealing| sealing.signing.as_mut().unwrap().digest = DigestAlgorithm::Sha1).starts_with("sha-1 is")
    );
    assert!(
        refusal(|sealing| sealing.signing.as_mut().unwrap().scheme = SignatureScheme::Ecdsa).starts_with("ecdsa is")
    );
    assert!(
        refusal(|sealing| sealing.encryption.as_mut().unwrap().cipher = Cipher::TripleDesCbc)
            .starts_with("3des-cbc is")
    );
    assert!(refusal(|sealing| sealing.content_type = "application/pkcs7-mime").contains("content type"));
    assert!(refusal(|sealing| sealing.content_type = "text/plain\r\nX: y").contains("content type"));
}

#[test]
fn quoted_printable_is_decoded_and_hashed_as_sent() {
    let entity = b"Content-Type: text/plain\r\nContent-Transfer-Encoding: Quoted-Printable\r\n\r\na=3Db=\r\nc";
    let (file, verdict) = open(&signed_by(&ALICE, entity)).unwrap();
    assert_eq!((file.as_slice(), verdict.mic), (&b"a=bc"[..], sha256_mic(entity)));
}

#[test]
fn a_wrong_micalg_is_tolerated_in_short_messages_and_a_missing_one_in_all() {
    let announce = |file: &[u8], micalg: &str| {
        let content_type = format!("multipart/signed; boundary=edge; {micalg}");
        open(&with_header(&signed_by(&ALICE, &entity(file)), "Content-Type", &content_type))
            .map(|(_, verdict)| verdict.mic)
    };
    let long = noise(300_000);
    assert_eq!(announce(FILE, "micalg=sha1"), Ok(sha256_mic(&entity(FILE))));
    assert_eq!(announce(&long, ""), Ok(sha256_mic(&entity(&long))));
    assert!(announce(&long, "micalg=sha1").unwrap_err().cause.to_string().contains("micalg"));
}

#[test]
fn the_file_name_is_known_before_the_first_byte() {
    let (message, _) = seal(&sealing(true, true, None), FILE);
    let mut opener = Opener::new(&message.headers, keys(), Policy::default());
    let mut file = Vec::new();
    for byte in message.body.chunks(1) {
        assert_eq!(opener.push(byte, &mut file), 1);
        assert!(file.is_empty() || opener.file_name() == Some("order 1.edi"));
    }
    assert_eq!(file, FILE);
}

#[test]
fn openers_and_sealers_can_move_between_threads() {
    let (message, _) = seal(&sealing(false, false, None), b"");
    let opener = Opener::new(&message.headers, keys(), lenient());
    let sealer = Sealer::new(&sealing(true, true, None)).unwrap();
    let finish = move || opener.finish(&mut Vec::new()).is_ok() && sealer.finish(&mut Vec::new()).is_ok();
    assert!(std::thread::spawn(finish).join().unwrap());
}
