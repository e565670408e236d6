//! When a handler forbids a change by an authenticated caller, records the refusal in the activity log.

use actix_web::body::MessageBody;
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::StatusCode;
use actix_web::middleware::Next;
use actix_web::{Error, HttpMessage, HttpRequest, web};
use flotilla_model::AdministratorRole;

use super::{Caller, remote_address};
use crate::server::Admin;

/// The caller of a modifying request, stored in the request until its response is ready.
struct ChangeAuthor(String, AdministratorRole);

pub(super) fn note_caller(request: &HttpRequest, caller: &Caller) {
    if !request.method().is_safe() {
        request.extensions_mut().insert(ChangeAuthor(caller.name.clone(), caller.role));
    }
}

pub(crate) async fn record_refused_change(
    request: ServiceRequest,
    next: Next<impl MessageBody>,
) -> Result<ServiceResponse<impl MessageBody>, Error> {
    let response = next.call(request).await?;
    let request = response.request();
    if response.status() == StatusCode::FORBIDDEN
        && let Some(ChangeAuthor(name, role)) = request.extensions().get()
        && let Some(admin) = request.app_data::<web::Data<Admin>>()
    {
        // A rendered console page no longer carries its error.
        let of_page = || format!("forbidden: the console refused a form from a user with the role {}", role.name());
        let reason = response.response().error().map_or_else(of_page, ToString::to_string);
        let wanted = format!("{} {}", request.method(), request.path());
        admin.login_guard().record_change(name, &remote_address(request), &reason, &wanted);
    }
    Ok(response)
}
