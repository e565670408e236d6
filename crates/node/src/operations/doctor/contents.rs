//! Looks for files whose contents are missing from the state or from this node's store.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use flotilla_api::nodes::ContentFacts;
use flotilla_consensus::Consensus;
use flotilla_files::{BlobStore, MissingFiles, is_nowhere};
use flotilla_model::contents::{PassingReferences, is_available};
use flotilla_model::{BlobId, BlobRecord, NodeId, State};
use tokio::sync::Mutex;
use tokio::time::timeout;

/// Shorter than the timeout for a node's response.
const DEADLINE: Duration = Duration::from_secs(15);
/// A result is reused for a minute for each million contents, because `flotilla top` runs the doctor again and again.
const REUSE_PER_BLOB: Duration = Duration::from_micros(60);

/// The last result, and the time until which it is reused. Only one scan runs at a time; other calls wait for it, up to their deadline.
#[derive(Default)]
pub(crate) struct ContentCheck(Arc<Mutex<Option<(Instant, ContentFacts)>>>);

impl ContentCheck {
    pub(super) async fn look_at(&self, node: NodeId, consensus: Consensus, store: BlobStore) -> Result<ContentFacts> {
        let blobs = u32::try_from(consensus.view().state.contents.len()).unwrap_or(u32::MAX);
        self.result_of(move || find(node, &consensus, &store), REUSE_PER_BLOB * blobs, DEADLINE).await
    }

    /// A scan that misses the deadline continues, and a later call gets its result.
    async fn result_of(
        &self,
        scan: impl FnOnce() -> ContentFacts + Send + 'static,
        reuse: Duration,
        deadline: Duration,
    ) -> Result<ContentFacts> {
        let result = async {
            let mut last = Arc::clone(&self.0).lock_owned().await;
            if let Some((_, facts)) = last.as_ref().filter(|(until, _)| Instant::now() < *until) {
                return Ok(facts.clone());
            }
            let scanning = move || {
                let facts = scan();
                *last = Some((Instant::now() + reuse, facts.clone()));
                facts
            };
            anyhow::Ok(tokio::task::spawn_blocking(scanning).await?)
        };
        let late = || format!("the check takes longer than {deadline:?}; run the doctor again for its result");
        timeout(deadline, result).await.with_context(late)?
    }
}

/// Whether the node should have the content on its disk by now.
fn is_held_by(state: &State, blob: BlobId, node: NodeId) -> bool {
    state.contents.get(&blob).is_some_and(|row| row.holders.contains(&node))
        && !state.contents.carried().contains(&blob)
}

fn find(node: NodeId, consensus: &Consensus, store: &BlobStore) -> ContentFacts {
    let state = &consensus.view().state;
    let mut only_copies = BTreeSet::new();
    let mut copies = BTreeSet::new();
    for (blob, row) in state.contents.iter().filter(|(_, row)| row.holders.contains(&node)) {
        let is_lacking = !store.contains(*blob) || store.is_damaged(*blob);
        // Check the latest state too, because a file may have been deleted and swept during the scan.
        if is_lacking && is_held_by(state, *blob, node) && is_held_by(&consensus.view().state, *blob, node) {
            let is_only = row.holders.len() == 1 && !state.contents.objects().contains(blob);
            let group = if is_only { &mut only_copies } else { &mut copies };
            group.insert(*blob);
        }
    }
    let named = |files: MissingFiles| (!files.is_empty()).then(|| files.to_string());
    let files_of = |blobs: BTreeSet<BlobId>| {
        if blobs.is_empty() { None } else { named(MissingFiles::find(state, |blob| blobs.contains(&blob))) }
    };
    // Looking up the contents of ten million files would take longer than the deadline, so the blobs are asked first.
    let is_held = |row: &BlobRecord| row.holders.iter().any(|node| state.members.is_member(*node));
    let is_lost = |blob: BlobId| is_nowhere(state, blob) || state.contents.lacks_object(blob);
    let is_sound = state.contents.iter().all(|(blob, row)| is_held(row) || !is_lost(*blob))
        && PassingReferences::of(state).add_up(state);
    let runs = |node: &NodeId| state.members.get(node).is_some_and(|member| member.is_up());
    let doubtful = state.contents.iter().filter(|(_, row)| is_held(row) && !row.holders.iter().any(runs));
    let stranded =
        doubtful.map(|(blob, _)| *blob).filter(|blob| !is_available(state, state.contents.contents_of(*blob)));
    ContentFacts {
        nowhere: if is_sound { None } else { named(MissingFiles::find(state, is_lost)) },
        only_copy_lost: files_of(only_copies),
        copy_lost: files_of(copies),
        on_stopped_nodes: files_of(stranded.collect()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_late_result_serves_the_next_call_until_it_expires() {
        let lost = || ContentFacts { nowhere: Some("1 file".to_owned()), ..ContentFacts::default() };
        for (reuse, expected) in [(Duration::from_secs(3600), lost()), (Duration::ZERO, ContentFacts::default())] {
            let check = ContentCheck::default();
            let (finish, finished) = std::sync::mpsc::channel::<()>();
            let slow = move || finished.recv().map(|()| lost()).unwrap();
            assert!(check.result_of(slow, reuse, Duration::ZERO).await.is_err());
            finish.send(()).unwrap();
            assert_eq!(check.result_of(ContentFacts::default, reuse, DEADLINE).await.unwrap(), expected);
        }
    }
}
