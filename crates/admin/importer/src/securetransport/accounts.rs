//! Translates accounts, and business units as groups.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::answers::{Answers, Resource};
use super::fields::{Fields, text_of};
use super::{certificates, restrictions};
use crate::draft::{Draft, table};
use crate::names::Names;
use crate::partner::{OldPassword, Partner};
use crate::report::{Finding, Obstacle, undecided};

/// Records of the past, the look of the web client, and the identity on the old disk.
const ACCOUNT_WITHOUT_EFFECT: &str = "name type uid gid skin mappedUser lastModified accountCreationDate transferType \
    homeFolderAccessLevel subscriptionFolderDiscovery isUnlicensedUserAllowedToReply addressBookSettings.* \
    *Notified *.accountDisabledDate user.last* user.failed*Attempts user.successfulLogins \
    user.passwordCredentials.last* user.secretQuestion.* ";
/// The rights of delegated administrators, and the look of the web client.
const UNIT_WITHOUT_EFFECT: &str = "name baseFolder parent businessUnitHierarchy *odify* htmlTemplateSettings.* \
    addressBookSettings.*";
/// Settings of accounts and units whose loss gives no access. Every other setting without a translation disables the account.
const WITHOUT_ACCESS: &str = "additionalAttributes.* routingMode accountEncryptMode adhocSettings.* authByEmail \
    *ransfersWebServiceAllowed fileArchiving* fileMaintenanceSettings.*";

/// The names of the imported accounts.
#[derive(Default)]
pub(super) struct Accounts<'a> {
    by_name: BTreeMap<&'a str, String>,
    by_login: BTreeMap<&'a str, &'a str>,
    objects: BTreeMap<&'a str, &'a Value>,
}

impl<'a> Accounts<'a> {
    pub(super) fn new_name(&self, old_name: &str) -> Option<&str> {
        self.by_name.get(old_name).map(String::as_str)
    }

    fn field(&self, old_name: &str, key: &str) -> &'a str {
        self.objects.get(old_name).copied().map_or("", |account| text_of(account, key))
    }

    /// Checks that the old server lets the routes of `user` reach a site or the home folder of `owner`. The default is `PRIVATE`.
    pub(super) fn check_access(&self, level: &str, owner: &str, user: &str) -> Result<(), Obstacle> {
        let unit = self.field(owner, "businessUnit");
        match &level.to_ascii_uppercase()[..] {
            _ if owner == user => Ok(()),
            "PUBLIC" => Ok(()),
            "BUSINESS_UNIT" if !unit.is_empty() && unit == self.field(user, "businessUnit") => Ok(()),
            _ => undecided(format!("the access level {level:?} at {owner} does not admit the routes of {user}")),
        }
    }

    pub(super) fn check_home_access(&self, owner: &str, user: &str) -> Result<(), Obstacle> {
        self.check_access(self.field(owner, "homeFolderAccessLevel"), owner, user)
    }

    /// The old name of the account that a step names. The server tries account names first, then login names.
    pub(super) fn find(&self, name: &str) -> Option<&'a str> {
        self.by_name.get_key_value(name).map(|(name, _)| *name).or_else(|| self.by_login.get(name).copied())
    }
}

fn login_of(account: &Value) -> &str {
    text_of(&account["user"], "name")
}

/// Fails if the unit may limit its accounts in a way that is not translated.
fn read_unit(unit: &Value, finding: &mut Finding) -> Result<(), Obstacle> {
    let mut fields = Fields::of(unit);
    fields.ignore(UNIT_WITHOUT_EFFECT);
    fields.text("loginRestrictionSettings.policy");
    fields.split_off(WITHOUT_ACCESS).report(finding);
    fields.finish()
}

fn check_units(partner: &mut Partner, answers: &Answers, account: &Value) {
    for name in restrictions::unit_with_parents(answers, text_of(account, "businessUnit")) {
        let read = match answers.get(Resource::BusinessUnits, name) {
            Some(unit) => read_unit(unit, &mut Finding::default()),
            None => undecided("the answers lack it, and it may restrict logins"),
        };
        if let Err(obstacle) = read {
            partner.block(&format!("business unit {name}: {obstacle}"));
        }
    }
}

fn translate_units<'a>(answers: &'a Answers, draft: &mut Draft<'_>) -> BTreeMap<&'a str, String> {
    let old_names: Vec<&str> = answers.all(Resource::BusinessUnits).map(|unit| text_of(unit, "name")).collect();
    let mut names = Names::default();
    names.reserve(draft.options.group.as_str());
    let groups: BTreeMap<&str, String> = old_names.iter().copied().zip(names.assign(&old_names)).collect();
    for (unit, (old_name, group)) in answers.all(Resource::BusinessUnits).zip(&groups) {
        let mut finding = Finding::about(format!("business unit {old_name}"));
        if let Err(obstacle) = read_unit(unit, &mut finding) {
            finding.add(&obstacle);
        }
        finding.written_as.push(draft.put(&["groups", group], table(json!({}))));
        draft.report.add(finding);
    }
    groups
}

pub(super) fn translate<'a>(answers: &'a Answers, draft: &mut Draft<'_>) -> Accounts<'a> {
    let groups = translate_units(answers, draft);
    let mut known: Vec<&Value> = Vec::new();
    let mut others: Vec<&Value> = Vec::new();
    let mut accounts = Accounts::default();
    for account in answers.all(Resource::Accounts) {
        let name = text_of(account, "name");
        let login = login_of(account);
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
        check_units(&mut partner, answers, account);
        match restrictions::networks_of(answers, account) {
            Ok(networks) => partner.accept_from(&networks),
            Err(obstacle) => partner.block(&obstacle.to_string()),
        }
        for certificate in keys.get(old_name).into_iter().flatten() {
            certificates::add_key(&mut partner, answers, certificate);
        }
        add_settings(&mut partner, account, &groups);
        if !answers.has_no_server_rules {
            partner.mark_unread_rules();
        }
        partner.write(draft);
        accounts.by_name.insert(old_name, name);
        accounts.objects.insert(old_name, account);
    }
    accounts
}

fn add_settings(partner: &mut Partner, account: &Value, groups: &BTreeMap<&str, String>) {
    let mut fields = Fields::of(account);
    fields.ignore(ACCOUNT_WITHOUT_EFFECT);
    fields.ignore("user.name");
    fields.text("loginRestrictionPolicy");
    if fields.flag("disabled") {
        partner.disable("the account is disabled at the old server");
    }
    if fields.flag("user.locked") {
        partner.close_login("the user is locked at the old server");
    }
    if fields.flag("user.passwordCredentials.forcePasswordChange") {
        partner.block("the password is a temporary one, and Flotilla would not demand a new one");
    }
    // The layout of the digest is not public. No source says what a missing one means, so every local user counts as having a password.
    fields.ignore("user.passwordCredentials.password user.passwordCredentials.passwordDigest");
    if fields.flag("user.authExternal") {
        partner.password = OldPassword::External;
        partner.block("another system checks the password: connect that directory, or invite the partner");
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
    let mut others = fields.split_off(WITHOUT_ACCESS);
    others.expect("routingMode", &["reject"]);
    others.expect("accountEncryptMode", &["UNSPECIFIED"]);
    others.expect("adhocSettings.deliveryMethod", &["DEFAULT", "DISABLED"]);
    others.report(&mut partner.finding);
    fields.expect("user.failedAuthMaximum", &["3"]);
    fields.expect("user.failedSshKeyAuthMaximum", &["3"]);
    if let Err(obstacle) = fields.finish() {
        partner.block(&obstacle.to_string());
    }
}
