//! Finds `fetch` steps that get in each other's way at a site, because one removes files or a marker that the other needs, or both
//! bring the same file into one account.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use flotilla_model::{AccountName, ActionKind, Integration, State, Step, gate, routes};

use crate::hazards::is_paused;
use crate::partner::PARTNER;
use crate::sharing::includes;
use crate::{FetchStep, Hazard, Marker, RouteUsers, StepChange};

/// The routes of a site that are compared. An `apply` repeats the search for each schedule.
const COMPARED_MAX: usize = 1000;
/// The places of a shared route's partners that are compared with other routes. All are compared with each other.
const PLACES_MAX: usize = 20;
/// The search for other names of a site reads all sites.
const ALIASED_SITES_MAX: usize = 200;

/// The `fetch` steps whose stored settings contain one of these texts. The others are not parsed.
pub(crate) fn fetches(steps: &[Step], texts: &[&str]) -> Vec<FetchStep> {
    let has_text = |step: &&Step| match step {
        Step::Action { kind: ActionKind::Fetch, settings } => texts.iter().any(|text| settings.contains(text)),
        _ => false,
    };
    let parsed = steps.iter().filter(has_text).filter_map(|step| match StepChange::of(step)? {
        StepChange::Fetch(fetch) => Some(fetch),
        _ => None,
    });
    parsed.collect()
}

pub(crate) fn folder_of(step: &FetchStep) -> &str {
    step.folder.as_deref().unwrap_or_default().trim_matches('/')
}

pub(crate) fn differs_by_account(text: &str) -> bool {
    text.contains("{account") || text.contains(PARTNER)
}

/// Whether `wide` takes the files of one of the patterns of `narrow`.
fn takes_files_of(wide: &FetchStep, narrow: &FetchStep) -> bool {
    let has =
        |patterns: &[String], name: &str| patterns.iter().any(|one| !differs_by_account(one) && includes(one, name));
    let takes = |name: &str| (wide.names.is_empty() || has(&wide.names, name)) && !has(&wide.exclude, name);
    if narrow.names.is_empty() { takes("*") } else { narrow.names.iter().any(|name| takes(name.as_str())) }
}

/// Whether `outer` lists the folder of `inner`.
fn enters_folder_of(outer: &FetchStep, inner: &FetchStep) -> bool {
    let top = folder_of(outer);
    let Some(rest) = folder_of(inner).strip_prefix(top) else { return false };
    let is_below = top.is_empty() || rest.starts_with('/');
    let is_excluded = |folder: &str| outer.exclude.iter().any(|pattern| includes(pattern, folder));
    let archive = outer.move_to.as_deref().map(|folder| format!("{}/", folder.trim_matches('/')));
    let is_archive = archive.is_some_and(|archive| format!("{}/", folder_of(inner)).starts_with(&archive));
    rest.is_empty()
        || (outer.recursive
            && is_below
            && !is_archive
            && !rest.split('/').filter(|one| !one.is_empty()).any(is_excluded))
}

fn list_one_folder(one: &FetchStep, other: &FetchStep) -> bool {
    one.site == other.site && (enters_folder_of(one, other) || enters_folder_of(other, one))
}

pub(crate) fn removes(step: &FetchStep) -> bool {
    step.deletes || step.move_to.is_some()
}

/// Whether both steps list one folder, and at least one of them removes files there.
fn meet(one: &FetchStep, other: &FetchStep) -> bool {
    list_one_folder(one, other) && (removes(one) || removes(other))
}

/// Whether `outer` would store the files of `inner` under the same paths, so that the steps know of each other's files.
fn stores_like(outer: &FetchStep, inner: &FetchStep) -> bool {
    let into = |step: &FetchStep| step.into.as_deref().unwrap_or_default().trim_matches('/').to_owned();
    folder_of(inner)
        .strip_prefix(folder_of(outer))
        .is_some_and(|rest| format!("{}/{}", into(outer), rest.trim_matches('/')).trim_matches('/') == into(inner))
}

/// Steps with equal folders and depths know of each other's files. Other steps that both remove a file can each download it first.
fn both_get_copy(one: &FetchStep, other: &FetchStep) -> bool {
    list_one_folder(one, other)
        && (folder_of(one), one.recursive) != (folder_of(other), other.recursive)
        && ((removes(one) && removes(other)) || !(stores_like(one, other) || stores_like(other, one)))
        && (takes_files_of(one, other) || takes_files_of(other, one) || share_names(one, other))
}

