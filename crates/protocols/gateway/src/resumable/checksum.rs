//! The checksum of a part in `Upload-Checksum`.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use actix_web::http::header::HeaderMap;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use flotilla_model::Sha256;
use futures::Stream;
use ring::digest;

use crate::request::head::text;
use flotilla_file_space::BodyError;
use flotilla_file_space::Problem;

const HEADER: &str = "upload-checksum";
/// For `Tus-Checksum-Algorithm`.
pub(super) const ALGORITHMS: &str = "sha1,sha256";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Checksum {
    Sha256(Sha256),
    /// Supported by every tus client. Detects corruption but not tampering.
    Sha1([u8; 20]),
}

impl Checksum {
    /// An unknown algorithm is refused, because ignoring it would let a damaged part through.
    pub(super) fn parse(headers: &HeaderMap) -> Result<Option<Self>, Problem> {
        let Some(value) = text(headers, HEADER)? else { return Ok(None) };
        let malformed = || Problem::header(HEADER, format!("{value:.80?} is not in the form sha256 BASE64"));
        let (algorithm, encoded) = value.trim().split_once(' ').ok_or_else(malformed)?;
        let bytes = STANDARD.decode(encoded.trim()).map_err(|_| malformed());
        let checksum = match algorithm {
            "sha256" => bytes?.try_into().map(|bytes| Self::Sha256(Sha256(bytes))),
            "sha1" => bytes?.try_into().map(Self::Sha1),
            other => return Err(Problem::header(HEADER, format!("{other:.20?} is not supported: send {ALGORITHMS}"))),
        };
        checksum.map(Some).map_err(|_| malformed())
    }

    pub(super) fn sha256(self) -> Option<Sha256> {
        match self {
            Self::Sha256(sha256) => Some(sha256),
            Self::Sha1(_) => None,
        }
    }
}

/// A body that ends with an error if its SHA-1 does not match. SHA-256 is checked by the storage layer.
pub(super) struct Sha1Body<S> {
    body: S,
    sha1: Option<(digest::Context, [u8; 20])>,
}

impl<S> Sha1Body<S> {
    pub(super) fn new(body: S, checksum: Option<Checksum>) -> Self {
        let sha1 = match checksum {
            Some(Checksum::Sha1(sha1)) => Some((digest::Context::new(&digest::SHA1_FOR_LEGACY_USE_ONLY), sha1)),
            _ => None,
        };
        Self { body, sha1 }
    }
}

impl<S: Stream<Item = Result<Bytes, BodyError>> + Unpin> Stream for Sha1Body<S> {
    type Item = Result<Bytes, BodyError>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let next = ready!(Pin::new(&mut self.body).poll_next(context));
        Poll::Ready(match next {
            Some(Ok(piece)) => {
                if let Some((hash, _)) = &mut self.sha1 {
                    hash.update(&piece);
                }
                Some(Ok(piece))
            }
            None => self
                .sha1
                .take()
                .and_then(|(hash, expected)| (hash.finish().as_ref() != expected).then_some(Err(BodyError::WrongSha1))),
            error => error,
        })
    }
}

#[cfg(test)]
mod tests {
    use actix_web::http::header::{HeaderName, HeaderValue};
    use futures::{StreamExt, stream};

    use super::*;

    fn parse(value: &str) -> Result<Option<Checksum>, Problem> {
        let mut headers = HeaderMap::new();
        headers.insert(HeaderName::from_static(HEADER), HeaderValue::from_str(value).unwrap());
        Checksum::parse(&headers)
    }

    #[test]
    fn checksums_are_read() {
        let sha256 = Sha256([7; 32]);
        assert_eq!(parse(&format!("sha256 {}", STANDARD.encode(sha256.0))).unwrap(), Some(Checksum::Sha256(sha256)));
        assert!(matches!(parse("sha1 Kq5sNclPz7QV2+lfQIuc6R7oRu0="), Ok(Some(Checksum::Sha1(_)))));
        assert_eq!(Checksum::parse(&HeaderMap::new()).unwrap(), None);
        for value in ["sha256", "sha256 ", "sha256 !!", "sha256 AAAA", "sha1 AAAA", "md5 AAAA", ""] {
            assert!(parse(value).is_err(), "{value}");
        }
    }

    #[tokio::test]
    async fn a_body_with_the_wrong_sha1_ends_with_an_error() {
        // The checksum of "hello world", from the tus specification.
        for (text, is_right) in [("hello world", true), ("hello_world", false)] {
            let checksum = parse("sha1 Kq5sNclPz7QV2+lfQIuc6R7oRu0=").unwrap();
            let pieces = stream::iter(text.as_bytes().chunks(4).map(|piece| Ok(Bytes::copy_from_slice(piece))));
            let last = Sha1Body::new(pieces, checksum).collect::<Vec<_>>().await.pop().unwrap();
            assert_eq!(last.is_ok(), is_right, "{text}");
        }
    }
}
