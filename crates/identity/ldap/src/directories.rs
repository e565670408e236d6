//! This node's clients for all of the cluster's directories.

use std::collections::{BTreeMap, HashMap};
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::{Duration, Instant};

use flotilla_clock::now_ms;
use flotilla_config::{DirectoryServer, DirectorySettings};
use flotilla_integration_core::{Health, HealthOfAll, secret_context};
use flotilla_model::{
    AccountName, Command, DirectoryAnswered, DirectoryPerson, Integration, IntegrationName, State, recovery,
};
use flotilla_pki::{Purpose, ReceiverAuthorities, ReceiverTrust, SecretHandle};
use flotilla_replicated_log::ReplicatedLog;
use flotilla_tcp::Dialler;
use parking_lot::Mutex;
use ring::hmac;
use ring::rand::SystemRandom;
use zeroize::Zeroizing;

use crate::admission::{AdmissionError, Refusal, Side, Source, record};
use crate::directory::{Directory, DirectoryError, PersonQuery};
use crate::local_name;
use crate::person::Person;
use crate::unusable::UnusableDirectory;

/// The integration kind of directories.
const KIND: &str = "directory";
/// The maximum number of wrong passwords per person that are passed on to the directory in 15 minutes. It is low enough not to trigger a
/// lockout there.
pub const REFUSALS_MAX: u32 = 3;
/// Successful logins are cached, because HTTP sends the password with each request.
const REMEMBERED_FOR: Duration = Duration::from_secs(60);
const REMEMBERED_MAX: usize = 10_000;
/// The number of locks that serialise lookups by name. If two names occasionally share a lock, the cost is small.
const TURNS: usize = 64;

/// The result of checking a name and password with a directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DirectoryVerdict {
    /// The password is correct. Contains the person's local name.
    Right(AccountName),
    Wrong,
    /// The directory was not asked, because there have been too many wrong passwords.
    Limited,
    /// Nothing was checked.
    Unavailable(String),
    /// No directory is responsible for this name.
    NotAsked,
}

type Fingerprint = [u8; 32];

/// The directory clients; one instance per process.
pub struct Directories {
    log: Arc<dyn ReplicatedLog>,
    secrets: SecretHandle,
    trust: ReceiverTrust,
    dialler: Dialler,
    /// The client for each directory, with the version of its settings.
    known: Mutex<BTreeMap<IntegrationName, (u64, Arc<Directory>)>>,
    key: hmac::Key,
    remembered: Mutex<HashMap<Fingerprint, Instant>>,
    turns: Vec<tokio::sync::Mutex<()>>,
    turn_of: RandomState,
    health: HealthOfAll,
}

impl Directories {
    pub fn new(
        log: Arc<dyn ReplicatedLog>,
        secrets: SecretHandle,
        trust: ReceiverTrust,
        dialler: Dialler,
    ) -> Result<Self, ring::error::Unspecified> {
        Ok(Self {
            log,
            secrets,
            trust,
            dialler,
            known: Mutex::default(),
            key: hmac::Key::generate(hmac::HMAC_SHA256, &SystemRandom::new())?,
            remembered: Mutex::default(),
            turns: (0..TURNS).map(|_| tokio::sync::Mutex::default()).collect(),
            turn_of: RandomState::new(),
            health: HealthOfAll::default(),
        })
    }

    /// The health of each directory, as seen from this node.
    pub fn health(&self) -> BTreeMap<IntegrationName, Health> {
        self.health.all()
    }

    /// The directories that can be used.
    fn all(&self, state: &State) -> Vec<(IntegrationName, Arc<Directory>)> {
        let rows = state.integrations.of_kind(KIND);
        rows.filter_map(|(name, row)| match self.directory(name, row) {
            Ok(directory) => Some((name.clone(), directory)),
            Err(error) => {
                tracing::warn!(integration = %name, error = error.to_string(), "a directory cannot be used");
                None
            }
        })
        .collect()
    }

    fn directory(&self, name: &IntegrationName, row: &Integration) -> Result<Arc<Directory>, UnusableDirectory> {
        recovery::check_contact(&self.log.view().state)?;
        if let Some((version, directory)) = self.known.lock().get(name)
            && *version == row.version
        {
            return Ok(Arc::clone(directory));
        }
        let directory = Arc::new(self.build(name, row)?);
        self.known.lock().insert(name.clone(), (row.version, Arc::clone(&directory)));
        Ok(directory)
    }

