//! Login and logout.

use actix_web::http::StatusCode;
use actix_web::http::header::{COOKIE, SET_COOKIE};
use actix_web::{HttpRequest, HttpResponse, web};
use askama::Template;
use flotilla_api::SessionRequest;
use flotilla_model::{AccountName, IntegrationName};
use flotilla_oidc::Side;
use serde::Deserialize;

use super::sign_on::{forward, set};
use crate::Admin;
use crate::assets::{ASSETS, Assets};
use crate::error::ApiError;
use crate::form::{fields_of, filled, read};
use crate::problems::Code;
use crate::refusal::html;
use crate::resources::sessions;
use crate::server::{Anybody, Body};
use crate::{Answer, Form, LOGIN_PATH, START_PATH, see_other};

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/login").get(show).post(log_in)).service(web::resource("/logout").post(log_out));
}

#[derive(Template)]
#[template(path = "login.html")]
struct LoginPage<'a> {
    assets: &'static Assets,
    cluster: String,
    node: String,
    next: &'a str,
    name: &'a str,
    asks_code: bool,
    error: Option<&'a ApiError>,
    /// Why the visitor has to log in again.
    reason: Option<&'static str>,
    /// OpenID providers.
    sign_ons: Vec<IntegrationName>,
}

#[derive(Deserialize)]
struct Login {
    name: String,
    password: String,
    #[serde(default)]
    code: String,
    #[serde(default)]
    next: String,
}

#[derive(Deserialize)]
struct LoginQuery {
    #[serde(default)]
    next: String,
    #[serde(default)]
    ended: String,
}

async fn show(admin: web::Data<Admin>, query: web::Query<LoginQuery>) -> HttpResponse {
    let reason = match query.ended.as_str() {
        "session" => Some(
            "Your session has ended: it was idle for too long, reached its maximum length, or was ended. Log in to continue where you were.",
        ),
        "password" => Some("Your password was changed. Log in with the new one."),
        "form" => Some("Your session had ended, so nothing was saved. Log in to return to the form."),
        _ => None,
    };
    html(StatusCode::OK, &LoginPage { reason, ..login_page(&admin, &query.next, "", None) })
}

pub(super) fn form(
    admin: &Admin,
    status: StatusCode,
    next: &str,
    name: &str,
    error: Option<&ApiError>,
) -> HttpResponse {
    html(status, &login_page(admin, next, name, error))
}

fn login_page<'a>(admin: &Admin, next: &'a str, name: &'a str, error: Option<&'a ApiError>) -> LoginPage<'a> {
    let facts = admin.parts().facts.status();
    let sign_ons = admin.parts().sign_ons.as_ref();
    LoginPage {
        assets: &ASSETS,
        cluster: admin.view().state.cluster().name.clone(),
        node: format!("node {} · {}", facts.node, facts.name),
        next,
        name,
        asks_code: error.is_some_and(|error| error.code == Code::SecondFactorRequired),
        error,
        reason: None,
        sign_ons: sign_ons.map_or_else(Vec::new, |sign_ons| sign_ons.offered(Side::Administrators)),
    }
}

async fn log_in(admin: web::Data<Admin>, request: HttpRequest, payload: web::Payload) -> Answer {
    let mut payload = payload.into_inner();
    let login: Login = read(&fields_of(&request, &mut payload).await?)?;
    let Login { name, password, code, next } = login;
    let wanted = SessionRequest { name: name.trim().to_owned(), password, code: filled(&code) };
    match sessions::open(admin.clone(), request, Body(wanted)).await {
        Ok(opened) => {
            let mut answer = see_other(local(&next));
            for cookie in opened.headers().get_all(SET_COOKIE) {
                answer.headers_mut().append(SET_COOKIE, cookie.clone());
            }
            Ok(answer)
        }
        Err(mut error) => {
            let is_reserve = admin.view().state.members.is_reserve(admin.parts().facts.status().node);
            if is_reserve && error.status == StatusCode::SERVICE_UNAVAILABLE {
                error.detail = "this node is a reserve, and a login needs its main cluster; run 'flotilla reserve status' on its host".to_owned();
            }
            Ok(form(&admin, error.status, &next, &name, Some(&error)))
        }
    }
}

/// Restricts the redirect to console pages, because `next` comes from the URL.
pub(super) fn local(next: &str) -> &str {
    let is_local = next.starts_with("/console/")
        && !next.starts_with(LOGIN_PATH)
        && next.bytes().all(|byte| byte.is_ascii_graphic());
    if is_local { next } else { START_PATH }
}

#[derive(Deserialize)]
struct Nothing {}

async fn log_out(request: HttpRequest, Form { visitor, fields: Nothing {} }: Form<Nothing>) -> Answer {
    let admin = visitor.admin.clone();
    let name = AccountName::parse(&visitor.caller.name).ok();
    let ended = sessions::end_current(visitor.admin, request.clone(), Anybody(visitor.caller)).await?;
    // Log out at the provider too; otherwise the next click on its login button would log the user straight back in.
    let state = admin.view().state;
    let person = name.and_then(|name| state.administrators.get(&name)).and_then(|row| row.password.directory_person());
    let cookies: Vec<_> = request.headers().get_all(COOKIE).filter_map(|value| value.to_str().ok()).collect();
    let provider = match (&admin.parts().sign_ons, person) {
        (Some(sign_ons), Some(person)) => sign_ons.logout(Side::Administrators, person, &cookies).await,
        _ => None,
    };
    let mut answer = match &provider {
        Some(provider) => forward("You are logged out", &provider.location),
        None => see_other(LOGIN_PATH),
    };
    set(&mut answer, &provider.map(|provider| provider.cookies).unwrap_or_default())?;
    for cookie in ended.headers().get_all(SET_COOKIE) {
        answer.headers_mut().append(SET_COOKIE, cookie.clone());
    }
    Ok(answer)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn login_redirects_only_to_console_pages() {
        assert_eq!(local("/console/queue?state=dead"), "/console/queue?state=dead");
        for other in [
            "",
            "/",
            "//evil.example/console/",
            "https://evil.example/",
            "/console/login?next=x",
            "/console/\r\nx",
            "/api/v2.0/",
        ] {
            assert_eq!(local(other), START_PATH, "{other}");
        }
    }
}
