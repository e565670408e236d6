//! The operation and the subject under which the audit log files each command of a user.

use crate::audit::{AuditAction, action_for_audit_log, audit_action};
use crate::change::{in_ranges, of_node};
use crate::command::Command;
use crate::names::AccountName;
use crate::partners::SshAccessChange;
use crate::routes::SharedRouteChange;
use crate::trust::{AcmeChange, SshHostKeyChange};
use crate::{
    AddAdministratorCertificate, AdmitMember, CancelUpload, ChangeAcmeCertificate, ChangeAuditLog, ChangeEncryption,
    ChangeErasure, ChangeEvents, ChangeReserve, ChangeSharedRoutes, ChangeSshAccess, ChangeSshHostKeys,
    ConfirmSecondFactor, CreateApiToken, CreateJoinToken, DistrustAuthority, EndLoginSession, EndPartnerSession,
    EndQuarantine, EnrolSecondFactor, EventAction, FinishRotation, FireSchedule, MoveMember, OpenLoginSession,
    ParameterChange, ParameterChanges, PutAccount, PutAdministrator, PutExpectation, PutIntegration, PutKindRoute,
    PutPartnerGroup, RecordOperation, RemoveAccount, RemoveAdministrator, RemoveAdministratorCertificate,
    RemoveExpectation, RemoveFile, RemoveIntegration, RemoveMember, RemovePartnerGroup, RemoveSecondFactor,
    ReplaceAuthority, RestoreLateFiles, ResubmitTransfer, RevokeApiToken, RevokeCertificate, RotateSecret,
    SetAdministratorEnabled, SetLane, SetMemberLeaving, SetMemberZone, SetParameters, SetTransactionManager,
    TrustAuthority, UnlockAdministrator,
};

fn action_name(action: &EventAction) -> &'static str {
    match action {
        EventAction::Retry { .. } | EventAction::RetryWithCurrentRoute | EventAction::RetryFailure { .. } => {
            "event.retry"
        }
        EventAction::Discard | EventAction::DiscardFailure { .. } => "event.discard",
        EventAction::Cancel => "event.cancel",
        EventAction::Resolve(_) | EventAction::ResolveAttempts { .. } => "event.resolve",
        EventAction::Release(_) => "event.release",
        EventAction::Reject(_) => "event.reject",
    }
}

