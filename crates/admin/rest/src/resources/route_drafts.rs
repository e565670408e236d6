//! Checks, previews and saves the drafts of the console's route editor. These functions have no paths of their own: they apply the rules of
//! `routes` and `sharedRoutes`, but report all errors together and can stop before saving.

use std::sync::Arc;

use actix_web::web;
use flotilla_api::{Deletions, RouteQuery, RouteReach, RouteVersionView, StepChange};
use flotilla_model::{
    AccountName, BlobId, FilePath, FileSubject, KindPattern, Route, RouteVersion, Sha256, SharedRoute, State, Step,
    TransferId, WorkFile, configuration,
};
use flotilla_routes::{CopyStep, MoveStep, Placeholders, RenameStep, Times};

use super::route_reach::{reach, total_deletions};
use super::shared_routes::{self, name_at};
use super::{route_versions, routes, steps};
use crate::Admin;
use crate::error::ApiError;
use crate::server::{Administer, Caller, Read, ReadOf, Scope, now_ms};

/// One version of a route.
pub struct SavedRoute {
    pub view: RouteVersionView,
    /// The stored form of the steps, with their encrypted keys.
    pub steps: Vec<Step>,
    /// The groups and accounts that have been removed since this version was saved.
    pub left_out: Vec<String>,
}

type RouteKey = (Option<AccountName>, KindPattern);

fn kind_of(is_shared: bool, kind: &str) -> Result<KindPattern, ApiError> {
    if is_shared { shared_routes::kind_of(kind) } else { routes::kind_of(&RouteQuery { kind: Some(kind.to_owned()) }) }
}

/// Finds a version of an account's route, or without an account of a shared one. The default is the version in use, which is the only one
/// that a delegate sees.
pub fn find(
    state: &State,
    ReadOf(scope): &ReadOf,
    account: Option<&str>,
    kind: &str,
    version: Option<u64>,
) -> Result<Option<SavedRoute>, ApiError> {
    let account: Option<AccountName> = account.map(|name| name_at("account", name)).transpose()?;
    account.iter().try_for_each(|account| scope.require(account))?;
    let kind = kind_of(account.is_none(), kind)?;
    if account.is_none() && !shared_routes::is_visible(state, scope, &kind) {
        return Ok(None);
    }
    let is_wanted = |row: &RouteVersion| version.is_none_or(|version| version == row.route.version);
    let mut found = state.routes.route_in_use(account.as_ref(), &kind).filter(is_wanted);
    if found.is_none() && version.is_some() && *scope == Scope::All {
        found = state.routes.versions_of(account.as_ref(), &kind).into_iter().find(is_wanted);
    }
    Ok(found.map(|mut row| {
        row.accounts.retain(|account| scope.covers(account));
        let mut left_out = route_versions::leave_out_removed(state, &mut row);
        let mut view = route_versions::describe(&row);
        // The editor must not offer an old version's receiver as if it were the present account of that name.
        for (position, name) in configuration::later_accounts_of(state, account.as_ref(), &row.route)
            .into_iter()
            .filter(|_| row.saved_ms.is_some() && !scope.is_of_delegate())
        {
            view.steps[position] =
                with_receiver(view.steps[position].clone().into(), format!("{name} (removed)")).into();
            left_out.push(format!("the receiver {name} of step {}", position + 1));
        }
        SavedRoute {
            view: scope.shown(state, view),
            steps: row.route.steps.clone(),
            left_out: scope.shown(state, left_out),
        }
    }))
}

fn with_receiver(mut step: StepChange, account: String) -> StepChange {
    match &mut step {
        StepChange::Publish(publish) => publish.account = account,
        StepChange::Copy(CopyStep(place))
        | StepChange::Move(MoveStep(place))
        | StepChange::Rename(RenameStep(place)) => {
            place.account = Some(account);
        }
        _ => {}
    }
    step
}

