//! Plans routes, schedules and expectations.

use std::slice::from_ref;
use std::sync::Arc;

use flotilla_api::{ExpectationSettings, KeyChange, Password, StepChange};
use flotilla_model::{
    ChangeSharedRoutes, Command, PutExpectation, PutKindRoute, Route, RouteVersion, Sealed, SharedRouteChange, State,
    Step,
};
use serde::Deserialize;
use serde_json::Value;

use super::errors::KeyError;
use super::item::Fields;
use super::keys::{Secret, parse};
use super::plan::{Planner, new_secret};
use super::reader::Entry;
use crate::error::ApiError;
use crate::resources::shared_routes::{check_members_and_steps, check_shared, name_at};
use crate::resources::{expectations, routes, steps};
use crate::server::{SealedKind, now_ms};

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct RouteFields {
    groups: Vec<String>,
    accounts: Vec<String>,
    lane: Option<String>,
    priority: Option<u8>,
}

fn route_of(fields: Fields) -> Result<RouteVersion, KeyError> {
    let RouteFields { groups, accounts, lane, priority } = parse(fields)?;
    let lane = lane.as_deref().map(routes::lane_of).transpose()?;
    let route = Route { lane, priority: priority.map(routes::priority).transpose()?, ..Route::default() };
    Ok(RouteVersion {
        route: Arc::new(route),
        groups: groups.iter().map(|name| name_at("groups", name)).collect::<Result<_, _>>()?,
        accounts: accounts.iter().map(|name| name_at("accounts", name)).collect::<Result<_, _>>()?,
        ..RouteVersion::default()
    })
}

/// The steps of a route so far.
struct StepList<'a> {
    former: &'a [Step],
    steps: Vec<Step>,
    secrets: Vec<KeyChange>,
}

impl StepList<'_> {
    /// The stored key for the next webhook with this URL. A key is never kept for a different URL.
    fn stored_key(&self, url: &str) -> Option<Sealed> {
        let earlier = self.steps.iter().filter_map(Step::webhook).filter(|webhook| webhook.url == url).count();
        self.former.iter().filter_map(Step::webhook).filter(|webhook| webhook.url == url).nth(earlier)?.key.clone()
    }

    /// Whether this URL is new in a route that has signed its requests.
    fn loses_key(&self, url: &str) -> bool {
        let former = || self.former.iter().filter_map(Step::webhook);
        former().any(|webhook| webhook.key.is_some()) && former().all(|webhook| webhook.url != url)
    }
}

