//! *Expectations*: the list of their settings, and the choice of an owner for a new one. Their states are in `expected_files`.

mod draft;
mod editor;

use actix_web::web;
use askama::Template;
use flotilla_api::{ExpectationOwnerQuery, ExpectationView};
use serde::Deserialize;

use crate::form::filled;
use crate::listing::{SortKey, select};
use crate::pagination::{ListRequest, Pager};
use crate::resources::expectations;
use crate::{Answer, Frame, Section, Visitor, page};

const PATH: &str = "/console/expectations";

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/expectations").get(list).post(editor::submit))
        .service(web::resource("/expectations/new").get(choose_owner))
        .service(web::resource("/expectations/edit").get(editor::show))
        .service(web::resource("/expectations/remove").post(editor::remove));
}

/// An account or a group. An expectation has exactly one of the two.
fn owner_query(account: &str, group: &str) -> ExpectationOwnerQuery {
    ExpectationOwnerQuery { account: filled(account), group: filled(group) }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct OwnerFilter {
    text: String,
    account: String,
    group: String,
}

#[derive(Template)]
#[template(path = "expectations.html")]
struct ExpectationsPage {
    frame: Frame,
    filter: OwnerFilter,
    rows: Vec<ExpectationView>,
    pager: Pager,
}

async fn list(visitor: Visitor, list: ListRequest, filter: web::Query<OwnerFilter>) -> Answer {
    let (filter, mut part) = (filter.into_inner(), list.part());
    if part.sort.is_empty() {
        "owner".clone_into(&mut part.sort);
    }
    let owner = owner_query(&filter.account, &filter.group);
    let found = expectations::search(&visitor.admin, &visitor.read()?, &owner, &filter.text, &part)?;
    let title = match (owner.account, owner.group) {
        (Some(account), _) => format!("Expectations of {account}"),
        (None, Some(group)) => format!("Expectations of the group {group}"),
        (None, None) => "Expectations".to_owned(),
    };
    let (frame, pager) = (visitor.frame(title, Section::ExpectedFiles), list.pager(PATH, "owner", found.total));
    Ok(page(&ExpectationsPage { frame, filter, rows: found.items, pager }))
}

#[derive(Template)]
#[template(path = "expectation_owner.html")]
struct OwnerChoicePage {
    frame: Frame,
    text: String,
    /// `group` or `account`, and the name.
    owners: Vec<(&'static str, String)>,
    pager: Pager,
}

/// A paged list with a search, because a cluster can have too many accounts for a menu.
async fn choose_owner(visitor: Visitor, list: ListRequest, filter: web::Query<OwnerFilter>) -> Answer {
    visitor.read()?;
    let (state, text) = (visitor.admin.view().state, filter.into_inner().text);
    let wanted = text.trim().to_lowercase();
    let groups = state.partners.groups().iter().map(|(name, _)| ("group", name.as_str()));
    let accounts = state.partners.accounts().iter().map(|(name, _)| ("account", name.as_str()));
    let matching = groups.chain(accounts).filter(|(_, name)| name.to_lowercase().contains(&wanted));
    let found = select(matching, &list.part(), |(_, name), _| SortKey::Text(name));
    Ok(page(&OwnerChoicePage {
        frame: visitor.frame("Add an expectation", Section::ExpectedFiles),
        text,
        pager: list.pager("/console/expectations/new", "", found.total),
        owners: found.map(|(kind, name)| (kind, name.to_owned())).items,
    }))
}
