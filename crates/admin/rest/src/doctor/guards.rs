//! Findings about guards that protect nothing, or whose memory is nearly full. A full one holds every new file.

use flotilla_api::Finding;
use flotilla_model::{GuardBudget, NodeId, State, parameter_names};

use super::warning;

const WARNING_PERCENT: u64 = 80;

pub(crate) fn full_guards(state: &State, node: NodeId) -> Vec<Finding> {
    let usage = state.guards.usage();
    let budget = GuardBudget::of(&state.parameters);
    let all =
        ("the cluster".to_owned(), usage.files + usage.series, budget.cluster, parameter_names::MAX_GUARD_ENTRIES);
    let fullest = state.guards.entries_of_accounts().max_by_key(|(_, entries)| *entries).map(|(account, entries)| {
        (format!("the account {account}"), entries, budget.account, parameter_names::MAX_GUARD_ENTRIES_PER_ACCOUNT)
    });
    let finding = |(owner, entries, limit, parameter): (String, u64, u64, &str)| {
        let detail = format!("guards remember {entries} of at most {limit} entries for {owner}; then files are held");
        warning(node, "guards", detail, Some(&format!("see 'flotilla guard list', and raise {parameter}")))
    };
    let limits = [all].into_iter().chain(fullest);
    limits.filter(|(_, entries, limit, _)| entries * 100 >= limit * WARNING_PERCENT).map(finding).collect()
}

/// Names the first stored route that could not be saved today, because its guard lets repetitions pass.
pub(crate) fn misplaced_guards(state: &State, node: NodeId) -> Option<Finding> {
    let accounts = state.partners.accounts().iter().map(|(account, _)| account);
    let own = accounts.flat_map(|account| state.routes.own_routes(account).map(move |row| (Some(account), row)));
    let shared = state.routes.shared_routes().iter().map(|(kind, row)| (None, (kind.as_str(), &row.route)));
    let mut faulty = own.chain(shared).filter_map(|(account, (kind, route))| {
        let position = flotilla_routes::check_guard_positions(&route.steps);
        let error = position.and_then(|()| flotilla_routes::check_guard_protection(&route.steps)).err()?;
        let owner = account.map_or_else(|| "several accounts".to_owned(), ToString::to_string);
        Some(format!("in the route {kind} of {owner}, {}", error.message))
    });
    let first = faulty.next()?;
    let detail = format!("routes with a guard that lets repetitions pass: {}; {first}", 1 + faulty.count());
    Some(warning(node, "guards", detail, Some("correct the route, and run the doctor again for the next one")))
}

#[cfg(test)]
mod tests {
    use flotilla_model::{
        AccountName, ActionKind, Command, KindPattern, Password, PutAccount, PutKindRoute, Release, Step,
    };

    use super::*;

    #[test]
    fn a_stored_guard_before_decrypt_is_named() {
        let guard = (ActionKind::Guard, r#"{"type":"guard","same":["contents"]}"#);
        let decrypt = (ActionKind::Decrypt, r#"{"type":"decrypt","keys":["ours"]}"#);
        for (steps, is_named) in [([guard, decrypt], true), ([decrypt, guard], false)] {
            let mut state = State::default();
            let account = AccountName::parse("acme").unwrap();
            let password = Some(Password::Hash("x".to_owned()));
            let key = flotilla_model::PutIntegration {
                name: flotilla_model::IntegrationName::parse("ours").unwrap(),
                integration: flotilla_model::Integration { kind: "pgp".to_owned(), ..Default::default() },
                expected_version: None,
                now_ms: 1,
            };
            let route = PutKindRoute {
                account: account.clone(),
                kind: KindPattern::parse("file.received.pay").unwrap(),
                steps: steps.map(|(kind, settings)| Step::Action { kind, settings: settings.to_owned() }).to_vec(),
                lane: None,
                priority: None,
                expected_version: None,
            };
            let create =
                flotilla_model::CreateCluster { id: 1, name: "x".to_owned(), parameters: Vec::new(), now_ms: 1 };
            state.apply(&Command::Members(create)).unwrap();
            for command in [
                state.use_formats(Release::newest(), "test", 1),
                Command::Partners(PutAccount(PutAccount { password, ..PutAccount::new(account, 1) })),
                key.into(),
                Command::Routes(route),
            ] {
                state.apply(&command).unwrap();
            }

            let detail = misplaced_guards(&state, NodeId(1)).map(|finding| finding.detail);
            assert_eq!(detail.is_some_and(|text| text.contains("file.received.pay of acme")), is_named);
        }
    }
}
