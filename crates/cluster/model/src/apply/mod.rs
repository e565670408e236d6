//! The effect of each command. A rejected command changes nothing, because all checks precede the first change.
//!
//! | file | subject |
//! |---|---|
//! | `clock`, `clock_confirmation`, `clock_correction` | expiries and timers; setting the time back |

mod clock;
mod clock_confirmation;
mod clock_correction;

use crate::command::Command;
use crate::outcome::{Outcome, Rejection};
use crate::state::State;
use crate::{
    administrators, as2, audit, backlog, contents, encryption, expectations, files, integrations, members, parameters,
    partners, queue, recovery, routes, runs, tracking, trust, uploads,
};

pub use clock::REST_MS;
pub use clock_confirmation::rounded_duration;
pub(crate) use clock_correction::Correction;

/// Node clocks may differ by this much.
pub const CLOCK_TOLERANCE_MS: u64 = 60_000;

impl State {
    /// Applies one command. Deterministic: the result and the new state depend only on the old state and the command.
    pub fn apply(&mut self, command: &Command) -> Result<Outcome, Rejection> {
        let answer = self.members.check_site_open(command).and_then(|()| self.dispatch(command));
        if answer.is_ok() {
            let is_tick = matches!(command, Command::Tick { .. });
            if is_tick {
                recovery::expire_staged_contents(self);
            }
            backlog::work_off_backlog(self, is_tick);
        }
        self.queue.write_tally();
        answer
    }

