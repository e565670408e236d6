//! Archives as Windows, macOS, mainframes and scripts produce them. The results are compared with those of unzip, gzip and bzip2.

use crate::*;

/// Creates "a.zip" with the file "data", and "b.zip" with the file "other".
const ZIPS: &str = "zip -q a data; echo other >other; zip -q b other";

fn made(script: &str) -> Vec<u8> {
    shell(&format!("{ZIPS}; {script}"), &shell("seq 2000", b""))
}

/// An archive with one file whose name consists of these bytes and lacks the UTF-8 flag.
fn named(name: &[u8]) -> Vec<u8> {
    let placeholder = "#".repeat(name.len());
    let mut zip = packed(Format::Zip, &[&placeholder], b"x").unwrap();
    for at in positions(&zip, placeholder.as_bytes()) {
        zip[at..at + name.len()].copy_from_slice(name);
    }
    zip
}

#[test]
fn contents_match_what_the_standard_tools_read() {
    // Status 1 means that unzip warned about a prefix but read everything.
    let gzip = "gzip -d <data";
    let unzip = "unzip -p data || [ $? = 1 ]";
    for (script, program, left_out) in [
        ("gzip -c data; gzip </dev/null; gzip -c other", gzip, ""),
        ("gzip <data; head -c 70000 /dev/zero", gzip, "70000 bytes of padding"),
        ("gzip <data; printf '\\r\\n\\032'", "gzip -d <data || [ $? = 2 ]", "3 bytes of padding"),
        ("bzip2 <data; bzip2 <other", "bzip2 -d <data", ""),
        ("zip -q -s 1m c data other; cat c.zip", unzip, ""),
        ("zip -q -Z bzip2 c data; cat c.zip", unzip, ""),
        ("zip -q -fz c data other; cat c.zip", unzip, ""),
        ("zip -q -fd c data other; cat c.zip", unzip, ""),
        ("zip -q - - <data | cat", unzip, ""),
        ("zip -q0 c a.zip b.zip; cat c.zip", unzip, ""),
        ("echo note | zip -qz a; cat a.zip", unzip, "the comment of the archive"),
        ("cat a.zip; head -c 80 /dev/zero", unzip, "80 bytes of padding"),
        ("cat a.zip; printf '</html>'", unzip, "7 bytes after the archive"),
        ("printf '\\357\\273\\277'; cat a.zip", unzip, "3 bytes before the archive"),
        ("printf '#!/bin/sh\\n'; cat a.zip", unzip, "a program of 10 bytes before the archive"),
        ("zip -q -fz c data; printf MZ; cat c.zip", unzip, "a program of 2 bytes before the archive"),
        ("cat other a.zip >c.zip; zip -qA c.zip; cat c.zip", unzip, "6 bytes before the archive"),
    ] {
        let archive = made(script);
        let (files, named) = read(&archive, LIMITS, 437).expect(script);
        let contents: Vec<_> = files.into_iter().flat_map(|(_, contents)| contents).collect();
        assert!(!contents.is_empty() && contents == shell(program, &archive), "{script}");
        assert_eq!(named, left_out, "{script}");
    }
    let (files, named) = read(&made("cat $(command -v unzipsfx) b.zip"), LIMITS, 437).unwrap();
    assert_eq!((files, &named[..12]), (vec![("other".to_owned(), b"other\n".to_vec())], "a program of"));
    // gzip stops at zeros with a warning, but tapes and record-oriented files have them between members.
    assert_eq!(unpacked(&made("echo a | gzip; head -c 9 /dev/zero; echo b | gzip"), LIMITS).unwrap()[0].1, b"a\nb\n");
}

