//! The length that follows the tag of an element.

use crate::der::INDEFINITE;

/// The bit of the first byte that announces further bytes. The other bits count them.
const LONG_FORM: u8 = 0x80;

/// Consumes a length, which is `Some(None)` if it is indefinite. Returns `None` if the input ends early or the number has over 64 bits.
pub(crate) fn take(input: &mut &[u8]) -> Option<Option<u64>> {
    match *input.split_off_first()? {
        INDEFINITE => Some(None),
        short @ 0..LONG_FORM => Some(Some(short.into())),
        long => {
            let digits = input.split_off(..usize::from(long & !LONG_FORM))?;
            digits.iter().try_fold(0_u64, |sum, digit| Some(sum.checked_mul(256)? + u64::from(*digit))).map(Some)
        }
    }
}

/// Writes the shortest form, which DER prescribes.
pub(crate) fn write(length: usize, output: &mut Vec<u8>) {
    if length < usize::from(LONG_FORM) {
        output.push(length as u8);
    } else {
        let digits = &length.to_be_bytes()[length.leading_zeros() as usize / 8..];
        output.push(LONG_FORM | digits.len() as u8);
        output.extend_from_slice(digits);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lengths_are_written_in_their_shortest_form() {
        let cases: [(usize, &[u8]); 5] =
            [(0, &[0]), (127, &[127]), (128, &[0x81, 128]), (256, &[0x82, 1, 0]), (65_536, &[0x83, 1, 0, 0])];
        for (length, mut bytes) in cases {
            let mut written = Vec::new();
            write(length, &mut written);
            assert_eq!(written, bytes);
            assert_eq!(take(&mut &bytes[..bytes.len() - 1]), None);
            assert_eq!(take(&mut bytes), Some(Some(length as u64)));
            assert!(bytes.is_empty());
        }
    }
}
