//! WebDAV locks. A locked entry can only be changed by clients that present the lock's token. Locks expire automatically.

use std::borrow::Cow;
use std::fmt;
use std::ops::Deref;

use serde::{Deserialize, Serialize};

use super::Files;
use super::shared_folder::{OwnedPath, shared_locks};
use super::storing::is_put_off;
use crate::indexed_table::{IndexedRow, IndexedTable};
use crate::limits::Limits;
use crate::names::AccountName;
use crate::ordered_map::OrderedSet;
use crate::outcome::{Outcome, Rejection};
use crate::queue::EventState;
use crate::state::State;
use crate::table::Table;
use crate::{LockOwnerTooLong, Locked, NoSuchFolder, NoSuchLock, TooManyLocks, legacy};

const SCHEME: &str = "flotilla:";

/// The maximum number of expired locks that one tick removes.
const FORGOTTEN_MAX: usize = 4096;

/// The token that identifies a lock. It is formatted as a short URI, because clients put it in headers alongside long entity tags.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct LockToken(pub u128);

impl LockToken {
    /// Parses a token from its displayed form.
    pub fn parse(text: &str) -> Option<Self> {
        ulid::Ulid::from_string(text.strip_prefix(SCHEME)?).ok().map(|id| Self(id.0))
    }
}

impl fmt::Display for LockToken {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{SCHEME}{}", ulid::Ulid(self.0))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Lock {
    /// The path of a file or folder; empty for the top folder.
    pub path: String,
    /// Whether everything below the path is locked as well.
    pub is_deep: bool,
    /// Several clients may hold a shared lock on the same entry.
    pub is_shared: bool,
    /// The client's description of itself, as XML.
    pub owner: String,
    pub expires_ms: u64,
}

/// By expiry.
impl IndexedRow for Lock {
    type Term = u64;

    fn terms(&self) -> impl Iterator<Item = u64> {
        std::iter::once(self.expires_ms)
    }
}

impl Lock {
    /// Whether the lock covers an entry.
    pub fn covers(&self, path: &str) -> bool {
        self.path == path || (self.is_deep && is_within(path, &self.path))
    }

    /// Whether the two locks conflict.
    pub(crate) fn excludes(&self, other: &Self) -> bool {
        !(self.is_shared && other.is_shared) && (self.covers(&other.path) || other.covers(&self.path))
    }
}

/// All locks, readable as a table.
#[derive(Clone, Default)]
pub struct Locks {
    rows: IndexedTable<(AccountName, LockToken), Lock>,
    /// An index by path: removing a file drops its locks, and one step can remove thousands of files.
    by_path: OrderedSet<(AccountName, String, LockToken)>,
}

impl Locks {
    pub(crate) fn insert(&mut self, key: (AccountName, LockToken), lock: Lock) {
        self.remove(&key);
        self.by_path.insert((key.0.clone(), lock.path.clone(), key.1));
        self.rows.insert(key, lock);
    }

    pub(crate) fn remove(&mut self, key: &(AccountName, LockToken)) -> Option<std::sync::Arc<Lock>> {
        let lock = self.rows.remove(key)?;
        self.by_path.remove(&(key.0.clone(), lock.path.clone(), key.1));
        Some(lock)
    }

    /// The locks on a path and on everything below it.
    pub(crate) fn within(&self, account: &AccountName, path: &str) -> Vec<LockToken> {
        if self.rows.is_empty() {
            return Vec::new();
        }
        let rows = self.by_path.range((account.clone(), path.to_owned(), LockToken(0))..);
        let similar = rows.take_while(|(owner, locked, _)| owner == account && locked.starts_with(path));
        similar.filter(|(_, locked, _)| is_within(locked, path)).map(|(.., token)| *token).collect()
    }

    pub(crate) fn are_indexed(&self) -> bool {
        self.by_path == Self::from(Table::clone(&self.rows)).by_path
    }
}

impl From<Table<(AccountName, LockToken), Lock>> for Locks {
    fn from(rows: Table<(AccountName, LockToken), Lock>) -> Self {
        let by_path =
            rows.iter().map(|((account, token), lock)| (account.clone(), lock.path.clone(), *token)).collect();
        Self { rows: rows.into(), by_path }
    }
}

impl Deref for Locks {
    type Target = Table<(AccountName, LockToken), Lock>;

    fn deref(&self) -> &Self::Target {
        &self.rows
    }
}

impl State {
    /// The unexpired locks that affect an account, including those in folders shared with it.
    pub fn locks_of<'a>(&'a self, account: &'a AccountName) -> impl Iterator<Item = (LockToken, Cow<'a, Lock>)> {
        let own =
            self.files.own_locks_of(account, self.header.clock_ms).map(|(token, lock)| (token, Cow::Borrowed(lock)));
        own.chain(shared_locks(self, account).map(|(_, token, lock)| (token, Cow::Owned(lock))))
    }
}

impl Files {
    /// The locks on the account's own files.
    pub(super) fn own_locks_of(
        &self,
        account: &AccountName,
        clock_ms: u64,
    ) -> impl Iterator<Item = (LockToken, &Lock)> {
        let first = (account.clone(), LockToken(0));
        let last = (account.clone(), LockToken(u128::MAX));
        let rows = self.locks.range(first..=last).map(|((_, token), lock)| (*token, lock));
        rows.filter(move |(_, lock)| lock.expires_ms > clock_ms)
    }

    /// Drops the locks at and below a path that was removed or replaced.
    pub(crate) fn drop_locks_within(&mut self, at: &OwnedPath<'_>) {
        for token in self.locks.within(&at.owner, &at.path) {
            self.locks.remove(&(at.owner.clone(), token));
        }
    }
}

