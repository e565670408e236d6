//! Certificates and keys in all the formats that operators may supply.

use flotilla_pki::{Bundle, BundleError, CERTIFICATES_MAX_BYTES, CertificateError, KeyAlgorithm, read_certificates};

use rustls::pki_types::CertificateDer;

use super::programs::{Bench, PASSWORD, certificate, now_ms};

fn utf16(text: &str, unit: fn(u16) -> [u8; 2], mark: &[u8]) -> Vec<u8> {
    mark.iter().copied().chain(text.encode_utf16().flat_map(unit)).collect()
}

/// The same text in the encodings that editors and shells use, mostly on Windows.
fn encodings(text: &str) -> Vec<(&'static str, Vec<u8>)> {
    const MARK: &str = "\u{feff}";
    vec![
        ("as it is", text.into()),
        ("mark", format!("{MARK}{text}").into()),
        ("marks of files that were put together", text.replace("-----BEGIN", &format!("{MARK}-----BEGIN")).into()),
        ("UTF-16, little end first", utf16(text, u16::to_le_bytes, &[0xff, 0xfe])),
        ("UTF-16, big end first", utf16(text, u16::to_be_bytes, &[0xfe, 0xff])),
        ("UTF-16 without a mark", utf16(text, u16::to_le_bytes, &[])),
        ("Windows' ends of lines", text.replace('\n', "\r\n").into()),
        ("empty lines", text.replace('\n', "\n\n").into()),
        ("empty lines of Windows", text.replace('\n', "\r\n\r\n").into()),
        ("indented", text.replace('\n', "\n    ").into()),
        ("a comment in Latin-1", [b"# f\xfcr uns\n", text.as_bytes()].concat()),
    ]
}

#[test]
fn certificates_are_read_in_every_format() {
    let (_, local) = certificate(KeyAlgorithm::EcdsaP256);
    let bench = Bench::new();
    bench.write("chain.pem", local.chain_pem().as_bytes());
    bench.openssl("crl2pkcs7 -nocrl -certfile chain.pem -out chain.p7b");
    bench.openssl("crl2pkcs7 -nocrl -certfile chain.pem -outform der -out chain.p7c");
    bench.openssl("x509 -in chain.pem -outform der -out one.cer");
    bench.openssl("x509 -in chain.pem -trustout -addtrust serverAuth -out trusted.pem");
    let armoured = String::from_utf8(bench.read("chain.p7b")).unwrap();
    // The Windows CA uses this label.
    let mislabelled = armoured.replace("PKCS7-----", "CERTIFICATE-----");
    let bare: String = armoured.lines().filter(|line| !line.starts_with('-')).collect();
    let sorted = |chain: Vec<CertificateDer<'_>>| {
        let mut chain: Vec<Vec<u8>> = chain.iter().map(|certificate| certificate.to_vec()).collect();
        chain.sort();
        chain
    };
    for (form, text) in [("PEM", local.chain_pem()), ("PKCS#7", armoured), ("PKCS#7 as a certificate", mislabelled)] {
        for (encoding, file) in encodings(&text) {
            let read = read_certificates(&file).unwrap_or_else(|error| panic!("{form}, {encoding}: {error}"));
            assert_eq!(sorted(read), sorted(local.chain.clone()), "{form}, {encoding}");
        }
    }
    for file in [bench.read("chain.p7c"), bare.into_bytes()] {
        assert_eq!(sorted(read_certificates(&file).unwrap()), sorted(local.chain.clone()));
    }
    for file in ["one.cer", "trusted.pem"] {
        assert_eq!(read_certificates(&bench.read(file)).unwrap(), local.chain[..1], "{file}");
    }
    // Signed PKCS#7 in streamed BER, which contains the signer's certificates.
    bench.write("key.pem", local.key.to_pem().as_bytes());
    bench.openssl("cms -sign -in key.pem -signer chain.pem -inkey key.pem -outform der -stream -nodetach -out s.p7m");
    let signed = bench.read("s.p7m");
    assert_eq!(signed[1], 0x80, "BER");
    assert_eq!(read_certificates(&signed).unwrap(), local.chain[..1]);
}

