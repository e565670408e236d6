//! A single refusal. Its texts are truncated and made printable, regardless of what the client sent.

use std::net::IpAddr;

use flotilla_model::{AccountName, Activity, ActivityKind, Protocol, State};

const REASON_CHARACTERS_MAX: usize = 300;
const DETAIL_CHARACTERS_MAX: usize = 200;
/// Groups the rows of all unknown names for retention.
const UNKNOWN_SHARE: &str = "unknown";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RefusalKind {
    PartnerLogin,
    AdministratorLogin,
    AdministratorChange,
}

/// A refusal as reported by a port. All texts are untrusted.
#[derive(Clone, Copy, Debug)]
pub struct RefusedAttempt<'a> {
    pub kind: RefusalKind,
    /// The name as the client sent it. `None` if the credential identifies no user, such as an unknown token.
    pub name: Option<&'a str>,
    pub address: IpAddr,
    pub protocol: Protocol,
    pub reason: &'a str,
    /// The key, token or certificate, or the request. Never a secret.
    pub detail: Option<&'a str>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Name {
    /// An existing account or administrator, and the name under which it logs in.
    Known(AccountName, AccountName),
    /// An unknown name, formatted for display.
    Unknown(String),
    Several,
}

/// Identical refusals have equal entries. An entry without an address represents several addresses.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct RefusalKey {
    pub(super) kind: RefusalKind,
    pub(super) name: Name,
    pub(super) address: Option<IpAddr>,
    pub(super) protocol: Protocol,
    pub(super) reason: String,
    pub(super) detail: Option<String>,
}

impl RefusalKey {
    pub(super) fn new(attempt: RefusedAttempt<'_>, state: &State) -> Self {
        let RefusedAttempt { kind, name, address, protocol, reason, detail } = attempt;
        let name = match name.map(|text| (text, AccountName::parse(text))) {
            None => Name::Unknown("(no name)".to_owned()),
            // The quotes keep a name such as `administrator ada` from being confused with that administrator's rows.
            Some((text, Err(_))) => Name::Unknown(format!("\"{}\"", printable(text, AccountName::MAX_LENGTH))),
            Some((text, Ok(name))) => {
                let known = match kind {
                    RefusalKind::PartnerLogin => {
                        state.login_named(&name).map(|login| (&login.account.name, login.name()))
                    }
                    _ => state.administrators.get(&name).map(|row| (&row.name, &row.name)),
                };
                let known = known.map(|(account, login)| Name::Known(account.clone(), login.clone()));
                known.unwrap_or_else(|| Name::Unknown(text.to_owned()))
            }
        };
        let address = Some(address.to_canonical());
        let reason = printable(reason, REASON_CHARACTERS_MAX);
        Self {
            kind,
            name,
            address,
            protocol,
            reason,
            detail: detail.map(|text| printable(text, DETAIL_CHARACTERS_MAX)),
        }
    }

    /// The row for `attempts` such refusals, the last of them at `at_ms`.
    pub(super) fn row(&self, attempts: u64, at_ms: u64) -> Activity {
        let unknown = || AccountName::parse(UNKNOWN_SHARE).expect("the constant is a valid name");
        let (account, shown) = match &self.name {
            Name::Known(name, _) => (name.clone(), name.as_str()),
            Name::Unknown(shown) => (unknown(), shown.as_str()),
            Name::Several => (unknown(), "(several names)"),
        };
        let (kind, path) = match (self.kind, &self.name) {
            (RefusalKind::PartnerLogin, Name::Known(..)) => (ActivityKind::Login, String::new()),
            (RefusalKind::PartnerLogin, _) => (ActivityKind::OtherLogin, shown.to_owned()),
            // Account names cannot contain spaces.
            (RefusalKind::AdministratorLogin, _) => (ActivityKind::OtherLogin, format!("administrator {shown}")),
            (RefusalKind::AdministratorChange, _) => (ActivityKind::RefusedChange, format!("administrator {shown}")),
        };
        let row = Activity {
            account,
            kind,
            protocol: self.protocol,
            remote: self.address.map_or_else(|| "(several)".to_owned(), |address| address.to_string()),
            path,
            target: self.detail.clone(),
            bytes: 0,
            fetched: None,
            failure: Some(Activity::failure_of(attempts, &self.reason)),
            at_ms,
            login: None,
            client: None,
            file: None,
        };
        if let Name::Known(_, login) = &self.name { row.by(login).shortened() } else { row.shortened() }
    }
}

/// Truncates a text and escapes its line breaks, terminal controls and invisible characters.
fn printable(text: &str, characters_max: usize) -> String {
    let mut shown = String::new();
    let mut characters = text.chars();
    for character in characters.by_ref().take(characters_max) {
        match character {
            '"' | '\'' => shown.push(character),
            _ => shown.extend(character.escape_debug()),
        }
    }
    shown.extend(characters.next().map(|_| '…'));
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn untrusted_text_is_sanitized_and_cannot_impersonate_a_user() {
        let long = "x".repeat(100_000);
        for (name, shown) in [
            ("nobody", "nobody".to_owned()),
            ("", r#""""#.to_owned()),
            ("administrator ada", r#""administrator ada""#.to_owned()),
            ("a\r\n\0\u{1b}[2J\u{202e}ä", r#""a\r\n\0\u{1b}[2J\u{202e}ä""#.to_owned()),
            (long.as_str(), format!("\"{}…\"", &long[..64])),
        ] {
            let kind = RefusalKind::PartnerLogin;
            let address = [192, 0, 2, 7].into();
            let protocol = Protocol::Sftp;
            let attempt =
                RefusedAttempt { kind, name: Some(name), address, protocol, reason: name, detail: Some(name) };
            let row = RefusalKey::new(attempt, &State::default()).row(1, 0);
            assert_eq!((row.who(), row.owner(), row.shown_path()), (shown.as_str(), None, ""));
            assert!(row.text_bytes() < 1024);
            assert!(!(row.failure.unwrap() + &row.target.unwrap()).contains(char::is_control));
        }
    }
}