    fn build(&self, name: &IntegrationName, row: &Integration) -> Result<Directory, UnusableDirectory> {
        let settings: DirectorySettings = serde_json::from_str(&row.settings)?;
        let servers = row.urls.iter().map(|url| url.parse::<DirectoryServer>());
        let servers = servers.collect::<Result<Vec<_>, _>>()?;
        let sealed = row.secret.as_ref().ok_or(UnusableDirectory::NoPassword)?;
        let keys = self.secrets.current().keys(Purpose::SealedValues);
        let opened = keys.iter().find_map(|key| key.open(&secret_context(name), &sealed.0).ok());
        let opened = opened.ok_or(UnusableDirectory::SealedPassword)?;
        let password = Zeroizing::new(String::from_utf8(opened.to_vec())?);
        let authorities = if row.authorities_pem.is_empty() {
            ReceiverAuthorities::default()
        } else {
            ReceiverAuthorities::parse(row.authorities_pem.as_bytes())?
        };
        let mut tls = self.trust.client_config(&authorities)?;
        tls.alpn_protocols.clear();
        Ok(Directory::new(settings, servers, password, Arc::new(tls), self.dialler.clone()))
    }

    /// Returns one directory by name, for testing it.
    pub fn named(&self, name: &IntegrationName) -> Result<Arc<Directory>, UnusableDirectory> {
        let state = self.log.view().state;
        let row = state.integrations.get(name).ok_or_else(|| UnusableDirectory::Unknown(name.clone()))?;
        self.directory(name, row)
    }

    /// Checks a partner's password against the directories. `typed` is the name as the person entered it, and `name` is its
    /// [`local_name()`]. `known` is the directory identity that the account stores in place of a password hash.
    pub async fn partner(
        &self,
        name: &AccountName,
        typed: &str,
        known: Option<&DirectoryPerson>,
        password: &str,
    ) -> DirectoryVerdict {
        self.check(Side::Partners, name, typed, known, password).await
    }

    /// Checks an administrator's password against the directories.
    pub async fn administrator(
        &self,
        name: &AccountName,
        typed: &str,
        known: Option<&DirectoryPerson>,
        password: &str,
    ) -> DirectoryVerdict {
        self.check(Side::Administrators, name, typed, known, password).await
    }

    async fn check(
        &self,
        side: Side,
        name: &AccountName,
        typed: &str,
        known: Option<&DirectoryPerson>,
        password: &str,
    ) -> DirectoryVerdict {
        let state = self.log.view().state;
        if let Err(error) = recovery::check_contact(&state) {
            // An unavailable directory must not count as a wrong password, which could lead to a lockout.
            return known.map_or(DirectoryVerdict::NotAsked, |_| DirectoryVerdict::Unavailable(error.to_string()));
        }
        let is_meant = |(directory, row): &(IntegrationName, Arc<Directory>)| match known {
            Some(person) => person.directory == *directory,
            None if side == Side::Partners => !row.settings().partners.is_empty(),
            None => !row.settings().roles.is_empty(),
        };
        let directories: Vec<_> = self.all(&state).into_iter().filter(is_meant).collect();
        if directories.is_empty() {
            return DirectoryVerdict::NotAsked;
        }
        if password.is_empty() {
            return DirectoryVerdict::Wrong;
        }
        let fingerprint = self.fingerprint(side, &state, name, password);
        if known.is_some_and(|person| !person.is_gone) && self.remembers(&fingerprint) {
            return DirectoryVerdict::Right(name.clone());
        }
        // Run one check at a time per name. Concurrent checks could lock the person out before the first result arrives.
        let turn = self.turn_of.hash_one(name) as usize % TURNS;
        let _turn = self.turns[turn].lock().await;
        let mut unavailable = None;
        for (directory_name, directory) in directories {
            let asked = self.ask(&directory, name, typed, known, password).await;
            self.health.note(&directory_name, &asked);
            match asked {
                Ok(SearchOutcome::Nobody) => {}
                Ok(SearchOutcome::WrongPassword) => return DirectoryVerdict::Wrong,
                Ok(SearchOutcome::Limited) => return DirectoryVerdict::Limited,
                Ok(SearchOutcome::Person(person)) => {
                    let source = source(&directory_name, &directory);
                    let answer = self.admit(side, &source, &person).await;
                    if let DirectoryVerdict::Right(_) = &answer {
                        self.remember(fingerprint);
                    }
                    return answer;
                }
                Err(error) => {
                    tracing::warn!(integration = %directory_name, %error, "a directory did not respond");
                    unavailable = Some(error.to_string());
                }
            }
        }
        unavailable.map_or(DirectoryVerdict::Wrong, DirectoryVerdict::Unavailable)
    }

