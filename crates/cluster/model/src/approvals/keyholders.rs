//! The people who may hold a credential. A login proves a name, but the person who created a token, registered a certificate or set a
//! password for that name has it too. Four eyes counts two logins as two people only if they have no keyholder in common.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{LOCAL_CREDENTIAL, scim_holders};
use crate::administrators::{Administrator, AdministratorRole, administrator_named};
use crate::author::{Author, EMERGENCY_CREDENTIAL, LOCAL_CREATOR};
use crate::command::Command;
use crate::grants::{CredentialMaker, REPLACED_PASSWORDS_MAX};
use crate::ids::Sha256;
use crate::names::AccountName;
use crate::password::Password;
use crate::state::State;
use crate::{AddAdministratorCertificate, CreateApiToken, PutAdministrator, legacy};

pub(super) const TOKEN: &str = "token ";
pub(crate) const CERTIFICATE: &str = "certificate ";
/// The audit log names a certificate by this many digits of its fingerprint.
const FINGERPRINT_DIGITS: usize = 32;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Keyholders {
    pub(crate) names: BTreeSet<String>,
    /// One holder has no name, and so could be any administrator.
    pub(crate) has_unknown: bool,
}

impl Keyholders {
    fn named(name: &str) -> Self {
        Self { names: BTreeSet::from([name.to_owned()]), has_unknown: false }
    }

    pub(super) fn unknown() -> Self {
        Self { names: BTreeSet::new(), has_unknown: true }
    }

    pub(super) fn with(mut self, others: Self) -> Self {
        self.names.extend(others.names);
        self.has_unknown |= others.has_unknown;
        self
    }

    fn is_shared(&self) -> bool {
        self.has_unknown || self.names.len() > 1
    }
}

/// The credentials of one administrator that other people have seen.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Sharing {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    password: Option<GivenPassword>,
    /// The passwords that staff had set before that one, newest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    replaced: Vec<GivenPassword>,
    /// The tokens and certificates that were created with a shared credential, by their names in the audit log.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    credentials: BTreeMap<String, Keyholders>,
    /// The people with whom such a credential ends, if they are not all of its keyholders. The author of a password that was replaced
    /// earlier is only a keyholder.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    makers: BTreeMap<String, BTreeSet<String>>,
    /// The other people behind the credentials with which this administrator's links and join tokens were made.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) co_issuers: Vec<CredentialMaker>,
    /// The links and join tokens that have last ended because one of those people has left.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) ended_issues: Option<crate::administrators::EndedIssues>,
}

/// A password that somebody else has set. It stays after the owner has replaced it, so that nobody can return to it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct GivenPassword {
    password: Password,
    /// Empty if it was set on a node's host. The first administrators have no other source, so such a password counts as its owner's.
    by: Keyholders,
    set_ms: u64,
    /// The password was set under four eyes, with `Access.keepPasswordAuthors`.
    #[serde(default, skip_serializing_if = "crate::named::is_default")]
    outlasts_replacement: bool,
}

impl Administrator {
    /// The hash of the last password that somebody else has set for this administrator.
    pub fn given_password(&self) -> Option<&str> {
        self.sharing.password.as_ref()?.password.hash()
    }

    /// The other people who may have set the current password.
    pub(crate) fn password_makers(&self) -> Vec<CredentialMaker> {
        let Some(given) = self.given_password_in_force() else { return Vec::new() };
        given.by.names.iter().map(|name| CredentialMaker::at(name, given.set_ms)).collect()
    }

    /// Whether the password has ended with the leaver who had set it.
    pub fn needs_new_password(&self) -> bool {
        self.password == Password::None && self.sharing.password.is_some()
    }

    pub(crate) fn token_makers(&self, token: &crate::ApiToken) -> Vec<CredentialMaker> {
        self.makers_of(&format!("{TOKEN}{}", token.name), &token.created_by, token.created_ms)
    }

