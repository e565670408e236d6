//! The effect of each command. A rejected command changes nothing, because all checks precede the first change.
//!
//! | file | subject |
//! |---|---|
//! | `members`, `trust`, `acme`, `secret`, `parameters`, `restored`, `promoted` | the cluster |
//! | `late_files`, `late_runs` | the restore of an old site's changes after a forced promotion |
//! | `accounts`, `administrators`, `account_import`, `partner_groups`, `partner_sessions`, `ssh`, `integrations`, `site_slots` | partners and the company's systems |
//! | `approvals`, `approval_decisions`, `held_change`, `approval_difference` | changes that wait for a second administrator |
//! | `batches`, `staging` | many changes of the configuration in one step; the parts of a change that does not fit in one log entry |
//! | `login`, `access` | administrators |
//! | `files`, `entries`, `locks`, `partial_uploads`, `attempts`, `carried`, `object_store`, `quarantine`, `numbering` | files and their contents |
//! | `arrivals`, `routing`, `undelivered` | the one way in for files, the start of their routes, and files that nothing delivers |
//! | `as2_inbox` | received AS2 messages, and the events that send their receipts |
//! | `as2_outbox` | sent AS2 messages, and the receipts that end their doubt |
//! | `rebalancing` | drops of surplus copies; new members that take their share |
//! | `encryption`, `event_data` | data keys, encrypted contents and encrypted event data |
//! | `routes`, `schedules`, `publish` | what starts events |
//! | `shared_routes`, `route_versions` | routes for many accounts; the saved versions of routes |
//! | `work`, `route_runs`, `deliveries`, `fetched`, `event_ends`, `delay` | work on events, and how it ends |
//! | `run_states`, `run_names`, `selections`, `lost_reports`, `transfer_notes` | what a run records in the transfers of its files |
//! | `work_areas`, `file_expiries` | files that exist only in a run, and what stays afterwards |
//! | `test_runs` | runs in a private copy of the state, for tests of routes |
//! | `event_operations`, `current_route` | operator actions on events |
//! | `audit`, `audit_retention`, `audit_evidence`, `audit_operations`, `activity`, `tracking`, `reports` | logs and monthly figures |
//! | `expectations`, `expected_files` | expected files and their deadlines |
//! | `budget`, `backlog` | account limits; work that is spread over several commands |
//! | `clock`, `clock_confirmation`, `clock_correction` | expiries and timers; setting the time back |

mod access;
mod account_import;
mod accounts;
mod acme;
mod activity;
mod administrators;
mod approval_decisions;
mod approval_difference;
mod approvals;
mod arrivals;
mod as2_inbox;
mod as2_outbox;
mod attempts;
mod audit;
mod audit_evidence;
mod audit_operations;
mod audit_retention;
mod backlog;
mod batches;
mod budget;
mod carried;
mod clock;
mod clock_confirmation;
mod clock_correction;
mod current_route;
mod delay;
mod deliveries;
mod encryption;
mod entries;
mod event_data;
mod event_ends;
mod event_operations;
mod expectations;
mod expected_files;
mod fetched;
mod file_expiries;
mod files;
mod held_change;
mod integrations;
mod late_files;
mod late_runs;
mod locks;
mod login;
mod lost_reports;
mod members;
mod numbering;
mod object_store;
mod parameters;
mod partial_uploads;
mod partner_groups;
mod partner_sessions;
mod promoted;
mod publish;
mod quarantine;
mod rebalancing;
mod reports;
mod restored;
mod route_runs;
mod route_versions;
mod routes;
mod routing;
mod run_names;
mod run_states;
mod schedules;
mod secret;
mod selections;
mod shared_routes;
mod site_slots;
mod ssh;
mod staging;
mod test_runs;
mod tracking;
mod transfer_notes;
mod trust;
mod undelivered;
mod work;
mod work_areas;

use crate::command::Command;
use crate::outcome::{Outcome, Rejection};
use crate::state::State;

