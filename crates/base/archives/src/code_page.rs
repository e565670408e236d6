//! Decodes non-UTF-8 names in zip archives. Windows writes them in the system's code page, which the archive does not record.

use encoding_rs::{BIG5, EUC_KR, Encoding, GBK, SHIFT_JIS};
use yore::code_pages::{CP437, CP737, CP850, CP852, CP857, CP862, CP866, CP874, CP1250, CP1251, CP1252};

use crate::ArchiveError;

/// Returns `None` for an unknown code page, or for bytes that the code page does not define.
fn decode(code_page: u32, bytes: &[u8]) -> Option<String> {
    let single = |page: &dyn yore::CodePage| page.decode(bytes).ok();
    let double = |encoding: &'static Encoding| encoding.decode_without_bom_handling_and_without_replacement(bytes);
    let text = match code_page {
        437 => single(&CP437),
        737 => single(&CP737),
        850 => single(&CP850),
        852 => single(&CP852),
        857 => single(&CP857),
        862 => single(&CP862),
        866 => single(&CP866),
        874 => single(&CP874),
        932 => double(SHIFT_JIS),
        936 => double(GBK),
        949 => double(EUC_KR),
        950 => double(BIG5),
        1250 => single(&CP1250),
        1251 => single(&CP1251),
        1252 => single(&CP1252),
        _ => None,
    };
    text.map(Into::into)
}

/// A name that is valid UTF-8 is read as UTF-8, because macOS and many libraries do not set the UTF-8 flag.
pub(crate) fn decode_name(name: &[u8], code_page: u32) -> Result<String, ArchiveError> {
    let text = str::from_utf8(name).ok().map(str::to_owned).or_else(|| decode(code_page, name));
    text.ok_or_else(|| {
        ArchiveError::WrongCodePage(String::from_utf8_lossy(name).chars().take(200).collect(), code_page)
    })
}
