//! The data on a reserve's disk, and the state that a promotion makes of it.

use flotilla_clock::now_ms;
use flotilla_consensus::Replayed;
use flotilla_files::BlobDigest;
use flotilla_model::recovery::{Effect, RecoveryReport};
use flotilla_model::{BlobId, NewMainSite, Promotion, State, members};
use flotilla_pki::{SecretSet, Store};

use super::{PromoteError, PromoteOptions};
use crate::ReserveProgress;
use crate::data_dir::{DataDir, Identity};
use crate::root_key::open_configured_store;
use crate::setup::recover::Inventory;
use crate::setup::restore::{add_unrecorded_losses, report_of, skip_counters};
use crate::setup::{ContinuedCounter, MissingFile, RestoreError, random_number};
use crate::succession::{Continuation, Proofs, Superseded};

/// The small files of a reserve's folder.
pub(super) struct ReserveFolder {
    pub(super) options: PromoteOptions,
    pub(super) dir: DataDir,
    pub(super) identity: Identity,
    pub(super) pki: Store,
    pub(super) secrets: SecretSet,
    /// `None` if the reserve has never had contact with a primary.
    pub(super) progress: Option<ReserveProgress>,
}

impl ReserveFolder {
    /// Changes nothing, so the reserve may be running.
    pub(super) fn open(options: PromoteOptions) -> Result<Self, PromoteError> {
        let dir = DataDir::new(&options.config.node.data_dir);
        let identity = dir.read_json::<Identity>(&dir.identity_file())?.filter(|_| dir.raft().is_dir());
        let identity = identity.ok_or_else(|| PromoteError::NotReserve { folder: dir.root().to_owned() })?;
        if let Some(superseded) = Superseded::read(&dir)? {
            return Err(PromoteError::Replaced { address: superseded.promotion.mesh_address });
        }
        if let Some(continuation) = Continuation::read(&dir)? {
            return Err(PromoteError::failed(continuation));
        }
        if dir.removed_file().exists() {
            return Err(PromoteError::Removed);
        }
        let pki = open_configured_store(&options.node_file, &options.config.node)?;
        let secrets = pki.load_secrets()?;
        let progress = ReserveProgress::read(&dir).map_err(PromoteError::failed)?;
        Ok(Self { options, dir, identity, pki, secrets, progress })
    }

    pub(super) fn check_role(&self, state: &State) -> Result<(), PromoteError> {
        let is_reserve = state.members.is_reserve(self.identity.node);
        if is_reserve { Ok(()) } else { Err(PromoteError::NotReserve { folder: self.dir.root().to_owned() }) }
    }
}

pub(super) struct ReserveData {
    pub(super) folder: ReserveFolder,
    pub(super) replayed: Replayed,
    pub(super) inventory: Inventory,
}

pub(super) struct PromotedState {
    pub(super) state: State,
    pub(super) promotion: Promotion,
    pub(super) counters: Vec<ContinuedCounter>,
    pub(super) report: RecoveryReport,
}

impl ReserveData {
    /// `is_stored` reports whether the reserve's store has a blob.
    pub(super) fn new(
        folder: ReserveFolder,
        replayed: Replayed,
        is_stored: impl Fn(BlobId, BlobDigest) -> bool,
    ) -> Self {
        Self { inventory: Inventory::of_own_store(&replayed, is_stored), folder, replayed }
    }

    /// Whether the reserve has confirmed a hand-over that still holds in its state.
    pub(super) fn is_handed_over(&self) -> bool {
        let closed = members::is_closed_for(&self.replayed.state, self.folder.identity.node);
        self.folder.progress.as_ref().is_some_and(|progress| {
            closed.is_some() && progress.hand_over == closed && progress.applied_index <= self.replayed.index
        })
    }

    /// Builds the new cluster's state in memory.
    pub(super) fn promoted(&self, is_forced: bool, missing: &[MissingFile]) -> Result<PromotedState, PromoteError> {
        let ReserveFolder { options, identity, secrets, .. } = &self.folder;
        let former = &self.replayed.state;
        let is_lost = |blob: BlobId| self.inventory.loss(former.contents.blob_of(blob)).is_some();
        let of_files = former.files.iter().filter(|(.., file)| is_lost(file.blob)).map(|(.., file)| file.arrived_ms);
        let of_transfers =
            former.transfers.values().filter(|row| former.contents.has_contents(row.blob) && is_lost(row.blob));
        let promotion = Promotion {
            former_cluster: identity.cluster_id.clone(),
            cluster: format!("{:032x}", random_number().ok_or(RestoreError::Random)?),
            node: identity.node,
            mesh_address: options.config.cluster.advertise.to_string(),
            is_forced,
            left_ms: former.clock_ms(),
            promoted_ms: now_ms().max(former.clock_ms() + 1),
            last_transfer: former.last_transfer(),
            missing_since_ms: of_files.chain(of_transfers.map(|row| row.stored_ms)).min(),
            last_index: Some(self.replayed.index),
        };
        let others = former.members.values().filter(|member| member.id != identity.node);
        let proofs = Proofs::new(secrets, &identity.cluster_id);
        let site = NewMainSite {
            notice: proofs.notice_of(&promotion).map_err(PromoteError::failed)?,
            old_nodes: others.map(|member| proofs.old_node(member)).collect(),
            absent: self.inventory.absent(),
            waivers: options.safeguards.waivers,
            operator: options.operator.clone(),
            summary: self.summary(is_forced, missing),
        };
        let mut state = former.clone();
        let counters = if is_forced {
            options.safeguards.check_clock(former, now_ms())?;
            skip_counters(&mut state, options.safeguards.counter_gap, promotion.promoted_ms)
        } else {
            Vec::new()
        };
        state.promote(&site)?;
        let report = self.report(&state, missing)?;
        Ok(PromotedState { state, promotion, counters, report })
    }

    /// `state` is the new cluster's.
    fn report(&self, state: &State, missing: &[MissingFile]) -> Result<RecoveryReport, PromoteError> {
        let secrets: Vec<_> = self.folder.secrets.all().cloned().collect();
        let mut report = report_of(state, &secrets)?;
        add_unrecorded_losses(&mut report, missing.len());
        let applied_index = self.folder.progress.as_ref().map_or(0, |progress| progress.applied_index);
        report.add(
            Effect::Lost,
            "log-entries",
            applied_index.saturating_sub(self.replayed.index) as usize,
            "log entries that the reserve had applied, but that its log lacks",
            "restore the late files, or repeat the last uploads and changes",
        );
        Ok(report)
    }

    pub(super) fn summary(&self, is_forced: bool, missing: &[MissingFile]) -> String {
        let index = self.replayed.index;
        if !is_forced {
            return format!("handed over at log index {index}");
        }
        let contact = self.folder.progress.as_ref().map(|progress| flotilla_api::from_ms(progress.contact_ms));
        let contact = contact.map_or_else(|| "never".to_owned(), |time| format!("{time:.0}"));
        format!("log index: {index}, last contact: {contact}, files without contents: {}", missing.len())
    }
}
