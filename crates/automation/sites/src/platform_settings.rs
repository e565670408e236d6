//! Checks the settings that only Azure, SMB and APIs have.

use std::collections::BTreeSet;

use flotilla_config::SiteSettings;

use crate::SiteKind;
use crate::address::{InvalidField, in_field, is_label, require};
use crate::api::{OWN_HEADERS, without_query};
use crate::names::check_path;

/// The headers that carry a login or decide which bytes are transferred.
const RESERVED_HEADERS: [&str; 8] = [
    "authorization",
    "proxy-authorization",
    "cookie",
    "connection",
    "range",
    "if-none-match",
    "accept-encoding",
    "content-encoding",
];
const OWN_TOKEN_PARAMETERS: [&str; 5] = ["grant_type", "client_id", "client_secret", "scope", "password"];

pub(crate) fn checks(kinds: &[&SiteKind], settings: &SiteSettings) -> Vec<Result<(), InvalidField>> {
    let given = [
        ("oauth_token_url", settings.oauth_token_url.is_some()),
        ("method", settings.method.is_some()),
        ("content_type", settings.content_type.is_some()),
        ("secret_header", settings.secret_header.is_some()),
        ("headers", !settings.headers.is_empty()),
        ("query", !settings.query.is_empty()),
        ("idempotent", settings.idempotent),
        ("downloads", !settings.downloads.is_empty()),
        ("skip_encryption", settings.skip_encryption),
    ];
    let suits = |(field, is_set): (&'static str, bool)| {
        require(
            !is_set || kinds.iter().all(|kind| kind.has(field)),
            field,
            "this kind of site does not have this setting",
        )
    };
    let downloads = settings.downloads.iter().map(|path| in_field("downloads", check_path(without_query(path))));
    given
        .map(suits)
        .into_iter()
        .chain(of_login(kinds, settings))
        .chain(of_requests(settings))
        .chain(of_fixed_values(settings))
        .chain(downloads)
        .collect()
}

fn of_login(kinds: &[&SiteKind], settings: &SiteSettings) -> Vec<Result<(), InvalidField>> {
    let SiteSettings { user, secret_header, oauth_token_url, oauth_client_id, oauth_scope, .. } = settings;
    let is_a = |scheme| kinds.iter().any(|kind| kind.scheme() == scheme);
    let has_oauth = oauth_token_url.is_some();
    let is_authorization = secret_header.as_deref().is_some_and(|name| name.eq_ignore_ascii_case("authorization"));
    let logins = usize::from(user.is_some()) + usize::from(has_oauth) + usize::from(is_authorization);
    let is_header = secret_header
        .as_deref()
        .is_none_or(|name| is_label(name) && !OWN_HEADERS.contains(&name.to_ascii_lowercase().as_str()));
    let is_account = user.as_deref().is_none_or(|name| {
        (3..=24).contains(&name.len()) && name.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit())
    });
    vec![
        require(has_oauth == oauth_client_id.is_some(), "oauth_client_id", "set this together with `oauth_token_url`"),
        require(has_oauth || oauth_scope.is_none(), "oauth_scope", "this setting needs `oauth_token_url`"),
        require(has_oauth || !settings.oauth_basic, "oauth_basic", "this setting needs `oauth_token_url`"),
        require(
            has_oauth || settings.oauth_parameters.is_empty(),
            "oauth_parameters",
            "this setting needs `oauth_token_url`",
        ),
        require(is_header, "secret_header", "give the name of a header, such as X-API-Key"),
        require(
            !is_a("api") || logins <= 1,
            "user",
            "choose one of `user`, `secret_header=Authorization` and `oauth_token_url`",
        ),
        require(!is_a("azure") || is_account, "user", "a storage account has 3 to 24 lower-case letters and digits"),
    ]
}

/// The name in one `NAME=VALUE` of a query, if the pair is valid.
fn parameter_name(pair: &str) -> Option<&str> {
    let is_encoded = pair.bytes().all(|byte| byte.is_ascii_graphic() && !b"&#".contains(&byte));
    pair.split_once('=').map(|(name, _)| name).filter(|name| is_encoded && !name.is_empty())
}

fn is_fixed_header(line: &str, settings: &SiteSettings) -> bool {
    let Some((name, value)) = line.split_once(':') else { return false };
    let mut taken = OWN_HEADERS.into_iter().chain(RESERVED_HEADERS);
    let is_taken = taken.any(|own| own.eq_ignore_ascii_case(name))
        || settings.secret_header.as_deref().is_some_and(|own| own.eq_ignore_ascii_case(name));
    is_label(name) && !is_taken && value.is_ascii() && !value.contains(char::is_control)
}

fn of_fixed_values(settings: &SiteSettings) -> Vec<Result<(), InvalidField>> {
    let are_headers = settings.headers.iter().all(|line| is_fixed_header(line, settings));
    let is_query = settings.query.iter().all(|pair| parameter_name(pair).is_some());
    let are_parameters = settings
        .oauth_parameters
        .iter()
        .all(|pair| parameter_name(pair).is_some_and(|name| !OWN_TOKEN_PARAMETERS.contains(&name)));
    vec![
        require(are_headers, "headers", "write NAME:VALUE, but no login and no header that Flotilla sets"),
        require(is_query, "query", "write NAME=VALUE, encoded as in a URL"),
        require(are_parameters, "oauth_parameters", "write NAME=VALUE as in a URL, but no login, grant or scope"),
    ]
}

fn of_requests(settings: &SiteSettings) -> Vec<Result<(), InvalidField>> {
    let method = settings.method.as_deref().unwrap_or("post");
    let is_word =
        |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_graphic() && !b"\"\\".contains(&byte));
    let is_field = settings.form_field.as_deref().is_none_or(|name| method == "form" && is_word(name));
    let is_type = settings
        .content_type
        .as_deref()
        .is_none_or(|text| text.contains('/') && text.is_ascii() && !text.contains(char::is_control));
    let paths: BTreeSet<_> = settings.downloads.iter().map(|download| without_query(download)).collect();
    vec![
        require(["post", "form", "put"].contains(&method), "method", "use post, form or put"),
        require(method != "put" || !settings.idempotent, "idempotent", "this setting needs the method post or form"),
        require(is_field, "form_field", "give one word, with `method=form`"),
        require(is_type, "content_type", "give a media type such as application/xml"),
        require(paths.len() == settings.downloads.len(), "downloads", "two entries have the same path: use two sites"),
    ]
}
