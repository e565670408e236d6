//! Finds what goes wrong only when several routes or several partners meet: hidden routes, and files that replace each other.

use std::collections::HashMap;

use flotilla_model::outcomes::is_answer_route;
use flotilla_model::{AccountName, KindPattern, Selector, State, Step, matches_pattern};

use crate::destinations::single_steps;
use crate::partner::PARTNER;
use crate::steps::StepTarget;
use crate::{NextFiles, StepChange, may_use_partner, steps_for_partner};

/// Placeholders whose values differ between accounts. `{counter}` is not among them: each account counts from 1.
const DISTINCT: [&str; 5] = ["{account}", PARTNER, "{event}", "{transfer}", "{sha256}"];

fn selector_of(steps: &[Step]) -> Option<&Selector> {
    match steps.first() {
        Some(Step::When { selector, .. }) => Some(selector),
        _ => None,
    }
}

/// Whether every name that matches `narrow` certainly matches `wide`. A `?` cannot stand for a `*`.
pub(crate) fn includes(wide: &str, narrow: &str) -> bool {
    wide.eq_ignore_ascii_case(narrow)
        || (!(wide.contains('?') && narrow.contains('*')) && matches_pattern(wide, narrow))
}

/// Whether a route with the steps `first` takes every file that one with the steps `second` would take. Regular expressions are
/// compared as text, so `false` does not prove that a file is left for the second route.
pub fn takes_all_files_of(first: &[Step], second: &[Step]) -> bool {
    let passes_on = |steps| selector_of(steps).is_some_and(|selector| selector.passes_on);
    if passes_on(first) != passes_on(second) || is_answer_route(first) || is_answer_route(second) {
        return false;
    }
    let (Some(wide), all) = (selector_of(first), Selector::default()) else { return true };
    let narrow = selector_of(second).unwrap_or(&all);
    let below = narrow.folder.strip_prefix(wide.folder.as_str());
    let is_taken = |name: &str| wide.names.iter().any(|pattern| includes(pattern, name));
    let has_names =
        is_taken("*") || (!narrow.names.is_empty() && narrow.names.iter().all(|name| is_taken(name.as_str())));
    (wide.folder.is_empty() || below.is_some_and(|rest| rest.is_empty() || rest.starts_with('/')))
        && (wide.names.is_empty() || has_names)
        && (wide.regex.is_none() || wide.regex == narrow.regex)
        && wide.min_bytes.unwrap_or(0) <= narrow.min_bytes.unwrap_or(0)
        && wide.max_bytes.unwrap_or(u64::MAX) >= narrow.max_bytes.unwrap_or(u64::MAX)
        && wide.metadata.iter().all(|condition| narrow.metadata.contains(condition))
        && (wide.window.is_none() || wide.window == narrow.window)
}

/// A warning if an account's own route or schedule keeps the account from ever using a shared one. Each is given by its kind and steps.
pub fn hiding_warning(own: (&KindPattern, &[Step]), kind: &KindPattern, steps: &[Step]) -> Option<String> {
    let effect = match kind.schedule_name() {
        Some(_) if own.0 == kind => "this schedule replaces",
        None if own.0.is_of_files() && takes_all_files_of(own.1, steps) => {
            "this route comes first and takes all files of"
        }
        _ => return None,
    };
    Some(format!("{effect} the {} for this account", kind.shared_in_words()))
}

/// The position of the first step with which one partner's file can replace another partner's.
pub fn replaces_across_partners(steps: &[Step]) -> Option<usize> {
    let is_distinct = |pattern: &str| DISTINCT.iter().any(|placeholder| pattern.contains(placeholder));
    let mut has_distinct_name = false;
    let mut is_replacing = |step: &StepChange| {
        let Some(StepTarget { account, site, folder, name, replaces }) = step.declaration().target() else {
            return false;
        };
        let is_common = account.is_some() || site.is_some_and(|site| !is_distinct(site));
        let is_named_apart = name.map_or(has_distinct_name, |name| {
            is_distinct(name) || (has_distinct_name && (name.contains("{name}") || name.contains("{stem}")))
        });
        if step.effects().next != NextFiles::Same {
            has_distinct_name = is_named_apart;
        }
        replaces && is_common && !is_named_apart && !folder.is_some_and(is_distinct)
    };
    steps.iter().position(|step| single_steps(step).iter().any(&mut is_replacing))
}

