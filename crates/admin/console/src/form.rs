//! Form handling: authenticating the sender, reading fields and file uploads (RFC 7578), and the settings fields of steps and services.

use std::convert::Infallible;
use std::future::Future;
use std::pin::Pin;

use actix_web::dev::Payload;
use actix_web::http::header::CONTENT_TYPE;
use actix_web::web::{self, Bytes};
use actix_web::{FromRequest, HttpMessage, HttpRequest};
use askama::Template;
use flotilla_config::text::{self, SecretTextError};
use flotilla_config::{Mismatch, parse_seconds};
use flotilla_credentials::random_bytes;
use flotilla_routes::settings_of_kind;
use flotilla_settings::{Field, FieldKind, Settings};
use futures::FutureExt;
use futures::future::LocalBoxFuture;
use multer::{Multipart, parse_boundary};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::Visitor;
use super::filed::check_repetition;
use super::refusal::{Refusal, SentFields};
use crate::error::ApiError;
use crate::problems::Code;
use crate::server::{Credential, Precondition, identify_with, read_body};

/// The fields of a form whose CSRF token has been verified.
pub(super) struct Form<T> {
    pub(super) visitor: Visitor,
    pub(super) fields: T,
}

/// The CSRF token, which every console form has, and the reason for approvers, which any form may have.
#[derive(Deserialize)]
struct Signature {
    csrf: String,
    #[serde(default)]
    request_reason: String,
}

impl<T: DeserializeOwned + 'static> FromRequest for Form<T> {
    type Error = Refusal;
    type Future = Pin<Box<dyn Future<Output = Result<Self, Refusal>>>>;

    fn from_request(request: &HttpRequest, payload: &mut Payload) -> Self::Future {
        let sent = verified(request, payload);
        let request = request.clone();
        Box::pin(sent.map(move |sent| {
            let (visitor, text) = sent?;
            let fields = read(&text)?;
            remember(&request, &text)?;
            Ok(Self { visitor, fields })
        }))
    }
}

/// The sender and the text of a form. This part of [`Form`] is not generic, so that it is compiled only once.
fn verified(
    request: &HttpRequest,
    payload: &mut Payload,
) -> LocalBoxFuture<'static, Result<(Visitor, String), Refusal>> {
    let body = fields_of(request, payload);
    let request = request.clone();
    Box::pin(async move {
        let text = body.await?;
        let visitor = visitor_of(&request, &text).await?;
        check_repetition(&request, &visitor, &[text.as_bytes()]).await?;
        Ok((visitor, text))
    })
}

/// Keeps the fields for the page that shows a refusal.
fn remember(request: &HttpRequest, text: &str) -> Result<(), ApiError> {
    request.extensions_mut().insert(SentFields(read(text)?));
    Ok(())
}

/// The visitor who submitted the form, provided that the fields carry the right CSRF token.
pub(super) async fn visitor_of(request: &HttpRequest, fields: &str) -> Result<Visitor, Refusal> {
    let Signature { csrf, request_reason } = read(fields)?;
    let caller = identify_with(request, csrf.as_bytes()).await;
    let caller = caller.map_err(|error| Refusal::of_page(request, error))?;
    // A browser adds Basic credentials automatically, even when another site submits the form. Only sessions have a CSRF token.
    if !matches!(caller.credential, Credential::Session(_)) {
        return Err(ApiError::new(Code::CsrfTokenWrong, "console forms require a login session").into());
    }
    let mut visitor = Visitor::new(request, caller)?;
    visitor.caller.give_reason(&visitor.admin.view().state, "request_reason", &request_reason)?;
    Ok(visitor)
}

/// Reads the body as text, with the usual size and time limits.
pub(super) fn fields_of(
    request: &HttpRequest,
    payload: &mut Payload,
) -> impl Future<Output = Result<String, Refusal>> + use<> {
    let body = read_body(request, payload, "application/x-www-form-urlencoded");
    async move { String::from_utf8(body.await?.into()).map_err(|error| invalid(&error).into()) }
}

/// Ignores unknown fields, so that several types can each read their own fields from the same form.
pub(super) fn read<T: DeserializeOwned>(text: &str) -> Result<T, ApiError> {
    web::Query::<T>::from_query(text).map(web::Query::into_inner).map_err(|error| invalid(&error))
}

pub(super) fn invalid(error: &dyn std::fmt::Display) -> ApiError {
    ApiError::new(Code::InvalidBody, format!("the form cannot be read: {error}"))
}

/// Errors in the fields of a form, reported together.
#[derive(Default)]
pub(super) struct Checks(Vec<ApiError>);

