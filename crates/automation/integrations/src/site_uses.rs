//! The folders that routes use at a site, for its test.

use std::collections::BTreeSet;

use flotilla_model::configuration::routes_in_use;
use flotilla_model::{State, Step};
use flotilla_sites::SiteUse;
use serde_json::Value;

/// Sites and folders with placeholders are left to the test of their route, which has the values.
pub(crate) fn uses_of_site(state: &State, site: &str) -> Vec<SiteUse> {
    let steps = routes_in_use(state).flat_map(|(.., route)| route.steps.iter());
    let uses: BTreeSet<_> = steps.filter_map(|step| uses_by(step, site)).flatten().collect();
    uses.into_iter().collect()
}

fn uses_by(step: &Step, site: &str) -> Option<Vec<SiteUse>> {
    let settings: Value = match step {
        Step::Action { settings, .. } if settings.contains(site) => serde_json::from_str(settings).ok()?,
        _ => return None,
    };
    let list = |name: &'static str| settings[name].as_array().into_iter().flatten().filter_map(Value::as_str);
    let is_named = settings["site"].as_str() == Some(site) || list("sites").any(|name| name == site);
    let own_folder = list("folders").find_map(|entry| entry.strip_prefix(site)?.strip_prefix('='));
    let folder = own_folder.or(settings["folder"].as_str()).unwrap_or_default().trim_matches('/');
    let has_folder_in_name = list("names").chain(settings["name"].as_str()).any(|name| name.contains('/'));
    match step.kind() {
        _ if !is_named || folder.contains('{') => None,
        "send" if !has_folder_in_name => Some(vec![SiteUse::Send(folder.to_owned())]),
        "fetch" if settings["deletes"] == true || settings["move_to"].is_string() => {
            let mut uses = vec![SiteUse::Fetch(folder.to_owned()), SiteUse::Remove(folder.to_owned())];
            if let Some(target) = settings["move_to"].as_str() {
                uses.push(SiteUse::MoveTo((!target.contains('{')).then(|| target.trim_matches('/').to_owned())));
            }
            Some(uses)
        }
        "fetch" => Some(vec![SiteUse::Fetch(folder.to_owned())]),
        _ => None,
    }
}
