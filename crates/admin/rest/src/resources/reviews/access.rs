//! Describes everybody who can log in: administrators, the logins of partners, and AS2 partners.

use std::collections::BTreeSet;

use actix_web::web;
use flotilla_api::{AccessQuery, KeyedPage, LoginReview, LoginState, SourceKind, from_ms};
use flotilla_model::reviews::{LoginName, UnusedRule};
use flotilla_model::{
    Account, Administrator, Integration, IntegrationName, Login, LoginKind, LoginUse, Password, Protocol, Right, State,
    partners,
};
use serde::{Deserialize, Serialize};

use super::{DAY_MS, ways_in};
use crate::Admin;
use crate::error::ApiError;
use crate::listing::{Found, Part, SortKey, select};
use crate::resources::login_state;
use crate::resources::owner_cursor::OwnerCursor;
use crate::resources::reports::accounts_of;
use crate::server::{ReadOf, Scope, now_ms};

#[derive(Clone, Copy)]
enum Entry<'a> {
    Administrator(&'a Administrator),
    Login(Login<'a>),
    /// With the first login of its account, which records the use.
    As2(&'a IntegrationName, Login<'a>),
}

#[derive(Clone, Copy)]
enum EntryOwner<'a> {
    Administrator(&'a Administrator),
    Account(&'a Account),
}

#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum EntryOwnerKey {
    Administrator(String),
    Account(String),
}

/// Orders the entries of one owner: the owner's own login first, and each login before its AS2 partners.
#[derive(Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct EntryKey {
    further_login: Option<String>,
    as2_partner: Option<String>,
}

struct Review<'a> {
    state: &'a State,
    scope: &'a Scope,
    rule: UnusedRule<'a>,
    now_ms: u64,
}

pub async fn search(
    admin: &Admin,
    ReadOf(scope): ReadOf,
    query: AccessQuery,
    part: Part,
) -> Result<Found<LoginReview>, ApiError> {
    let state = admin.view().state;
    let found = web::block(move || find(&state, &scope, &query, &part)).await;
    found.map_err(|error| ApiError::internal(error.to_string()))?
}

/// This blocks.
pub(super) fn page(state: &State, scope: &Scope, query: &AccessQuery) -> Result<KeyedPage<LoginReview>, ApiError> {
    let cursor = OwnerCursor::<EntryOwnerKey, EntryKey>::new(state, query.cursor, query.after.as_deref(), query.limit)?;
    let review = Review { state, scope, rule: UnusedRule::of(state), now_ms: now_ms() };
    let owners = owners(state, scope, query)?.into_iter();
    Ok(cursor.page_by_owner(
        owners,
        EntryOwner::key,
        |owner| entries(&review, owner, query),
        |entry| entry.key(),
        |entry| review.describe(entry),
    ))
}

fn owners<'a>(state: &'a State, scope: &Scope, query: &AccessQuery) -> Result<Vec<EntryOwner<'a>>, ApiError> {
    let names = (query.account.as_deref(), query.group.as_deref());
    let only = query.only.as_deref();
    if !matches!(only, None | Some("partners" | "administrators")) {
        return Err(ApiError::invalid("only", "write partners or administrators"));
    }
    let mut all = Vec::new();
    if only != Some("partners") && names == (None, None) && !scope.is_of_delegate() {
        all.extend(state.administrators.values().map(EntryOwner::Administrator));
    }
    if only == Some("administrators") {
        return Ok(all);
    }
    all.extend(accounts_of(state, scope, names)?.into_iter().map(EntryOwner::Account));
    Ok(all)
}

fn entries<'a>(review: &Review<'a>, owner: EntryOwner<'a>, query: &AccessQuery) -> Vec<Entry<'a>> {
    let mut all = Vec::new();
    match owner {
        EntryOwner::Administrator(row) => all.push(Entry::Administrator(row)),
        EntryOwner::Account(row) => {
            for login in review.state.logins_of(&row.name) {
                all.push(Entry::Login(login));
                let as2 = review.state.integrations.as2_partners_of(login.name().as_str());
                all.extend(as2.into_iter().map(|name| Entry::As2(name, login)));
            }
        }
    }
    let is_unused = |entry: &Entry<'_>, days: u64| {
        let since_ms = review.last_used_ms(*entry).unwrap_or_else(|| entry.created_ms());
        since_ms.saturating_add(days.saturating_mul(DAY_MS)) <= review.now_ms
            && matches!(review.state_of(*entry), LoginState::Enabled | LoginState::Locked | LoginState::Closed)
    };
    all.retain(|entry| query.unused_days.is_none_or(|days| is_unused(entry, days)));
    all
}

