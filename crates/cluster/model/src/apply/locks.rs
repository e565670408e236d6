//! File and folder locks.

use crate::event::EventState;
use crate::limits::Limits;
use crate::lock::{Lock, LockToken};
use crate::names::AccountName;
use crate::outcome::{Outcome, Rejection};
use crate::shared_folder::OwnedPath;
use crate::state::State;

/// The maximum number of expired locks that one tick removes.
const FORGOTTEN_MAX: usize = 4096;

impl State {
    pub(super) fn lock_entry(
        &mut self,
        account: &AccountName,
        token: LockToken,
        lock: &Lock,
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        self.check_open(account)?;
        if !lock.path.is_empty() && self.entry(account, &lock.path).is_none() {
            return Err(Rejection::NoSuchFolder { folder: lock.path.clone() });
        }
        let at = self.place(account, &lock.path);
        let (account, lock) = (&at.owner, &Lock { path: at.path.into_owned(), ..lock.clone() });
        let excluding = |(other, row): &(LockToken, &Lock)| *other != token && row.excludes(lock);
        if let Some((_, other)) = self.own_locks_of(account).find(excluding) {
            return Err(Rejection::Locked { path: other.path.clone() });
        }
        self.check_lock_limits(account, token, lock)?;
        self.advance_clock(now_ms);
        self.locks.insert((account.clone(), token), lock.clone());
        // A client that locks an empty file is about to write its contents.
        self.put_off_empty_file(account, &lock.path, lock.expires_ms);
        Ok(Outcome::Done)
    }

    /// The limits do not apply to the renewal of a lock.
    fn check_lock_limits(&self, account: &AccountName, token: LockToken, lock: &Lock) -> Result<(), Rejection> {
        let former = self.own_locks_of(account).find(|(other, _)| *other == token).map(|(_, former)| former);
        let Limits { locks, lock_owner_bytes, .. } = self.limits;
        let has_limits = self.has_limits();
        if self.own_locks_of(account).count() >= locks && !(has_limits && former.is_some()) {
            return Err(Rejection::TooManyLocks { limit: locks as u64 });
        }
        if has_limits && lock.owner.len() > former.map_or(0, |former| former.owner.len()).max(lock_owner_bytes) {
            return Err(Rejection::LockOwnerTooLong { limit: lock_owner_bytes as u64 });
        }
        Ok(())
    }

    pub(super) fn unlock(
        &mut self,
        account: &AccountName,
        token: LockToken,
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        let has_own = self.locks.contains(&(account.clone(), token));
        let shared =
            || self.shared_locks(account).find(|(_, other, _)| *other == token).map(|(owner, ..)| owner.clone());
        let owner = if has_own { Some(account.clone()) } else { shared() }.ok_or(Rejection::NoSuchLock)?;
        let lock = self.locks.remove(&(owner.clone(), token)).ok_or(Rejection::NoSuchLock)?;
        self.advance_clock(now_ms);
        self.put_off_empty_file(&owner, &lock.path, self.header.clock_ms);
        Ok(Outcome::Done)
    }

    /// Delays the route of an empty file until `until_ms`.
    fn put_off_empty_file(&mut self, account: &AccountName, path: &str, until_ms: u64) {
        let file = self.entry(account, path).and_then(|entry| entry.file()).filter(|file| file.length == 0);
        let event = file.and_then(|file| self.transfers.get(&file.transfer)?.event);
        if let Some(event) = event.filter(|event| self.is_put_off(*event)) {
            self.set_event_state(event, |row| row.state = EventState::Waiting { not_before_ms: until_ms });
        }
    }

    /// Drops the locks at and below a path that was removed or replaced.
    pub(super) fn drop_locks_within(&mut self, at: &OwnedPath<'_>) {
        for token in self.locks.within(&at.owner, &at.path) {
            self.locks.remove(&(at.owner.clone(), token));
        }
    }

    pub(super) fn forget_locks(&mut self) {
        let clock_ms = self.header.clock_ms;
        let most = if self.has_limits() { FORGOTTEN_MAX } else { usize::MAX };
        let ended = self.locks.iter().filter(|(_, lock)| lock.expires_ms <= clock_ms).take(most);
        let ended: Vec<_> = ended.map(|(key, _)| key.clone()).collect();
        for key in ended {
            self.locks.remove(&key);
        }
    }
}