    /// One match, however long, so that the compiler catches any unhandled command.
    pub(crate) fn dispatch(&mut self, command: &Command) -> Result<Outcome, Rejection> {
        use Command as C;
        let created = self.header.cluster.id != 0;
        if !created && !matches!(command, C::CreateCluster { .. } | C::Tick { .. }) {
            return Err(Rejection::NoCluster);
        }
        // The previous release's snapshots cannot store what these commands may create.
        let may_need_feature = matches!(
            command,
            C::SetClockBack { .. }
                | C::StageBatch { .. }
                | C::StageLateContents(_)
                | C::RestoreLateFiles { .. }
                | C::ChangeRun(_)
                | C::PutAccount(_)
                | C::PutPartnerGroup(_)
        );
        if may_need_feature {
            self.check_formats(command)?;
        }
        match command {
            C::Tick { now_ms } => self.tick(*now_ms),
            C::SetClockBack { now_ms, by_ms } => self.set_clock_back(*now_ms, *by_ms),
            C::CreateCluster { id, name, parameters, now_ms } => {
                members::create_cluster(self, *id, name, parameters, *now_ms)
            }
            C::CreateJoinToken { secret_hash, expires_ms, created_by, now_ms } => {
                members::create_join_token(self, *secret_hash, *expires_ms, created_by, *now_ms)
            }
            C::AdmitMember(command) => members::admit_member(self, command),
            C::SetMemberZone { node, zone, now_ms } => members::set_member_zone(self, *node, zone.as_ref(), *now_ms),
            C::RemoveMember { node, now_ms } => members::remove_member(self, *node, *now_ms),
            C::MoveMember { node, position } => members::move_member(self, *node, *position),
            C::NodeStarted(command) => members::node_started(self, command),
            C::NodeLost { node, session, now_ms, .. } => members::node_lost(self, *node, *session, *now_ms),
            C::TrustAuthority { authority } => self.trust.trust_authority(authority),
            C::PutAccount(command) => partners::put_account(self, command),
            C::StageAccounts { import, part, accounts, now_ms } => {
                backlog::stage_part(self, *import, *part, accounts, *now_ms)
            }
            C::StageBatch { batch, part, commands, now_ms } => {
                backlog::stage_part(self, *batch, *part, commands, *now_ms)
            }
            C::RemoveAccount { name } => partners::remove_account(self, name),
            C::PutPartnerGroup(command) => partners::put_partner_group(self, command),
            C::RemovePartnerGroup { name, expected_version } => {
                partners::remove_partner_group(self, name, *expected_version)
            }
            C::PutIntegration { name, integration, expected_version, now_ms } => {
                integrations::put_integration(self, name, integration, *expected_version, *now_ms)
            }
            C::RemoveIntegration { name, expected_version } => {
                integrations::remove_integration(self, name, *expected_version)
            }
            C::SealIntegration { name, former, secret } => self.integrations.seal_integration(name, former, secret),
            C::DirectoryAnswered { name, was_right, now_ms } => {
                partners::directory_answered(self, name, *was_right, *now_ms)
            }
            C::RequestSiteSlots { name, version, request } => {
                integrations::request_site_slots(self, name, *version, request)
            }
            C::NoteSite { name, version, node, news, now_ms } => {
                integrations::note_site(self, name, *version, *node, news, *now_ms)
            }
            C::PutAdministrator { name, password, accounts: Some(accounts), must_change_password, now_ms, .. } => {
                administrators::put_delegate(self, name, password.as_ref(), *must_change_password, accounts, *now_ms)
            }
            C::PutAdministrator { name, password, role, accounts: None, must_change_password, now_ms } => {
                administrators::put_administrator(self, name, password.as_ref(), *role, *must_change_password, *now_ms)
            }
            C::RemoveAdministrator { name } => administrators::remove_administrator(self, name),
            C::ChangeSharedRoutes { change, now_ms } => routes::change_shared_routes(self, change, *now_ms),
            C::RemoveFile { account, path, expected } => files::remove_file(self, account, path, *expected),
            C::MoveFile { account, from, to, overwrite, now_ms } => {
                files::move_file(self, account, from, to, *overwrite, *now_ms)
            }
            C::ReplicaAdded { blob, node } => contents::replica_added(self, *blob, *node),
            C::ReplicaLost { blob, node } => contents::replica_lost(self, *blob, *node),
            C::DropReplica { blob, node, verified } => contents::drop_replica(self, *blob, *node, verified),
            C::MemberFilled { node } => self.members.member_filled(*node),
            C::Claim { node, session, count, steal_after_ms, now_ms } => {
                queue::claim(self, *node, *session, *count, *steal_after_ms, *now_ms)
            }
            C::BeginStep { event, attempt, node, session, step, now_ms } => {
                queue::begin_step(self, (*event, *attempt, *node, *session), *step, *now_ms)
            }
            C::PublishFile(command) => queue::publish_file(self, command),
            C::RenewLeases { node, session, leases, now_ms } => {
                queue::renew_leases(self, *node, *session, leases, *now_ms)
            }
            C::Complete { node, session, results, now_ms } => queue::complete(self, *node, *session, results, *now_ms),
            C::PublishEvents { account, node, events, now_ms } => {
                queue::publish_events(self, account, *node, events, *now_ms)
            }
            C::ChangeEvents { events, action, now_ms } => queue::change_events(self, events, action, *now_ms),
            C::SetLane { lane, weight, is_paused, now_ms } => queue::set_lane(self, lane, *weight, *is_paused, *now_ms),
            C::PutKindRoute { account, kind, steps, lane, priority, expected_version } => {
                routes::put_kind_route(self, (account, kind), steps, lane.as_ref(), *priority, *expected_version)
            }
            C::Attributed { origin, credential, command, now_ms } => {
                audit::attributed(self, (origin, credential), command, *now_ms)
            }
            // These are only valid inside `Attributed`, which writes to the audit log.
            C::RecordOperation { .. }
            | C::IfVersion { .. }
            | C::Once { .. }
            | C::ChangeApprovals(_)
            | C::ImportAccounts { .. }
            | C::SettleItems { .. }
            | C::CommitBatch { .. } => Err(Rejection::NestedCommand),
            C::SetParameters { changes, changed_by, now_ms } => {
                parameters::set_parameters(self, changes, changed_by, *now_ms)
            }
            C::ReportCertificates { node, session, certificates, now_ms } => {
                trust::report_certificates(self, *node, *session, certificates, *now_ms)
            }
            C::RevokeCertificate { serial, subject, reason, not_after_ms, now_ms } => {
                trust::revoke_certificate(self, serial, subject, reason, *not_after_ms, *now_ms)
            }
            C::ReplaceAuthority { node, authority, now_ms } => {
                trust::replace_authority(self, *node, authority, *now_ms)
            }
            C::DistrustAuthority { fingerprint, force } => trust::distrust_authority(self, fingerprint, *force),
            C::SetTransactionManager { node, is_stopped, now_ms } => {
                members::set_transaction_manager(self, *node, *is_stopped, *now_ms)
            }
            C::RotateSecret { fingerprint, previous, sealed, now_ms } => {
                trust::rotate_secret(self, fingerprint, previous, sealed, *now_ms)
            }
            C::SecretAdopted { node, fingerprint } => trust::secret_adopted(self, *node, fingerprint),
            C::SetMemberLeaving { node, is_leaving, now_ms } => {
                members::set_member_leaving(self, *node, *is_leaving, *now_ms)
            }
            C::FinishRotation { fingerprint, force, now_ms } => {
                trust::finish_rotation(self, fingerprint, *force, *now_ms)
            }
            C::CreateApiToken(command) => administrators::create_api_token(self, command),
            C::RevokeApiToken { name } => self.administrators.revoke_api_token(name),
            C::OpenLoginSession(command) => administrators::open_login_session(self, command),
            C::EndLoginSession { id } => self.administrators.end_login_session(*id),
            C::RecordFailedLogins { failed, now_ms } => administrators::record_failed_logins(self, failed, *now_ms),
            C::UnlockAdministrator { name } => self.administrators.unlock_administrator(name),
            C::EnrolSecondFactor { name, secret, recovery_codes, now_ms } => {
                administrators::enrol_second_factor(self, name, secret, recovery_codes, *now_ms)
            }
            C::ConfirmSecondFactor { name, secret, step, now_ms } => {
                administrators::confirm_second_factor(self, name, secret, *step, *now_ms)
            }
            C::RemoveSecondFactor { name } => self.administrators.remove_second_factor(name),
            C::SetAdministratorEnabled { name, is_enabled, now_ms } => {
                administrators::set_administrator_enabled(self, name, *is_enabled, *now_ms)
            }
            C::ResubmitTransfer { transfer, node, now_ms } => queue::resubmit_transfer(self, *transfer, *node, *now_ms),
            C::AddAdministratorCertificate(command) => administrators::add_administrator_certificate(self, command),
            C::RemoveAdministratorCertificate { administrator, fingerprint } => {
                self.administrators.remove_certificate(administrator, fingerprint)
            }
            C::OpenUpload(command) => uploads::open_upload(self, command),
            C::AppendToUpload(command) => uploads::append_to_upload(self, command),
            C::FinishUpload { account, id, file } => uploads::finish_upload(self, account, *id, file),
            C::CancelUpload { account, id } => uploads::cancel_upload(self, account, *id),
            C::SetUploadLength { account, id, length } => uploads::set_upload_length(self, account, *id, *length),
            C::JoinUploads(command) => uploads::join_uploads(self, command),
            C::OpenPartnerSession(command) => partners::open_partner_session(self, command),
            C::EndPartnerSession { id } => self.partners.end_session(*id),
            C::SealSecondFactor { name, former, secret } => {
                self.administrators.seal_second_factor(name, former, secret)
            }
            C::ChangeAcmeCertificate { alias, change, now_ms } => {
                trust::change_acme_certificate(self, alias, change, *now_ms)
            }
            C::StoreFile(command) => files::store_file(self, command),
            C::StoreAs2Message(command) => as2::store_as2_message(self, command),
            C::QueueAs2Receipt { account, delivery, node, now_ms } => {
                as2::queue_as2_receipt(self, account, delivery, *node, *now_ms)
            }
            C::RecordAs2Receipt { id, answer } => as2::record_as2_receipt(self, *id, answer),
            C::MakeFolder { account, path, now_ms } => files::make_folder(self, account, path, *now_ms),
            C::RemoveFolder { account, path, with_contents, now_ms } => {
                files::remove_folder(self, account, path, *with_contents, *now_ms)
            }
            C::MoveEntry(command) => files::move_entry(self, command),
            C::CopyEntry(command) => files::copy_entry(self, command),
            C::ChangeProperties(command) => files::change_properties(self, command),
            C::LockEntry { account, token, lock, now_ms } => files::lock_entry(self, account, *token, lock, *now_ms),
            C::Unlock { account, token, now_ms } => files::unlock(self, account, *token, *now_ms),
            C::RecordActivity { rows, now_ms } => tracking::record_activity(self, rows, *now_ms),
            C::ChangeSshAccess { account, change, now_ms } => {
                partners::change_ssh_access(self, account, change, *now_ms)
            }
            C::ChangeSshHostKeys { change, now_ms } => trust::change_ssh_host_keys(self, change, *now_ms),
            C::WithContents { ciphertext, carried, command } => {
                contents::with_contents(self, *ciphertext, carried.as_ref(), command)
            }
            C::ChangeEncryption { change, now_ms } => encryption::change_encryption(self, change, *now_ms),
            C::ContentsWritten { node, contents } => contents::contents_written(self, *node, contents),
            C::ChangeRun(command) => runs::change_run(self, command),
            C::FireSchedule { account, kind, firing, node, now_ms } => {
                routes::fire_schedule(self, (account.clone(), kind.clone()), *firing, *node, *now_ms)
            }
            C::EndQuarantine { blob, releases } => files::end_quarantine(self, *blob, *releases),
            C::ChangeErasure { change, now_ms } => encryption::change_erasure(self, change, *now_ms),
            C::FeedRead { reader, position } => self.tracking.feed_read(reader, *position, &self.parameters),
            C::ChangeObject { blob, change, now_ms } => contents::change_object(self, *blob, change, *now_ms),
            C::PutExpectation { key, expectation, expected_version, now_ms } => {
                expectations::put_expectation(self, key, expectation, *expected_version, *now_ms)
            }
            C::RemoveExpectation { key, expected_version } => {
                self.expectations.remove_expectation(key, *expected_version)
            }
            C::AdvanceDeadlines { account, key, plan, node, now_ms } => {
                expectations::advance_deadlines(self, (account.clone(), key.clone()), plan.as_ref(), *node, *now_ms)
            }
            C::ChangeAuditLog { change, now_ms } => audit::change_audit_log(self, change, *now_ms),
            C::ChangeReserve { change, now_ms } => members::change_reserve(self, change, *now_ms),
            C::StageLateContents(command) => recovery::stage_late_contents(self, command),
            C::RestoreLateFiles { cluster, node, changes, now_ms } => {
                recovery::restore_late_files(self, (*cluster, *node), &changes.0, *now_ms)
            }
        }
    }
}
