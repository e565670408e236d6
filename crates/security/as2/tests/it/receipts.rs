//! Writing, reading and judging receipts.

use flotilla_as2::*;

use crate::support::*;

#[test]
fn a_receipt_is_repeatable_and_proves_the_delivery() {
    let mic = sha256_mic(FILE);
    for is_signed in [false, true] {
        let heading = Heading { receipt: Some(ReceiptRequest::new(is_signed, None)), ..HEADING.clone() };
        let written = receipt_for(&heading, Ok(&mic));
        assert_eq!(written, receipt_for(&heading, Ok(&mic)));
        assert_eq!(written, document(written.to_bytes()));
        let reply = Heading::read(&written.headers).unwrap();
        assert_eq!((&reply.from, &reply.to, reply.receipt), (&heading.to, &heading.from, None));
        assert!(is_receipt(&written.headers, &written.body[..300]));
        let receipt = read_receipt(&written).unwrap();
        assert_eq!(receipt.signature.is_some(), is_signed);
        assert_eq!(receipt.judge(&heading.message_id, &mic, is_signed), DELIVERED);
        assert!(open(&written).is_err(), "a receipt is not a file");
    }
}

#[test]
fn an_error_receipt_has_no_mic() {
    let receipt = read_receipt(&receipt_for(&HEADING, Err(Problem::DecryptionFailed))).unwrap();
    assert_eq!(receipt.mic, None);
    let refused = Outcome::Refused("processed/error: decryption-failed".into());
    assert_eq!(receipt.judge(&HEADING.message_id, &sha256_mic(FILE), true), refused);
}

#[test]
fn a_changed_or_foreign_receipt_is_refused() {
    let mut written = receipt_for(&HEADING, Ok(&sha256_mic(FILE)));
    let foreign = Receipt::read(&written.headers, &written.body, &[CAROL.certificate().clone()]);
    assert!(matches!(foreign, Err(Cause::UnknownSigner(_))));
    written.body = replaced(&written.body, "ID: <Order-1", "ID: <Order-2");
    assert_eq!(read_receipt(&written), Err(Cause::ContentChanged));
    assert!(read_receipt(&document("Content-Type: text/html\r\n\r\n<p>OK")).is_err());
    written.body = vec![b' '; RECEIPT_MAX_BYTES + 1];
    assert!(matches!(read_receipt(&written), Err(Cause::TooLarge(_))));
}

#[test]
fn the_outcome_follows_from_disposition_mic_and_signature() {
    let mic = sha256_mic(FILE).to_string();
    let other = sha256_mic(b"other").to_string();
    let cases: [(&str, &str, bool, bool, &str); 15] = [
        ("a/b; processed", &mic, true, true, "Delivered { warning: None"),
        ("a/b; processed/Warning: duplicate-document", &mic, true, true, "Delivered { warning: Some"),
        ("a/b; processed/Warning: duplicate-document", "", true, true, "Duplicate"),
        ("a/b; processed/Warning: duplicate-document", "", false, false, "Duplicate"),
        ("a/b; processed/warning: late", "", false, false, "Delivered { warning: Some"),
        ("a/b; processed", "", true, true, "Unchecked(\"the receipt has no MIC"),
        ("a/b; processed", "", false, false, "Delivered { warning: None"),
        ("a/b; processed", &other, true, true, "WrongMic"),
        ("a/b; processed/warning: late", &other, false, false, "WrongMic"),
        ("a/b; processed", "AAAA, sha1", true, true, "Unchecked"),
        ("a/b; processed", "AAAA, md5", false, false, "Delivered { warning: Some"),
        ("a/b; processed", &mic, false, true, "Unknown(\"the receipt is not signed"),
        ("a/b; processed/error: no; processed", "", false, true, "Unknown(\"the receipt is not signed"),
        ("a/b; processed/error: no; processed", &mic, true, true, "Refused"),
        ("a/b; failed/Failure: unsupported format", "", false, false, "Refused"),
    ];
    for (disposition, reported, is_signed, must_be_signed, expected) in cases {
        let fields = format!(
            "Original-Message-ID: <Order-1@alice>\r\nDisposition: {disposition}\r\nReceived-Content-MIC: {reported}"
        );
        let written = if is_signed { signed_by(&BOB, &report(&fields).to_bytes()) } else { report(&fields) };
        let receipt = read_receipt(&written).unwrap();
        let outcome = format!("{:?}", receipt.judge(&HEADING.message_id, &sha256_mic(FILE), must_be_signed));
        assert!(outcome.contains(expected), "{fields}: {outcome}");
        let outcome = receipt.judge(&MessageId::parse("Order-2@alice").unwrap(), &sha256_mic(FILE), false);
        assert!(matches!(outcome, Outcome::Unknown(_)));
    }
    assert!(read_receipt(&report("Original-Message-ID: <a>\r\nDisposition: a/b; displayed")).is_err());
}

fn outcome_of(fields: &str) -> Result<Outcome, Cause> {
    let receipt = read_receipt(&signed_by(&BOB, &report(fields).to_bytes()))?;
    Ok(receipt.judge(&HEADING.message_id, &sha256_mic(FILE), true))
}

