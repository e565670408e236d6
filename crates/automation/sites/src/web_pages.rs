//! Recognises the web page that a gateway sends in place of a file.

use futures::{StreamExt, TryStreamExt, stream};

use crate::error::SiteError;
use crate::throttle::Pieces;

/// The part of a body that is searched for the tags of a web page.
const HEAD_BYTES: usize = 1024;
/// A web page without `<html>` begins with one of these tags.
const FIRST_TAGS: &str = "!doctype head script iframe h1 h2 div font table a style title b body br p center meta";

fn start_of(head: &[u8]) -> String {
    String::from_utf8_lossy(head).trim_start_matches('\u{feff}').trim_start().to_ascii_lowercase()
}

/// For a body that is declared as a web page.
pub(crate) fn is_html(head: &[u8]) -> bool {
    let start = start_of(head);
    let first_tag = start.strip_prefix('<').and_then(|rest| rest.split([' ', '\t', '\r', '\n', '>', '/']).next());
    start.contains("<html") || FIRST_TAGS.split(' ').any(|tag| Some(tag) == first_tag)
}

/// For any other body, which may be XML with such tags.
pub(crate) fn is_whole_page(head: &[u8]) -> bool {
    let start = start_of(head);
    start.starts_with("<!doctype html") || start.starts_with("<html")
}

/// Whether a file of this name may be HTML. Some banks save their spreadsheets in that form.
pub(crate) fn may_be_html(path: &str) -> bool {
    let ending = path.rsplit_once('.').unwrap_or_default().1.to_ascii_lowercase();
    ending.contains("htm") || ending == "xls"
}

/// Fails at the end of a body that `is_page` recognises, unless it has the listed size.
pub(crate) fn without_page(
    pieces: Pieces,
    listed_bytes: u64,
    is_page: fn(&[u8]) -> bool,
    refusal: SiteError,
) -> Pieces {
    let start = (pieces, Vec::new(), 0, refusal);
    stream::try_unfold(start, move |(mut pieces, mut head, bytes, refusal)| async move {
        let Some(piece) = pieces.try_next().await? else {
            return if bytes != listed_bytes && is_page(&head) { Err(refusal) } else { Ok(None) };
        };
        head.extend_from_slice(&piece[..piece.len().min(HEAD_BYTES - head.len())]);
        let bytes = bytes + piece.len() as u64;
        Ok(Some((piece, (pieces, head, bytes, refusal))))
    })
    .boxed()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_tags_of_a_web_page_count_as_html() {
        for page in ["\u{feff}\n<!DOCTYPE html>", "<p>Maintenance", "<?xml version='1.0'?><HTML lang='en'>"] {
            assert!(is_html(page.as_bytes()), "{page}");
        }
        for file in ["", "Name,Amount", "<?xml version='1.0'?><Document>", "<Payments>"] {
            assert!(!is_html(file.as_bytes()), "{file}");
        }
    }

    #[tokio::test]
    async fn an_undeclared_page_is_refused_unless_it_has_the_listed_size() {
        for (body, listed_bytes, is_refused) in
            [("<!DOCTYPE html>", 20, true), ("<!DOCTYPE html>", 15, false), ("<!DOCTYPE payments>", 20, false)]
        {
            let pieces = stream::iter([Ok(bytes::Bytes::from(body))]).boxed();
            let read = without_page(pieces, listed_bytes, is_whole_page, SiteError::NothingNew);
            assert_eq!(read.try_collect::<Vec<_>>().await.is_err(), is_refused, "{body} {listed_bytes}");
        }
    }
}
