//! Finds the blobs that a reserve lacks, and works out up to which moment it has everything. Pure.
//!
//! There may be millions of blobs, so a comparison usually checks only those that have changed, were missing or are damaged, and a slice of
//! the others. The slices find a copy that has vanished from the store. A new reserve lacks too many blobs to remember. It only counts the
//! newer ones, and reads all rows again when half of the remembered ones have arrived.
//!
//! The state does not record when a blob was acknowledged, so a lower bound is used. A blob that the previous confirmed state did not list
//! was acknowledged after that confirmation. Any other blob was acknowledged after its upload began, which is the time in its id.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_clock::now_ms;
use flotilla_model::{BlobId, BlobRecord, BlobTable, State, members};

use crate::passes::{BatchLimit, BlobScan, PassKind, Passes, Pick, ids_after};

const SLICES: PassKind = PassKind { name: "reserve-contents", ..PassKind::ON_DEMAND };
/// Blobs that are only counted are looked at again after at most this many comparisons, even if the remembered ones do not arrive.
const ESTIMATES_MAX: u32 = 100;

/// The low bits of a blob's id are random, and the others are a time in milliseconds.
pub(crate) const RANDOM_BITS: u32 = 80;

/// The blobs of one state that the store lacks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Shortfall {
    pub(super) files: u64,
    pub(super) bytes: u64,
    /// None of the blobs was acknowledged before this moment.
    pub(super) since_ms: Option<u64>,
}

impl Shortfall {
    fn add(&mut self, other: Self) {
        self.files += other.files;
        self.bytes = self.bytes.saturating_add(other.bytes);
        self.since_ms = self.since_ms.into_iter().chain(other.since_ms).min();
    }
}

/// The memory between two comparisons.
pub(super) struct Inventory {
    /// The number of unchanged blobs that each comparison checks.
    slice_blobs: usize,
    /// Further missing blobs are only counted.
    remembered_max: usize,
    confirmed: Option<ConfirmedBlobs>,
    /// The pass of the slices.
    pub(super) scan: BlobScan,
    /// The comparisons since the last one that read all rows.
    estimates: u32,
}

/// The last state that a primary has confirmed.
struct ConfirmedBlobs {
    rows: BlobTable,
    /// When the confirmation was requested.
    contact_ms: u64,
    /// The oldest missing blobs, each with the moment before which it was not acknowledged.
    missing: BTreeMap<BlobId, u64>,
    /// The other missing blobs. Some of them may have arrived since they were counted.
    counted: Shortfall,
    hand_over: Option<u64>,
}

impl Inventory {
    pub(super) fn new(passes: &Passes) -> Self {
        Self { slice_blobs: 8192, remembered_max: 100_000, confirmed: None, scan: passes.resume(SLICES), estimates: 0 }
    }

    /// `contact_ms` is set if `state` includes everything that was acknowledged before that moment. `damaged` lists the store's damaged
    /// copies, and `is_missing` checks one blob in the store.
    pub(super) fn compare(
        &mut self,
        state: &State,
        contact_ms: Option<u64>,
        damaged: BTreeSet<BlobId>,
        mut is_missing: impl FnMut(BlobId, &BlobRecord) -> bool,
    ) -> Shortfall {
        let hand_over = state.members.hand_over().and_then(|row| members::is_closed_for(state, row.reserve));
        let suspects = self.suspects(state, hand_over, damaged);
        let earlier = self.confirmed.as_ref().filter(|_| suspects.is_some()).map(|last| last.counted);
        let mut shortfall = Shortfall::default();
        let mut counted = earlier.unwrap_or_default();
        let mut missing = BTreeMap::new();
        let mut check = |blob: BlobId, row: &BlobRecord| {
            if !is_missing(blob, row) {
                return;
            }
            let since_ms = self.acknowledged_after_ms(state, blob);
            let one = Shortfall { files: 1, bytes: row.length, since_ms: Some(since_ms) };
            if missing.len() < self.remembered_max {
                missing.insert(blob, since_ms);
                shortfall.add(one);
            } else {
                counted.add(one);
            }
        };
        match suspects {
            Some(blobs) => {
                let rows = blobs.into_iter().filter_map(|blob| Some((blob, state.contents.get(&blob)?)));
                rows.for_each(|(blob, row)| check(blob, row));
            }
            None => state.contents.iter().for_each(|(blob, row)| check(*blob, row)),
        }
        if earlier.is_none() {
            self.estimates = 0;
            self.scan.idle(now_ms());
        }
        if let Some(contact_ms) = contact_ms {
            let rows = BlobTable::clone(&state.contents);
            self.confirmed = Some(ConfirmedBlobs { rows, contact_ms, missing, counted, hand_over });
        } else if let Some(confirmed) = &mut self.confirmed {
            // The slice moves on, so its findings must be remembered.
            confirmed.missing = missing;
            confirmed.counted = counted;
        }
        shortfall.add(counted);
        shortfall
    }

