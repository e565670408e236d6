//! Checks that a GET response is the whole file, rather than part of it or a web page.

use futures::{StreamExt, TryStreamExt, stream};
use reqwest::{Response, StatusCode};

use crate::RemoteFile;
use crate::error::{Result, SiteError, printable};
use crate::http::{complete_length, header};
use crate::protocol::Incoming;
use crate::site::SiteContext;
use crate::throttle::{Pieces, at_least};

pub(super) fn read_download(
    site: &SiteContext,
    response: Response,
    file: &RemoteFile,
    offset: u64,
) -> Result<Incoming> {
    if response.status() == StatusCode::NO_CONTENT && file.length == 0 {
        return Ok(Incoming::new(stream::empty().boxed(), None));
    }
    let suspicion = suspicion(&response, &file.path).filter(|_| !site.config.settings.skip_size);
    // Such a body ends when the connection closes, so only the listed size can show that it is complete.
    let is_open_ended =
        response.content_length().is_none() && !header(&response, "transfer-encoding").contains("chunked");
    let stated = complete_length(&response);
    let mut incoming = site.http.incoming(response, offset)?;
    if let Some(length) = stated.or(is_open_ended.then_some(file.length)) {
        incoming.pieces = at_least(incoming.pieces, length.saturating_sub(offset));
    }
    incoming.announced_end = stated.or(incoming.announced_end);
    if let Some(suspicion) = suspicion {
        // Resuming would join the beginning of the wrong body to the rest of the file.
        let refusal = SiteError::Unexpected(format!(
            "the server sent {suspicion} instead of the {} bytes of {:?}; if it reports wrong sizes, set `skip_size`",
            file.length, file.path
        ));
        incoming.pieces = exactly(incoming.pieces, file.length.saturating_sub(offset), refusal);
    }
    Ok(incoming)
}

/// Guesses what the body is, for use if its size differs from the listed size. Some servers send these headers with real files too.
fn suspicion(response: &Response, path: &str) -> Option<String> {
    let encoding = header(response, "content-encoding");
    if !encoding.is_empty() && !encoding.eq_ignore_ascii_case("identity") {
        return Some(format!("a body in the encoding {}", printable(encoding)));
    }
    let ending = path.rsplit_once('.').unwrap_or_default().1.to_ascii_lowercase();
    let is_page = header(response, "content-type").to_ascii_lowercase().starts_with("text/html");
    (is_page && !ending.contains("htm")).then(|| "a web page".to_owned())
}

fn exactly(pieces: Pieces, bytes: u64, refusal: SiteError) -> Pieces {
    stream::try_unfold((pieces, bytes, refusal), |(mut pieces, left, refusal)| async move {
        match pieces.try_next().await? {
            Some(piece) if piece.len() as u64 <= left => {
                let left = left - piece.len() as u64;
                Ok(Some((piece, (pieces, left, refusal))))
            }
            None if left == 0 => Ok(None),
            _ => Err(refusal),
        }
    })
    .boxed()
}
