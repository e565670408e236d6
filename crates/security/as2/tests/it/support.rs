//! Alice sends, and Bob receives. Carol has a key that neither expects.

use std::sync::LazyLock;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flotilla_as2::*;

pub(crate) const KEYS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/keys");
pub(crate) const NOW_MS: u64 = 1_800_000_000_000;
/// A file that any conversion of line ends or character sets would change.
pub(crate) const FILE: &[u8] = b"ISA*00*\nGS*PO\r\n--\r\xff\0\x80 end \r";

pub(crate) static ALICE: LazyLock<Identity> = LazyLock::new(|| identity("alice"));
pub(crate) static BOB: LazyLock<Identity> = LazyLock::new(|| identity("bob"));
pub(crate) static CAROL: LazyLock<Identity> = LazyLock::new(|| identity("carol"));

fn identity(name: &str) -> Identity {
    let read = |ending: &str| std::fs::read(format!("{KEYS}/{name}.{ending}")).unwrap();
    Identity::from_pem(&read("crt"), &read("key")).unwrap()
}

pub(crate) static HEADING: LazyLock<Heading> = LazyLock::new(|| Heading {
    from: As2Name::new("alice").unwrap(),
    to: As2Name::new("bob").unwrap(),
    message_id: MessageId::parse("<Order-1@alice>").unwrap(),
    subject: None,
    receipt: Some(ReceiptRequest::new(true, None)),
});

/// Bytes that do not compress.
pub(crate) fn noise(length: usize) -> Vec<u8> {
    let next = |state: &u64| Some(state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1));
    std::iter::successors(Some(1), next).map(|state| (state >> 56) as u8).take(length).collect()
}

pub(crate) fn sealing(is_signed: bool, is_encrypted: bool, compression: Option<Compression>) -> Sealing<'static> {
    Sealing {
        heading: &HEADING,
        file_name: "order 1.edi",
        content_type: "application/octet-stream",
        signing: is_signed.then(|| Signing::new(ALICE.clone())),
        encryption: is_encrypted.then(|| Encryption::new(BOB.certificate().clone())),
        compression,
        is_base64: false,
        mic_rule: MicRule::Standard,
        now_ms: NOW_MS,
    }
}

/// All ten arrangements of the layers.
pub(crate) fn combinations() -> Vec<Sealing<'static>> {
    let before = Some(Compression::BeforeSigning);
    let after = Some(Compression::AfterSigning);
    let inner = [(false, None), (false, before), (true, None), (true, before), (true, after)];
    let both =
        |(is_signed, compression)| [false, true].map(|is_encrypted| sealing(is_signed, is_encrypted, compression));
    inner.into_iter().flat_map(both).collect()
}

