//! Files that a conversion would damage although every byte is valid, and files that only look like them.

use flotilla_text::{Conversion, LineEnding, TextRemark, convert};

use crate::cases::gives;
use crate::{between, converted};

const GERMAN: &str = "Müller;Köln;12,50\r\nSchäfer;Zürich;8,00\r\n";

fn encoded(text: &str, set: &str) -> Vec<u8> {
    converted(Conversion { skips_checks: true, ..between("utf8", set) }, text.as_bytes()).unwrap()
}

/// The conversion fails with this reason, and names it in a remark if the user insists.
#[track_caller]
fn is_doubted(conversion: Conversion, mut input: &[u8], reason: &str) {
    let error = converted(conversion, input).unwrap_err();
    assert!(error.contains(reason) && error.ends_with("or set `skips_checks`"), "{error}");
    let remarks = convert(&Conversion { skips_checks: true, ..conversion }, &mut input, &mut Vec::new()).unwrap();
    assert!(remarks.iter().any(|remark| remark.to_string().contains(reason)), "{remarks:?}");
}

#[test]
fn a_file_in_another_set_than_from_fails() {
    let late = format!("{}Köln", "plain text\n".repeat(10_000));
    for (text, actual, from, to, seems) in [
        (GERMAN, "utf8", "cp1252", "utf8", "UTF-8"),
        (late.as_str(), "utf8", "latin1", "utf8", "UTF-8"),
        ("12,50 €", "utf8", "cp850", "utf8", "UTF-8"),
        ("Mu\u{308}ller", "utf8", "cp1252", "utf8", "UTF-8"),
        ("Привет", "utf8", "koi8-r", "utf8", "UTF-8"),
        (GERMAN, "utf16le", "cp1252", "utf8", "UTF-16"),
        ("Привет, мир", "utf16be", "latin1", "utf8", "UTF-16"),
        ("注文番号,東京都港区\r\n商品名称,大阪府北区\r\n", "utf16le", "latin1", "utf8", "UTF-16"),
        ("plain text", "utf16le", "utf8", "utf16le", "UTF-16"),
        (GERMAN, "utf16le", "utf16be", "utf8", "UTF-16LE"),
        ("plain text\r\n", "utf8", "utf16le", "utf8", "ASCII or UTF-8"),
        ("HEADER 20270301 PAY DETAIL 0001", "ascii", "037", "utf8", "ASCII or UTF-8"),
        ("HEADER", "ascii", "273", "utf8", "ASCII or UTF-8"),
        (GERMAN, "latin1", "1141", "utf8", "ASCII or UTF-8"),
        ("Привет, мир", "utf8", "1025", "utf8", "ASCII or UTF-8"),
        ("HEADER 20270301 PAY", "037", "cp1252", "utf8", "EBCDIC"),
        ("00012500", "037", "latin1", "037", "EBCDIC"),
        (GERMAN, "273", "cp850", "utf8", "EBCDIC"),
        ("12,50 €", "cp1252", "latin1", "utf8", "a code page of Windows or DOS"),
        ("Müller;Köln", "cp1252", "cp850", "cp1252", "Windows-1252"),
    ] {
        is_doubted(between(from, to), &encoded(text, actual), &format!("seems to be in {seems}, not"));
    }
}

#[test]
fn binary_data_without_a_signature_fails() {
    let noise: Vec<u8> = (0..200_u32).map(|number| (number.wrapping_mul(2_654_435_761) >> 24) as u8).collect();
    for from in ["cp850", "latin1", "037"] {
        is_doubted(between(from, "utf8"), &noise, "seems to be binary");
    }
    let archive = [&[0; 257][..], b"ustar\0K\xF6ln"].concat();
    is_doubted(between("latin1", "utf8"), &archive, "tar file states lengths");
}

#[test]
fn files_that_are_right_raise_no_alarm() {
    let latin = ["cp1252", "latin1", "cp850", "037", "1141"];
    for (text, sets) in [
        (GERMAN, &latin[..]),
        ("ÄÖÜäöüßéèàçñ", &latin),
        ("NESCAFÉ® Gold", &latin),
        (",,,,,\n,,,,,\n", &latin),
        ("a@b.de;c@d.de", &latin),
        ("0000000000", &latin),
        ("A\0\0\0\0\0\0\0B\0\0\0\0\0\0\0", &latin),
        ("<EOF> ends a file in Köln", &latin),
        ("„Gruß“ – café…", &["cp1252"]),
        ("┌──┐\n│ab│\n└──┘\n", &["cp437", "cp850"]),
        ("PÓŁ ŁÓDŹ", &["cp1250", "latin2", "cp852", "870"]),
        ("ПРИВЕТ", &["cp1251", "koi8-r", "8859-5", "cp866", "1025"]),
        ("東京\u{3000}\u{3000}\u{3000}\u{3000}\u{3000}一\u{3000}\u{3000}", &["sjis", "euc-jp"]),
        ("ありがとうございます", &["sjis", "euc-jp"]),
    ] {
        for set in sets.iter().chain(&["utf16le", "utf16be"]) {
            let back = converted(between(set, "utf8"), &encoded(text, set));
            assert_eq!(back.as_deref(), Ok(text.as_bytes()), "{text} in {set}");
        }
    }
    // The bytes of each character stay, so the set does not matter.
    let only_lines = Conversion { line_endings: Some(LineEnding::Lf), ..between("latin1", "latin1") };
    gives(only_lines, "Köln\r\n".as_bytes(), "Köln\n".as_bytes(), &[]);
}

