//! A large file needs no more memory than a small one. `VALUES_MEGABYTES=1024` reads 1 GiB in each format.

use std::io::{self, Read};

use flotilla_values::FileFormat;

use crate::{CSV, LINES, reading};

/// Repeats a piece without keeping the file in memory.
struct Repeated {
    piece: Vec<u8>,
    offset: usize,
}

impl Read for Repeated {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let bytes = (&self.piece[self.offset..]).read(buffer)?;
        self.offset = (self.offset + bytes) % self.piece.len();
        Ok(bytes)
    }
}

fn endless(piece: &str) -> Repeated {
    Repeated { piece: piece.repeat(100).into_bytes(), offset: 0 }
}

fn peak_kibibytes() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    line.trim().trim_end_matches("kB").trim().parse().unwrap()
}

/// Each item has the amount 0.01.
fn read_items(format: FileFormat, values: &str, [start, item, end]: [&str; 3], bytes: u64) {
    let items = bytes / item.len() as u64;
    let mut file = start.as_bytes().chain(endless(item).take(items * item.len() as u64)).chain(end.as_bytes());
    let found: Vec<_> = reading(format, "", values).read(&mut file).unwrap().into_values().collect();
    assert_eq!(found, [items.to_string(), format!("{}.{:02}", items / 100, items % 100)]);
}

#[test]
fn memory_does_not_grow_with_the_file() {
    let megabytes = std::env::var("VALUES_MEGABYTES").map_or(6, |text| text.parse::<u64>().unwrap());
    let text = "x".repeat(140);
    let entry = format!("<Ntry><Amt>0.01</Amt><CdtDbtInd>CRDT</CdtDbtInd><Ustrd>{text}</Ustrd></Ntry>");
    let row = format!("0.01,\"{text}\"\r\n");
    let line = format!("D0001{text}\n");
    let fixed = FileFormat::Records { length_bytes: Some(line.len()) };
    let cases = [
        (FileFormat::Xml, "a=count(Ntry),b=sum(Ntry[CdtDbtInd=CRDT]/Amt)", ["<Stmt>", entry.as_str(), "</Stmt>"]),
        (CSV, "a=count(),b=sum(Amount)", ["Amount,Text\r\n", row.as_str(), ""]),
        (LINES, "a=count(),b=sum(2-5[1=D])|decimals:2", ["", line.as_str(), ""]),
        (fixed, "a=count(),b=sum(2-5[1=D])|decimals:2", ["", line.as_str(), ""]),
    ];
    let peak_after = |bytes| {
        cases.iter().for_each(|(format, values, parts)| read_items(*format, values, *parts, bytes));
        peak_kibibytes()
    };
    let small = peak_after(200_000);
    let large = peak_after(megabytes << 20);
    println!("peak memory: {small} KiB after 200 kB, {large} KiB after {megabytes} MiB in each format");
    assert!(large < small + 1024, "the peak has grown from {small} KiB to {large} KiB");
}

#[test]
fn an_endless_item_fails_at_its_limit() {
    for (format, start, expected) in [
        (FileFormat::Xml, "<a><!--", "one tag or text exceeds 16777216 bytes"),
        (CSV, "a\n\"", "one row exceeds 1048576 bytes"),
        (LINES, "", "one row exceeds 1048576 bytes"),
    ] {
        let values = if format == LINES { "a=1" } else { "a=a" };
        let error = reading(format, "", values).read(&mut start.as_bytes().chain(endless("xyz"))).unwrap_err();
        assert!(error.to_string().ends_with(expected), "{error}");
    }
}
