//! Turns directory users into accounts and administrators, with commands that bring the state in line with the directory.

use std::collections::BTreeSet;

use flotilla_clock::now_ms;
use flotilla_config::{PartnerMapping, RoleMapping};
use flotilla_model::{
    Account, AccountName, Administrator, AdministratorRole, ChangeSshAccess, Command, DirectoryPerson, EncodedCommand,
    GroupName, IntegrationName, Origin, Password, PutAccount, PutAdministrator, Rejection,
    RemoveAdministratorCertificate, SetAdministratorEnabled, SshAccessChange, SshKey, SshKeyTooLong, State,
    StoredSetting, TooManySshKeys, VersionedRow,
};
use flotilla_replicated_log::{ProposalError, ReplicatedLog};
use flotilla_ssh_keys::NewKeys;

use crate::local_name;
use crate::person::{Person, is_same_dn};

/// The reason why a person is refused, even though the password may be correct.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("{0}")]
    ShutOut(&'static str),
    #[error("the person is not in any group that the integration maps")]
    NoGroup,
    #[error("{name:?} cannot be used as a name here: {reason}")]
    Name { name: String, reason: String },
    #[error("the name {0} is in use, and does not belong to this person's id at the directory or provider")]
    Taken(AccountName),
    #[error(
        "the integration puts the person into the group {0:?}, which does not exist: an administrator must create it"
    )]
    MissingGroup(String),
}

/// The number of attempts when a person's row is being changed concurrently.
const TRIES: usize = 3;

/// Whether the person logs in as a partner or as an administrator.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Side {
    Partners,
    Administrators,
}

/// The reason why an admission failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AdmissionError {
    #[error(transparent)]
    Refused(#[from] Refusal),
    #[error("the cluster did not record the login: try again")]
    NotRecorded,
}

/// A directory, as the author of changes in the audit log.
pub struct Source<'a> {
    /// The name of the integration.
    pub name: &'a IntegrationName,
    /// Such as `directory corp`.
    pub author: String,
    pub partners: &'a [PartnerMapping],
    pub roles: &'a [RoleMapping],
}

