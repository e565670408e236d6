//! A form that was sent: by whom, and what is in it.

use std::future::Future;
use std::pin::Pin;

use actix_web::dev::Payload;
use actix_web::{FromRequest, HttpMessage, HttpRequest, web};
use flotilla_config::text::{self, SecretTextError};
use flotilla_config::{Mismatch, parse_seconds};
use flotilla_credentials::random_bytes;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::Visitor;
use super::refusal::Refusal;
use super::refused_form::SentFields;
use crate::error::ApiError;
use crate::problems::Code;
use crate::server::{Credential, Precondition, identify_with, read_body};

/// The fields of a form whose hidden field `csrf` is right.
pub(super) struct Form<T> {
    pub(super) visitor: Visitor,
    pub(super) fields: T,
}

/// What every form of ours has.
#[derive(Deserialize)]
struct Signature {
    csrf: String,
}

impl<T: DeserializeOwned + 'static> FromRequest for Form<T> {
    type Error = Refusal;
    type Future = Pin<Box<dyn Future<Output = Result<Self, Refusal>>>>;

    fn from_request(request: &HttpRequest, payload: &mut Payload) -> Self::Future {
        let (request, body) = (request.clone(), fields_of(request, payload));
        Box::pin(async move {
            let text = body.await?;
            let form = Self { visitor: visitor_of(&request, &text).await?, fields: read(&text)? };
            request.extensions_mut().insert(SentFields(read(&text)?));
            Ok(form)
        })
    }
}

/// Who sent fields that have the right token.
pub(super) async fn visitor_of(request: &HttpRequest, fields: &str) -> Result<Visitor, Refusal> {
    let Signature { csrf } = read(fields)?;
    let caller = identify_with(request, csrf.as_bytes()).await;
    let caller = caller.map_err(|error| Refusal::of_page(request, error))?;
    // A browser adds a name and password by itself, to a form of whatever site; only a session has a token that is checked.
    if !matches!(caller.credential, Credential::Session(_)) {
        return Err(ApiError::new(Code::CsrfTokenWrong, "forms of the console are for sessions").into());
    }
    Ok(Visitor::new(request, caller)?)
}

/// The body as text; bounded in size and time as any other.
pub(super) fn fields_of(
    request: &HttpRequest,
    payload: &mut Payload,
) -> impl Future<Output = Result<String, Refusal>> + use<> {
    let body = read_body(request, payload, "application/x-www-form-urlencoded");
    async move { String::from_utf8(body.await?.into()).map_err(|error| invalid(&error).into()) }
}

/// Fields that are not asked for are left out: each reader takes its own.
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
    /// Nothing, if the field is wrong; then [`Checks::end`] fails.
    pub(super) fn take<T>(&mut self, field: Result<T, ApiError>) -> Option<T> {
        field.map_err(|error| self.0.push(error)).ok()
    }

    pub(super) fn end(self) -> Result<(), Refusal> {
        if self.0.is_empty() { Ok(()) } else { Err(Refusal::Fields(self.0)) }
    }
}

/// A key for a form that must not do its thing twice.
pub(super) fn draw_key() -> Result<String, ApiError> {
    let drawn = random_bytes::<16>().map_err(|error| ApiError::internal(error.to_string()))?;
    Ok(drawn.iter().map(|byte| format!("{byte:02x}")).collect())
}

/// Of a form that makes something: version 0, so that one that is there is not changed by mistake.
pub(super) const ONLY_NEW: Precondition = Precondition(Some(0));

/// The refusal of [`ONLY_NEW`] in the words of a form, which has no conditions to be left out.
pub(super) fn name_taken(error: ApiError) -> ApiError {
    if error.code != Code::VersionConflict {
        return error;
    }
    let taken = ApiError::new(Code::NameTaken, "this name exists already");
    taken.at("name").mend("choose another name, or open the existing entry from its list")
}

/// A file that somebody chose, as text.
pub(super) fn text_of(file: &[u8]) -> Result<String, ApiError> {
    text::decode(file).map_err(|error| ApiError::invalid("file", error.to_string()))
}

/// A password that is given to somebody. They type it as they see it.
pub(super) fn new_password(text: String) -> Result<String, ApiError> {
    match text::new_secret(text.as_bytes()) {
        Err(error @ SecretTextError::Blank) => Err(ApiError::invalid("password", error.to_string())),
        // What else is wrong with it, its own check says.
        _ => Ok(text),
    }
}

/// A time in seconds. A number alone counts the unit that the form names.
pub(super) fn seconds(field: &str, text: &str, unit_s: u64) -> Result<u64, ApiError> {
    let wrong = |error: Mismatch| ApiError::invalid(field, error.message).mend(error.mend);
    let count = parse_seconds(text).map_err(wrong)?;
    if !text.trim().bytes().all(|byte| byte.is_ascii_digit()) {
        return Ok(count);
    }
    count.checked_mul(unit_s).ok_or_else(|| ApiError::invalid(field, format!("'{text}' is too long a time")))
}

/// A field that was left empty is absent.
pub(super) fn filled(text: &str) -> Option<String> {
    Some(text.trim()).filter(|text| !text.is_empty()).map(ToOwned::to_owned)
}
