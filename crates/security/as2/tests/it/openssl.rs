//! `openssl cms` as the other side. Debian builds it without compression.

use flotilla_as2::*;

use crate::programs::Folder;
use crate::support::*;

const SIGN: &str = "cms -sign -binary -in entity -signer alice.crt -inkey alice.key";

#[test]
fn its_signatures_are_verified() {
    let folder = Folder::new();
    let cases = [
        ("", "sha-256 pkcs1"),
        ("-crlfeol -md sha1", "sha-1 pkcs1"),
        ("-stream -md sha512 -keyid -nocerts", "sha-512 pkcs1"),
        ("-noattr -md sha384", "sha-384 pkcs1"),
        ("-keyopt rsa_padding_mode:pss", "sha-256 pss"),
        ("-keyopt rsa_padding_mode:pss -keyopt rsa_pss_saltlen:20 -noattr", "sha-256 pss"),
        ("-nodetach", "sha-256 pkcs1"),
        ("-nodetach -stream", "sha-256 pkcs1"),
        ("-signer carol.crt -inkey carol.key", "sha-256 pkcs1"),
    ];
    for file in [FILE, &noise(300_000)] {
        folder.write("entity", entity(file));
        for (options, expected) in cases {
            let mut message = document(folder.openssl(&format!("{SIGN} {options}")));
            let (received, verdict) = open(&message).unwrap_or_else(|failure| panic!("{options}: {}", failure.cause));
            let signature = verdict.signature.unwrap();
            assert!(received == file, "{options}");
            assert_eq!(format!("{} {}", signature.digest, signature.scheme), expected);
            let strict = open_with(&message, keys(), Policy { refuses_legacy: true, ..lenient() }, 5000);
            assert_eq!(strict.is_err(), signature.digest == DigestAlgorithm::Sha1);
            if !options.contains("nodetach") {
                message.body = replaced(&message.body, "order 1", "order 2");
                assert!(open(&message).is_err(), "{options}");
            }
        }
    }
}

#[test]
fn its_ecdsa_signatures_are_verified() {
    let folder = Folder::new();
    folder.write("entity", entity(FILE));
    for (curve, digest) in [("P-256", "sha256"), ("P-256", "sha384"), ("P-384", "sha256"), ("P-384", "sha384")] {
        let new_key = format!("-newkey ec -pkeyopt ec_paramgen_curve:{curve} -nodes -keyout alice.key");
        folder.openssl(&format!("req -x509 {new_key} -out alice.crt -subj /CN=alice"));
        let certificate = Certificate::from_pem(&folder.read("alice.crt")).unwrap();
        assert!(!certificate.can_encrypt());
        let message = document(folder.openssl(&format!("{SIGN} -md {digest}")));
        let (_, verdict) = open_with(&message, Keys { partner: vec![certificate], ..keys() }, lenient(), 100).unwrap();
        assert_eq!(verdict.signature.unwrap().scheme, SignatureScheme::Ecdsa);
        assert!(open(&message).is_err());
    }
}

#[test]
fn a_renewed_certificate_with_the_same_key_is_accepted_and_a_short_key_is_not() {
    let folder = Folder::new();
    folder.write("entity", entity(FILE));
    folder.openssl("req -x509 -key alice.key -out alice.crt -subj /CN=renewed");
    let (_, verdict) = open(&document(folder.openssl(SIGN))).unwrap();
    assert_eq!(&verdict.signature.unwrap().certificate, ALICE.certificate());
    let short = folder.openssl("req -x509 -newkey rsa:1024 -nodes -keyout short.key -subj /CN=short");
    assert_eq!(Certificate::from_pem(&short), Err(KeyError::PublicKey));
}

