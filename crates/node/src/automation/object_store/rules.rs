//! Decides which blobs this node copies to an object store, and which ones the nodes may give up. Pure.

use std::cell::OnceCell;

use flotilla_api::Service;
use flotilla_model::contents::PassingReferences;
use flotilla_model::{BlobId, BlobRecord, Integration, IntegrationName, NodeId, State, recovery};

use crate::automation::workers::BlobWorkers;
use crate::reserve::RANDOM_BITS;

const KEEP_LOCAL_MS: u64 = 3_600_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ObjectTask {
    Copy,
    Evict,
    Delete,
}

/// The settings of a store at one moment.
pub(super) struct StoreRule {
    pub(super) name: IntegrationName,
    pub(super) site: IntegrationName,
    pub(super) keep_local_ms: u64,
    /// Contents whose upload began later are too young.
    until_ms: u64,
    least_bytes: u64,
}

/// The rules in the order of their names, which is the order in which they take contents.
pub(super) fn store_rules(state: &State, now_ms: u64) -> Vec<StoreRule> {
    let rule = |(name, row): (&IntegrationName, &Integration)| {
        let Service::Store(settings) = Service::of(row)? else { return None };
        Some(StoreRule {
            name: name.clone(),
            site: IntegrationName::parse(&settings.site).ok()?,
            keep_local_ms: settings.keep_local.as_ref().map_or(KEEP_LOCAL_MS, |time| time.milliseconds()),
            until_ms: settings.older_than.as_ref().map_or(u64::MAX, |age| age.before_ms(now_ms)),
            least_bytes: settings.larger_than.as_ref().map_or(0, |size| size.bytes()).max(1),
        })
    };
    state.integrations.of_kind(Integration::STORE).filter_map(rule).collect()
}

/// The work of one node in one state.
pub(super) struct MovePlanner<'a> {
    state: &'a State,
    rules: &'a [StoreRule],
    node: NodeId,
    now_ms: u64,
    workers: BlobWorkers,
    shared_until_ms: Option<u64>,
    passing: OnceCell<PassingReferences>,
}

impl<'a> MovePlanner<'a> {
    pub(super) fn new(state: &'a State, rules: &'a [StoreRule], node: NodeId, now_ms: u64) -> Self {
        let workers = BlobWorkers::of(state);
        let shared_until_ms = recovery::objects_shared_until_ms(state);
        Self { state, rules, node, now_ms, workers, shared_until_ms, passing: OnceCell::new() }
    }

    /// The position of the rule under which this node has to do the task for the blob.
    pub(super) fn rule_for(&self, task: ObjectTask, blob: BlobId, row: &BlobRecord) -> Option<usize> {
        match task {
            _ if row.holders.is_empty() => None,
            ObjectTask::Copy => self.rule_to_copy(blob, row),
            ObjectTask::Evict => self.rule_to_evict(blob),
            ObjectTask::Delete => None,
        }
    }

    fn is_own(&self, blob: BlobId, holders: &[NodeId]) -> bool {
        self.workers.choose(blob, holders) == Some(self.node)
    }

    fn rule_to_copy(&self, blob: BlobId, row: &BlobRecord) -> Option<usize> {
        let (state, contents) = (self.state, &self.state.contents);
        // These checks need no lookup. Stored bytes are never fewer than the contents.
        let may_match = self.rules.iter().any(|rule| row.length >= rule.least_bytes);
        // Converting a blob would make its object useless.
        if !may_match || !self.is_own(blob, &row.holders) || state.encryption.is_to_be_converted(row.key()) {
            return None;
        }
        let id = contents.contents_of(blob);
        let (begun_ms, (length, _)) = ((id.0 >> RANDOM_BITS) as u64, contents.clear_digest(id)?);
        let position = self.rules.iter().position(|rule| begun_ms <= rule.until_ms && length >= rule.least_bytes)?;
        let must_be_kept = contents.objects().contains(&blob)
            || contents.carried().contains(&blob)
            || contents.is_held(id)
            || self.passing.get_or_init(|| PassingReferences::of(state)).are_all_of(state, blob);
        (!must_be_kept).then_some(position)
    }

    /// Verifying an object needs no local copy, so any running node does it.
    fn rule_to_evict(&self, blob: BlobId) -> Option<usize> {
        let contents = &self.state.contents;
        let object = self.is_own(blob, &[]).then(|| contents.objects().get(&blob))??;
        // After a forced promotion, the old site may still delete its objects, so the nodes keep their copies until it has stopped.
        if self.shared_until_ms.is_some_and(|until_ms| object.since_ms <= until_ms) {
            return None;
        }
        // A conversion brings the contents of a whole bucket back to the nodes, which have no room to keep them.
        let is_converted = contents.contents_of(blob) != blob;
        self.rules.iter().position(|rule| {
            rule.site == object.site
                && (is_converted || object.since_ms.saturating_add(rule.keep_local_ms) <= self.now_ms)
        })
    }
}
