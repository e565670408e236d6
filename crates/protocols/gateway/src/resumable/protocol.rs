//! The paths and headers of tus, and the rules for each request and response.

use crate::problem::response;
use actix_web::http::header::{self, HeaderName, HeaderValue};
use actix_web::http::{Method, StatusCode};
use actix_web::{HttpResponse, HttpResponseBuilder};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flotilla_model::{FilePath, LENGTH_UNKNOWN, PartialUpload, UploadId};

use crate::context::Context;
use crate::request::head::{RequestHead, text};
use crate::resumable::checksum::ALGORITHMS;
use flotilla_file_space::Problem;
use flotilla_file_space::codes;

pub(super) const VERSION: &str = "1.0.0";
pub(super) const MEDIA_TYPE: &str = "application/offset+octet-stream";
pub(crate) const UPLOAD_OFFSET: &str = "upload-offset";
pub(super) const UPLOAD_LENGTH: &str = "upload-length";
pub(super) const UPLOAD_EXPIRES: &str = "upload-expires";
pub(super) const UPLOAD_METADATA: &str = "upload-metadata";
pub(super) const UPLOAD_DEFER_LENGTH: &str = "upload-defer-length";
pub(super) const UPLOAD_CONCAT: &str = "upload-concat";
const RESUMABLE: &str = "tus-resumable";
const EXTENSIONS: &str =
    "creation,creation-with-upload,creation-defer-length,termination,expiration,checksum,concatenation";

/// "460 Checksum Mismatch", a status defined by tus.
const CHECKSUM_MISMATCH: u16 = 460;

/// The `Upload-Metadata` keys that can hold the file name, in order of precedence. Clients send all but the first automatically.
const PATH_KEYS: [&str; 4] = ["path", "relativePath", "filename", "name"];

/// The path under which uploads are created; each has an address below it.
const ROOT: &str = "/uploads";

/// The effective method, which may be overridden because some clients can only send POST.
pub(super) fn method(head: RequestHead<'_>) -> Result<String, Problem> {
    let named = text(head.headers, "x-http-method-override")?;
    Ok(named.unwrap_or_else(|| head.method.as_str().to_owned()))
}

pub(super) fn check_version(head: RequestHead<'_>) -> Result<(), Problem> {
    match text(head.headers, RESUMABLE)?.as_deref() {
        Some(VERSION) => Ok(()),
        Some(other) => Err(Problem::new(&codes::TUS_VERSION, format!("{other:.20} is not supported"))),
        None => Err(Problem::new(&codes::TUS_VERSION, "the header is missing")),
    }
    .map_err(|problem| problem.field(RESUMABLE).with(HeaderName::from_static("tus-version"), VERSION))
}

/// Lists the server's features. Requires no password.
pub(super) fn options(context: &Context) -> HttpResponse {
    let size_max = context.parameters(&context.state()).files_size_max_bytes();
    HttpResponse::NoContent()
        .insert_header(("tus-version", VERSION))
        .insert_header(("tus-extension", EXTENSIONS))
        .insert_header(("tus-max-size", size_max.to_string()))
        .insert_header(("tus-checksum-algorithm", ALGORITHMS))
        .finish()
}

/// Parses a header that holds a number of bytes.
pub(super) fn bytes(head: RequestHead<'_>, name: &'static str) -> Result<Option<u64>, Problem> {
    let Some(value) = text(head.headers, name)? else { return Ok(None) };
    let is_number = !value.is_empty() && value.bytes().all(|byte| byte.is_ascii_digit());
    let number = value.parse().ok().filter(|_| is_number);
    number.map(Some).ok_or_else(|| Problem::header(name, format!("{value:.40?} is not a number of bytes")))
}

/// The response to a refused request. A temporary problem gets a status that lets clients resume the upload. No common client resumes after
/// 408, and any error status from `HEAD` except 423 makes clients start over.
pub(super) fn refusal(head: RequestHead<'_>, problem: Problem) -> HttpResponse {
    let is_mismatch = problem.is_of(&codes::DIGEST_MISMATCH);
    let mut response = response(&problem);
    let status = match response.status() {
        _ if is_mismatch => StatusCode::from_u16(CHECKSUM_MISMATCH).ok(),
        StatusCode::REQUEST_TIMEOUT => Some(StatusCode::SERVICE_UNAVAILABLE),
        StatusCode::SERVICE_UNAVAILABLE | StatusCode::GATEWAY_TIMEOUT | StatusCode::TOO_MANY_REQUESTS
            if head.method == Method::HEAD =>
        {
            Some(StatusCode::LOCKED)
        }
        _ => None,
    };
    if let Some(status) = status {
        *response.status_mut() = status;
    }
    response
}

