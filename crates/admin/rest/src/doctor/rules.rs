//! Finds folder rules that an earlier release stored but that have no effect.

use flotilla_api::{Finding, check_rule_folder};
use flotilla_model::{NodeId, State};

use super::warning;

pub(crate) fn misread_rules(state: &State, node: NodeId) -> Vec<Finding> {
    let accounts =
        state.accounts.iter().map(|(name, _)| ("account", name.as_str(), state.settings_of(name).without_groups()));
    let groups = state.partner_groups.iter().map(|(name, row)| ("group", name.as_str(), state.settings_of_group(row)));
    let mut findings = Vec::new();
    for (kind, name, settings) in accounts.chain(groups) {
        let remedy = format!("set the rules again with 'flotilla {kind} set {name} --rights'");
        for problem in settings.rights().iter().filter_map(|rule| check_rule_folder(&rule.folder).err()) {
            findings.push(warning(node, "rights", format!("{kind} {name}: {problem}"), Some(&remedy)));
        }
    }
    findings
}
