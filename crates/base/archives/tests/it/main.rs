//! Interoperability tests with the real zip, unzip, gzip and zstd, in both directions.
#![cfg(test)]

use std::{
    fs,
    io::{self, Cursor, Read, Seek, SeekFrom},
    process::Command,
};

use flotilla_archives::{ArchiveError::*, *};

const LIMITS: Limits = Limits { files_max: 1000, bytes_max: u64::MAX, ratio_max: u32::MAX };
const FORMATS: [Format; 3] = [Format::Zip, Format::Gzip, Format::Zstd];

macro_rules! assert_error {
    ($result:expr, $pattern:pat) => {{
        let error = $result.err();
        assert!(matches!(error, Some($pattern)), "{error:?}");
    }};
}

mod foreign_archives;

/// Runs `script` in a folder that contains the file "data".
fn shell(script: &str, data: &[u8]) -> Vec<u8> {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("data"), data).unwrap();
    let output =
        Command::new("sh").args(["-ec", script]).env("LC_ALL", "C.UTF-8").current_dir(&folder).output().unwrap();
    assert!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
    output.stdout
}

fn input<'a>(name: &str, length: u64, contents: impl Read + 'a) -> Input<'a> {
    Input { name: name.into(), length, modified_ms: 1_750_000_000_000, contents: Box::new(contents) }
}

fn packed(format: Format, names: &[&str], data: &[u8]) -> Result<Vec<u8>, ArchiveError> {
    let mut output = Vec::new();
    compress(format, &mut names.iter().map(|name| input(name, data.len() as u64, data)), &mut output).map(|()| output)
}

type Files = Vec<(String, Vec<u8>)>;

/// Returns the files, and a description of what was left out.
fn read(archive: &[u8], limits: Limits, code_page: u32) -> Result<(Files, String), ArchiveError> {
    let mut files = Vec::new();
    let left_out = decompress("in/data.GZ", &mut Cursor::new(archive), &limits, code_page, &mut |path, contents| {
        let mut bytes = Vec::new();
        contents.read_to_end(&mut bytes).map_err(|_| io::Error::other("generic"))?;
        files.push((path.to_owned(), bytes));
        Ok(())
    })?;
    Ok((files, left_out.join(", ")))
}

fn unpacked(archive: &[u8], limits: Limits) -> Result<Files, ArchiveError> {
    read(archive, limits, 437).map(|(files, _)| files)
}

fn positions(bytes: &[u8], text: &[u8]) -> Vec<usize> {
    (0..bytes.len()).filter(|at| bytes[*at..].starts_with(text)).collect()
}

#[test]
fn real_programs_read_our_archives() {
    for data in [Vec::new(), shell("seq 50000", b"")] {
        for (format, script) in FORMATS.into_iter().zip(["unzip -p data", "gzip -d <data", "zstd -d <data"]) {
            assert!(shell(script, &packed(format, &["a"], &data).unwrap()) == data, "{script}");
        }
    }
    let zip = packed(Format::Zip, &["a", "März/b"], b"x").unwrap();
    assert_eq!(shell("TZ=UTC unzip -q data; cat a März/b; stat -c %Y a", &zip), b"xx1750000000\n");
    assert_eq!(unpacked(&packed(Format::Zip, &[], b"").unwrap(), LIMITS).unwrap(), []);
}

#[test]
fn archives_from_real_programs_are_read() {
    let data = shell("seq 50000", b"");
    for (script, name) in [
        ("zip -q - data", "data"),
        ("cat data | zip -q", "-"),
        ("zip -q0 -fz a data; cat a.zip", "data"),
        ("mkdir -p März/empty; mv data März; zip -qr a März; cat a.zip", "März/data"),
        ("head -n9 data | gzip; tail -n+10 data | gzip", "data"),
        ("head -n9 data | zstd -19; tail -n+10 data | zstd", "data"),
        ("pzstd -qc data", "data"),
    ] {
        assert!(unpacked(&shell(script, &data), LIMITS).expect(script) == [(name.into(), data.clone())], "{script}");
    }
}

