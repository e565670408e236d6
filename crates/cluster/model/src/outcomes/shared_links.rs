//! Files whose only deliveries are links. If nobody downloads such a file, its `accepted` is corrected.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::watch::{OutcomeWatch, watches_of};
use crate::grants::{Grant, GrantEnd};
use crate::ids::TransferId;
use crate::links::{Link, LinkMaker};
use crate::queue::EventRecord;
use crate::reconciliation::{Addressee, recorded_deliveries};
use crate::routes::passing_steps;
use crate::state::State;
use crate::tracking::Activity;
use crate::{GrantId, transfers};

/// Nodes record their downloads in batches.
const RECORDING_MS: u64 = 10_000;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct LinkUse {
    /// Empty once a link has ended after the file's download.
    running: BTreeSet<GrantId>,
    /// The time at which the last link has ended without a download, until that counts.
    pub(super) ended_ms: Option<u64>,
    /// All links have ended, and none has given the whole file to its recipient.
    pub(super) is_unused: bool,
}

/// Whether a link can still end without the file's download.
pub(super) fn awaits_download(state: &State, file: TransferId) -> bool {
    let is_running =
        |id: &GrantId| state.grants.get(id).is_some_and(|grant| grant.end.is_none() || grant.awaits_renewal());
    let mut uses = watches_of(state, file).map(|row| &row.answers.corrections.links);
    uses.any(|links| links.ended_ms.is_some() || links.running.iter().any(is_running))
}

/// Lets the end of the links count, once their downloads must be on record.
pub(super) fn follow_links(state: &State, row: &mut OutcomeWatch) {
    let corrections = &mut row.answers.corrections;
    if corrections.links.ended_ms.take_if(|at_ms| at_ms.abs_diff(state.clock_ms()) >= RECORDING_MS).is_some() {
        corrections.links.is_unused = true;
        row.notified.append(&mut corrections.told);
    }
}

/// Call this when a `share` step has made its links.
pub(crate) fn note_links(state: &mut State, event: &EventRecord, links: &[GrantId]) {
    if state.runs.watches.is_empty() || passing_steps(&event.route.steps).any(|step| step.kind() != "share") {
        return;
    }
    for file in transfers::carried_by_all(state, event.id, &state.runs.work_files(event)) {
        let copies = state.transfer(file).map(recorded_deliveries).unwrap_or_default();
        if copies.iter().any(|copy| copy.destination != Addressee::Links) {
            continue;
        }
        super::facts::change(state, &event.account, file, |_, row| {
            // An account that has got the file from another one can download it without the link.
            let is_own_upload =
                row.account == event.account && !row.is_of_receiver && row.succession.senders.is_empty();
            if is_own_upload && (!row.is_accepted() || !row.answers.corrections.links.running.is_empty()) {
                let corrections = &mut row.answers.corrections;
                corrections.links.running.extend(links);
                corrections.links.ended_ms = None;
                if std::mem::take(&mut corrections.links.is_unused) {
                    row.notified.append(&mut corrections.told);
                }
            }
        });
    }
}

/// The transfers in the link, each with whether its recipient has downloaded all of it.
fn downloads_of(state: &State, link: &Link) -> BTreeMap<TransferId, bool> {
    let mut files = BTreeMap::new();
    for one in link.files() {
        for file in state.transfers_in(one.file.transfer, one.file.blob) {
            *files.entry(file).or_insert(true) &= one.downloads > 0;
        }
    }
    files
}

/// A download is recorded when it ends, which may be after its link.
pub(crate) fn note_link_download(state: &mut State, download: &Activity) {
    let Some(through) = download.fetched.and(download.link_download()) else { return };
    let link = state.grants.get(&through.grant).filter(|grant| grant.end.is_some()).and_then(Grant::link);
    let Some(link) = link.filter(|link| matches!(link.maker, LinkMaker::Run(_))) else { return };
    let Some(one) = link.files().get(through.position).filter(|one| one.downloads == 1) else { return };

    let downloads = downloads_of(state, link);
    for file in state.transfers_in(one.file.transfer, one.file.blob).into_iter().filter(|file| downloads[file]) {
        state.note_used_link(file);
        super::facts::change(state, &download.account, file, |_, row| {
            if std::mem::take(&mut row.answers.corrections.links).is_unused {
                row.notified.append(&mut row.answers.corrections.told);
            }
        });
    }
}

pub(crate) fn note_link_end(state: &mut State, id: GrantId, grant: &Grant, end: GrantEnd) {
    let Some(link) = grant.link().filter(|_| end != GrantEnd::Suspended && !state.runs.watches.is_empty()) else {
        return;
    };
    for (file, is_downloaded) in downloads_of(state, link) {
        let has_link = |row: &&OutcomeWatch| row.answers.corrections.links.running.contains(&id);
        for mut row in watches_of(state, file).filter(has_link).cloned().collect::<Vec<_>>() {
            let links = &mut row.answers.corrections.links;
            links.running.retain(|other| *other != id && !is_downloaded);
            match end {
                _ if is_downloaded => {}
                GrantEnd::Renewed(next) => links.running.extend([next]),
                _ => links.ended_ms = links.running.is_empty().then_some(state.clock_ms()),
            }
            row.due_ms = 0;
            state.runs.watches.insert(row.key(), row);
        }
    }
}