pub(super) fn lock_entry(
    state: &mut State,
    account: &AccountName,
    token: LockToken,
    lock: &Lock,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    state.partners.check_open(account)?;
    if !lock.path.is_empty() && state.entry(account, &lock.path).is_none() {
        return Err(NoSuchFolder { folder: lock.path.clone() }.into());
    }
    let at = state.place(account, &lock.path);
    let account = &at.owner;
    let lock = &Lock { path: at.path.into_owned(), ..lock.clone() };
    let excluding = |(other, row): &(LockToken, &Lock)| *other != token && row.excludes(lock);
    if let Some((_, other)) = state.files.own_locks_of(account, state.header.clock_ms).find(excluding) {
        return Err(Locked { path: other.path.clone() }.into());
    }
    check_lock_limits(state, account, token, lock)?;
    state.advance_clock(now_ms);
    state.files.locks.insert((account.clone(), token), lock.clone());
    // A client that locks an empty file is about to write its contents.
    put_off_empty_file(state, account, &lock.path, lock.expires_ms);
    Ok(Outcome::Done)
}

/// The limits do not apply to the renewal of a lock.
fn check_lock_limits(state: &State, account: &AccountName, token: LockToken, lock: &Lock) -> Result<(), Rejection> {
    let former = state
        .files
        .own_locks_of(account, state.header.clock_ms)
        .find(|(other, _)| *other == token)
        .map(|(_, former)| former);
    let Limits { locks, lock_owner_bytes, .. } = state.limits;
    let has_limits = legacy::has_limits(state);
    if state.files.own_locks_of(account, state.header.clock_ms).count() >= locks && !(has_limits && former.is_some()) {
        return Err(TooManyLocks { limit: locks as u64 }.into());
    }
    if has_limits && lock.owner.len() > former.map_or(0, |former| former.owner.len()).max(lock_owner_bytes) {
        return Err(LockOwnerTooLong { limit: lock_owner_bytes as u64 }.into());
    }
    Ok(())
}

pub(super) fn unlock(
    state: &mut State,
    account: &AccountName,
    token: LockToken,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    let has_own = state.files.locks.contains(&(account.clone(), token));
    let shared = || shared_locks(state, account).find(|(_, other, _)| *other == token).map(|(owner, ..)| owner.clone());
    let owner = if has_own { Some(account.clone()) } else { shared() }.ok_or(NoSuchLock)?;
    let lock = state.files.locks.remove(&(owner.clone(), token)).ok_or(NoSuchLock)?;
    state.advance_clock(now_ms);
    put_off_empty_file(state, &owner, &lock.path, state.header.clock_ms);
    Ok(Outcome::Done)
}

/// Delays the route of an empty file until `until_ms`.
fn put_off_empty_file(state: &mut State, account: &AccountName, path: &str, until_ms: u64) {
    let file = state.entry(account, path).and_then(|entry| entry.file()).filter(|file| file.length == 0);
    let event = file.and_then(|file| state.transfers.get(&file.transfer)?.event);
    if let Some(event) = event.filter(|event| is_put_off(state, *event)) {
        state.queue.set_event_state(event, |row| row.state = EventState::Waiting { not_before_ms: until_ms });
    }
}

pub(crate) fn forget_locks(state: &mut State) {
    let clock_ms = state.header.clock_ms;
    let most = if legacy::has_limits(state) { FORGOTTEN_MAX } else { usize::MAX };
    let ended = state.files.locks.rows.by_term().take_while(|(expires_ms, _)| **expires_ms <= clock_ms);
    let mut ended: Vec<_> = ended.map(|(_, key)| key).collect();
    // Every release removes the lowest keys first.
    ended.sort_unstable();
    for key in ended.into_iter().take(most).cloned().collect::<Vec<_>>() {
        state.files.locks.remove(&key);
    }
}

/// Whether `path` is `folder` or is below it.
pub(crate) fn is_within(path: &str, folder: &str) -> bool {
    let rest = path.strip_prefix(folder);
    folder.is_empty() || rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_round_trip() {
        let token = LockToken(0x0123_4567_89ab_cdef_0011_2233_4455_6677);
        assert_eq!(LockToken::parse(&token.to_string()), Some(token));
        for text in ["", SCHEME, "flotilla:x", "DAV:no-lock", &format!("{token}x"), "flotilla:ääääääääääääää"]
        {
            assert_eq!(LockToken::parse(text), None, "{text}");
        }
    }

    #[test]
    fn locks_cover_their_paths_and_exclude_conflicting_locks() {
        let lock = |path: &str, is_deep, is_shared| Lock {
            path: path.to_owned(),
            is_deep,
            is_shared,
            owner: String::new(),
            expires_ms: 1,
        };
        let deep = lock("a", true, false);
        assert!(deep.covers("a") && deep.covers("a/b/c") && !deep.covers("ab") && !deep.covers("b"));
        assert!(!lock("a", false, false).covers("a/b") && lock("", true, false).covers("x"));
        for (one, other, expected) in [
            (lock("a", true, false), lock("a/b", false, false), true),
            (lock("a", false, false), lock("a/b", false, false), false),
            (lock("a/b", false, false), lock("a", true, true), true),
            (lock("a", true, true), lock("a/b", false, true), false),
            (lock("a", true, false), lock("b", true, false), false),
        ] {
            assert_eq!((one.excludes(&other), other.excludes(&one)), (expected, expected), "{one:?} {other:?}");
        }
    }
}
