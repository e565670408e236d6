//! The credentials that a former administrator or delegate has set for others. New clusters refuse them; others list them.

use std::collections::BTreeSet;

use super::CredentialMaker;
use super::makers::{administers, leaver_behind_address};
use super::owned_credentials::{OwnedCredential, OwnedKind, names_in_words};
use crate::administrators::administrator_named;
use crate::mention::Mention;
use crate::names::LoginName;
use crate::parameter_names::{KEEP_LEAVER_CREDENTIALS, REFUSE_LEAVER_CREDENTIALS};
use crate::{Account, AccountName, ApiToken, Integration, Sha256, State, Step};

/// A credential whose maker has left.
pub struct LeftCredential {
    pub maker: String,
    pub credential: OwnedCredential,
}

fn password_and_keys(state: &State, name: &AccountName) -> Vec<LeftCredential> {
    let account = state.partners.account_of(name);
    let mut found = Vec::new();
    let maker = state.partners.login_row(name).and_then(|row| row.password_record.maker.as_ref());
    for maker in maker.into_iter().flat_map(|maker| maker.leavers(state, Some(account))) {
        found.push(LeftCredential {
            maker: maker.name.clone(),
            credential: OwnedCredential::new(OwnedKind::Password, ""),
        });
    }
    for key in state.partners.ssh_keys_of(name) {
        let maker = state.partners.key_maker(name, key);
        for leaver in maker.leavers(state, Some(account)) {
            found.push(LeftCredential { maker: leaver.name.clone(), credential: OwnedCredential::of_key(key) });
        }
    }
    found
}

fn of_login(state: &State, name: &AccountName) -> Vec<LeftCredential> {
    let mut found = password_and_keys(state, name);
    if let Some((maker, address)) =
        leaver_behind_address(state, name).zip(state.login(name).and_then(|login| login.mail()))
    {
        let address = format!("{address} (gets no password reset or link)");
        found.push(LeftCredential { maker, credential: OwnedCredential::new(OwnedKind::ContactAddress, address) });
    }
    found
}

/// The logins in which [`of_login`] may find this maker: first accounts, then further logins, each in name order.
fn logins_touched_by<'a>(state: &'a State, maker: &str) -> Vec<&'a Account> {
    let mut names = BTreeSet::from_iter(state.partners.logins_with_maker(maker));
    names.extend(state.grants.values().filter(|grant| grant.maker == maker).filter_map(|grant| grant.purpose.login()));
    let mut rows: Vec<_> = names.into_iter().filter_map(|name| state.partners.login_row(name)).collect();
    rows.sort_by_key(|row| row.login.is_some());
    rows
}

pub(crate) fn refuses_left_credentials(state: &State) -> bool {
    state.parameters.effective(REFUSE_LEAVER_CREDENTIALS, None).is_some_and(|row| row.value == "true")
}

/// Whether an administrator has decided to trust the credentials that `maker` has set for this login.
pub(super) fn is_kept(state: &State, login: &AccountName, maker: &str) -> bool {
    let Some(list) = state.parameters.effective(KEEP_LEAVER_CREDENTIALS, None) else { return false };
    let account = state.partners.account_of(login);
    list.value.split([' ', ',', '\n']).any(|entry| match entry.split_once(':') {
        Some(("administrator", name)) => name.eq_ignore_ascii_case(maker),
        Some(("group", name)) => {
            state.settings_of(account).groups().iter().any(|group| name.eq_ignore_ascii_case(group.as_str()))
        }
        _ => entry.eq_ignore_ascii_case(login.as_str()) || entry.eq_ignore_ascii_case(account.as_str()),
    })
}

/// A warning about the entries of `Access.keepLeaverCredentials` that cover no login. Reads all logins for each administrator.
pub fn unmatched_kept_entries(state: &State) -> Option<String> {
    let list = state.parameters.effective(KEEP_LEAVER_CREDENTIALS, None)?;
    let is_known = |entry: &str| match entry.split_once(':') {
        Some(("administrator", name)) => {
            let mut left = state.all_logins().flat_map(|login| password_and_keys(state, login.name()));
            administrator_named(state, name).is_some() || left.any(|one| one.maker.eq_ignore_ascii_case(name))
        }
        Some((_, name)) => crate::GroupName::parse(name).is_ok_and(|name| state.partners.groups().contains(&name)),
        None => AccountName::parse(entry).is_ok_and(|name| state.partners.login_row(&name).is_some()),
    };
    let entries = list.value.split([' ', ',', '\n']).filter(|entry| !entry.is_empty());
    let unknown: Vec<_> = entries.filter(|entry| !is_known(&entry.to_ascii_lowercase())).collect();
    (!unknown.is_empty()).then(|| {
        format!(
            "these entries match nobody: {}; write a partner's login, group:NAME or administrator:NAME",
            unknown.join(", ")
        )
    })
}