fn find(state: &State, scope: &Scope, query: &AccessQuery, part: &Part) -> Result<Found<LoginReview>, ApiError> {
    let review = Review { state, scope, rule: UnusedRule::of(state), now_ms: now_ms() };
    let wanted = owners(state, scope, query)?.into_iter().flat_map(|owner| entries(&review, owner, query));
    let found = select(wanted, part, |entry, column| match column {
        "used" => SortKey::Number(review.last_used_ms(*entry).unwrap_or(0)),
        "name" => SortKey::Text(entry.name()),
        _ => SortKey::Number(0),
    });
    Ok(found.map(|entry| review.describe(entry)))
}

impl EntryOwner<'_> {
    fn key(self) -> EntryOwnerKey {
        match self {
            Self::Administrator(row) => EntryOwnerKey::Administrator(row.name.to_string()),
            Self::Account(row) => EntryOwnerKey::Account(row.name.to_string()),
        }
    }
}

impl<'a> Entry<'a> {
    fn key(self) -> EntryKey {
        let further = |login: Login<'_>| (*login.name() != login.account.name).then(|| login.name().to_string());
        match self {
            Self::Administrator(_) => EntryKey::default(),
            Self::Login(login) => EntryKey { further_login: further(login), as2_partner: None },
            Self::As2(name, login) => EntryKey { further_login: further(login), as2_partner: Some(name.to_string()) },
        }
    }

    fn name(self) -> &'a str {
        match self {
            Self::Administrator(row) => row.name.as_str(),
            Self::Login(login) => login.name().as_str(),
            Self::As2(name, _) => name.as_str(),
        }
    }

    fn created_ms(self) -> u64 {
        match self {
            Self::Administrator(row) => row.created_ms,
            Self::Login(login) | Self::As2(_, login) => login.row.created_ms,
        }
    }

    fn partner_use(self) -> Option<&'a LoginUse> {
        match self {
            Self::Administrator(_) => None,
            Self::Login(login) => login.last_use(),
            Self::As2(_, login) => login.last_use().filter(|used| used.protocol == Protocol::As2),
        }
    }
}

pub(super) fn counted(count: usize, noun: &str) -> Option<String> {
    (count > 0).then(|| format!("{count} {noun}{}", if count == 1 { "" } else { "s" }))
}