/// Returns the stored form of a step. `origin` is the saved step that was edited: it is kept if nothing has changed, and supplies the key
/// of a webhook. The field of an error begins with `steps[0].`.
pub fn read_step(admin: &Admin, change: StepChange, origin: Option<&Step>) -> Result<Step, ApiError> {
    if let Some(step) = origin.filter(|step| *steps::describe(step).as_change() == change) {
        return Ok(step.clone());
    }
    let former = origin.map_or(&[][..], std::slice::from_ref);
    let read = steps::read_all(vec![change], former, &admin.parts().secrets)?;
    read.into_iter().next().ok_or_else(|| ApiError::internal("the step was not read"))
}

/// Checks that the things which a step names exist. `in_use` holds the route's present steps.
pub fn check_step(state: &State, _: &Read, step: &Step, in_use: &[Step]) -> Result<(), ApiError> {
    if let Step::Publish { account, .. } = step
        && !state.partners.accounts().contains(account)
    {
        return Err(ApiError::invalid("steps[0].account", format!("there is no account {account}")));
    }
    routes::check_against(state, std::slice::from_ref(step), in_use)
}

/// A whole route as an administrator wants to save it.
pub struct RouteProposal {
    /// `None` for a shared route.
    pub account: Option<String>,
    pub kind: String,
    pub groups: Vec<String>,
    pub accounts: Vec<String>,
    pub steps: Vec<Step>,
    pub lane: Option<String>,
    pub priority: Option<u8>,
}

/// A proposal that has passed [`RouteProposal::check`].
pub struct CheckedRoute {
    key: RouteKey,
    wanted: RouteVersion,
}

impl RouteProposal {
    /// Returns all errors except those within one step.
    pub fn check(self, state: &State, _: &Administer) -> Result<CheckedRoute, Vec<ApiError>> {
        fn noted<T>(errors: &mut Vec<ApiError>, found: Result<T, ApiError>) -> Option<T> {
            found.map_err(|error| errors.push(error)).ok()
        }
        let mut errors = Vec::new();
        let existing = |name: &str| match name_at::<AccountName>("account", name)? {
            account if state.partners.accounts().contains(&account) => Ok(account),
            account => Err(ApiError::invalid("account", format!("there is no account {account}"))),
        };
        let account = noted(&mut errors, self.account.as_deref().map(existing).transpose()).flatten();
        let kind = noted(&mut errors, kind_of(self.account.is_none(), &self.kind));
        let lane = noted(&mut errors, self.lane.as_deref().map(routes::lane_of).transpose()).flatten();
        let priority = noted(&mut errors, self.priority.map(routes::priority).transpose()).flatten();
        let groups = self.groups.iter().map(|name| name_at("groups", name)).collect::<Result<Vec<_>, _>>();
        let accounts = self.accounts.iter().map(|name| name_at("accounts", name)).collect::<Result<Vec<_>, _>>();
        let are_names_valid = groups.is_ok() && accounts.is_ok();
        let wanted = RouteVersion {
            route: Arc::new(Route { steps: self.steps, lane, priority, ..Route::default() }),
            groups: noted(&mut errors, groups).unwrap_or_default(),
            accounts: noted(&mut errors, accounts).unwrap_or_default(),
            ..RouteVersion::default()
        };
        if self.account.is_none() && are_names_valid {
            noted(&mut errors, shared_routes::check_shared(state, &wanted));
        }
        if let Some(kind) = &kind {
            let hazards = || super::route_hazards::check(state, account.as_ref(), kind, &wanted);
            noted(&mut errors, routes::check_order(kind, &wanted.route.steps).and_then(|()| hazards()));
        }
        match kind {
            Some(kind) if errors.is_empty() => Ok(CheckedRoute { key: (account, kind), wanted }),
            _ => Err(errors),
        }
    }
}

/// The effects of saving a route now.
pub struct RouteEffects {
    pub accounts: Vec<AccountName>,
    pub reach: RouteReach,
    /// Present only for a schedule that deletes files.
    pub deletes: Option<Deletions>,
    /// Each run of the schedule would select the same files again.
    pub repeats_files: bool,
    pub cron_warning: Option<String>,
}

