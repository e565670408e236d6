//! Finds passwords that have expired or expire soon, and administrators who lack a required second factor.

use flotilla_api::Finding;
use flotilla_model::{AccountName, NodeId, PasswordExpiry, State, administrators};

use super::warning;
use crate::server::must_enrol;

/// The number of names in one finding.
const NAMES_MAX: usize = 10;

pub(crate) fn login_problems(state: &State, node: NodeId, now_ms: u64) -> Vec<Finding> {
    let administrators = state.administrators.values().filter(|row| row.enabled);
    let administrators =
        administrators.filter_map(|row| Some((administrators::password_expiry(state, row)?, &row.name)));
    let accounts = state.all_logins().filter(|login| login.is_enabled()).map(|login| login.row);
    let accounts = accounts.filter_map(|row| Some((administrators::account_password_expiry(state, row)?, &row.name)));
    let mut findings = Vec::new();
    for (owners, rows, remedy) in [
        (
            "administrators",
            near(administrators, now_ms),
            "set a new one in the console, or with 'flotilla admin password NAME'",
        ),
        (
            "accounts",
            near(accounts, now_ms),
            "partners can set a new one on their page; limit an account that needs no password with 'flotilla account set NAME --keys-only'",
        ),
    ] {
        let (over, soon) = rows.split_at(rows.partition_point(|(expiry, _)| expiry.is_over(now_ms)));
        for (what, rows) in [("has expired", over), ("expires soon", soon)] {
            let names = listed(rows.iter().map(|(expiry, name)| format!("{name} ({expiry})")).collect());
            let detail = names.map(|names| format!("{owners} whose password {what}: {names}"));
            findings.extend(detail.map(|detail| warning(node, "passwords", detail, Some(remedy))));
        }
    }
    findings.extend(missing_factors(state, node));
    findings
}

/// The passwords that need a warning, earliest first.
fn near<'a>(
    rows: impl Iterator<Item = (PasswordExpiry, &'a AccountName)>,
    now_ms: u64,
) -> Vec<(PasswordExpiry, &'a AccountName)> {
    let mut rows: Vec<_> = rows.filter(|(expiry, _)| expiry.is_near(now_ms)).collect();
    rows.sort();
    rows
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
fn listed(mut names: Vec<String>) -> Option<String> {
    let more = names.len().saturating_sub(NAMES_MAX);
    names.truncate(NAMES_MAX);
    names.extend((more > 0).then(|| format!("and {more} more")));
    (!names.is_empty()).then(|| names.join(", "))
}