/// A shortest name that matches both patterns, as `pay.csv` matches `pay*` and `*.csv`.
fn common_name(own: &str, theirs: &str) -> Option<String> {
    if differs_by_account(own) || differs_by_account(theirs) {
        return None;
    }
    let left: Vec<_> = own.to_lowercase().chars().collect();
    let right: Vec<_> = theirs.to_lowercase().chars().collect();
    let mut seen = BTreeSet::new();
    let mut open = VecDeque::from([(0, 0, String::new())]);
    while let Some((at_left, at_right, name)) = open.pop_front() {
        if !seen.insert((at_left, at_right)) {
            continue;
        }
        let mut go = |left_step: usize, right_step: usize, letter: Option<char>| {
            open.push_back((at_left + left_step, at_right + right_step, name.chars().chain(letter).collect()));
        };
        match (left.get(at_left).copied(), right.get(at_right).copied()) {
            (None, None) => return Some(name.replace('?', "x")),
            (Some('*'), Some('*')) => [(1, 0), (0, 1)].into_iter().for_each(|(one, other)| go(one, other, None)),
            (Some('*'), letter) => {
                go(1, 0, None);
                letter.into_iter().for_each(|letter| go(0, 1, Some(letter)));
            }
            (letter, Some('*')) => {
                go(0, 1, None);
                letter.into_iter().for_each(|letter| go(1, 0, Some(letter)));
            }
            (Some('?'), Some(letter)) | (Some(letter), Some('?')) => go(1, 1, Some(letter)),
            (Some(one), Some(other)) if one == other => go(1, 1, Some(one)),
            _ => {}
        }
    }
    None
}

/// Whether a file can match the names of both steps, and the `exclude` of neither.
fn share_names(one: &FetchStep, other: &FetchStep) -> bool {
    let is_excluded = |name: &str| one.exclude.iter().chain(&other.exclude).any(|pattern| includes(pattern, name));
    let mut common =
        one.names.iter().flat_map(|own| other.names.iter().filter_map(move |theirs| common_name(own, theirs)));
    common.any(|name| !is_excluded(&name))
}

/// Whether files of both steps can have the same name before their extensions.
fn share_stems(one: &FetchStep, other: &FetchStep) -> bool {
    let stem = |pattern: &str| pattern.rsplit_once('.').map_or(pattern, |(stem, _)| stem).to_owned();
    let is_taken = |stem: String| !one.exclude.iter().chain(&other.exclude).any(|pattern| includes(pattern, &stem));
    let overlap = |own: &str, theirs: &str| {
        includes(own, theirs) || includes(theirs, own) || common_name(own, theirs).is_some_and(is_taken)
    };
    one.names.is_empty()
        || other.names.is_empty()
        || one.names.iter().any(|own| other.names.iter().any(|theirs| overlap(&stem(own), &stem(theirs))))
}

/// Whether `remover` takes a marker of `waiting` for one of its own files.
fn takes_marker_of(remover: &FetchStep, waiting: &FetchStep) -> bool {
    let Some(pattern) = waiting.marker.as_deref().filter(|_| removes(remover) && remover.marker.is_none()) else {
        return false;
    };
    let names: Vec<_> =
        waiting.names.iter().map(String::as_str).chain(waiting.names.is_empty().then_some("*")).collect();
    let markers =
        FetchStep { names: names.iter().map(|name| Marker(pattern).of(name)).collect(), ..FetchStep::default() };
    takes_files_of(remover, &markers)
}

/// Whether another step of these accounts fetches files of `own`, which is one of `steps`.
fn has_second_copy(state: &State, own: &FetchStep, steps: &[Step], accounts: &[AccountName]) -> bool {
    let copies = |steps: &[Step]| fetches(steps, &[""]).iter().any(|other| both_get_copy(own, other));
    let stored = || accounts.iter().take(COMPARED_MAX).flat_map(|account| routes::all_routes_of(state, account));
    // A draft would otherwise be compared with the version that it replaces.
    copies(steps)
        || (stored().any(|route| route.steps == steps)
            && stored().any(|route| !is_paused(&route.steps) && copies(&route.steps)))
}

pub(crate) fn compete(one: &FetchStep, other: &FetchStep) -> bool {
    let takes_from = |one, other| takes_files_of(one, other) || takes_marker_of(one, other);
    meet(one, other) && (takes_from(one, other) || takes_from(other, one) || share_names(one, other))
}

