//! The language of a page: the one chosen with the switch, else the browser's wish, else `PartnerPage.language`.

use actix_web::HttpResponse;
use actix_web::http::header::{self, HeaderValue};
use actix_web::web::Query;
use flotilla_languages::Language;
use flotilla_model::State;
use serde::Deserialize;

use crate::page::brand::parameters;
use crate::page::frame::see_other;
use crate::page::target::ROOT;
use crate::request::head::RequestHead;

const COOKIE: &str = "__Host-flotilla-language=";
/// A year. The cookie also goes with a link from a mail.
const ATTRIBUTES: &str = "Path=/; Secure; HttpOnly; SameSite=Lax; Max-Age=31536000";

pub(crate) fn of(state: &State, head: RequestHead<'_>) -> Language {
    let lines = |name: header::HeaderName| head.headers.get_all(name).filter_map(|value| value.to_str().ok());
    let mut cookies = lines(header::COOKIE).flat_map(|line| line.split(';'));
    let chosen = cookies.find_map(|cookie| Language::find(cookie.trim().strip_prefix(COOKIE)?));
    let wished = chosen.or_else(|| lines(header::ACCEPT_LANGUAGE).find_map(Language::preferred));
    wished.or_else(|| Language::find(&parameters(state).partner_language())).unwrap_or_else(Language::english)
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Choice {
    to: String,
    next: String,
}

/// Remembers the choice, and returns to the page with the switch.
pub(super) fn switch(head: RequestHead<'_>) -> HttpResponse {
    let choice = Query::<Choice>::from_query(head.uri.query().unwrap_or_default());
    let Choice { to, next } = choice.map(Query::into_inner).unwrap_or_default();
    let mut answer = see_other(if is_own_address(&next) { &next } else { ROOT });
    let cookie = Language::find(&to).map(|language| format!("{COOKIE}{}; {ATTRIBUTES}", language.tag()));
    if let Some(cookie) = cookie.and_then(|cookie| HeaderValue::from_str(&cookie).ok()) {
        answer.headers_mut().insert(header::SET_COOKIE, cookie);
    }
    answer
}

/// Browsers read `//host` and `/\host` as another site.
fn is_own_address(next: &str) -> bool {
    matches!(next.as_bytes(), [b'/', b'a'..=b'z', rest @ ..] if rest.iter().all(u8::is_ascii_graphic))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_switch_returns_only_to_this_site() {
        assert!(is_own_address("/web/files/in/?contains=a%20b"));
        for other in ["", "/", "//example.org", "/\\example.org", "https://example.org/", "/web/\r\nx"] {
            assert!(!is_own_address(other), "{other}");
        }
    }
}
