//! The fifteen faults that recur between AS2 products.

use flotilla_as2::*;

use crate::support::*;

fn request(options: &str) -> Document {
    with_header(&seal(&sealing(true, false, None), FILE).0, "Disposition-Notification-Options", options)
}

#[test]
fn line_ends_are_hashed_as_received_unless_the_partner_converts_them() {
    let sent = b"Content-Type: text/plain\r\n\r\na\nb\r\n";
    let hashed = b"Content-Type: text/plain\r\n\r\na\r\nb\r\n";
    let converting = multipart(sent, &signature_part(&Signing::new(ALICE.clone()).detached(hashed, NOW_MS).unwrap()));
    assert_eq!(open(&converting).unwrap_err().cause, Cause::ContentChanged);
    for (message, mic) in [(converting, sha256_mic(hashed)), (signed_by(&ALICE, sent), sha256_mic(sent))] {
        let (file, verdict) =
            open_with(&message, keys(), Policy { canonical_line_ends: true, ..lenient() }, 1).unwrap();
        assert_eq!((file.as_slice(), verdict.mic), (&b"a\nb\r\n"[..], mic));
    }
    assert!(find(&seal(&sealing(true, false, None), FILE).0.body, entity(FILE)).is_some(), "we send binary");
}

#[test]
fn the_mic_of_a_compressed_message_covers_what_is_signed() {
    assert_eq!(seal(&sealing(true, true, Some(Compression::AfterSigning)), FILE).1, sha256_mic(&entity(FILE)));
    let (message, mic) = seal(&sealing(true, false, Some(Compression::BeforeSigning)), FILE);
    let part = &message.body[find(&message.body, "Content-Type").unwrap()..find(&message.body, "\r\n--=_").unwrap()];
    assert!(find(part, "compressed-data").is_some());
    assert_eq!(mic, sha256_mic(part));
}

#[test]
fn the_mic_includes_the_headers_unless_the_message_is_plain() {
    let compressed = Some(Compression::BeforeSigning);
    let layers = [(true, false, None), (false, true, None), (false, false, compressed), (false, true, compressed)];
    for (is_signed, is_encrypted, compression) in layers {
        let (message, _) = seal(&sealing(is_signed, is_encrypted, compression), FILE);
        assert_eq!(open(&message).unwrap().1.mic, sha256_mic(&entity(FILE)));
    }
    assert_eq!(open(&seal(&sealing(false, false, None), FILE).0).unwrap().1.mic, sha256_mic(FILE));
    let receipt = read_receipt(&receipt_for(&HEADING, Ok(&sha256_mic(FILE)))).unwrap();
    assert!(matches!(receipt.judge(&HEADING.message_id, &sha256_mic(&entity(FILE)), true), Outcome::WrongMic { .. }));
}

fn mic_by(mic_rule: MicRule, message: &Document) -> Mic {
    open_with(message, keys(), Policy { mic_rule, ..lenient() }, 1000).unwrap().1.mic
}

#[test]
fn the_rule_of_openas2_leaves_out_the_headers_only_if_a_message_is_just_compressed() {
    for standard in combinations() {
        let is_unprotected = standard.signing.is_none() && standard.encryption.is_none();
        for file in [FILE, b""] {
            let expected = if is_unprotected { sha256_mic(file) } else { seal(&standard, file).1 };
            let (message, mic) = seal(&Sealing { mic_rule: MicRule::OpenAs2, ..standard.clone() }, file);
            assert_eq!((&mic, &mic_by(MicRule::OpenAs2, &message)), (&expected, &expected), "{standard:?}");
        }
    }
    let encoded = Sealing { is_base64: true, ..sealing(false, false, Some(Compression::BeforeSigning)) };
    assert_eq!(mic_by(MicRule::OpenAs2, &seal(&encoded, FILE).0), sha256_mic(FILE));
    assert_eq!(seal(&Sealing { mic_rule: MicRule::OpenAs2, ..encoded }, FILE).1, sha256_mic(FILE));
}

#[test]
fn the_rule_of_openas2_hashes_a_signed_message_with_the_requested_function() {
    // The larger file is hashed as it passes.
    for file in [FILE.to_vec(), noise(300_000)] {
        let options = "signed-receipt-protocol=optional, pkcs7-signature; signed-receipt-micalg=optional, SHA-512";
        let message = seal(&sealing(true, false, None), &file).0;
        let message = with_header(&message, "Disposition-Notification-Options", options);
        let sha512 = base64(ring::digest::digest(&ring::digest::SHA512, &entity(&file)).as_ref());
        assert_eq!(mic_by(MicRule::OpenAs2, &message).to_string(), format!("{sha512}, SHA-512"));
        assert_eq!(mic_by(MicRule::Standard, &message), sha256_mic(&entity(&file)));
    }
}