    async fn ask(
        &self,
        directory: &Directory,
        name: &AccountName,
        typed: &str,
        known: Option<&DirectoryPerson>,
        password: &str,
    ) -> Result<SearchOutcome, DirectoryError> {
        // Search by id, so that the current holder of a name does not get the account of a previous holder.
        let who = known.map_or(PersonQuery::Named(typed), |person| PersonQuery::Identified(&person.id));
        let Some(person) = directory.find(&who).await? else { return Ok(SearchOutcome::Nobody) };
        if person.refusal.is_some() {
            return Ok(SearchOutcome::Person(Box::new(person)));
        }
        // Count by the directory's own name, because a person may have several names and a lockout there affects all of them.
        let counted = local_name(&person.name).unwrap_or_else(|| name.clone());
        let refusals = self.log.view().state.partners.directory_refusals(&counted, now_ms());
        if refusals >= REFUSALS_MAX {
            return Ok(SearchOutcome::Limited);
        }
        let was_right = directory.check(&person, password).await?;
        if !was_right || refusals > 0 {
            let answered = Command::Partners(DirectoryAnswered { name: counted, was_right, now_ms: now_ms() });
            let _ = record(self.log.as_ref(), vec![answered]).await;
        }
        Ok(if was_right { SearchOutcome::Person(Box::new(person)) } else { SearchOutcome::WrongPassword })
    }

    /// Brings the state in line with the directory, and returns the person's local name.
    async fn admit(&self, side: Side, source: &Source<'_>, person: &Person) -> DirectoryVerdict {
        match source.admit(self.log.as_ref(), side, person).await {
            Ok(name) => DirectoryVerdict::Right(name),
            Err(error @ AdmissionError::NotRecorded) => DirectoryVerdict::Unavailable(error.to_string()),
            Err(AdmissionError::Refused(refusal)) => {
                tracing::info!(dn = person.dn, groups = person.groups_for_log(), %refusal, "a directory user was refused");
                DirectoryVerdict::Wrong
            }
        }
    }

