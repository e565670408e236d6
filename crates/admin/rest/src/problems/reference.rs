//! Generates the manual's page of problem codes.

use std::fmt::Write;

use super::Code;

const HEAD: &str = "# REST problem codes

This page lists each `code` of the problem documents (RFC 9457) that `/api/v2.0/` returns, with its remedy. A document's `type` links to
the same text on the responding node, at `/api/v2.0/problems/CODE`: HTML for a browser, plain text otherwise. For general terms, gateway
errors and start-up failures, see [errors](errors.md).

| code | status | meaning | what to do |
|---|---|---|---|
";

/// The contents of `docs/reference/problems.md`.
pub fn reference_page() -> String {
    let mut page = HEAD.to_owned();
    for code in Code::ALL {
        let statuses: Vec<&str> = code.statuses().iter().map(|status| status.as_str()).collect();
        let more = code.see().map(|see| format!(": [more](../{see})")).unwrap_or_default();
        let name = code.name();
        let title = code.title();
        let remedy = code.remedy();
        let _ = writeln!(page, "| `{name}` | {} | {title} | {remedy}{more} |", statuses.join(", "));
    }
    page
}
