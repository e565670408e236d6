//! Routes and schedules: what happens to a file or an event, and what starts it.
//!
//! | file | subject |
//! |---|---|
//! | `command`, `rejection` | the commands, and why they are rejected |
//! | `route`, `action`, `selector` | routes, their steps, and the files that they take |
//! | `conditions` | the steps that a later `when` governs |
//! | `name_regex` | regular expressions on file names |
//! | `destinations` | the destinations of a step |
//! | `changes` | saving and removing the routes of an account |
//! | `shared_route` | routes for many accounts |
//! | `version` | saved versions |
//! | `staging` | schedules that prepare files for another one |
//! | `unrouted` | the reasons why a file has no route |
//! | `schedules` | firing schedules |
//! | `passing_on` | the choice between a partner's own routes and those to the old server |
//! | `snapshot` | the tables in a snapshot, and their digests |

mod action;
mod changes;
mod command;
mod conditions;
mod destinations;
mod name_regex;
mod passing_on;
mod rejection;
mod route;
mod schedules;
mod selector;
mod shared_route;
pub(crate) mod snapshot;
mod staging;
mod unrouted;
mod version;

use crate::correction::Correction;
use crate::indexed_table::IndexedTable;
use crate::mention::Mention;
use crate::names::{AccountName, KindPattern};
use crate::table::Table;

pub use crate::partners::UnroutedFiles;
pub use crate::text::matches_pattern;
pub use action::{ActionKind, is_answer_route};
pub(crate) use action::{NamingFields, answer_settings, is_unsafe_to_repeat};
pub(crate) use changes::check_steps;
pub use command::RouteCommand;
pub use conditions::{condition_of, governed_steps, is_condition};
pub use destinations::{DESTINATIONS_MAX, Destination};
pub use name_regex::{NameRegex, NameRegexError, NamedValues};
pub use passing_on::{is_flow_old, rests};
pub use rejection::RouteRejection;
pub(crate) use route::guarded_routes;
pub use route::{Route, RouteInUse, Step, Webhook, routes_in_use};
pub use schedules::{Firing, Schedule, ScheduleRun, active_run};
pub(crate) use selector::is_routed_by_time;
pub use selector::{RouteInput, Selector, TimeWindow, file_and_answer_routes, file_routes, matching_route};
pub use shared_route::{
    SHARED_ROUTE_NAMES_MAX, SHARED_ROUTES_MAX, SharedRoute, SharedRouteChange, accounts_of_route, shared_routes_of,
};
pub(crate) use shared_route::{enter_shared_schedule, settle_shared_schedule};
pub(crate) use staging::FilePast;
pub use unrouted::check_routable;
pub(crate) use unrouted::{ShareOutlook, passing_steps, wait_for_run, why_never_routed, why_unrouted};
pub use unrouted::{all_routes_of, with_wildcards};
pub(crate) use version::changed_route;
pub use version::{REMOVED_ROUTES_MAX, ROUTE_VERSIONS_MAX, RouteVersion, RouteVersionKey};

/// All routes and schedules, and their saved versions.
#[derive(Clone, Default)]
pub struct Routes {
    file_routes: IndexedTable<AccountName, std::sync::Arc<Route>>,
    kind_routes: IndexedTable<(AccountName, KindPattern), std::sync::Arc<Route>>,
    shared_routes: IndexedTable<KindPattern, SharedRoute>,
    versions: Table<RouteVersionKey, RouteVersion>,
    schedules: Table<(AccountName, KindPattern), Schedule>,
}

impl Routes {
    /// Copies the tables that the draft of a batch sees.
    pub(crate) fn copy_draft_inputs(&mut self, from: &Self) {
        self.file_routes = from.file_routes.clone();
        self.kind_routes = from.kind_routes.clone();
        self.shared_routes = from.shared_routes.clone();
        self.versions = from.versions.clone();
    }

    pub(crate) fn has_draft_inputs(&self, copy: &Self) -> bool {
        self.file_routes.has_rows_of(&copy.file_routes)
            && self.kind_routes.has_rows_of(&copy.kind_routes)
            && self.shared_routes.has_rows_of(&copy.shared_routes)
            && self.versions.has_rows_of(&copy.versions)
    }

    pub fn file_routes(&self) -> &Table<AccountName, std::sync::Arc<Route>> {
        &self.file_routes
    }

    /// Routes for application events, by account and kind pattern.
    pub fn kind_routes(&self) -> &Table<(AccountName, KindPattern), std::sync::Arc<Route>> {
        &self.kind_routes
    }

    /// Routes and schedules for many accounts, by kind.
    pub fn shared_routes(&self) -> &Table<KindPattern, SharedRoute> {
        &self.shared_routes
    }

    /// An account's own routes and schedules with their kinds, the main route first.
    pub fn own_routes<'a>(
        &'a self,
        account: &'a AccountName,
    ) -> impl Iterator<Item = (&'a str, &'a std::sync::Arc<Route>)> {
        let main = self.file_routes.get(account).map(|route| (crate::EventKind::FILE_RECEIVED, route));
        let others = self.kind_routes.range((account.clone(), KindPattern::lowest())..);
        let others = others.take_while(move |((owner, _), _)| owner == account);
        main.into_iter().chain(others.map(|((_, kind), route)| (kind.as_str(), route)))
    }

    /// The routes that may have this name: the main routes, then the other routes of accounts, then the shared ones.
    pub(crate) fn mentioning(&self, mention: Mention) -> impl Iterator<Item = RouteInUse<'_>> {
        let main = self.file_routes.with(mention).map(|(account, route)| (Some(account), None, route));
        let own = self.kind_routes.with(mention).map(|((account, kind), route)| (Some(account), Some(kind), route));
        main.chain(own).chain(self.shared_routes.with(mention).map(|(kind, row)| (None, Some(kind), &row.route)))
    }

    pub fn versions(&self) -> &Table<RouteVersionKey, RouteVersion> {
        &self.versions
    }

    /// The progress of each account in its own and in shared schedules. Read it through [`State::schedule`].
    pub fn schedules(&self) -> &Table<(AccountName, KindPattern), Schedule> {
        &self.schedules
    }

    /// A shared schedule does not fire for an account before the date on which the account or its group was added.
    pub(crate) fn redate_members_of_shared_routes(&mut self, by: Correction) {
        self.shared_routes.change_all(|row| {
            row.groups.values_mut().chain(row.accounts.values_mut()).for_each(|at_ms| by.redate(at_ms));
        });
    }

    pub(crate) fn redate(&mut self, by: Correction) {
        if by.is_forward() {
            // A schedule that was created or changed during the doubt has missed no firing.
            self.schedules.change_all(|row| {
                if row.last_run.as_ref().is_none_or(|run| run.due_ms != row.settled_ms) {
                    by.redate(&mut row.settled_ms);
                }
            });
            self.shared_routes.change_all(|row| by.redate(&mut row.times_set_ms));
        }
        // The firings between the two times are still to come, although runs were started for some of them.
        self.schedules.change_all(|row| row.settled_ms = row.settled_ms.min(by.to_ms));
        self.shared_routes.change_all(|row| row.times_set_ms = row.times_set_ms.min(by.to_ms));
        self.versions.change_all(|row| row.saved_ms.iter_mut().for_each(|at_ms| by.redate(at_ms)));
    }
}