pub(crate) use backlog::Job;
pub use clock::REST_MS;
pub use clock_confirmation::rounded_duration;
pub use late_files::RESTORE_KIND;
pub use object_store::{ObjectChange, StoredObject};
pub use promoted::NewMainSite;
pub use quarantine::QuarantinedFile;
pub use restored::NewHome;
pub use schedules::{Firing, Schedule, ScheduleRun};
pub use test_runs::TestSubject;

/// Node clocks may differ by this much.
pub const CLOCK_TOLERANCE_MS: u64 = 60_000;

impl State {
    /// Applies one command. Deterministic: the result and the new state depend only on the old state and the command.
    pub fn apply(&mut self, command: &Command) -> Result<Outcome, Rejection> {
        let answer = self.check_site_open(command).and_then(|()| self.dispatch(command));
        if answer.is_ok() {
            let is_tick = matches!(command, Command::Tick { .. });
            if is_tick {
                self.expire_staged_contents();
            }
            self.work_off_backlog(is_tick);
        }
        self.write_tally();
        answer
    }

    /// One match, however long, so that the compiler catches any unhandled command.
    fn dispatch(&mut self, command: &Command) -> Result<Outcome, Rejection> {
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
            C::CreateCluster { id, name, parameters, now_ms } => self.create_cluster(*id, name, parameters, *now_ms),
            C::CreateJoinToken { secret_hash, expires_ms, created_by, now_ms } => {
                self.create_join_token(*secret_hash, *expires_ms, created_by, *now_ms)
            }
            C::AdmitMember(command) => self.admit_member(command),
            C::SetMemberZone { node, zone, now_ms } => self.set_member_zone(*node, zone.as_ref(), *now_ms),
            C::RemoveMember { node, now_ms } => self.remove_member(*node, *now_ms),
            C::MoveMember { node, position } => self.move_member(*node, *position),
            C::NodeStarted(command) => self.node_started(command),
            C::NodeLost { node, session, now_ms, .. } => self.node_lost(*node, *session, *now_ms),
            C::TrustAuthority { authority } => self.trust_authority(authority),
            C::PutAccount(command) => self.put_account(command),
            C::StageAccounts { import, part, accounts, now_ms } => self.stage_part(*import, *part, accounts, *now_ms),
            C::StageBatch { batch, part, commands, now_ms } => self.stage_part(*batch, *part, commands, *now_ms),
            C::RemoveAccount { name } => self.remove_account(name),
            C::PutPartnerGroup(command) => self.put_partner_group(command),
            C::RemovePartnerGroup { name, expected_version } => self.remove_partner_group(name, *expected_version),
            C::PutIntegration { name, integration, expected_version, now_ms } => {
                self.put_integration(name, integration, *expected_version, *now_ms)
            }
            C::RemoveIntegration { name, expected_version } => self.remove_integration(name, *expected_version),
            C::SealIntegration { name, former, secret } => self.seal_integration(name, former, secret),
            C::DirectoryAnswered { name, was_right, now_ms } => self.directory_answered(name, *was_right, *now_ms),
            C::RequestSiteSlots { name, version, request } => self.request_site_slots(name, *version, request),
            C::NoteSite { name, version, node, news, now_ms } => self.note_site(name, *version, *node, news, *now_ms),
            C::PutAdministrator { name, password, accounts: Some(accounts), must_change_password, now_ms, .. } => {
                self.put_delegate(name, password.as_ref(), *must_change_password, accounts, *now_ms)
            }
            C::PutAdministrator { name, password, role, accounts: None, must_change_password, now_ms } => {
                self.put_administrator(name, password.as_ref(), *role, *must_change_password, *now_ms)
            }
            C::RemoveAdministrator { name } => self.remove_administrator(name),
            C::ChangeSharedRoutes { change, now_ms } => self.change_shared_routes(change, *now_ms),
            C::RemoveFile { account, path, expected } => self.remove_file(account, path, *expected),
            C::MoveFile { account, from, to, overwrite, now_ms } => {
                self.move_file(account, from, to, *overwrite, *now_ms)
            }
            C::ReplicaAdded { blob, node } => self.replica_added(*blob, *node),
            C::ReplicaLost { blob, node } => self.replica_lost(*blob, *node),
            C::DropReplica { blob, node, verified } => self.drop_replica(*blob, *node, verified),
            C::MemberFilled { node } => self.member_filled(*node),
            C::Claim { node, session, count, steal_after_ms, now_ms } => {
                self.claim(*node, *session, *count, *steal_after_ms, *now_ms)
            }
            C::BeginStep { event, attempt, node, session, step, now_ms } => {
                self.begin_step((*event, *attempt, *node, *session), *step, *now_ms)
            }
            C::PublishFile(command) => self.publish_file(command),
            C::RenewLeases { node, session, leases, now_ms } => self.renew_leases(*node, *session, leases, *now_ms),
            C::Complete { node, session, results, now_ms } => self.complete(*node, *session, results, *now_ms),
            C::PublishEvents { account, node, events, now_ms } => self.publish_events(account, *node, events, *now_ms),
            C::ChangeEvents { events, action, now_ms } => self.change_events(events, action, *now_ms),
            C::SetLane { lane, weight, is_paused, now_ms } => self.set_lane(lane, *weight, *is_paused, *now_ms),
            C::PutKindRoute { account, kind, steps, lane, priority, expected_version } => {
                self.put_kind_route((account, kind), steps, lane.as_ref(), *priority, *expected_version)
            }
            C::Attributed { origin, credential, command, now_ms } => {
                self.attributed((origin, credential), command, *now_ms)
            }
            // These are only valid inside `Attributed`, which writes to the audit log.
            C::RecordOperation { .. }
            | C::IfVersion { .. }
            | C::Once { .. }
            | C::ChangeApprovals(_)
            | C::ImportAccounts { .. }
            | C::SettleItems { .. }
            | C::CommitBatch { .. } => Err(Rejection::NestedCommand),
            C::SetParameters { changes, changed_by, now_ms } => self.set_parameters(changes, changed_by, *now_ms),
            C::ReportCertificates { node, session, certificates, now_ms } => {
                self.report_certificates(*node, *session, certificates, *now_ms)
            }
            C::RevokeCertificate { serial, subject, reason, not_after_ms, now_ms } => {
                self.revoke_certificate(serial, subject, reason, *not_after_ms, *now_ms)
            }
            C::ReplaceAuthority { node, authority, now_ms } => self.replace_authority(*node, authority, *now_ms),
            C::DistrustAuthority { fingerprint, force } => self.distrust_authority(fingerprint, *force),
            C::SetTransactionManager { node, is_stopped, now_ms } => {
                self.set_transaction_manager(*node, *is_stopped, *now_ms)
            }
            C::RotateSecret { fingerprint, previous, sealed, now_ms } => {
                self.rotate_secret(fingerprint, previous, sealed, *now_ms)
            }
            C::SecretAdopted { node, fingerprint } => self.secret_adopted(*node, fingerprint),
            C::SetMemberLeaving { node, is_leaving, now_ms } => self.set_member_leaving(*node, *is_leaving, *now_ms),
            C::FinishRotation { fingerprint, force, now_ms } => self.finish_rotation(fingerprint, *force, *now_ms),
            C::CreateApiToken(command) => self.create_api_token(command),
            C::RevokeApiToken { name } => self.revoke_api_token(name),
            C::OpenLoginSession(command) => self.open_login_session(command),
            C::EndLoginSession { id } => self.end_login_session(*id),
            C::RecordFailedLogins { failed, now_ms } => self.record_failed_logins(failed, *now_ms),
            C::UnlockAdministrator { name } => self.unlock_administrator(name),
            C::EnrolSecondFactor { name, secret, recovery_codes, now_ms } => {
                self.enrol_second_factor(name, secret, recovery_codes, *now_ms)
            }
            C::ConfirmSecondFactor { name, secret, step, now_ms } => {
                self.confirm_second_factor(name, secret, *step, *now_ms)
            }
            C::RemoveSecondFactor { name } => self.remove_second_factor(name),
            C::SetAdministratorEnabled { name, is_enabled, now_ms } => {
                self.set_administrator_enabled(name, *is_enabled, *now_ms)
            }
            C::ResubmitTransfer { transfer, node, now_ms } => self.resubmit_transfer(*transfer, *node, *now_ms),
            C::AddAdministratorCertificate(command) => self.add_administrator_certificate(command),
            C::RemoveAdministratorCertificate { administrator, fingerprint } => {
                self.remove_administrator_certificate(administrator, fingerprint)
            }
            C::OpenUpload(command) => self.open_upload(command),
            C::AppendToUpload(command) => self.append_to_upload(command),
            C::FinishUpload { account, id, file } => self.finish_upload(account, *id, file),
            C::CancelUpload { account, id } => self.cancel_upload(account, *id),
            C::SetUploadLength { account, id, length } => self.set_upload_length(account, *id, *length),
            C::JoinUploads(command) => self.join_uploads(command),
            C::OpenPartnerSession(command) => self.open_partner_session(command),
            C::EndPartnerSession { id } => self.end_partner_session(*id),
            C::SealSecondFactor { name, former, secret } => self.seal_second_factor(name, former, secret),
            C::ChangeAcmeCertificate { alias, change, now_ms } => self.change_acme_certificate(alias, change, *now_ms),
            C::StoreFile(command) => self.store_file(command),
            C::StoreAs2Message(command) => self.store_as2_message(command),
            C::QueueAs2Receipt { account, delivery, node, now_ms } => {
                self.queue_as2_receipt(account, delivery, *node, *now_ms)
            }
            C::RecordAs2Receipt { id, answer } => self.record_as2_receipt(*id, answer),
            C::MakeFolder { account, path, now_ms } => self.make_folder(account, path, *now_ms),
            C::RemoveFolder { account, path, with_contents, now_ms } => {
                self.remove_folder(account, path, *with_contents, *now_ms)
            }
            C::MoveEntry(command) => self.move_entry(command),
            C::CopyEntry(command) => self.copy_entry(command),
            C::ChangeProperties(command) => self.change_properties(command),
            C::LockEntry { account, token, lock, now_ms } => self.lock_entry(account, *token, lock, *now_ms),
            C::Unlock { account, token, now_ms } => self.unlock(account, *token, *now_ms),
            C::RecordActivity { rows, now_ms } => self.record_activity(rows, *now_ms),
            C::ChangeSshAccess { account, change, now_ms } => self.change_ssh_access(account, change, *now_ms),
            C::ChangeSshHostKeys { change, now_ms } => self.change_ssh_host_keys(change, *now_ms),
            C::WithContents { ciphertext, carried, command } => {
                self.with_contents(*ciphertext, carried.as_ref(), command)
            }
            C::ChangeEncryption { change, now_ms } => self.change_encryption(change, *now_ms),
            C::ContentsWritten { node, contents } => self.contents_written(*node, contents),
            C::ChangeRun(command) => self.change_run(command),
            C::FireSchedule { account, kind, firing, node, now_ms } => {
                self.fire_schedule((account.clone(), kind.clone()), *firing, *node, *now_ms)
            }
            C::EndQuarantine { blob, releases } => self.end_quarantine(*blob, *releases),
            C::ChangeErasure { change, now_ms } => self.change_erasure(change, *now_ms),
            C::FeedRead { reader, position } => self.feed_read(reader, *position),
            C::ChangeObject { blob, change, now_ms } => self.change_object(*blob, change, *now_ms),
            C::PutExpectation { key, expectation, expected_version, now_ms } => {
                self.put_expectation(key, expectation, *expected_version, *now_ms)
            }
            C::RemoveExpectation { key, expected_version } => self.remove_expectation(key, *expected_version),
            C::AdvanceDeadlines { account, key, plan, node, now_ms } => {
                self.advance_deadlines((account.clone(), key.clone()), plan.as_ref(), *node, *now_ms)
            }
            C::ChangeAuditLog { change, now_ms } => self.change_audit_log(change, *now_ms),
            C::ChangeReserve { change, now_ms } => self.change_reserve(change, *now_ms),
            C::StageLateContents(command) => self.stage_late_contents(command),
            C::RestoreLateFiles { cluster, node, changes, now_ms } => {
                self.restore_late_files((*cluster, *node), &changes.0, *now_ms)
            }
        }
    }
}
