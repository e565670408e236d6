//! Turns the login restriction policy of an account into its networks.

use std::collections::BTreeSet;

use serde_json::Value;

use super::answers::{Answers, Resource};
use super::fields::{Fields, list_of, text_of};
use crate::networks::Networks;
use crate::report::{Obstacle, undecided};

const RULES_MAX: usize = 1000;

/// The name of a unit's policy. The unit may name the policy, or the policy the unit.
fn policy_of_unit<'a>(answers: &'a Answers, name: &str) -> Option<&'a str> {
    let unit = answers.get(Resource::BusinessUnits, name)?;
    let own = Some(text_of(&unit["loginRestrictionSettings"], "policy")).filter(|policy| !policy.is_empty());
    let lists_unit = |policy: &&Value| list_of(policy, "businessUnits").iter().any(|unit| unit == name);
    own.or_else(|| Some(text_of(answers.all(Resource::LoginRestrictionPolicies).find(lists_unit)?, "name")))
}

/// The name of a unit, and the names of all units above it.
pub(super) fn unit_with_parents<'a>(answers: &'a Answers, name: &'a str) -> BTreeSet<&'a str> {
    let mut names = BTreeSet::new();
    let mut waiting = vec![name];
    while let Some(name) = waiting.pop() {
        if !name.is_empty()
            && names.insert(name)
            && let Some(unit) = answers.get(Resource::BusinessUnits, name)
        {
            waiting.push(text_of(unit, "parent"));
            waiting.extend(text_of(unit, "businessUnitHierarchy").split('/'));
        }
    }
    names
}

/// The account's own policy comes first, then that of its unit, then the default one.
fn policy_of<'a>(answers: &'a Answers, account: &'a Value) -> Result<Option<&'a str>, Obstacle> {
    let own = text_of(account, "loginRestrictionPolicy");
    let unit_name = text_of(account, "businessUnit");
    if !own.is_empty() {
        return Ok(Some(own));
    }
    if !unit_name.is_empty() {
        if let Some(policy) = policy_of_unit(answers, unit_name) {
            return Ok(Some(policy));
        }
        let mut parents = unit_with_parents(answers, unit_name).into_iter();
        if let Some(parent) = parents.find(|parent| policy_of_unit(answers, parent).is_some()) {
            return undecided(format!(
                "it is unknown whether the login restrictions of the unit {parent} apply below it"
            ));
        }
    }
    let default = answers.all(Resource::LoginRestrictionPolicies).find(|policy| Fields::of(policy).flag("isDefault"));
    Ok(default.map(|policy| text_of(policy, "name")))
}

fn allowed_by(policy: &Value) -> Result<Networks, Obstacle> {
    let mut allowed = Networks::default();
    let mut denied = Networks::default();
    let mut settings = Fields::of(policy);
    let rules = settings.list("rules");
    settings.ignore("name type isDefault businessUnits");
    settings.finish()?;
    if rules.len() > RULES_MAX {
        return undecided(format!("it has more than {RULES_MAX} rules"));
    }
    for rule in rules {
        let mut fields = Fields::of(rule);
        let name = format!("rule {}", fields.text("name"));
        if !rule["isEnabled"].is_boolean() {
            return undecided(format!("{name} lacks isEnabled"));
        }
        if !fields.flag("isEnabled") {
            continue;
        }
        let kind = fields.text("type");
        let address = fields.text("clientAddress");
        fields.finish().map_err(|obstacle| obstacle.within(&name))?;
        match (kind, Networks::parse(address.trim())) {
            ("ALLOW", Some(networks)) => allowed = allowed.union(&networks),
            ("DENY", Some(networks)) => denied = denied.union(&networks),
            _ => return undecided(format!("{name} is not ALLOW or DENY with an address or a network: {address}")),
        }
    }
    // The second word decides if both kinds of rules match, or none.
    match text_of(policy, "type") {
        "ALLOW_THEN_DENY" => Ok(allowed.without(&denied)),
        "DENY_THEN_ALLOW" => Ok(Networks::all().without(&denied).union(&allowed)),
        other => undecided(format!("the type {other:?} is unknown")),
    }
}

pub(super) fn networks_of(answers: &Answers, account: &Value) -> Result<Networks, Obstacle> {
    let Some(name) = policy_of(answers, account)? else { return Ok(Networks::all()) };
    let policy = answers.get(Resource::LoginRestrictionPolicies, name);
    let allowed = policy.map_or_else(|| undecided("the answers lack it"), allowed_by);
    allowed.map_err(|obstacle| obstacle.within(&format!("login restriction policy {name}")))
}