#[test]
fn its_envelopes_are_decrypted() {
    let folder = Folder::new();
    let file = noise(20_000);
    folder.write("entity", entity(&file));
    folder.write("signed", folder.openssl(&format!("{SIGN} -crlfeol")));
    let oaep = "-keyopt rsa_padding_mode:oaep";
    let cases = [
        ("-aes128", "aes-128-cbc pkcs1"),
        ("-aes192 -stream -keyid", "aes-192-cbc pkcs1"),
        ("-des3 -stream", "3des-cbc pkcs1"),
        ("-aes-128-gcm", "aes-128-gcm pkcs1"),
        ("-aes-192-gcm", "aes-192-gcm pkcs1"),
        ("-aes-256-gcm -stream", "aes-256-gcm pkcs1"),
        (&format!("-aes256 {oaep}"), "aes-256-cbc oaep-sha-1"),
        (&format!("-aes256 {oaep} -keyopt rsa_oaep_md:sha256"), "aes-256-cbc oaep-sha-256"),
        (&format!("-aes256 {oaep} -keyopt rsa_oaep_md:sha512 -keyopt rsa_mgf1_md:sha1"), "aes-256-cbc oaep-sha-512"),
    ];
    for (options, expected) in cases {
        let encrypt = format!("cms -encrypt -binary -in signed -recip carol.crt -recip bob.crt {options}");
        for message in
            [document(folder.openssl(&encrypt)), container(folder.openssl(&format!("{encrypt} -outform DER")))]
        {
            let opened = open_with(&message, keys(), Policy::default(), 999);
            let (received, verdict) = opened.unwrap_or_else(|failure| panic!("{options}: {}", failure.cause));
            let encryption = verdict.encryption.unwrap();
            assert!(received == file, "{options}");
            assert_eq!(format!("{} {}", encryption.cipher, encryption.key_transport), expected);
            let strict = open_with(&message, keys(), Policy { refuses_legacy: true, ..lenient() }, 5000);
            assert_eq!(strict.is_err(), encryption.cipher == Cipher::TripleDesCbc);
        }
    }
    let other = container(folder.openssl("cms -encrypt -in signed -camellia128 -outform DER bob.crt"));
    assert_eq!(open(&other).unwrap_err().cause, Cause::Unsupported("the cipher 1.2.392.200011.61.1.1.1.2".into()));
}

#[test]
fn it_decrypts_and_verifies_our_messages() {
    let folder = Folder::new();
    let file = [&noise(100_000), FILE].concat();
    let ciphers = Cipher::ALL.iter().filter(|cipher| **cipher != Cipher::TripleDesCbc);
    for (index, (&cipher, &key_transport)) in ciphers.zip(KeyTransport::ALL.iter().cycle()).enumerate() {
        let scheme = [SignatureScheme::Pkcs1, SignatureScheme::Pss][index % 2];
        let mut sealing = sealing(true, true, None);
        sealing.signing =
            Some(Signing { identity: ALICE.clone(), digest: DigestAlgorithm::ALL[1 + index % 3], scheme });
        sealing.encryption = Some(Encryption { certificate: BOB.certificate().clone(), cipher, key_transport });
        folder.write("body", seal(&sealing, &file).0.body);
        folder.openssl("cms -decrypt -binary -inform DER -in body -recip bob.crt -inkey bob.key -out signed");
        let content = folder.openssl("cms -verify -binary -crlfeol -in signed -CAfile alice.crt -no_check_time");
        assert!(content == entity(&file), "{sealing:?}");
    }
}

#[test]
fn it_verifies_our_receipts_and_signatures() {
    let folder = Folder::new();
    folder.write("receipt", receipt_for(&HEADING, Ok(&sha256_mic(FILE))).to_bytes());
    let report = folder.openssl("cms -verify -in receipt -CAfile bob.crt -no_check_time");
    assert!(find(&report, "Original-Message-ID: <Order-1@alice>").is_some());

    let pem = generate_identity("Acme", 2048, 1_700_000_000_000, 36_500).unwrap();
    let signing = Signing::new(Identity::from_pem(pem.certificate.as_bytes(), pem.key.as_bytes()).unwrap());
    folder.write("ours.crt", &pem.certificate);
    folder.write("file", FILE);
    // The second time lies after 2049, where its encoding changes.
    folder.write("attached", signing.attached(FILE, NOW_MS).unwrap());
    folder.write("detached", signing.detached(FILE, 2 * NOW_MS).unwrap());
    assert_eq!(folder.openssl("cms -verify -inform DER -in attached -CAfile ours.crt"), FILE);
    let detached = "cms -verify -inform DER -in detached -CAfile ours.crt -binary -content file";
    assert_eq!(folder.openssl(detached), FILE);
    assert!(find(&folder.openssl("cms -cmsout -print -inform DER -in detached"), "Jan 29 16:00:00 2084").is_some());
    folder.write("file", b"other");
    assert!(folder.attempt("openssl", &detached.split(' ').collect::<Vec<_>>()).is_err());
}