/// Finds two accounts whose files replace each other because the values that should keep them apart are equal. Returns the position of the
/// step, and the accounts.
pub fn colliding_partners<'a>(
    state: &State,
    steps: &[Step],
    accounts: &'a [AccountName],
) -> Option<(usize, [&'a AccountName; 2])> {
    let may_replace = |step: &Step| match step {
        Step::Publish { replaces, .. } => *replaces,
        Step::Action { settings, .. } => settings.contains("\"replaces\""),
        _ => false,
    };
    if !(steps.iter().any(may_use_partner) && steps.iter().any(may_replace))
        || replaces_across_partners(steps).is_some()
    {
        return None;
    }
    let mut places = HashMap::new();
    accounts.iter().find_map(|account| {
        let own = steps_for_partner(state, account, steps);
        // With the values inserted, only the placeholders that differ for certain keep the files apart.
        let position = replaces_across_partners(&own)?;
        let names_files =
            |step: &StepChange| step.declaration().target().is_some() && step.effects().next != NextFiles::Same;
        let earlier = own[..position].iter().filter_map(StepChange::of).filter(names_files);
        let place: Vec<_> = earlier.chain(StepChange::of(&own[position])).map(|step| step.in_words()).collect();
        Some((position, [places.insert(place, account)?, account]))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::afterwards::tests::steps;

    #[test]
    fn a_route_is_hidden_by_one_with_wider_conditions() {
        for (first, second, hides) in [
            ("delete", "when folder=out", true),
            ("when folder=out", "delete", false),
            ("when folder=out", "when folder=out", true),
            ("when folder=out", "when folder=out/a names=*.xml", true),
            ("when folder=out", "when folder=outer", false),
            ("when names=*.xml,*.csv", "when names=*.csv", true),
            ("when names=*.x*", "when names=PAY*.XML", true),
            ("when names=*", "when folder=out", true),
            ("when names=a?.xml", "when names=a*.xml", false),
            ("when names=ab.xml", "when names=a?.xml", false),
            ("when names=*.csv", "when folder=out", false),
            ("when max_size=1MB", "when max_size=2MB", false),
            ("when days=mon", "when folder=out", false),
            ("when regex=a.*", "when regex=b.*", false),
        ] {
            assert_eq!(takes_all_files_of(&steps(first), &steps(second)), hides, "{first}, then {second}");
        }
    }

    #[test]
    fn an_own_route_hides_only_shared_routes_of_its_sort() {
        for (own, lines, shared, hides) in [
            ("file.received", "delete", "file.received.pay", true),
            ("file.received.z", "when folder=out", "file.received.pay", true),
            ("file.received.pay", "when folder=in", "file.received.pay", false),
            ("file.received", "delete", "file.scheduled.pay", false),
            ("orders.due", "select", "file.received.pay", false),
            ("file.scheduled.pay", "select", "file.received.pay", false),
            ("file.scheduled.pay", "select", "file.scheduled.pay", true),
            ("file.scheduled.other", "select", "file.scheduled.pay", false),
        ] {
            let [own, shared] = [own, shared].map(|kind| KindPattern::parse(kind).unwrap());
            let warning = hiding_warning((&own, &steps(lines)), &shared, &steps("when folder=out"));
            assert_eq!(warning.is_some(), hides, "{own} before {shared}");
        }
    }

    #[test]
    fn partners_with_the_same_value_replace_each_others_files() {
        use flotilla_model::{Command, PutAccount, StoredSetting};

        use crate::test_states::{START_MS, account, apply, with_accounts};
        let (mut state, accounts) = (with_accounts(3), [0, 1, 2].map(account));
        for (name, number) in accounts.iter().zip([7, 8, 7]) {
            let settings = vec![StoredSetting::Variables(vec![format!("number={number}")])];
            apply(
                &mut state,
                [Command::Partners(PutAccount(PutAccount { settings, ..PutAccount::new(name.clone(), START_MS) }))],
            );
        }
        for (lines, position) in [
            ("send site=s folder={partner.number} replaces", Some(0)),
            ("rename name={partner.number}-{name}; send site=s replaces", Some(1)),
            ("send site=s folder={partner.number}", None),
            ("send site=s folder={partner.number}/{account} replaces", None),
        ] {
            let expected = position.map(|position| (position, [&accounts[0], &accounts[2]]));
            assert_eq!(colliding_partners(&state, &steps(lines), &accounts), expected, "{lines}");
        }
    }

    #[test]
    fn files_replace_each_other_unless_their_place_depends_on_the_partner() {
        for (lines, position) in [
            ("send site=s name=PAY-{counter} replaces", Some(0)),
            ("rename name=PAY-{counter}; move account=ledger replaces", Some(1)),
            ("copy name={account}; send site=s replaces", Some(1)),
            ("send site=s", None),
            ("move folder=done replaces", None),
            ("send site={partner.site} replaces", None),
            ("send site=s folder={account} replaces", None),
            ("rename name={partner.number}-{name}; send site=s name={name}.x replaces", None),
        ] {
            assert_eq!(replaces_across_partners(&steps(lines)), position, "{lines}");
        }
    }
}
