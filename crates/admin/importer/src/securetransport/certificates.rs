//! Takes the SSH keys of accounts from the certificates, and reports all other certificates.

use std::collections::BTreeMap;

use flotilla_ssh_keys::{AuthorizedKey, PublicKeyText, parse_public_key};
use serde_json::Value;

use super::accounts::Accounts;
use super::answers::{Answers, Resource};
use super::fields::{text_of, time_of};
use crate::partner::Partner;
use crate::report::{Obstacle, Report, undecided};

/// The certificates with the usage `login`, by the names of their accounts.
pub(super) fn login_keys(answers: &Answers) -> BTreeMap<&str, Vec<&Value>> {
    let mut keys: BTreeMap<&str, Vec<&Value>> = BTreeMap::new();
    for certificate in answers.all(Resource::Certificates).filter(|one| text_of(one, "usage") == "login") {
        keys.entry(text_of(certificate, "account")).or_default().push(certificate);
    }
    keys
}

/// Finds the key in an export, which may have the other parts of a multipart answer around it.
fn key_in(export: &str) -> Result<PublicKeyText, Obstacle> {
    let is_key = |line: &&str| ["ssh-", "ecdsa-", "sk-"].iter().any(|start| line.starts_with(start));
    let block = export.find("---- BEGIN SSH2 PUBLIC KEY").map(|at| &export[at..]);
    let Some(text) = block.or_else(|| export.lines().map(str::trim).find(is_key)) else {
        return undecided("its export has no SSH key");
    };
    parse_public_key(text).or_else(|error| undecided(error.to_string()))
}

fn read_key(answers: &Answers, certificate: &Value) -> Result<AuthorizedKey, Obstacle> {
    if text_of(certificate, "type") != "ssh" {
        return undecided("it is not an SSH key: give the partner a key or a password");
    }
    let Some(export) = answers.export(text_of(certificate, "id")) else {
        return undecided("the server has not exported it: add it with `flotilla account key add`");
    };
    let expires_ms = match &certificate["expirationTime"] {
        Value::Null => None,
        time => Some(time_of(time).map_or_else(|| undecided("its expirationTime is unreadable"), Ok)?),
    };
    let key = PublicKeyText { comment: text_of(certificate, "name").to_owned(), ..key_in(export)? };
    Ok(AuthorizedKey { line: 1, key, networks: Vec::new(), expires_ms: expires_ms.map(flotilla_api::to_ms) })
}

fn label(certificate: &Value) -> &str {
    Some(text_of(certificate, "name")).filter(|name| !name.is_empty()).unwrap_or(text_of(certificate, "id"))
}

pub(super) fn add_key(partner: &mut Partner, answers: &Answers, certificate: &Value) {
    match read_key(answers, certificate) {
        Ok(key) => partner.keys.push(key),
        Err(obstacle) => {
            partner.finding.add(&obstacle.within(&format!("certificate {} is left out", label(certificate))))
        }
    }
}

pub(super) fn report_others(answers: &Answers, accounts: &Accounts<'_>, report: &mut Report) {
    let mut trusted = 0;
    for certificate in answers.all(Resource::Certificates) {
        let usage = text_of(certificate, "usage");
        let account = text_of(certificate, "account");
        let advice = match (usage, text_of(certificate, "type")) {
            ("login", _) if accounts.new_name(account).is_some() => continue,
            ("trusted", _) => {
                trusted += 1;
                continue;
            }
            ("login", _) => "its account is not imported",
            (_, "pgp") => "export the OpenPGP key, and add it with `flotilla pgp`",
            ("local", _) => "if partners trust it, export it for `flotilla host-key import` or `flotilla cert import`",
            _ => "export it, and give it to the site or the AS2 partner that needs it",
        };
        let owner = if account.is_empty() { String::new() } else { format!(" of {account}") };
        report.ask(format!("{usage} certificate {}{owner}", label(certificate)), advice);
    }
    if trusted > 0 {
        report.notices.push(format!("Trusted CAs are not imported ({trusted}). Give a private CA to its sites."));
    }
}