impl Source<'_> {
    /// Records the directory's data about a person, and returns their local name. After a conflict, the check is repeated on the latest
    /// state, because the name may belong to someone else by then.
    pub async fn admit(
        &self,
        log: &dyn ReplicatedLog,
        side: Side,
        person: &Person,
    ) -> Result<AccountName, AdmissionError> {
        let mut state = log.view().state;
        for _ in 0..TRIES {
            let (name, commands) = match side {
                Side::Partners => match self.partner(&state, person) {
                    // An earlier release may have created the account without the group's limits, and the account would still be
                    // accessible through SSH keys and sessions.
                    Err(refusal @ Refusal::MissingGroup(_)) => {
                        let row = state.partners.accounts().of_person(self.name, &person.id);
                        record(log, row.and_then(|row| self.without_partner(row)).into_iter().collect()).await?;
                        return Err(refusal.into());
                    }
                    other => other?,
                },
                Side::Administrators => self.administrator(&state, person)?,
            };
            if record(log, commands).await? {
                return Ok(name);
            }
            state = log.latest().await.map_err(|_| AdmissionError::NotRecorded)?.state;
        }
        Err(AdmissionError::NotRecorded)
    }

    /// Whether one of the person's groups is mapped.
    pub fn maps(&self, person: &Person) -> bool {
        person.groups.iter().any(|group| self.maps_group(group))
    }

    pub fn maps_group(&self, group: &str) -> bool {
        let partners = self.partners.iter().map(|mapping| &mapping.members_of);
        let mut mapped = partners.chain(self.roles.iter().map(|mapping| &mapping.members_of));
        mapped.any(|dn| is_same_dn(group, dn))
    }

    pub fn administrator_of<'a>(&self, state: &'a State, id: &str) -> Option<&'a Administrator> {
        state.administrators.of_person(self.name, id)
    }

    /// Wraps a command so that it appears in the audit log.
    fn attributed(&self, command: &Command) -> Command {
        let origin = Origin { who: self.author.clone(), remote: String::new() };
        let command = EncodedCommand::new(command);
        Command::Attributed { origin, credential: "directory".to_owned(), command, now_ms: now_ms() }
    }

    fn password(&self, person: &Person) -> Password {
        Password::Directory(DirectoryPerson { directory: self.name.clone(), id: person.id.clone(), is_gone: false })
    }

    /// The person's partner groups. If one does not exist, the person is refused, because its limits would not apply.
    fn groups(&self, state: &State, person: &Person) -> Result<Vec<GroupName>, Refusal> {
        let is_in = |dn: &str| person.groups.iter().any(|group| is_same_dn(group, dn));
        let mappings: Vec<_> = self.partners.iter().filter(|mapping| is_in(&mapping.members_of)).collect();
        let mut groups = Vec::new();
        for text in mappings.iter().filter_map(|mapping| mapping.group.as_deref()) {
            let group = GroupName::parse(text).ok().filter(|group| state.partners.groups().contains(group));
            let group = group.ok_or_else(|| Refusal::MissingGroup(text.to_owned()))?;
            if !groups.contains(&group) {
                groups.push(group);
            }
        }
        if mappings.is_empty() { Err(Refusal::NoGroup) } else { Ok(groups) }
    }

    /// The role that the person's groups give.
    pub fn role(&self, person: &Person) -> Option<AdministratorRole> {
        let is_in = |dn: &str| person.groups.iter().any(|group| is_same_dn(group, dn));
        let mapping = self.roles.iter().find(|mapping| is_in(&mapping.members_of))?;
        [AdministratorRole::Administrator, AdministratorRole::Operator, AdministratorRole::Auditor]
            .into_iter()
            .find(|role| role.name() == mapping.role)
    }

    /// Returns the partner's account name, and the commands that bring the account up to date.
    pub fn partner(&self, state: &State, person: &Person) -> Result<(AccountName, Vec<Command>), Refusal> {
        if let Some(reason) = person.refusal {
            return Err(Refusal::ShutOut(reason));
        }
        let groups = self.groups(state, person)?;
        let row = state.partners.accounts().of_person(self.name, &person.id);
        let name = match row {
            // A renamed person keeps the account.
            Some(row) => row.name.clone(),
            None => self.free_name(person, |name| state.login_named(name).map(|login| login.name().clone()))?,
        };
        let mut commands = Vec::new();
        let password = self.password(person);
        let has_groups = state.settings_of(&name).groups() == groups;
        if row.is_none_or(|row| row.password != password) || !has_groups {
            let command = put_account(&name, row, password, vec![StoredSetting::Groups(groups)]);
            commands.push(self.attributed(&command));
        }
        commands.extend(self.keys(state, &name, person));
        Ok((name, commands))
    }

    /// Adds the directory's keys with their current limits, and removes keys that the directory no longer has.
    fn keys(&self, state: &State, name: &AccountName, person: &Person) -> Vec<Command> {
        let author = &self.author;
        let mut wanted = Vec::new();
        for text in &person.public_keys {
            let keys = NewKeys { text, added_by: author, now_ms: now_ms(), ..NewKeys::default() };
            match keys.read() {
                Ok(keys) => wanted.extend(keys),
                Err(error) => tracing::warn!(%name, %error, "an SSH key from the directory cannot be used"),
            }
        }
        let change = |change| {
            let account = name.clone();
            self.attributed(&Command::Partners(ChangeSshAccess { account, change, now_ms: now_ms() }))
        };
        let is_wanted = |fingerprint: &str| wanted.iter().any(|key| key.fingerprint == fingerprint);
        let former =
            state.partners.ssh_keys_of(name).filter(|key| key.added_by == *author && !is_wanted(&key.fingerprint));
        let removals = former.map(|key| SshAccessChange::RemoveKey { fingerprint: key.fingerprint.clone() });
        let mut commands: Vec<Command> = removals.map(change).collect();
        let is_there = |new: &SshKey| {
            let has_limits = |old: &SshKey| (&old.networks, old.expires_ms) == (&new.networks, new.expires_ms);
            let is_retained = |old: &SshKey| old.added_by != *author || has_limits(old);
            state.partners.ssh_keys_of(name).any(|old| old.fingerprint == new.fingerprint && is_retained(old))
        };
        // If a key is listed twice, the first entry wins.
        let mut seen = BTreeSet::new();
        let additions = wanted.iter().filter(|key| seen.insert(&key.fingerprint) && !is_there(key)).cloned();
        commands.extend(additions.map(|key| change(SshAccessChange::PutKey(key))));
        commands
    }

    /// Returns the administrator's name, and the commands that bring their row up to date.
    pub fn administrator(&self, state: &State, person: &Person) -> Result<(AccountName, Vec<Command>), Refusal> {
        if let Some(reason) = person.refusal {
            return Err(Refusal::ShutOut(reason));
        }
        let role = self.role(person).ok_or(Refusal::NoGroup)?;
        let row = self.administrator_of(state, &person.id);
        let name = match row {
            Some(row) => row.name.clone(),
            None => self.free_name(person, |name| state.administrators.get(name).map(|row| row.name.clone()))?,
        };
        let password = self.password(person);
        let was_gone = row.is_some_and(|row| row.password.is_gone());
        let mut commands = Vec::new();
        if row.is_none_or(|row| row.role != role) || was_gone {
            commands.push(self.attributed(&unchanged(&name, row, &put_administrator(&name, password, Some(role)))));
        }
        if was_gone {
            let command = Command::Administrators(SetAdministratorEnabled {
                name: name.clone(),
                is_enabled: true,
                now_ms: now_ms(),
            });
            commands.push(self.attributed(&command));
        }
        Ok((name, commands))
    }

    fn free_name(
        &self,
        person: &Person,
        taken: impl Fn(&AccountName) -> Option<AccountName>,
    ) -> Result<AccountName, Refusal> {
        let reason = "it is empty, too long, or has control characters".to_owned();
        let name = local_name(&person.name).ok_or_else(|| Refusal::Name { name: person.name.clone(), reason })?;
        taken(&name).map_or(Ok(name), |taken| Err(Refusal::Taken(taken)))
    }

    /// Handles a partner who was removed from the directory or is no longer admitted by it.
    pub fn without_partner(&self, row: &Account) -> Option<Command> {
        let person = row.password.directory_person().filter(|person| !person.is_gone)?;
        Some(self.attributed(&put_account(&row.name, Some(row), gone(person), Vec::new())))
    }

    /// Disables a person's account and administrator, and does not leave them gone, so that only an administrator can enable them.
    pub fn locking_out(&self, state: &State, id: &str) -> Vec<Command> {
        let password =
            Password::Directory(DirectoryPerson { directory: self.name.clone(), id: id.to_owned(), is_gone: false });
        let mut commands = Vec::new();
        if let Some(row) = state.partners.accounts().of_person(self.name, id) {
            commands.push(Command::Partners(PutAccount(PutAccount {
                password: Some(password.clone()),
                enabled: Some(false),
                expected_version: Some(row.version),
                ..PutAccount::new(row.name.clone(), now_ms())
            })));
        }
        if let Some(row) = self.administrator_of(state, id) {
            let disable = SetAdministratorEnabled { name: row.name.clone(), is_enabled: false, now_ms: now_ms() };
            commands.push(unchanged(&row.name, Some(row), &put_administrator(&row.name, password, None)));
            commands.push(Command::Administrators(disable));
        }
        commands.iter().map(|command| self.attributed(command)).collect()
    }

    /// Disables an administrator, which ends their sessions and API tokens.
    pub fn without_administrator(&self, state: &State, row: &Administrator) -> Vec<Command> {
        let Some(person) = row.password.directory_person() else { return Vec::new() };
        let name = row.name.clone();
        if !row.enabled && !row.is_dormant {
            // A lock-out by staff leaves the row unmarked, so enabling it would let the leaver's certificates in.
            let certificates = state.administrators.certificates().iter();
            let own = certificates.filter(|(_, certificate)| certificate.owner == name && !person.is_gone);
            let removal = |fingerprint| RemoveAdministratorCertificate { administrator: name.clone(), fingerprint };
            return own.map(|(hash, _)| self.attributed(&removal(*hash).into())).collect();
        }
        let disable = Command::Administrators(SetAdministratorEnabled {
            name: name.clone(),
            is_enabled: false,
            now_ms: now_ms(),
        });
        if person.is_gone || row.is_dormant {
            return vec![self.attributed(&unchanged(&name, Some(row), &disable))];
        }
        // The flag records that the directory disabled the administrator, and may therefore enable them again.
        let mark = put_administrator(&name, gone(person), None);
        vec![self.attributed(&unchanged(&name, Some(row), &mark)), self.attributed(&disable)]
    }
}

