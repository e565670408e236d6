//! Reports the link of a `share` step that ends before its files were downloaded. Its run has ended long before, so nothing else would.

use super::link::LinkMaker;
use crate::grants::{self, Grant, GrantEnd};
use crate::{Feature, GrantId, State};

/// The transfers that the mail names for one archive. The reconciliation lists all.
const NUMBERS_MAX: usize = 20;

/// Call this after the link has released its contents.
pub(crate) fn report_unused(state: &mut State, id: GrantId, grant: &Grant, end: GrantEnd) {
    let Some(link) = grant.link().filter(|link| matches!(link.maker, LinkMaker::Run(_))) else { return };
    let mut lines = Vec::new();
    let mut unused = Vec::new();
    for file in link.files().iter().filter(|one| one.downloads == 0).map(|one| &one.file) {
        let is_stored = state.has_live_contents(file.blob);
        let remedy = if is_stored { "" } else { ", which may no longer be stored, except in the archive" };
        let transfers = state.transfers_in(file.transfer, file.blob);
        let numbers: Vec<_> = transfers.iter().take(NUMBERS_MAX).map(ToString::to_string).collect();
        let more = if transfers.len() > NUMBERS_MAX { " and more" } else { "" };
        lines.push(format!("- {}, number {}{more}{remedy}", file.path, numbers.join(", ")));
        unused.extend(transfers);
    }
    if lines.is_empty() || !state.formats().has(Feature::BalancedDays) {
        return;
    }

    state.note_unused_link(unused);
    if end != GrantEnd::Expired {
        return;
    }
    let body = format!(
        "Link {id} has expired, and {} has not downloaded these files of {}:\n\n{}\n\n\
         To make a new link, run 'flotilla transfer resubmit' with a file's number.\n\
         'flotilla link list' has all links of the last 30 days, including those beyond the limit on mails.\n",
        grant.recipient,
        grant.account,
        lines.join("\n")
    );
    grants::mail_operators(state, &[], "A shared file was not downloaded", &body);
}
