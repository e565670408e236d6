//! Checks that a GET response is the whole file, rather than part of it or a web page.

use futures::{StreamExt, TryStreamExt, stream};
use reqwest::{Response, StatusCode};

use crate::RemoteFile;
use crate::error::{Result, SiteError, printable};
use crate::http::{complete_length, header};
use crate::protocol::Incoming;
use crate::site::SiteContext;
use crate::throttle::{Pieces, at_least};
use crate::web_pages::{is_html, is_whole_page, may_be_html, without_page};

/// Other values of `Content-Encoding`, such as `UTF-8` or `aws-chunked`, are mistakes or leftovers of an upload.
const COMPRESSIONS: [&str; 7] = ["gzip", "x-gzip", "deflate", "br", "zstd", "compress", "x-compress"];

pub(super) fn read_download(
    site: &SiteContext,
    response: Response,
    file: &RemoteFile,
    offset: u64,
) -> Result<Incoming> {
    if response.status() == StatusCode::NO_CONTENT && file.length == 0 {
        return Ok(Incoming::new(stream::empty().boxed(), None));
    }
    let suspicion = Suspicion::of(&response, &file.path);
    // Such a body ends when the connection closes, so only the listed size can show that it is complete.
    let is_open_ended =
        response.content_length().is_none() && !header(&response, "transfer-encoding").contains("chunked");
    let stated = complete_length(&response);
    let may_be_archive = may_be_archive(&file.path, header(&response, "content-type"));
    let mut incoming = site.http.incoming(response, offset)?;
    if let Some(length) = stated.or(is_open_ended.then_some(file.length)) {
        incoming.pieces = at_least(incoming.pieces, length.saturating_sub(offset));
    }
    incoming.announced_end = stated.or(incoming.announced_end);
    let lacks_size = site.config.settings.skip_size;
    let Some(suspicion) = suspicion else {
        if offset == 0 && !may_be_html(&file.path) {
            let refusal = Suspicion::WebPage.refusal(file, true);
            incoming.pieces = without_page(incoming.pieces, file.length, is_whole_page, refusal);
        }
        return Ok(incoming);
    };
    // Resuming would join the beginning of the wrong body to the rest of the file.
    let refusal = suspicion.refusal(file, lacks_size);
    incoming.pieces = match suspicion {
        Suspicion::WebPage if lacks_size && offset == 0 => without_page(incoming.pieces, file.length, is_html, refusal),
        Suspicion::Encoding(_) if lacks_size && may_be_archive => incoming.pieces,
        _ => exactly(incoming.pieces, file.length.saturating_sub(offset), refusal),
    };
    Ok(incoming)
}

/// A guess at the body, for use if its size differs from the listed size. Some servers send these headers with real files too.
enum Suspicion {
    Encoding(String),
    WebPage,
}

impl Suspicion {
    fn of(response: &Response, path: &str) -> Option<Self> {
        let encoding = header(response, "content-encoding");
        if encoding.to_ascii_lowercase().split(',').any(|name| COMPRESSIONS.contains(&name.trim())) {
            return Some(Self::Encoding(printable(encoding)));
        }
        let ending = path.rsplit_once('.').unwrap_or_default().1.to_ascii_lowercase();
        (is_type_of_page(header(response, "content-type")) && !ending.contains("htm")).then_some(Self::WebPage)
    }

    fn refusal(&self, file: &RemoteFile, lacks_size: bool) -> SiteError {
        let body = match self {
            Self::Encoding(encoding) => format!("a body in the encoding {encoding}"),
            Self::WebPage => "a web page".to_owned(),
        };
        let advice = match self {
            _ if !lacks_size => "if it reports wrong sizes, set `skip_size`",
            Self::Encoding(_) => "ask the partner to turn compression off",
            Self::WebPage => "if the file is a web page, its name must end in .html",
        };
        SiteError::Unexpected(format!(
            "the server sent {body} instead of the {} bytes of {:?}; {advice}",
            file.length, file.path
        ))
    }
}

fn is_type_of_page(content_type: &str) -> bool {
    content_type.to_ascii_lowercase().starts_with("text/html")
}

/// Some servers declare the compression of an archive as the encoding of the response.
fn may_be_archive(path: &str, content_type: &str) -> bool {
    path.to_ascii_lowercase().ends_with("gz") && !is_type_of_page(content_type)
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_compressed_web_page_is_no_archive() {
        assert!(may_be_archive("pay.csv.gz", "text/csv"));
        assert!(!may_be_archive("pay.csv.gz", "text/html; charset=utf-8"));
    }
}
