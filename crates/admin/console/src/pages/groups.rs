//! *Groups* of partners.

use actix_web::web;
use askama::Template;
use flotilla_api::{GroupChange, GroupView};
use serde::Deserialize;

use super::accounts::{SentSettings, SettingInputs, quota};
use crate::form::{Checks, ONLY_NEW, name_taken};
use crate::listing::{SortKey, select};
use crate::pagination::{ListRequest, Pager, table};
use crate::resources::groups;
use crate::server::{Body, IfMatch, Precondition};
use crate::{Answer, Form, Frame, Section, Visitor, page, see_other};

const PATH: &str = "/console/groups";

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/groups").get(list).post(add))
        .service(web::resource("/groups/{name}").get(show).post(change))
        .service(web::resource("/groups/{name}/remove").post(remove));
}

#[derive(Template)]
#[template(path = "groups.html")]
struct GroupsPage {
    frame: Frame,
    groups: Vec<GroupView>,
    pager: Pager,
}

async fn list(visitor: Visitor, list: ListRequest) -> Answer {
    let groups = groups::list(visitor.admin.clone(), visitor.read_of()?).await?.into_inner().items;
    let found = select(groups.into_iter(), &list.part(), |row, column| match column {
        "accounts" => SortKey::Number(row.accounts.len() as u64),
        _ => SortKey::Text(&row.name),
    });
    if list.is_table() {
        let cells = |row: GroupView| [row.name, row.accounts.join(" "), row.notes];
        return table("groups", ["group", "accounts", "notes"], found.items.into_iter().map(cells));
    }
    let frame = visitor.frame("Groups of partners", Section::Accounts);
    Ok(page(&GroupsPage { frame, pager: list.pager(PATH, "name", found.total), groups: found.items }))
}

#[derive(Deserialize)]
struct Addition {
    name: String,
    notes: String,
}

async fn add(Form { visitor, fields }: Form<Addition>) -> Answer {
    let name = fields.name.trim().to_owned();
    let change = GroupChange { notes: Some(fields.notes.trim().to_owned()), ..GroupChange::default() };
    let (admin, path) = (visitor.admin.clone(), web::Path::from(name.clone()));
    let made = groups::change(admin, visitor.administer()?, path, ONLY_NEW, Body(change)).await;
    made.map_err(name_taken)?;
    Ok(see_other(&format!("{PATH}/{name}?done=group-saved")))
}

#[derive(Template)]
#[template(path = "group.html")]
struct GroupPage {
    frame: Frame,
    group: GroupView,
    /// The group's accounts on this page.
    accounts: Vec<String>,
    pager: Pager,
    settings: SettingInputs,
}

impl GroupPage {
    fn quota_megabytes(&self) -> String {
        self.group.quota_bytes.map_or_else(String::new, quota::megabytes)
    }
}

async fn show(visitor: Visitor, name: web::Path<String>, list: ListRequest) -> Answer {
    let group = groups::show(visitor.admin.clone(), visitor.read_of()?, name).await?.document;
    let frame = visitor.frame(group.name.clone(), Section::Accounts);
    let found = select(group.accounts.iter(), &list.part(), |name, _| SortKey::Text(name)).map(String::clone);
    let pager = list.pager(&format!("{PATH}/{}", group.name), "", found.total);
    Ok(page(&GroupPage { frame, accounts: found.items, pager, settings: SettingInputs::of(&group), group }))
}

#[derive(Deserialize)]
struct Change {
    version: u64,
    quota_mb: String,
    quota_files: String,
    #[serde(flatten)]
    settings: SentSettings,
}

async fn change(Form { visitor, fields }: Form<Change>, name: web::Path<String>) -> Answer {
    let mut checks = Checks::default();
    let settings = fields.settings.read(&mut checks)?;
    let quota_bytes = checks.take(quota::read_megabytes("quota_mb", &fields.quota_mb));
    let quota_files = checks.take(quota::read_count("quota_files", &fields.quota_files));
    checks.end()?;
    let change = GroupChange { quota_bytes, quota_files, ..settings };
    let path = format!("{PATH}/{name}?done=group-saved");
    let expected = Precondition(Some(fields.version));
    groups::change(visitor.admin.clone(), visitor.administer()?, name, expected, Body(change)).await?;
    Ok(see_other(&path))
}

#[derive(Deserialize)]
struct Nothing {}

async fn remove(Form { visitor, fields: Nothing {} }: Form<Nothing>, name: web::Path<String>) -> Answer {
    groups::remove(visitor.admin.clone(), visitor.administer()?, name, IfMatch(None)).await?;
    Ok(see_other(&format!("{PATH}?done=group-removed")))
}