impl Checks {
    /// Returns `None` if the field is invalid; [`Checks::end`] then fails.
    pub(super) fn take<T>(&mut self, field: Result<T, ApiError>) -> Option<T> {
        field.map_err(|error| self.0.push(error)).ok()
    }

    pub(super) fn end(self) -> Result<(), Refusal> {
        if self.0.is_empty() { Ok(()) } else { Err(Refusal::Fields(self.0)) }
    }
}

/// Generates an idempotency key for a form that must not take effect twice.
pub(super) fn draw_key() -> Result<String, ApiError> {
    let drawn = random_bytes::<16>().map_err(|error| ApiError::internal(error.to_string()))?;
    Ok(hex::encode(drawn))
}

/// The precondition of a form that creates a resource: version 0, so that an existing resource is not changed by mistake.
pub(super) const ONLY_NEW: Precondition = Precondition(Some(0));

/// Rewords the error for a failed [`ONLY_NEW`] precondition, because the user of a form never set a precondition.
pub(super) fn name_taken(error: ApiError) -> ApiError {
    if error.code != Code::VersionConflict {
        return error;
    }
    let taken = ApiError::new(Code::NameTaken, "this name already exists");
    taken.at("name").remedy("choose another name, or open the existing entry from its list")
}

/// Decodes an uploaded file as text.
pub(super) fn text_of(file: &[u8]) -> Result<String, ApiError> {
    text::decode(file).map_err(|error| ApiError::invalid("file", error.to_string()))
}

/// Validates a password that is being set for another user, who will type it exactly as shown.
pub(super) fn new_password(text: String) -> Result<String, ApiError> {
    match text::new_secret(text.as_bytes()) {
        Err(error @ SecretTextError::Blank) => Err(ApiError::invalid("password", error.to_string())),
        // The password's own validation reports any other problem.
        _ => Ok(text),
    }
}

/// Parses a duration into seconds. A number without a unit is in the unit that the form shows.
pub(super) fn seconds(field: &str, text: &str, unit_s: u64) -> Result<u64, ApiError> {
    let wrong = |error: Mismatch| ApiError::invalid(field, error.message).remedy(error.remedy);
    let count = parse_seconds(text).map_err(wrong)?;
    if !text.trim().bytes().all(|byte| byte.is_ascii_digit()) {
        return Ok(count);
    }
    count.checked_mul(unit_s).ok_or_else(|| ApiError::invalid(field, format!("the duration '{text}' is too long")))
}

/// Returns `None` for an empty field.
pub(super) fn filled(text: &str) -> Option<String> {
    Some(text.trim()).filter(|text| !text.is_empty()).map(ToOwned::to_owned)
}

/// The name of a form's only file field.
pub(super) const FILE_FIELD: &str = "file";
/// The limit for the other fields of a form with a large file. They are copied several times.
const FIELDS_BYTES_MAX: usize = 1 << 20;

/// The fields and the file of a form whose CSRF token has been verified.
pub(super) struct Upload<T> {
    pub(super) visitor: Visitor,
    pub(super) fields: T,
    /// Empty if no file was chosen.
    pub(super) file: Bytes,
}

impl<T: DeserializeOwned + 'static> FromRequest for Upload<T> {
    type Error = Refusal;
    type Future = Pin<Box<dyn Future<Output = Result<Self, Refusal>>>>;

    fn from_request(request: &HttpRequest, payload: &mut Payload) -> Self::Future {
        let body = read_body(request, payload, "multipart/form-data");
        let request = request.clone();
        Box::pin(async move { Self::of(&request, body.await?).await })
    }
}

impl<T: DeserializeOwned> Upload<T> {
    pub(super) async fn of(request: &HttpRequest, body: Bytes) -> Result<Self, Refusal> {
        let content_type = request.headers().get(CONTENT_TYPE).and_then(|value| value.to_str().ok());
        let (fields, file) = parts_of(content_type.unwrap_or_default(), body).await?;
        let visitor = visitor_of(request, &fields).await?;
        check_repetition(request, &visitor, &[fields.as_bytes(), &file]).await?;
        Ok(Self { visitor, fields: read(&fields)?, file })
    }
}

