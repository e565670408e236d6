//! Finds routes that would start each other forever. Only a certain loop counts, so that no working route is refused; the state stops
//! the others when a file comes round.

use std::collections::BTreeSet;
use std::sync::Arc;

use flotilla_model::{
    AccountName, GroupName, KindPattern, Protocol, Route, Selector, State, Step, matches_pattern, routes,
};

use crate::partner::PARTNER;
use crate::receivers::title_of;
use crate::{NextFiles, OrderError, PublishStep, StepChange, StepEffects, takes_all_files_of};

/// The state ends a longer chain by itself.
const ROUTES_MAX: usize = 9;
const PROTOCOL: &str = "protocol";

/// The account for which a route runs.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Runner {
    Account(AccountName),
    /// An account of the group that has no route of its own.
    Member(GroupName),
    /// Any account of the shared route that is being checked.
    Any,
}

struct Visit<'a> {
    runner: Runner,
    kind: String,
    route: &'a Arc<Route>,
}

impl Visit<'_> {
    fn key(&self) -> (Runner, u64) {
        (self.runner.clone(), self.route.version)
    }

    fn title(&self, state: &State) -> String {
        let account = if let Runner::Account(account) = &self.runner { Some(account) } else { None };
        title_of(state, account, self.kind.as_str(), self.route)
    }
}

/// The steps that start a receiver's route for every file, each with its position and whether the file still has its name.
fn starting_steps(route: &Route) -> Vec<(usize, PublishStep, bool)> {
    let is_certain =
        |(position, step): &(usize, &Step)| **step != Step::OnFailure && (*position == 0 || step.kind() != "when");
    let mut found = Vec::new();
    let mut keeps_name = true;
    for (position, step) in route.steps.iter().enumerate().take_while(is_certain) {
        if let Some(StepChange::Publish(publish)) = StepChange::of(step)
            && publish.starts_route
        {
            let keeps_name = keeps_name && publish.name.is_none();
            found.push((position, publish, keeps_name));
        }
        keeps_name &= StepEffects::of(step).next == NextFiles::Same;
    }
    found
}

fn selector_of(route: &Route) -> Option<&Selector> {
    if let Some(Step::When { selector, .. }) = route.steps.first() { Some(selector) } else { None }
}

fn is_within(folder: &str, outer: &str) -> bool {
    outer.is_empty() || folder.strip_prefix(outer).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// `None` if the receiver differs from one account of a shared route to the next, so that the chain can end.
fn receiver_of(step: &PublishStep) -> Option<Runner> {
    if let Some(account) = step.fixed_account() {
        return AccountName::parse(account).ok().map(Runner::Account);
    }
    let key = step.variable.as_deref().unwrap_or(&step.account);
    let follows_file =
        !key.contains(PARTNER) && !key.contains("{account") && !key.contains("{folder") && !key.contains("{path");
    GroupName::parse(step.group.as_deref()?).ok().filter(|_| follows_file).map(Runner::Member)
}

/// The route that certainly takes the step's files. Their names meet the conditions of `names`, if it is known.
fn next_visit<'a>(state: &'a State, step: &PublishStep, names: Option<&Selector>) -> Option<Visit<'a>> {
    let runner = receiver_of(step)?;
    let candidates: Vec<(&str, &Arc<Route>)> = match &runner {
        Runner::Account(account) => routes::file_routes(state, &state.partners.accounts().get(account)?.name).collect(),
        Runner::Member(group) => {
            let shared = state.routes.shared_routes().iter();
            let shared = shared.filter(|(kind, row)| kind.route_name().is_some() && row.groups.contains_key(group));
            let shared = shared.filter(|(_, row)| !flotilla_model::outcomes::is_answer_route(&row.route.steps));
            shared.map(|(kind, row)| (kind.as_str(), &row.route)).collect()
        }
        Runner::Any => return None,
    };
    let parts = step.folder.split('/').filter(|part| !part.is_empty());
    let folder = parts.take_while(|part| !part.contains('{')).collect::<Vec<_>>().join("/");
    let may_be_deeper = step.folder.contains('{') || step.name.is_some();
    let may_take = |selector: &Selector| {
        let excludes =
            |(key, pattern): &(String, String)| key == PROTOCOL && !matches_pattern(pattern, Protocol::Publish.name());
        !selector.metadata.iter().any(excludes)
            && (is_within(&folder, &selector.folder) || (may_be_deeper && is_within(&selector.folder, &folder)))
    };
    let (kind, route) = candidates.into_iter().find(|(_, route)| selector_of(route).is_none_or(may_take))?;
    let metadata = vec![(PROTOCOL.to_owned(), Protocol::Publish.name().to_owned())];
    let (names, regex) = names.map(|known| (known.names.clone(), known.regex.clone())).unwrap_or_default();
    let selector = Box::new(Selector { folder, names, regex, metadata, ..Selector::default() });
    let takes_all = takes_all_files_of(&route.steps, &[Step::When { selector, settings: String::new() }]);
    takes_all.then(|| Visit { runner, kind: kind.to_owned(), route })
}