/// Makes the command conditional on the administrator still matching `row`, or still not existing.
fn unchanged(name: &AccountName, row: Option<&Administrator>, command: &Command) -> Command {
    Command::IfVersion {
        row: VersionedRow::Administrator(name.clone()),
        expected_version: row.map_or(0, |row| row.version),
        command: EncodedCommand::new(command),
    }
}

/// Runs the commands until one fails. Returns `false` if someone else has changed the row.
pub(crate) async fn record(log: &dyn ReplicatedLog, commands: Vec<Command>) -> Result<bool, AdmissionError> {
    for command in commands {
        match log.propose(command).await {
            Ok(_) => {}
            Err(ProposalError::Rejected(Rejection::VersionConflict { .. })) => return Ok(false),
            // Keys are stored last, and a key that cannot be stored must not prevent the login.
            Err(ProposalError::Rejected(error @ Rejection::Partners(SshKeyTooLong { .. }))) => {
                tracing::warn!(%error, "an SSH key from the directory was skipped");
            }
            Err(ProposalError::Rejected(error @ Rejection::Partners(TooManySshKeys { .. }))) => {
                tracing::warn!(%error, "the remaining SSH keys of a directory user were skipped");
                break;
            }
            Err(error) => {
                tracing::warn!(%error, "data from a directory or provider was not recorded");
                return Err(AdmissionError::NotRecorded);
            }
        }
    }
    Ok(true)
}

