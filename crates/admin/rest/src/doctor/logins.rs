//! Finds administrators who lack a required second factor, partners that the rule for unused logins has locked out, and exceptions
//! from that rule that name nobody. Also reports a node that cannot read the list of leaked passwords.

use flotilla_api::Finding;
use flotilla_model::reviews::UnusedRule;
use flotilla_model::{AccountName, NodeId, Password, State};

use super::{failed, warning};
use crate::server::must_enrol;

/// The number of names in one finding.
const NAMES_MAX: usize = 10;

pub(crate) fn login_problems(state: &State, node: NodeId) -> Vec<Finding> {
    let unknown = listed(UnusedRule::of(state).unknown_exceptions().into_iter().map(str::to_owned).collect());
    let remedy = "correct or remove these entries; the rule disables a login that no entry names";
    let unknown = unknown.map(|names| {
        warning(node, "unused logins", format!("Access.keepUnused names nobody with: {names}"), Some(remedy))
    });
    let findings = [
        missing_factors(state, node),
        unknown,
        locked_out(state, node),
        closed_after_leavers(state, node),
        dormant_staff(state, node),
        of_removed_integrations(state, node),
    ];
    findings.into_iter().flatten().collect()
}

/// A removal before release 0.11 has left these logins enabled, and nobody reports when their owners leave.
fn of_removed_integrations(state: &State, node: NodeId) -> Option<Finding> {
    let has_lost_source = |password: &Password| {
        let person = password.directory_person();
        person.is_some_and(|person| !person.is_gone && !state.integrations.contains(&person.directory))
    };
    let logins = state.all_logins().filter(|login| login.is_enabled() && has_lost_source(&login.row.password));
    let mut names: Vec<_> = logins.map(|login| login.name().to_string()).collect();
    let staff = state.administrators.values().filter(|row| row.enabled && has_lost_source(&row.password));
    names.extend(staff.map(|row| format!("administrator {}", row.name)));

    let detail = format!("logins of a removed integration can still use SSH keys and API tokens: {}", listed(names)?);
    let remedy = "disable these logins, or give them a local password if they are still needed";
    Some(warning(node, "former staff", detail, Some(remedy)))
}

fn dormant_staff(state: &State, node: NodeId) -> Option<Finding> {
    let names = listed(flotilla_model::grants::dormant_makers(state))?;
    let detail = format!("partners have passwords or keys from administrators who were disabled as unused: {names}");
    let remedy = "replace these credentials, or run 'flotilla admin disable NAME' if the person has left";
    Some(warning(node, "unused logins", detail, Some(remedy)))
}

/// A provider can cause this while nobody watches, so it is also an alert.
pub(crate) fn closed_after_leavers(state: &State, node: NodeId) -> Option<Finding> {
    let closed = state.all_logins().filter(|login| login.is_closed_after_leaver());
    let names = listed(closed.map(|login| login.name().to_string()).collect())?;
    let detail = format!("these partners cannot log in, because former staff set their password or a key: {names}");
    let remedy = "replace the credentials that the access review marks, or trust them in Access.keepLeaverCredentials";
    Some(warning(node, "former staff", detail, Some(remedy)))
}

pub(super) fn missing_leaked_list(node: NodeId) -> Finding {
    let detail = "refuses every new password, because it cannot search the file in Passwords.leakedList";
    failed(node, "passwords", detail.to_owned(), Some("put the sorted list on this node, or empty the parameter"))
}

/// The routes of such an account still work, so nothing else fails.
fn locked_out(state: &State, node: NodeId) -> Option<Finding> {
    if UnusedRule::of(state).partner_days == 0 {
        return None;
    }
    let rows = state.partners.accounts().values().filter(|row| row.enabled);
    let closed = rows.filter(|row| !state.logins_of(&row.name).any(|login| login.is_enabled()));
    let detail = format!(
        "enabled accounts without an enabled login: {}",
        listed(closed.map(|row| row.name.to_string()).collect())?
    );
    let remedy = "if the partner still needs to log in, run 'flotilla account login enable ACCOUNT LOGIN'";
    Some(warning(node, "unused logins", detail, Some(remedy)))
}

fn missing_factors(state: &State, node: NodeId) -> Option<Finding> {
    let has_programs = |name: &AccountName| {
        state.administrators.api_tokens().values().any(|token| token.owner == *name)
            || state.administrators.certificates().values().any(|certificate| certificate.owner == *name)
    };
    let rows = state.administrators.values().filter(|row| row.enabled && must_enrol(state, row));
    let names = rows.map(|row| {
        let note = if has_programs(&row.name) { " (whose API tokens or certificates still work)" } else { "" };
        format!("{}{note}", row.name)
    });
    let detail = format!("administrators without the required second factor: {}", listed(names.collect())?);
    let remedy = "anybody who knows their password can set one up: ask them to log in now, or disable them";
    Some(warning(node, "second factor", detail, Some(remedy)))
}

/// Returns `None` if there are no names.
pub(crate) fn listed(mut names: Vec<String>) -> Option<String> {
    let more = names.len().saturating_sub(NAMES_MAX);
    names.truncate(NAMES_MAX);
    names.extend((more > 0).then(|| format!("and {more} more")));
    (!names.is_empty()).then(|| names.join(", "))
}
