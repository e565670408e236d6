//! The HTTP client of WebDAV and S3. Redirects and the proxy variables of the environment are ignored.

use std::error::Error;
use std::io;
use std::ops::Range;
use std::pin::pin;
use std::time::{Duration, UNIX_EPOCH};

use base64::prelude::{BASE64_STANDARD, Engine};
use futures::{StreamExt, stream};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::{Body, Client, Proxy, RequestBuilder, Response, StatusCode, redirect};
use roxmltree::{Document, Node, ParsingOptions};

use crate::error::{Result, SiteError, printable};
use crate::flow::{Pieces, signalling, within};
use crate::protocol::Incoming;
use crate::{RemoteFile, SiteConfig, pinning};

const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
/// Largest XML answer, enough for some 60,000 entries of a WebDAV folder.
const DOCUMENT_BYTES_MAX: usize = 32 * 1024 * 1024;
const DOCUMENT_NODES_MAX: u32 = 2_000_000;
const DOCUMENT_DEPTH_MAX: usize = 32;
/// Time for a whole XML answer, as a multiple of the timeout.
const DOCUMENT_TIMEOUTS: u32 = 20;
/// Shorter than the usual keep-alive time of servers, so that a commit does not meet a closing connection.
const IDLE_TIME: Duration = Duration::from_secs(4);
pub(crate) const SHA256_METADATA: &str = "x-amz-meta-flotilla-sha256";

pub(crate) struct Http {
    pub client: Client,
    timeout: Duration,
}

impl Http {
    pub(crate) fn new(config: &SiteConfig, timeout: Duration, connections: usize) -> Result<Self> {
        let mut tls = config.tls.clone();
        tls.alpn_protocols = vec![b"http/1.1".to_vec()];
        if !config.settings.certificates.is_empty() {
            pinning::pin(&mut tls, &config.settings.certificates);
        }
        let mut builder = Client::builder()
            .tls_backend_preconfigured(tls)
            .no_proxy()
            .redirect(redirect::Policy::none())
            .user_agent("Flotilla")
            .connect_timeout(timeout / 2)
            .pool_idle_timeout(IDLE_TIME)
            .pool_max_idle_per_host(connections);
        if let Some(proxy) = &config.settings.proxy {
            builder = builder.proxy(Proxy::all(proxy).map_err(explain)?);
        }
        Ok(Self { client: builder.build().map_err(explain)?, timeout })
    }

    pub(crate) async fn send(&self, request: RequestBuilder) -> Result<Response> {
        within(self.timeout, request.send()).await?.map_err(explain)
    }

    /// Sends a request with a body; the timeout starts again with each piece.
    pub(crate) async fn upload(&self, request: RequestBuilder, length: u64, pieces: Pieces) -> Result<Response> {
        let (pieces, signal) = signalling(pieces);
        let mut answer = pin!(request.header("content-length", length).body(Body::wrap_stream(pieces)).send());
        loop {
            tokio::select! {
                answer = &mut answer => return answer.map_err(explain),
                progress = within(self.timeout, signal.notified()) => progress?,
            }
        }
    }

    pub(crate) async fn text(&self, mut response: Response) -> Result<String> {
        let read = async {
            let mut body = Vec::new();
            while let Some(chunk) = within(self.timeout, response.chunk()).await?.map_err(explain)? {
                if body.len() + chunk.len() > DOCUMENT_BYTES_MAX {
                    return Err(SiteError::Interrupted(
                        "the answer is too long; move old files out of the folder".into(),
                    ));
                }
                body.extend_from_slice(&chunk);
            }
            // Servers copy names into XML that it cannot carry. DEL is valid XML and keeps such names out of listings.
            let is_illegal = |character| matches!(character, '\0'..='\x08' | '\x0b' | '\x0c' | '\x0e'..='\x1f' | '\u{fffd}'..='\u{ffff}');
            Ok(String::from_utf8_lossy(&body).replace(is_illegal, "\x7f"))
        };
        within(self.timeout.saturating_mul(DOCUMENT_TIMEOUTS), read).await?
    }

    /// Streams a body from the offset, also if the server has ignored the requested range.
    pub(crate) fn incoming(&self, response: Response, offset: u64) -> Result<Incoming> {
        let is_partial = response.status() == StatusCode::PARTIAL_CONTENT;
        if is_partial && !header(&response, "content-range").starts_with(&format!("bytes {offset}-")) {
            return Err(SiteError::malformed("HTTP"));
        }
        let (limit, sha256) = (self.timeout, offered_sha256(&response));
        let start = (response, if is_partial { 0 } else { offset });
        let pieces = stream::try_unfold(start, move |(mut response, surplus)| async move {
            let Some(chunk) = within(limit, response.chunk()).await?.map_err(explain)? else { return Ok(None) };
            let skipped = surplus.min(chunk.len() as u64);
            Ok(Some((chunk.slice(skipped as usize..), (response, surplus - skipped))))
        });
        Ok(Incoming { pieces: pieces.boxed(), sha256 })
    }
}

