//! The converter of the step `convert`. Four bytes select the settings, and the rest is the file.

use std::io::Read;

use flotilla_text::{Charset, Conversion, LineEnding, convert};

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let seeds: [&[u8]; 4] = [
        b"\x00\x01\x01\x00\xEF\xBB\xBFa\r\n\xC3\xA4\n\x1A",
        b"\x01\x00\x00\x00\xFF\xFEa\x00\x3D\xD8\x00\xDE",
        b"\x0A\x00\x02\x03\xC1\x40\x40\xC2\x40\xC3",
        b"\x00\x0A\x03\x08one\r\ntwo",
    ];
    seeds.map(<[u8]>::to_vec).into()
}

pub(super) fn check(input: &[u8]) -> bool {
    let [from, to, layout, length, text @ ..] = input else { return false };
    let charset = |number: u8| Charset::all()[usize::from(number) % Charset::all().len()];
    let conversion = Conversion {
        line_endings: (layout % 4 == 1).then_some(LineEnding::CrLf),
        from_record_length: (layout % 4 == 2).then_some(u32::from(*length)),
        to_record_length: (layout % 4 == 3).then_some(u32::from(*length)),
        trims_padding: layout % 8 == 2,
        ..Conversion::between(charset(*from), charset(*to))
    };
    let run = |conversion: Conversion, (head, tail): (&[u8], &[u8])| {
        let mut output = Vec::new();
        let ended = convert(&conversion, &mut head.chain(tail), &mut output);
        ended.map(|_| output).map_err(|error| error.to_string())
    };
    let whole = run(conversion, text.split_at(0));
    assert_eq!(whole, run(conversion, text.split_at(text.len() / 2)), "the result depends on the chunks");
    match whole {
        Ok(output) => {
            let is_whole =
                conversion.to_record_length.is_none_or(|length| output.len().is_multiple_of(length as usize));
            assert!(is_whole, "a record is incomplete");
            true
        }
        Err(error) => {
            super::assert_one_line(&error);
            false
        }
    }
}
