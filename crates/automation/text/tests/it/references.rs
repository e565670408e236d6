//! Compares every character set with two independent programs: `iconv` of the GNU C library, and `uconv` of ICU, which has IBM's tables.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::process::{Command, Stdio};

use flotilla_text::{Charset, Conversion};

use self::Reference::{Glibc, Icu};
use crate::japanese::SHIFTED;
use crate::{between, converted};

const EURO_PAIRS: [(&str, &str); 10] = [
    ("IBM037", "IBM1140"),
    ("IBM273", "IBM1141"),
    ("IBM277", "IBM1142"),
    ("IBM278", "IBM1143"),
    ("IBM280", "IBM1144"),
    ("IBM284", "IBM1145"),
    ("IBM285", "IBM1146"),
    ("IBM297", "IBM1147"),
    ("IBM500", "IBM1148"),
    ("IBM871", "IBM1149"),
];

type TableEntry = (u8, char);

/// The pairs of a byte and a character that a program has and Flotilla does not. `docs/reference/text-conversion.md` lists them for users.
const EXCEPTIONS: &[(Reference, &str, &[TableEntry])] = &[
    // In these three sets glibc contradicts its own form of the set with the euro sign.
    (Glibc, "IBM278", &[(0x71, 'É'), (0xE0, '\\')]),
    (Glibc, "IBM871", &[(0x4A, 'þ'), (0xC0, 'Þ')]),
    (Glibc, "IBM285", &[(0xA1, OVERLINE)]),
    // IBM exchanges three control codes of its PC sets. Files from DOS end with Ctrl-Z as 0x1A, which must stay recognisable.
    (Icu, "IBM437", &[(0x1A, '\x1C'), (0x1C, '\x7F'), (0x7F, '\x1A')]),
    (Icu, "IBM850", &[(0x1A, '\x1C'), (0x1C, '\x7F'), (0x7F, '\x1A')]),
    (Icu, "IBM852", &[(0x1A, '\x1C'), (0x1C, '\x7F'), (0x7F, '\x1A')]),
    (Icu, "IBM866", &[(0x1A, '\x1C'), (0x1C, '\x7F'), (0x7F, '\x1A')]),
    // The Greek mu could not be converted to any other single-byte set, whereas the micro sign can.
    (Icu, "IBM437", &[(0xE6, '\u{3BC}')]),
    // These bytes have no character, and are the only sign that a file is in another set.
    (Icu, "Windows-1252", &[(0x81, '\u{81}'), (0x8D, '\u{8D}'), (0x8F, '\u{8F}'), (0x90, '\u{90}'), (0x9D, '\u{9D}')]),
    (Icu, "Windows-1250", &[(0x81, '\u{81}'), (0x83, '\u{83}'), (0x88, '\u{88}'), (0x90, '\u{90}'), (0x98, '\u{98}')]),
    (Icu, "Windows-1251", &[(0x98, '\u{98}')]),
    // The set has the repertoire of ISO-8859-2, which has the dot above and no middle dot.
    (Glibc, "IBM870", &[(0xB0, '·')]),
];

/// The only pair that Flotilla has and a program lacks.
const GAP: (Reference, &str, TableEntry) = (Icu, "IBM852", (0xAA, '¬'));
const JAPANESE: [&str; 2] = ["Windows-31J", "EUC-JP"];

const OVERLINE: char = '\u{203E}';
const MACRON: char = '¯';
/// Follows each byte or character in a program's input, so that a gap in the output can be located.
const SEPARATOR: char = 'A';

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reference {
    Glibc,
    Icu,
}

