//! Lists and exports the late files. This needs no connection to the new cluster.

use std::collections::BTreeSet;
use std::path::PathBuf;

use flotilla_api::from_ms;
use flotilla_consensus::replay;
use flotilla_model::contents::{Holder, references};
use flotilla_model::{BlobId, LateDelivery, OldSiteState, Promotion, Transfer, TransferId, TransferState, files};
use serde::Serialize;

use super::contents::{OldContents, prepare_export};
use super::{OldFolders, PromoteError};
use crate::setup::promote::blocking;

#[derive(Clone, Debug)]
pub struct LateFilesOptions {
    /// The data folders of stopped nodes of the old cluster.
    pub folders: Vec<PathBuf>,
    /// The promoted node's `promotion.json`, for folders whose nodes have received no notice.
    pub promotion_file: Option<PathBuf>,
    pub export_to: Option<PathBuf>,
    /// List all files that the old cluster stores, and not only the late ones.
    pub lists_all: bool,
    /// If not empty, list exactly these files, late or not. Each is named `ACCOUNT/PATH`.
    pub names: Vec<String>,
}

#[derive(Clone, Debug, Serialize)]
pub struct LateFiles {
    /// The folder with the newest log, and the time of its last entry.
    pub folder: PathBuf,
    pub log_time: String,
    /// The time of the last entry that the reserve had; empty without a promotion.
    pub reserve_time: String,
    /// The number of full members of the old cluster whose folders were not read.
    pub unread_nodes: usize,
    pub items: Vec<LateFile>,
}

/// Why the new cluster may lack a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Lateness {
    /// The file arrived after the reserve's last entry.
    Unknown,
    /// The new cluster lists the file, but lacks the contents of some files of this age.
    MaybeUnavailable,
    /// The reserve had the file, but the old cluster has since renamed or processed it.
    Changed,
    /// The file is not late: the reserve had it. It is listed only on request.
    Received,
}

#[derive(Clone, Debug, Serialize)]
pub struct LateFile {
    pub account: String,
    pub path: String,
    pub size_bytes: u64,
    pub sha256: String,
    pub arrived_at: String,
    pub reason: Lateness,
    pub transfer: TransferId,
    /// How far the old cluster has processed the file, if its transfer log has the row.
    pub state: Option<&'static str>,
    /// Whether the file is still in its account. Otherwise it was deleted, replaced or taken by a route.
    pub is_in_account: bool,
    /// Whether the old cluster still has the contents. A file without them cannot be exported.
    pub has_contents: bool,
    /// A quarantined file is not exported.
    pub is_quarantined: bool,
    /// The upload still waits for its final name, so no route has started.
    pub has_temporary_name: bool,
    /// The deliveries by the file's route and by schedules.
    pub deliveries: Vec<LateDelivery>,
    pub exported_to: Option<PathBuf>,
    pub export_failure: Option<String>,
    #[serde(skip)]
    pub(super) contents: BlobId,
}

pub async fn late_files(options: LateFilesOptions) -> Result<LateFiles, PromoteError> {
    blocking(move |_| find(&options)).await
}

fn find(options: &LateFilesOptions) -> Result<LateFiles, PromoteError> {
    let folders = OldFolders::read(&options.folders)?;
    let lists_any = options.lists_all || !options.names.is_empty();
    let promotion = match folders.promotion(options.promotion_file.as_ref()) {
        Err(PromoteError::NoPromotion) if lists_any || !folders.homes.is_empty() => Promotion::before_everything(),
        promotion => promotion?,
    };
    let old = folders.old_site(promotion)?;
    let mut items = listed(&old, options);
    add_other_holders(&old, options, &mut items);
    // The present log of a running node may be unreadable for a moment. All files are listed then.
    if let Some(present) = folders.homes.iter().find_map(|home| replay(&home.raft(), None, &mut |_| {}).ok()) {
        for item in items.iter_mut().filter(|item| present.state.knows_contents(item.contents)) {
            item.reason = Lateness::Received;
        }
        items.retain(|item| lists_any || item.reason != Lateness::Received);
    }
    let is_listed = |name: &String| items.iter().any(|item| *name == format!("{}/{}", item.account, item.path));
    if let Some(name) = options.names.iter().find(|name| !is_listed(name)) {
        return Err(PromoteError::NoSuchFile { name: name.clone() });
    }
    if let Some(target) = &options.export_to {
        let source = OldContents::open(&folders)?;
        prepare_export(target, &[folders.stores.as_slice(), folders.homes.as_slice()].concat())?;
        for item in items.iter_mut().filter(|item| item.has_contents && !item.is_quarantined) {
            match source.export(item, target) {
                Ok(path) => item.exported_to = Some(path),
                Err(error) => item.export_failure = Some(format!("{error:#}")),
            }
        }
    }
    Ok(LateFiles {
        folder: folders.newest.root().to_owned(),
        log_time: format!("{:.0}", from_ms(old.state.clock_ms())),
        reserve_time: match old.promotion.left_ms {
            0 => String::new(),
            left_ms => format!("{:.0}", from_ms(left_ms)),
        },
        unread_nodes: folders.unread_nodes,
        items,
    })
}

