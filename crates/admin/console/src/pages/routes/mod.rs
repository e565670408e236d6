//! *Routes*: the processing steps for each account's files and events.
//!
//! | file | subject |
//! |---|---|
//! | `editor`, `view`, `deadlines` | the editor's requests, and its page |
//! | `draft`, `step` | the user's input |
//! | `editing` | the checks of a draft |
//! | `inputs`, `choices`, `partners`, `menu`, `starters` | fields, lists, menus and templates |
//! | `sentence`, `labels`, `difference` | steps and changes in words |
//! | `trial`, `review`, `versions` | tests, the review before saving, and earlier versions |

mod choices;
mod deadlines;
mod difference;
mod draft;
mod editing;
mod editor;
mod inputs;
mod labels;
mod menu;
mod partners;
mod review;
mod sentence;
mod starters;
mod step;
mod trial;
mod versions;
mod view;

use actix_web::web;
use askama::Template;
use flotilla_api::{AccountView, AccountsQuery, RouteView, SharedRouteView, SharedRoutesQuery};
use serde::Deserialize;

use crate::error::ApiError;
use crate::pagination::{ListRequest, Pager, table};
use crate::resources::{accounts, routes, shared_routes};
use crate::{Answer, Frame, Section, Visitor, filters, page};

pub(super) use choices::{Choices, OUR_KEY, ZONES};
pub(super) use sentence::{step_list, steps_text};
pub(super) use starters::Starter;

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/routes").get(list)).configure(editor::configure).configure(versions::configure);
}

#[derive(Template)]
#[template(path = "routes.html")]
struct RoutesPage {
    frame: Frame,
    search: Search,
    routes: Vec<RouteView>,
    shared: Vec<SharedRouteView>,
    pager: Pager,
    accounts: Vec<AccountView>,
}

impl RoutesPage {
    /// The label of the action that the visitor may take on a route.
    fn deed(&self) -> &'static str {
        if self.frame.may_administer {
            "Edit"
        } else if self.frame.is_delegate {
            // These visitors may not start dry runs.
            "Show"
        } else {
            "Try"
        }
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Search {
    account: String,
}

/// The maximum number of account names that the field suggests; other names must be typed.
const ACCOUNTS_OFFERED: usize = 200;

async fn list(visitor: Visitor, list: ListRequest, search: web::Query<Search>) -> Answer {
    let search = search.into_inner();
    let found = routes::search(&visitor.admin, &visitor.read_of()?, &search.account, list.part());
    if list.is_table() {
        let cells = |row: RouteView| {
            let priority = row.priority.map(|priority| priority.to_string()).unwrap_or_default();
            [row.account, row.kind, steps_text(&row.steps), row.lane.unwrap_or_default(), priority]
        };
        return table("routes", ["account", "kind", "steps", "lane", "priority"], found.items.into_iter().map(cells));
    }
    Ok(page(&RoutesPage {
        frame: visitor.frame("Routes", Section::Routes),
        pager: list.pager("/console/routes", "account", found.total),
        accounts: offered(&visitor).await?,
        shared: shared(&visitor, None).await?,
        search,
        routes: found.items,
    }))
}

/// The shared routes and schedules; with `account`, only those that apply to it.
pub(super) async fn shared(visitor: &Visitor, account: Option<String>) -> Result<Vec<SharedRouteView>, ApiError> {
    let query = web::Query(SharedRoutesQuery { account });
    Ok(shared_routes::list(visitor.admin.clone(), visitor.read_of()?, query).await?.into_inner().items)
}

pub(super) fn shared_name(route: &SharedRouteView) -> String {
    flotilla_model::KindPattern::parse(&route.kind).map_or_else(|_| route.kind.clone(), |kind| kind.shared_in_words())
}

/// Names the groups and the first few accounts.
pub(super) fn shared_partners(route: &SharedRouteView) -> String {
    const NAMED_MAX: usize = 5;
    let groups = route.groups.iter().map(|name| format!("group {name}"));
    let more = (route.accounts.len() > NAMED_MAX).then(|| format!("and {} more", route.accounts.len() - NAMED_MAX));
    let names: Vec<_> = groups.chain(route.accounts.iter().take(NAMED_MAX).cloned()).chain(more).collect();
    if names.is_empty() { "no partner".to_owned() } else { names.join(", ") }
}

/// The templates for a new route or for a new schedule.
pub(super) fn starters(are_schedules: bool) -> Vec<&'static Starter> {
    starters::STARTERS.iter().filter(|starter| (starter.trigger == draft::SCHEDULED) == are_schedules).collect()
}

pub(super) async fn offered(visitor: &Visitor) -> Result<Vec<AccountView>, ApiError> {
    let query = AccountsQuery { limit: Some(ACCOUNTS_OFFERED), ..AccountsQuery::default() };
    Ok(accounts::list(visitor.admin.clone(), visitor.read_of()?, web::Query(query)).await?.into_inner().items)
}
