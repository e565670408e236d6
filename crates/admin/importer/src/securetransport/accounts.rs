//! Translates accounts, and business units as groups.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::answers::{Answers, Resource};
use super::fields::{Fields, text_of};
use super::{certificates, restrictions};
use crate::draft::{Draft, table};
use crate::names::Names;
use crate::partner::{OldPassword, Partner};
use crate::report::Finding;

/// Records of the past, the look of the web client, and the identity on the old disk.
const ACCOUNT_WITHOUT_EFFECT: &str = "name type uid gid skin mappedUser lastModified accountCreationDate transferType \
    homeFolderAccessLevel subscriptionFolderDiscovery isUnlicensedUserAllowedToReply addressBookSettings.* \
    *Notified *.accountDisabledDate user.last* user.failed*Attempts user.successfulLogins \
    user.passwordCredentials.last* user.secretQuestion.* loginRestrictionPolicy";
/// The rights of delegated administrators, and the look of the web client.
const UNIT_WITHOUT_EFFECT: &str = "name baseFolder parent businessUnitHierarchy *odify* htmlTemplateSettings.* \
    addressBookSettings.* loginRestrictionSettings.policy";

/// The names of the imported accounts.
#[derive(Default)]
pub(super) struct Accounts<'a> {
    by_name: BTreeMap<&'a str, String>,
    by_login: BTreeMap<&'a str, &'a str>,
}

impl<'a> Accounts<'a> {
    pub(super) fn new_name(&self, old_name: &str) -> Option<&str> {
        self.by_name.get(old_name).map(String::as_str)
    }

    /// The old name of the account that a step names. The server tries account names first, then login names.
    pub(super) fn find(&self, name: &str) -> Option<&'a str> {
        self.by_name.get_key_value(name).map(|(name, _)| *name).or_else(|| self.by_login.get(name).copied())
    }
}

fn login_of(account: &Value) -> &str {
    text_of(&account["user"], "name")
}

fn translate_units<'a>(answers: &'a Answers, draft: &mut Draft<'_>) -> BTreeMap<&'a str, String> {
    let old_names: Vec<&str> = answers.all(Resource::BusinessUnits).map(|unit| text_of(unit, "name")).collect();
    let mut names = Names::default();
    names.reserve(draft.options.group.as_str());
    let groups: BTreeMap<&str, String> = old_names.iter().copied().zip(names.assign(&old_names)).collect();
    for (unit, (old_name, group)) in answers.all(Resource::BusinessUnits).zip(&groups) {
        let mut finding = Finding::about(format!("business unit {old_name}"));
        let mut fields = Fields::of(unit);
        fields.ignore(UNIT_WITHOUT_EFFECT);
        fields.report(&mut finding);
        finding.written_as.push(draft.put(&["groups", group], table(json!({}))));
        draft.report.add(finding);
    }
    groups
}

pub(super) fn translate<'a>(answers: &'a Answers, draft: &mut Draft<'_>) -> Accounts<'a> {
    let groups = translate_units(answers, draft);
    let (mut known, mut others): (Vec<&Value>, Vec<&Value>) = (Vec::new(), Vec::new());
    let mut accounts = Accounts::default();
    for account in answers.all(Resource::Accounts) {
        let (name, login) = (text_of(account, "name"), login_of(account));
        match text_of(account, "type") {
            "user" | "service" if login.is_empty() || accounts.by_login.contains_key(login) => others.push(account),
            "user" | "service" => {
                accounts.by_login.insert(login, name);
                known.push(account);
            }
            "template" => draft.report.ask(format!("account {name}"), "it is a template: connect a directory instead"),
            other => draft.report.ask(format!("account {name}"), format!("the type {other:?} is unknown")),
        }
    }
    // Partners know their login names, so those are assigned first.
    let mut names = Names::default();
    let mut assigned = names.assign(&known.iter().map(|account| login_of(account)).collect::<Vec<_>>());
    assigned.extend(names.assign(&others.iter().map(|account| text_of(account, "name")).collect::<Vec<_>>()));
    let keys = certificates::login_keys(answers);
    for (index, (account, name)) in known.iter().chain(&others).copied().zip(assigned).enumerate() {
        let old_name = text_of(account, "name");
        let mut partner = Partner::new(format!("account {old_name}"), &name);
        match login_of(account) {
            "" => partner.close_login("the account has no user"),
            login if index < known.len() => partner.keep_login_name(login),
            login => partner.block(&format!("another account also has the login name {login}")),
        }
        match restrictions::networks_of(answers, account) {
            Ok(networks) => partner.accept_from(&networks),
            Err(obstacle) => partner.block(&obstacle.to_string()),
        }
        for certificate in keys.get(old_name).into_iter().flatten() {
            certificates::add_key(&mut partner, answers, certificate);
        }
        add_settings(&mut partner, account, &groups);
        partner.write(draft);
        accounts.by_name.insert(old_name, name);
    }
    accounts
}

fn add_settings(partner: &mut Partner, account: &Value, groups: &BTreeMap<&str, String>) {
    let mut fields = Fields::of(account);
    fields.ignore(ACCOUNT_WITHOUT_EFFECT);
    fields.ignore("user.name");
    if fields.flag("disabled") {
        partner.disable("the account is disabled at the old server");
    }
    if fields.flag("user.locked") {
        partner.close_login("the user is locked at the old server");
    }
    if fields.flag("user.passwordCredentials.forcePasswordChange") {
        partner.finding.ask("the password is a temporary one, and Flotilla would not demand a new one");
    }
    // The layout of the digest is not public. No source says what a missing one means, so every local user counts as having a password.
    fields.ignore("user.passwordCredentials.password user.passwordCredentials.passwordDigest");
    if fields.flag("user.authExternal") {
        partner.password = OldPassword::External;
        partner.finding.ask("another system checks the password: connect that directory, or invite the partner");
    } else if !login_of(account).is_empty() {
        partner.password = OldPassword::Unreadable;
    }
    partner.groups.extend(groups.get(fields.text("businessUnit")).cloned());
    match fields.text("homeFolder") {
        "" => partner.finding.ask("the account has no home folder: set the variable old_home yourself"),
        folder => partner.set_old_home(folder),
    }
    for (path, key) in [("contact.email", "contact"), ("notes", "notes")] {
        let text = fields.text(path).trim();
        if !text.is_empty() {
            partner.set(key, json!(text));
        }
    }
    if !fields.text("contact.phone").is_empty() {
        partner.finding.note("the telephone number does not move");
    }
    fields.expect("routingMode", &["reject"]);
    fields.expect("accountEncryptMode", &["UNSPECIFIED"]);
    fields.expect("adhocSettings.deliveryMethod", &["DEFAULT", "DISABLED"]);
    fields.expect("user.failedAuthMaximum", &["3"]);
    fields.expect("user.failedSshKeyAuthMaximum", &["3"]);
    fields.report(&mut partner.finding);
}