#[test]
fn invalid_inputs_are_refused() {
    assert_error!(packed(Format::Gzip, &["a", "b"], b""), NotOneInput);
    assert_error!(packed(Format::Zstd, &[], b""), NotOneInput);
    for (format, length) in FORMATS.into_iter().flat_map(|format| [(format, 1), (format, 3)]) {
        assert_error!(
            compress(format, &mut [input("a", length, &b"ab"[..])].into_iter(), &mut io::sink()),
            WrongLength(_)
        );
    }
}

#[test]
fn damage_is_found_even_if_the_contents_are_not_read() {
    for format in FORMATS {
        let mut archive = packed(format, &["a"], &shell("seq 300", b"")).unwrap();
        for length in 4..archive.len() {
            assert_error!(unpacked(&archive[..length], LIMITS), Damaged(_));
        }
        archive[200] ^= 1;
        assert_error!(decompress("a", &mut Cursor::new(archive), &LIMITS, 437, &mut |_, _| Ok(())), Damaged(_));
    }
    for inner in [&[][..], &["a"]] {
        let outer = shell("zip -q0 a data; head -c-30 a.zip", &packed(Format::Zip, inner, b"x").unwrap());
        assert_error!(unpacked(&outer, LIMITS), Damaged(_));
    }
}

#[test]
fn decompression_bombs_are_stopped() {
    for script in ["zip -q - data", "gzip <data", "zstd <data"] {
        let bomb = shell(script, &vec![0; 2 << 20]);
        unpacked(&bomb, Limits { bytes_max: 2 << 20, files_max: 1, ..LIMITS }).unwrap();
        assert_error!(unpacked(&bomb, Limits { bytes_max: (2 << 20) - 1, ..LIMITS }), TooLarge(_));
        assert_error!(unpacked(&bomb, Limits { ratio_max: 100, ..LIMITS }), RatioTooHigh(100));
    }
    let mut zip = packed(Format::Zip, &["a", "b"], b"12").unwrap();
    assert_error!(unpacked(&zip, Limits { files_max: 1, ..LIMITS }), TooManyFiles(1));
    assert_error!(unpacked(&zip, Limits { bytes_max: 3, ..LIMITS }), TooLarge(3));
    let second_offset = positions(&zip, b"PK\x01\x02")[1] + 42;
    zip[second_offset] = 0;
    assert!(unpacked(&zip, LIMITS).unwrap_err().to_string().contains("overlap"));
    let mut zip64 = shell("zip -q -fz a data; cat a.zip", b"x");
    let entries = positions(&zip64, b"PK\x06\x06")[0] + 32;
    zip64[entries + 3] = 1;
    assert_error!(unpacked(&zip64, LIMITS), TooManyFiles(_));
    let folders = shell("seq -f %0250g 4000 | xargs mkdir; zip -qr - .", b"");
    assert_error!(unpacked(&folders, Limits { files_max: 1, ..LIMITS }), TooManyFiles(1));
}

#[test]
fn errors_name_the_unsupported_feature() {
    let made = |script| unpacked(&shell(script, &vec![0; 300_000]), LIMITS);
    assert_error!(made("cat data"), UnknownFormat);
    assert_error!(made("zip -q -P secret - data"), Encrypted);
    let mut lzma = packed(Format::Zip, &["a"], b"x").unwrap();
    let method = positions(&lzma, b"PK\x01\x02")[0] + 10;
    lzma[method] = 14;
    assert_error!(unpacked(&lzma, LIMITS), UnsupportedMethod(_));
    assert_error!(made("ln -s data link; zip -qy a link; cat a.zip"), NotAFile(_));
    assert_error!(made("cat data | zstd --long=27"), WindowTooLarge);
}