impl Planner<'_> {
    pub(super) fn route(&mut self, entry: &Entry) -> Option<()> {
        let (account, kind) = self.check(entry, entry.item.route_key())?;
        let former = self.state.routes.route_in_use(account.as_ref(), &kind).unwrap_or_default();
        let mut fields = entry.fields.clone();
        let given = fields.remove("steps").and_then(|steps| serde_json::from_value::<Vec<Value>>(steps).ok());
        let wanted = self.typed(entry, "", fields, route_of);
        let Some(given) = given.filter(|steps| !steps.is_empty()) else {
            return self.fail(entry, "steps", "a route needs a list of steps, such as [{ type = \"checksum\" }]");
        };
        let count = given.len();
        let mut list = StepList { former: &former.route.steps, steps: Vec::new(), secrets: Vec::new() };
        for (position, step) in given.into_iter().enumerate() {
            let step = match step {
                Value::Object(fields) => self.step(entry, position, fields, &mut list),
                _ => self.fail(
                    entry,
                    &format!("steps[{position}]"),
                    "a step is a table, such as { type = \"checksum\" }",
                ),
            };
            list.steps.extend(step);
        }
        let mut wanted = wanted.filter(|_| list.steps.len() == count && entry.unread.is_empty())?;
        self.check(entry, routes::check_order(&kind, &list.steps))?;
        Arc::make_mut(&mut wanted.route).steps = list.steps;
        if account.is_none() {
            // A route is left without partners when its last account is removed, and the export must stay valid.
            let check = if entry.fields.contains_key("accounts") { check_members_and_steps } else { check_shared };
            let checked = check(&self.state, &wanted);
            self.check(entry, checked)?;
        }
        let route = Arc::unwrap_or_clone(wanted.route);
        let groups = wanted.groups;
        let accounts = wanted.accounts;
        let command = match account {
            Some(_) if !groups.is_empty() || !accounts.is_empty() => {
                let key = if groups.is_empty() { "accounts" } else { "groups" };
                return self.fail(entry, key, "only shared routes and shared schedules have this key");
            }
            Some(account) => {
                let Route { steps, lane, priority, version: _ } = route;
                Command::Routes(PutKindRoute { account, kind, steps, lane, priority, expected_version: None })
            }
            None => {
                let change = SharedRouteChange::Put { kind, route, groups, accounts, expected_version: None };
                Command::Routes(ChangeSharedRoutes { change, now_ms: now_ms() })
            }
        };
        self.put_entry(entry, command, list.secrets)
    }

    /// Call this once everything is planned, because a later change can end the loop or the rivalry of a route.
    pub(super) fn check_hazards(&mut self, routes: &[&Entry], before: &State) {
        for entry in routes {
            let Ok((account, kind)) = entry.item.route_key() else { continue };
            let checked = crate::resources::route_hazards::check_change(before, &self.state, account.as_ref(), &kind);
            self.check(entry, checked);
        }
    }

    fn step(&mut self, entry: &Entry, position: usize, mut fields: Fields, list: &mut StepList<'_>) -> Option<Step> {
        let prefix = format!("steps[{position}].");
        let path = format!("steps[{position}].key");
        let is_webhook = fields.get("type").is_some_and(|kind| kind == "webhook");
        let key = if is_webhook { fields.remove("key") } else { None };
        let change = self.typed(entry, &prefix, fields, parse::<StepChange>);
        let mut change = change.filter(|_| !entry.unread.iter().any(|unread| unread.starts_with(&prefix)))?;
        let mut kept = None;
        if let StepChange::Webhook(webhook) = &mut change {
            let stored = list.stored_key(&webhook.url);
            if key.is_none() && stored.is_some() {
                self.keeps_secret(&entry.item, &path);
            }
            if key.is_none() && list.loses_key(&webhook.url) {
                self.report.warnings.push(format!(
                    "{}.{path}: requests are not signed, because a stored key is not kept for a new URL; give the key, or set it to false",
                    entry.item
                ));
            }
            match self.one_line_secret(entry, &path, key, stored.is_some())? {
                Secret::Given(text) if !stored.as_ref().is_some_and(|sealed| self.is_key(sealed, &text)) => {
                    webhook.key = Some(Password::new(text));
                    list.secrets.push(new_secret(&path, stored.is_some()));
                }
                Secret::Given(_) | Secret::Kept => kept = stored,
                Secret::Removed => {}
            }
        }
        let read = steps::read(change, position, list.former, &self.admin.parts().secrets);
        let mut step = self.check(entry, read)?;
        if let Step::Webhook(webhook) = &mut step {
            webhook.key = kept.or(webhook.key.take());
        }
        // Checking each step alone finds the errors of all steps.
        let checked = routes::check_against(&self.state, from_ref(&step), list.former).map_err(|error| {
            let field = error.field.as_ref().map(|field| field.replacen("steps[0].", &prefix, 1));
            ApiError { field, ..error }
        });
        self.check(entry, checked).map(|()| step)
    }

    fn is_key(&self, sealed: &Sealed, text: &str) -> bool {
        let secrets = self.admin.parts().secrets.current();
        secrets.open(SealedKind::WebhookKey, &sealed.0).is_some_and(|key| key.as_slice() == text.as_bytes())
    }

    pub(super) fn expectation(&mut self, entry: &Entry) -> Option<()> {
        let key = self.check(entry, entry.item.expectation_key())?;
        let settings = self.typed(entry, "", entry.fields.clone(), parse::<ExpectationSettings>);
        let checked = expectations::checked(&self.state, &key, &settings.filter(|_| entry.unread.is_empty())?);
        let expectation = Box::new(self.check(entry, checked)?);
        let command =
            Command::Expectations(PutExpectation { key, expectation, expected_version: None, now_ms: now_ms() });
        self.put_entry(entry, command, Vec::new())
    }
}
