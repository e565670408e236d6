//! Login through the company's sign-on provider.

use actix_web::http::StatusCode;
use actix_web::http::header::{CONTENT_SECURITY_POLICY, COOKIE, HeaderValue, SET_COOKIE};
use actix_web::{HttpRequest, HttpResponse, web};
use askama::Template;
use flotilla_model::IntegrationName;
use flotilla_oidc::{
    Callback, Departure, ProviderError, SAML_FORM_BYTES_MAX, SAML_REQUEST_POLICY, SamlForm, Side, SignOnError, SignOns,
};
use serde::Deserialize;

use super::login::{form, local};
use crate::Admin;
use crate::assets::{ASSETS, Assets};
use crate::error::ApiError;
use crate::problems::Code;
use crate::refusal::html;
use crate::resources::sessions;
use crate::see_other;
use crate::server::remote_address;

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(
            web::resource("/sso/callback")
                .app_data(web::FormConfig::default().limit(SAML_FORM_BYTES_MAX))
                .get(redirected)
                .post(posted),
        )
        .service(web::resource("/sso/{name}").get(begin))
        .service(web::resource("/sso/{name}/logout").post(logged_out));
}

/// A page that forwards the browser to another page. An HTTP redirect would not work: browsers send a new session's cookie only with
/// requests from our own pages, and do not follow a form's redirect to another site.
#[derive(Template)]
#[template(path = "forward.html")]
struct ForwardPage<'a> {
    assets: &'static Assets,
    title: &'static str,
    next: &'a str,
    /// With fields, the page has a button that posts them to `next`.
    fields: Vec<(&'static str, String)>,
}

pub(super) fn forward(title: &'static str, next: &str) -> HttpResponse {
    html(StatusCode::OK, &ForwardPage { assets: &ASSETS, title, next, fields: Vec::new() })
}

fn to_provider(departure: &Departure) -> HttpResponse {
    if departure.form.is_empty() {
        return see_other(&departure.location);
    }
    let page =
        ForwardPage { assets: &ASSETS, title: "Log in", next: &departure.location, fields: departure.form.clone() };
    let mut answer = html(StatusCode::OK, &page);
    answer.headers_mut().insert(CONTENT_SECURITY_POLICY, HeaderValue::from_static(SAML_REQUEST_POLICY));
    answer
}

#[derive(Deserialize)]
struct SignOnQuery {
    #[serde(default)]
    next: String,
}

#[derive(Deserialize)]
struct Logout {
    logout_token: String,
}

fn sign_ons(admin: &Admin) -> Result<&SignOns, ApiError> {
    admin.parts().sign_ons.as_deref().ok_or_else(|| api_error_of(&SignOnError::Unknown))
}

fn api_error_of(error: &SignOnError) -> ApiError {
    tracing::info!(%error, "single sign-on login failed");
    let code = match error {
        SignOnError::Unknown => Code::NotFound,
        SignOnError::NotAdmitted { .. } | SignOnError::NoJourney | SignOnError::Provider(ProviderError::Answer(_)) => {
            Code::Forbidden
        }
        _ => Code::Unavailable,
    };
    ApiError::new(code, error.to_string())
}

async fn begin(
    admin: web::Data<Admin>,
    request: HttpRequest,
    name: web::Path<String>,
    wish: web::Query<SignOnQuery>,
) -> HttpResponse {
    let going = async {
        let name = IntegrationName::parse(&name).map_err(|_| api_error_of(&SignOnError::Unknown))?;
        let redirect_uri = format!("https://{}/console/sso/callback", request.connection_info().host());
        let begun = sign_ons(&admin)?.begin(Side::Administrators, &name, redirect_uri, local(&wish.next)).await;
        let departure = begun.map_err(|error| api_error_of(&error))?;
        let mut answer = to_provider(&departure);
        set(&mut answer, &departure.cookies)?;
        Ok(answer)
    };
    going.await.unwrap_or_else(|error: ApiError| form(&admin, error.status, &wish.next, "", Some(&error)))
}

fn cookies(request: &HttpRequest) -> Vec<&str> {
    request.headers().get_all(COOKIE).filter_map(|value| value.to_str().ok()).collect()
}

async fn redirected(admin: web::Data<Admin>, request: HttpRequest) -> HttpResponse {
    finish(admin, request.clone(), Callback::OpenId(request.query_string())).await
}

async fn posted(admin: web::Data<Admin>, request: HttpRequest, body: web::Form<SamlForm>) -> HttpResponse {
    if let Ok(sign_ons) = sign_ons(&admin)
        && let Some(provider) = sign_ons.initiator(Side::Administrators, &cookies(&request), &body).await
    {
        return see_other(&format!("/console/sso/{provider}"));
    }
    finish(admin, request, Callback::Saml(&body)).await
}

async fn finish(admin: web::Data<Admin>, request: HttpRequest, callback: Callback<'_>) -> HttpResponse {
    let coming = async {
        let finished = sign_ons(&admin)?.finish(Side::Administrators, &cookies(&request), callback).await;
        let record = |name: Option<&str>, reason: &str| {
            admin.login_guard().record(name, &remote_address(&request), &format!("sign-on: {reason}"), None);
        };
        let finished = finished.inspect_err(|error| record(error.name(), &error.to_string()));
        let arrival = finished.map_err(|error| api_error_of(&error))?;
        let refused = |error: &ApiError| record(Some(arrival.name.as_str()), &error.detail);
        let state = admin.fresh_view().await.inspect_err(refused)?.state;
        let row = state.administrators.get(&arrival.name).filter(|row| row.enabled);
        let row = row.ok_or_else(|| ApiError::new(Code::Forbidden, format!("{} is disabled", arrival.name)));
        let row = row.inspect_err(refused)?;
        let opened = sessions::open_signed_on(&admin, &request, row, arrival.session_end_ms).await?;
        let mut answer = forward("You are logged in", local(&arrival.next));
        for cookie in opened.headers().get_all(SET_COOKIE) {
            answer.headers_mut().append(SET_COOKIE, cookie.clone());
        }
        set(&mut answer, &arrival.cookies)?;
        Ok(answer)
    };
    coming.await.unwrap_or_else(|error: ApiError| form(&admin, error.status, "", "", Some(&error)))
}

pub(super) fn set(answer: &mut HttpResponse, cookies: &[String]) -> Result<(), ApiError> {
    for cookie in cookies {
        let value = HeaderValue::from_str(cookie).map_err(|error| ApiError::internal(error.to_string()))?;
        answer.headers_mut().append(SET_COOKIE, value);
    }
    Ok(())
}

/// Handles a back-channel logout notification from the provider.
async fn logged_out(admin: web::Data<Admin>, name: web::Path<String>, body: web::Form<Logout>) -> HttpResponse {
    let ended = async {
        let name = IntegrationName::parse(&name).map_err(|_| api_error_of(&SignOnError::Unknown))?;
        sign_ons(&admin)?.logged_out(&name, &body.logout_token).await.map_err(|error| api_error_of(&error))
    };
    match ended.await {
        Ok(()) => HttpResponse::Ok().finish(),
        Err(error) => HttpResponse::BadRequest().body(error.detail),
    }
}
