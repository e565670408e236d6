//! The primary deletes the objects of deleted contents, and reports when those that an erasure covers are gone.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_clock::now_ms;
use flotilla_model::{
    BlobId, ChangeErasure, Command, ErasureChange, Integration, IntegrationName, NodeId, State, StoredObject,
};

use super::moving::FAILURE_PAUSE;
use super::requests::BATCH_BLOBS;
use super::rules::{ObjectTask, store_rules};
use crate::automation::{Automation, LOOK_EVERY};
use crate::passes::{BatchLimit, BlobScan, PassKind, Pick};

const DELETIONS: PassKind = PassKind { name: "object-deletions", ..PassKind::ON_DEMAND };
const BATCH: BatchLimit = BatchLimit { blobs: BATCH_BLOBS, bytes: u64::MAX };
/// Deletion is delayed because running downloads and backups may still be reading the object of a deleted file.
const DELETION_DELAY_MS: u64 = 600_000;

/// A request, and the objects of deleted contents that it is waiting for. Later deletions do not delay it.
type AwaitedObjects = Option<(u64, BTreeSet<BlobId>)>;

/// The primary's pass over the objects of deleted contents.
struct DeletionPass {
    scan: BlobScan,
    /// The latest request for an erasure that the pass has seen.
    erasure: u64,
    /// When the pass first saw each object without its contents.
    seen_ms: BTreeMap<BlobId, u64>,
    /// The sites that are left alone until a time, because they have failed.
    paused_until_ms: BTreeMap<IntegrationName, u64>,
}

impl DeletionPass {
    /// Searches one page, and returns the due objects by site. `None` during a rest.
    fn search(&mut self, state: &State, now_ms: u64) -> Option<BTreeMap<IntegrationName, Vec<BlobId>>> {
        let rules = store_rules(state, now_ms);
        let erasure = state.encryption.erasure();
        let mut batch: BTreeMap<IntegrationName, Vec<BlobId>> = BTreeMap::new();
        if std::mem::replace(&mut self.erasure, erasure.number) != erasure.number && erasure.objects < erasure.number {
            self.scan.begin_here();
        }
        self.paused_until_ms.retain(|_, until_ms| *until_ms > now_ms);
        let pick = |blob: BlobId, object: &StoredObject| {
            let delay_ms = match rules.iter().find(|rule| rule.site == object.site) {
                // An operator is waiting.
                _ if erasure.objects < erasure.urgent => 0,
                Some(rule) => DELETION_DELAY_MS.min(rule.keep_local_ms),
                // Only an erasure deletes objects of a store that has been removed.
                None if erasure.objects < erasure.number => 0,
                None => return Pick::Skip,
            };
            if delay_ms > 0 && *self.seen_ms.entry(blob).or_insert(now_ms) + delay_ms > now_ms {
                return Pick::Skip;
            }
            if self.paused_until_ms.contains_key(&object.site) {
                return Pick::Blocked("an object store is failing: see `flotilla integration list`");
            }
            batch.entry(object.site.clone()).or_default().push(blob);
            Pick::Take { bytes: 0 }
        };
        self.scan.search(now_ms, BATCH, |after| state.contents.orphaned_objects(after), pick)?;
        Some(batch)
    }
}

/// Whether a node may still record an object of contents that the latest request covers. A node reports on a request only after it has
/// recorded the objects that it was writing.
fn may_gain_objects(state: &State) -> bool {
    let erasure = state.encryption.erasure();
    let has_reported = |node: NodeId| {
        erasure.nodes.get(&node).is_some_and(|row| row.finished >= erasure.number || row.obstacle.is_some())
    };
    state.integrations.of_kind(Integration::STORE).next().is_some()
        && state.members.values().any(|member| member.is_full() && member.is_up() && !has_reported(member.id))
}

impl Automation {
    pub(in crate::automation) async fn delete_objects(self) {
        let scan = self.passes.resume(DELETIONS);
        let mut pass = DeletionPass { scan, erasure: 0, seen_ms: BTreeMap::new(), paused_until_ms: BTreeMap::new() };
        let mut awaited = None;
        loop {
            self.report_erased_objects(&mut awaited).await;
            let (backlog, batch) = {
                let state = self.log.view().state;
                let is_in_charge = self.is_primary() && !state.is_isolated();
                let backlog = if is_in_charge { state.contents.orphaned_objects_count() } else { 0 };
                (backlog, (backlog > 0).then(|| pass.search(&state, now_ms())).flatten())
            };
            if backlog == 0 {
                pass.scan.idle(now_ms());
                pass.seen_ms.clear();
            }
            let is_resting = batch.is_none();
            for (site, blobs) in batch.unwrap_or_default() {
                self.delete_at(&mut pass, site, blobs).await;
            }
            self.passes.publish(&pass.scan, backlog);
            if is_resting {
                tokio::time::sleep(LOOK_EVERY).await;
            } else {
                tokio::task::yield_now().await;
            }
        }
    }

    async fn delete_at(&self, pass: &mut DeletionPass, site: IntegrationName, blobs: Vec<BlobId>) {
        let outcome = self.carry_out(ObjectTask::Delete, &site, blobs.clone()).await;
        let state = self.log.view().state;
        for blob in blobs.iter().filter(|blob| !state.contents.objects().contains(blob)) {
            pass.seen_ms.remove(blob);
        }
        if let Some(error) = &outcome.failure {
            tracing::warn!(%site, %error, "objects of deleted contents could not be deleted");
            for rule in store_rules(&state, now_ms()).iter().filter(|rule| rule.site == site) {
                self.services.note(rule.name.as_str(), &Err::<(), _>(error));
            }
        }
        let obstacle = outcome.failure.map(|error| format!("objects at {site} cannot be deleted: {error}"));
        pass.scan.note(outcome.recorded > 0, obstacle);
        if outcome.is_store_failing {
            pass.paused_until_ms.insert(site, now_ms() + FAILURE_PAUSE.as_millis() as u64);
        }
    }

    async fn report_erased_objects(&self, awaited: &mut AwaitedObjects) {
        let state = self.log.view().state;
        let erasure = state.encryption.erasure();
        if !self.is_primary() || erasure.objects >= erasure.number {
            *awaited = None;
            return;
        }
        if awaited.as_ref().is_none_or(|(number, _)| *number <= erasure.objects) {
            // Until the backlog is done, deleted folders still hold their contents.
            if state.has_backlog() || may_gain_objects(&state) {
                return;
            }
            *awaited = Some((erasure.number, state.contents.orphaned_objects(None).map(|(blob, _)| blob).collect()));
        }
        let Some((number, orphans)) = awaited else { return };
        let is_orphan = |blob: &BlobId| state.contents.objects().contains(blob) && !state.contents.contains(blob);
        while orphans.first().is_some_and(|blob| !is_orphan(blob)) {
            orphans.pop_first();
        }
        if orphans.is_empty() {
            let change = ErasureChange::ObjectsDeleted { number: *number };
            if let Err(error) = self.log.propose(Command::Encryption(ChangeErasure { change, now_ms: now_ms() })).await
            {
                tracing::debug!(%error, "the erasure of objects is not recorded yet");
            }
        }
    }
}