#[test]
fn hash_names_are_compared_normalised_and_answered_in_the_senders_spelling() {
    for spelling in ["AAAA,sha1", "AAAA, SHA-1", " AAAA ,  Sha1 ", "AAAA, rsa-sha1"] {
        assert_eq!(spelling.parse::<Mic>().unwrap(), "AAAA, sha-1".parse().unwrap());
    }
    assert_ne!("AAAA, sha1".parse::<Mic>(), "aaaa, sha1".parse());
    for spelling in ["SHA256", "sha-256", "sha2_256"] {
        let message = request(&format!(
            "signed-receipt-protocol=optional,pkcs7-signature;signed-receipt-micalg=optional,{spelling}"
        ));
        let receipt = receipt_for(&Heading::read(&message.headers).unwrap(), Ok(&open(&message).unwrap().1.mic));
        assert!(read_receipt(&receipt).unwrap().mic.unwrap().ends_with(&format!("=, {spelling}")));
        assert!(receipt.headers.get("Content-Type").unwrap().contains(&format!("micalg={spelling};")));
    }
}

#[test]
fn receipt_options_are_read_leniently() {
    let cases = [
        (
            "signed-receipt-protocol=required, pkcs7-signature; signed-receipt-micalg=required, sha-512, sha1",
            Some("sha-512"),
        ),
        (
            "Signed-Receipt-MICalg = optional , md5,SHA384 ;SIGNED-RECEIPT-PROTOCOL=optional,PKCS7-Signature;",
            Some("sha-384"),
        ),
        ("signed-receipt-protocol=pkcs7-signature; signed-receipt-micalg=sha384", Some("sha-384")),
        ("signed-receipt-protocol=optional, pkcs7-signature", Some("sha-256")),
        (
            "signed-receipt-protocol=optional, pkcs7-signature; signed-receipt-micalg=optional, sha1, md5",
            Some("sha-256"),
        ),
        ("nonsense", None),
        ("", None),
    ];
    for (options, expected) in cases {
        let heading = Heading::read(&request(options).headers).unwrap();
        assert!(heading.receipt.is_some());
        let signature = read_receipt(&receipt_for(&heading, Ok(&sha256_mic(FILE)))).unwrap().signature;
        assert_eq!(signature.map(|signature| signature.digest.to_string()).as_deref(), expected, "{options}");
    }
}

/// The module `bouncy_castle` shows that the attribute is accepted.
#[test]
fn the_algorithm_protection_attribute_is_never_sent() {
    let signature = Signing::new(ALICE.clone()).detached(FILE, NOW_MS).unwrap();
    let attribute = |number: u8| find(&signature, [6, 9, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 9, number]).is_some();
    assert_eq!([3, 4, 5, 52].map(attribute), [true, true, true, false]);
}

#[test]
fn messages_and_receipts_state_their_length() {
    let messages = combinations().into_iter().map(|sealing| seal(&sealing, FILE).0);
    for written in messages.chain([receipt_for(&HEADING, Err(Problem::UnknownTradingRelationship))]) {
        assert_eq!(written.headers.get("content-length"), Some(written.body.len().to_string().as_str()));
    }
}

#[test]
fn a_body_of_unknown_length_can_arrive_in_chunks_of_any_size() {
    for sealing in combinations() {
        let message = with_header(&seal(&sealing, FILE).0, "Content-Length", "");
        let whole = open(&message).unwrap();
        for piece_bytes in [1, 2, 17, 1000] {
            assert_eq!(open_with(&message, keys(), lenient(), piece_bytes).as_ref(), Ok(&whole));
        }
    }
}

#[test]
fn ber_is_recognised_whatever_transfer_encoding_is_stated() {
    let (binary, _) = seal(&sealing(true, true, None), FILE);
    let encoded =
        Document { headers: binary.headers.clone(), body: format!("\r\n{}\r\n", base64(&binary.body)).into_bytes() };
    for (message, stated) in
        [(&binary, "base64"), (&binary, ""), (&encoded, "binary"), (&encoded, "base64"), (&encoded, "")]
    {
        assert_eq!(open(&with_header(message, "Content-Transfer-Encoding", stated)).unwrap().0, FILE);
    }
    assert!(open(&with_header(&signed_by(&ALICE, &entity(FILE)), "Content-Transfer-Encoding", "base64")).is_ok());
}

#[test]
fn signatures_are_read_in_binary_and_with_the_older_type() {
    let signature = Signing::new(ALICE.clone()).detached(&entity(FILE), NOW_MS).unwrap();
    let head = b"Content-Type: application/x-pkcs7-signature\r\nContent-Transfer-Encoding: binary\r\n\r\n";
    assert_eq!(open(&multipart(&entity(FILE), &[&head[..], &signature].concat())).unwrap().0, FILE);
    let (ours, _) = seal(&sealing(true, false, None), b"text");
    assert!(ours.body.is_ascii(), "we write base64");
}

