//! Bouncy Castle's S/MIME as the other side. The Java products for AS2 are built on it.

use flotilla_as2::*;

use crate::programs::{Folder, PARTNERS};
use crate::support::*;

/// The identifier of the attribute that protects the algorithms (RFC 6211).
const ALGORITHM_PROTECTION: [u8; 9] = [0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 9, 52];

fn java(folder: &Folder, arguments: &[&str]) {
    let libraries = ["bcprov", "bcutil", "bcpkix", "bcmail", "javax.mail", "javax.activation"];
    let path = libraries.map(|name| format!("/usr/share/java/{name}.jar")).join(":");
    // The second-tier JIT compiler costs more than it saves in such a short run.
    let start = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", &path, &format!("{PARTNERS}/Partner.java")];
    folder.run("java", &[&start, arguments].concat());
}

fn mic(folder: &Folder, number: usize) -> Mic {
    String::from_utf8(folder.read(&format!("{number}.mic"))).unwrap().parse().unwrap()
}

#[test]
fn its_messages_are_opened() {
    let cases = [
        "binary SHA256withRSA",
        "binary zlib",
        "binary AES128_CBC",
        "binary zlib DES_EDE3_CBC",
        "binary zlib SHA256withRSA",
        "binary SHA256withRSA zlib",
        "binary SHA256withRSA AES256_CBC",
        "binary zlib SHA256withRSA AES192_CBC/oaep",
        "binary SHA256withRSAandMGF1 zlib AES256_GCM",
        "binary AES128_GCM/oaep",
        "base64 zlib SHA256withRSA AES128_CBC",
        "base64 SHA256withRSA",
    ];
    let folder = Folder::new();
    let file = [&noise(20_000), FILE].concat();
    folder.write("file", &file);
    java(&folder, &[&["send"], &cases[..]].concat());
    for (number, case) in cases.iter().enumerate() {
        let message = document(folder.read(&format!("{number}.message")));
        let (received, verdict) = open(&message).unwrap_or_else(|failure| panic!("{case}: {}", failure.cause));
        assert!(received == file, "{case}");
        assert_eq!((verdict.file_name.as_str(), verdict.mic), ("order 1.edi", mic(&folder, number)), "{case}");
        let layers = (verdict.signature.is_some(), verdict.encryption.is_some(), verdict.compression.is_some());
        assert_eq!(layers, (case.contains("with"), case.contains('_'), case.contains("zlib")));
    }
    folder.write("signature", folder.openssl("cms -cmsout -in 0.message -outform DER"));
    assert!(find(&folder.read("signature"), ALGORITHM_PROTECTION).is_some());
}

#[test]
fn it_opens_our_messages() {
    let mut cases = combinations().split_off(1);
    let mut modern = with_cipher(sealing(true, true, None), Cipher::Aes256Gcm);
    modern.signing.as_mut().unwrap().scheme = SignatureScheme::Pss;
    modern.encryption.as_mut().unwrap().key_transport = KeyTransport::Oaep(DigestAlgorithm::Sha256);
    cases.extend([modern, Sealing { is_base64: true, ..sealing(true, true, None) }]);
    let folder = Folder::new();
    let file = [&noise(100_000), FILE].concat();
    let mut mics = Vec::new();
    for (number, sealing) in cases.iter().enumerate() {
        let (message, mic) = seal(sealing, &file);
        folder.write(&format!("{number}.message"), message.to_bytes());
        mics.push(mic);
    }
    java(&folder, &["receive", &cases.len().to_string()]);
    for (number, sealing) in cases.iter().enumerate() {
        assert!(folder.read(&format!("{number}.file")) == file, "{sealing:?}");
        assert_eq!(mic(&folder, number), mics[number], "{sealing:?}");
    }
}
