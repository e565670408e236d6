//! Headers that every answer to a browser gets, whichever handler makes it.

use actix_web::body::MessageBody;
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::StatusCode;
use actix_web::http::header::{HeaderValue, SET_COOKIE, WWW_AUTHENTICATE};
use actix_web::middleware::Next;
use actix_web::{Error, HttpMessage};

use super::authenticate::RenewedCookie;

const SESSION: HeaderValue = HeaderValue::from_static("Session realm=\"flotilla\"");

/// Scripts are not asked for HTTP Basic: the page has a form, and what is typed into the browser's own window would be sent with every request.
pub(super) async fn challenge_for_scripts(
    request: ServiceRequest,
    next: Next<impl MessageBody>,
) -> Result<ServiceResponse<impl MessageBody>, Error> {
    // Browsers say how a request came about, and scripts cannot change that (Fetch Metadata).
    let is_script = request.headers().get("sec-fetch-mode").is_some_and(|mode| mode != "navigate");
    let mut response = next.call(request).await?;
    if is_script && response.status() == StatusCode::UNAUTHORIZED {
        response.headers_mut().insert(WWW_AUTHENTICATE, SESSION);
    }
    Ok(response)
}

/// Puts the renewed cookie of a session into the answer.
pub(super) async fn renew_cookie(
    request: ServiceRequest,
    next: Next<impl MessageBody>,
) -> Result<ServiceResponse<impl MessageBody>, Error> {
    let mut response = next.call(request).await?;
    let renewed = response.request().extensions_mut().remove::<RenewedCookie>();
    // An answer that ends the session, or opens another, has said its own.
    if let Some(RenewedCookie(value)) = renewed.filter(|_| !response.headers().contains_key(SET_COOKIE)) {
        response.headers_mut().insert(SET_COOKIE, value);
    }
    Ok(response)
}