#[test]
fn decompression_fails_if_input_would_be_lost() {
    let read = |script| unpacked(&made(script), LIMITS);
    for script in ["gzip <data; cat other", "gzip <data; printf '\\0\\0'; cat a.zip", "bzip2 <data; cat other"] {
        assert_error!(read(script), TrailingData);
    }
    for script in [
        "gzip <data; gzip <other | head -c 1",
        "zstd <data; cat other",
        "cat a.zip b.zip",
        "cat b.zip b.zip",
        "cat a.zip; head -c 60 b.zip",
        "cat a.zip; gzip <other",
        "printf MZ; cat a.zip b.zip",
        "cat a.zip b.zip >c.zip; zip -qA c.zip; cat c.zip",
    ] {
        let result = read(script);
        assert!(matches!(result, Err(Damaged(_))), "{script}: {:?}", result.map(|files| files.len()));
    }
    assert_error!(read("tar c data b.zip"), LeadingData(_));
    for part in ["z01", "zip"] {
        let script = format!("head -c 70k /dev/urandom >data; zip -q -s 64k c data; cat c.{part}");
        assert_error!(unpacked(&made(&script), LIMITS), Split);
    }
    // Old programs let the entry count wrap around at 65,536.
    let mut zip = made("zip -q c data other; cat c.zip");
    let end = positions(&zip, b"PK\x05\x06")[0];
    (zip[end + 8], zip[end + 10]) = (1, 1);
    assert_error!(unpacked(&zip, LIMITS), Damaged(_));
    assert_error!(unpacked(&named(b"folder/"), LIMITS), Damaged(_));
}

#[test]
fn macos_metadata_and_empty_folders_are_skipped_and_reported() {
    let script = r"mkdir -p __MACOSX/d d empty/inner; mv data d; printf '\0\5\26\7' | tee __MACOSX/d/._data >d/._data
        echo x | tee d/.DS_Store >d/._real; find __MACOSX d empty | LC_ALL=C sort | zip -q c -@; cat c.zip";
    let (files, left_out) = read(&made(script), LIMITS, 437).unwrap();
    assert_eq!((files.len(), &files[0], files[1].0.as_str()), (2, &("d/._real".into(), b"x\n".into()), "d/data"));
    assert_eq!(left_out, "macOS metadata (__MACOSX/d/._data, d/.DS_Store, d/._data), empty folders (empty/inner/)");
    let many = read(&made("mkdir 1 2 3 4 5; zip -q c 1 2 3 4 5; cat c.zip"), LIMITS, 437).unwrap();
    assert_eq!(many, (Vec::new(), "empty folders (1/, 2/, 3/ and 2 more)".to_owned()));
}

#[test]
fn names_are_read_in_the_senders_code_page() {
    for (bytes, code_page, name) in [
        (&b"M\x84rz\\a.csv"[..], 437, "März/a.csv"),
        ("Ma\u{308}rz.csv".as_bytes(), 866, "Ma\u{308}rz.csv"),
        (b"K\x9bbenhavn", 850, "København"),
        (b"\x9d\xa2d\xab", 852, "Łódź"),
        (b"\xe1\xe7\xa5\xe2.csv", 866, "счет.csv"),
        // The last byte has the same value as a backslash.
        (b"list\x95\x5c", 932, "list表"),
    ] {
        assert_eq!(read(&named(bytes), LIMITS, code_page).unwrap().0, [(name.to_owned(), b"x".to_vec())]);
    }
    assert_error!(read(&named(b"list\x95"), LIMITS, 932), WrongCodePage(..));
}

/// No program in Debian's base system writes Deflate64, but it differs from Deflate only in matches of 258 bytes or more.
#[test]
fn deflate64_is_read() {
    let mut zip = made("cat a.zip");
    let method = positions(&zip, b"PK\x01\x02")[0] + 10;
    (zip[8], zip[method]) = (9, 9);
    assert!(unpacked(&zip, LIMITS).unwrap()[0].1 == shell("unzip -p data", &zip));
    zip[200] ^= 1;
    assert_error!(unpacked(&zip, LIMITS), Damaged(_));
}
