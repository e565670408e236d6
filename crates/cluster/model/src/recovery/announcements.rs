//! The messages of a restored or recovered cluster to the nodes of its originals. A backup has the list too, so a further recovery inherits it.

use serde::{Deserialize, Serialize};

use super::promotion::{change_of_list, read_list};
use crate::command::Command;
use crate::parameter_names::ANNOUNCEMENTS;
use crate::state::State;

/// Each node sends all of them twice a second.
const ANNOUNCEMENTS_MAX: usize = 10;

/// The message to one original. It is sealed in advance, so that the new cluster may rotate its secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Announcement {
    /// One copy for each secret of the original.
    pub sealed: Vec<String>,
    /// The cluster ports of the original's nodes.
    pub addresses: Vec<String>,
    pub until_ms: u64,
}

/// The announcements that have not ended by `now_ms`, oldest first.
pub fn announcements(state: &State, now_ms: u64) -> Vec<Announcement> {
    let mut all: Vec<Announcement> = read_list(state, ANNOUNCEMENTS);
    all.retain(|one| now_ms < one.until_ms);
    all
}

/// The command that adds an announcement; `None` if the state has it.
pub fn start_of_announcement(state: &State, new: &Announcement, now_ms: u64) -> Option<Command> {
    let mut all = announcements(state, now_ms);
    if all.iter().any(|one| one.sealed == new.sealed) {
        return None;
    }
    all.drain(..(all.len() + 1).saturating_sub(ANNOUNCEMENTS_MAX));
    all.push(new.clone());
    Some(change_of_list(state, ANNOUNCEMENTS, &all, "system", now_ms))
}

/// The command that ends all announcements; `None` if there are none.
pub fn end_of_announcements(state: &State, changed_by: &str, now_ms: u64) -> Option<Command> {
    let has_any = !announcements(state, now_ms).is_empty();
    has_any.then(|| change_of_list::<Announcement>(state, ANNOUNCEMENTS, &[], changed_by, now_ms))
}
