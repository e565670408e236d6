//! *Administrators*, with their sessions and API tokens.

mod certificates;
mod detail;
mod sessions;
mod tokens;

use actix_web::{HttpRequest, web};
use askama::Template;
use flotilla_api::{AdministratorChange, AdministratorView, ApiTokenView, SessionView};
use flotilla_model::AdministratorRole;
use serde::Deserialize;

use crate::error::ApiError;
use crate::form::{ONLY_NEW, draw_key, name_taken, new_password};
use crate::resources::{administrators, api_tokens, sessions as session_resource};
use crate::server::Body;
use crate::{Answer, Form, Frame, Section, Visitor, filters, page, see_other};

const PATH: &str = "/console/administrators";

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/administrators").get(list).post(add));
    // Register the fixed paths first, because the paths for a single administrator would also match them.
    config.configure(sessions::configure).configure(tokens::configure);
    config.configure(certificates::configure).configure(detail::configure);
}

/// Ordered from least to most privileged.
const ROLES: [AdministratorRole; 3] =
    [AdministratorRole::Auditor, AdministratorRole::Operator, AdministratorRole::Administrator];

#[derive(Template)]
#[template(path = "administrators.html")]
struct AdministratorsPage {
    frame: Frame,
    administrators: Vec<AdministratorView>,
    sessions: Vec<SessionView>,
    tokens: Vec<ApiTokenView>,
    certificates: Vec<certificates::Row>,
    roles: [AdministratorRole; 3],
    /// The roles that the visitor may grant.
    own_roles: Vec<AdministratorRole>,
    key: String,
}

impl AdministratorsPage {
    /// Whether the visitor may end a session, revoke a token or remove a certificate that belongs to `owner`.
    fn may_end(&self, owner: &str) -> bool {
        self.frame.may_administer || self.frame.who == owner
    }
}

async fn list(visitor: Visitor, request: HttpRequest) -> Answer {
    let admin = visitor.admin.clone();
    let administrators = administrators::list(admin.clone(), visitor.read()?).await.into_inner().items;
    let sessions = session_resource::list(admin.clone(), request, visitor.read()?).await.into_inner().items;
    let tokens = api_tokens::list(admin, visitor.read()?).await.into_inner().items;
    let certificates = certificates::rows(&visitor, &administrators).await?;
    let own_roles = ROLES.into_iter().filter(|role| visitor.caller.role.includes(*role)).collect();
    let frame = visitor.frame("Administrators", Section::Administrators);
    Ok(page(&AdministratorsPage {
        frame,
        administrators,
        sessions,
        tokens,
        certificates,
        roles: ROLES,
        own_roles,
        key: draw_key()?,
    }))
}

#[derive(Deserialize)]
struct Addition {
    name: String,
    role: AdministratorRole,
    password: String,
    must_change: Option<String>,
}

async fn add(Form { visitor, fields }: Form<Addition>) -> Answer {
    let change = AdministratorChange {
        password: Some(new_password(fields.password)?),
        role: Some(fields.role),
        must_change_password: Some(fields.must_change.is_some()),
        ..AdministratorChange::default()
    };
    let name = fields.name.trim().to_owned();
    let admin = visitor.admin.clone();
    let anybody = visitor.anybody()?;
    visitor.administer()?;
    let made = administrators::change(admin, anybody, web::Path::from(name.clone()), ONLY_NEW, Body(change)).await;
    made.map_err(name_taken)?;
    Ok(see_other(&of_name(&name, "administrator-made")))
}

/// The path of an administrator's page. Administrator names need no URL escaping.
fn of_name(name: &str, done: &str) -> String {
    format!("{PATH}/{name}?done={done}")
}

fn differ() -> ApiError {
    ApiError::invalid("again", "The passwords differ")
}