    pub(crate) fn certificate_makers(
        &self,
        hash: &Sha256,
        row: &crate::AdministratorCertificate,
    ) -> Vec<CredentialMaker> {
        self.makers_of(&certificate_name(hash), &row.created_by, row.created_ms)
    }

    /// The other people who may have made a token or certificate: its creator, and the makers of the credential that the creator used.
    fn makers_of(&self, credential: &str, creator: &str, created_ms: u64) -> Vec<CredentialMaker> {
        let holders = self.sharing.credentials.get(credential).map(|holders| &holders.names);
        let recorded = self.sharing.makers.get(credential).or(holders);
        let mut names: BTreeSet<&str> = recorded.into_iter().flatten().map(String::as_str).collect();
        names.insert(creator);
        names.remove(self.name.as_str());
        names.into_iter().map(|name| CredentialMaker::at(name, created_ms)).collect()
    }

    /// The last other author of a local password, as the end of a sentence. That author may also have chosen its replacement.
    pub(super) fn password_origin(&self) -> Option<String> {
        self.password.hash()?;
        let Some(given) = &self.sharing.password else { return Some("has no recorded author".to_owned()) };
        let names = given.by.names.iter().map(String::as_str);
        let authors: Vec<_> = names.chain(given.by.has_unknown.then_some("an unknown person")).collect();
        let authors = if authors.is_empty() { "a node's host".to_owned() } else { authors.join(" or ") };
        let verb = if given.password == self.password { "is" } else { "replaced one" };
        Some(format!("{verb} from {authors}"))
    }

    fn given_password_in_force(&self) -> Option<&GivenPassword> {
        self.sharing.password.as_ref().filter(|given| given.password == self.password)
    }
}

/// The administrator's name; `None` for a caller with a node's folder.
pub(crate) fn name_of(by: Author<'_>) -> Option<&str> {
    let (origin, credential) = by;
    let is_local = credential.starts_with(LOCAL_CREDENTIAL) || credential.starts_with(EMERGENCY_CREDENTIAL);
    (!is_local).then_some(origin.who.as_str())
}

pub(super) fn certificate_name(fingerprint: &Sha256) -> String {
    format!("{CERTIFICATE}{}", &fingerprint.to_string()[..FINGERPRINT_DIGITS])
}

/// The people who may hold the credential of this caller.
pub(super) fn keyholders(state: &State, by: Author<'_>) -> Keyholders {
    name_of(by).map_or_else(Keyholders::unknown, |owner| keyholders_of(state, owner, by.1))
}

pub(crate) fn keeps_password_authors(state: &State) -> bool {
    state.formats().has(crate::Feature::StaffPermits)
        && state
            .parameters
            .effective(crate::parameter_names::KEEP_PASSWORD_AUTHORS, None)
            .is_some_and(|row| row.value == "true")
}

/// These authors are not [`traced`], because one leaver would then disqualify every approver whom that person has added.
fn lasting_authors(state: &State, row: &Administrator) -> Option<Keyholders> {
    let given = row.sharing.password.as_ref()?;
    let is_from_staff = given.by != Keyholders::default() && state.formats().has(crate::Feature::BalancedDays);
    let lasts = (given.outlasts_replacement || is_from_staff) && keeps_password_authors(state);
    (lasts && row.password.hash().is_some()).then(|| with_earlier_authors(state, given.by.clone(), given.set_ms))
}

/// Adds the people who had set a holder's password by `at_ms`. Records from before `Access.keepPasswordAuthors` lack them.
fn with_earlier_authors(state: &State, mut holders: Keyholders, at_ms: u64) -> Keyholders {
    if !keeps_password_authors(state) || !state.formats().has(crate::Feature::BalancedDays) {
        return holders;
    }
    let mut pending: Vec<String> = holders.names.iter().cloned().collect();
    while let Some(name) = pending.pop() {
        let given = administrator_named(state, &name).and_then(|row| row.sharing.password.as_ref());
        if let Some(given) = given.filter(|given| given.set_ms <= at_ms) {
            pending.extend(given.by.names.difference(&holders.names).cloned());
            holders = holders.with(given.by.clone());
        }
    }
    holders
}

