//! Compares every character set with the `iconv` of the GNU C library.

use std::collections::BTreeSet;
use std::io::Write;
use std::process::{Command, Stdio};

use flotilla_text::Charset;

use crate::{between, converted};

/// Leaves out what cannot be converted. The input must fit into a pipe.
fn iconv(from: &str, to: &str, input: &[u8]) -> Vec<u8> {
    let mut command = Command::new("iconv");
    let mut child =
        command.args(["-c", "-f", from, "-t", to]).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(input).unwrap();
    child.wait_with_output().unwrap().stdout
}

fn single_byte_sets() -> Vec<String> {
    let names: Vec<_> = Charset::all().iter().map(Charset::to_string).filter(|name| !name.starts_with("UTF")).collect();
    assert_eq!(names.len(), 27);
    names
}

#[test]
fn every_byte_is_read_as_iconv_reads_it() {
    let bytes: Vec<u8> = (0..=u8::MAX).collect();
    for name in single_byte_sets() {
        let each = bytes.iter().filter_map(|byte| converted(between(&name, "UTF-8"), &[*byte]).ok());
        let text = each.flatten().collect::<Vec<_>>();
        assert_eq!(text, iconv(&name, "UTF-8", &bytes), "{name}");
    }
}

#[test]
fn every_character_is_written_or_refused_as_by_iconv() {
    let bytes: Vec<u8> = (0..=u8::MAX).collect();
    let mut characters = BTreeSet::from(['\u{203E}', '\u{FFFD}', '\u{FFFF}', '漢', '😀']);
    for name in single_byte_sets() {
        characters.extend(String::from_utf8(iconv(&name, "UTF-8", &bytes)).unwrap().chars());
    }
    assert!(characters.len() > 256);
    let text: String = characters.iter().collect();
    for name in single_byte_sets() {
        let each = text.chars().filter_map(|one| converted(between("UTF-8", &name), one.to_string().as_bytes()).ok());
        assert_eq!(each.flatten().collect::<Vec<_>>(), iconv("UTF-8", &name, text.as_bytes()), "{name}");
    }
}

#[test]
fn unicode_is_converted_as_by_iconv() {
    let text: String = (1..=0x10_FFFF).step_by(251).filter_map(char::from_u32).collect();
    for name in ["UTF-16", "UTF-16LE", "UTF-16BE"] {
        let theirs = iconv("UTF-8", name, text.as_bytes());
        assert_eq!(converted(between("UTF-8", name), text.as_bytes()).unwrap(), theirs, "{name}");
        assert_eq!(converted(between(name, "UTF-8"), &theirs).unwrap(), text.as_bytes(), "{name}");
    }
}