fn gone(person: &DirectoryPerson) -> Password {
    Password::Directory(DirectoryPerson { is_gone: true, ..person.clone() })
}

fn put_account(name: &AccountName, row: Option<&Account>, password: Password, settings: Vec<StoredSetting>) -> Command {
    Command::Partners(PutAccount(PutAccount {
        password: Some(password),
        settings,
        expected_version: Some(row.map_or(0, |row| row.version)),
        ..PutAccount::new(name.clone(), now_ms())
    }))
}

fn put_administrator(name: &AccountName, password: Password, role: Option<AdministratorRole>) -> Command {
    let name = name.clone();
    Command::Administrators(PutAdministrator {
        handles_files: None,
        name,
        password: Some(password),
        role,
        accounts: None,
        groups: Vec::new(),
        must_change_password: false,
        now_ms: now_ms(),
    })
}

#[cfg(test)]
mod tests {
    use flotilla_model::{CreateCluster, PutPartnerGroup, Release};
    use flotilla_replicated_log::{MemoryLog, View};

    use super::*;

    #[tokio::test]
    async fn a_name_that_was_taken_concurrently_is_refused() {
        let name = IntegrationName::parse("corp").unwrap();
        let roles = [RoleMapping { members_of: "cn=ops".to_owned(), role: "operator".to_owned() }];
        let partners = [PartnerMapping { members_of: "cn=ops".to_owned(), group: None }];
        let source = Source { name: &name, author: "directory corp".to_owned(), partners: &partners, roles: &roles };
        let person = Person {
            dn: String::new(),
            id: "1".to_owned(),
            name: "ann".to_owned(),
            groups: vec!["cn=ops".to_owned()],
            public_keys: Vec::new(),
            refusal: None,
        };
        let ann = AccountName::parse("ann").unwrap();
        let refused = Err(AdmissionError::Refused(Refusal::Taken(ann.clone())));
        let log = MemoryLog::new(View::default());
        log.apply(Command::Members(CreateCluster { id: 1, name: "x".to_owned(), parameters: vec![], now_ms: 1 }));
        log.apply(log.state().use_formats(Release::newest(), "", 1));
        log.overtake(put_administrator(&ann, Password::Hash("local".to_owned()), Some(AdministratorRole::Auditor)));
        assert_eq!(source.admit(&log, Side::Administrators, &person).await, refused);
        assert_eq!(log.state().administrators.get(&ann).unwrap().password.hash(), Some("local"));
        log.overtake(put_account(&ann, None, Password::Hash("local".to_owned()), Vec::new()));
        assert_eq!(source.admit(&log, Side::Partners, &person).await, refused);
        assert_eq!(log.state().partners.accounts().get(&ann).unwrap().password.hash(), Some("local"));
    }