/// Whether the steps wait for the same marker, but for different files.
fn share_marker(one: &FetchStep, other: &FetchStep) -> bool {
    let covers_several_files = |pattern: &str| Marker(pattern).of("a.xml") == Marker(pattern).of("a.csv");
    one.marker.as_deref().is_some_and(covers_several_files)
        && one.marker == other.marker
        && (one.names != other.names || one.exclude != other.exclude)
        && meet(one, other)
        && (one.marker.as_deref().is_some_and(|pattern| Marker(pattern).of("a.xml") == Marker(pattern).of("b.xml"))
            || share_stems(one, other))
}

/// The texts of which a step's settings contain at least one if the step can meet `own`.
fn hints(own: &FetchStep) -> [&str; 2] {
    [folder_of(own), r#""recursive":true"#]
}

fn has_partners_place(step: &FetchStep) -> bool {
    step.site.contains(PARTNER) || folder_of(step).contains(PARTNER)
}

fn has_fixed_place(step: &FetchStep) -> bool {
    !differs_by_account(&step.site) && !differs_by_account(folder_of(step))
}

/// The step with the values of each account, or only the step itself if its place needs none.
fn forms_of<'a>(
    state: &'a State,
    step: &'a FetchStep,
    accounts: impl Iterator<Item = &'a AccountName> + 'a,
) -> impl Iterator<Item = FetchStep> + 'a {
    let varies = has_partners_place(step);
    let change = StepChange::Fetch(step.clone());
    accounts.take(if varies { usize::MAX } else { 1 }).map(move |account| {
        match varies.then(|| crate::for_partner(state, account, &change)) {
            Some(Ok(StepChange::Fetch(own))) => own,
            _ => step.clone(),
        }
    })
}

/// The name itself, and those of the other sites with the same address and user.
fn names_of_site<'a>(state: &'a State, name: &'a str) -> Vec<&'a str> {
    let has_few_sites = state.integrations.of_kind(Integration::SITE).nth(ALIASED_SITES_MAX).is_none();
    let aliases = if has_few_sites { gate::aliases_of(state, name) } else { Vec::new() };
    aliases.into_iter().chain([name]).collect()
}

fn has_rival(state: &State, own: &FetchStep, users: RouteUsers<'_>) -> bool {
    if users.is_shared && !users.accounts.is_empty() && has_fixed_place(own) && compete(own, own) {
        return true;
    }
    let mut by_place = BTreeMap::new();
    let mut first_names = BTreeMap::new();
    for mut form in forms_of(state, own, users.accounts.iter()).filter(has_fixed_place) {
        let first_name = || names_of_site(state, &form.site).into_iter().min().unwrap_or_default().to_owned();
        form.site = first_names.entry(form.site.clone()).or_insert_with(first_name).clone();
        let place = (form.site.clone(), folder_of(&form).to_owned());
        if by_place.insert(place, form.clone()).is_some_and(|earlier| compete(&earlier, &form)) {
            return true;
        }
    }
    let has_rival_above = |form: &FetchStep| {
        let folder = folder_of(form);
        let mut above =
            folder.match_indices('/').map(|(end, _)| &folder[..end]).chain((!folder.is_empty()).then_some(""));
        above.any(|top| by_place.get(&(form.site.clone(), top.to_owned())).is_some_and(|outer| compete(outer, form)))
    };
    if own.recursive && by_place.values().any(has_rival_above) {
        return true;
    }
    let accounts = users.accounts.iter().collect();
    by_place.values().take(PLACES_MAX).any(|form| has_rival_route(state, form, &accounts))
}

