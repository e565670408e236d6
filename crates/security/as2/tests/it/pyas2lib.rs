//! pyas2lib as the other side, with its own headers and receipts.

use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};

use flotilla_as2::*;

use crate::programs::{Folder, PARTNERS};
use crate::support::*;

const PYTHON: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../target/tools/as2/bin/python");

#[test]
fn its_messages_are_opened_and_it_accepts_our_receipts() {
    let cases = [
        "- rsassa_pkcs1v15 - -",
        "- rsassa_pkcs1v15 - zlib",
        "- rsassa_pkcs1v15 aes_128_cbc -",
        "- rsassa_pkcs1v15 aes_192_cbc zlib",
        "sha256 rsassa_pkcs1v15 - -",
        "sha512 rsassa_pkcs1v15 - zlib",
        "sha1 rsassa_pkcs1v15 tripledes_192_cbc -",
        "sha384 rsassa_pkcs1v15 aes_256_cbc zlib",
        "sha256 rsassa_pss aes_256_cbc -",
    ];
    let folder = Folder::new();
    folder.write("file", FILE);
    let mut command = Command::new(PYTHON);
    command.args([&format!("{PARTNERS}/pyas2.py"), "send"]).args(cases).current_dir(folder.path());
    let mut python =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("`cargo xtask test` installs it");
    let mut lines = BufReader::new(python.stdout.take().unwrap()).lines().map(Result::unwrap);
    for (number, case) in cases.iter().enumerate() {
        assert_eq!(lines.next().as_deref(), Some("sent"));
        let message = document(folder.read(&format!("{number}.message")));
        let (file, verdict) = open(&message).unwrap_or_else(|failure| panic!("{case}: {}", failure.cause));
        assert_eq!((file.as_slice(), verdict.file_name.as_str()), (FILE, "order 1.edi"), "{case}");
        let layers = (verdict.signature.is_some(), verdict.encryption.is_some(), verdict.compression.is_some());
        assert_eq!(layers, (case.contains("sha"), case.contains("cbc"), case.contains("zlib")));
        let receipt = receipt_for(&Heading::read(&message.headers).unwrap(), Ok(&verdict.mic));
        folder.write(&format!("{number}.receipt"), receipt.to_bytes());
        writeln!(python.stdin.as_mut().unwrap()).unwrap();
        assert_eq!(lines.next().as_deref(), Some("('processed', None)"), "{case}");
    }
    assert!(python.wait().unwrap().success());
}

#[test]
fn it_opens_our_messages_and_its_receipts_are_accepted() {
    let mut cases = combinations();
    let mut modern = sealing(true, true, None);
    modern.signing.as_mut().unwrap().scheme = SignatureScheme::Pss;
    modern.encryption.as_mut().unwrap().key_transport = KeyTransport::Oaep(DigestAlgorithm::Sha1);
    // pyas2lib decodes base64 before hashing if the type is application/octet-stream.
    cases.extend([
        modern,
        Sealing { is_base64: true, content_type: "application/edi-x12", ..sealing(true, true, None) },
    ]);
    let folder = Folder::new();
    let file = [&noise(100_000), FILE].concat();
    let mut mics = Vec::new();
    for (number, sealing) in cases.iter().enumerate() {
        let (message, mic) = seal(sealing, &file);
        folder.write(&format!("{number}.message"), message.to_bytes());
        mics.push(mic);
    }
    folder.run(PYTHON, &[&format!("{PARTNERS}/pyas2.py"), "receive", &cases.len().to_string()]);
    for (number, sealing) in cases.iter().enumerate() {
        assert!(folder.read(&format!("{number}.file")) == file, "{sealing:?}");
        let receipt = document(folder.read(&format!("{number}.receipt")));
        assert!(is_receipt(&receipt.headers, &receipt.body));
        // pyas2lib computes a MIC only for signed messages.
        let unchecked = Outcome::Unchecked("the receipt has no MIC".to_owned());
        let outcome = read_receipt(&receipt).unwrap().judge(&HEADING.message_id, &mics[number], true);
        assert_eq!(outcome, if sealing.signing.is_some() { DELIVERED } else { unchecked }, "{sealing:?}");
    }
}
