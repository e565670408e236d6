//! Names, headings and keys.

use flotilla_as2::*;

use crate::support::*;

#[test]
fn as2_names_are_quoted_only_if_necessary() {
    for (name, header) in [("ACME", "ACME"), ("Acme Inc.", "\"Acme Inc.\""), ("a\"b\\c", r#""a\"b\\c""#)] {
        assert_eq!(As2Name::new(name).unwrap().to_header(), header);
        assert_eq!(As2Name::from_header(header).unwrap().as_str(), name);
    }
    assert_eq!(As2Name::from_header(" \"ACME\" "), As2Name::new("ACME"));
    assert_ne!(As2Name::new("acme"), As2Name::new("ACME"));
    for bad in ["", " a", "a\r\nb", "ä", &"a".repeat(129)] {
        assert_eq!(As2Name::new(bad), Err(HeaderError::Name));
    }
}

#[test]
fn a_message_id_is_repeated_as_it_was_written() {
    for written in ["<a@b>", "a@b"] {
        let identifier = MessageId::parse(written).unwrap();
        assert_eq!((identifier.as_str(), identifier.to_header().as_str()), ("a@b", written));
    }
    assert_eq!(MessageId::new("01J", &As2Name::new("Acme <Inc>").unwrap()).to_header(), "<01J@Acme--Inc->");
    for bad in ["", "<>", "a\nb", &"a".repeat(997)] {
        assert_eq!(MessageId::parse(bad), Err(HeaderError::MessageId));
    }
}

#[test]
fn a_heading_is_read_as_it_was_sealed() {
    let request =
        ReceiptRequest { is_signed: true, digests: vec!["sha384".into()], url: Some("https://alice.test/as2".into()) };
    let heading = Heading { subject: Some("Order".into()), receipt: Some(request), ..HEADING.clone() };
    let (message, mic) = seal(&Sealing { heading: &heading, ..sealing(false, true, None) }, FILE);
    assert_eq!(Heading::read(&message.headers), Ok(heading));
    assert_eq!((mic.algorithm(), open(&message).unwrap().1.mic), (DigestAlgorithm::Sha384, mic));
    assert_eq!(Heading::read(&with_header(&message, "as2-to", "").headers), Err(HeaderError::Missing("AS2-To")));
}

#[test]
fn file_names_outside_ascii_travel_in_ascii_headers() {
    let (message, _) = seal(&Sealing { file_name: "Bücher; 100%.csv", ..sealing(false, false, None) }, FILE);
    assert!(message.headers.to_bytes().is_ascii());
    assert_eq!(open(&message).unwrap().1.file_name, "Bücher; 100%.csv");
}

#[test]
fn a_file_name_is_read_in_its_declared_character_set() {
    let (message, _) = seal(&sealing(false, false, None), FILE);
    for (parameter, name) in [
        ("filename*=windows-1250''%A3%F3d%9F.csv", "Łódź.csv"),
        ("filename*0*=iso-8859-2'pl'%A3%F3; filename*1*=d%BC; filename*2=.csv", "Łódź.csv"),
        ("filename*=windows-1252''5%80.csv", "5€.csv"),
        ("filename*=iso-8859-1''K%C3%B6ln.csv", "Köln.csv"),
        ("filename*=unknown''K%F6ln.csv", "Köln.csv"),
        ("filename=\"=?ISO-2022-JP?B?GyRCQ20bKEI=?= =?ISO-2022-JP?B?GyRCSjgbKEIuY3N2?=\"", "注文.csv"),
        ("filename=\"a =?utf-8?Q?K=C3?= =?utf-8?Q?=B6ln?=.xml\"", "a Köln.xml"),
        ("filename=\"a=?b.csv\"", "a=_b.csv"),
    ] {
        let named = with_header(&message, "Content-Disposition", &format!("attachment; {parameter}"));
        assert_eq!(open(&named).unwrap().1.file_name, name, "{parameter}");
    }
}

#[test]
fn an_envelope_is_never_stored_unopened() {
    for sealing in [sealing(true, true, None), sealing(true, false, None)] {
        let (message, _) = seal(&sealing, FILE);
        let quoted = format!("\"{}\"", message.headers.get("Content-Type").unwrap());
        assert_eq!(open(&with_header(&message, "Content-Type", &quoted)).unwrap().0, FILE, "{quoted}");
    }
    let as_file = |recipient: &Identity, name: &str| {
        let encryption = Some(Encryption::new(recipient.certificate().clone()));
        let (message, _) = seal(&Sealing { encryption, ..sealing(true, true, None) }, FILE);
        let message = with_header(&message, "Content-Type", "application/octet-stream");
        open(&with_header(&message, "Content-Disposition", &format!("attachment; filename={name}")))
    };
    for (recipient, name) in [(&*BOB, "smime.p7m"), (&*CAROL, "smime.p7m"), (&*BOB, "order.edi")] {
        assert!(as_file(recipient, name).unwrap_err().cause.to_string().contains("S/MIME envelope"), "{name}");
    }
    // These files are meant to stay encrypted.
    assert!(as_file(&CAROL, "order.bin").is_ok() && as_file(&BOB, "order.p7m").is_ok());
}

#[test]
fn a_generated_identity_signs_and_decrypts() {
    let pem = generate_identity("Acme AS2", 2048, NOW_MS, 730).unwrap();
    let identity = Identity::from_pem(pem.certificate.as_bytes(), pem.key.as_bytes()).unwrap();
    let certificate = Certificate::from_pem(identity.certificate().to_pem().as_bytes()).unwrap();
    assert_eq!((certificate.subject(), certificate.issuer()), ("CN=Acme AS2", "CN=Acme AS2"));
    assert_eq!(
        (certificate.not_before_ms(), certificate.not_after_ms()),
        (NOW_MS - 86_400_000, NOW_MS + 730 * 86_400_000)
    );
    assert_eq!(certificate.fingerprint(), ring::digest::digest(&ring::digest::SHA256, certificate.der()).as_ref());
    assert_eq!(format!("{identity:?}"), format!("Identity(Certificate(CN=Acme AS2, serial {}))", certificate.serial()));
    let signing = Some(Signing::new(identity.clone()));
    let encryption = Some(Encryption::new(certificate.clone()));
    let (message, _) = seal(&Sealing { signing, encryption, ..sealing(true, true, None) }, FILE);
    let keys = Keys { ours: vec![identity], partner: vec![certificate] };
    assert_eq!(open_with(&message, keys, Policy::default(), 1000).unwrap().0, FILE);

    let other = ALICE.certificate().to_pem();
    assert_eq!(Identity::from_pem(other.as_bytes(), pem.key.as_bytes()).unwrap_err(), KeyError::Mismatch);
    assert_eq!(Identity::from_pem(other.as_bytes(), other.as_bytes()).unwrap_err(), KeyError::PrivateKey);
    assert_eq!(Certificate::from_der(b"text"), Err(KeyError::Certificate));
    assert!(generate_identity("Acme", 1024, NOW_MS, 1).is_err());
}