/// Adds the protocol version and disables caching, as every response requires.
pub(super) fn marked(mut response: HttpResponse) -> HttpResponse {
    let headers = response.headers_mut();
    headers.insert(HeaderName::from_static(RESUMABLE), HeaderValue::from_static(VERSION));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}

/// The resource that a path names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TusTarget {
    All,
    One(UploadId),
}

impl TusTarget {
    /// Returns `None` for a path outside `/uploads`.
    pub(crate) fn parse(path: &str) -> Option<Result<Self, Problem>> {
        let rest = path.strip_prefix(ROOT)?;
        // Some clients are configured with a trailing slash.
        if rest.is_empty() || rest == "/" {
            return Some(Ok(Self::All));
        }
        let name = rest.strip_prefix('/')?;
        // Accept only the canonical form, so that each upload has exactly one path.
        let id = UploadId::parse(name).filter(|id| id.to_string() == name);
        let missing = || Problem::new(&codes::NO_SUCH_UPLOAD, format!("{name:.40?} is not an upload id")).field("path");
        Some(id.map(Self::One).ok_or_else(missing))
    }

    /// Methods for `Allow`.
    pub(crate) fn allow(self) -> &'static str {
        match self {
            Self::All => "OPTIONS, POST",
            Self::One(_) => "OPTIONS, HEAD, PATCH, DELETE",
        }
    }
}

/// The address of an upload.
pub(crate) fn location(id: UploadId) -> String {
    format!("{ROOT}/{id}")
}

/// The file's path from `Upload-Metadata`, a comma-separated list of keys with Base64 values. If the client gives no name, one is derived
/// from the upload id.
pub(super) fn path_of(head: RequestHead<'_>, id: UploadId) -> Result<FilePath, Problem> {
    let value = text(head.headers, UPLOAD_METADATA)?.unwrap_or_default();
    let malformed = || Problem::header(UPLOAD_METADATA, "the file name is not Base64-encoded UTF-8");
    for key in PATH_KEYS {
        let Some(encoded) = metadata_value(&value, key) else { continue };
        let bytes = STANDARD.decode(encoded).map_err(|_| malformed())?;
        let name = String::from_utf8(bytes).map_err(|_| malformed())?;
        // Uppy prefixes the path of a dropped file with a slash, and sends null for a single file.
        let name = if key == "relativePath" { name.trim_start_matches('/') } else { &name };
        if key == "relativePath" && matches!(name, "" | "null") {
            continue;
        }
        return FilePath::parse(name).map_err(|error| Problem::new(&codes::BAD_PATH, error).field(UPLOAD_METADATA));
    }
    nameless(id)
}

pub(super) fn nameless(id: UploadId) -> Result<FilePath, Problem> {
    FilePath::parse(&format!("upload-{id}")).map_err(|error| Problem::new(&codes::INTERNAL, error))
}

/// The role of an upload in concatenation.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum ConcatenationRole {
    File,
    /// A piece of a larger upload.
    Piece,
    /// A file assembled from these pieces.
    Whole(Vec<UploadId>),
}

impl ConcatenationRole {
    /// `Upload-Concat`: `partial`, or `final;` and the addresses of the pieces.
    pub(super) fn parse(head: RequestHead<'_>) -> Result<Self, Problem> {
        let Some(value) = text(head.headers, UPLOAD_CONCAT)? else { return Ok(Self::File) };
        if value.trim() == "partial" {
            return Ok(Self::Piece);
        }
        let malformed = || Problem::header(UPLOAD_CONCAT, "expected 'partial', or 'final;' followed by upload URLs");
        let pieces = value.trim().strip_prefix("final;").ok_or_else(malformed)?;
        let id = |address: &str| address.trim_end_matches('/').rsplit('/').next().and_then(UploadId::parse);
        let pieces: Option<Vec<_>> = pieces.split_whitespace().map(id).collect();
        pieces.filter(|pieces| !pieces.is_empty()).map(Self::Whole).ok_or_else(malformed)
    }
}

/// Adds headers for the declared length and for whether the upload is a piece.
pub(super) fn describe(upload: &PartialUpload, response: &mut HttpResponseBuilder) {
    if upload.length == LENGTH_UNKNOWN {
        response.insert_header((UPLOAD_DEFER_LENGTH, "1"));
    } else {
        response.insert_header((UPLOAD_LENGTH, upload.length.to_string()));
    }
    if upload.is_piece() {
        response.insert_header((UPLOAD_CONCAT, "partial"));
    } else {
        response.insert_header((UPLOAD_METADATA, metadata_of(&upload.path)));
    }
}