/// A former administrator who has set the password of `owner`, and may have returned as `other`.
fn returned_author(state: &State, owner: &str, other: &str) -> Option<String> {
    let row = administrator_named(state, owner).filter(|_| owner != other)?;
    let set_ms = row.sharing.password.as_ref()?.set_ms;
    if administrator_named(state, other)?.created_ms <= set_ms {
        return None;
    }
    let has_left = |name: &String| traced(state, Keyholders::named(name), owner, set_ms).has_unknown;
    lasting_authors(state, row)?.names.into_iter().find(has_left)
}

/// A person who may be both `name` and one of the holders.
pub(super) fn common_holder(state: &State, holders: &Keyholders, name: &str) -> Option<String> {
    let returned = |own: &String| returned_author(state, own, name).or_else(|| returned_author(state, name, own));
    holders.names.get(name).cloned().or_else(|| holders.names.iter().find_map(returned))
}

/// Whether the passwords or sign-ons of some two approvers count as two people.
pub fn has_two_people(state: &State) -> bool {
    let logins = super::approvers(state).map(|row| keyholders_of(state, row.name.as_str(), "password"));
    let known: Vec<_> = logins.filter(|holders| !holders.has_unknown).collect();
    known
        .iter()
        .any(|one| known.iter().any(|other| other.names.iter().all(|name| common_holder(state, one, name).is_none())))
}

fn keyholders_of(state: &State, owner: &str, credential: &str) -> Keyholders {
    let row = administrator_named(state, owner);
    let own = Keyholders::named(owner).with(row.and_then(|row| scim_holders::behind(state, row)).unwrap_or_default());
    if !credential.starts_with(TOKEN) && !credential.starts_with(CERTIFICATE) {
        let own = own.with(row.and_then(|row| lasting_authors(state, row)).unwrap_or_default());
        // A new password ends all sessions, so a session has the holders of the current one.
        let given = row.and_then(Administrator::given_password_in_force);
        return own.with(given.map(|given| traced(state, given.by.clone(), owner, given.set_ms)).unwrap_or_default());
    }
    match creation_of(state, owner, credential) {
        None | Some((LOCAL_CREATOR, _)) => own.with(Keyholders::unknown()),
        Some((creator, created_ms)) => {
            let others = row.and_then(|row| row.sharing.credentials.get(credential)).cloned().unwrap_or_default();
            let makers = traced(state, others.with(Keyholders::named(creator)), owner, created_ms);
            own.with(with_earlier_authors(state, makers, created_ms))
        }
    }
}

/// The creator of a token or certificate, and the time. `None` if the owner has no such credential.
pub(super) fn creation_of<'a>(state: &'a State, owner: &str, credential: &str) -> Option<(&'a str, u64)> {
    if let Some(name) = credential.strip_prefix(TOKEN) {
        let token = state
            .administrators
            .api_tokens()
            .values()
            .find(|row| (row.name.as_str(), row.owner.as_str()) == (name, owner))?;
        return Some((token.created_by.as_str(), token.created_ms));
    }
    let mut own = state.administrators.certificates().iter().filter(|(_, row)| row.owner.as_str() == owner);
    let (_, row) = own.find(|(fingerprint, _)| certificate_name(fingerprint) == credential)?;
    Some((row.created_by.as_str(), row.created_ms))
}

/// Treats a holder as unknown whose login of `since_ms` is disabled or removed, because that person may now have another name.
pub(super) fn traced(state: &State, mut holders: Keyholders, owner: &str, since_ms: u64) -> Keyholders {
    let is_there =
        |name: &str| administrator_named(state, name).is_some_and(|row| row.enabled && row.created_ms <= since_ms);
    holders.has_unknown |= holders.names.iter().any(|name| name != owner && !is_there(name));
    holders
}

