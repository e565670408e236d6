//! The *Accounts* page, which lists partner accounts.
//!
//! | file | subject |
//! |---|---|
//! | `add`, `detail` | a new account, and the page of one account |
//! | `access`, `settings`, `quota` | the form that changes an account, and its fields |
//! | `retention` | how long the files of a folder are kept |

mod access;
mod add;
mod detail;
pub(super) mod quota;
mod retention;
mod settings;

use actix_web::web;
use askama::Template;
use flotilla_api::AccountView;
use serde::Deserialize;

use crate::pagination::{ListRequest, Pager, table};
use crate::resources::accounts;
use crate::{Answer, Frame, Section, Visitor, filters, page};

pub(super) use access::words;
pub(super) use settings::{SentSettings, SettingInputs};

const PATH: &str = "/console/accounts";

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/accounts").get(list).post(add::add));
    // Register the fixed paths first, because the paths for a single account would also match them.
    config.configure(add::configure).configure(detail::configure).configure(retention::configure);
}

#[derive(Template)]
#[template(path = "accounts.html")]
struct AccountsPage {
    frame: Frame,
    search: Search,
    accounts: Vec<AccountView>,
    pager: Pager,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Search {
    name: String,
}

async fn list(visitor: Visitor, list: ListRequest, search: web::Query<Search>) -> Answer {
    let search = search.into_inner();
    let found = accounts::search(&visitor.admin, &visitor.read_of()?, &search.name, &list.part());
    if list.is_table() {
        return table("accounts", COLUMNS, found.items.into_iter().map(cells));
    }
    Ok(page(&AccountsPage {
        frame: visitor.frame("Accounts", Section::Accounts),
        pager: list.pager(PATH, "name", found.total),
        search,
        accounts: found.items,
    }))
}

const COLUMNS: [&str; 9] =
    ["account", "enabled", "files", "bytes", "quota_files", "quota_bytes", "created", "source", "state"];

fn cells(row: AccountView) -> [String; 9] {
    let limit = |limit: Option<u64>| limit.map_or_else(String::new, |limit| limit.to_string());
    let (source, state) = (row.source_in_words(), row.login_state().to_string());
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
    ]
}

/// The path of an account's page. Account names need no URL escaping.
fn of_name(name: &str, done: &str) -> String {
    format!("{PATH}/{name}?done={done}")
}
