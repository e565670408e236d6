//! Names, line endings, records, marks and errors.

use flotilla_text::{Charset, Conversion, LineEnding, TextRemark, convert};

use crate::{between, converted};

fn lines(from: &str, to: &str, ending: LineEnding) -> Conversion {
    Conversion { line_endings: Some(ending), ..between(from, to) }
}

fn from_records(from: &str, length: u32, trims_padding: bool) -> Conversion {
    Conversion { from_record_length: Some(length), trims_padding, ..between(from, "utf8") }
}

fn to_records(to: &str, length: u32) -> Conversion {
    Conversion { to_record_length: Some(length), ..between("utf8", to) }
}

#[track_caller]
pub(crate) fn gives(conversion: Conversion, mut input: &[u8], expected: &[u8], remarks: &[TextRemark]) {
    let mut output = Vec::new();
    let found = convert(&conversion, &mut input, &mut output).unwrap();
    assert_eq!(output, expected);
    assert_eq!(Vec::from_iter(found), remarks);
}

#[track_caller]
fn fails(conversion: Conversion, input: &[u8], start: &str) {
    let error = converted(conversion, input).unwrap_err();
    assert!(error.starts_with(start), "{error}");
}

#[test]
fn the_usual_spellings_are_accepted() {
    for (name, spellings) in [
        ("IBM037", "037,37,cp037,IBM-037,ebcdic-037,CCSID 37,EBCDIC-CP037"),
        ("IBM1140", "IBM01140,cp1140"),
        ("Windows-1252", "cp1252,windows1252,WIN-1252,1252"),
        ("ISO-8859-1", "latin1,Latin-1,iso8859_1,8859-1"),
        ("ISO-8859-15", "latin9,ISO_8859-15"),
        ("US-ASCII", "ascii"),
        ("UTF-16LE", "utf16le,UTF-16-LE"),
        ("IBM850", "cp850,dos-850"),
        ("Windows-31J", "Shift_JIS,SJIS,cp932"),
        ("ISO-8859-2", "latin2,8859-2"),
    ] {
        for spelling in spellings.split(',') {
            assert_eq!(spelling.parse::<Charset>().unwrap().to_string(), name);
        }
    }
    for unknown in ["", "ebcdic", "ebcdic-850", "ansi", "cp1254", "utf-32"] {
        assert!(unknown.parse::<Charset>().unwrap_err().to_string().contains("use one of UTF-8, "), "{unknown}");
    }
}

#[test]
fn each_line_ending_is_replaced_and_none_is_added() {
    let mixed = "a\nb\r\nc\rd\u{85}e\r\u{85}\n\rf".as_bytes();
    let remark = [TextRemark::MixedLineEndings];
    gives(lines("utf8", "utf8", LineEnding::Lf), mixed, b"a\nb\nc\nd\ne\n\n\nf", &remark);
    gives(between("utf8", "utf8"), mixed, mixed, &[]);
    gives(lines("utf8", "utf8", LineEnding::CrLf), b"a\r\n\r\n", b"a\r\n\r\n", &[]);
    gives(lines("utf8", "utf16be", LineEnding::Cr), b"a\n", b"\0a\0\r", &[]);
}

#[test]
fn ebcdic_nl_and_lf_stay_distinct_unless_line_endings_are_set() {
    gives(between("1047", "utf8"), b"\xC1\x15\xC2\x25", "A\u{85}B\n".as_bytes(), &[TextRemark::NlKept]);
    gives(between("utf8", "1047"), b"A\n", b"\xC1\x25", &[TextRemark::LfKept]);
    gives(lines("1047", "cp1252", LineEnding::CrLf), b"\xC1\x15", b"A\r\n", &[]);
    gives(lines("utf8", "1047", LineEnding::Nl), b"A\r\n", b"\xC1\x15", &[]);
    fails(between("1047", "cp1252"), b"\xC1\x15", "line 1, column 2, byte offset 1: the line ending NL");
}

#[test]
fn records_become_lines_and_lines_become_records() {
    let records = b"\xC1\x40\xC2\x40\x40\x40\x40\x40\x40\xC3\xC3\xC3";
    gives(from_records("037", 4, false), records, b"A B \n    \n CCC\n", &[]);
    gives(from_records("037", 4, true), records, b"A B\n\n CCC\n", &[]);
    gives(to_records("037", 4), b"A B\r\n\r\n CCC\r\n", records, &[]);
    gives(to_records("037", 4), b"A B\n\n CCC", records, &[]);
    gives(to_records("utf16le", 4), b"a", b"a\0 \0", &[]);
    gives(to_records("utf8", 3), "ä\n".as_bytes(), "ä ".as_bytes(), &[]);
    gives(Conversion { to_record_length: Some(2), ..from_records("utf8", 3, true) }, b"a     bc ", b"a   bc", &[]);
}

