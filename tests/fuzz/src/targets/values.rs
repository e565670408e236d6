//! Files for the step `read`.

use std::io::Read;

use flotilla_values::{FileFormat, Reading, VALUE_BYTES_MAX};

use super::{assert_one_line, texts};

/// The lines of an input: a format, which a character set may follow, the values, and then the file.
pub(super) fn seeds() -> Vec<Vec<u8>> {
    texts(&[
        "xml\na=H/Id,b=sum(N[T=C]/A),c=A/@y,d=count(N)\n<?xml version='1.0' encoding='latin1'?><p:R xmlns:p='u'><H><Id>a&amp;&#66;<![CDATA[c]]></Id></H><!-- x --><N><A y='E'>1.5</A><T>C</T></N><N/></p:R>",
        "xml\na=first(/R/A)|number,b=last(R/B)|or:x\n\u{FEFF}<R><A>-0,001.0</A></R>",
        "csv\na=sum(Sum[Type!=H]),b=1[last],c=count([body])\nsep=;\r\nType;Sum\r\n\"H\";\"a\"\"\nb\"\r\nD;1.5\r\nT;2-\r\n\u{1A}",
        "lines cp1252\na=2-4[first],b=sum(2-4[1=D])|decimals:2\nHäx\r\nD001\n\nD12-",
        "fixed sjis\na=2-4[last],b=count()\nHabcD001\n",
    ])
}

fn reading_of(head: &str, values: &str) -> Option<Reading> {
    let (format, charset) = head.split_once(' ').unwrap_or((head, ""));
    let format = match format {
        "xml" => FileFormat::Xml,
        "csv" => FileFormat::Csv { delimiter: None, has_header: false },
        "lines" => FileFormat::Records { length_bytes: None },
        _ => FileFormat::Records { length_bytes: Some(4) },
    };
    let values: Vec<_> = values.split(',').map(str::to_owned).collect();
    Reading::new(format, charset.parse().ok(), charset == "comma", &values).ok()
}

/// Checks that the result does not depend on the pieces in which the file arrives, and that all values are there, short and on one line.
pub(super) fn check(input: &[u8]) -> bool {
    let mut parts = input.splitn(3, |byte| *byte == b'\n');
    let mut line = || parts.next().and_then(|line| str::from_utf8(line).ok());
    let Some(reading) = line().zip(line()).and_then(|(head, values)| reading_of(head, values)) else { return false };
    let file = parts.next().unwrap_or_default();
    let (front, back) = file.split_at(file.len() / 3);
    let read = |input: &mut dyn Read| reading.read(input).map_err(|error| error.to_string());
    let found = read(&mut &*file);
    assert_eq!(found, read(&mut front.chain(back)));
    let Ok(values) = found else { return false };
    assert_eq!(values.len(), reading.names().count());
    for value in values.values() {
        assert!((1..=VALUE_BYTES_MAX).contains(&value.len()), "{value:?}");
        assert_one_line(value);
    }
    true
}
