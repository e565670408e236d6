//! Recognises an account that has only the name in common with the one that a route or a request meant.

use crate::names::{AccountName, KindPattern};
use crate::routes::{Route, Step};
use crate::state::State;

/// Whether `target` was created after a route of `owner` was saved. For a route whose version is no longer kept, `used_ms` stands in:
/// a time at which the route is known to have existed.
pub fn is_later_account(
    state: &State,
    target: &AccountName,
    owner: Option<&AccountName>,
    route: &Route,
    used_ms: u64,
) -> bool {
    // Steps that were given to single events have no version, and were checked when they were given.
    let may_be_later = |row: &&crate::Account| route.version != 0 && route.version < row.version;
    let Some(account) = state.partners.accounts().get(target).filter(may_be_later) else { return false };
    let saved_ms = |owner: Option<&AccountName>| {
        let rows = state.routes.versions().range((owner.cloned(), KindPattern::lowest(), 0)..);
        let mut own = rows.take_while(|(key, _)| key.0.as_ref() == owner);
        own.find(|(key, _)| key.2 == route.version)?.1.saved_ms
    };
    account.created_ms > saved_ms(owner).or_else(|| saved_ms(None)).unwrap_or(used_ms)
}

/// The steps of a stored route that name a [later account](is_later_account), each with its position and that account.
pub fn later_accounts_of(state: &State, owner: Option<&AccountName>, route: &Route) -> Vec<(usize, AccountName)> {
    let targets = route.steps.iter().map(Step::target_account).enumerate();
    let targets = targets.filter_map(|(position, target)| Some((position, target?)));
    targets.filter(|(_, target)| is_later_account(state, target, owner, route, u64::MAX)).collect()
}

/// Whether an open request no longer means what it meant: it names an account that was created after it, or it would leave a
/// reference to a removed item in `next`, the state after the change.
pub(crate) fn has_lost_references(state: &State, request: u64, requested_ms: u64, next: &State) -> bool {
    let stored = state.approvals.commands().range((request, 0)..=(request, u32::MAX));
    let mut all = stored.filter_map(|(_, command)| command.decode()).flat_map(|command| command.references());
    all.any(|found| match (found.kind, found.name.parse::<AccountName>()) {
        (None, Ok(name)) => {
            state.partners.accounts().get(&name).is_some_and(|row| row.created_ms > requested_ms)
                || (found.field != "name" && !next.partners.accounts().contains(&name))
        }
        _ => found.name.parse::<crate::IntegrationName>().is_ok_and(|name| !next.integrations.contains(&name)),
    })
}
