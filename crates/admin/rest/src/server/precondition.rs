//! Maps `ETag`, `If-Match` and `If-None-Match` (RFC 9110) to the version of a row.
//!
//! If a document includes figures that change constantly, its `ETag` covers only the editable part, and is usable only with `If-Match`.

use std::fmt::Display;
use std::future::{Ready, ready};

use actix_web::body::BoxBody;
use actix_web::dev::Payload;
use actix_web::http::StatusCode;
use actix_web::http::header::{ETAG, HeaderMap, IF_MATCH, IF_NONE_MATCH};
use actix_web::{FromRequest, HttpRequest, HttpResponse, Responder};
use flotilla_pki::{Fingerprint, FingerprintError};
use serde::Serialize;
use utoipa::ToSchema;

use crate::error::ApiError;
use crate::interface::{Answer, Input, Operation};
use crate::problems::Code;

/// The version that a row must have. 0 means that the row must not exist, and `None` accepts any version.
pub struct Precondition(pub Option<u64>);

impl FromRequest for Precondition {
    type Error = ApiError;
    type Future = Ready<Result<Self, ApiError>>;

    fn from_request(request: &HttpRequest, _: &mut Payload) -> Self::Future {
        ready(read(request.headers()).map(Self))
    }
}

impl Input for Precondition {
    fn describe(operation: &mut Operation) {
        operation
            .takes_header("If-Match", "Apply only if the resource has this version, such as `\"12\"`")
            .takes_header("If-None-Match", "`*`: apply only if the resource does not exist")
            .refuses(&[Code::InvalidValue, Code::VersionConflict]);
    }
}

/// `If-Match` only, for operations that can change only an existing resource.
pub struct IfMatch(pub Option<u64>);

impl FromRequest for IfMatch {
    type Error = ApiError;
    type Future = Ready<Result<Self, ApiError>>;

    fn from_request(request: &HttpRequest, _: &mut Payload) -> Self::Future {
        ready(if_match(request.headers()).map(Self))
    }
}

impl Input for IfMatch {
    fn describe(operation: &mut Operation) {
        operation
            .takes_header("If-Match", "Apply only if the resource has this version, such as `\"12\"`")
            .refuses(&[Code::InvalidValue, Code::VersionConflict]);
    }
}

/// `If-Match` for a certificate, whose version is its fingerprint.
pub struct IfFingerprint(pub Option<Fingerprint>);

impl FromRequest for IfFingerprint {
    type Error = ApiError;
    type Future = Ready<Result<Self, ApiError>>;

    fn from_request(request: &HttpRequest, _: &mut Payload) -> Self::Future {
        ready(if_fingerprint(request.headers()).map(Self))
    }
}

impl Input for IfFingerprint {
    fn describe(operation: &mut Operation) {
        operation
            .takes_header("If-Match", "Apply only if the certificate has this fingerprint, in quotes")
            .refuses(&[Code::InvalidValue, Code::VersionConflict]);
    }
}

fn read(headers: &HeaderMap) -> Result<Option<u64>, ApiError> {
    if let Some(value) = headers.get(IF_NONE_MATCH) {
        if value.as_bytes().trim_ascii() == b"*" {
            return Ok(Some(0));
        }
        return Err(ApiError::invalid("If-None-Match", "only * is accepted here").remedy("send If-None-Match: *"));
    }
    if_match(headers)
}

fn if_match(headers: &HeaderMap) -> Result<Option<u64>, ApiError> {
    let Some(tag) = expected_tag(headers) else { return Ok(None) };
    tag.parse().map(Some).map_err(|_| {
        ApiError::invalid("If-Match", "this is not a version")
            .remedy("send the version of the resource, as in If-Match: \"12\"")
    })
}

fn if_fingerprint(headers: &HeaderMap) -> Result<Option<Fingerprint>, ApiError> {
    let Some(tag) = expected_tag(headers) else { return Ok(None) };
    tag.parse().map(Some).map_err(|error: FingerprintError| {
        ApiError::invalid("If-Match", error.to_string()).remedy("send the ETag of the certificate")
    })
}

/// The entity tag in `If-Match`, without its optional quotes.
fn expected_tag(headers: &HeaderMap) -> Option<&str> {
    let text = headers.get(IF_MATCH)?.to_str().unwrap_or_default().trim();
    Some(text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or(text))
}

/// A document with its version. Version 0 means that there is no row, as for a parameter that was never set.
pub struct Versioned<T> {
    pub version: Option<u64>,
    pub document: T,
}

