//! Template filters for the texts of the OpenAPI document.

#![expect(unreachable_pub, reason = "the filter macro generates public items, but this module is private")]

use askama::filters::Safe;
use askama::{Template, Values};

use super::inline_text::InlineText;
use super::schema;

/// Renders text that contains code in backticks.
#[askama::filter_fn]
pub(super) fn words(text: &str, _: &dyn Values) -> askama::Result<Safe<String>> {
    InlineText(text).render().map(Safe)
}

/// The anchor of a schema on the page.
#[askama::filter_fn]
pub(super) fn anchor(name: &str, _: &dyn Values) -> askama::Result<String> {
    Ok(schema::anchor(name))
}
