//! Counts the downloads through a link. A download that was resumed, or fetched in ranges, is complete once every byte has been sent.

use std::ops::Range;

use super::link::{LinkMaker, LinkSubject, LinkedFile};
use crate::formats::Feature;
use crate::protocol::Protocol;
use crate::state::State;
use crate::tracking::sent_ranges::take_touching;
use crate::tracking::{Activity, ActivityKind, LinkDownload};

/// The separate ranges that a file remembers. A further one is not counted.
const RANGES_MAX: usize = 16;

impl Activity {
    pub fn link_download(&self) -> Option<LinkDownload> {
        let is_of_link = self.protocol == Protocol::Link && self.kind == ActivityKind::Download;
        self.file.as_ref().filter(|_| is_of_link)?.link
    }

    /// Whether the row is hidden from the partner: its recipient, and the name of a step's result, are our own matters.
    pub fn is_through_staff_link(&self) -> bool {
        self.link_download().is_some_and(|download| download.is_made_by_staff)
    }
}

impl LinkedFile {
    /// Returns whether these bytes complete a download.
    fn note_sent(&mut self, bytes: Range<u64>) -> bool {
        let Range { start, end } = take_touching(&mut self.sent, bytes);
        let is_complete = start == 0 && end >= self.file.length;
        if is_complete {
            self.downloads = self.downloads.saturating_add(1);
        } else if start < end && self.sent.len() < RANGES_MAX {
            self.sent.push((start, end));
            self.sent.sort_unstable();
        }
        is_complete
    }
}

/// Marks the row as a complete download if it brings the last missing bytes of its file.
pub(crate) fn note_download(state: &mut State, row: &mut Activity) {
    let Some(LinkDownload { grant, position, .. }) = row.link_download() else { return };
    let mut completed = None;
    state.grants.update(grant, |grant| {
        if let Some(LinkSubject::Files(files)) = grant.link_subject_mut()
            && let Some(one) = files.get_mut(position)
            && one.note_sent(row.sent_range())
        {
            completed = Some(one.file.blob);
        }
    });
    row.fetched = row.fetched.or(completed);
}

/// Whether an administrator has given the file to somebody who is not a contact of the account.
pub(crate) fn is_by_third_party(state: &State, row: &Activity) -> bool {
    let Some(grant) = row.link_download().and_then(|download| state.grants.get(&download.grant)) else { return false };
    let is_given_by_hand =
        grant.link().is_some_and(|link| matches!(link.maker, LinkMaker::Administrator { .. } | LinkMaker::Host));
    is_given_by_hand
        && !crate::grants::is_contact(state, &row.account, &grant.recipient)
        && state.formats().has(Feature::BalancedDays)
}