    /// Whether a directory would admit a partner under this name.
    pub async fn has_partner(&self, name: &AccountName) -> Result<bool, DirectoryError> {
        let state = self.log.view().state;
        for (directory_name, directory) in self.all(&state) {
            if !directory.settings().partners.is_empty()
                && let Some(person) = directory.find(&PersonQuery::Named(name.as_str())).await?
                && source(&directory_name, &directory).partner(&state, &person).is_ok()
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Refreshes a partner who has no matching SSH key, in case the key was added in a directory. Runs at most once a minute per name.
    pub async fn refresh_partner(&self, name: &AccountName, known: Option<&DirectoryPerson>) {
        let state = self.log.view().state;
        let fingerprint = self.fingerprint(Side::Partners, &state, name, "");
        if state.integrations.of_kind(KIND).next().is_none() || self.remembers(&fingerprint) {
            return;
        }
        let turn = self.turn_of.hash_one(name) as usize % TURNS;
        let _turn = self.turns[turn].lock().await;
        if self.remembers(&fingerprint) {
            return;
        }
        self.remember(fingerprint);
        for (directory_name, directory) in self.all(&state) {
            let is_meant = match known {
                Some(person) => person.directory == directory_name,
                None => !directory.settings().partners.is_empty(),
            };
            if !is_meant {
                continue;
            }
            let who = known.map_or(PersonQuery::Named(name.as_str()), |person| PersonQuery::Identified(&person.id));
            let found = directory.find(&who).await;
            self.health.note(&directory_name, &found);
            if let Ok(Some(person)) = found {
                let source = source(&directory_name, &directory);
                self.admit(Side::Partners, &source, &person).await;
                return;
            }
        }
    }

    /// Disables users that their directory no longer admits, and re-enables those that it admits again. A directory that does not respond
    /// is skipped.
    pub async fn refresh_all(&self) {
        let state = self.log.view().state;
        self.health.keep(|name| state.integrations.contains(name));
        for (directory_name, directory) in self.all(&state) {
            if let Err(error) = self.refresh(&state, &directory_name, &directory).await {
                tracing::warn!(integration = %directory_name, %error, "the users of a directory were not synchronised");
            }
        }
    }

    /// Synchronises all users of a directory. The next run retries changes that could not be recorded.
    async fn refresh(
        &self,
        state: &State,
        name: &IntegrationName,
        directory: &Directory,
    ) -> Result<(), DirectoryError> {
        let source = source(name, directory);
        let is_of_this = |person: &&DirectoryPerson| person.directory == *name;
        let is_shut_out =
            |refusal: &Refusal| matches!(refusal, Refusal::ShutOut(_) | Refusal::NoGroup | Refusal::MissingGroup(_));
        let find = async |person: &DirectoryPerson| {
            let found = directory.find(&PersonQuery::Identified(&person.id)).await;
            self.health.note(name, &found);
            found
        };
        for row in state.partners.accounts().values() {
            let Some(person) = row.password.directory_person().filter(is_of_this) else { continue };
            let commands = match find(person).await?.map(|person| source.partner(state, &person)) {
                Some(Ok((_, commands))) => commands,
                Some(Err(refusal)) if !is_shut_out(&refusal) => Vec::new(),
                _ => source.without_partner(row).into_iter().collect(),
            };
            let _ = record(self.log.as_ref(), commands).await;
        }
        for row in state.administrators.values() {
            let Some(person) = row.password.directory_person().filter(is_of_this) else { continue };
            let commands = match find(person).await?.map(|person| source.administrator(state, &person)) {
                Some(Ok((_, commands))) => commands,
                Some(Err(refusal)) if !is_shut_out(&refusal) => Vec::new(),
                _ => source.without_administrator(state, row),
            };
            let _ = record(self.log.as_ref(), commands).await;
        }
        Ok(())
    }

    /// Checks that each directory is reachable.
    pub async fn probe(&self) {
        let state = self.log.view().state;
        self.health.keep(|name| state.integrations.contains(name));
        for (name, directory) in self.all(&state) {
            let checks = directory.test_servers().await;
            let answered = checks.iter().any(|check| check.result.is_ok());
            let reasons: Vec<_> =
                checks.into_iter().filter_map(|check| Some(check.result.err()?.to_string())).collect();
            self.health.note(&name, &if answered { Ok(()) } else { Err(reasons.join("; ")) });
        }
    }

    /// The fingerprint uses a per-process key, and changes when the integration does.
    fn fingerprint(&self, side: Side, state: &State, name: &AccountName, password: &str) -> Fingerprint {
        let mut context = hmac::Context::with_key(&self.key);
        context.update(&state.integrations.digest().to_be_bytes());
        context.update(&[u8::from(side == Side::Partners)]);
        for part in [name.as_str(), password] {
            context.update(&(part.len() as u64).to_be_bytes());
            context.update(part.as_bytes());
        }
        let mut fingerprint = Fingerprint::default();
        fingerprint.copy_from_slice(context.sign().as_ref());
        fingerprint
    }

    fn remembers(&self, fingerprint: &Fingerprint) -> bool {
        self.remembered.lock().get(fingerprint).is_some_and(|at| at.elapsed() < REMEMBERED_FOR)
    }

    fn remember(&self, fingerprint: Fingerprint) {
        let mut remembered = self.remembered.lock();
        if remembered.len() >= REMEMBERED_MAX {
            remembered.retain(|_, at| at.elapsed() < REMEMBERED_FOR);
        }
        if remembered.len() < REMEMBERED_MAX {
            remembered.insert(fingerprint, Instant::now());
        }
    }
}

fn source<'a>(name: &'a IntegrationName, directory: &'a Directory) -> Source<'a> {
    let DirectorySettings { partners, roles, .. } = directory.settings();
    Source { name, author: format!("directory {name}"), partners, roles }
}

enum SearchOutcome {
    Nobody,
    WrongPassword,
    /// The directory was not asked, because there have been too many wrong passwords.
    Limited,
    Person(Box<Person>),
}
