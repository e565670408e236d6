//! Subjects whose state is a few words. The words are `before` and `after` of their audit rows, in every release.

use crate::approvals::ApprovalChange;
use crate::command::Command;
use crate::ids::NodeId;
use crate::partners::SshAccessChange;
use crate::state::State;
use crate::{
    AddAdministratorCertificate, AdmitMember, CancelUpload, ChangeAuditLog, ChangeReserve, ChangeSshAccess,
    ChangeSshHostKeys, ConfirmSecondFactor, DistrustAuthority, EndLoginSession, EndPartnerSession, EndQuarantine,
    EnrolSecondFactor, FinishRotation, MoveMember, OpenLoginSession, ParameterChange, ParameterChanges,
    RemoveAdministratorCertificate, RemoveFile, RemoveMember, RemoveSecondFactor, ReplaceAuthority, ResubmitTransfer,
    RevokeCertificate, RotateSecret, SetLane, SetMemberLeaving, SetMemberZone, SetParameters, SetTransactionManager,
    TrustAuthority, UnlockAdministrator,
};

pub(crate) fn of_node(name: &str, node: Option<NodeId>) -> String {
    node.map_or_else(|| name.to_owned(), |node| format!("{name} of node {node}"))
}

fn factor_in_words(is_confirmed: bool) -> String {
    if is_confirmed { "needed" } else { "to be confirmed" }.to_owned()
}

/// The state of a command's subject; `None` if the subject does not exist or is not listed. One match.
pub(crate) fn brief(state: &State, command: &Command) -> Option<String> {
    use Command as C;
    match command {
        C::Parameters(SetParameters { changes: ParameterChanges::One(ParameterChange { name, node, .. }), .. }) => {
            state.parameters.get(&(name.clone(), *node)).map(|row| row.value.clone())
        }
        C::Members(AdmitMember(_) | RemoveMember { .. } | MoveMember { .. }) => {
            let members = state.servers().iter().filter_map(|node| state.members.get(node));
            Some(members.map(|row| row.name.as_str()).collect::<Vec<_>>().join(", "))
        }
        C::Integrations(crate::PauseSite { name, .. }) => state.integrations.contains(name).then(|| {
            let pause = state.integrations.site_states().get(name).and_then(|row| row.pause.as_ref());
            pause.map_or_else(|| "not paused".to_owned(), |pause| format!("paused: {}", pause.reason))
        }),
        C::Queue(SetLane { lane, .. }) => state
            .queue
            .lane(lane)
            .map(|(_, row)| format!("weight {}, {}", row.weight, if row.is_paused { "paused" } else { "running" })),
        C::Trust(TrustAuthority { authority } | ReplaceAuthority { authority, .. }) => {
            state.trust.authorities().contains(&authority.fingerprint).then(|| "trusted".to_owned())
        }
        C::Trust(DistrustAuthority { fingerprint, .. }) => {
            state.trust.authorities().contains(fingerprint).then(|| "trusted".to_owned())
        }
        C::Trust(RevokeCertificate { serial, .. }) => {
            state.trust.revocations().get(serial).map(|row| format!("revoked: {}", row.reason))
        }
        C::Members(SetTransactionManager { .. }) => {
            let stopped = state.members.values().filter(|member| member.stopped_tm.is_some());
            let stopped: Vec<_> = stopped.map(|member| member.id.to_string()).collect();
            Some(if stopped.is_empty() { "all running".to_owned() } else { format!("stopped: {}", stopped.join(", ")) })
        }
        C::Members(SetMemberZone { node, .. }) => state.members.zone_of(*node).map(ToString::to_string),
        C::Members(ChangeReserve { .. }) => state.members.hand_over().map(crate::HandOver::in_words),
        C::Members(SetMemberLeaving { node, .. }) => {
            let is_leaving = state.members.is_leaving(*node);
            state.members.contains(node).then(|| if is_leaving { "leaves" } else { "stays" }.to_owned())
        }
        C::Audit(ChangeAuditLog { .. }) => state.audit.key().map(|key| key.fingerprint().to_string()),
        C::Trust(ChangeSshHostKeys { .. }) => {
            let keys = state.trust.ssh_host_keys().values().map(|key| format!("{} {}", key.algorithm, key.fingerprint));
            Some(keys.collect::<Vec<_>>().join(", "))
        }
        C::Trust(RotateSecret { fingerprint, .. } | FinishRotation { fingerprint, .. }) => {
            state.trust.secret_rotations().get(fingerprint).map(|row| match row.finished_ms {
                Some(_) => "finished".to_owned(),
                None => format!("{} of {} members", row.adopted.len(), state.members.len()),
            })
        }
        C::ChangeApprovals(ApprovalChange::SetPolicy(_)) => Some(state.approvals.policy_in_words()),
        C::Administrators(
            AddAdministratorCertificate(AddAdministratorCertificate { fingerprint, .. })
            | RemoveAdministratorCertificate { fingerprint, .. },
        ) => state.administrators.certificates().get(fingerprint).map(|row| format!("{fingerprint} ({})", row.subject)),
        C::Administrators(UnlockAdministrator { name }) => {
            state.administrators.login_failures().get(name).map(|row| match row.locked_until_ms {
                Some(_) => format!("{} failures, locked", row.count),
                None => format!("{} failures", row.count),
            })
        }
        C::Administrators(
            EnrolSecondFactor { name, .. } | ConfirmSecondFactor { name, .. } | RemoveSecondFactor { name },
        ) => {
            state.administrators.second_factors().get(name).map(|factor| factor_in_words(factor.confirmed_ms.is_some()))
        }
        C::Partners(ChangeSshAccess {
            change: SshAccessChange::PutKey(_) | SshAccessChange::RemoveKey { .. }, ..
        }) => None,
        C::Partners(ChangeSshAccess { account, .. }) => {
            state.partners.second_factors().get(account).map(|factor| match factor.recovery_codes.len() {
                0 => factor_in_words(factor.is_confirmed()),
                count => format!("{}, recovery codes: {count}", factor_in_words(factor.is_confirmed())),
            })
        }
        C::Administrators(OpenLoginSession(OpenLoginSession { id, .. })) => {
            state.administrators.login_sessions().get(id).map(|_| format!("session {id}"))
        }
        C::Administrators(EndLoginSession { id }) => {
            state.administrators.login_sessions().get(id).map(|session| format!("of {}", session.administrator))
        }
        C::Partners(EndPartnerSession { id }) => {
            state.partners.sessions().get(id).map(|row| format!("of {}", row.account))
        }
        C::Files(RemoveFile { account, path, .. }) => {
            state.file(account, path).map(|row| format!("{} bytes, SHA-256 {}", row.length, row.sha256))
        }
        C::Queue(ResubmitTransfer { transfer, .. }) => {
            let row = state.transfers.get(transfer)?;
            let event = row.event.map_or_else(String::new, |event| format!(", event {event}"));
            Some(format!("{}{event}", row.state.name()))
        }
        C::Files(EndQuarantine { blob, .. }) => {
            let row = state.files.quarantine().get(blob)?;
            Some(format!("{} of {}: {}", row.original.file.path, row.original.account, row.reason))
        }
        C::Uploads(CancelUpload { account, id }) => state
            .uploads
            .upload(account, *id)
            .map(|row| format!("{}: {} of {} bytes", row.path, row.offset(), row.length)),
        _ => None,
    }
}