impl LeftCredential {
    fn closes(&self, state: &State, login: &AccountName) -> bool {
        self.credential.kind != OwnedKind::ContactAddress
            && refuses_left_credentials(state)
            && !is_kept(state, login, &self.maker)
    }
}

/// Whether a leaver's password or key closes the login. Its other credentials stop too, because a password can add keys.
pub(crate) fn is_closed_after_leaver(state: &State, login: &AccountName) -> bool {
    refuses_left_credentials(state) && password_and_keys(state, login).iter().any(|left| left.closes(state, login))
}

/// Whether the token is refused because a leaver has made it, or had set the credential with which it was made.
pub fn is_token_of_leaver(state: &State, token: &ApiToken) -> bool {
    state.administrators.get(&token.owner).is_some_and(|owner| refuses_any(state, &owner.token_makers(token)))
}

/// Like [`is_token_of_leaver`], for a client certificate.
pub fn is_certificate_of_leaver(state: &State, hash: &Sha256) -> bool {
    let Some(row) = state.administrators.certificates().get(hash) else { return false };
    state.administrators.get(&row.owner).is_some_and(|owner| refuses_any(state, &owner.certificate_makers(hash, row)))
}

fn refuses_any(state: &State, makers: &[CredentialMaker]) -> bool {
    makers.iter().any(|maker| maker.has_left(state, None)) && refuses_left_credentials(state)
}

/// The owner's credentials that do not work because they come from leavers.
pub(crate) fn refused_with(state: &State, owner: &LoginName) -> Vec<OwnedCredential> {
    let is_refused = |left: &LeftCredential| match owner {
        LoginName::Partner(name) => left.closes(state, name),
        LoginName::Administrator(_) => left.credential.kind != OwnedKind::Password && refuses_left_credentials(state),
    };
    left_with(state, owner).into_iter().filter(is_refused).map(|left| left.credential).collect()
}

fn of_administrator(state: &State, name: &AccountName) -> Vec<LeftCredential> {
    let all = &state.administrators;
    let Some(owner) = all.get(name) else { return Vec::new() };
    let mut made = Vec::new();
    for maker in owner.password_makers() {
        made.push((maker, OwnedCredential::new(OwnedKind::Password, "")));
    }
    for (hash, row) in all.certificates().iter().filter(|(_, row)| row.owner == *name) {
        for maker in owner.certificate_makers(hash, row) {
            made.push((maker, OwnedCredential::new(OwnedKind::Certificate, hash)));
        }
    }
    for row in all.api_tokens().values().filter(|row| row.owner == *name) {
        for maker in owner.token_makers(row) {
            made.push((maker, OwnedCredential::new(OwnedKind::ApiToken, &row.name)));
        }
    }
    made.retain(|(maker, _)| maker.name != name.as_str() && maker.has_left(state, None));
    made.into_iter().map(|(maker, credential)| LeftCredential { maker: maker.name, credential }).collect()
}

/// The credentials of one owner that come from leavers.
pub fn left_with(state: &State, owner: &LoginName) -> Vec<LeftCredential> {
    match owner {
        LoginName::Partner(name) => of_login(state, name),
        LoginName::Administrator(name) => of_administrator(state, name),
    }
}

/// Everything that one leaver has set for others and that is not refused, in words.
pub fn left_by(state: &State, maker: &str) -> Vec<String> {
    let mut found = credentials_left_by(state, maker);
    if !administers(state, maker, None) {
        let recipients = link_recipients(state).into_iter();
        found.extend(recipients.map(|to| format!("recipient {to} of a share step (its author is in the audit log)")));
    }
    found
}

/// The part of [`left_by`] whose maker is recorded. It is empty for a person who has lost no right.
pub fn credentials_left_by(state: &State, maker: &str) -> Vec<String> {
    let providers =
        state.integrations.of_kind(Integration::SIGN_ON).filter(|(_, row)| row.scim_leaver(state) == Some(maker));
    let mut found: Vec<_> =
        providers.map(|(name, _)| format!("any SCIM token of {name} (can now only withdraw access)")).collect();
    for row in state.administrators.values() {
        let own = of_administrator(state, &row.name).into_iter().filter(|left| left.maker == maker);
        let own = own.filter(|left| left.credential.kind == OwnedKind::Password || !refuses_left_credentials(state));
        found.extend(own.map(|left| format!("{} of the administrator {}", left.credential, row.name)));
    }
    for row in logins_touched_by(state, maker) {
        let own = of_login(state, &row.name).into_iter().filter(|left| left.maker == maker);
        let own = own.filter(|left| !left.closes(state, &row.name));
        found.extend(own.map(|left| format!("{} of {}", left.credential, row.name)));
    }
    found
}