#[test]
fn records_that_do_not_fit_fail() {
    fails(to_records("037", 2), b"ab\nab \n", "line 2, column 3, byte offset 5: ' ' (U+0020) does not fit");
    fails(to_records("utf8", 2), "aä".as_bytes(), "line 1, column 2, byte offset 1: 'ä' (U+00E4) does not fit");
    fails(
        from_records("utf8", 3, true),
        b"abcde",
        "record 2, column 1, byte offset 3: the last record has only 2 of 3",
    );
    for line_break in [0x15, 0x25, 0x0D] {
        let start = "record 2, column 2, byte offset 3: the record contains the line break";
        fails(from_records("037", 2, false), &[0xC1, 0xC1, 0xC1, line_break], start);
    }
    fails(
        from_records("utf8", 2, false),
        "aäb".as_bytes(),
        "record 1, column 2, byte offset 1: the record ends inside",
    );
    let shorter = Conversion { to_record_length: Some(2), ..from_records("utf8", 5, true) };
    fails(shorter, b"a   b", "record 1, column 3, byte offset 2: ' ' (U+0020) does not fit");
}

#[test]
fn a_byte_order_mark_is_written_only_on_request() {
    let marked = |from, to| Conversion { writes_bom: true, ..between(from, to) };
    gives(between("utf8", "037"), b"\xEF\xBB\xBFA", b"\xC1", &[TextRemark::MarkLeftOut]);
    gives(between("utf16", "utf8"), b"\xFE\xFF\0a\xFE\xFF", "a\u{FEFF}".as_bytes(), &[TextRemark::MarkLeftOut]);
    gives(marked("utf16le", "utf8"), b"\xFF\xFEa\0", b"\xEF\xBB\xBFa", &[]);
    gives(marked("utf8", "utf16be"), b"a", b"\xFE\xFF\0a", &[]);
    gives(from_records("utf16", 2, false), b"\xFF\xFEa\0b\0", b"a\nb\n", &[TextRemark::MarkLeftOut]);
    fails(between("utf16", "utf8"), b"a\0", "line 1, column 1, byte offset 0: the file has no byte order mark");
    fails(between("utf16le", "utf8"), b"\xFE\xFF\0a", "line 1, column 1, byte offset 0: the byte order mark shows");
}

#[test]
fn an_empty_file_stays_empty() {
    for conversion in [between("utf16", "utf16"), to_records("037", 80), from_records("037", 80, true)] {
        gives(conversion, b"", b"", &[]);
    }
}

#[test]
fn only_a_final_ctrl_z_is_left_out_and_only_when_lines_are_rewritten() {
    gives(to_records("utf8", 2), b"a\r\n\x1A", b"a ", &[TextRemark::CtrlZLeftOut]);
    gives(lines("cp850", "utf8", LineEnding::Lf), b"\x1Aa\x1A\r\n", b"\x1Aa\x1A\n", &[]);
    gives(to_records("utf8", 2), b"a\r\n\x1A\x1A\x1A", b"a ", &[TextRemark::CtrlZLeftOut]);
    gives(to_records("utf8", 3), b"\x1A\x1Aa", b"\x1A\x1Aa", &[]);
    fails(to_records("utf8", 2), b"a\x1A\x1Ab", "line 1, column 3, byte offset 2:");
    gives(between("cp850", "037"), b"\x1A", b"\x3F", &[]);
    gives(lines("037", "utf8", LineEnding::Lf), b"\x3F", b"\x1A", &[]);
}

