//! Files whose only deliveries are links. If nobody downloads such a file, its `accepted` is corrected.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::watch::{OutcomeWatch, watches_of};
use crate::grants::{Grant, GrantEnd};
use crate::ids::TransferId;
use crate::queue::EventRecord;
use crate::reconciliation::{Addressee, recorded_deliveries};
use crate::routes::passing_steps;
use crate::state::State;
use crate::{GrantId, transfers};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct LinkUse {
    /// Empty once a link has ended after the file's download.
    running: BTreeSet<GrantId>,
    /// All links have ended, and none has given the whole file to its recipient.
    pub(super) is_unused: bool,
}

/// Whether a link can still end without the file's download.
pub(super) fn awaits_download(state: &State, file: TransferId) -> bool {
    let mut links = watches_of(state, file).flat_map(|row| &row.answers.corrections.links.running);
    links.any(|id| state.grants.get(id).is_some_and(|grant| grant.end.is_none() || grant.awaits_renewal()))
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
                if std::mem::take(&mut corrections.links.is_unused) {
                    row.notified.append(&mut corrections.told);
                }
            }
        });
    }
}

pub(crate) fn note_link_end(state: &mut State, id: GrantId, grant: &Grant, end: GrantEnd) {
    let Some(link) = grant.link().filter(|_| end != GrantEnd::Suspended && !state.runs.watches.is_empty()) else {
        return;
    };
    let mut files: BTreeMap<TransferId, bool> = BTreeMap::new();
    for one in link.files() {
        for file in state.transfers_in(one.file.transfer, one.file.blob) {
            *files.entry(file).or_insert(true) &= one.downloads > 0;
        }
    }

    for (file, is_downloaded) in files {
        let has_link = |row: &&OutcomeWatch| row.answers.corrections.links.running.contains(&id);
        for mut row in watches_of(state, file).filter(has_link).cloned().collect::<Vec<_>>() {
            let corrections = &mut row.answers.corrections;
            let links = &mut corrections.links;
            links.running.retain(|other| *other != id && !is_downloaded);
            match end {
                _ if is_downloaded => {}
                GrantEnd::Renewed(next) => links.running.extend([next]),
                _ => links.is_unused = links.running.is_empty(),
            }
            if links.is_unused {
                row.notified.append(&mut corrections.told);
            }
            row.due_ms = 0;
            state.runs.watches.insert(row.key(), row);
        }
    }
}