/// The addresses and placeholders to which routes mail links. Contacts are left out, because their makers are known.
fn link_recipients(state: &State) -> BTreeSet<String> {
    let mut recipients = BTreeSet::new();
    let steps = state.routes.mentioning(Mention::SHARE_STEP).flat_map(|(.., route)| &route.steps);
    for step in steps.filter(|step| step.kind() == "share") {
        let Step::Action { settings, .. } = step else { continue };
        let settings: serde_json::Value = serde_json::from_str(settings).unwrap_or_default();
        let named = settings["to"].as_array().into_iter().flatten().filter_map(serde_json::Value::as_str);
        recipients.extend(named.filter(|to| *to != "{partner.contact}").map(str::to_owned));
    }
    recipients
}

/// The dormant administrators who have set the password or a key of an enabled login. Reads all logins for each of them.
pub fn dormant_makers(state: &State) -> Vec<String> {
    let has_set_any = |name: &String| {
        state.all_logins().filter(|login| login.is_enabled()).any(|login| {
            login.row.password_record.maker.as_ref().is_some_and(|maker| maker.includes(name))
                || state
                    .partners
                    .ssh_keys_of(login.name())
                    .any(|key| state.partners.key_maker(login.name(), key).includes(name))
        })
    };
    let dormant = state.administrators.values().filter(|row| row.is_dormant);
    dormant.map(|row| row.name.to_string()).filter(has_set_any).collect()
}

/// The warning for a removal, or a change of role or groups, that the login's directory or provider is going to undo.
pub fn restored_by_source(name: &AccountName, password: &crate::Password) -> Option<String> {
    let source = &password.directory_person().filter(|person| !person.is_gone)?.directory;
    Some(format!(
        "{source} restores {name} at the next login or refresh, and enables a removed person again: \
         make the change there, or disable {name} instead"
    ))
}

/// The warning for the removal of a person whom a directory or provider can create again. `former` is the state before the removal.
pub fn recreated_by_source(former: &State, owner: &LoginName) -> Option<String> {
    let (name, password, is_enabled) = match owner {
        LoginName::Partner(name) => {
            former.partners.accounts().get(name).map(|row| (name, &row.password, row.enabled))?
        }
        LoginName::Administrator(name) => {
            former.administrators.get(name).map(|row| (name, &row.password, row.enabled))?
        }
    };
    let source =
        &password.directory_person().filter(|person| former.integrations.contains(&person.directory))?.directory;
    if is_enabled && !password.is_gone() {
        return restored_by_source(name, password);
    }
    Some(format!(
        "if {source} admits the person again, {name} returns enabled, with only the credentials from {source}"
    ))
}

/// The warning for a new password that takes a login away from its directory or provider. `former` is the state before that password.
pub fn detached_from_source(former: &State, state: &State, owner: &LoginName) -> Option<String> {
    let (name, password) = match owner {
        LoginName::Partner(name) => (name, &former.partners.login_row(name)?.password),
        LoginName::Administrator(name) => (name, &former.administrators.get(name)?.password),
    };
    let person = password.directory_person().filter(|person| former.integrations.contains(&person.directory))?;
    let source = &person.directory;
    let effect =
        if person.is_gone { "the departure that it has reported no longer ends" } else { "leaving it will not end" };
    let warning =
        format!("the password makes {name} a local login, independent of {source}: {effect} the person's access");

    let was_closed = person.is_gone || crate::reviews::needs_sign_on(former, owner, former.header.clock_ms);
    let is_partner = matches!(owner, LoginName::Partner(_));
    let reopened = if was_closed && is_partner { other_ways_in(state, name) } else { Vec::new() };
    if reopened.is_empty() {
        return Some(warning);
    }
    Some(format!("{warning}; these work again while {name} is enabled, so check them: {}", reopened.join(", ")))
}