    /// The blobs to check; `None` stands for all. A hand-over is never answered on the strength of earlier checks alone.
    fn suspects(
        &mut self,
        state: &State,
        hand_over: Option<u64>,
        mut blobs: BTreeSet<BlobId>,
    ) -> Option<BTreeSet<BlobId>> {
        let confirmed = self.confirmed.as_ref().filter(|last| last.hand_over == hand_over)?;
        if confirmed.counted.files > 0 {
            self.estimates += 1;
            if confirmed.missing.len() <= self.remembered_max / 2 || self.estimates > ESTIMATES_MAX {
                return None;
            }
        } else {
            // The slices are so small that their pass needs little rest.
            self.scan.wake();
            let limit = BatchLimit { blobs: self.slice_blobs, bytes: u64::MAX };
            let rows = |after: Option<BlobId>| state.contents.range(ids_after(after));
            blobs.extend(self.scan.search(now_ms(), limit, rows, |_, _| Pick::Take { bytes: 0 }).unwrap_or_default());
        }
        blobs.extend(confirmed.missing.keys());
        blobs.extend(state.contents.changed_since(&confirmed.rows).into_iter().map(|(blob, _)| *blob));
        Some(blobs)
    }

    fn acknowledged_after_ms(&self, state: &State, blob: BlobId) -> u64 {
        // A conversion to another key gives old contents a new blob.
        let contents = state.contents.contents_of(blob);
        let known_ms = self.confirmed.as_ref().and_then(|last| {
            let is_new = contents == blob && !last.rows.contains(&blob);
            last.missing.get(&blob).copied().or(is_new.then_some(last.contact_ms))
        });
        known_ms.unwrap_or((contents.0 >> RANDOM_BITS) as u64).max(state.cluster().created_ms)
    }
}

#[cfg(test)]
mod tests {
    use flotilla_model::{
        AccountName, AdmitMember, Authority, ChangeReserve, Command, CreateCluster, CreateJoinToken, FilePath,
        FileStored, MemberRole, NodeId, Password, Protocol, PutAccount, PutCondition, Release, ReserveChange, Sha256,
    };

    use super::*;

    fn admit(name: &str, token: Option<Sha256>, role: MemberRole) -> Command {
        let text = || name.to_owned();
        let authority = Authority { fingerprint: text(), certificate_pem: text(), node: None, added_ms: 1 };
        let name = text();
        let mesh_address = text();
        let admin_url = text();
        let transfer_url = text();
        let member =
            AdmitMember { token, name, role, mesh_address, admin_url, transfer_url, authority, zone: None, now_ms: 1 };
        Command::Members(AdmitMember(member))
    }

    fn small_inventory() -> Inventory {
        Inventory { slice_blobs: 2, remembered_max: 3, ..Inventory::new(&Passes::default()) }
    }

    fn cluster() -> State {
        let password = Some(Password::Hash("$argon2id$".to_owned()));
        let mut state = State::default();
        for command in [
            Command::Members(CreateCluster { id: 1, name: "c".to_owned(), parameters: Vec::new(), now_ms: 1 }),
            admit("main", None, MemberRole::Full),
            Command::Partners(PutAccount(PutAccount {
                password,
                ..PutAccount::new(AccountName::parse("a").unwrap(), 1)
            })),
        ] {
            state.apply(&command).unwrap();
        }
        state
    }

    fn upload(state: &mut State, begun_ms: u64) -> BlobId {
        let blob = BlobId(u128::from(begun_ms) << RANDOM_BITS);
        let file = FileStored {
            account: AccountName::parse("a").unwrap(),
            path: FilePath::parse(&begun_ms.to_string()).unwrap(),
            blob,
            length: 10,
            sha256: Sha256([0; 32]),
            holders: vec![NodeId(1)],
            node: NodeId(1),
            protocol: Protocol::Https,
            remote: String::new(),
            condition: PutCondition::Any,
            started_ms: 1,
            now_ms: 1,
        };
        state.apply(&Command::from(file)).unwrap();
        blob
    }

    fn compare(inventory: &mut Inventory, state: &State, contact_ms: u64, lacking: &[BlobId]) -> Option<u64> {
        let damaged = lacking.iter().copied().collect();
        let shortfall = inventory.compare(state, Some(contact_ms), damaged, |blob, _| lacking.contains(&blob));
        assert_eq!((shortfall.files, shortfall.bytes), (lacking.len() as u64, 10 * lacking.len() as u64));
        shortfall.since_ms
    }

