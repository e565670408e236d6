//! *Partners*: the list, and the pages of one partner.
//!
//! | file | subject |
//! |---|---|
//! | `editor` | the tab *Set-up*, which also adds and copies partners |
//! | `tabs`, `limits` | the other tabs |
//! | `actions` | the buttons of those tabs |
//! | `add`, `access` | the page with new passwords; forms that pages of the previous release submit |
//! | `settings`, `quota` | the fields for the settings of accounts, groups and logins |
//! | `file_handling` | putting, getting and moving files |
//! | `retention` | how long the files of a folder are kept |

mod access;
mod actions;
mod add;
mod editor;
mod file_handling;
mod limits;
pub(super) mod quota;
mod retention;
mod settings;
mod tabs;

use std::collections::BTreeMap;

use actix_web::web;
use askama::Template;
use flotilla_api::AccountView;
use serde::Deserialize;

use crate::form::filled;
use crate::pagination::{ListRequest, Pager, table};
use crate::resources::account_search::{self, PartnerFilter, PartnerRow};
use crate::resources::causes;
use crate::resources::configuration::set_up::permitted_groups;
use crate::{Answer, Frame, Section, Visitor, filters, page};

pub(super) use access::words;
pub(super) use settings::{SentSettings, SettingInputs, keep_time_of_expiry};

const PATH: &str = "/console/accounts";

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/accounts").get(list).post(add::add))
        .service(web::resource("/accounts/{name}").get(show).post(limits::change))
        .service(web::resource("/accounts/{name}/limits").get(limits::show))
        .configure(editor::configure)
        .configure(tabs::configure)
        .configure(actions::configure)
        .configure(file_handling::configure)
        .configure(retention::configure);
}

/// The list of files was on this page, so its addresses still lead there.
async fn show(visitor: Visitor, name: web::Path<String>, request: actix_web::HttpRequest) -> Answer {
    let is_of_files = |pair: &str| ["as=", "page=", "sort=", "contains="].iter().any(|start| pair.starts_with(start));
    if request.query_string().split('&').any(is_of_files) {
        crate::resources::accounts::check_name(&name)?;
        return Ok(crate::see_other(&format!("{PATH}/{name}/files?{}", request.query_string())));
    }
    editor::open(visitor, name).await
}

/// Whether the visitor may add partners.
pub(super) fn may_add(visitor: &Visitor) -> bool {
    visitor.administer_of().is_ok_and(|guard| permitted_groups(&guard, None).is_ok())
}

#[derive(Template)]
#[template(path = "accounts.html")]
struct AccountsPage {
    frame: Frame,
    search: Search,
    rows: Vec<PartnerRow>,
    /// The number of each account's events that wait for an operator.
    failures: BTreeMap<String, u64>,
    may_add: bool,
    pager: Pager,
}

impl AccountsPage {
    fn is_from_elsewhere(&self, account: &AccountView) -> bool {
        account.source_in_words() != "local"
    }

    fn failures_of(&self, account: &AccountView) -> u64 {
        self.failures.get(&account.name).copied().unwrap_or_default()
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Search {
    name: String,
    group: String,
}

async fn list(visitor: Visitor, list: ListRequest, search: web::Query<Search>) -> Answer {
    let search = search.into_inner();
    let filter = PartnerFilter { text: search.name.clone(), in_group: filled(&search.group), outside_group: None };
    let found = account_search::search(&visitor.admin, &visitor.read_of()?, &filter, &list.part());
    if list.is_table() {
        return table("accounts", COLUMNS, found.items.into_iter().map(cells));
    }
    let mut failures = BTreeMap::new();
    for cause in causes::all(&visitor.admin, visitor.read_of()?).await? {
        *failures.entry(cause.view.account).or_default() += cause.view.count;
    }
    Ok(page(&AccountsPage {
        frame: visitor.frame("Partners", Section::Accounts),
        pager: list.pager(PATH, "name", found.total),
        may_add: may_add(&visitor),
        search,
        failures,
        rows: found.items,
    }))
}

const COLUMNS: [&str; 12] = [
    "account",
    "enabled",
    "files",
    "bytes",
    "quota_files",
    "quota_bytes",
    "created",
    "source",
    "state",
    "groups",
    "contact",
    "last_file",
];

fn cells(PartnerRow { account: row, last_file, .. }: PartnerRow) -> [String; 12] {
    let limit = |limit: Option<u64>| limit.map_or_else(String::new, |limit| limit.to_string());
    let source = row.source_in_words();
    let state = row.login_state().to_string();
    [
        row.name,
        row.is_enabled.to_string(),
        row.used_files.to_string(),
        row.used_bytes.to_string(),
        limit(row.quota_files),
        limit(row.quota_bytes),
        row.created_at.to_string(),
        source,
        state,
        row.groups.join(" "),
        row.contact,
        last_file.map(|file| file.at.to_string()).unwrap_or_default(),
    ]
}

/// The path of a partner's tab, such as `/files`, with a notice. Account names need no URL escaping.
fn of_name(name: &str, tab: &str, done: &str) -> String {
    format!("{PATH}/{name}{tab}?done={done}")
}