#[test]
fn a_declaration_names_the_set_of_the_result() {
    let xml = |rest: &str| format!("<?xml version='1.0'{rest}?>\r\n<a>Köln</a>");
    let named = |name: &str| xml(&format!(" encoding='{name}'"));
    let html = |name: &str| {
        format!(
            "<!DOCTYPE html><meta name=a content='charset=b'><META http-equiv=x content=\"text/html; charset={name}\">ö"
        )
    };
    let xhtml = |name: &str| format!("<?xml version=\"1.0\" encoding = \"{name}\"?><html><meta charset={name}>ö");
    for (before, from, to, after) in [
        (named("ISO-8859-1"), "latin1", "utf8", named("UTF-8")),
        (named("ISO-8859-1"), "cp1252", "utf8", named("UTF-8")),
        (named("UTF-16"), "utf16", "utf8", named("UTF-8")),
        (named("utf-8"), "utf8", "utf16", named("UTF-16")),
        (named("utf-8"), "utf8", "utf16be", named("UTF-16BE")),
        (named("ebcdic-cp-us"), "037", "latin1", named("ISO-8859-1")),
        (xml(""), "utf8", "cp1252", named("Windows-1252")),
        (html("iso-8859-1"), "latin1", "utf8", html("UTF-8")),
        (xhtml("UTF-8"), "utf8", "latin9", xhtml("ISO-8859-15")),
        ("@charset \"latin1\"; /* ö */".to_owned(), "latin1", "utf8", "@charset \"UTF-8\"; /* ö */".to_owned()),
    ] {
        let input = plainly(&before, from);
        let mut output = Vec::new();
        let remarks = convert(&between(from, to), &mut input.as_slice(), &mut output).unwrap();
        assert_eq!(output, plainly(&after, to), "{before} to {to}");
        assert!(remarks.contains(&TextRemark::DeclarationRewritten), "{before} to {to}");
    }
    // These declarations are true for the result.
    for (text, from) in [(named("UTF-8"), "cp1252"), (xml(""), "utf16le")] {
        gives(between(from, "utf8"), &plainly(&text, from), text.as_bytes(), &[]);
    }
    let error = converted(between("utf8", "ascii"), b"<?xml version='1.0'?>\xC3\xB6").unwrap_err();
    assert!(error.starts_with("line 1, column 22, byte offset 21"), "{error}");
}

/// Encodes a text without regard to its format, which an inserted first character hides.
fn plainly(text: &str, set: &str) -> Vec<u8> {
    let mut bytes = encoded(&format!("!{text}"), set);
    let prefix = encoded("!", set);
    let mark_bytes = if set == "utf16" { 2 } else { 0 };
    bytes.drain(mark_bytes..prefix.len());
    bytes
}