    /// Compares without knowing of any damage. Returns the numbers of checked and of missing blobs.
    fn counted(inventory: &mut Inventory, state: &State, contact_ms: Option<u64>, lacking: &[BlobId]) -> (u64, u64) {
        let mut checked = 0;
        let shortfall = inventory.compare(state, contact_ms, BTreeSet::new(), |blob, _| {
            checked += 1;
            lacking.contains(&blob)
        });
        (checked, shortfall.files)
    }

    /// Ten blobs, which the inventory has found in the store.
    fn complete() -> (State, Inventory, Vec<BlobId>) {
        let mut state = cluster();
        let mut inventory = small_inventory();
        let blobs = (100..110).map(|begun_ms| upload(&mut state, begun_ms)).collect();
        assert_eq!(counted(&mut inventory, &state, Some(1000), &[]), (10, 0));
        (state, inventory, blobs)
    }

    #[test]
    fn a_missing_blob_counts_from_the_last_moment_at_which_it_was_not_acknowledged() {
        let mut state = cluster();
        let mut inventory = small_inventory();
        let old = upload(&mut state, 100);
        assert_eq!(compare(&mut inventory, &state, 5000, &[old]), Some(100), "the first comparison has only the id");
        assert_eq!(compare(&mut inventory, &state, 6000, &[]), None);

        let slow = upload(&mut state, 200);
        assert_eq!(compare(&mut inventory, &state, 7000, &[slow]), Some(6000), "a long upload is no old loss");
        assert_eq!(compare(&mut inventory, &state, 8000, &[slow]), Some(6000));
        assert_eq!(compare(&mut inventory, &state, 9000, &[old, slow]), Some(100), "damage reaches back");
    }

    #[test]
    fn a_comparison_checks_only_new_and_missing_blobs_and_a_slice() {
        let (mut state, mut inventory, _) = complete();
        let new = upload(&mut state, 200);
        assert_eq!(counted(&mut inventory, &state, Some(2000), &[new]), (3, 1));
        assert_eq!(counted(&mut inventory, &state, Some(3000), &[new]), (3, 1));
        assert_eq!(counted(&mut inventory, &state, Some(4000), &[]), (3, 0));
        assert_eq!(counted(&mut inventory, &state, Some(5000), &[]), (2, 0));
    }

    #[test]
    fn a_vanished_copy_is_found_by_the_slices_and_stays_missing() {
        for contact_ms in [Some(2000), None] {
            let (state, mut inventory, blobs) = complete();
            let found = [(); 8].map(|()| counted(&mut inventory, &state, contact_ms, &[blobs[4]]).1);
            assert_eq!(found, [0, 0, 1, 1, 1, 1, 1, 1], "{contact_ms:?}");
        }
    }

    #[test]
    fn blobs_that_are_too_many_to_remember_count_as_missing_until_all_are_checked_again() {
        let (mut state, mut inventory, _) = complete();
        let new: Vec<BlobId> = (200..205).map(|begun_ms| upload(&mut state, begun_ms)).collect();
        assert_eq!(counted(&mut inventory, &state, Some(2000), &new), (7, 5));
        assert_eq!(counted(&mut inventory, &state, Some(2500), &new[1..]), (3, 4));
        assert_eq!(counted(&mut inventory, &state, Some(2700), &new[4..]), (2, 2));
        assert_eq!(counted(&mut inventory, &state, Some(3000), &new[4..]), (15, 1));
        assert_eq!(counted(&mut inventory, &state, Some(4000), &new[4..]), (3, 1));
    }

    #[test]
    fn all_blobs_are_checked_once_for_a_hand_over() {
        let (mut state, mut inventory, blobs) = complete();
        let secret_hash = Sha256([1; 32]);
        let created_by = String::new();
        for command in [
            state.use_formats(Release::newest(), "", 1),
            Command::Members(CreateJoinToken { secret_hash, expires_ms: 1000, created_by, now_ms: 1, host: None }),
            admit("reserve", Some(secret_hash), MemberRole::Reserve),
            Command::Members(ChangeReserve { change: ReserveChange::BeginHandOver { reserve: NodeId(2) }, now_ms: 1 }),
        ] {
            state.apply(&command).unwrap();
        }
        assert_eq!(counted(&mut inventory, &state, Some(2000), &[blobs[9]]), (10, 1));
        assert_eq!(counted(&mut inventory, &state, Some(3000), &[]), (3, 0));
    }
}