#[test]
fn folded_headers_are_read_and_never_written() {
    let entity =
        b"Content-Type: text/plain\r\nContent-Disposition: attachment;\r\n\tfilename=\"a\r\n b.txt\"\r\n\r\ntext";
    let folded = with_header(&signed_by(&ALICE, entity), "Content-Type", "multipart/signed;\r\n\tboundary=\"edge\"");
    let (_, verdict) = open(&folded).unwrap();
    assert_eq!((verdict.file_name.as_str(), verdict.mic), ("a b.txt", sha256_mic(entity)));
    let heading = Heading { subject: Some(format!("a\r\nInjected: {}", "long ".repeat(50))), ..HEADING.clone() };
    let (message, _) = seal(&Sealing { heading: &heading, file_name: "a\r\n b", ..sealing(false, false, None) }, FILE);
    let lines = String::from_utf8(message.headers.to_bytes()).unwrap();
    assert_eq!(lines.lines().count(), message.headers.iter().count() + 1);
}

/// The modules of the other implementations show the same for their messages.
#[test]
fn oaep_and_pss_are_read() {
    let mut sealing = sealing(true, true, None);
    sealing.signing.as_mut().unwrap().scheme = SignatureScheme::Pss;
    sealing.encryption.as_mut().unwrap().key_transport = KeyTransport::Oaep(DigestAlgorithm::Sha1);
    let (_, verdict) = open(&seal(&sealing, FILE).0).unwrap();
    assert_eq!((verdict.signature.unwrap().scheme, verdict.encryption), (SignatureScheme::Pss, sealing.encryption));
}

#[test]
fn several_certificates_are_tried_and_an_unknown_one_is_named() {
    let (message, _) = seal(&sealing(true, true, None), FILE);
    let open = |ours: &[&Identity], partner: &[&Identity]| {
        let partner = partner.iter().map(|identity| identity.certificate().clone()).collect();
        open_with(&message, Keys { ours: ours.iter().copied().cloned().collect(), partner }, Policy::default(), 1000)
    };
    let (_, verdict) = open(&[&CAROL, &BOB], &[&CAROL, &ALICE]).unwrap();
    assert_eq!(&verdict.signature.unwrap().certificate, ALICE.certificate());
    assert_eq!(&verdict.encryption.unwrap().certificate, BOB.certificate());
    let named =
        |identity: &Identity, name| format!("serial {}, issuer O=Test, CN={name}", identity.certificate().serial());
    assert_eq!(open(&[&CAROL], &[&ALICE]).unwrap_err().cause, Cause::UnknownRecipient(named(&BOB, "bob")));
    assert_eq!(open(&[&BOB], &[&CAROL]).unwrap_err().cause, Cause::UnknownSigner(named(&ALICE, "alice")));
}

#[test]
fn a_receipt_needs_only_the_original_id_and_the_disposition() {
    let receipt =
        read_receipt(&report("\r\noriginal-message-id:ORDER-1@ALICE\n\nDISPOSITION: a/b;\r\n Processed")).unwrap();
    assert_eq!(receipt.judge(&HEADING.message_id, &sha256_mic(FILE), false), DELIVERED);
    assert_eq!(receipt.text, "Some text");
    assert!(read_receipt(&report("Disposition: a/b; processed")).is_err());
    assert!(read_receipt(&report("Original-Message-ID: <Order-1@alice>")).is_err());
}

#[test]
fn file_names_are_cleaned_and_fall_back_to_the_message_id() {
    let cases = [
        ("attachment; filename=plain name.edi", "plain name.edi"),
        ("Attachment; FILENAME=\"a;b.edi\"; size=1", "a;b.edi"),
        ("filename=\"\\\"quoted.edi\\\"\"", "quoted.edi"),
        ("attachment; filename=\"850*PO?.edi\"", "850_PO_.edi"),
        ("attachment; filename=\"../../etc/passwd\"", "passwd"),
        ("attachment; filename=\"C:\\out\\a.edi\"", "a.edi"),
        ("attachment; filename=x; filename*=UTF-8''..%2FB%C3%BC%0A.edi", "Bü_.edi"),
        ("attachment; filename*0*=iso-8859-1'de'B%FC; filename*1=\"cher.edi\"", "Bücher.edi"),
        ("attachment; filename=\"=?UTF-8?B?QsO8?= =?UTF-8?Q?cher_1=2Eedi?=\"", "Bücher 1.edi"),
        (&format!("attachment; filename={}", "ü".repeat(200)), &"ü".repeat(127)),
        (&format!("attachment; filename={}.edi", "ü".repeat(200)), &format!("{}.edi", "ü".repeat(125))),
        ("attachment; filename=\"..\"", "Order-1@alice"),
        ("attachment", "Order-1@alice"),
    ];
    for (disposition, expected) in cases {
        let entity = format!("Content-Type: text/plain\r\nContent-Disposition: {disposition}\r\n\r\ntext");
        let message =
            with_header(&signed_by(&ALICE, entity.as_bytes()), "Content-Disposition", "attachment; filename=smime.p7m");
        assert_eq!(open(&message).unwrap().1.file_name, expected, "{disposition}");
    }
}
