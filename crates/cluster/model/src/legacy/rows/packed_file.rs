//! The text that is stored as the target of a download or a received file: `TRANSFER LENGTH SHA256`, followed by
//! `GRANT POSITION START MAKER` for a link, or else by `START` unless that is 0.

use std::fmt::Write;

use crate::ids::{GrantId, Sha256, TransferId};
use crate::tracking::{ActivityFile, DownloadedFile, LinkDownload};

const HEX_DIGITS: &[u8; 16] = b"0123456789abcdef";
const SHA256_DIGITS: usize = 64;
const OF_STAFF: &str = "staff";
const OF_PARTNER: &str = "partner";

fn maker(link: LinkDownload) -> &'static str {
    if link.is_made_by_staff { OF_STAFF } else { OF_PARTNER }
}

pub(super) fn pack(file: &ActivityFile) -> String {
    let ActivityFile { contents: DownloadedFile { transfer, length, sha256 }, start, link } = *file;
    let mut text = String::with_capacity(packed_bytes(file));
    // Writing to a string cannot fail.
    let _ = write!(text, "{} {length} ", transfer.0);
    for byte in sha256.0 {
        text.push(HEX_DIGITS[usize::from(byte >> 4)].into());
        text.push(HEX_DIGITS[usize::from(byte & 15)].into());
    }
    let _ = match link {
        Some(link) => write!(text, " {} {} {start} {}", link.grant.0, link.position, maker(link)),
        None if start > 0 => write!(text, " {start}"),
        None => Ok(()),
    };
    text
}

/// The length of the text. It counts towards a row's share of the log, on which all releases must agree.
pub(crate) fn packed_bytes(file: &ActivityFile) -> usize {
    let with_blank = |number: u64| number.checked_ilog10().unwrap_or(0) as usize + 2;
    let ending = match file.link {
        Some(link) => {
            with_blank(link.grant.0) + with_blank(link.position as u64) + with_blank(file.start) + 1 + maker(link).len()
        }
        None if file.start > 0 => with_blank(file.start),
        None => 0,
    };
    with_blank(file.contents.transfer.0) + with_blank(file.contents.length) + SHA256_DIGITS + ending
}

/// `None` unless [`pack`] gives the same text back.
pub(super) fn unpack(text: &str) -> Option<ActivityFile> {
    let mut words = text.split(' ');
    let transfer = TransferId(words.next()?.parse().ok()?);
    let length = words.next()?.parse().ok()?;
    let sha256 = lowercase_sha256(words.next()?)?;
    let mut file = ActivityFile { contents: DownloadedFile { transfer, length, sha256 }, start: 0, link: None };
    match [words.next(), words.next(), words.next(), words.next()] {
        [None, ..] => {}
        [Some(start), None, ..] => file.start = start.parse().ok()?,
        [Some(grant), Some(position), Some(start), Some(maker @ (OF_STAFF | OF_PARTNER))] => {
            let grant = GrantId(grant.parse().ok()?);
            file.start = start.parse().ok()?;
            file.link =
                Some(LinkDownload { grant, position: position.parse().ok()?, is_made_by_staff: maker == OF_STAFF });
        }
        _ => return None,
    }
    // Any other spelling of these values is longer.
    (packed_bytes(&file) == text.len()).then_some(file)
}

/// A search of the history reads many rows, so this looks the digits up.
fn lowercase_sha256(word: &str) -> Option<Sha256> {
    static VALUES: [u8; 256] = {
        let mut values = [u8::MAX; 256];
        let mut value = 0_u8;
        while value < 16 {
            values[HEX_DIGITS[value as usize] as usize] = value;
            value += 1;
        }
        values
    };
    let digits: [u8; SHA256_DIGITS] = word.as_bytes().try_into().ok()?;
    let values = digits.map(|digit| VALUES[usize::from(digit)]);
    (!values.contains(&u8::MAX)).then(|| Sha256(std::array::from_fn(|at| (values[2 * at] << 4) | values[2 * at + 1])))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_text_that_keeps_its_bytes_is_unpacked() {
        let sha256 = Sha256([0xa7; 32]);
        for (ending, start) in [("", 0), (" 10", 10), (" 99 0 0 staff", 0), (" 100 2 9 partner", 9)] {
            let text = format!("0 1000 {sha256}{ending}");
            let file = unpack(&text).unwrap();
            assert_eq!(file.contents, DownloadedFile { transfer: TransferId(0), length: 1000, sha256 });
            assert_eq!(file.start, start);
            assert_eq!(pack(&file), text);
            assert_eq!(unpack(&text.to_uppercase()), None);
        }
        for ending in ["0", " ", " 0", " 01", " +1", " 1 2", " 1 2 3 other", " 1 2 3 staff 4"] {
            assert_eq!(unpack(&format!("0 1000 {sha256}{ending}")), None, "{ending}");
        }
    }
}
