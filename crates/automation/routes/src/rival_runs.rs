//! Finds the [rival](crate::rival_fetches) of a `fetch` that is about to remove files. Saving cannot rule one out: its search has limits,
//! two changes may wait for their approval together, and a variable or a site may change later.

use flotilla_model::{AccountName, Route, State, configuration, gate, routes};

use crate::hazards::is_paused;
use crate::partner::{PARTNER, value_of};
use crate::rival_fetches::{compete, differs_by_account, fetches, folder_of, removes};
use crate::selection::matches_any;
use crate::{FetchStep, StepChange};

/// The text with the account's plain placeholders filled in. Unlike [`crate::for_partner`], this is cheap enough for all accounts.
fn filled(state: &State, account: &AccountName, text: &str) -> String {
    let text = text.replace("{account}", account.as_str());
    let mut parts = text.split(PARTNER);
    let mut result = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.split_once('}').and_then(|(name, rest)| Some((value_of(state.settings_of(account), name)?, rest))) {
            Some((value, rest)) => result.extend([value, rest]),
            None => result.extend([PARTNER, part]),
        }
    }
    result
}

/// `None` if the place has a placeholder that only a run of the account can fill in.
fn form_for(state: &State, account: &AccountName, step: &FetchStep) -> Option<FetchStep> {
    let Ok(StepChange::Fetch(mut form)) = crate::for_partner(state, account, &StepChange::Fetch(step.clone())) else {
        return None;
    };
    let patterns = form.names.iter_mut().chain(&mut form.exclude);
    for text in patterns.chain(&mut form.folder).chain(&mut form.move_to).chain(&mut form.marker) {
        *text = filled(state, account, text);
    }
    (!differs_by_account(folder_of(&form))).then_some(form)
}

struct RivalSearch<'a> {
    state: &'a State,
    account: &'a AccountName,
    own: FetchStep,
    /// The names of the site.
    sites: Vec<&'a str>,
    /// The names of the files that the step has chosen.
    names: &'a [String],
}

impl RivalSearch<'_> {
    fn is_rival(&self, other: &AccountName, step: &FetchStep) -> bool {
        let site = filled(self.state, other, &step.site);
        if other == self.account || !(site.contains(PARTNER) || self.sites.contains(&site.as_str())) {
            return false;
        }
        let folder = filled(self.state, other, folder_of(step));
        let folders = [folder.trim_matches('/'), folder_of(&self.own)];
        let may_meet =
            folder.contains(PARTNER) || folders[0].starts_with(folders[1]) || folders[1].starts_with(folders[0]);
        let form = may_meet.then(|| form_for(self.state, other, step)).flatten();
        form.is_some_and(|form| {
            self.sites.contains(&form.site.as_str())
                && self.may_want_chosen_file(&form)
                && compete(&self.own, &FetchStep { site: self.own.site.clone(), ..form })
        })
    }

    /// Patterns such as `*_{account}_*` overlap only in theory.
    fn may_want_chosen_file(&self, other: &FetchStep) -> bool {
        other.marker.is_some()
            || other.names.iter().any(|pattern| pattern.contains('{'))
            || self.names.iter().any(|name| other.names.is_empty() || matches_any(&other.names, name))
    }

    /// A partner's own schedule replaces a shared one of its name.
    fn is_run_by(&self, route: &Route, user: &AccountName) -> bool {
        let state = self.state;
        state.partners.accounts().get(user).is_some_and(|row| row.enabled)
            && !routes::rests(state, user, route)
            && configuration::routes_of_account(state, user).iter().any(|own| own.steps == route.steps)
    }

    fn has_rival_in<'a>(&self, route: &Route, mut users: impl Iterator<Item = &'a AccountName>) -> bool {
        let steps = fetches(&route.steps, &[&self.sites[..], &[PARTNER]].concat());
        !steps.is_empty()
            && users.any(|user| steps.iter().any(|step| self.is_rival(user, step)) && self.is_run_by(route, user))
            && !is_paused(&route.steps)
    }
}

/// Whether the step would remove files with these names that another account fetches. Reads all routes and sites.
pub fn takes_files_of_others(state: &State, account: &AccountName, step: &FetchStep, names: &[String]) -> bool {
    let Some(own) = form_for(state, account, step).filter(removes) else { return false };
    let site = own.site.clone();
    let sites = gate::aliases_of(state, &site).into_iter().chain([site.as_str()]).collect();
    let search = RivalSearch { state, account, own, sites, names };

    let of_kinds = state.routes.kind_routes().iter().map(|((owner, _), route)| (owner, route));
    let mut of_accounts = of_kinds.chain(state.routes.file_routes().iter());
    let mut shared = state.routes.shared_routes().values();
    of_accounts.any(|(owner, route)| search.has_rival_in(route, std::iter::once(owner)))
        || shared.any(|row| search.has_rival_in(&row.route, routes::accounts_of_route(state, row)))
}