impl<T: Serialize> Responder for Versioned<T> {
    type Body = BoxBody;

    fn respond_to(self, request: &HttpRequest) -> HttpResponse {
        let Some(version) = self.version else { return HttpResponse::Ok().json(self.document) };
        let tag = format!("\"{version}\"");
        let known = request.headers().get(IF_NONE_MATCH).filter(|_| request.method().is_safe());
        let is_known = known.and_then(|value| value.to_str().ok()).is_some_and(|known| names(known, &tag));
        let mut answer = if is_known { HttpResponse::NotModified() } else { HttpResponse::Ok() };
        answer.insert_header((ETAG, tag));
        if is_known { answer.finish() } else { answer.json(self.document) }
    }
}

/// Whether a list of entity tags contains this one, using weak comparison (RFC 9110, 13.1.2).
fn names(list: &str, tag: &str) -> bool {
    list.split(',').map(str::trim).any(|one| one == "*" || one.strip_prefix("W/").unwrap_or(one) == tag)
}

impl<T: ToSchema> Answer for Versioned<T> {
    fn describe(operation: &mut Operation) {
        operation
            .answers_json::<T>(StatusCode::OK, "The requested resource, or the result of the operation")
            .answers_header(StatusCode::OK, "ETag", "The version, for `If-Match`");
        if !operation.changes() {
            operation
                .takes_header("If-None-Match", "The version that the client already has, such as `\"12\"`")
                .answers_nothing(StatusCode::NOT_MODIFIED, "The client already has the current version")
                .answers_header(StatusCode::NOT_MODIFIED, "ETag", "The version");
        }
    }
}

/// A document with an entity tag, which is either a version number or a fingerprint.
pub struct Tagged<T, V = u64> {
    pub version: V,
    pub document: T,
}

pub(crate) fn tag(version: impl Display) -> (actix_web::http::header::HeaderName, String) {
    (ETAG, format!("\"{version}\""))
}

impl<T: Serialize, V: Display> Responder for Tagged<T, V> {
    type Body = BoxBody;

    fn respond_to(self, _: &HttpRequest) -> HttpResponse {
        HttpResponse::Ok().insert_header(tag(self.version)).json(self.document)
    }
}

impl<T: ToSchema, V> Answer for Tagged<T, V> {
    fn describe(operation: &mut Operation) {
        operation
            .answers_json::<T>(StatusCode::OK, "The requested resource, or the result of the operation")
            .answers_header(StatusCode::OK, "ETag", "The version of the editable part, for `If-Match`");
    }
}

#[cfg(test)]
mod tests {

    use actix_web::http::header::{HeaderName, HeaderValue};

    use super::*;

    #[test]
    fn headers_are_parsed_into_versions() {
        let cases: [(&HeaderName, &str, Option<Option<u64>>); 6] = [
            (&IF_MATCH, "\"12\"", Some(Some(12))),
            (&IF_MATCH, "12", Some(Some(12))),
            (&IF_NONE_MATCH, "*", Some(Some(0))),
            (&IF_MATCH, "*", None),
            (&IF_MATCH, "\"abc\"", None),
            (&IF_NONE_MATCH, "\"12\"", None),
        ];
        assert_eq!(read(&HeaderMap::new()), Ok(None));
        for (name, value, expected) in cases {
            let mut headers = HeaderMap::new();
            headers.insert(name.clone(), HeaderValue::from_str(value).unwrap());
            assert_eq!(read(&headers).ok(), expected, "{name}: {value}");
        }
    }

    #[test]
    fn a_certificate_is_matched_by_its_fingerprint() {
        let fingerprint = Fingerprint::of(b"certificate");
        let mut headers = HeaderMap::new();
        assert_eq!(if_fingerprint(&headers), Ok(None));
        for (value, is_understood) in
            [(format!("\"{fingerprint}\""), true), (fingerprint.to_string(), true), ("\"12\"".to_owned(), false)]
        {
            headers.insert(IF_MATCH, HeaderValue::from_str(&value).unwrap());
            let expected = is_understood.then_some(Some(fingerprint));
            assert_eq!(if_fingerprint(&headers).ok(), expected, "{value}");
        }
    }

    #[test]
    fn tags_are_found_in_lists() {
        for (list, is_named) in [
            ("\"12\"", true),
            ("W/\"12\"", true),
            ("\"1\", \"12\"", true),
            ("*", true),
            ("\"1\"", false),
            ("12", false),
        ] {
            assert_eq!(names(list, "\"12\""), is_named, "{list}");
        }
    }
}
