//! The Japanese sets of EBCDIC: their tables, compared with `iconv` and `uconv`, and their shifts in lines and records.

use flotilla_text::{Charset, Conversion, LineEnding};

use crate::references::Reference::{Glibc, Icu};
use crate::{between, converted};

pub(crate) const SHIFTED: [&str; 2] = ["IBM930", "IBM939"];

/// The letter A, which follows each code so that a gap in a program's output can be located.
const SEPARATOR: u8 = 0xC1;

/// Each single byte, and each pair of bytes between its shifts.
fn codes() -> Vec<Vec<u8>> {
    let singles = (0..=u8::MAX).filter(|byte| ![0x0E, 0x0F, SEPARATOR].contains(byte)).map(|byte| vec![byte]);
    let pairs = (0x41..=0xFE).flat_map(|first| (0x41..=0xFE).map(move |second| vec![0x0E, first, second, 0x0F]));
    singles.chain(pairs).chain([vec![0x0E, 0x40, 0x40, 0x0F]]).collect()
}

#[test]
fn every_code_is_read_and_written_as_by_both_programs() {
    let codes = codes();
    let input: Vec<u8> = codes.iter().flat_map(|code| code.iter().copied().chain([SEPARATOR])).collect();
    for name in SHIFTED {
        let charset: Charset = name.parse().unwrap();
        let ours: Vec<_> = codes.iter().map(|code| charset.decode(code).unwrap_or_default()).collect();
        for reference in [Glibc, Icu] {
            let theirs = String::from_utf8(reference.convert(name, "UTF-8", &input)).unwrap();
            assert!(theirs.split_terminator('A').eq(&ours), "{name} in {reference:?}");
        }
        let text = ours.concat();
        assert_eq!(text.chars().count(), 225 + 11_635, "{name}");
        let write = |text: &str| {
            converted(Conversion { skips_checks: true, ..between("UTF-8", name) }, text.as_bytes()).unwrap()
        };
        assert!(write(&text) == Icu.convert("UTF-8", name, text.as_bytes()), "{name}");
        // glibc writes these two as bytes that it reads as other characters.
        let text = text.replace(['\\', '~'], "");
        assert!(write(&text) == Glibc.convert("UTF-8", name, text.as_bytes()), "{name}");
    }
}

#[test]
fn text_from_windows_survives_the_way_to_a_mainframe_and_back() {
    let text = "ﾃｽﾄ Tokyo 東京都港区１\u{FF0D}２\u{FF5E}３\u{2015}\u{2225}髙\n";
    let windows = converted(between("UTF-8", "cp932"), text.as_bytes()).unwrap();
    for name in SHIFTED {
        let host = converted(between("cp932", name), &windows).unwrap();
        assert_eq!(host, Glibc.convert("CP932", name, &windows), "{name}");
        assert_eq!(converted(between(name, "cp932"), &host).unwrap(), windows, "{name}");
        for lacking in ["ä", "\u{E}", "😀"] {
            assert!(converted(between("UTF-8", name), lacking.as_bytes()).unwrap_err().contains("does not exist"));
        }
    }
}

#[test]
fn no_line_or_record_ends_in_the_shifted_state() {
    let records = |length| Conversion { to_record_length: Some(length), ..between("UTF-8", "IBM939") };
    let lines = Conversion { line_endings: Some(LineEnding::Nl), ..between("UTF-8", "IBM939") };
    for (conversion, text, expected) in [
        (lines, "東\n京", &b"\x0E\x45\x57\x0F\x15\x0E\x45\x75\x0F"[..]),
        (records(4), "東\n京", &b"\x0E\x45\x57\x0F\x0E\x45\x75\x0F"[..]),
        (records(7), "東京\n", &b"\x0E\x45\x57\x45\x75\x0F\x40"[..]),
        (records(5), "東A", &b"\x0E\x45\x57\x0F\xC1"[..]),
    ] {
        assert_eq!(converted(conversion, text.as_bytes()).unwrap(), expected, "{text}");
    }
    let error = converted(records(5), "東京".as_bytes()).unwrap_err();
    assert!(error.contains("'京' (U+4EAC) does not fit into a record of 5 bytes"), "{error}");
}

#[test]
fn input_that_ends_inside_a_double_byte_text_is_refused() {
    for (length, bytes, expected) in [
        (Some(3), &b"\x0E\x45\x57\x45\x75\x0F"[..], "record 1, column 2, byte offset 3: a double-byte text has no"),
        (Some(2), &b"\x0E\x45\x57\x0F"[..], "the record ends inside a character"),
        (None, &b"\x0E\x45\x57"[..], "has no shift-in"),
        (None, &b"\x0E\x45\x0F"[..], "0x45 0x0F is not a character in IBM930"),
        (None, &b"Name 1\nName 2\n"[..], "seems to be in ASCII or UTF-8"),
    ] {
        let error = converted(Conversion { from_record_length: length, ..between("930", "UTF-8") }, bytes).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
    let like_ascii = [&b"\x0E"[..], &b"\x45\x57\x45\x75".repeat(20)[..], &b"\x0F"[..]].concat();
    assert_eq!(converted(between("930", "UTF-8"), &like_ascii).unwrap(), "東京".repeat(20).as_bytes());
}
