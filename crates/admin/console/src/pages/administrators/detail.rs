//! The page for one administrator: role, password, and whether they may log in.

use actix_web::web;
use askama::Template;
use flotilla_api::{AdministratorChange, AdministratorView};
use flotilla_model::AdministratorRole;
use serde::Deserialize;

use super::{PATH, ROLES, differ, of_name};
use crate::resources::{administrators, second_factor};
use crate::server::{Body, IfMatch, Precondition};
use crate::{Answer, Form, Frame, Section, Visitor, filters, page, see_other};

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/administrators/{name}").get(show))
        .service(web::resource("/administrators/{name}/role").post(set_role))
        .service(web::resource("/administrators/{name}/groups").post(change_groups))
        .service(web::resource("/administrators/{name}/password").post(set_password))
        .service(web::resource("/administrators/{name}/{deed}").post(act));
}

type Name = web::Path<String>;

#[derive(Template)]
#[template(path = "administrator.html")]
struct AdministratorPage {
    frame: Frame,
    row: AdministratorView,
    roles: [AdministratorRole; 3],
    /// The groups that the visitor can add to those of `row`.
    other_groups: Vec<String>,
}

async fn show(visitor: Visitor, name: Name) -> Answer {
    let frame = visitor.frame(name.as_str(), Section::Administrators);
    let row = administrators::show(visitor.admin.clone(), visitor.anybody()?, name).await?.document;
    let state = visitor.admin.view().state;
    let groups = state.partners.groups().iter().filter(|_| frame.may_administer).map(|(name, _)| name.to_string());
    let other_groups = groups.filter(|name| !row.groups.contains(name)).collect();
    Ok(page(&AdministratorPage { frame, row, roles: ROLES, other_groups }))
}

#[derive(Deserialize)]
struct GroupChoice {
    group: String,
    remove: Option<String>,
    version: u64,
}

async fn change_groups(Form { visitor, fields }: Form<GroupChoice>, name: Name) -> Answer {
    let shown = administrators::show(visitor.admin.clone(), visitor.anybody()?, Name::from(name.to_string())).await?;
    let mut groups = shown.document.groups;
    groups.retain(|group| *group != fields.group);
    groups.extend(fields.remove.is_none().then_some(fields.group));
    let role = Some(AdministratorRole::Delegate);
    let groups = Some(groups);
    let change = AdministratorChange { role, groups, ..AdministratorChange::default() };
    let path = of_name(&name, &format!("administrator-saved:{name}"));
    let expected = Precondition(Some(fields.version));
    administrators::change(visitor.admin.clone(), visitor.anybody()?, name, expected, Body(change)).await?;
    Ok(see_other(&path))
}

#[derive(Deserialize)]
struct Role {
    role: AdministratorRole,
    handles_files: Option<String>,
    /// Whether the page showed the right as granted.
    #[serde(default)]
    handled_files: bool,
    version: u64,
}

async fn set_role(Form { visitor, fields }: Form<Role>, name: Name) -> Answer {
    let handles_files = Some(fields.handles_files.is_some()).filter(|wanted| *wanted != fields.handled_files);
    let change = AdministratorChange { role: Some(fields.role), handles_files, ..AdministratorChange::default() };
    let path = of_name(&name, &format!("administrator-saved:{name}"));
    let expected = Precondition(Some(fields.version));
    administrators::change(visitor.admin.clone(), visitor.anybody()?, name, expected, Body(change)).await?;
    Ok(see_other(&path))
}

#[derive(Deserialize)]
struct NewPassword {
    password: String,
    again: String,
    must_change: Option<String>,
    version: u64,
}

async fn set_password(Form { visitor, fields }: Form<NewPassword>, name: Name) -> Answer {
    if fields.password != fields.again {
        return Err(differ().into());
    }
    let change = AdministratorChange {
        password: Some(fields.password),
        must_change_password: Some(fields.must_change.is_some()),
        ..AdministratorChange::default()
    };
    // Without the precondition, an administrator who was removed in the meantime would be recreated.
    let path = of_name(&name, &format!("password-reset:{name}"));
    let expected = Precondition(Some(fields.version));
    administrators::change(visitor.admin.clone(), visitor.anybody()?, name, expected, Body(change)).await?;
    Ok(see_other(&path))
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum AdministratorAction {
    Disable,
    Enable,
    Unlock,
    ResetSecondFactor,
    Remove,
}

#[derive(Deserialize)]
struct Nothing {}

async fn act(
    Form { visitor, fields: Nothing {} }: Form<Nothing>,
    path: web::Path<(String, AdministratorAction)>,
) -> Answer {
    let (name, deed) = path.into_inner();
    let admin = visitor.admin.clone();
    let administer = visitor.administer()?;
    let of = Name::from(name.clone());
    let done = match deed {
        AdministratorAction::Disable => {
            administrators::disable(admin, administer, of).await?;
            return Ok(see_other(&of_name(&name, &format!("administrator-disabled:{name}"))));
        }
        AdministratorAction::Enable => {
            administrators::enable(admin, administer, of).await.map(|_| "administrator-enabled")?
        }
        AdministratorAction::Unlock => {
            administrators::unlock(admin, administer, of).await.map(|_| "administrator-unlocked")?
        }
        AdministratorAction::ResetSecondFactor => {
            second_factor::reset(admin, administer, of).await.map(|_| "second-factor-reset")?
        }
        AdministratorAction::Remove => {
            let state = admin.view().state;
            let row = name.parse().ok().and_then(|name| state.administrators.get(&name));
            let returns = row
                .and_then(|row| row.password.directory_person())
                .is_some_and(|person| state.integrations.contains(&person.directory));
            administrators::remove(admin, administer, of, IfMatch(None)).await?;
            let notice = if returns { "administrator-returns" } else { "administrator-removed" };
            return Ok(see_other(&format!("{PATH}?done={notice}:{name}")));
        }
    };
    Ok(see_other(&of_name(&name, done)))
}