/// Whether a stored route competes with `own` for an account other than these.
fn has_rival_route(state: &State, own: &FetchStep, accounts: &BTreeSet<&AccountName>) -> bool {
    let sites = names_of_site(state, &own.site);
    // These may reach the site through a value of the partner.
    let shared = state.routes.shared_routes().iter().map(|(kind, row)| (None, Some(kind), &row.route));
    let stored = shared.chain(sites.iter().flat_map(|site| state.routes.with_integration(site)));
    let [folder, recursive] = hints(own);
    stored.take(COMPARED_MAX).any(|(owner, kind, route)| {
        let shared = kind.filter(|_| owner.is_none()).and_then(|kind| state.routes.shared_routes().get(kind));
        let is_rival = |other: FetchStep| {
            sites.contains(&other.site.as_str()) && compete(own, &FetchStep { site: own.site.clone(), ..other })
        };
        let has_rival_form = |step: &FetchStep| {
            let users = shared.into_iter().flat_map(|row| routes::accounts_of_route(state, row)).chain(owner);
            let others = users.filter(|user| !accounts.contains(user)).take(COMPARED_MAX);
            let may_be_at_site = step.site.contains(PARTNER) || sites.contains(&step.site.as_str());
            let may_compete = if has_partners_place(step) { may_be_at_site } else { is_rival(step.clone()) };
            let is_at_site = |user: &&AccountName| {
                step.site != "{partner.site}"
                    || state.settings_of(user).site().is_some_and(|site| sites.contains(&site.as_str()))
            };
            may_compete && forms_of(state, step, others.filter(is_at_site)).any(is_rival)
        };
        let steps = fetches(&route.steps, &[folder, recursive, PARTNER]);
        !steps.is_empty() && !is_paused(&route.steps) && steps.iter().any(has_rival_form)
    })
}

/// Whether another step needs the marker of `own`, which is one of `steps`, for other files.
fn has_shared_marker(state: &State, own: &FetchStep, steps: &[Step]) -> bool {
    let marker = own.marker.as_deref().unwrap_or_default();
    let contest_marker = |one, other: &FetchStep| {
        share_marker(one, other) || (meet(one, other) && (takes_marker_of(one, other) || takes_marker_of(other, one)))
    };
    let has_marker = |steps: &[Step]| fetches(steps, &hints(own)).iter().any(|other| contest_marker(own, other));
    if has_marker(steps) {
        return true;
    }
    if differs_by_account(&own.site) || differs_by_account(folder_of(own)) || differs_by_account(marker) {
        return false;
    }
    let stored = || state.routes.with_integration(&own.site).take(COMPARED_MAX).map(|(.., route)| route);
    // A draft would otherwise be compared with the version that it replaces.
    stored().any(|route| route.steps == steps)
        && stored().any(|route| has_marker(&route.steps) && !is_paused(&route.steps))
}

/// A warning about the first such step. It does not name the other account, which may belong to another unit.
pub fn rival_fetch_warning(state: &State, steps: &[Step], accounts: &[AccountName]) -> Option<String> {
    let users = RouteUsers { accounts, is_shared: accounts.len() > 1 };
    rivalries(state, steps, users).into_iter().next().map(|(_, message)| message)
}

pub(crate) fn rivalries(state: &State, steps: &[Step], users: RouteUsers<'_>) -> Vec<(Hazard, String)> {
    let own = fetches(steps, &[""]);
    let mut found = Vec::new();
    if let Some(step) = own.iter().find(|step| has_rival(state, step, users)) {
        let message = format!(
            "several accounts fetch the same files from {}, and the first to remove a file takes it from the others: \
             separate them with folder or names, or exclude the names of the others",
            step.site
        );
        found.push((Hazard::RivalFetch, message));
    }
    if let Some(step) = own.iter().find(|step| has_second_copy(state, step, steps, users.accounts)) {
        let message = format!(
            "several steps of one account fetch overlapping folders from {}, so a file can arrive twice: \
             separate them with folder, names or exclude",
            step.site
        );
        found.push((Hazard::SecondFetch, message));
    }
    let mut with_markers = own.iter().filter(|step| step.marker.is_some() || removes(step));
    if let Some(step) = with_markers.find(|step| has_shared_marker(state, step, steps)) {
        let message = format!(
            "several steps use {} at {}, and the first to remove it leaves the files of the others behind: \
             fetch all files of a marker in one step, and exclude it from the others",
            step.marker.as_deref().map_or_else(|| "a marker".to_owned(), |marker| format!("the marker {marker}")),
            step.site
        );
        found.push((Hazard::SharedMarker, message));
    }
    found
}

#[cfg(test)]
mod tests {
    use flotilla_model::{Command, KindPattern, PutAccount, PutKindRoute, StoredSetting};

    use super::*;
    use crate::afterwards::tests::steps;
    use crate::test_states::{START_MS, account, apply, with_accounts};

    fn scheduled(settings: &str) -> Vec<Step> {
        steps(&format!("schedule every=1h; fetch site=bank {settings}"))
    }

