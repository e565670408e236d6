//! Works out, from the blobs that a reserve lacks, up to which moment it has everything. Pure.
//!
//! The state does not record when a blob was acknowledged, so a lower bound is used. A blob that the previous confirmed state did not list
//! was acknowledged after that confirmation. Any other blob was acknowledged after its upload began, which is the time in its id.

use std::collections::BTreeMap;

use flotilla_model::{BlobId, BlobRecord, State, Table};

/// The low bits of a blob's id are random, and the others are a time in milliseconds.
pub(super) const RANDOM_BITS: u32 = 80;

/// The blobs of one state that the store lacks.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Shortfall {
    pub(super) files: u64,
    pub(super) bytes: u64,
    /// None of the blobs was acknowledged before this moment.
    pub(super) since_ms: Option<u64>,
    /// The bounds that are better than the time in the id.
    first_seen: BTreeMap<BlobId, u64>,
}

/// The memory between two comparisons.
#[derive(Default)]
pub(super) struct Inventory {
    /// The blobs of the last confirmed state, and when its confirmation was requested.
    confirmed: Option<(Table<BlobId, BlobRecord>, u64)>,
    first_seen: BTreeMap<BlobId, u64>,
    is_complete: bool,
}

impl Inventory {
    /// Whether the store had all of these blobs at the last confirmation.
    pub(super) fn had_all_of(&self, state: &State) -> bool {
        self.is_complete && self.confirmed.as_ref().is_some_and(|(blobs, _)| blobs.digest() == state.blobs.digest())
    }

    /// Adds a blob of `state` that the store lacks.
    pub(super) fn count(&self, shortfall: &mut Shortfall, state: &State, blob: BlobId, length: u64) {
        // A conversion to another key gives old contents a new blob.
        let contents = state.blobs.contents_of(blob);
        let is_new = |(blobs, _): &&(Table<BlobId, BlobRecord>, u64)| contents == blob && !blobs.contains(&blob);
        let seen_ms = self.first_seen.get(&blob).copied();
        let seen_ms = seen_ms.or(self.confirmed.as_ref().filter(is_new).map(|(_, contact_ms)| *contact_ms));
        shortfall.first_seen.extend(seen_ms.map(|seen_ms| (blob, seen_ms)));
        let since_ms = seen_ms.unwrap_or((contents.0 >> RANDOM_BITS) as u64).max(state.cluster().created_ms);
        shortfall.since_ms = Some(shortfall.since_ms.map_or(since_ms, |earliest| earliest.min(since_ms)));
        shortfall.files += 1;
        shortfall.bytes = shortfall.bytes.saturating_add(length);
    }

    /// Records that `state` included everything that was acknowledged before `contact_ms`.
    pub(super) fn confirm(&mut self, state: &State, contact_ms: u64, shortfall: Shortfall) {
        self.confirmed = Some((Table::clone(&state.blobs), contact_ms));
        (self.is_complete, self.first_seen) = (shortfall.files == 0, shortfall.first_seen);
    }
}

#[cfg(test)]
mod tests {
    use flotilla_model::{
        AccountName, AdmitMember, Authority, Command, FilePath, FileStored, MemberRole, NodeId, Password, Protocol,
        PutAccount, PutCondition, Sha256,
    };

    use super::*;

    fn cluster() -> State {
        let text = || "n".to_owned();
        let authority = Authority { fingerprint: text(), certificate_pem: text(), node: None, added_ms: 1 };
        let (name, mesh_address, admin_url, transfer_url) = (text(), text(), text(), text());
        let (token, role) = (None, MemberRole::Full);
        let member = AdmitMember { token, name, role, mesh_address, admin_url, transfer_url, authority, now_ms: 1 };
        let password = Some(Password::Hash("$argon2id$".to_owned()));
        let mut state = State::default();
        for command in [
            Command::CreateCluster { id: 1, name: text(), parameters: Vec::new(), now_ms: 1 },
            Command::AdmitMember(member),
            Command::PutAccount(PutAccount { password, ..PutAccount::new(AccountName::parse("a").unwrap(), 1) }),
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
        state.apply(&Command::FileStored(file)).unwrap();
        blob
    }

    fn compare(inventory: &mut Inventory, state: &State, contact_ms: u64, lacking: &[BlobId]) -> Option<u64> {
        let mut shortfall = Shortfall::default();
        lacking.iter().for_each(|blob| inventory.count(&mut shortfall, state, *blob, 10));
        assert_eq!(shortfall.bytes, 10 * lacking.len() as u64);
        let since_ms = shortfall.since_ms;
        inventory.confirm(state, contact_ms, shortfall);
        since_ms
    }

    #[test]
    fn a_missing_blob_counts_from_the_last_moment_at_which_it_was_not_acknowledged() {
        let (mut state, mut inventory) = (cluster(), Inventory::default());
        let old = upload(&mut state, 100);
        assert_eq!(compare(&mut inventory, &state, 5000, &[old]), Some(100), "the first comparison has only the id");
        assert_eq!(compare(&mut inventory, &state, 6000, &[]), None);
        assert!(inventory.had_all_of(&state));

        let slow = upload(&mut state, 200);
        assert!(!inventory.had_all_of(&state));
        assert_eq!(compare(&mut inventory, &state, 7000, &[slow]), Some(6000), "a long upload is no old loss");
        assert_eq!(compare(&mut inventory, &state, 8000, &[slow]), Some(6000));
        assert_eq!(compare(&mut inventory, &state, 9000, &[old, slow]), Some(100), "damage reaches back");
        assert!(!inventory.had_all_of(&state));
    }
}