/// Splits a multipart body into the text fields, encoded as for a plain form, and the file. As in a plain form, the file field holds the
/// file's name.
async fn parts_of(content_type: &str, body: Bytes) -> Result<(String, Bytes), ApiError> {
    let boundary = parse_boundary(content_type).map_err(|error| invalid(&error))?;
    let whole = futures::stream::once(async move { Ok::<_, Infallible>(body) });
    let mut parts = Multipart::new(whole, boundary);
    let mut fields = String::new();
    let mut file = Bytes::new();
    while let Some(part) = parts.next_field().await.map_err(|error| invalid(&error))? {
        let name = part.name().unwrap_or_default().to_owned();
        let text = if name == FILE_FIELD {
            let file_name = part.file_name().unwrap_or_default().to_owned();
            file = part.bytes().await.map_err(|error| invalid(&error))?;
            file_name
        } else {
            let bytes = part.bytes().await.map_err(|error| invalid(&error))?;
            let bytes = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&bytes);
            String::from_utf8_lossy(&bytes[..bytes.len().min(FIELDS_BYTES_MAX + 1)]).into_owned()
        };
        if fields.len() + name.len() + text.len() > FIELDS_BYTES_MAX {
            return Err(invalid(&format!("its text fields have more than {FIELDS_BYTES_MAX} bytes")));
        }
        let [name, text] = [&name, &text].map(|text| utf8_percent_encode(text, NON_ALPHANUMERIC));
        fields += &format!("{name}={text}&");
    }
    Ok((fields, file))
}

#[derive(Template)]
#[template(path = "settings_form.html")]
pub(super) struct SettingsForm<'a> {
    settings: Option<Settings>,
    values: &'a [(String, String)],
    /// Appended to the name of each field.
    suffix: String,
}

impl<'a> SettingsForm<'a> {
    pub(super) fn new(kind: &str, values: &'a [(String, String)], suffix: String) -> Self {
        Self { settings: settings_of_kind(kind), values, suffix }
    }

    /// Keeps only some of the fields.
    pub(super) fn only(mut self, is_kept: impl Fn(&Field) -> bool) -> Self {
        if let Some(settings) = &mut self.settings {
            settings.fields.retain(is_kept);
        }
        self
    }

    pub(super) fn has_fields(&self) -> bool {
        self.settings.as_ref().is_some_and(|settings| !settings.fields.is_empty())
    }

    pub(super) fn is_used(&self) -> bool {
        self.settings.iter().flat_map(|settings| &settings.fields).any(|field| !self.value(&field.name).is_empty())
    }

    pub(super) fn help(&self) -> &str {
        self.settings.as_ref().map_or("", |settings| &settings.help)
    }

    fn value(&self, name: &str) -> &str {
        self.values.iter().find(|(field, _)| field == name).map_or("", |(_, value)| value)
    }

    fn is_on(&self, name: &str) -> bool {
        matches!(self.value(name), "true" | "on")
    }

    /// Turns `time_zone` into `Time zone`, `ca_pem` into `CA PEM`, and `timeout_ms` into `Timeout`.
    fn label(&self, field: &Field) -> String {
        let word = |word: &str| match word {
            "ca" | "pem" | "url" => word.to_uppercase(),
            "oauth" => "OAuth".to_owned(),
            _ => word.to_owned(),
        };
        let words = field.name.trim_end_matches("_ms").split('_').map(word).collect::<Vec<_>>().join(" ");
        words[..1].to_uppercase() + &words[1..]
    }

    fn has_lines(&self, field: &Field) -> bool {
        matches!(field.kind, FieldKind::Pem | FieldKind::Arguments)
            || ["body", "public_key", "holidays", "host_keys"].contains(&field.name.as_str())
    }

    /// The part of the help that explains how to type the value.
    fn syntax(&self, field: &Field) -> &'static str {
        match field.kind {
            FieldKind::List => " Separate multiple values with commas.",
            FieldKind::Arguments => " Write one on each line; `\"\"` is an empty argument.",
            FieldKind::Milliseconds => " In ms, or with a unit: 10 s.",
            _ => "",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn multipart_body_is_split_into_fields_and_file() {
        let body = "--x\r\nContent-Disposition: form-data; name=\"alias\"\r\n\r\na&b=ü\r\n\
            --x\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a.p12\"\r\n\
            Content-Type: application/octet-stream\r\n\r\n0\r\n--y\r\n--x--\r\n";
        let (fields, file) = parts_of("multipart/form-data; boundary=x", Bytes::from(body)).await.unwrap();
        assert_eq!((fields.as_str(), &file[..]), ("alias=a%26b%3D%C3%BC&file=a%2Ep12&", &b"0\r\n--y"[..]));
    }

    #[tokio::test]
    async fn malformed_multipart_bodies_are_rejected() {
        for (content_type, body) in [
            ("multipart/form-data", "--x--\r\n"),
            ("multipart/form-data; boundary=x", ""),
            ("multipart/form-data; boundary=x", "--x\r\nContent-Disposition: form-data; name=\"a\"\r\n\r\nb"),
        ] {
            assert!(parts_of(content_type, Bytes::from(body)).await.is_err(), "{content_type}: {body}");
        }
    }
}
