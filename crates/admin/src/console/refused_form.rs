//! Refusals for an administrator who is logged in: within the menu, and with the input of a form.
//!
//! The script puts the reasons of this page at the fields of the original form. Without scripts, the page shows the wrong fields again, and
//! sends the others unseen.

use actix_web::body::{BoxBody, MessageBody};
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::middleware::Next;
use actix_web::{HttpMessage, HttpRequest, HttpResponse};
use askama::Template;

use super::refusal::{Refusal, html, in_words};
use super::{Frame, Section, Visitor, filters};
use crate::error::ApiError;

/// The fields of the form that a request has brought.
#[derive(Clone, Default)]
pub(super) struct SentFields(pub(super) Vec<(String, String)>);

/// Fields of REST, and their names in forms that call them otherwise.
const NAMES_IN_FORMS: [(&str, &str); 8] = [
    ("urls", "address"),
    ("urls", "issuer"),
    ("password", "code"),
    ("sessions_max", "sessions"),
    ("bytes_per_second", "bandwidth"),
    ("quota_bytes", "quota_mb"),
    ("lifetime_s", "days"),
    ("lifetime_s", "hours"),
];

/// Fields whose values never return to the browser.
const SECRETS: [&str; 8] = ["password", "old", "again", "current", "code", "private_key", "passphrase", "secret"];

impl SentFields {
    fn has(&self, name: &str) -> bool {
        self.0.iter().any(|(sent, _)| sent == name)
    }

    /// The field of the form that an error of REST is about: `rights[2].folder` is `rights`, and `directory.base_dn` is `base_dn`.
    fn field_of(&self, error: &ApiError) -> Option<String> {
        let field = error.field.as_deref()?;
        let words = std::iter::once(field).chain(field.rsplit(['.', '[']));
        let renamed = |word| NAMES_IN_FORMS.iter().filter(move |(name, _)| *name == word).map(|(_, name)| *name);
        let mut names = words.flat_map(|word| std::iter::once(word).chain(renamed(word)));
        Some(names.find(|name| self.has(name)).unwrap_or(field).to_owned())
    }
}

#[derive(Template)]
#[template(path = "refused.html")]
struct RefusedPage {
    frame: Frame,
    errors: Vec<ApiError>,
    /// Empty unless a field can be corrected.
    fields: Vec<Field>,
}

struct Field {
    name: String,
    value: String,
    is_wrong: bool,
    /// A secret that was entered, and has to be entered again.
    is_secret: bool,
}

impl Field {
    fn label(&self) -> String {
        self.name.replace('_', " ")
    }
}

pub(super) async fn within_frame(
    request: ServiceRequest,
    next: Next<impl MessageBody + 'static>,
) -> actix_web::Result<ServiceResponse<BoxBody>> {
    let answer = next.call(request).await?;
    let refusal = answer.response().error().and_then(|error| error.as_error::<Refusal>());
    Ok(match refusal.and_then(|refusal| page(answer.request(), refusal.errors())) {
        Some(page) => answer.into_response(page),
        None => answer.map_into_boxed_body(),
    })
}

fn page(request: &HttpRequest, errors: &[ApiError]) -> Option<HttpResponse> {
    let (first, visitor) = (errors.first()?, request.extensions().get::<Visitor>()?.clone());
    let sent = request.extensions().get::<SentFields>().cloned().unwrap_or_default();
    let errors: Vec<_> =
        errors.iter().map(|error| ApiError { field: sent.field_of(error), ..in_words(error) }).collect();
    let field = |(name, value): (String, String)| {
        let is_secret = SECRETS.contains(&name.as_str()) && !value.is_empty();
        let is_wrong = errors.iter().any(|error| error.field.as_ref() == Some(&name));
        Field { value: if is_secret { String::new() } else { value }, name, is_wrong, is_secret }
    };
    let mut fields: Vec<_> = sent.0.into_iter().map(field).collect();
    if fields.iter().all(|field| !field.is_wrong) {
        fields.clear();
    }
    let frame = Frame { notice: None, ..visitor.frame(first.code.title(), Section::Own) };
    Some(html(first.status, &RefusedPage { frame, errors, fields }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_of_rest_finds_its_field_in_the_form() {
        let sent = SentFields(["issuer", "rights", "base_dn", "hours"].map(|name| (name.into(), String::new())).into());
        for (field, expected) in [
            ("rights[2].folder", "rights"),
            ("directory.base_dn", "base_dn"),
            ("urls[0]", "issuer"),
            ("lifetime_s", "hours"),
            ("other", "other"),
        ] {
            assert_eq!(sent.field_of(&ApiError::invalid(field, "")).as_deref(), Some(expected));
        }
    }
}
