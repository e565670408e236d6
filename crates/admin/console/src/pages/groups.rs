//! *Groups* of partners.

use actix_web::web;
use askama::Template;
use flotilla_api::{GroupChange, GroupView};
use serde::Deserialize;

use super::accounts::{SentSettings, SettingInputs, keep_time_of_expiry, may_add, quota};
use crate::error::ApiError;
use crate::form::{Checks, ONLY_NEW, name_taken};
use crate::listing::{Found, Part, SortKey, select};
use crate::pagination::{ListRequest, Pager, table};
use crate::resources::account_search::{self, PartnerFilter, PartnerRow};
use crate::resources::groups;
use crate::server::{Body, IfMatch, Precondition};
use crate::{Answer, Form, Frame, Section, Visitor, page, see_other};

const PATH: &str = "/console/groups";
const CANDIDATES_SHOWN: usize = 100;

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/groups").get(list).post(add))
        .service(web::resource("/groups/{name}").get(show).post(change))
        .service(web::resource("/groups/{name}/members").post(change_members))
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
    /// The text that the candidates contain.
    find: String,
    /// The first partners outside the group, for an administrator.
    candidates: Found<PartnerRow>,
    may_add: bool,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct CandidateSearch {
    find: String,
}

impl GroupPage {
    fn quota_megabytes(&self) -> String {
        self.group.quota_bytes.map_or_else(String::new, quota::megabytes)
    }
}

async fn show(
    visitor: Visitor,
    name: web::Path<String>,
    list: ListRequest,
    web::Query(CandidateSearch { find }): web::Query<CandidateSearch>,
) -> Answer {
    let group = groups::show(visitor.admin.clone(), visitor.read_of()?, name).await?.document;
    let frame = visitor.frame(group.name.clone(), Section::Accounts);
    let found = select(group.accounts.iter(), &list.part(), |name, _| SortKey::Text(name)).map(String::clone);
    let pager = list.pager(&format!("{PATH}/{}", group.name), "", found.total);
    let filter = PartnerFilter { text: find.clone(), in_group: None, outside_group: Some(group.name.clone()) };
    let candidates =
        account_search::search(&visitor.admin, &visitor.read_of()?, &filter, &Part::first(CANDIDATES_SHOWN));
    let (settings, may_add) = (SettingInputs::of(&group).with_scanners(&visitor), may_add(&visitor));
    Ok(page(&GroupPage { frame, accounts: found.items, pager, settings, find, candidates, may_add, group }))
}

/// The form repeats the field `accounts` for each ticked partner.
async fn change_members(Form { visitor, fields }: Form<Vec<(String, String)>>, name: web::Path<String>) -> Answer {
    let join = !fields.iter().any(|(field, value)| field == "do" && value == "leave");
    let names: Vec<String> =
        fields.into_iter().filter(|(field, _)| field == "accounts").map(|(_, value)| value).collect();
    if names.is_empty() {
        return Err(ApiError::invalid("", "tick at least one partner").into());
    }
    account_search::change_members(&visitor.admin, visitor.administer()?, &name, names, join).await?;
    Ok(see_other(&format!("{PATH}/{name}?done=group-saved")))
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
    let mut change = GroupChange { quota_bytes, quota_files, ..settings };
    if matches!(change.expires_at, Some(Some(_))) {
        let group = groups::show(visitor.admin.clone(), visitor.read_of()?, name.clone().into()).await?.document;
        keep_time_of_expiry(&mut change.expires_at, group.expires_at);
    }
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
