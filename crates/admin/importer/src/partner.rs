//! Writes an account, whatever its source. Each setting passes the checks of `apply` first, so that one odd user cannot spoil the file.

use flotilla_api::AccountChange;
use flotilla_model::migration::{OLD_RULES, OLD_SERVER};
use flotilla_routes::Checker;
use flotilla_ssh_keys::AuthorizedKey;
use serde_json::{Value, json};

use crate::draft::{Draft, Table, table};
use crate::networks::Networks;
use crate::report::{Finding, Obstacle, undecided};

const KEYS_MAX: usize = 100;
const KEY_BYTES_MAX: usize = 4 << 10;
const LABEL_CHARACTERS_MAX: usize = 200;
/// The sum of an account's settings has a limit of 16 KiB.
const SETTING_BYTES_MAX: usize = 6 << 10;

/// The password at the old server.
pub(crate) enum OldPassword {
    /// No password can log in.
    Absent,
    Hash(String),
    /// A password exists, and its hash has an unknown form.
    Unreadable,
    /// Another system checks the password, and the finding already says so.
    External,
}

pub(crate) struct Partner {
    pub(crate) finding: Finding,
    pub(crate) password: OldPassword,
    pub(crate) keys: Vec<AuthorizedKey>,
    /// Further groups, after the one of all imported accounts.
    pub(crate) groups: Vec<String>,
    name: String,
    settings: Table,
    was_closed: bool,
}

fn check_setting(key: &str, value: &Value) -> Result<(), Obstacle> {
    if value.to_string().len() > SETTING_BYTES_MAX {
        return undecided(format!("{key} would have more than {SETTING_BYTES_MAX} bytes"));
    }
    let change = serde_json::from_value::<AccountChange>(json!({ key: value }));
    let change = change.or_else(|error| undecided(format!("{key}: {error}")))?;
    let stored = change.stored_settings().or_else(|error| undecided(error.to_string()))?;
    let errors = Checker::default().account(&stored, &[]);
    errors.first().map_or(Ok(()), |error| undecided(format!("{key}: {}", error.message)))
}

impl Partner {
    pub(crate) fn new(item: String, name: &str) -> Self {
        Self {
            finding: Finding::about(item),
            password: OldPassword::Absent,
            keys: Vec::new(),
            groups: Vec::new(),
            name: name.to_owned(),
            settings: Table::new(),
            was_closed: false,
        }
    }

    /// Sets a value that gives no access. An invalid one is left out and reported.
    pub(crate) fn set(&mut self, key: &str, value: Value) {
        match check_setting(key, &value) {
            Ok(()) => drop(self.settings.insert(key.to_owned(), value)),
            Err(obstacle) => self.finding.add(&obstacle.within("a setting is left out")),
        }
    }

    /// Sets a value that limits access. An invalid one disables the account.
    pub(crate) fn restrict(&mut self, key: &str, value: Value) {
        match check_setting(key, &value) {
            Ok(()) => drop(self.settings.insert(key.to_owned(), value)),
            Err(obstacle) => self.block(&obstacle.to_string()),
        }
    }

    pub(crate) fn keep_login_name(&mut self, login: &str) {
        if login != self.name {
            self.set("aliases", json!([login]));
        }
    }

    pub(crate) fn set_old_home(&mut self, path: &str) {
        self.set("variables", json!([format!("old_home={path}")]));
    }

    /// An import runs without a cluster, so `apply` decides whether such an account may be enabled.
    pub(crate) fn mark_unread_rules(&mut self) {
        self.add_variable(OLD_RULES, "unread");
    }

    pub(crate) fn add_variable(&mut self, name: &str, value: &str) {
        if let Value::Array(variables) = self.settings.entry("variables".to_owned()).or_insert_with(|| json!([])) {
            variables.push(json!(format!("{name}={value}")));
        }
    }

    pub(crate) fn accept_from(&mut self, networks: &Networks) {
        if networks.is_empty() {
            // An empty list would allow every address.
            self.close_login("the old server refuses every login of this user");
        } else if *networks != Networks::all() {
            self.restrict("networks", json!(networks.texts()));
        }
    }

    /// Disables an account whose access cannot be limited as it was.
    pub(crate) fn block(&mut self, reason: &str) {
        self.settings.insert("is_enabled".to_owned(), json!(false));
        self.finding.ask(format!("written as disabled: {reason}"));
    }