/// `Upload-Metadata` as a client would have sent it.
fn metadata_of(path: &FilePath) -> String {
    format!("{} {}", PATH_KEYS[0], STANDARD.encode(path.as_str()))
}

fn metadata_value<'a>(value: &'a str, wanted: &str) -> Option<&'a str> {
    value.split(',').find_map(|pair| {
        let (key, encoded) = pair.trim().split_once(' ')?;
        (key == wanted).then(|| encoded.trim())
    })
}

#[cfg(test)]
mod tests {
    use std::sync::OnceLock;

    use actix_web::http::Uri;
    use actix_web::http::header::HeaderMap;

    use super::*;

    static ALL: OnceLock<Uri> = OnceLock::new();

    fn headers(name: &'static str, value: &str) -> HeaderMap {
        let mut headers = HeaderMap::new();
        headers.insert(HeaderName::from_static(name), HeaderValue::from_str(value).unwrap());
        headers
    }

    #[test]
    fn paths_are_parsed_into_targets() {
        let parse = |path: &str| TusTarget::parse(path).map(Result::ok);
        for all in ["/uploads", "/uploads/"] {
            assert_eq!(parse(all), Some(Some(TusTarget::All)));
        }
        let id = UploadId(7);
        assert_eq!(parse(&location(id)), Some(Some(TusTarget::One(id))));
        for none in ["/uploads/7", "/uploads//", "/uploads/0000000000000000000000000a", "/uploads/%37"] {
            assert_eq!(parse(none), Some(None), "{none}");
        }
        for other in ["/", "/upload", "/uploads2", "/files/uploads", "/Uploads"] {
            assert_eq!(parse(other), None, "{other}");
        }
    }

    fn head(headers: &HeaderMap) -> RequestHead<'_> {
        RequestHead {
            method: &Method::POST,
            uri: ALL.get_or_init(|| Uri::from_static("/uploads")),
            headers,
            peer: None,
            login_slot: None,
            listed: None,
            tls: None,
        }
    }

    fn read_path(value: &str) -> Result<FilePath, Problem> {
        let headers = headers(UPLOAD_METADATA, value);
        path_of(head(&headers), UploadId(7))
    }

    #[test]
    fn the_name_is_found_among_other_metadata() {
        let [name, other] = ["in/ä b.csv", "x"].map(|text| FilePath::parse(text).unwrap());
        let named = metadata_of(&name);
        let filename = format!("filename {}", STANDARD.encode("x"));
        assert_eq!(read_path(&named).unwrap(), name);
        assert_eq!(read_path(&filename).unwrap(), other);
        assert_eq!(read_path(&format!("{filename},filetype dGV4dA==,{named}")).unwrap(), name, "the path counts");
        assert_eq!(read_path(&format!("is_confidential, {filename}")).unwrap(), other, "a key may be alone");
        for (folder, expected) in [("/north/x", "north/x"), ("north/x", "north/x"), ("null", "x"), ("", "x")] {
            let value = format!("relativePath {},{filename}", STANDARD.encode(folder));
            assert_eq!(read_path(&value).unwrap().as_str(), expected, "Uppy: {folder}");
        }
        for value in ["", "path", "paths eA=="] {
            assert_eq!(read_path(value).unwrap().as_str(), "upload-00000000000000000000000007", "{value:?}");
        }
    }

    #[test]
    fn unusable_names_are_refused() {
        let encoded = |text: &str| format!("path {}", STANDARD.encode(text));
        for value in ["path !!", "path gICA", &encoded("../x"), &encoded("a//b")] {
            assert!(read_path(value).is_err(), "{value}");
        }
    }

    #[test]
    fn pieces_are_identified_by_their_urls() {
        let read = |value: &str| ConcatenationRole::parse(head(&headers(UPLOAD_CONCAT, value)));
        let [first, second] = [UploadId(1), UploadId(2)].map(location);
        assert_eq!(ConcatenationRole::parse(head(&HeaderMap::new())).unwrap(), ConcatenationRole::File);
        assert_eq!(read("partial").unwrap(), ConcatenationRole::Piece);
        let whole = read(&format!("final;https://files.example{first} {second}/")).unwrap();
        assert_eq!(whole, ConcatenationRole::Whole(vec![UploadId(1), UploadId(2)]));
        for value in ["", "final", "final;", "final;/uploads/7", "part"] {
            assert!(read(value).is_err(), "{value}");
        }
    }
}
