//! The parts that all API reference pages share.

use askama::Template;

pub(crate) const STYLE: &str = include_str!("style.css");
pub(crate) const STYLE_PATH: &str = "/reader.css";

/// Allows only our style sheet, so no script can run in these pages, regardless of their content.
pub(crate) const CONTENT_SECURITY_POLICY: &str =
    "default-src 'none'; style-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

/// Pages contain only built-in text, so the first test that requests a page would reveal any rendering failure.
pub(super) fn rendered(page: &impl Template) -> String {
    page.render().unwrap_or_else(|error| {
        tracing::error!(%error, "an API reference page could not be rendered");
        String::new()
    })
}