impl CheckedRoute {
    pub fn view(&self) -> RouteVersionView {
        route_versions::describe(&self.wanted)
    }

    pub async fn effects(&self, admin: &Admin) -> Result<RouteEffects, ApiError> {
        let state = admin.view().state;
        let (account, kind) = self.key.clone();
        let wanted = self.wanted.clone();
        let work_out = move || {
            let shared = account.is_none().then_some(&kind);
            let steps = &wanted.route.steps;
            let row = SharedRoute {
                groups: wanted.groups.iter().map(|name| (name.clone(), 0)).collect(),
                accounts: wanted.accounts.iter().map(|name| (name.clone(), 0)).collect(),
                ..SharedRoute::default()
            };
            let accounts = account.map_or_else(
                || flotilla_model::routes::accounts_of_route(&state, &row).cloned().collect(),
                |one| vec![one],
            );
            RouteEffects {
                reach: reach(&state, shared, steps, &accounts),
                deletes: kind.schedule_name().and_then(|_| total_deletions(&state, shared, steps, &accounts)),
                repeats_files: kind.schedule_name().is_some() && flotilla_routes::repeats_files(&wanted.route),
                cron_warning: flotilla_routes::cron_warning(steps),
                accounts,
            }
        };
        web::block(work_out).await.map_err(|error| ApiError::internal(error.to_string()))
    }

    /// Replays the recent transfers as if the route were saved. `None` for a schedule, or a route for events.
    pub async fn rehearse(
        &self,
        admin: &Admin,
        caller: &Caller,
    ) -> Result<Option<flotilla_api::RehearsalReport>, ApiError> {
        let state = admin.view().state;
        let (account, kind) = self.key.clone();
        let wanted = self.wanted.clone();
        if !kind.as_str().starts_with(flotilla_model::EventKind::FILE_RECEIVED) {
            return Ok(None);
        }
        let mut after = State::clone(&state);
        after.apply(&routes::put_command(account, kind, &wanted, None))?;
        admin
            .rehearse(caller, state, after, crate::rehearsal::PERIOD_S, crate::rehearsal::PAGE_PATIENCE)
            .await
            .map(Some)
    }

    /// `expected_version` is 0 for a new route.
    pub async fn save(
        self,
        admin: &Admin,
        Administer(caller): Administer,
        expected_version: u64,
    ) -> Result<(), ApiError> {
        let state = admin.fresh_view().await?.state;
        let (account, kind) = self.key;
        shared_routes::save(admin, &caller, state, account, kind, self.wanted, Some(expected_version)).await.map(drop)
    }
}

/// The next times of a `schedule` step, or the reason why they are unknown. A paused schedule has none.
pub fn next_runs_ms(state: &State, _: &Read, step: Step, count: usize) -> Result<Vec<u64>, ApiError> {
    let times = Times::of(state, &Route { steps: vec![step], ..Route::default() })?;
    Ok(std::iter::successors(times.next_after(now_ms()), |last_ms| times.next_after(*last_ms)).take(count).collect())
}

/// The name that a pattern gives to a file that arrives now. `None` if the pattern is invalid, or needs values or a calendar.
pub fn example_name(pattern: &str, account: &str, file_name: &str) -> Option<String> {
    let path = FilePath::parse(file_name).ok()?;
    let file = FileSubject { path, blob: BlobId(0), length: 0, sha256: Sha256([0; 32]), transfer: TransferId(1) };
    let files = [WorkFile { account: AccountName::parse(account).ok()?, file }];
    let nothing = flotilla_routes::Lookups::default();
    let values = Placeholders {
        account,
        event: 1,
        at_ms: now_ms(),
        files: &files,
        first_number: 1,
        lookups: Some(&nothing),
        ..Placeholders::default()
    };
    values.fill(pattern, 0).ok().filter(|name| name.len() <= FilePath::MAX_LENGTH)
}
