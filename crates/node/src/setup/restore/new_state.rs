//! Turns the inherited state into that of the new cluster, in memory. A dry run stops there, so it reports what a real run does.

use flotilla_clock::now_ms;
use flotilla_model::recovery::RecoveryReport;
use flotilla_model::{Authority, Command, NewHome, NodeId, SetMemberZone};

use super::counter_note::CounterNote;
use super::follow_up::{FollowUp, guard_warning};
use super::safeguards::report_of;
use super::{Inheritance, RestoreError, RestoreOptions};
use crate::setup::random_number;

pub(super) struct SettledState {
    pub(super) node: NodeId,
    pub(super) follow_up: FollowUp,
    pub(super) report: RecoveryReport,
    pub(super) note: CounterNote,
}

impl Inheritance {
    /// The report of a real run. Nothing is written.
    pub(in crate::setup) fn preview(mut self, options: &RestoreOptions) -> Result<RecoveryReport, RestoreError> {
        let fingerprint = "preview".to_owned();
        let authority = Authority { fingerprint, certificate_pem: String::new(), node: None, added_ms: now_ms() };
        Ok(self.settle_state(options, authority)?.report)
    }

    pub(super) fn settle_state(
        &mut self,
        options: &RestoreOptions,
        authority: Authority,
    ) -> Result<SettledState, RestoreError> {
        let place = &options.place;
        let state = &mut self.state;
        let now_ms = now_ms();
        if !options.is_stopped {
            options.safeguards.check_clock(state, now_ms)?;
        }
        let note = match &options.source_folder {
            Some(folder) => CounterNote::read(folder, state)?,
            None => CounterNote::default(),
        };
        let runs_steps = options.safeguards.waivers.runs_pending_steps;
        if let Some(folder) = options.source_folder.as_ref().filter(|_| runs_steps && note.has_other_cluster(state)) {
            return Err(RestoreError::RestoredBefore { note: CounterNote::path(folder, state) });
        }
        let mut follow_up = FollowUp::prepare(state, options, &note, now_ms);
        let node = state.settle(&NewHome {
            cluster_id: random_number().ok_or(RestoreError::Random)?,
            name: place.name.clone(),
            mesh_address: place.mesh_address(),
            admin_url: place.admin_url(),
            transfer_url: place.transfer_url(),
            authority,
            way: self.way,
            waivers: options.safeguards.waivers,
            is_stopped: options.is_stopped,
            now_ms,
        })?;
        for command in state.raising_commands(now_ms) {
            state.apply(&command)?;
        }
        if place.zone.is_some() {
            state.apply(&Command::Members(SetMemberZone { node, zone: place.zone.clone(), now_ms }))?;
        }
        state.give_up_contents(&self.absent);
        if let Some(row) = &self.audit_row {
            state.apply(row)?;
        }
        follow_up.guard_warning = guard_warning(state);
        // The new node keeps the current secret and the one before it.
        let report = report_of(state, &self.secrets[..self.secrets.len().min(2)])?;
        Ok(SettledState { node, follow_up, report, note })
    }
}