    /// Three accounts, of which the first has a schedule for each of these settings of `fetch`.
    fn fetching(schedules: &[&str]) -> State {
        let mut state = with_accounts(3);
        for (name, url) in [("bank", "sftp://bank"), ("same", "sftp://bank:22"), ("other", "sftp://other")] {
            let site = flotilla_model::PutIntegration {
                name: flotilla_model::IntegrationName::parse(name).unwrap(),
                integration: Integration { kind: "site".to_owned(), urls: vec![url.to_owned()], ..Default::default() },
                expected_version: None,
                now_ms: state.clock_ms(),
            };
            apply(&mut state, [Command::from(site)]);
        }
        for (number, settings) in schedules.iter().enumerate() {
            let schedule = Command::Routes(PutKindRoute {
                account: account(0),
                kind: KindPattern::parse(&format!("file.scheduled.s{number}")).unwrap(),
                steps: scheduled(settings),
                lane: None,
                priority: None,
                expected_version: None,
            });
            apply(&mut state, [schedule]);
        }
        state
    }

    #[test]
    fn accounts_that_take_files_from_each_other_get_a_warning() {
        let state = fetching(&["folder=out names=*.xml deletes"]);
        for (settings, owners, warns) in [
            ("folder=out", 1..2, true),
            ("folder=out", 0..1, false),
            ("folder=out names=*.csv", 1..2, false),
            ("folder=out names=pay*", 1..2, true),
            ("folder=out names=pay* exclude=*.tmp", 1..2, true),
            ("folder=out names=pay* exclude=*.xml", 1..2, false),
            ("folder=out names=pay.???", 1..2, true),
            ("folder=out names=pay.??", 1..2, false),
            ("folder=out names=*.csv marker={stem}.xml", 1..2, true),
            ("folder=out exclude=*.xml", 1..2, false),
            ("folder=other deletes", 1..2, false),
            ("recursive", 1..2, true),
            ("recursive exclude=out", 1..2, false),
            ("folder=ou recursive", 1..2, false),
            ("folder=out/old", 1..2, false),
            ("folder=other deletes", 1..3, true),
            ("folder={account} deletes", 1..3, false),
        ] {
            let accounts: Vec<_> = owners.map(account).collect();
            let own = steps(&format!("fetch site=bank {settings}"));
            assert_eq!(rival_fetch_warning(&state, &own, &accounts).is_some(), warns, "{settings}");
        }
    }

    #[test]
    fn a_run_finds_the_rival_that_saving_has_missed() {
        let names = ["pay_partner1_7.csv".to_owned()];
        for (stored, running, is_refused) in [
            ("folder=out", "site=same folder=out deletes", true),
            ("folder=out", "site=bank folder=out", false),
            ("folder=out", "site=other folder=out deletes", false),
            ("folder=out names=*.xml", "site=bank folder=out names=*.csv deletes", false),
            ("folder={account}", "site=bank folder=partner0 deletes", true),
            ("folder={account}", "site=bank recursive deletes", true),
            ("folder={account}", "site=bank folder={account} deletes", false),
            ("names=*_{account}_*", "site=bank names=*_{account}_* deletes", false),
            ("names=pay*", "site=bank names=*_{account}_* deletes", true),
            ("folder={partner.dir}/in", "site=bank folder=out/in move_to=done", true),
            ("folder={partner.dir|upper}", "site=bank folder=OUT deletes", true),
            ("folder={partner.dir}", "site=bank folder=outer deletes", false),
        ] {
            let mut state = fetching(&[stored]);
            let settings = vec![StoredSetting::Variables(vec!["dir=out".to_owned()])];
            apply(
                &mut state,
                [Command::Partners(PutAccount(PutAccount { settings, ..PutAccount::new(account(0), START_MS) }))],
            );
            let step = &fetches(&steps(&format!("fetch {running}")), &[""])[0];
            assert_eq!(
                crate::takes_files_of_others(&state, &account(1), step, &names),
                is_refused,
                "{stored}, {running}"
            );
            assert!(!crate::takes_files_of_others(&state, &account(0), step, &names), "{stored}, {running}");
        }
    }