#[test]
fn the_error_for_an_unsupported_format_names_the_conversion_command() {
    let (_, local) = certificate(KeyAlgorithm::Rsa2048);
    let bench = Bench::new();
    bench.write("in.pem", local.to_pem(None).unwrap().as_bytes());
    bench.openssl("pkcs12 -export -in in.pem -out in.p12 -passout pass:PASS");
    bench.openssl("req -new -key in.pem -subj /CN=a -out in.csr");
    bench.openssl("rsa -in in.pem -traditional -aes128 -passout pass:PASS -out old.key");
    bench.run("ssh-keygen", "openssh-client", &["-q", "-t", "ed25519", "-N", "", "-f", "ssh.key"]);
    bench.keytool("-genkeypair -keyalg EC -alias a -dname CN=a -keystore a.jks -storetype JKS -storepass changeit-7");
    let with_chain = |file: &str| [bench.read(file), local.chain_pem().into_bytes()].concat();
    let says = |text: String, expected: [&str; 2]| {
        assert!(expected.iter().all(|part| text.contains(part)), "{text}");
    };
    let certificates = |file: &str| read_certificates(&bench.read(file)).unwrap_err().to_string();
    says(certificates("in.p12"), ["PKCS#12", "openssl pkcs12 -in FILE -nokeys"]);
    says(certificates("in.csr"), ["certificate request", "send it to the CA"]);
    says(certificates("a.jks"), ["JKS", "keytool -importkeystore"]);
    let bundle = |file: &[u8]| Bundle::read(file, Some(PASSWORD)).unwrap_err().to_string();
    says(bundle(&with_chain("old.key")), ["old encrypted form", "openssl pkcs8 -topk8"]);
    says(bundle(&with_chain("ssh.key")), ["OpenSSH", "ssh-keygen -p -m PKCS8"]);
    says(bundle(&bench.read("a.jks")), ["JKS", "keytool -importkeystore"]);
    // Only certificates, in DER and in PKCS#7.
    bench.openssl("x509 -in in.pem -outform der -out one.cer");
    bench.openssl("crl2pkcs7 -nocrl -certfile in.pem -outform der -out chain.p7b");
    for file in ["one.cer", "chain.p7b"] {
        assert_eq!(Bundle::read(&bench.read(file), None).unwrap_err(), BundleError::MissingKey, "{file}");
    }
    assert_eq!(read_certificates(b"junk"), Err(CertificateError::NoCertificate));
    assert_eq!(read_certificates(&bench.read("in.pem")).unwrap(), local.chain, "the key is passed over");
    let cut = local.chain_pem().replace('A', "\u{e4}");
    assert_eq!(read_certificates(cut.as_bytes()), Err(CertificateError::Damaged));
    let large = vec![b'\n'; CERTIFICATES_MAX_BYTES + 1];
    assert!(matches!(read_certificates(&large), Err(CertificateError::TooLarge { .. })));
}

#[test]
fn key_formats_that_predate_pkcs8_are_accepted() {
    for algorithm in [KeyAlgorithm::Rsa2048, KeyAlgorithm::EcdsaP256, KeyAlgorithm::EcdsaP384] {
        let (_, local) = certificate(algorithm);
        let bench = Bench::new();
        bench.write("key.pem", local.key.to_pem().as_bytes());
        bench.openssl("pkey -in key.pem -traditional -out old.key");
        let old = String::from_utf8(bench.read("old.key")).unwrap();
        assert!(old.contains("BEGIN RSA PRIVATE KEY") || old.contains("BEGIN EC PRIVATE KEY"), "{old}");
        for (encoding, file) in encodings(&format!("{}{old}", local.chain_pem())) {
            let read = Bundle::read(&file, None).unwrap_or_else(|error| panic!("{algorithm}, {encoding}: {error}"));
            let read = read.into_local(local.alias.clone(), now_ms()).unwrap();
            assert_eq!((read.chain, read.key.to_pem()), (local.chain.clone(), local.key.to_pem()), "{encoding}");
        }
    }
}
