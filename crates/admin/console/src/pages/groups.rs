//! *Groups* of partners.

use actix_web::web;
use askama::Template;
use flotilla_api::{GroupChange, GroupView, SharedFolderView};
use serde::Deserialize;

use super::accounts::{Limits, last_day, lines, quota, read_rules};
use crate::form::{Checks, ONLY_NEW, name_taken};
use crate::listed::{ListRequest, Pager, table};
use crate::listing::{SortKey, select};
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
    let groups = groups::list(visitor.admin.clone(), visitor.read()?).await?.into_inner().items;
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
    last_day: String,
    rights: String,
    shared_folders: String,
}

impl GroupPage {
    fn quota_megabytes(&self) -> String {
        self.group.quota_bytes.map_or_else(String::new, quota::megabytes)
    }
}

async fn show(visitor: Visitor, name: web::Path<String>) -> Answer {
    let group = groups::show(visitor.admin.clone(), visitor.read()?, name).await?.document;
    let frame = visitor.frame(group.name.clone(), Section::Accounts);
    let (rights, shared_folders) = (lines(&group.rights), lines(&group.shared_folders));
    Ok(page(&GroupPage { frame, last_day: last_day(group.expires_at), rights, shared_folders, group }))
}

#[derive(Deserialize)]
struct Change {
    version: u64,
    notes: String,
    quota_mb: String,
    quota_files: String,
    shared_folders: String,
    #[serde(flatten)]
    limits: Limits,
}

async fn change(Form { visitor, fields }: Form<Change>, name: web::Path<String>) -> Answer {
    let mut checks = Checks::default();
    let limits = fields.limits.read(&mut checks);
    let quota_bytes = checks.take(quota::read_megabytes("quota_mb", &fields.quota_mb));
    let quota_files = checks.take(quota::read_count("quota_files", &fields.quota_files));
    let shared_folders =
        checks.take(read_rules("shared_folders", &fields.shared_folders, SharedFolderView::parse_list));
    checks.end()?;
    let change = GroupChange {
        notes: Some(fields.notes.trim().to_owned()),
        quota_bytes,
        quota_files,
        expires_at: limits.expires_at,
        networks: limits.networks,
        protocols: limits.protocols,
        rights: limits.rights,
        sessions_max: limits.sessions_max,
        hold_until_scanned: limits.hold_until_scanned,
        bytes_per_second: limits.bytes_per_second,
        code_protocols: limits.code_protocols,
        is_keys_only: limits.is_keys_only,
        shared_folders,
    };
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
