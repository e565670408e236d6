//! Gives an account the password, the keys, the networks and the expiry of its user.

use flotilla_ssh_keys::{AuthorizedKey, parse_authorized_keys};
use jiff::Timestamp;
use serde_json::json;

use super::access::Access;
use super::host::HostFiles;
use super::settings::Settings;
use super::users::{Shadow, User};
use crate::partner::{OldPassword, Partner};

const DEFAULT_KEY_FILES: [&str; 2] = [".ssh/authorized_keys", ".ssh/authorized_keys2"];
const DAY_SECONDS: i64 = 86_400;
/// From this age on, the tools for `shadow` treat a password as never expiring.
const NEVER_DAYS: i64 = 10_000;
/// The length of the oldest kind of hash. A shorter text, such as `*`, matches no password.
const HASH_BYTES_MIN: usize = 13;
const LINE_ERRORS_MAX: usize = 10;

pub(super) fn add(partner: &mut Partner, files: &dyn HostFiles, user: &User, access: &Access<'_>, now: Timestamp) {
    access.doubts.iter().for_each(|doubt| partner.block(doubt));
    if user.name.contains(char::REPLACEMENT_CHARACTER) {
        partner.finding.ask("the name is not UTF-8, so the partner needs another login name");
    }
    let Some(shadow) = &user.shadow else { return partner.block("/etc/shadow has no line for this user") };
    if access.is_refused() && access.doubts.is_empty() {
        return partner.disable("sshd_config allows this user neither a password nor a key");
    }
    if shadow.hash.starts_with('!') && !access.settings.is_on("usepam", false) {
        partner.disable("the user is locked, and without UsePAM that also refuses keys");
    }
    add_ages(partner, shadow, now);
    if !access.by_key.is_empty() {
        partner.keys = read_keys(partner, files, user, &access.settings);
        remove_revoked(partner, files, &access.settings);
    }
    let has_password = shadow.hash.len() >= HASH_BYTES_MIN && !shadow.hash.starts_with(['!', '*']);
    let mut uses_password = has_password && !access.by_password.is_empty();
    if shadow.hash.is_empty() && access.settings.is_on("permitemptypasswords", false) {
        partner.finding.ask("the user logs in with an empty password, which Flotilla refuses");
    }
    if uses_password && !partner.keys.is_empty() && access.by_key != access.by_password {
        uses_password = false;
        partner.finding.ask("the password and the keys work from different addresses, so only the keys are written");
    }
    if uses_password {
        partner.password = OldPassword::Hash(shadow.hash.clone());
    }
    let networks = if uses_password || access.by_key.is_empty() { &access.by_password } else { &access.by_key };
    if !networks.is_empty() {
        partner.accept_from(networks);
    }
}

fn add_ages(partner: &mut Partner, shadow: &Shadow, now: Timestamp) {
    let today = now.as_second() / DAY_SECONDS;
    if shadow.expiry_day.is_some_and(|day| day <= today) {
        return partner.disable("the user has expired");
    }
    if let Some(Ok(end)) = shadow.expiry_day.map(|day| Timestamp::from_second(day * DAY_SECONDS)) {
        partner.restrict("expires_at", json!(end));
    }
    let valid_days = shadow.valid_days.filter(|days| *days < NEVER_DAYS);
    match (shadow.changed_day, valid_days) {
        (Some(0), _) => partner.block("the user must change the password before the next login"),
        (Some(day), Some(days)) if day + days < today => partner.block("the password has expired"),
        (Some(_), Some(days)) => partner.finding.note(format!("the password's lifetime of {days} days does not move")),
        _ => {}
    }
}

fn read_keys(partner: &mut Partner, files: &dyn HostFiles, user: &User, settings: &Settings<'_>) -> Vec<AuthorizedKey> {
    let given = settings.words("authorizedkeysfile").iter().map(String::as_str);
    let patterns = if settings.has("authorizedkeysfile") { given.collect() } else { DEFAULT_KEY_FILES.to_vec() };
    let mut keys = Vec::new();
    for pattern in patterns {
        let path = match user.expand(pattern.strip_prefix("~/").unwrap_or(pattern), 'h') {
            Ok(path) if !pattern.contains(['*', '?', '[']) => path,
            _ => {
                partner.finding.ask(format!("AuthorizedKeysFile {pattern} has a wildcard or an unknown token"));
                continue;
            }
        };
        let path = if path.starts_with('/') { path } else { format!("{}/{path}", user.home.trim_end_matches('/')) };
        let folder = path.rsplit_once('/').unwrap_or_default().0;
        let is_exposed = || [&path[..], folder].into_iter().any(|path| files.is_writable_by_all(path));
        match files.read(&path) {
            Ok(None) => {}
            Ok(Some(_)) if settings.is_on("strictmodes", true) && is_exposed() => {
                partner.finding.ask(format!("the keys of {path} are left out: everybody can write there"));
            }
            Ok(Some(text)) => {
                let (good, bad): (Vec<_>, Vec<_>) = parse_authorized_keys(&text).into_iter().partition(Result::is_ok);
                keys.extend(good.into_iter().flatten());
                if bad.len() > LINE_ERRORS_MAX {
                    partner.finding.ask(format!("{} lines of {path} are left out", bad.len()));
                }
                for error in bad.into_iter().filter_map(Result::err).take(LINE_ERRORS_MAX) {
                    partner.finding.ask(format!("a key is left out: {path}, {error}"));
                }
            }
            Err(error) => partner.finding.ask(format!("cannot read {path}: {error}")),
        }
    }
    keys
}

fn remove_revoked(partner: &mut Partner, files: &dyn HostFiles, settings: &Settings<'_>) {
    let Some(path) = settings.word("revokedkeys").filter(|_| !partner.keys.is_empty()) else { return };
    let text = files.read(path).ok().flatten();
    let revoked = text.and_then(|text| parse_authorized_keys(&text).into_iter().collect::<Result<Vec<_>, _>>().ok());
    let Some(revoked) = revoked else {
        return partner.block(&format!("RevokedKeys {path} is not a readable list of keys: check with ssh-keygen -Q"));
    };
    let is_revoked = |key: &mut AuthorizedKey| revoked.iter().any(|other| other.key.public == key.key.public);
    for key in partner.keys.extract_if(.., is_revoked) {
        partner.finding.note(format!("the key {} is revoked, and is left out", key.key.fingerprint));
    }
}