struct Search<'a> {
    state: &'a State,
    chain: Vec<Visit<'a>>,
    /// The routes that have been followed, so that each costs the search once.
    seen: BTreeSet<(Runner, u64)>,
}

impl<'a> Search<'a> {
    /// Returns the position of a step of the visited route that leads into a loop. `chain` then ends with the repeated route.
    fn follow(&mut self, visit: Visit<'a>, names: Option<&Selector>) -> Option<usize> {
        let route = visit.route;
        self.chain.push(visit);
        for (position, step, keeps_name) in starting_steps(route) {
            let names = names.filter(|_| keeps_name);
            let Some(next) = next_visit(self.state, &step, names) else { continue };
            // After a change of the name, the file may name another member.
            if !keeps_name && matches!(next.runner, Runner::Member(_)) {
                continue;
            }
            if self.chain.iter().any(|earlier| earlier.key() == next.key()) {
                self.chain.push(next);
                return Some(position);
            }
            if self.chain.len() < ROUTES_MAX && self.seen.insert(next.key()) && self.follow(next, names).is_some() {
                return Some(position);
            }
        }
        self.chain.pop();
        None
    }
}

/// Checks a route that is stored in `state`: one of the account, or without an account a shared one.
pub fn check_publish_loops(state: &State, account: Option<&AccountName>, kind: &KindPattern) -> Result<(), OrderError> {
    let Some(row) = state.routes.route_in_use(account, kind) else { return Ok(()) };
    let runner = account.map_or(Runner::Any, |account| Runner::Account(account.clone()));
    let names = selector_of(&row.route);
    let mut search = Search { state, chain: Vec::new(), seen: BTreeSet::new() };
    let Some(position) = search.follow(Visit { runner, kind: kind.to_string(), route: &row.route }, names) else {
        return Ok(());
    };
    let mut titles: Vec<_> = search.chain.iter().map(|visit| visit.title(state)).collect();
    // The route of one account and that of the next can be the same shared route.
    titles.dedup();
    let chain = match titles.as_slice() {
        [only] => format!("{only} starts itself"),
        _ => titles.join(", which starts ").replacen(", which starts", " starts", 1),
    };
    let remedy = "publish into a folder that the route does not take, or leave out starts_route";
    Err(OrderError::at(position, format!("this would be a loop: {chain}; {remedy}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::receivers::tests::{customers, put_route};
    use crate::test_states::account;

    #[test]
    fn only_certain_loops_are_refused() {
        let back = "publish account=partner0 folder=in starts_route";
        let to_member = "publish account={part:2} group=customers folder=out starts_route";
        for (own, other, shared, is_loop) in [
            (back, "", "", true),
            ("publish account=partner0 folder=in", "", "", false),
            ("when folder=in; publish account=partner0 folder=done starts_route", "", "", false),
            ("when folder=in; publish account=partner0 folder=in/{date} starts_route", "", "", true),
            ("when names=*.csv; publish account=partner0 starts_route", "", "", true),
            ("when regex=a.*; publish account=partner0 starts_route", "", "", true),
            ("when names=*.csv; compress; publish account=partner0 starts_route", "", "", false),
            ("when metadata=protocol=sftp; publish account=partner0 starts_route", "", "", false),
            ("checksum; on-failure; publish account=partner0 starts_route", "", "", false),
            ("publish account=partner1 starts_route", back, "", true),
            ("when folder=out; publish account=partner1 starts_route", back, "", false),
            (to_member, "", "when folder=out; checksum", false),
            (to_member, "", back, true),
            (to_member, "", to_member, true),
            (to_member, "", "publish account={partner.next} group=customers starts_route", false),
        ] {
            let mut state = customers(&["1", "2"]);
            for (owner, lines) in [(Some(0), own), (Some(1), other), (None, shared)] {
                if !lines.is_empty() {
                    put_route(&mut state, owner, lines);
                }
            }
            let checked =
                check_publish_loops(&state, Some(&account(0)), &KindPattern::parse("file.received.r").unwrap());
            assert_eq!(checked.is_err(), is_loop, "{own} | {other} | {shared}: {checked:?}");
        }
    }
}
