//! Remembers when accounts gave up their names and variables, so that a waiting file does not reach the next account that has them.
//!
//! The age of the receiver alone cannot decide this: a new partner may get its account after its first file, and an old account may get the
//! number of a partner that has left.

use serde::{Deserialize, Serialize};

use super::Partners;
use super::account::Account;
use crate::correction::Correction;
use crate::formats::Feature;
use crate::legacy;
use crate::names::AccountName;
use crate::state::State;
use crate::table::row_digest;

/// The last time at which a name or a variable lost an account of a group, or of the cluster, or passed to an existing one.
/// The row holds no name, so nothing has to be erased.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Vacancy {
    at_ms: u64,
    /// The [identity](Account::identity) of the account against which only `earlier_ms` counts: the one that also had the key, or
    /// else the one that gave it up.
    exempt: u64,
    /// The last such time that also counts against the exempt account.
    earlier_ms: Option<u64>,
}

impl Vacancy {
    /// The last time at which the account may have succeeded another one.
    fn time_against(&self, identity: u64) -> Option<u64> {
        if identity == self.exempt { self.earlier_ms } else { Some(self.at_ms) }
    }

    pub(super) fn redate(&mut self, by: Correction) {
        by.redate(&mut self.at_ms);
        if let Some(earlier_ms) = &mut self.earlier_ms {
            by.redate(earlier_ms);
        }
    }
}

impl Account {
    /// Differs from that of every other account, also of earlier ones with this name.
    fn identity(&self) -> u64 {
        row_digest(&self.name.as_str(), &self.incarnation())
    }
}

impl Partners {
    /// Whether an account with this name, in any case, has been removed since the upgrade to release 0.10.
    pub fn has_removed_account(&self, name: &AccountName) -> bool {
        self.vacancies.contains(&super::receivers::name_hash(None, &super::account::folded(name)))
    }

    /// The first time that is later than all vacancies.
    pub(crate) fn after_vacancies_ms(&self) -> u64 {
        self.vacancies.values().map(|row| row.at_ms.saturating_add(1)).max().unwrap_or(0)
    }

    /// A key changes hands with the commit of a draft. A file that has arrived since `drafted_ms` may still be meant for its former account.
    pub(super) fn postdate_vacancies(&mut self, former: &Self, drafted_ms: u64, now_ms: u64) {
        let vacancies = self.vacancies.clone();
        for (hash, row) in vacancies.iter() {
            let is_new = |account: &Account| !former.accounts.contains(&account.name);
            if row.at_ms >= drafted_ms || self.accounts.with_receiver_hash(*hash).any(is_new) {
                let earlier_ms = row.earlier_ms.map(|at_ms| if at_ms >= drafted_ms { now_ms } else { at_ms });
                self.vacancies.insert(*hash, Vacancy { at_ms: now_ms, exempt: row.exempt, earlier_ms });
            }
        }
    }

    /// Whether the key with this hash has changed hands since `since_ms`, and does not find `account` here.
    pub(super) fn has_taken_from(&self, hash: u64, account: &Account, since_ms: u64) -> bool {
        self.vacancies.get(&hash).is_some_and(|row| row.at_ms >= since_ms)
            && self.accounts.with_receiver_hash(hash).all(|row| row.identity() != account.identity())
    }

    /// Whether the key with this hash may have passed from another account to `receiver` since `since_ms`.
    pub(super) fn was_taken_over(&self, hash: u64, receiver: &Account, since_ms: u64) -> bool {
        let Some(row) = self.vacancies.get(&hash) else { return false };
        // For a newer account, the time of the vacancy does not matter: a closing statement can arrive after its customer has left.
        receiver.created_ms > since_ms
            || receiver.was_redated_to(since_ms)
            || row.time_against(receiver.identity()).is_some_and(|at_ms| at_ms >= since_ms)
    }
}

/// Records the time at which an existing account gets a key that another account has or had. For a new account, its creation is that time.
fn note_successor(state: &mut State, hash: u64, successor: u64) {
    let row = state.partners.vacancies.get(&hash);
    let holders: Vec<u64> = state.partners.accounts.with_receiver_hash(hash).take(2).map(Account::identity).collect();
    let exempt = match (holders.as_slice(), row) {
        ([holder], _) => *holder,
        ([], Some(row)) if row.exempt != successor => row.exempt,
        // The key is new, returns to its last account, or is already ambiguous.
        _ => return,
    };
    let earlier_ms = row.and_then(|row| row.time_against(exempt));
    let at_ms = state.header.clock_ms;
    state.partners.vacancies.insert(hash, Vacancy { at_ms, exempt, earlier_ms });
}

/// Call this before the account changes. `next` is `None` for a removal.
pub(super) fn note_vacancies(state: &mut State, name: &AccountName, next: Option<&Account>) {
    let Some(former) = state.partners.accounts.get(name) else { return };
    let kept = next.map(Account::receiver_hashes).unwrap_or_default();
    let held = former.receiver_hashes();
    let identity = former.identity();
    if legacy::has_gate(state) {
        for hash in kept.difference(&held) {
            note_successor(state, *hash, identity);
        }
    }
    let lost: Vec<u64> = held.difference(&kept).copied().collect();
    if lost.is_empty() || !legacy::records_vacancies(state) {
        return;
    }
    let at_ms = state.header.clock_ms;
    for hash in lost {
        let others = state.partners.accounts.with_receiver_hash(hash).filter(|row| row.name != *name);
        let others: Vec<u64> = others.take(2).map(Account::identity).collect();
        let exempt = match others.as_slice() {
            [] => identity,
            [heir] => *heir,
            // The key stays ambiguous, so it finds no account.
            _ => continue,
        };
        let earlier_ms = if exempt != identity && state.formats().has(Feature::SafeRecovery) {
            // Two accounts had the key, so a waiting file may be meant for either.
            Some(at_ms)
        } else {
            state.partners.vacancies.get(&hash).and_then(|row| row.time_against(exempt))
        };
        state.partners.vacancies.insert(hash, Vacancy { at_ms, exempt, earlier_ms });
    }
}