pub(crate) fn with_cipher(mut sealing: Sealing<'_>, cipher: Cipher) -> Sealing<'_> {
    sealing.encryption.as_mut().unwrap().cipher = cipher;
    sealing
}

pub(crate) fn seal(sealing: &Sealing<'_>, file: &[u8]) -> (Document, Mic) {
    let mut sealer = Sealer::new(sealing).unwrap();
    let mut body = Vec::new();
    file.chunks(50_001).for_each(|piece| sealer.push(piece, &mut body).unwrap());
    let sealed = sealer.finish(&mut body).unwrap();
    (Document { headers: sealed.headers, body }, sealed.mic)
}

pub(crate) fn keys() -> Keys {
    Keys { ours: vec![BOB.clone()], partner: vec![ALICE.certificate().clone()] }
}

pub(crate) fn lenient() -> Policy {
    Policy { must_be_signed: false, must_be_encrypted: false, ..Policy::default() }
}

pub(crate) type Opened = Result<(Vec<u8>, Verdict), Failure>;

pub(crate) fn open_with(message: &Document, keys: Keys, policy: Policy, piece_bytes: usize) -> Opened {
    let mut opener = Opener::new(&message.headers, keys, policy);
    let mut file = Vec::new();
    for mut piece in message.body.chunks(piece_bytes) {
        while !piece.is_empty() {
            let mut batch = Vec::new();
            piece = &piece[opener.push(piece, &mut batch)..];
            file.append(&mut batch);
        }
    }
    opener.finish(&mut file).map(|verdict| (file, verdict))
}

pub(crate) fn open(message: &Document) -> Opened {
    open_with(message, keys(), lenient(), 70_001)
}

pub(crate) fn document(bytes: impl AsRef<[u8]>) -> Document {
    Document::from_bytes(bytes.as_ref()).unwrap()
}

/// Replaces a header; an empty value removes it.
pub(crate) fn with_header(message: &Document, name: &str, value: &str) -> Document {
    let others = message.headers.iter().filter(|(known, _)| !known.eq_ignore_ascii_case(name));
    Document {
        headers: others.chain((!value.is_empty()).then_some((name, value))).collect(),
        body: message.body.clone(),
    }
}

pub(crate) fn find(bytes: &[u8], wanted: impl AsRef<[u8]>) -> Option<usize> {
    memchr::memmem::find(bytes, wanted.as_ref())
}

pub(crate) fn replaced(bytes: &[u8], old: impl AsRef<[u8]>, new: impl AsRef<[u8]>) -> Vec<u8> {
    let at = find(bytes, &old).unwrap();
    [&bytes[..at], new.as_ref(), &bytes[at + old.as_ref().len()..]].concat()
}

pub(crate) fn base64(bytes: &[u8]) -> String {
    STANDARD.encode(bytes)
}

pub(crate) fn sha256_mic(bytes: &[u8]) -> Mic {
    format!("{}, sha256", base64(ring::digest::digest(&ring::digest::SHA256, bytes).as_ref())).parse().unwrap()
}

/// A signed message that is assembled without the sealer. `signature_part` includes its headers.
pub(crate) fn multipart(entity: &[u8], signature_part: &[u8]) -> Document {
    let head = b"Message-ID: <Order-1@alice>\r\nContent-Type: multipart/signed; micalg=sha256; boundary=edge\r\n\r\n";
    document([head, &b"--edge\r\n"[..], entity, b"\r\n--edge\r\n", signature_part, b"\r\n--edge--\r\n"].concat())
}

pub(crate) fn signature_part(signature: &[u8]) -> Vec<u8> {
    let head = "Content-Type: application/pkcs7-signature\r\nContent-Transfer-Encoding: base64";
    format!("{head}\r\n\r\n{}", base64(signature)).into_bytes()
}

pub(crate) fn signed_by(identity: &Identity, entity: &[u8]) -> Document {
    multipart(entity, &signature_part(&Signing::new(identity.clone()).detached(entity, NOW_MS).unwrap()))
}

/// A file with the MIME headers that the sealer gives it.
pub(crate) fn entity(file: &[u8]) -> Vec<u8> {
    let head = "Content-Type: application/octet-stream\r\nContent-Transfer-Encoding: binary\r\n\
                Content-Disposition: attachment; filename=\"order 1.edi\"\r\n\r\n";
    [head.as_bytes(), file].concat()
}

pub(crate) fn container(body: Vec<u8>) -> Document {
    Document { headers: Headers::from_iter([("Content-Type", "application/pkcs7-mime")]), body }
}

/// Bob's receipt for a message.
pub(crate) fn receipt_for(heading: &Heading, result: Result<&Mic, Problem>) -> Document {
    ReceiptDraft { heading, result, identity: Some(&BOB), scheme: SignatureScheme::Pkcs1, now_ms: NOW_MS }
        .build()
        .unwrap()
}

pub(crate) fn read_receipt(receipt: &Document) -> Result<Receipt, Cause> {
    Receipt::read(&receipt.headers, &receipt.body, &[BOB.certificate().clone()])
}

/// An unsigned receipt with these fields.
pub(crate) fn report(fields: &str) -> Document {
    let head = "Content-Type: multipart/report; boundary=r\r\n\r\n--r\r\n\r\nSome\r\ntext\r\n--r";
    document(format!("{head}\r\nContent-Type: Message/Disposition-Notification\r\n\r\n{fields}\r\n--r--\r\n"))
}

pub(crate) const DELIVERED: Outcome = Outcome::Delivered { warning: None };
