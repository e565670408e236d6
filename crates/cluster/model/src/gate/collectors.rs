//! The guards of schedules and other accounts that a run's files have yet to reach.

use std::collections::BTreeSet;

use crate::guards::named_memories;
use crate::names::AccountName;
use crate::queue::EventRecord;
use crate::recovery::LostPeriod;
use crate::routes::{ActionKind, Route, Step, all_routes_of};
use crate::state::State;

/// A step's delivery to an account.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct AccountHop {
    /// `None` if a placeholder or a variable chooses the account.
    account: Option<AccountName>,
    starts_route: bool,
}

impl AccountHop {
    fn of(step: &Step) -> Option<Self> {
        match step {
            Step::Publish { account, .. } => Some(Self { account: Some(account.clone()), starts_route: false }),
            Step::Action {
                kind: kind @ (ActionKind::Publish | ActionKind::Copy | ActionKind::Move | ActionKind::Rename),
                settings,
            } => {
                if *kind != ActionKind::Publish && !may_have_setting(settings, "account") {
                    return None;
                }
                let settings: serde_json::Value = serde_json::from_str(settings).ok()?;
                let named = settings["account"].as_str();
                let account = named.and_then(|name| AccountName::parse(name).ok());
                let hop = Self { account, starts_route: settings["starts_route"] == true || step.makes_members() };
                (named.is_some() || *kind == ActionKind::Publish).then_some(hop)
            }
            _ => None,
        }
    }

    /// The routes that could take the file.
    fn routes<'a>(&'a self, state: &'a State) -> impl Iterator<Item = &'a Route> {
        let routes: Vec<&Route> = if let Some(account) = &self.account {
            all_routes_of(state, account).collect()
        } else {
            let own = state.routes.file_routes().values().chain(state.routes.kind_routes().values());
            own.chain(state.routes.shared_routes().values().map(|row| &row.route)).map(|route| &**route).collect()
        };
        routes
            .into_iter()
            .filter(move |route| self.starts_route || route.steps.iter().any(|step| step.kind() == "select"))
    }
}

/// A cheap test before JSON is parsed. A key of letters either appears as it is, or contains a Unicode escape.
fn may_have_setting(settings: &str, key: &str) -> bool {
    settings.contains(key) || settings.contains(r"\u")
}

/// `false` if it is clear without parsing that no guard of the route has a named memory.
pub(super) fn may_name_memory(route: &Route) -> bool {
    route.steps.iter().any(|step| match step {
        Step::Action { kind: ActionKind::Guard, settings } => may_have_setting(settings, "memory"),
        _ => false,
    })
}

/// The hops that are ahead of an inherited run, and that the former cluster may have made.
pub(super) fn pending_hops(state: &State, event: &EventRecord, period: LostPeriod) -> Vec<AccountHop> {
    if event.file().is_some_and(|file| !period.had_file(file.transfer)) {
        return Vec::new();
    }
    let ahead = event.route.steps.iter().skip(state.runs.open_step(event) as usize);
    ahead
        .take_while(|step| **step != Step::OnFailure)
        .filter_map(AccountHop::of)
        .chain(own_hop(state, event, period))
        .collect()
}

/// A run without a guard may leave its files to a schedule of its own account.
fn own_hop(state: &State, event: &EventRecord, period: LostPeriod) -> Option<AccountHop> {
    let may_leave_files = !event.route.has_guard()
        && event.delivery().is_none()
        && crate::transfers::transfers_of_run(state, event).into_iter().any(|file| period.had_file(file));
    may_leave_files.then(|| AccountHop { account: Some(event.account.clone()), starts_route: false })
}

/// The accounts whose guards lie behind these hops, at any depth. `None` stands for all accounts.
pub(super) fn guarded_collectors(state: &State, mut open: Vec<AccountHop>) -> BTreeSet<Option<AccountName>> {
    let mut seen = BTreeSet::new();
    let mut collectors = BTreeSet::new();
    while let Some(hop) = open.pop() {
        if !seen.insert(hop.clone()) {
            continue;
        }
        for route in hop.routes(state) {
            if route.has_guard() {
                collectors.insert(hop.account.clone().filter(|_| named_memories(&route.steps).next().is_none()));
            }
            open.extend(route.steps.iter().filter_map(AccountHop::of));
        }
    }
    collectors
}