#[test]
fn an_error_names_the_position_and_the_character() {
    let euro = "line 3, column 3, byte offset 7: '€' (U+20AC) does not exist in IBM037";
    fails(between("utf8", "037"), "a\r\n\näb€".as_bytes(), euro);
    fails(
        between("utf8", "utf8"),
        b"a\nb\xE4c",
        "line 2, column 2, byte offset 3: 0xE4 0x63 is not a character in UTF-8",
    );
    fails(between("utf8", "utf8"), b"\xC0\x80", "line 1, column 1, byte offset 0: 0xC0 is not");
    fails(between("utf8", "utf8"), b"a\xE2\x82", "line 1, column 2, byte offset 1: the file ends inside a character");
    fails(between("cp1252", "utf8"), b"a\x81", "line 1, column 2, byte offset 1: 0x81 is not");
    fails(between("utf16be", "utf8"), b"\0a\xDC\0", "line 1, column 2, byte offset 2: 0xDC 0x00 is not");
    fails(between("utf16be", "utf8"), b"\xD8\0\0a", "line 1, column 1, byte offset 0: 0xD8 0x00 0x00 0x61 is not");
}

#[test]
fn first_bytes_that_contradict_the_character_set_fail() {
    let cases: [(&str, &[u8], &str); 18] = [
        ("cp1252", b"\xEF\xBB\xBFM\xC3\xBC", "has the byte order mark of UTF-8"),
        ("utf16le", b"\xEF\xBB\xBFa", "has the byte order mark of UTF-8"),
        ("latin1", b"\xFF\xFEa\0", "has the byte order mark of UTF-16"),
        ("037", b"\xFE\xFF\0a", "has the byte order mark of UTF-16"),
        ("utf16", b"\xFF\xFE\0\0a\0\0\0", "has the byte order mark of UTF-32"),
        ("utf16be", b"\0\0\xFE\xFF\0\0\0a", "has the byte order mark of UTF-32"),
        ("latin1", b"PK\x03\x04\x14", "is compressed"),
        ("latin1", b"PK\x05\x06\0", "is compressed"),
        ("037", b"\x1F\x8B\x08\0", "is compressed"),
        ("037", b"\x28\xB5\x2F\xFD\x04", "is compressed"),
        ("cp850", b"BZh91AY&SY", "is compressed"),
        ("latin1", b"%PDF-1.7\n", "has the format PDF"),
        ("latin1", b"\xD0\xCF\x11\xE0\xA1", "has the format Microsoft Office"),
        ("cp1252", b"\x89PNG\r\n", "has the format PNG"),
        ("latin1", b"\xFF\xD8\xFF\xE0", "has the format JPEG"),
        ("latin1", b"7z\xBC\xAF\x27", "has the format 7z"),
        ("latin1", b"\xFD7zXZ\0", "has the format xz"),
        ("latin1", b"Rar!\x1A\x07\0", "has the format RAR"),
    ];
    for (from, input, problem) in cases {
        fails(between(from, "utf8"), input, &format!("line 1, column 1, byte offset 0: the file {problem}"));
    }
    gives(between("latin1", "utf8"), b"a\xFF\xFE", "aÿþ".as_bytes(), &[]);
    gives(between("latin1", "utf8"), b"BZh9 %PDF-", b"BZh9 %PDF-", &[]);
}

#[test]
fn nul_fails_where_line_endings_would_be_rewritten_and_is_named_elsewhere() {
    fails(
        lines("utf8", "utf8", LineEnding::Lf),
        b"a\0\r\0\n\0",
        "line 1, column 2, byte offset 1: the line contains NUL",
    );
    gives(between("latin1", "utf8"), b"a\0", b"a\0", &[TextRemark::NulKept]);
    gives(lines("037", "utf8", LineEnding::Lf), b"\xC1\0\x15", b"A\0\n", &[TextRemark::NulKept]);
    gives(from_records("037", 2, true), b"\xC1\0", b"A\0\n", &[TextRemark::NulKept]);
}

#[test]
fn an_ellipsis_that_is_read_as_latin_1_does_not_split_its_line() {
    let conversion = lines("latin1", "latin1", LineEnding::CrLf);
    fails(conversion, b"ab\x85 c\n", "line 1, column 3, byte offset 2: 0x85 would end a line");
    fails(conversion, b"a\r\n\xC3\x85ke", "line 2, column 2, byte offset 4: 0x85 would end a line");
    fails(conversion, b"ab\x85 c\r", "line 1, column 3, byte offset 2: 0x85 would end a line");
    fails(conversion, b"ab\x85 c", "line 1, column 3, byte offset 2: 0x85 would end a line");
    gives(conversion, b"a\r\x85", b"a\r\n", &[]);
    gives(conversion, b"a\x85b\x85", b"a\r\nb\r\n", &[]);
    gives(between("latin1", "latin1"), b"a\x85\n", b"a\x85\n", &[]);
}