impl Reference {
    /// Leaves out what cannot be converted.
    pub(crate) fn convert(self, from: &str, to: &str, input: &[u8]) -> Vec<u8> {
        let (program, options): (_, &[&str]) = match self {
            Glibc => ("iconv", &["-c"]),
            Icu => ("uconv", &["-c", "-i", "--no-fallback"]),
        };
        let mut command = Command::new(program);
        command.args(options).args(["-f", from, "-t", to]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let mut stdin = child.stdin.take().unwrap();
        std::thread::scope(|scope| {
            scope.spawn(move || stdin.write_all(input).unwrap());
            child.wait_with_output().unwrap().stdout
        })
    }

    fn separator(self, set: &str) -> u8 {
        self.convert("UTF-8", set, &[SEPARATOR as u8])[0]
    }

    /// The character of each defined byte.
    fn reads(self, set: &str) -> BTreeMap<u8, char> {
        let separator = self.separator(set);
        let bytes = (0..=u8::MAX).filter(|byte| *byte != separator);
        let input: Vec<u8> = bytes.clone().flat_map(|byte| [byte, separator]).collect();
        let output = String::from_utf8(self.convert(set, "UTF-8", &input)).unwrap();
        let pairs = bytes.zip(output.split(SEPARATOR)).filter(|(_, text)| !text.is_empty());
        pairs.map(|(byte, text)| (byte, text.parse().unwrap())).chain([(separator, SEPARATOR)]).collect()
    }

    /// The byte of each character of the Basic Multilingual Plane that the program can write.
    fn writes(self, set: &str) -> BTreeMap<char, u8> {
        let separator = self.separator(set);
        let characters = ('\0'..='\u{FFFD}').filter(|character| *character != SEPARATOR);
        let input: String = characters.clone().flat_map(|character| [character, SEPARATOR]).collect();
        let output = self.convert("UTF-8", set, input.as_bytes());
        let pairs = characters.zip(output.split(|byte| *byte == separator));
        pairs
            .filter_map(|(character, bytes)| Some((character, *bytes.first()?)))
            .chain([(SEPARATOR, separator)])
            .collect()
    }

    fn exceptions(self, set: &str) -> BTreeMap<u8, char> {
        let rows = EXCEPTIONS.iter().filter(|(reference, name, _)| (*reference, *name) == (self, set));
        rows.flat_map(|(_, _, pairs)| pairs.iter().copied()).collect()
    }
}

fn single_byte_sets() -> Vec<String> {
    let is_single_byte = |name: &String| {
        !name.starts_with("UTF") && !SHIFTED.contains(&name.as_str()) && !JAPANESE.contains(&name.as_str())
    };
    let names: Vec<_> = Charset::all().iter().map(Charset::to_string).filter(is_single_byte).collect();
    assert_eq!(names.len(), 39);
    names
}

fn our_reading(set: &str) -> BTreeMap<u8, char> {
    let conversion = Conversion { skips_checks: true, ..between(set, "UTF-8") };
    let read = |byte: u8| String::from_utf8(converted(conversion, &[byte]).ok()?).ok()?.parse().ok();
    (0..=u8::MAX).filter_map(|byte| Some((byte, read(byte)?))).collect()
}

fn our_byte(set: &str, character: char) -> Option<u8> {
    let bytes = converted(between("UTF-8", set), character.to_string().as_bytes()).ok()?;
    assert_eq!(bytes.len(), 1, "{set} {character:?}");
    Some(bytes[0])
}

#[test]
fn every_byte_is_read_as_by_both_programs_apart_from_the_exceptions() {
    for set in single_byte_sets() {
        let ours = our_reading(&set);
        let theirs = [Glibc, Icu].map(|reference| (reference, reference.reads(&set)));
        for byte in 0..=u8::MAX {
            let agrees = |table: &BTreeMap<u8, char>| table.get(&byte) == ours.get(&byte);
            assert!(theirs.iter().any(|(_, table)| agrees(table)), "no program agrees on {byte:#04X} in {set}");
        }
        for (reference, mut table) in theirs {
            let is_gap = |byte: u8| (reference, set.as_str(), (byte, ours[&byte])) == GAP;
            assert!(
                ours.keys().all(|byte| table.contains_key(byte) != is_gap(*byte)),
                "{reference:?} lacks a byte of {set}"
            );
            table.retain(|byte, character| ours.get(byte) != Some(character));
            assert_eq!(table, reference.exceptions(&set), "{set} in {reference:?}");
        }
    }
}

#[test]
fn every_character_is_written_or_refused_as_by_both_programs_apart_from_the_exceptions() {
    let of_both = |set: &str| [Glibc, Icu].map(|reference| (reference, reference.writes(set)));
    let sets: Vec<_> = single_byte_sets().into_iter().map(|set| (of_both(&set), set)).collect();
    let mut characters = BTreeSet::from(['\u{200B}', '\u{FFFD}', '\u{FFFF}', '漢', '😀']);
    characters.extend(sets.iter().flat_map(|(both, _)| both).flat_map(|(_, table)| table.keys()));
    assert!(characters.len() > 256);
    for (theirs, set) in sets {
        let ours: BTreeMap<_, _> = characters.iter().filter_map(|one| Some((*one, our_byte(&set, *one)?))).collect();
        for character in &characters {
            let agrees = |table: &BTreeMap<char, u8>| table.get(character) == ours.get(character);
            assert!(theirs.iter().any(|(_, table)| agrees(table)), "no program agrees on {character:?} in {set}");
        }
        for (reference, table) in theirs {
            let mut expected = ours.clone();
            let exceptions = reference.exceptions(&set);
            // glibc writes the overline in these sets, so files that contain it are converted. ICU refuses it.
            if reference == Icu && (set == "IBM285" || EURO_PAIRS.iter().any(|(_, euro)| *euro == set)) {
                assert_eq!(expected.remove(&OVERLINE), Some(ours[&MACRON]), "{set}");
            }
            // glibc substitutes the Croatian letter for the Icelandic one.
            if (reference, set.as_str()) == (Glibc, "IBM1153") {
                expected.insert('\u{D0}', ours[&'\u{110}']);
            }
            expected.retain(|character, byte| {
                !exceptions.contains_key(byte) && (reference, set.as_str(), (*byte, *character)) != GAP
            });
            expected.extend(exceptions.iter().map(|(byte, character)| (*character, *byte)));
            assert_eq!(table, expected, "{set} in {reference:?}");
        }
    }
}

#[test]
fn a_set_with_the_euro_sign_differs_from_its_older_form_in_one_byte() {
    for (older, euro) in EURO_PAIRS {
        let before = our_reading(older);
        let after = our_reading(euro);
        let pairs = (0..=u8::MAX).map(|byte| (before[&byte], after[&byte]));
        assert_eq!(pairs.filter(|(old, new)| old != new).collect::<Vec<_>>(), [('¤', '€')], "{older} and {euro}");
    }
}

#[test]
fn unicode_is_converted_as_by_both_programs() {
    let text: String = (1..=0x10_FFFF).step_by(251).filter_map(char::from_u32).collect();
    for reference in [Glibc, Icu] {
        for name in ["UTF-16", "UTF-16LE", "UTF-16BE"] {
            let theirs = reference.convert("UTF-8", name, text.as_bytes());
            assert_eq!(converted(between("UTF-8", name), text.as_bytes()).unwrap(), theirs, "{name} in {reference:?}");
            assert_eq!(converted(between(name, "UTF-8"), &theirs).unwrap(), text.as_bytes(), "{name} in {reference:?}");
        }
    }
}

#[test]
fn japanese_is_converted_as_by_both_programs_and_nothing_is_substituted() {
    let text = "注文番号;ﾃｽﾄ;東京都\u{3000}ひらがな・カタカナ\\~\n".as_bytes();
    for name in JAPANESE {
        let ours = converted(between("UTF-8", name), text).unwrap();
        for reference in [Glibc, Icu] {
            assert_eq!(ours, reference.convert("UTF-8", name, text), "{name} in {reference:?}");
        }
        assert_eq!(converted(between(name, "UTF-8"), &ours).unwrap(), text, "{name}");
        for lacking in ["¥", "ä", "😀"] {
            assert!(converted(between("UTF-8", name), lacking.as_bytes()).unwrap_err().contains("does not exist"));
        }
        assert!(converted(between(name, "UTF-8"), &ours[..1]).unwrap_err().contains("ends inside a character"));
    }
}
