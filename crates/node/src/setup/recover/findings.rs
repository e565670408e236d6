//! The recovery report: how far the surviving node's log goes, and what will be missing from the new cluster.

use std::collections::BTreeSet;

use flotilla_api::from_ms;
use flotilla_consensus::Replayed;
use flotilla_model::State;
use flotilla_model::contents::{Holder, references};
use flotilla_pki::ClusterSecret;
use serde::Serialize;

use super::contents::{ContentTotals, Inventory, Loss};
use super::entries::{ListedEntry, listed};
use super::folders::OldFolder;
use crate::data_dir::Identity;
use crate::setup::Room;
use crate::setup::restore::{lost_key_warning, unopened, unopened_data_keys};

/// The result of examining a survivor.
#[derive(Clone, Debug, Serialize)]
pub struct Findings {
    pub cluster_name: String,
    /// The id of the original cluster.
    pub cluster_id: String,
    /// The last applied entry, and the cluster time at that entry. Later changes are lost.
    pub log_index: u64,
    pub log_time: String,
    /// Entries that are applied although the survivor did not know whether they were committed.
    pub unconfirmed_entries: Vec<ListedEntry>,
    pub left_out_entries: Vec<ListedEntry>,
    pub accounts: u64,
    pub files: u64,
    /// Unfinished events. Their data is in the log, so none of it is missing.
    pub events: u64,
    pub unfinished_uploads: u64,
    pub contents: ContentTotals,
    /// The complete list of missing files, by account and path.
    pub missing: Vec<MissingFile>,
    pub room: Room,
    pub warnings: Vec<String>,
}

/// An entry in the state whose contents will be missing from the new node.
#[derive(Clone, Debug, Serialize)]
pub struct MissingFile {
    pub account: String,
    pub path: String,
    /// `file`, `unfinished-upload`, `quarantine`, `archive`, `link`, `as2-message`, `event` (a route still needs a file that was moved or deleted), or
    /// `history` (a segment, which has no account).
    pub kind: &'static str,
    pub reason: Loss,
    pub size_bytes: u64,
    /// The id of the blob that stores the contents, which is also the name of their object in an object store.
    pub content: String,
}

impl Findings {
    pub(super) fn of(
        survivor: &OldFolder,
        replayed: &Replayed,
        inventory: &Inventory,
        secrets: &[ClusterSecret],
        room: Room,
    ) -> Self {
        let state = &replayed.state;
        let damage = replayed.damage.iter().cloned();
        let values =
            unopened(state, secrets).into_iter().map(|value| format!("{value} cannot be decrypted: set it again"));
        let unopened = unopened_data_keys(state, secrets).into_iter().map(lost_key_warning).chain(values);
        let mut findings = Self {
            cluster_name: state.cluster().name.clone(),
            cluster_id: format!("{:032x}", state.cluster().id),
            log_index: replayed.index,
            log_time: from_ms(state.clock_ms()).to_string(),
            unconfirmed_entries: listed(replayed, replayed.unconfirmed.clone()),
            left_out_entries: listed(replayed, replayed.left_out.clone()),
            accounts: state.partners.accounts().len() as u64,
            files: state.files.len() as u64,
            events: state.queue.events().len() as u64,
            unfinished_uploads: state.uploads.values().filter(|upload| upload.transfer.is_none()).count() as u64,
            contents: ContentTotals::default(),
            missing: Vec::new(),
            room,
            warnings: doubt_about(survivor, state)
                .map(str::to_owned)
                .into_iter()
                .chain(damage)
                .chain(unopened)
                .collect(),
        };
        findings.note_contents(state, inventory);
        findings
    }

    pub(super) fn note_contents(&mut self, state: &State, inventory: &Inventory) {
        self.contents = inventory.totals(state);
        self.missing = missing_files(state, inventory);
    }
}

/// Returns a reason to prefer another node's folder, if there is one.
fn doubt_about(survivor: &OldFolder, state: &State) -> Option<&'static str> {
    let dir = &survivor.dir;
    let Ok(Some(identity)) = dir.read_json::<Identity>(&dir.identity_file()) else {
        return Some("identity.json cannot be read, so it is not known which node owned this folder");
    };
    match state.members.get(&identity.node).filter(|_| !dir.removed_file().exists()) {
        None => {
            Some("this node was not in the cluster at the end of its log: the cluster may have continued without it")
        }
        Some(member) if member.is_reserve() => {
            Some("this node was a reserve, which may lack the last files: 'flotilla reserve promote' is meant for it")
        }
        Some(member) if member.is_witness() => {
            Some("this node was a witness, which stores no files: add the folders of other nodes with --files-from")
        }
        Some(member) if !member.is_up() => {
            Some("this node was marked as down at the end of its log: the cluster may have continued without it")
        }
        Some(_) => None,
    }
}

pub(in crate::setup) fn missing_files(state: &State, inventory: &Inventory) -> Vec<MissingFile> {
    let is_lost = |blob| inventory.loss(state.contents.blob_of(blob)).is_some();
    let mut lost: Vec<_> = references(state).filter(|one| is_lost(one.blob) && !one.is_staged(state)).collect();
    // The holders of one file share a row, which names an event only if nothing else has the file.
    lost.sort_by_key(|one| matches!(one.holder, Holder::Event(_) | Holder::WorkArea(_)));
    let mut missing = Vec::new();
    let mut named = BTreeSet::new();
    let mut uploads = BTreeSet::new();
    for one in lost {
        let blob = state.contents.blob_of(one.blob);
        let Some(reason) = inventory.loss(blob) else { continue };
        let mut size_bytes = one.length;
        if let (Holder::Upload(id), Some((account, _))) = (one.holder, &one.name) {
            if !uploads.insert((account.clone(), id)) {
                continue;
            }
            size_bytes = state.uploads.get(&(account.clone(), id)).map_or(0, |upload| upload.parts_bytes());
        }
        let (account, path) = match (&one.name, state.history.segment(one.blob)) {
            (Some((account, path)), _) => (account.to_string(), path.to_string()),
            (None, Some(row)) => {
                let period = format!("from {:.0} to {:.0}", from_ms(row.oldest_ms), from_ms(row.newest_ms));
                let records = format!("{} records ({})", row.records, row.stream.name());
                (String::new(), format!("segment {}: {records} {period}", row.contents))
            }
            (None, None) => (String::new(), one.to_string()),
        };
        if named.insert((account.clone(), path.clone(), blob)) {
            let kind = one.holder.kind();
            missing.push(MissingFile { account, path, kind, reason, size_bytes, content: blob.to_string() });
        }
    }
    missing.sort_by(|left, right| (&left.account, &left.path).cmp(&(&right.account, &right.path)));
    missing
}
