//! Lets partners switch their second factor on and off, and make recovery codes. Each change needs the password and a code, so an open
//! session is not enough.

use actix_web::HttpResponse;
use actix_web::http::{StatusCode, header};
use actix_web::web::Payload;
use askama::Template;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use flotilla_credentials::{
    Authenticator, BasicCredentials, CODE_SECRET_BYTES, authenticator, qr_picture, random_bytes,
};
use flotilla_file_space::second_factor::{check_code, renew_recovery_codes, switch_off, switch_on};
use flotilla_file_space::{Problem, check_password_of_any_age, codes};
use flotilla_languages::{Language, Text};
use flotilla_model::{AccountName, Protocol, State, partners};
use serde::Deserialize;
use zeroize::Zeroizing;

use crate::access::{COOKIE_AFTER_CODE, Session};
use crate::context::Context;
use crate::page::form::{bad, read_signed};
use crate::page::frame::{Frame, html, see_other};
use crate::page::language;
use crate::page::target::SECOND_FACTOR;
use crate::request::head::RequestHead;

/// A secret in the forms that a page shows.
pub(super) struct SetUp {
    pub(super) authenticator: Authenticator,
    pub(super) picture: String,
    /// For the form. The cluster stores nothing until a code proves that the app has the secret.
    secret: String,
}

impl SetUp {
    pub(super) fn new(secret: &[u8], login: &AccountName, frame: &Frame) -> Result<Self, Problem> {
        let authenticator = authenticator(secret, login.as_str(), &frame.company);
        let authenticator = authenticator.ok_or_else(|| internal("cannot build a URI from the secret"))?;
        Ok(Self { picture: qr_picture(&authenticator.uri), authenticator, secret: URL_SAFE_NO_PAD.encode(secret) })
    }
}

#[derive(Template)]
#[template(path = "own_factor.html")]
struct FactorPage {
    frame: Frame,
    /// Why this login cannot change anything here.
    obstacle: Option<Text>,
    /// `None` if the login has a second factor.
    set_up: Option<SetUp>,
    covers_keys: bool,
    codes_left: usize,
    may_switch_off: bool,
    notice: Option<Text>,
    error: Option<String>,
}

#[derive(Template)]
#[template(path = "recovery_codes.html")]
struct RecoveryCodesPage<'a> {
    frame: Frame,
    codes: Vec<String>,
    next: &'a str,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Deed {
    On,
    Off,
    Codes,
}

#[derive(Deserialize)]
struct Fields {
    deed: Deed,
    password: String,
    code: String,
    #[serde(default)]
    secret: String,
}

impl Fields {
    fn secret(&self) -> Option<[u8; CODE_SECRET_BYTES]> {
        URL_SAFE_NO_PAD.decode(&self.secret).ok()?.try_into().ok()
    }
}

fn internal(error: impl std::fmt::Display) -> Problem {
    Problem::new(&codes::INTERNAL, error)
}

pub(super) fn recovery_codes_page(frame: Frame, codes: Vec<String>, next: &str) -> HttpResponse {
    html(StatusCode::OK, &RecoveryCodesPage { frame, codes, next })
}

fn obstacle(state: &State, login: &AccountName, language: Language) -> Option<Text> {
    let person = state.partners.login_row(login).and_then(|row| row.password.directory_person());
    let source = person.and_then(|person| state.integrations.get(&person.directory));
    source.is_some_and(|row| row.kind == flotilla_oidc::KIND).then(|| language.text("factor.provider"))
}

fn may_switch_off(state: &State, login: &AccountName) -> bool {
    let is_required = |protocol: &Protocol| partners::is_code_required(state, login, *protocol);
    state.partners.second_factor(login).is_some_and(|factor| factor.is_own)
        && ![Protocol::Https, Protocol::Sftp].iter().any(is_required)
}