/// The other people who may have made the caller's credential. An approved change has those of its request.
pub(crate) fn co_makers(state: &State, caller: &str, credential: &str) -> Vec<CredentialMaker> {
    if let Some(of_draft) = &state.configuration.drafted_co_makers {
        return of_draft.clone();
    }
    if let Some(request) = super::gate::request_in(state, credential) {
        return request.outline.co_makers.clone();
    }
    let row = administrator_named(state, caller).filter(|_| state.formats().has(crate::Feature::StaffPermits));
    let Some(row) = row else { return Vec::new() };
    let makers = if let Some((creator, created_ms)) = creation_of(state, caller, credential) {
        row.makers_of(credential, creator, created_ms)
    } else {
        // A password ends with its authors, so one that still works was set after any of them had left.
        let is_earlier = |maker: &CredentialMaker| keeps_password_authors(state) && maker.has_left(state, None);
        row.password_makers().into_iter().filter(|maker| !is_earlier(maker)).collect()
    };
    makers.into_iter().filter(|maker| maker.name != caller && maker.name != LOCAL_CREATOR).collect()
}

/// The hashes of the passwords that staff have set for `owner`, and that would lose an author if `caller` entered them again.
pub(crate) fn passwords_from_others(state: &State, owner: &AccountName, caller: &str, credential: &str) -> Vec<String> {
    let Some(row) = state.administrators.get(owner).filter(|_| keeps_password_authors(state)) else {
        return Vec::new();
    };
    let authors =
        if caller == owner.as_str() { Keyholders::named(caller) } else { keyholders_of(state, caller, credential) };
    let given = row.sharing.password.iter().chain(&row.sharing.replaced);
    let from_others = given.filter(|one| {
        let has_namesake = one.by.names.iter().any(|name| CredentialMaker::at(name, one.set_ms).has_namesake(state));
        has_namesake || !one.by.names.is_subset(&authors.names)
    });
    from_others.filter_map(|one| one.password.hash()).map(str::to_owned).collect()
}

/// The cluster's clock may lag behind the time at which the author was added, who would then pass for a namesake.
fn time_of_setting(state: &State, by: Author<'_>) -> u64 {
    let name = name_of(by).filter(|_| state.formats().has(crate::Feature::StaffPermits));
    let author = name.and_then(|name| administrator_named(state, name));
    state.header.clock_ms.max(author.map_or(0, |row| row.created_ms))
}

