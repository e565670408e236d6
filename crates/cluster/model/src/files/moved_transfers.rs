//! Lets the transfers of waiting files follow a folder that is too large for one command. No route starts here.

use serde::{Deserialize, Serialize};

use super::arrival::WayIn;
use super::arrivals::Arrival;
use super::entries::arrive_renamed;
use super::folder::Walk;
use super::routing::{Routing, plan_new_name};
use crate::backlog::Job;
use crate::names::{AccountName, FilePath};
use crate::state::State;
use crate::transfers::{self, NameBound};

/// A new path changes the transfer, the file and the feed.
const ITEMS_PER_FILE: usize = 8;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct MovedFolder {
    pub(super) account: AccountName,
    pub(super) path: FilePath,
    /// The last entry that has been visited.
    pub(super) after: Option<String>,
}

/// Returns the remainder of the job. A folder that has moved again has another job.
pub(crate) fn follow_folder(state: &mut State, mut job: MovedFolder, items: &mut usize) -> Option<Job> {
    let mut waiting: Vec<FilePath> = Vec::new();
    let mut walk = Walk::after(state.folder(&job.account, job.path.as_str())?, job.after.as_deref());
    while *items > 0 {
        let Some(entry) = walk.next() else { break };
        *items -= 1;
        if entry.file().and_then(|file| state.transfer(file.transfer)).is_some_and(|row| row.mark().is_some()) {
            waiting.extend(FilePath::parse(&format!("{}/{}", job.path, walk.path())).ok());
            *items = items.saturating_sub(ITEMS_PER_FILE);
        }
    }
    job.after = (*items == 0).then(|| walk.path().to_owned());
    drop(walk);

    for path in &waiting {
        follow_file(state, &job.account, path);
    }
    job.after.is_some().then_some(Job::FollowFolder(job))
}

fn follow_file(state: &mut State, account: &AccountName, to: &FilePath) {
    let Some(file) = state.file(account, to).cloned() else { return };
    let Some(row) = state.transfer(file.transfer).filter(|row| row.path != *to) else { return };
    let now_ms = state.clock_ms();
    match plan_new_name(state, WayIn::Rename, account, &row.path, to, &file, now_ms) {
        Ok(routing @ Routing::FinalName { .. }) if routing.route().is_none() => {
            let owner = state.owner_of(account, to.as_str());
            state.contents.refer_to(file.blob);
            arrive_renamed(state, Arrival::new(WayIn::Rename, account, to, file, now_ms), &owner, routing);
        }
        _ => transfers::note_name(state, file.transfer, account, to, NameBound::OF_PARTNERS),
    }
}
