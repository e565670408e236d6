//! Fuzzes AS2 messages and receipts. An input is a MIME file: the HTTP headers, an empty line and the body.

use std::sync::LazyLock;

use flotilla_as2::{
    Certificate, Disposition, Document, Failure, Heading, Identity, Keys, Mic, Opener, Policy, Problem, Receipt,
    ReceiptDraft, SignatureScheme, Verdict, is_receipt,
};

use super::{assert_one_line, texts};

/// The file in every signed seed.
const SIGNED_FILE: &[u8] = b"ISA*00*\nGS*PO\r\n";

macro_rules! key {
    ($name:literal) => {
        include_bytes!(concat!("../../../../crates/security/as2/tests/keys/", $name))
    };
}

macro_rules! recorded {
    ($($name:literal),+) => { vec![$(include_bytes!(concat!("../../seeds/as2/", $name)).to_vec()),+] };
}

static KEYS: LazyLock<Keys> = LazyLock::new(|| Keys {
    ours: vec![Identity::from_pem(key!("bob.crt"), key!("bob.key")).expect("the key is valid")],
    partner: vec![Certificate::from_pem(key!("alice.crt")).expect("the certificate is valid")],
});

pub(super) fn messages() -> Vec<Vec<u8>> {
    let mut seeds = recorded!(
        "bouncy-castle-all-layers",
        "bouncy-castle-compressed",
        "bouncy-castle-gcm",
        "bouncy-castle-pss",
        "openssl-attached",
        "pyas2lib-signed"
    );
    seeds.extend(texts(&[
        "Content-Transfer-Encoding: quoted-printable\nContent-Disposition: a; filename*0*=utf-8''%C3%BC; filename*1=b\n\na=3D \r\nb=\n",
        "Content-Transfer-Encoding: base64\nContent-Type: a/b; name=\"=?utf-8?Q?=C3=BC?= =?utf-8?B?YQ==?=\"\n\nYWJj\nZA==",
    ]));
    seeds
}

fn open(message: &Document, piece_bytes: usize) -> Result<(Vec<u8>, Verdict), Failure> {
    let policy =
        Policy { must_be_signed: false, must_be_encrypted: false, payload_max_bytes: 100_000, ..Policy::default() };
    let mut opener = Opener::new(&message.headers, KEYS.clone(), policy);
    let mut file = Vec::new();
    for mut piece in message.body.chunks(piece_bytes) {
        while !piece.is_empty() {
            piece = &piece[opener.push(piece, &mut file)..];
        }
    }
    opener.finish(&mut file).map(|verdict| (file, verdict))
}

pub(super) fn check_message(input: &[u8]) -> bool {
    let Ok(message) = Document::from_bytes(input) else { return false };
    let whole = open(&message, usize::MAX);
    assert_eq!(whole.as_ref().ok(), open(&message, 1 + input.len() % 7).as_ref().ok(), "the pieces change the result");
    match whole {
        Ok((file, verdict)) => {
            assert!(verdict.signature.is_none() || file == SIGNED_FILE, "a changed file has a valid signature");
            assert_eq!(verdict.payload_bytes, file.len() as u64);
            let name = verdict.file_name;
            assert_one_line(&name);
            assert!(!name.contains(['/', '\\']) && !matches!(name.as_str(), "" | "." | "..") && name.len() <= 255);
            true
        }
        Err(failure) => {
            assert_one_line(&failure.cause.to_string());
            false
        }
    }
}

pub(super) fn receipts() -> Vec<Vec<u8>> {
    let mut seeds = recorded!("pyas2lib-receipt");
    seeds.extend(texts(&[
        "Content-Type: multipart/report; boundary=r\n\n--r\n\ntext\n--r\nContent-Type: message/disposition-notification\n\n\
         Original-Message-ID: <a@b>\nDisposition: a/b;\n processed/warning: c\nReceived-Content-MIC: AAAA, sha1\n--r--",
    ]));
    seeds
}

pub(super) fn check_receipt(input: &[u8]) -> bool {
    let Ok(Document { headers, body }) = Document::from_bytes(input) else { return false };
    is_receipt(&headers, &body);
    let read = Receipt::read(&headers, &body, &[KEYS.ours[0].certificate().clone()]);
    let Ok(receipt) = read.inspect_err(|cause| assert_one_line(&cause.to_string())) else { return false };
    assert_one_line(&receipt.text);
    if let Disposition::Warning(text) | Disposition::Error(text) = &receipt.disposition {
        assert_one_line(text);
    }
    if let Some(mic) = receipt.mic.and_then(|text| text.parse::<Mic>().ok()) {
        assert_eq!(mic.to_string().parse(), Ok(mic));
    }
    true
}

pub(super) fn headings() -> Vec<Vec<u8>> {
    texts(&[
        "AS2-From: \"a \\\"b\\\\\"\r\nAS2-To: c\r\nMessage-ID: <d@e>\r\nSubject: f\r\n g\r\n\r\n",
        "as2-from:a\nas2-to:b\nmessage-id:c\nReceipt-Delivery-Option: https://d/\nDisposition-Notification-Options: \
         signed-receipt-protocol=optional,pkcs7-signature; signed-receipt-micalg=required,SHA1,sha-256\n",
    ])
}

/// Checks that the receipt for any accepted heading names the same parties and the same message.
pub(super) fn check_heading(input: &[u8]) -> bool {
    let Ok(heading) = Document::from_bytes(input).and_then(|message| Heading::read(&message.headers)) else {
        return false;
    };
    let result = Err(Problem::UnknownTradingRelationship);
    let draft = ReceiptDraft { heading: &heading, result, identity: None, scheme: SignatureScheme::Pkcs1, now_ms: 0 };
    let written = draft.build().expect("a receipt can be written");
    assert!(written.to_bytes().is_ascii());
    let reply = Heading::read(&written.headers).expect("the receipt has a heading");
    assert_eq!((reply.from, reply.to), (heading.to, heading.from));
    let receipt = Receipt::read(&written.headers, &written.body, &[]).expect("the receipt can be read");
    assert_eq!(receipt.original_message_id, heading.message_id);
    true
}