#[test]
fn a_statement_that_cannot_be_repaired_fails_if_it_would_become_untrue() {
    let signed = "<?xml version='1.0' encoding='UTF-8'?>\n<a><ds:SignatureValue>AA==</ds:SignatureValue></a>\n";
    let two_documents = "<?xml version='1.0' encoding='latin1'?><a>Köln</a>\n".repeat(2);
    let edifact = "UNA:+.? 'UNB+UNOC:3+A+B'NAD+BY+Köln'";
    let x12 = format!("ISA{}*:~BIN*3*ö\n1~", "*00000".repeat(17)[..100].to_owned());
    let hl7 = format!("MSH|^~\\&{}8859/1\rPID|Köln\r", "|".repeat(16));
    for (text, from, to, reason) in [
        ("<?xml version='1.0' encoding='ISO-8859-2'?><a>è</a>", "latin1", "utf8", "XML file names a character set in"),
        ("<?xml version='1.0' encoding='windows-1254'?><a>ð</a>", "latin1", "utf8", "XML file names a character set"),
        ("<!-- c --><a b='1'>Köln</a>\n", "utf8", "cp1252", "has no declaration"),
        ("{\"a\":\"Köln\"}\n{\"a\":1}\n", "utf8", "cp1252", "the file is JSON"),
        ("[1,\"Köln\"]", "utf8", "cp1252", "the file is JSON"),
        ("<?xml version='1.0'?>\u{85}<a/>", "037", "utf8", "XML file would have NL"),
        (two_documents.as_str(), "latin1", "utf8", "XML file names its character set"),
        ("{\\rtf1\\ansi\\ansicpg1252 Köln}", "cp1252", "utf8", "RTF file names its character set"),
        ("BEGIN:VCARD\nN;CHARSET=latin1:Köln\n", "latin1", "utf8", "iCalendar file names its character set"),
        ("BEGIN:VCALENDAR\nVERSION:2.0\nA:Köln\n", "utf8", "latin1", "iCalendar file names its character set"),
        ("Content-Type: multipart/signed\n\nKöln", "latin1", "utf8", "S/MIME file has a signature"),
        ("<html><meta charset=utf-8>Köln", "utf8", "cp850", "HTML file names its character set"),
        ("<html><meta charset=utf-8>Bonn", "utf8", "utf16le", "HTML file names its character set"),
        (signed, "utf8", "latin1", "XML file has a signature"),
        (edifact, "latin1", "utf8", "EDIFACT file names its character set"),
        (edifact, "273", "utf8", "EDIFACT file names its character set"),
        (hl7.as_str(), "latin1", "utf8", "HL7 file names its character set"),
        ("OFXHEADER:100\nCHARSET:1252\n\n<OFX>Köln", "cp1252", "utf8", "OFX file names its character set"),
        ("#FLAGGA 0\n#FORMAT PC8\n#FNAMN Köln\n", "cp437", "utf8", "SIE file names its character set"),
        ("Content-Type: text/plain; charset=latin1\n\nKöln", "latin1", "utf8", "MIME file names its character set"),
        ("Content-Length: 4\n\nKöln", "latin1", "utf8", "MIME file states lengths"),
        (x12.as_str(), "latin1", "utf8", "X12 file states lengths"),
        ("8=FIX.4.2\x019=8\x0158=Köln\x0110=001\x01", "latin1", "utf8", "FIX file has a signature or checksum"),
        ("-----BEGIN PGP SIGNED MESSAGE-----\n\nKöln\n", "latin1", "utf8", "OpenPGP file has a signature"),
        ("s:4:\"Köln\";", "latin1", "utf8", "PHP file states lengths"),
        ("00031nam  2200025   4500\x1EKöln\x1E\x1D", "latin1", "utf8", "MARC file states lengths"),
        ("0133101Köln\r\n0113102ab\r\n", "latin1", "utf8", "length-prefixed file states lengths"),
    ] {
        is_doubted(between(from, to), &plainly(text, from), reason);
    }
    let crlf = Conversion { line_endings: Some(LineEnding::CrLf), ..between("utf8", "utf8") };
    is_doubted(Conversion { writes_bom: true, ..between("utf8", "utf8") }, b"{\"a\":1}", "the file is JSON");
    is_doubted(crlf, signed.as_bytes(), "XML file has a signature");
    is_doubted(between("037", "utf8"), b"\0\x07\0\0\xC1\xC2\xC3\0\x06\0\0\xC1\xC2", "(RDW) file states lengths");

    for (text, from, to) in [
        (signed, "utf8", "utf8"),
        (edifact, "latin1", "cp1252"),
        (edifact, "latin1", "273"),
        (edifact, "utf8", "latin1"),
        ("UNB+UNOC:3+A+B'NAD+BY+Bonn'", "latin1", "utf8"),
        ("[\"Köln\"]", "cp1252", "utf8"),
        ("[\"Bonn\"]", "utf8", "cp1252"),
        ("UNB+UNOL:4+A+B'NAD+BY+Köln'", "latin9", "1141"),
        ("<a>Bonn</a>", "utf8", "cp1252"),
        ("<a>Köln</a>", "cp1252", "utf8"),
        ("0133101Köln\r\n0113102ab\r\n", "latin1", "cp850"),
    ] {
        assert_eq!(converted(between(from, to), &plainly(text, from)), Ok(plainly(text, to)), "{text} to {to}");
    }
}

#[test]
fn columns_that_shift_are_named() {
    let text = "Köln                 1\nBonn                 2\nUlm                  3\n";
    gives(between("latin1", "utf8"), &encoded(text, "latin1"), text.as_bytes(), &[TextRemark::ColumnsShifted]);
    gives(between("latin1", "cp850"), &encoded(text, "latin1"), &encoded(text, "cp850"), &[]);
    let records = Conversion { from_record_length: Some(5), to_record_length: Some(6), ..between("273", "utf8") };
    gives(records, &encoded("Köln1", "273"), "Köln1".as_bytes(), &[TextRemark::ColumnsShifted]);
}