/// `secret` is the one that the previous form showed, which the app may have scanned already.
fn page(
    head: RequestHead<'_>,
    session: &Session,
    secret: Option<[u8; CODE_SECRET_BYTES]>,
) -> Result<FactorPage, Problem> {
    let state = &session.state;
    let login = &session.login;
    let frame = Frame::of(session, head);
    let factor = state.partners.second_factor(login);
    let secret = secret.map_or_else(random_bytes::<CODE_SECRET_BYTES>, Ok).map_err(internal)?;
    let limits = state.login(login).map(|login| login.limits()).unwrap_or_default();
    Ok(FactorPage {
        obstacle: obstacle(state, login, frame.language),
        set_up: factor.is_none().then(|| SetUp::new(&secret, login, &frame)).transpose()?,
        covers_keys: limits.iter().any(|settings| settings.code_protocols().contains(&Protocol::Sftp)),
        codes_left: factor.map_or(0, |factor| factor.recovery_codes.len()),
        may_switch_off: may_switch_off(state, login),
        notice: frame.notice(head),
        error: None,
        frame,
    })
}

pub(super) fn show(head: RequestHead<'_>, session: &Session) -> Result<HttpResponse, Problem> {
    Ok(html(StatusCode::OK, &page(head, session, None)?))
}

pub(super) async fn change(
    context: &Context,
    head: RequestHead<'_>,
    session: Session,
    payload: Payload,
) -> Result<HttpResponse, Problem> {
    let fields: Fields = read_signed(context, head, &session, payload).await?;
    let changed = carry_out(context, head, &session, &fields).await;
    let mut page = page(head, &session, fields.secret())?;
    let (status, error) = match changed {
        Ok(Some(answer)) => return Ok(answer),
        Ok(None) => (StatusCode::UNAUTHORIZED, page.frame.text("code.wrong").to_string()),
        Err(problem) if problem.is_of(&codes::UNAUTHORIZED) => {
            (StatusCode::UNAUTHORIZED, page.frame.text("factor.password-wrong").to_string())
        }
        Err(problem) => (problem.code().status, page.frame.explain(&problem)),
    };
    page.error = Some(error);
    Ok(html(status, &page))
}

/// Returns `None` if the code is wrong.
async fn carry_out(
    context: &Context,
    head: RequestHead<'_>,
    session: &Session,
    fields: &Fields,
) -> Result<Option<HttpResponse>, Problem> {
    let login = &session.login;
    let language = language::of(&session.state, head);
    if let Some(text) = obstacle(&session.state, login, language) {
        return Err(bad("the second factor cannot be changed here").explained(text));
    }
    let credentials = BasicCredentials { name: login.to_string(), password: Zeroizing::new(fields.password.clone()) };
    check_password_of_any_age(context, &credentials, head.client()).await?;
    let state = context.latest_or_refuse().await?;
    let client = head.client();
    let shown = |codes| recovery_codes_page(Frame::of(session, head), codes, SECOND_FACTOR);
    let factor = match (&fields.deed, state.partners.second_factor(login)) {
        (Deed::On, None) => {
            let secret = fields.secret().ok_or_else(|| bad("the form has no secret"))?;
            // From now on, the login's sessions count only if they have shown a code. This one just has.
            let cookie = COOKIE_AFTER_CODE.set(&session.cookie, &context.secrets.current()).map_err(internal)?;
            let cookie = header::HeaderValue::from_str(&cookie).map_err(internal)?;
            let Some(codes) = switch_on(context, login, client, &secret, &fields.code).await? else { return Ok(None) };
            let mut answer = shown(codes);
            answer.headers_mut().insert(header::SET_COOKIE, cookie);
            return Ok(Some(answer));
        }
        (Deed::Off, Some(_)) if !may_switch_off(&state, login) => {
            return Err(bad("the second factor is required").explained(language.text("factor.required")));
        }
        (Deed::Off | Deed::Codes, Some(factor)) => factor,
        // The form was sent twice, or is older than a change.
        _ => return Ok(Some(see_other(SECOND_FACTOR))),
    };
    if !check_code(context, login, client, Some(factor), &fields.code).await? {
        return Ok(None);
    }
    if matches!(fields.deed, Deed::Codes) {
        return Ok(Some(shown(renew_recovery_codes(context, login, client, factor).await?)));
    }
    switch_off(context, login, client).await?;
    Ok(Some(super::login::left("factor-off")))
}
