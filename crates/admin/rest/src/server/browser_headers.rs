//! Headers that are added to every response to a browser, whichever handler produced it.

use actix_web::body::MessageBody;
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::StatusCode;
use actix_web::http::header::{HeaderValue, SET_COOKIE, WWW_AUTHENTICATE};
use actix_web::middleware::Next;
use actix_web::{Error, HttpMessage};

use super::authenticate::RenewedCookie;

const SESSION: HeaderValue = HeaderValue::from_static("Session realm=\"flotilla\"");

/// Avoids an HTTP Basic challenge for requests from scripts. The page has a login form, and credentials typed into the browser's own dialog
/// would be sent with every request.
pub(super) async fn challenge_for_scripts(
    request: ServiceRequest,
    next: Next<impl MessageBody>,
) -> Result<ServiceResponse<impl MessageBody>, Error> {
    // Browsers report how a request was made, and scripts cannot forge that (Fetch Metadata).
    let is_script = request.headers().get("sec-fetch-mode").is_some_and(|mode| mode != "navigate");
    let mut response = next.call(request).await?;
    if is_script && response.status() == StatusCode::UNAUTHORIZED {
        response.headers_mut().insert(WWW_AUTHENTICATE, SESSION);
    }
    Ok(response)
}

/// Adds the renewed session cookie to the response.
pub(super) async fn renew_cookie(
    request: ServiceRequest,
    next: Next<impl MessageBody>,
) -> Result<ServiceResponse<impl MessageBody>, Error> {
    let mut response = next.call(request).await?;
    let renewed = response.request().extensions_mut().remove::<RenewedCookie>();
    // A response that ends the session or opens a new one has already set its own cookie.
    if let Some(RenewedCookie(value)) = renewed.filter(|_| !response.headers().contains_key(SET_COOKIE)) {
        response.headers_mut().insert(SET_COOKIE, value);
    }
    Ok(response)
}
