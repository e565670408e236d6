//! The ways into an account that need no stored credential, and the settings that affect access.

use flotilla_api::from_ms;
use flotilla_model::grants::{self, GrantPurpose, GrantStatus};
use flotilla_model::reviews::LoginName;
use flotilla_model::{Login, State, approvals};
use serde_json::Value;

use crate::server::Scope;

fn day(at_ms: u64) -> String {
    from_ms(at_ms).strftime("%Y-%m-%d").to_string()
}

/// Includes the grants that a setting blocks at present, because they work again when it is reversed.
pub(super) fn without_credential(state: &State, login: Login<'_>, now_ms: u64) -> Vec<String> {
    let mut ways = Vec::new();
    if let Some((site, until_ms)) = login.learns_password_from(state, now_ms).zip(login.password_until_ms()) {
        ways.push(format!("password at the old server {site} until {}", day(until_ms)));
    }
    if let Some(address) = login.mail().filter(|_| grants::may_reset(state, login.name())) {
        ways.push(format!("reset by mail to {address}"));
    }
    let mut links = 0;
    for (_, grant) in state.grants.of_account(&login.account.name) {
        if grant.status(now_ms) != GrantStatus::Open {
            continue;
        }
        if let GrantPurpose::Link(link) = &grant.purpose {
            links += usize::from(link.login().unwrap_or(&login.account.name) == login.name());
        } else if grant.purpose.login() == Some(login.name()) {
            ways.push(format!("open {} for {} until {}", grant.purpose.name(), grant.recipient, day(grant.expires_ms)));
        }
    }
    ways.extend(super::access::counted(links, "open link"));
    ways
}

/// The credentials that a former administrator or delegate may still hold, and the origins on which four eyes depends.
pub(super) fn of_other_people(state: &State, scope: &Scope, owner: &LoginName) -> Vec<String> {
    let shown = |maker: &str| scope.shown_maker(state, owner, maker);
    let left = grants::left_with(state, owner);
    let left = left.iter().map(|left| {
        let maker = left.maker.parse().ok().and_then(|name| state.administrators.get(&name));
        let is_delegate =
            maker.is_some_and(|row| row.enabled && row.role == flotilla_model::AdministratorRole::Delegate);
        let title = if is_delegate { "its former manager" } else { "the former administrator" };
        format!("{} from {title} {}", left.credential, shown(&left.maker))
    });
    left.chain(approvals::doubts_about_login(state, owner, shown)).collect()
}

fn in_words(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(values) => values.iter().map(in_words).collect::<Vec<_>>().join(" "),
        other => other.to_string(),
    }
}

/// A further login lists only its own settings. The row of its account has the others.
pub(super) fn settings_in_words(login: Login<'_>) -> Vec<String> {
    let [of_account, own] = login.limits();
    let settings = if login.is_first() { of_account } else { own };
    let line = |(name, value): (&str, Value)| match name.strip_suffix("_ms").zip(value.as_u64()) {
        Some((name, at_ms)) => format!("{name}: {}", day(at_ms)),
        None => format!("{name}: {}", in_words(&value)),
    };
    settings.for_access_review().into_iter().map(line).collect()
}
