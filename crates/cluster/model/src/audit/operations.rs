//! The operation and the subject under which the audit log files each command of a user.

use super::attributed::{AuditAction, audit_action};
use super::evidence_changes::action_for_audit_log;
use crate::change::{in_ranges, of_node};
use crate::command::{
    AdmitMember, Command, CreateApiToken, EventAction, OpenLoginSession, ParameterChange, ParameterChanges,
    PutPartnerGroup,
};
use crate::partners::action_for_access;
use crate::routes::SharedRouteChange;
use crate::trust::{AcmeChange, action_for_host_keys};

fn action_name(action: &EventAction) -> &'static str {
    match action {
        EventAction::Retry { .. } | EventAction::RetryWithCurrentRoute => "event.retry",
        EventAction::Discard => "event.discard",
        EventAction::Cancel => "event.cancel",
        EventAction::Resolve(_) => "event.resolve",
    }
}

/// `None` for commands that only nodes propose. One match, so that all operations are listed in one place.
pub(crate) fn action_of(command: &Command) -> Option<AuditAction> {
    use Command as C;
    match command {
        C::ChangeEncryption { change: crate::EncryptionChange::AddKey { number, .. }, .. } => audit_action(
            if *number == 1 { "encryption.enable" } else { "encryption.rotate" },
            format!("data key {number}"),
        ),
        C::ChangeEncryption { change: crate::EncryptionChange::RetireKey { number }, .. } => {
            audit_action("encryption.retire", format!("data key {number}"))
        }
        C::CreateJoinToken { .. } => audit_action("join-token.create", ""),
        C::AdmitMember(AdmitMember { name, zone: None, .. }) => audit_action("member.admit", name),
        C::AdmitMember(AdmitMember { name, zone: Some(zone), .. }) => {
            audit_action("member.admit", format!("{name} in zone {zone}"))
        }
        C::SetMemberZone { node, .. } => audit_action("member.set-zone", format!("node {node}")),
        C::RemoveMember { node, .. } => audit_action("member.remove", format!("node {node}")),
        C::MoveMember { node, .. } => audit_action("member.move", format!("node {node}")),
        C::SetParameters { changes: ParameterChanges::One(ParameterChange { name, node, .. }), .. } => {
            audit_action("parameter.set", of_node(name, *node))
        }
        C::SetParameters { changes: ParameterChanges::Import(changes), .. } => {
            audit_action("parameter.import", format!("{} parameters", changes.len()))
        }
        C::PutAccount(put) if put.password.is_some() => audit_action("account.put-with-password", &put.name),
        C::PutAccount(put) => audit_action("account.put", &put.name),
        C::PutPartnerGroup(PutPartnerGroup { name, .. }) => audit_action("group.put", name),
        C::RemovePartnerGroup { name, .. } => audit_action("group.remove", name),
        C::PutIntegration { name, .. } => audit_action("integration.put", name),
        C::RemoveIntegration { name, .. } => audit_action("integration.remove", name),
        C::RemoveAccount { name } => audit_action("account.remove", name.as_str()),
        C::PutAdministrator { name, .. } => audit_action("administrator.put", name.as_str()),
        C::AddAdministratorCertificate(add) => audit_action("administrator-certificate.add", &add.administrator),
        C::RemoveAdministratorCertificate { administrator, .. } => {
            audit_action("administrator-certificate.remove", administrator)
        }
        C::RemoveAdministrator { name } => audit_action("administrator.remove", name.as_str()),
        C::SetAdministratorEnabled { name, is_enabled: true, .. } => audit_action("administrator.enable", name),
        C::SetAdministratorEnabled { name, .. } => audit_action("administrator.disable", name),
        C::RemoveFile { account, path, .. } => audit_action("file.delete", format!("{path} of {account}")),
        C::ResubmitTransfer { transfer, .. } => audit_action("transfer.resubmit", format!("transfer {transfer}")),
        C::PutKindRoute { account, kind, .. } => audit_action("route.put", format!("{} of {account}", kind.as_str())),
        C::ChangeSharedRoutes { change: SharedRouteChange::Put { kind, .. }, .. } => {
            audit_action("shared-route.put", kind)
        }
        C::ChangeSharedRoutes { change: SharedRouteChange::Remove { kind, .. }, .. } => {
            audit_action("shared-route.remove", kind)
        }
        C::FireSchedule { account, kind, .. } => audit_action("schedule.run", format!("{kind} of {account}")),
        C::PutExpectation { key, .. } => audit_action("expectation.put", key),
        C::RemoveExpectation { key, .. } => audit_action("expectation.remove", key),
        C::EndQuarantine { blob, releases: true } => audit_action("quarantine.release", blob),
        C::EndQuarantine { blob, .. } => audit_action("quarantine.delete", blob),
        C::SetLane { lane, .. } => audit_action("lane.set", lane),
        C::ChangeEvents { events, action, .. } => audit_action(
            action_name(action),
            format!("{} events: {}", events.len(), in_ranges(events.iter().map(|id| id.0))),
        ),
        C::TrustAuthority { authority } => audit_action("authority.trust", &authority.fingerprint),
        C::ReplaceAuthority { authority, node, .. } => {
            audit_action("authority.replace", format!("{} of node {node}", authority.fingerprint))
        }
        C::DistrustAuthority { fingerprint, .. } => audit_action("authority.remove", fingerprint),
        C::RevokeCertificate { serial, subject, .. } => {
            audit_action("certificate.revoke", format!("{serial} ({subject})"))
        }
        C::SetTransactionManager { node, is_stopped, .. } => {
            let operation = if *is_stopped { "transaction-manager.stop" } else { "transaction-manager.start" };
            audit_action(operation, node.map_or_else(|| "all nodes".to_owned(), |node| format!("node {node}")))
        }
        C::SetMemberLeaving { node, is_leaving, .. } => {
            audit_action(if *is_leaving { "member.leave" } else { "member.keep" }, format!("node {node}"))
        }
        C::ChangeReserve { change, .. } => {
            change.audited_as().and_then(|(operation, subject)| audit_action(operation, subject))
        }
        C::RestoreLateFiles { changes, .. } => audit_action("late-files.restore", changes.in_words()),
        C::RotateSecret { fingerprint, .. } => audit_action("secret.rotate", fingerprint),
        C::ChangeErasure { change: crate::ErasureChange::Request { .. }, .. } => audit_action("erasure.request", ""),
        C::ChangeErasure { change: crate::ErasureChange::DropHistory { until }, .. } => {
            audit_action("erasure.drop-history", format!("up to event {until}"))
        }
        C::FinishRotation { fingerprint, .. } => audit_action("secret.finish-rotation", fingerprint),
        C::CreateApiToken(CreateApiToken { name, .. }) => audit_action("api-token.create", name),
        C::RevokeApiToken { name } => audit_action("api-token.revoke", name),
        C::OpenLoginSession(OpenLoginSession { administrator, .. }) => audit_action("session.open", administrator),
        C::EndLoginSession { id } => audit_action("session.end", id),
        C::EndPartnerSession { id } => audit_action("partner-session.end", id),
        C::CancelUpload { account, id } => audit_action("upload.cancel", format!("{id} of {account}")),
        C::UnlockAdministrator { name } => audit_action("administrator.unlock", name),
        C::EnrolSecondFactor { name, .. } => audit_action("second-factor.enrol", name),
        C::ConfirmSecondFactor { name, .. } => audit_action("second-factor.confirm", name),
        C::RemoveSecondFactor { name } => audit_action("second-factor.reset", name),
        C::RecordOperation { operation, subject, .. } => audit_action(operation, subject),
        C::ChangeAuditLog { change, .. } => action_for_audit_log(change),
        C::ChangeSshAccess { account, change, .. } => action_for_access(account, change),
        C::ChangeSshHostKeys { change, .. } => action_for_host_keys(change),
        C::ChangeAcmeCertificate { alias, change: AcmeChange::Configure(_), .. } => audit_action("acme.put", alias),
        C::ChangeAcmeCertificate { alias, change: AcmeChange::Renew, .. } => audit_action("acme.renew", alias),
        C::ChangeAcmeCertificate { alias, change: AcmeChange::Forget, .. } => audit_action("acme.remove", alias),
        _ => None,
    }
}