/// `None` for commands that only nodes propose. One match, so that all operations are listed in one place.
pub(crate) fn action_of(command: &Command) -> Option<AuditAction> {
    use Command as C;
    match command {
        C::Encryption(ChangeEncryption { change: crate::EncryptionChange::AddKey { number, .. }, .. }) => audit_action(
            if *number == 1 { "encryption.enable" } else { "encryption.rotate" },
            format!("data key {number}"),
        ),
        C::Encryption(ChangeEncryption { change: crate::EncryptionChange::RetireKey { number }, .. }) => {
            audit_action("encryption.retire", format!("data key {number}"))
        }
        C::Members(CreateJoinToken { .. }) => audit_action("join-token.create", ""),
        C::Members(AdmitMember(AdmitMember { name, zone: None, .. })) => audit_action("member.admit", name),
        C::Members(AdmitMember(AdmitMember { name, zone: Some(zone), .. })) => {
            audit_action("member.admit", format!("{name} in zone {zone}"))
        }
        C::Members(SetMemberZone { node, .. }) => audit_action("member.set-zone", format!("node {node}")),
        C::Members(RemoveMember { node, .. }) => audit_action("member.remove", format!("node {node}")),
        C::Members(MoveMember { node, .. }) => audit_action("member.move", format!("node {node}")),
        C::Parameters(SetParameters { changes: ParameterChanges::One(ParameterChange { name, node, .. }), .. }) => {
            audit_action("parameter.set", of_node(name, *node))
        }
        C::Parameters(SetParameters { changes: ParameterChanges::Import(changes), .. }) => {
            audit_action("parameter.import", format!("{} parameters", changes.len()))
        }
        C::Partners(PutAccount(PutAccount { name, password, login: Some(of), .. })) => audit_action(
            if password.is_some() { "login.put-with-password" } else { "login.put" },
            format!("{name} of {}", of.account),
        ),
        C::Partners(crate::RemoveLogin { account, name }) => {
            audit_action("login.remove", format!("{name} of {account}"))
        }
        C::Partners(PutAccount(put)) if put.password.is_some() => audit_action("account.put-with-password", &put.name),
        C::Partners(PutAccount(put)) => audit_action("account.put", &put.name),
        C::Partners(PutPartnerGroup(PutPartnerGroup { name, .. })) => audit_action("group.put", name),
        C::Partners(RemovePartnerGroup { name, .. }) => audit_action("group.remove", name),
        C::Integrations(PutIntegration { name, .. }) => audit_action("integration.put", name),
        C::Integrations(crate::PauseSite { name, reason: Some(_), .. }) => audit_action("integration.pause", name),
        C::Integrations(crate::PauseSite { name, .. }) => audit_action("integration.resume", name),
        C::Integrations(RemoveIntegration { name, .. }) => audit_action("integration.remove", name),
        C::Partners(RemoveAccount { name }) => audit_action("account.remove", name.as_str()),
        C::Administrators(PutAdministrator { name, .. }) => audit_action("administrator.put", name.as_str()),
        C::Administrators(AddAdministratorCertificate(add)) => {
            audit_action("administrator-certificate.add", &add.administrator)
        }
        C::Administrators(RemoveAdministratorCertificate { administrator, .. }) => {
            audit_action("administrator-certificate.remove", administrator)
        }
        C::Administrators(RemoveAdministrator { name }) => audit_action("administrator.remove", name.as_str()),
        C::Administrators(SetAdministratorEnabled { name, is_enabled: true, .. }) => {
            audit_action("administrator.enable", name)
        }
        C::Administrators(SetAdministratorEnabled { name, .. }) => audit_action("administrator.disable", name),
        C::Files(RemoveFile { account, path, .. }) => audit_action("file.delete", format!("{path} of {account}")),
        C::Files(crate::MakeFolder { account, path, .. }) => {
            audit_action("file.make-folder", format!("{path} of {account}"))
        }
        C::Files(crate::MoveEntry(entry)) => audit_action("file.move", format!("{} of {}", entry.from, entry.account)),
        C::Migration(crate::BeginImport { sources, .. }) => match sources.as_slice() {
            [(account, _)] => audit_action("file.begin-import", account),
            _ => audit_action("file.begin-import", format!("{} accounts", sources.len())),
        },
        C::Migration(crate::EndImport { account, .. }) => audit_action("file.end-import", account),
        C::Migration(crate::ResetPasswordTrials { login }) => audit_action("account.reset-password-trials", login),
        C::Files(crate::RemoveArchivedFiles { files }) => audit_action("archive.remove", files.in_words()),
        C::Queue(ResubmitTransfer { transfer, archived, .. }) if !archived.is_empty() => {
            audit_action("transfer.resend", format!("transfer {transfer}"))
        }
        C::Queue(ResubmitTransfer { transfer, .. }) => {
            audit_action("transfer.resubmit", format!("transfer {transfer}"))
        }
        C::Routes(PutKindRoute { account, kind, .. }) => {
            audit_action("route.put", format!("{} of {account}", kind.as_str()))
        }
        C::Routes(ChangeSharedRoutes { change: SharedRouteChange::Put { kind, .. }, .. }) => {
            audit_action("shared-route.put", kind)
        }
        C::Routes(ChangeSharedRoutes { change: SharedRouteChange::Remove { kind, .. }, .. }) => {
            audit_action("shared-route.remove", kind)
        }
        C::Routes(FireSchedule { account, kind, .. }) => audit_action("schedule.run", format!("{kind} of {account}")),
        C::Grants(crate::Invite { login, .. }) => audit_action("account.invite", login),
        C::Grants(crate::AddLink(new)) => audit_action("link.add", format!("{} of {}", new.recipient, new.account)),
        C::Grants(crate::RenewLinks { ids, .. }) => audit_action("link.renew", ids.len()),
        C::Contents(crate::RemoveUnavailable { reference }) => {
            audit_action("file.delete-unavailable", reference.holder)
        }
        C::Grants(crate::RevokeGrant { id }) => audit_action("grant.revoke", format!("grant {id}")),
        C::History(crate::EraseRecords { account, .. }) => audit_action("record.erase", account),
        C::History(crate::DiscardSegment { contents }) => audit_action("record.discard", format!("segment {contents}")),
        C::Recovery(crate::SetCounter(correction)) => audit_action("route.set-counter", &correction.account),
        C::Guards(crate::SetGuardSeries { key, .. }) => audit_action("guard.set", key),
        C::Expectations(PutExpectation { key, .. }) => audit_action("expectation.put", key),
        C::Expectations(RemoveExpectation { key, .. }) => audit_action("expectation.remove", key),
        C::Files(EndQuarantine { blob, releases: true }) => audit_action("quarantine.release", blob),
        C::Files(EndQuarantine { blob, .. }) => audit_action("quarantine.delete", blob),
        C::Queue(SetLane { lane, .. }) => audit_action("lane.set", lane),
        C::Queue(ChangeEvents { events, action, .. }) => audit_action(
            action_name(action),
            format!("{} events: {}", events.len(), in_ranges(events.iter().map(|id| id.0))),
        ),
        C::Trust(TrustAuthority { authority }) => audit_action("authority.trust", &authority.fingerprint),
        C::Trust(ReplaceAuthority { authority, node, .. }) => {
            audit_action("authority.replace", format!("{} of node {node}", authority.fingerprint))
        }
        C::Trust(DistrustAuthority { fingerprint, .. }) => audit_action("authority.remove", fingerprint),
        C::Trust(RevokeCertificate { serial, subject, .. }) => {
            audit_action("certificate.revoke", format!("{serial} ({subject})"))
        }
        C::Members(SetTransactionManager { node, is_stopped, .. }) => {
            let operation = if *is_stopped { "transaction-manager.stop" } else { "transaction-manager.start" };
            audit_action(operation, node.map_or_else(|| "all nodes".to_owned(), |node| format!("node {node}")))
        }
        C::Members(SetMemberLeaving { node, is_leaving, .. }) => {
            audit_action(if *is_leaving { "member.leave" } else { "member.keep" }, format!("node {node}"))
        }
        C::Members(ChangeReserve { change, .. }) => {
            change.audited_as().and_then(|(operation, subject)| audit_action(operation, subject))
        }
        C::Recovery(RestoreLateFiles { changes, .. }) => audit_action("late-files.restore", changes.in_words()),
        C::Trust(RotateSecret { fingerprint, .. }) => audit_action("secret.rotate", fingerprint),
        C::Encryption(ChangeErasure { change: crate::ErasureChange::Request { .. }, .. }) => {
            audit_action("erasure.request", "")
        }
        C::Encryption(ChangeErasure { change: crate::ErasureChange::DropHistory { until }, .. }) => {
            audit_action("erasure.drop-history", format!("up to event {until}"))
        }
        C::Trust(FinishRotation { fingerprint, .. }) => audit_action("secret.finish-rotation", fingerprint),
        C::Administrators(CreateApiToken(CreateApiToken { name, .. })) => audit_action("api-token.create", name),
        C::Administrators(RevokeApiToken { name }) => audit_action("api-token.revoke", name),
        C::Administrators(OpenLoginSession(OpenLoginSession { administrator, .. })) => {
            audit_action("session.open", administrator)
        }
        C::Administrators(EndLoginSession { id }) => audit_action("session.end", id),
        C::Partners(EndPartnerSession { id }) => audit_action("partner-session.end", id),
        C::Uploads(CancelUpload { account, id }) => audit_action("upload.cancel", format!("{id} of {account}")),
        C::Administrators(UnlockAdministrator { name }) => audit_action("administrator.unlock", name),
        C::Administrators(EnrolSecondFactor { name, .. }) => audit_action("second-factor.enrol", name),
        C::Administrators(ConfirmSecondFactor { name, .. }) => audit_action("second-factor.confirm", name),
        C::Administrators(RemoveSecondFactor { name }) => audit_action("second-factor.reset", name),
        C::Audit(RecordOperation { operation, subject, .. }) => audit_action(operation, subject),
        C::Audit(ChangeAuditLog { change, .. }) => action_for_audit_log(change),
        C::Partners(ChangeSshAccess { account, change, .. }) => action_for_access(account, change),
        C::Trust(ChangeSshHostKeys { change, .. }) => action_for_host_keys(change),
        C::Trust(ChangeAcmeCertificate { alias, change: AcmeChange::Configure(_), .. }) => {
            audit_action("acme.put", alias)
        }
        C::Trust(ChangeAcmeCertificate { alias, change: AcmeChange::Renew, .. }) => audit_action("acme.renew", alias),
        C::Trust(ChangeAcmeCertificate { alias, change: AcmeChange::Forget, .. }) => audit_action("acme.remove", alias),
        _ => None,
    }
}