/// `is_changed` means that a file which the reserve knew got its name, or was processed, after the reserve's last entry.
fn lateness(promotion: &Promotion, transfer: TransferId, arrived_ms: u64, is_changed: bool) -> Option<Lateness> {
    if transfer > promotion.last_transfer || (promotion.is_forced && arrived_ms > promotion.left_ms) {
        return Some(Lateness::Unknown);
    }
    let is_missing = promotion.missing_since_ms.is_some_and(|since_ms| arrived_ms >= since_ms);
    is_missing.then_some(Lateness::MaybeUnavailable).or(is_changed.then_some(Lateness::Changed))
}

impl LateFilesOptions {
    /// Why a file is listed, if it is.
    fn reason(&self, late: Option<Lateness>, name: std::fmt::Arguments<'_>, has_contents: bool) -> Option<Lateness> {
        if self.names.is_empty() {
            return late.or((self.lists_all && has_contents).then_some(Lateness::Received));
        }
        self.names.contains(&name.to_string()).then_some(late.unwrap_or(Lateness::Received))
    }
}

fn listed(old: &OldSiteState, options: &LateFilesOptions) -> Vec<LateFile> {
    let state = &old.state;
    let promotion = &old.promotion;
    let state_of = |transfer: TransferId| state.transfers.get(&transfer).map(|row| row.standing().state.name());
    let mut items = Vec::new();
    let mut in_accounts = BTreeSet::new();
    for (account, path, file) in state.files.iter() {
        let is_changed = old.has_late_name(account, &path, file)
            || state.transfers.get(&file.transfer).is_some_and(|row| old.has_late_record(row));
        let late = lateness(promotion, file.transfer, file.arrived_ms, is_changed);
        let Some(reason) = options.reason(late, format_args!("{account}/{path}"), true) else { continue };
        in_accounts.insert(file.blob);
        items.push(LateFile {
            account: account.to_string(),
            path: path.to_string(),
            size_bytes: file.length,
            sha256: file.sha256.to_string(),
            arrived_at: format!("{:.0}", from_ms(file.arrived_ms)),
            reason,
            transfer: file.transfer,
            state: state_of(file.transfer),
            is_in_account: true,
            has_contents: true,
            is_quarantined: false,
            has_temporary_name: files::temporary_names(state).contain(path.file_name()),
            deliveries: old.deliveries_of(file.transfer),
            exported_to: None,
            export_failure: None,
            contents: file.blob,
        });
    }
    let has_file = |row: &Transfer| row.state != TransferState::Failed && !row.is_run();
    for row in state.transfers.values().filter(|row| has_file(row) && !in_accounts.contains(&row.blob)) {
        let late = lateness(promotion, row.id, row.stored_ms, old.has_late_record(row));
        let has_contents = state.contents.has_contents(row.blob);
        let Some(reason) = options.reason(late, format_args!("{}/{}", row.account, row.path), has_contents) else {
            continue;
        };
        items.push(LateFile {
            account: row.account.to_string(),
            path: row.path.to_string(),
            size_bytes: row.length,
            sha256: row.sha256.to_string(),
            arrived_at: format!("{:.0}", from_ms(row.stored_ms)),
            reason,
            transfer: row.id,
            state: state_of(row.id),
            is_in_account: false,
            has_contents,
            is_quarantined: state.files.quarantine().contains(&row.blob),
            has_temporary_name: false,
            deliveries: old.deliveries_of(row.id),
            exported_to: None,
            export_failure: None,
            contents: row.blob,
        });
    }
    items
}