/// The ways into an account besides its password and keys.
fn other_ways_in(state: &State, name: &AccountName) -> Vec<String> {
    let partners = state.integrations.as2_partners_of(name.as_str());
    let mut ways: Vec<_> = partners.iter().map(|partner| format!("the AS2 partner {partner}")).collect();
    for login in state.logins_of(name) {
        if login.is_first() {
            ways.extend(login.mail().map(|address| format!("password resets for the contact {address}")));
        } else if login.row.enabled {
            ways.push(format!("the login {}", login.name()));
        }
    }
    // The cluster knows only the CAs, not the certificates that they have issued.
    if state.parameters.effective("Sftp.certificateAuthorities", None).is_some_and(|row| !row.value.is_empty()) {
        ways.push(format!("any SSH certificate for {name} from a CA in Sftp.certificateAuthorities"));
    }
    ways
}

/// The administrators who have lost their role in one change, such as the removal of their provider.
pub fn leavers_between(former: &State, state: &State) -> Vec<String> {
    let names = former.administrators.values().map(|row| row.name.to_string());
    names.filter(|name| administers(former, name, None) && !administers(state, name, None)).collect()
}

/// The logins that a leaver's credentials close, and the commands that replace those credentials.
pub fn remedies_after(state: &State, leaver: &str) -> Vec<String> {
    let has = |all: &[LeftCredential], kind: OwnedKind| {
        all.iter().any(|left| left.maker == leaver && left.credential.kind == kind)
    };
    let mut remedies = Vec::new();
    for row in state.administrators.values().filter(|row| row.name.as_str() != leaver) {
        let name = &row.name;
        let reset = format!("run 'flotilla admin set {name} --new-password'");
        if row.needs_new_password() {
            remedies.push(format!("the password of {name} ends with the leaver who has set it: {reset}"));
        } else if has(&of_administrator(state, name), OwnedKind::Password) {
            remedies.push(format!("{leaver} may still know the password of {name}: {reset}"));
        }
        let mut left = of_administrator(state, name);
        left.retain(|one| one.maker == leaver && one.credential.kind != OwnedKind::Password);
        let left: Vec<_> = left.into_iter().map(|one| one.credential).collect();
        if let Some(names) = names_in_words(&left).filter(|_| refuses_left_credentials(state)) {
            remedies.push(format!(
                "replace these credentials of {name}, which are refused because {leaver} may hold them: {names}"
            ));
        }
        let ended = row.sharing.ended_issues.iter().filter(|ended| ended.leavers.iter().any(|one| one == leaver));
        remedies.extend(ended.map(|ended| ended.remedy(name)));
    }

    if administrator_named(state, leaver).is_none()
        && let Some(address) = super::administrator_address(state, leaver).filter(|address| address != leaver)
    {
        remedies
            .push(format!("remove {leaver}={address} from Access.administratorMail, or a namesake's mail goes there"));
    }
    remedies.extend(closed_by(state, leaver));
    let logins = logins_touched_by(state, leaver).into_iter();
    let of_partners: Vec<_> = logins.flat_map(|row| of_login(state, &row.name)).collect();
    if has(&of_partners, OwnedKind::Password) {
        remedies.push(
            "to end a partner's password, run 'flotilla account set ACCOUNT --new-password' \
             or 'flotilla account login set ACCOUNT LOGIN --new-password'"
                .to_owned(),
        );
    }
    if has(&of_partners, OwnedKind::SshKey) {
        remedies.push("to end a partner's SSH key, run 'flotilla account key remove NAME FINGERPRINT'".to_owned());
    }
    let has_partners = has(&of_partners, OwnedKind::Password) || has(&of_partners, OwnedKind::SshKey);
    if has_partners && !refuses_left_credentials(state) {
        remedies.push(format!(
            "to close these partners' logins until then, run 'flotilla param set {REFUSE_LEAVER_CREDENTIALS} true'"
        ));
    }
    remedies
}

fn closed_by(state: &State, leaver: &str) -> Option<String> {
    let mut closing = Vec::new();
    let mut rows = logins_touched_by(state, leaver);
    rows.sort_by(|left, right| left.owner().cmp(right.owner()));
    for login in rows.into_iter().filter_map(|row| state.login(&row.name)).filter(|login| login.is_enabled()) {
        for left in password_and_keys(state, login.name()) {
            if left.maker == leaver && left.closes(state, login.name()) {
                closing.push(format!("{} of {}", left.credential, login.name()));
            }
        }
    }
    let names = names_in_words(&closing)?;
    Some(format!(
        "partners cannot log in until you replace these credentials from {leaver}: {names}; \
         to trust them instead, add administrator:{leaver} to {KEEP_LEAVER_CREDENTIALS}"
    ))
}