pub(crate) fn action_for_host_keys(change: &SshHostKeyChange) -> Option<AuditAction> {
    match change {
        SshHostKeyChange::Put(key) => audit_action("ssh-host-key.put", &key.algorithm),
        SshHostKeyChange::Remove { algorithm } => audit_action("ssh-host-key.remove", algorithm),
        SshHostKeyChange::Begin(_) | SshHostKeyChange::Seal { .. } => None,
    }
}

/// Describes a user's change for the audit log.
pub(crate) fn action_for_access(account: &AccountName, change: &SshAccessChange) -> Option<AuditAction> {
    match change {
        SshAccessChange::PutKey(key) => audit_action("ssh-key.put", format!("{} of {account}", key.fingerprint)),
        SshAccessChange::RemoveKey { fingerprint } => {
            audit_action("ssh-key.remove", format!("{fingerprint} of {account}"))
        }
        SshAccessChange::EnrolFactor { .. } => audit_action("partner-factor.enrol", account),
        SshAccessChange::SpendCode { .. } => audit_action("partner-factor.confirm", account),
        SshAccessChange::RemoveFactor => audit_action("partner-factor.remove", account),
        SshAccessChange::SwitchOnFactor { .. } => audit_action("partner-factor.switch-on", account),
        SshAccessChange::SetRecoveryCodes { .. } => audit_action("partner-factor.renew-codes", account),
        SshAccessChange::SpendRecoveryCode { .. } => audit_action("partner-factor.recover", account),
        SshAccessChange::SealFactor { .. } => None,
    }
}