/// Reads the checksum from RFC 9530, RFC 3230 or S3. A checksum of parts ends in `-N` and is no valid base64.
fn offered_sha256(response: &Response) -> Option<[u8; 32]> {
    let digests = ["repr-digest", "digest"].into_iter().flat_map(|name| header(response, name).split(','));
    digests
        .filter_map(|item| item.trim().split_once('='))
        .filter(|(algorithm, _)| algorithm.eq_ignore_ascii_case("sha-256"))
        .map(|(_, value)| value.trim_matches(':'))
        .chain([header(response, SHA256_METADATA), header(response, "x-amz-checksum-sha256")])
        .find_map(|text| BASE64_STANDARD.decode(text).ok()?.try_into().ok())
}

pub(crate) fn explain(error: reqwest::Error) -> SiteError {
    let mut cause: &(dyn Error + 'static) = &error;
    loop {
        if let Some(own) = cause.downcast_ref::<SiteError>() {
            return own.clone();
        }
        match cause.downcast_ref() {
            Some(rustls::Error::General(why)) if error.is_connect() => return SiteError::Refused(why.clone()),
            Some(rustls::Error::InvalidCertificate(why)) => {
                return SiteError::Refused(format!(
                    "the server's certificate is not trusted ({why}); add its CA, or pin it in `certificates`"
                ));
            }
            _ => {}
        }
        // The `source` of an I/O error skips the error that it wraps.
        match (cause.downcast_ref().and_then(io::Error::get_ref), cause.source()) {
            (Some(inner), _) => cause = inner,
            (None, Some(source)) => cause = source,
            (None, None) if error.is_builder() => return SiteError::Invalid(format!("cannot form a request: {cause}")),
            (None, None) if error.is_connect() => return SiteError::Unreachable(cause.to_string()),
            (None, None) => return SiteError::Interrupted(cause.to_string()),
        }
    }
}

pub(crate) fn status_error(status: StatusCode, path: &str, detail: &str) -> SiteError {
    let text = format!("the server answered {status}{} for {path:?}", printable(detail));
    match status.as_u16() {
        404 | 410 => SiteError::Missing(path.into()),
        412 => SiteError::Exists(path.into()),
        401 | 403 => SiteError::Refused(format!("{text}; check the user, the secret and the user's rights")),
        300..=399 => {
            SiteError::Refused(format!("{text}; redirects are not followed, so correct the address or region"))
        }
        408 | 409 | 423 | 425 | 429 | 507 => SiteError::Failed(text),
        400..=499 | 501 => SiteError::Refused(text),
        _ => SiteError::Interrupted(text),
    }
}

/// Returns the value of a header, or the empty text.
pub(crate) fn header<'a>(response: &'a Response, name: &str) -> &'a str {
    response.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

pub(crate) fn with_range(request: RequestBuilder, file: &RemoteFile, range: &Range<u64>) -> RequestBuilder {
    if *range == (0..file.length) {
        request
    } else {
        request.header("range", format!("bytes={}-{}", range.start, range.end - 1))
    }
}

pub(crate) fn encode(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

pub(crate) fn encode_path(path: &str) -> String {
    encode(path).replace("%2F", "/")
}

pub(crate) fn date_ms(text: &str) -> Option<u64> {
    Some(httpdate::parse_http_date(text).ok()?.duration_since(UNIX_EPOCH).ok()?.as_secs() * 1000)
}

/// Parses a document whose root must have the given name.
pub(crate) fn parse_xml<'a>(text: &'a str, root: &str) -> Result<Document<'a>> {
    let options = ParsingOptions { nodes_limit: DOCUMENT_NODES_MAX, ..ParsingOptions::default() };
    let text = text.trim_start();
    check_depth(text)
        .and_then(|()| Document::parse_with_options(text, options).ok())
        .filter(|document| document.root_element().tag_name().name() == root)
        .ok_or_else(|| SiteError::malformed(&format!("XML with the root <{root}>")))
}

/// Rejects deep nesting, for which the parser would recurse until the stack overflows.
fn check_depth(mut text: &str) -> Option<()> {
    let mut depth = 0_usize;
    while let Some((_, tag)) = text.split_once('<') {
        let opaque = [("!--", "-->"), ("![CDATA[", "]]>"), ("?", "?>")];
        if let Some((inside, end)) = opaque.iter().find_map(|(start, end)| Some((tag.strip_prefix(start)?, end))) {
            text = inside.split_once(end)?.1;
            continue;
        }
        let mut quote = None;
        let end = tag.bytes().position(|byte| {
            if quote == Some(byte) {
                quote = None;
            } else if quote.is_none() && matches!(byte, b'"' | b'\'') {
                quote = Some(byte);
            }
            quote.is_none() && byte == b'>'
        })?;
        depth =
            if tag.starts_with('/') { depth.checked_sub(1)? } else { depth + usize::from(!tag[..end].ends_with('/')) };
        text = (depth <= DOCUMENT_DEPTH_MAX).then_some(&tag[end..])?;
    }
    Some(())
}

pub(crate) fn elements<'a>(node: Node<'a, 'a>, name: &'static str) -> impl Iterator<Item = Node<'a, 'a>> {
    node.descendants().filter(move |node| node.tag_name().name() == name)
}

/// Returns the text of the first element of that name, or the empty text.
pub(crate) fn text_of<'a>(node: Node<'a, 'a>, name: &'static str) -> &'a str {
    elements(node, name).find_map(|node| node.text()).unwrap_or_default()
}