/// Adds the files that are neither in a folder nor a logged upload, such as the results that a link or the archive holds.
fn add_other_holders(old: &OldSiteState, options: &LateFilesOptions, items: &mut Vec<LateFile>) {
    let state = &old.state;
    let mut listed: BTreeSet<BlobId> = items.iter().map(|item| item.contents).collect();
    for one in references(state).filter(|one| !matches!(one.holder, Holder::Folder | Holder::As2Message(_))) {
        let Some(((account, path), transfer)) = one.name.as_ref().zip(one.transfer) else { continue };
        let Some((size_bytes, sha256)) = state.contents.clear_digest(one.blob) else { continue };
        let late = old.is_late_reference(&one).then_some(Lateness::Unknown);
        let reason = options.reason(late, format_args!("{account}/{path}"), true);
        let Some(reason) = reason.filter(|_| listed.insert(one.blob)) else { continue };
        let row = state.transfers.get(&transfer);
        let archived_ms = || state.archive.of_transfer(transfer).next().map(|(_, row)| row.at_ms);
        let arrived_ms = row.map(|row| row.stored_ms).or_else(archived_ms).unwrap_or(state.clock_ms());
        items.push(LateFile {
            account: account.to_string(),
            path: path.to_string(),
            size_bytes,
            sha256: sha256.to_string(),
            arrived_at: format!("{:.0}", from_ms(arrived_ms)),
            reason,
            transfer,
            state: row.map(|row| row.standing().state.name()),
            is_in_account: false,
            has_contents: true,
            is_quarantined: state.files.quarantine().contains(&one.blob),
            has_temporary_name: false,
            deliveries: old.deliveries_of(transfer),
            exported_to: None,
            export_failure: None,
            contents: one.blob,
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_that_are_not_late_are_listed_on_request() {
        let late = Some(Lateness::Unknown);
        let received = Some(Lateness::Received);
        for (lists_all, name, lateness, has_contents, expected) in [
            (false, None, None, true, None),
            (false, None, late, false, late),
            (true, None, None, true, received),
            (true, None, None, false, None),
            (false, Some("a/x"), None, true, received),
            (false, Some("a/x"), late, true, late),
            (false, Some("a/y"), late, true, None),
        ] {
            let names = Vec::from_iter(name.map(str::to_owned));
            let options =
                LateFilesOptions { folders: Vec::new(), promotion_file: None, export_to: None, lists_all, names };
            assert_eq!(options.reason(lateness, format_args!("a/x"), has_contents), expected, "{options:?}");
        }
    }

    #[test]
    fn a_file_is_late_if_the_reserve_lacked_its_entry_or_contents_of_its_age() {
        for (is_forced, missing_since_ms, transfer, arrived_ms, expected) in [
            (true, None, 7, 100, None),
            (true, None, 8, 90, Some(Lateness::Unknown)),
            (true, None, 7, 101, Some(Lateness::Unknown)),
            (true, Some(50), 3, 50, Some(Lateness::MaybeUnavailable)),
            (true, Some(50), 3, 49, None),
            (false, None, 7, 101, None),
        ] {
            let promotion = Promotion {
                former_cluster: String::new(),
                cluster: String::new(),
                node: flotilla_model::NodeId(4),
                mesh_address: String::new(),
                is_forced,
                left_ms: 100,
                promoted_ms: 200,
                last_transfer: TransferId(7),
                missing_since_ms,
                last_index: None,
            };
            let found = |is_changed| lateness(&promotion, TransferId(transfer), arrived_ms, is_changed);
            assert_eq!(
                [found(false), found(true)],
                [expected, expected.or(Some(Lateness::Changed))],
                "{transfer} at {arrived_ms}"
            );
        }
    }
}