#[test]
fn comments_do_not_change_the_meaning_of_a_field() {
    let id = "<Order-1@alice>";
    let mic = sha256_mic(FILE).to_string();
    let warning = |text: &str| Some(Outcome::Delivered { warning: Some(text.into()) });
    let refused = |text: &str| Some(Outcome::Refused(text.into()));
    for (id, disposition, mic, expected) in [
        (id, "a/b; processed (stored)", mic.as_str(), Some(DELIVERED)),
        (id, "a/b (at 10:15; höchstens); (a (b) \\) c) processed(stored: yes)", &mic, Some(DELIVERED)),
        ("(yours) <Order-1@alice> (<first>)", "a/b; processed", &format!("{mic} (of the file)"), Some(DELIVERED)),
        (id, "a/b; processed (error in line 2)", &mic, None),
        (id, "a/b; processed (a duplicate)", &mic, warning("processed (a duplicate)")),
        (id, "a/b; processed (late)/warning: sorry :(", &mic, warning("processed (late)/warning: sorry :(")),
        (id, "a/b; processed (a: b)/error: full", &mic, refused("processed (a: b)/error: full")),
        (id, "a/b; processed (open/error: full", &mic, refused("processed (open/error: full")),
        (id, "a/b; processed (open", &mic, None),
        (id, "a/b; deleted (processed)", &mic, None),
    ] {
        let fields = format!("Original-Message-ID: {id}\r\nDisposition: {disposition}\r\nReceived-Content-MIC: {mic}");
        assert_eq!(outcome_of(&fields).ok(), expected, "{fields}");
    }
    let receipt = read_receipt(&report("Original-Message-ID: <a(1)@b>\r\nDisposition: a/b; processed")).unwrap();
    assert_eq!(receipt.original_message_id.as_str(), "a(1)@b");
}

#[test]
fn the_fields_for_errors_and_warnings_are_part_of_the_reason() {
    let mic = format!("Received-Content-MIC: {}", sha256_mic(FILE));
    let warning = |text: &str| Outcome::Delivered { warning: Some(text.into()) };
    for (rest, expected) in [
        (
            "processed/error\r\nError: the mailbox\r\n is full\r\nERROR: call us".to_owned(),
            Outcome::Refused("processed/error; Error: the mailbox is full; ERROR: call us".into()),
        ),
        ("failed\r\nFailure: no MD5".to_owned(), Outcome::Refused("failed; Failure: no MD5".into())),
        (format!("processed/warning\r\nWarning: late\r\n{mic}"), warning("processed/warning; Warning: late")),
        (format!("processed\r\nWarning: line 2\r\n{mic}"), warning("processed; Warning: line 2")),
        (format!("processed\r\nError:\r\n{mic}"), DELIVERED),
        (
            "processed/warning\r\nWarning: duplicate".to_owned(),
            Outcome::Duplicate("processed/warning; Warning: duplicate; the receipt has no MIC".into()),
        ),
    ] {
        let fields = format!("Original-Message-ID: <Order-1@alice>\r\nDisposition: a/b; {rest}");
        assert_eq!(outcome_of(&fields), Ok(expected), "{fields}");
    }
}

#[test]
fn a_receipt_that_contradicts_itself_proves_nothing() {
    let mic = sha256_mic(FILE);
    let fields =
        format!("Original-Message-ID: <Order-1@alice>\r\nDisposition: a/b; processed\r\nReceived-Content-MIC: {mic}");
    assert_eq!(outcome_of(&format!("{fields}\r\n{fields}")), Ok(DELIVERED));
    for more in [
        "Error: account closed",
        "Failure: unsupported format",
        "Disposition: a/b; processed/error: full",
        "Original-Message-ID: <Order-2@alice>",
        "Received-Content-MIC: AAAA, sha-256",
        "--r\r\nContent-Type: message/disposition-notification\r\n\r\nDisposition: a/b; failed",
    ] {
        assert!(outcome_of(&format!("{fields}\r\n{more}")).is_err(), "{more}");
    }
}

#[test]
fn a_message_that_requires_an_impossible_receipt_is_refused() {
    let format = Some("unsupported format");
    let digests = Some("unsupported MIC-algorithms");
    let message = seal(&sealing(true, true, None), FILE).0;
    for (protocol, micalg, failure) in [
        ("required, pkcs7-signature", "required, md5", digests),
        ("optional, pkcs7-signature", "REQUIRED (by law), md5, sha-224", digests),
        ("required, pgp-signature", "required, sha-256", format),
        ("optional, pkcs7-signature", "optional, sha-256; x-notary=required, yes", format),
        ("required, pgp-signature, pkcs7-signature", "required, md5, sha-384", None),
        ("required, pkcs7-signature", "required, sha1", None),
        ("optional, pgp-signature", "optional, md5; x-notary=optional, yes", None),
    ] {
        let options = format!("signed-receipt-protocol={protocol}; signed-receipt-micalg={micalg}");
        let message = with_header(&message, "Disposition-Notification-Options", &options);
        let answer = open(&message).err().map(|failure| failure.answer);
        let heading = Heading::read(&message.headers).unwrap();
        let disposition = answer.map(|answer| read_receipt(&receipt_for(&heading, Err(answer))).unwrap().disposition);
        assert_eq!(disposition, failure.map(|text| Disposition::Error(format!("failed/Failure: {text}"))), "{options}");
    }
}

#[test]
fn a_required_signature_needs_an_identity() {
    let message = seal(&sealing(true, false, None), FILE).0;
    for (importance, cause) in [("required", Some(Cause::ReceiptUnsignable)), ("optional", None)] {
        let options = format!("signed-receipt-protocol={importance}, pkcs7-signature");
        let message = with_header(&message, "Disposition-Notification-Options", &options);
        let opened = open_with(&message, Keys { ours: Vec::new(), ..keys() }, lenient(), 1000);
        assert_eq!(opened.err().map(|failure| failure.cause), cause);
    }
}