    #[tokio::test]
    async fn a_partner_is_admitted_only_with_the_limits_of_the_mapped_group_and_the_key() {
        const KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILM+rvN+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti";
        let corp = IntegrationName::parse("corp").unwrap();
        let banks = GroupName::parse("banks").unwrap();
        let ann = AccountName::parse("ann").unwrap();
        let log = MemoryLog::new(View::default());
        log.apply(Command::Members(CreateCluster { id: 1, name: "x".to_owned(), parameters: vec![], now_ms: 1 }));
        log.apply(log.state().use_formats(Release::newest(), "", 1));
        let admit = async |group: Option<&str>, key: &str| {
            let partners = [PartnerMapping { members_of: "cn=p".to_owned(), group: group.map(str::to_owned) }];
            let source = Source { name: &corp, author: "directory corp".to_owned(), partners: &partners, roles: &[] };
            let groups = vec!["cn=p".to_owned()];
            let public_keys = vec![key.to_owned()];
            let id = "1".to_owned();
            let name = "ann".to_owned();
            let person = Person { dn: String::new(), id, name, groups, public_keys, refusal: None };
            source.admit(&log, Side::Partners, &person).await
        };
        let is_gone = || log.state().partners.accounts().get(&ann).unwrap().password.is_gone();
        let missing = Err(Refusal::MissingGroup("banks".to_owned()).into());
        assert_eq!(admit(Some("banks"), KEY).await, missing);
        assert!(log.state().partners.accounts().is_empty());

        admit(None, KEY).await.unwrap();
        assert_eq!(admit(Some("banks"), KEY).await, missing);
        assert!(is_gone(), "her key still opens the account");

        log.apply(Command::Partners(PutPartnerGroup(flotilla_model::PutPartnerGroup {
            name: banks.clone(),
            settings: Vec::new(),
            quota_bytes: None,
            quota_files: None,
            expected_version: None,
            now_ms: 1,
        })));
        admit(Some("banks"), &format!("from=\"192.0.2.7\" {KEY}")).await.unwrap();
        let state = log.state();
        assert_eq!((is_gone(), state.settings_of(&ann).groups()), (false, &[banks][..]));
        assert_eq!(state.partners.ssh_keys_of(&ann).next().unwrap().networks, ["192.0.2.7"]);
    }
}