    /// Disables an account that was disabled at the old server too.
    pub(crate) fn disable(&mut self, reason: &str) {
        self.was_closed = true;
        self.settings.insert("is_enabled".to_owned(), json!(false));
        self.finding.note(format!("written as disabled: {reason}"));
    }

    /// Closes the login, while routes can still deliver to the account.
    pub(crate) fn close_login(&mut self, reason: &str) {
        self.was_closed = true;
        self.settings.insert("is_logins_only".to_owned(), json!(true));
        self.finding.note(format!("written with is_logins_only, so it cannot log in: {reason}"));
    }

    /// Reports a missing credential, which needs no decision if the user could not log in anyway.
    fn lacks(&mut self, reason: String) {
        if self.was_closed { self.finding.note(reason) } else { self.finding.ask(reason) }
    }

    fn write_keys(&mut self, now_ms: u64) {
        let mut kept: Vec<AuthorizedKey> = Vec::new();
        for key in std::mem::take(&mut self.keys) {
            let fingerprint = &key.key.fingerprint;
            let twin = kept.iter().find(|other| other.key.fingerprint == *fingerprint);
            if key.expires_ms.is_some_and(|end_ms| end_ms <= now_ms) {
                self.finding.note(format!("the key {fingerprint} has expired, and is left out"));
            } else if let Some(twin) = twin {
                if (&twin.networks, twin.expires_ms) != (&key.networks, key.expires_ms) {
                    self.finding.ask(format!("the key {fingerprint} is listed with different limits: the first apply"));
                }
            } else if kept.len() == KEYS_MAX {
                self.finding.ask(format!("only the first {KEYS_MAX} keys are written"));
            } else if key.key.public.len() + key.networks.concat().len() > KEY_BYTES_MAX {
                self.finding.ask(format!("the key {fingerprint} is left out: it has too many networks or bits"));
            } else {
                kept.push(key);
            }
        }
        let entry = |key: &AuthorizedKey| {
            let label = key.key.comment.chars().filter(|one| !one.is_control()).take(LABEL_CHARACTERS_MAX);
            Value::Object(table(json!({
                "public_key": key.key.public,
                "label": Some(label.collect::<String>()).filter(|label| !label.is_empty()),
                "networks": Some(&key.networks).filter(|networks| !networks.is_empty()),
                "expires_at": key.expires_ms.map(flotilla_api::from_ms),
            })))
        };
        // Without the list, `apply` would keep the keys of an earlier import.
        self.settings.insert("ssh_keys".to_owned(), kept.iter().map(entry).collect());
    }

    /// Returns the one setting that lets `apply` create the account.
    fn password_setting(&mut self, draft: &mut Draft<'_>) -> (&'static str, Value) {
        let problem = match std::mem::replace(&mut self.password, OldPassword::Absent) {
            OldPassword::Absent => {
                if self.settings.get("ssh_keys") == Some(&json!([])) {
                    self.lacks("the account has neither a password nor a key, so nobody can log in".to_owned());
                }
                return ("is_keys_only", json!(true));
            }
            OldPassword::External => return ("invite", json!(false)),
            OldPassword::Unreadable => "the form of its hash is unknown",
            OldPassword::Hash(hash) if flotilla_credentials::check_hash(&hash).is_err() => {
                "its hash is of an unknown kind, malformed or too expensive to check"
            }
            OldPassword::Hash(_) if !draft.options.has_values_file => "its hash moves only with --values",
            OldPassword::Hash(hash) => {
                return ("password_hash", draft.secret(&format!("hash {}", self.name), Some(hash)).1);
            }
        };
        if let Some(source) = &draft.options.password_source {
            self.finding.note(format!("the password is learned from {} at the first login", source.site));
            return ("password_from", json!(source.site.as_str()));
        }
        self.lacks(format!("the password is missing, because {problem}: use --password-from, or invite the partner"));
        ("invite", json!(false))
    }

    pub(crate) fn write(mut self, draft: &mut Draft<'_>) {
        self.write_keys(flotilla_api::to_ms(draft.options.now));
        let (key, value) = self.password_setting(draft);
        self.settings.insert(key.to_owned(), value);
        if let Some(Value::Array(variables)) = self.settings.get_mut("variables") {
            variables.push(json!(format!("{OLD_SERVER}={}", draft.options.server_name)));
        }
        self.groups.insert(0, draft.options.group.to_string());
        self.settings.insert("groups".to_owned(), json!(self.groups));
        self.finding.written_as.push(draft.put(&["accounts", &self.name], self.settings));
        draft.report.add(self.finding);
    }
}