#[test]
fn names_are_safe_and_distinct() {
    let with_name = |name: &str| {
        let mut zip = packed(Format::Zip, &["ab", "docs/a", "file", "####"], b"").unwrap();
        for at in positions(&zip, b"####") {
            zip[at..at + 4].copy_from_slice(name.as_bytes());
        }
        unpacked(&zip, LIMITS)
    };
    for name in ["../a", "..\\a", "/abc", "C:\\a", "a\nbc", "a\0bc", "a/.."] {
        assert_error!(with_name(name), UnsafeName(_));
    }
    for name in ["FILE", "./ab", "ab/c", "docs"] {
        assert_error!(with_name(name), DuplicateName(_));
    }
    assert_error!(with_name("file"), Damaged(_));
    assert_eq!(with_name("x\\yz").unwrap()[3].0, "x/yz");
}

struct CountedSeeks(Cursor<Vec<u8>>, u32);

impl Read for CountedSeeks {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer)
    }
}

impl Seek for CountedSeeks {
    fn seek(&mut self, target: SeekFrom) -> io::Result<u64> {
        self.1 += 1;
        self.0.seek(target)
    }
}

#[test]
fn hundreds_of_files_need_few_seeks() {
    let mut archive = CountedSeeks(Cursor::new(shell("split -n500 data; zip -q0 - x*", &vec![0; 5 << 20])), 0);
    decompress("a", &mut archive, &LIMITS, 437, &mut |_, _| Ok(())).unwrap();
    assert!(archive.1 <= 8, "{} seeks", archive.1);
}

#[test]
fn memory_does_not_grow_with_the_contents() {
    // The measurement needs a process in which no other tests run.
    if !std::env::args().any(|argument| argument == "--exact") {
        let alone = ["--exact", "memory_does_not_grow_with_the_contents"];
        return assert!(Command::new(std::env::current_exe().unwrap()).args(alone).status().unwrap().success());
    }
    let [small, large] = [1 << 16, 6 << 20].map(|length| {
        for format in FORMATS {
            // The zstd window takes a few MiB to fill.
            let length = if format == Format::Zstd { (4 << 20) + 8 * length } else { length };
            let mut file = tempfile::tempfile().unwrap();
            compress(format, &mut [input("a", length, io::repeat(0).take(length))].into_iter(), &mut file).unwrap();
            decompress("a", &mut file, &LIMITS, 437, &mut |_, _| Ok(())).unwrap();
        }
        let status = fs::read_to_string("/proc/self/status").unwrap();
        status.split_whitespace().skip_while(|word| *word != "VmHWM:").nth(1).unwrap().parse::<u64>().unwrap()
    });
    assert!(large < small + 2000, "from {small} to {large} KiB");
}

#[test]
fn times_outside_the_zip_range_are_clamped() {
    for (time_ms, expected) in [(0, (1980, 1, 1)), (1_769_846_400_000, (2026, 1, 31)), (u64::MAX, (2107, 12, 31))] {
        let time = flotilla_archives::zip_time(time_ms);
        assert_eq!((time.year(), time.month(), time.day()), expected);
    }
}

#[test]
fn a_failed_zip_archive_prints_nothing() {
    // The library's output bypasses the test harness's capture.
    if std::env::var_os("IS_CHILD").is_none() {
        let alone = ["--exact", "a_failed_zip_archive_prints_nothing"];
        let output = Command::new(std::env::current_exe().unwrap()).args(alone).env("IS_CHILD", "1").output().unwrap();
        return assert_eq!((output.status.success(), String::from_utf8_lossy(&output.stderr).as_ref()), (true, ""));
    }
    let data = shell("head -c 200k /dev/urandom", b"");
    for (room, length) in [(0, data.len()), (100_000, data.len()), (204_800, data.len()), (150_000, 140_000)] {
        let mut inputs = [input("a", length as u64, &data[..])].into_iter();
        assert!(compress(Format::Zip, &mut inputs, &mut &mut vec![0; room][..]).is_err());
    }
}
