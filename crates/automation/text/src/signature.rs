//! Recognises a file whose first bytes contradict `from`. Most character sets accept any byte, so the conversion itself would succeed.

use crate::TextProblem;
use crate::charset::{Charset, Encoding};

pub(crate) const SIGNATURE_BYTES_MAX: usize = 4;

/// `start` is the part of the file that has been read so far.
pub(crate) fn contradiction(start: &[u8], charset: Charset) -> Option<TextProblem> {
    let marked = match start {
        [0xEF, 0xBB, 0xBF] if charset.encoding != Encoding::Utf8 => "UTF-8",
        [0xFF, 0xFE] | [0xFE, 0xFF] if !charset.is_unicode() => "UTF-16",
        [0xFF, 0xFE, 0, 0] => return Some(TextProblem::Utf32),
        // In UTF-16, these bytes can be letters.
        [b'P', b'K', 3, 4] | [0x1F, 0x8B, 8] if !charset.is_utf_16() => return Some(TextProblem::Compressed),
        _ => return None,
    };
    Some(TextProblem::ForeignMark { marked, charset })
}