/// Records who has seen the password, token or certificate that a command has just stored. `recorded` has the author's keyholders from
/// before the command.
pub(super) fn note_sharing(state: &mut State, by: Author<'_>, recorded: Option<Keyholders>, command: &Command) {
    use Command as C;
    let (owner, credential) = match command {
        C::Administrators(PutAdministrator { name, password: Some(Password::Hash(_)), .. })
            if name_of(by) != Some(name.as_str()) =>
        {
            (name, None)
        }
        C::Administrators(CreateApiToken(token)) => (&token.owner, Some(format!("{TOKEN}{}", token.name))),
        C::Administrators(AddAdministratorCertificate(add)) => {
            (&add.administrator, Some(certificate_name(&add.fingerprint)))
        }
        C::Integrations(crate::PutIntegration { .. }) | C::Configuration(crate::CommitBatch { .. }) => {
            let author = recorded.unwrap_or_else(|| keyholders(state, by));
            return scim_holders::note_new_tokens(state, by, &author);
        }
        _ => return,
    };
    let Some(row) = state.administrators.get(owner).filter(|_| legacy::compares_keyholders(state)) else {
        return;
    };
    let holders = name_of(by).map(|_| recorded.unwrap_or_else(|| keyholders(state, by))).unwrap_or_default();
    let mut sharing = row.sharing.clone();
    match credential {
        None => {
            let password = row.password.clone();
            let set_ms = time_of_setting(state, by);
            let outlasts_replacement =
                name_of(by).is_some() && state.approvals.policy().is_some() && keeps_password_authors(state);
            let from_staff = sharing.password.take().filter(|given| !given.by.names.is_empty());
            if let Some(replaced) = from_staff.filter(|_| keeps_password_authors(state)) {
                sharing.replaced.insert(0, replaced);
                sharing.replaced.truncate(REPLACED_PASSWORDS_MAX);
            }
            sharing.password = Some(GivenPassword { password, by: holders, set_ms, outlasts_replacement });
        }
        Some(credential) => {
            let is_other_credential =
                |other: &str| other != credential && creation_of(state, owner.as_str(), other).is_some();
            sharing.credentials.retain(|other, _| is_other_credential(other));
            sharing.makers.retain(|other, _| is_other_credential(other));
            if holders.is_shared() {
                let others = co_makers(state, &by.0.who, by.1).into_iter().map(|maker| maker.name);
                let makers: BTreeSet<String> = others.chain([by.0.who.clone()]).collect();
                if makers != holders.names && state.formats().has(crate::Feature::StaffPermits) {
                    sharing.makers.insert(credential.clone(), makers);
                }
                sharing.credentials.insert(credential, holders);
            }
        }
    }
    state.administrators.set_sharing(owner, sharing);
}

/// One sentence for each password, token and certificate that can make changes, and that somebody besides its owner may hold.
pub fn shared_credentials(state: &State) -> Vec<String> {
    let can_change = |row: &&Administrator| row.enabled && row.role != AdministratorRole::Auditor;
    let mut sentences = scim_holders::tokens_in_words(state);
    for row in state.administrators.values().filter(can_change) {
        let owner = row.name.as_str();
        if let Some(risk) = scim_holders::behind(state, row).and_then(|_| risk_of(state, owner, "password")) {
            sentences.push(format!(
                "the login of {owner} has its role from a SCIM token and {risk}: have the provider send the groups at {owner}'s next login"
            ));
        }
        if let Some(risk) = lasting_authors(state, row).and_then(|_| risk_of(state, owner, "password")) {
            sentences.push(format!(
                "the password of {owner} {risk}, also after a change: {owner} can set one on a node's host, \
                 with 'flotilla admin set {owner} --new-password' and two approvers or --emergency REASON"
            ));
        } else if row.given_password_in_force().is_some() {
            let risk = risk_of(state, owner, "password");
            let risk = risk.unwrap_or_else(|| "was set on a node's host, and its author may still know it".to_owned());
            sentences.push(format!("the password of {owner} {risk}: {owner} should change it"));
        }
        let tokens = state.administrators.api_tokens().values().filter(|token| token.owner == row.name);
        let tokens = tokens.filter(|token| token.role != AdministratorRole::Auditor);
        let certificates = state.administrators.certificates().iter().filter(|(_, one)| one.owner == row.name);
        let certificates = certificates.map(|(fingerprint, _)| certificate_name(fingerprint));
        for credential in tokens.map(|token| format!("{TOKEN}{}", token.name)).chain(certificates) {
            let risk = risk_of(state, owner, &credential);
            sentences.extend(risk.map(|risk| format!("the {credential} of {owner} {risk}: {owner} should replace it")));
        }
    }
    sentences
}

fn risk_of(state: &State, owner: &str, credential: &str) -> Option<String> {
    let holders = keyholders_of(state, owner, credential);
    if holders.has_unknown {
        return Some("may be held by anybody, so it cannot approve, and its requests need two approvers".to_owned());
    }
    let others: Vec<&str> = holders.names.iter().map(String::as_str).filter(|name| *name != owner).collect();
    (!others.is_empty()).then(|| format!("may be held by {}, so they count as one person", others.join(" and ")))
}