impl Review<'_> {
    fn last_used_ms(&self, entry: Entry<'_>) -> Option<u64> {
        match entry {
            Entry::Administrator(row) => self.state.reviews.last_use_of(row).map(|used| used.at_ms),
            _ => entry.partner_use().map(|used| used.at_ms),
        }
    }

    fn state_of(&self, entry: Entry<'_>) -> LoginState {
        match entry {
            Entry::Administrator(row) => login_state::of_administrator(self.state, row, self.now_ms),
            Entry::Login(login) => login_state::of_login(self.state, login, self.now_ms),
            Entry::As2(_, login) => login_state::of_account(self.state, login.account, self.now_ms),
        }
    }

    fn last_use(&self, entry: Entry<'_>) -> String {
        if let Entry::Administrator(row) = entry
            && let Some(used) = self.state.reviews.last_use_of(row)
        {
            return format!("{} from {}", used.credential, used.remote);
        }
        if let Some(used) = entry.partner_use() {
            return format!("{} over {} from {}", used.means.name(), used.protocol.name(), used.remote);
        }
        // Another use of the account's own name replaces the record of an AS2 message.
        let is_hidden = matches!(entry, Entry::As2(_, login) if login.last_use().is_some());
        match self.state.reviews.uses_recorded_since_ms(self.now_ms).filter(|_| !is_hidden) {
            Some(since_ms) if since_ms <= entry.created_ms() => "never".to_owned(),
            Some(since_ms) => format!("unknown; not since {}", from_ms(since_ms).strftime("%Y-%m-%d")),
            None => "unknown".to_owned(),
        }
    }

    fn password_in_words(&self, password: &Password) -> Option<String> {
        let source = login_state::source(self.state, password);
        let integration = source.integration.unwrap_or_default();
        match source.kind {
            SourceKind::Local => password.hash().map(|_| "password".to_owned()),
            SourceKind::Directory => Some(format!("directory {integration}")),
            SourceKind::SignOn => Some(format!("sign-on {integration}")),
            SourceKind::Removed => None,
        }
    }

    fn describe(&self, entry: Entry<'_>) -> LoginReview {
        let common = LoginReview {
            name: entry.name().to_owned(),
            kind: String::new(),
            account: None,
            state: self.state_of(entry),
            credentials: Vec::new(),
            has_second_factor: false,
            protocols: Vec::new(),
            networks: Vec::new(),
            rights: Vec::new(),
            settings: Vec::new(),
            created_at: Some(from_ms(entry.created_ms())),
            expires_at: None,
            last_used_at: self.last_used_ms(entry).map(from_ms),
            last_use: self.last_use(entry),
            disables_at: None,
        };
        match entry {
            Entry::Administrator(row) => self.administrator(row, common),
            Entry::Login(login) => self.login(login, common),
            Entry::As2(_, login) => LoginReview {
                kind: Integration::AS2_PARTNER.to_owned(),
                credentials: vec!["AS2 name and certificate".to_owned()],
                has_second_factor: false,
                protocols: protocol_names(login, |protocol| protocol == Protocol::As2),
                created_at: None,
                disables_at: None,
                ..self.login(login, common)
            },
        }
    }

    fn administrator(&self, row: &Administrator, common: LoginReview) -> LoginReview {
        let all = &self.state.administrators;
        let tokens = all.api_tokens().values().filter(|token| token.owner == row.name);
        let tokens = tokens.map(|token| format!("token {} ({})", token.name, token.role.name()));
        let certificates =
            all.certificates().values().filter(|one| one.owner == row.name && one.is_valid_at(self.now_ms));
        let certificates = counted(certificates.count(), "client certificate");
        let groups = all.delegated_groups(&row.name).into_iter().map(|group| format!("for the group {group}"));
        let accounts = all.delegations().get(&row.name).into_iter().flat_map(|row| &row.accounts);
        let file_right = row.handles_files.then(|| "handles files".to_owned());
        let delegated = groups.chain(accounts.map(|account| format!("for {account}")));
        LoginReview {
            kind: "administrator".to_owned(),
            credentials: self
                .password_in_words(&row.password)
                .into_iter()
                .chain(tokens)
                .chain(certificates)
                .chain(ways_in::of_other_people(self.state, self.scope, &LoginName::Administrator(row.name.clone())))
                .collect(),
            has_second_factor: all.second_factor(&row.name).is_some(),
            rights: std::iter::once(row.role.name().to_owned()).chain(file_right).chain(delegated).collect(),
            disables_at: self.rule.disables_administrator_ms(row).map(from_ms),
            ..common
        }
    }

    fn login(&self, login: Login<'_>, common: LoginReview) -> LoginReview {
        let state = self.state;
        let has_sftp = login.protocols().contains(&Protocol::Sftp);
        let keys = state.partners.ssh_keys_of(login.name());
        let keys = keys.filter(|key| key.expires_ms.is_none_or(|end_ms| self.now_ms < end_ms));
        let authorities = state.parameters.effective("Sftp.certificateAuthorities", None);
        let credentials = [
            self.password_in_words(&login.row.password).filter(|_| !login.is_keys_only()),
            counted(keys.count(), "SSH key"),
            authorities.filter(|row| has_sftp && !row.value.is_empty()).map(|_| "SSH certificate".to_owned()),
        ];
        let [of_account, own] = login.limits().map(|settings| settings.networks());
        let prefix = if of_account.is_empty() { "" } else { "of these only " };
        let own = own.iter().map(|network| format!("{prefix}{network}"));
        LoginReview {
            kind: login.kind().map_or("account", LoginKind::name).to_owned(),
            account: Some(login.account.name.to_string()),
            credentials: credentials
                .into_iter()
                .flatten()
                .chain(ways_in::of_other_people(state, self.scope, &LoginName::Partner(login.name().clone())))
                .chain(ways_in::without_credential(state, login, self.now_ms))
                .collect(),
            has_second_factor: state.partners.second_factor(login.name()).is_some(),
            protocols: protocol_names(login, |protocol| protocol != Protocol::As2),
            networks: of_account.iter().cloned().chain(own).collect(),
            settings: ways_in::settings_in_words(login),
            rights: rights_in_words(state, login),
            expires_at: login.expires_ms().map(from_ms),
            disables_at: self.rule.disables_partner_ms(login).map(from_ms),
            ..common
        }
    }
}

fn protocol_names(login: Login<'_>, is_meant: fn(Protocol) -> bool) -> Vec<String> {
    login
        .protocols()
        .into_iter()
        .filter(|protocol| is_meant(*protocol))
        .map(|protocol| protocol.name().to_owned())
        .collect()
}

/// The rights can differ only at the top, at a rule, and at a shared folder.
fn rights_in_words(state: &State, login: Login<'_>) -> Vec<String> {
    let mut folders: BTreeSet<String> = login.rules_within("").map(|rule| rule.folder.to_owned()).collect();
    let usable = partners::folders_of(state, &login.account.name, &|right, path| login.allows(right, path));
    folders.extend(usable.into_iter().map(|folder| folder.path).chain([String::new()]));
    let in_words = |folder: String| {
        let rights: Vec<_> =
            Right::ALL.into_iter().filter(|right| login.allows(*right, &folder)).map(Right::name).collect();
        match rights.len() {
            0 => format!("/{folder}: none"),
            count if count == Right::ALL.len() => format!("/{folder}: all"),
            _ => format!("/{folder}: {}", rights.join(" ")),
        }
    };
    folders.into_iter().map(in_words).collect()
}
