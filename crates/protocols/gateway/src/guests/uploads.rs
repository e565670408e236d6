//! The forms of an invitation that carry a file. No byte of them reaches a disk.

use actix_web::http::header;
use actix_web::web::Payload;
use flotilla_file_space::{Problem, codes};
use multer::{Field, parse_boundary};

use super::Guest;
use crate::context::Context;
use crate::page::fields::{Fields, unreadable};
use crate::page::form::bad;
use crate::request::body::Body;
use crate::request::head::{RequestHead, text};

/// In ASCII armour, a key of this size still fits into an integration.
pub(super) const KEY_BYTES_MAX: usize = 40_000;

/// A form with a token, a text and a file, in this order.
#[derive(Default)]
pub(super) struct Upload {
    pub(super) text: Vec<u8>,
    pub(super) file_name: String,
    pub(super) length: u64,
    /// The beginning of the file.
    pub(super) contents: Vec<u8>,
}

impl Upload {
    /// Fails with `too-large` for a file with more than `bytes_max` bytes.
    pub(super) async fn read(
        context: &Context,
        head: RequestHead<'_>,
        guest: &Guest,
        payload: Payload,
        bytes_max: u64,
    ) -> Result<Self, Problem> {
        let content_type = text(head.headers, header::CONTENT_TYPE.as_str())?.unwrap_or_default();
        let boundary = parse_boundary(content_type).map_err(bad)?;
        let config = &context.config;
        let body = Body::new(payload, context.counters.clone(), config.body_timeout, config.body_progress_bytes);
        let mut fields = Fields::new(body, boundary);
        let mut upload = Self::default();
        for name in ["csrf", "text", "file"] {
            let field = fields.next().await?.filter(|field| field.name() == Some(name));
            let field = field.ok_or_else(|| bad("a field is missing or out of order"))?;
            match name {
                "csrf" => guest.check_token(&drained(field, KEY_BYTES_MAX as u64).await?.0)?,
                "text" => upload.text = drained(field, KEY_BYTES_MAX as u64).await?.0,
                _ => {
                    // Old browsers send the whole path.
                    let file_name = field.file_name().and_then(|path| path.rsplit(['/', '\\']).next());
                    upload.file_name = file_name.unwrap_or_default().to_owned();
                    (upload.contents, upload.length) = drained(field, bytes_max).await?;
                }
            }
        }
        Ok(upload)
    }
}

/// The beginning of a field, and its length.
async fn drained(mut field: Field<'_>, bytes_max: u64) -> Result<(Vec<u8>, u64), Problem> {
    let mut kept = Vec::new();
    let mut length = 0;
    while let Some(piece) = field.chunk().await.map_err(unreadable)? {
        length += piece.len() as u64;
        if length > bytes_max {
            return Err(Problem::new(&codes::TOO_LARGE, format!("a field is larger than {bytes_max} bytes")));
        }
        kept.extend_from_slice(&piece[..piece.len().min(KEY_BYTES_MAX - kept.len())]);
    }
    Ok((kept, length))
}

/// A key file as plain UTF-8. Notepad adds a byte order mark, and PowerShell writes UTF-16. `None` for a binary file.
pub(crate) fn key_text(bytes: &[u8]) -> Option<String> {
    let utf_16 = |rest: &[u8], unit: fn([u8; 2]) -> u16| match rest.as_chunks::<2>() {
        (pairs, []) => char::decode_utf16(pairs.iter().map(|pair| unit(*pair))).collect::<Result<String, _>>().ok(),
        _ => None,
    };
    let text = match bytes {
        [0xff, 0xfe, rest @ ..] => utf_16(rest, u16::from_le_bytes)?,
        [0xfe, 0xff, rest @ ..] => utf_16(rest, u16::from_be_bytes)?,
        // The comment of a key from PuTTY is in a Windows code page.
        _ if bytes.starts_with(b"---- BEGIN SSH2") || bytes.starts_with(b"ssh-") => {
            String::from_utf8_lossy(bytes).into_owned()
        }
        _ => std::str::from_utf8(bytes).ok()?.to_owned(),
    };
    // Mail programs and chats replace spaces by ones that do not break.
    Some(text.replace('\u{feff}', "").replace('\u{a0}', " ").replace("\r\n", "\n").replace('\r', "\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_files_are_read_as_people_save_them() {
        let saved = "\u{feff}ssh-ed25519\u{a0}AAAA jörg\r\n";
        let [little, big] =
            [u16::to_le_bytes, u16::to_be_bytes].map(|bytes| saved.encode_utf16().flat_map(bytes).collect::<Vec<u8>>());
        for file in [saved.as_bytes(), &little, &big] {
            assert_eq!(key_text(file).as_deref(), Some("ssh-ed25519 AAAA jörg\n"));
        }
        assert_eq!(key_text(b"ssh-ed25519 AAAA j\xf6rg").as_deref(), Some("ssh-ed25519 AAAA j\u{fffd}rg"));
        assert_eq!([key_text(b"\x99\x01\x0d"), key_text(&little[..5])], [None, None]);
    }
}