    #[test]
    fn neither_a_variable_nor_a_second_name_of_the_site_hides_a_rival() {
        for (first, second, owners, warns) in [
            ("folder=out deletes", "site=same folder=out", 1..2, true),
            ("folder=out deletes", "site=other folder=out", 1..2, false),
            ("folder=out deletes", "site=bank folder={partner.dir}", 1..2, true),
            ("folder={partner.dir} deletes", "site=bank folder=out", 1..2, true),
            ("folder={partner.dir} deletes", "site=bank folder={partner.dir}", 2..3, false),
            ("folder=x", "site=other folder={partner.dir} deletes", 0..2, true),
            ("folder=x", "site=other folder={partner.dir} deletes", 1..3, false),
            ("folder=x", "site=other folder={partner.dir} recursive deletes", 1..3, false),
        ] {
            let mut state = fetching(&[first]);
            for (number, folder) in ["out", "out", "own"].into_iter().enumerate() {
                let settings = vec![StoredSetting::Variables(vec![format!("dir={folder}")])];
                let put = PutAccount { settings, ..PutAccount::new(account(number), START_MS) };
                apply(&mut state, [Command::Partners(PutAccount(put))]);
            }
            let accounts: Vec<_> = owners.map(account).collect();
            let warning = rival_fetch_warning(&state, &steps(&format!("fetch {second}")), &accounts);
            assert_eq!(warning.is_some(), warns, "{first}, {second}");
        }
    }

    #[test]
    fn a_recursive_step_is_a_rival_in_its_subfolders() {
        let state = fetching(&["folder=out recursive deletes"]);
        assert!(rival_fetch_warning(&state, &scheduled("folder=out/reports"), &[account(1)]).is_some());
    }

    #[test]
    fn neighbours_that_cannot_meet_get_no_warning() {
        for (first, second) in [
            ("names=*_ACME_*.csv deletes", "names=*_BOLT_*.csv exclude=*_ACME_* deletes"),
            ("names=*_A_*.csv marker={stem}.ok deletes", "names=*_B_*.csv exclude=*_A_* marker={stem}.ok deletes"),
            ("folder=d recursive move_to=d/done", "folder=d/done"),
            ("names=a_*.csv marker={stem}.ok deletes", "names=b_*.csv marker={stem}.ok deletes"),
        ] {
            let state = fetching(&[first]);
            assert_eq!(rival_fetch_warning(&state, &scheduled(second), &[account(1)]), None, "{second}");
        }
        let state = fetching(&["names=a_*.csv marker={stem}.ok deletes", "names=b_*.csv marker={stem}.ok deletes"]);
        let own = scheduled("names=b_*.csv marker={stem}.ok deletes");
        assert_eq!(rival_fetch_warning(&state, &own, &[account(0)]), None);
    }

    #[test]
    fn steps_that_bring_one_file_into_an_account_twice_get_a_warning() {
        for (second, warns) in [
            ("folder=out/pay", true),
            ("folder=out/pay names=pay*", true),
            ("folder=out recursive", false),
            ("folder=out/pay names=*.csv", false),
        ] {
            let state = fetching(&["folder=out recursive names=*.xml", second]);
            assert_eq!(rival_fetch_warning(&state, &scheduled(second), &[account(0)]).is_some(), warns, "{second}");
        }
    }

    #[test]
    fn steps_that_remove_the_same_files_at_different_depths_get_a_warning() {
        let second = "folder=out recursive deletes";
        let state = fetching(&["folder=out deletes", second]);
        assert!(rival_fetch_warning(&state, &scheduled(second), &[account(0)]).is_some());
    }

    #[test]
    fn steps_that_take_a_marker_from_each_other_get_a_warning() {
        for (marker, settings, warns) in [
            ("READY", "folder=out names=*.csv", true),
            ("{stem}.ok", "folder=out names=*.csv", true),
            ("{name}.ok", "folder=out names=*.csv", false),
            ("READY", "folder=out names=*.xml", false),
            ("READY", "folder=other names=*.csv", false),
        ] {
            let first = format!("folder=out names=*.xml deletes marker={marker}");
            let second = format!("{settings} marker={marker}");
            let has_warning = |stored: &[&str], own: &str| {
                rival_fetch_warning(&fetching(stored), &scheduled(own), &[account(0)]).is_some()
            };
            assert_eq!(has_warning(&[&first, &second], &second), warns, "two schedules: {second}");
            assert_eq!(
                has_warning(&[], &format!("{first}; fetch site=bank {second}")),
                warns,
                "one schedule: {second}"
            );
            assert!(!has_warning(&[&first], &second), "a draft that may replace the first: {second}");
        }
    }
}
