//! Subjects whose state is a few words. The words are `before` and `after` of their audit rows, in every release.

use crate::approvals::ApprovalChange;
use crate::command::{AddAdministratorCertificate, Command, OpenLoginSession, ParameterChange, ParameterChanges};
use crate::ids::NodeId;
use crate::partners::SshAccessChange;
use crate::state::State;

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
        C::SetParameters { changes: ParameterChanges::One(ParameterChange { name, node, .. }), .. } => {
            state.parameters.get(&(name.clone(), *node)).map(|row| row.value.clone())
        }
        C::AdmitMember(_) | C::RemoveMember { .. } | C::MoveMember { .. } => {
            let members = state.servers().iter().filter_map(|node| state.members.get(node));
            Some(members.map(|row| row.name.as_str()).collect::<Vec<_>>().join(", "))
        }
        C::SetLane { lane, .. } => state
            .queue
            .lane(lane)
            .map(|(_, row)| format!("weight {}, {}", row.weight, if row.is_paused { "paused" } else { "running" })),
        C::TrustAuthority { authority } | C::ReplaceAuthority { authority, .. } => {
            state.trust.authorities().contains(&authority.fingerprint).then(|| "trusted".to_owned())
        }
        C::DistrustAuthority { fingerprint, .. } => {
            state.trust.authorities().contains(fingerprint).then(|| "trusted".to_owned())
        }
        C::RevokeCertificate { serial, .. } => {
            state.trust.revocations().get(serial).map(|row| format!("revoked: {}", row.reason))
        }
        C::SetTransactionManager { .. } => {
            let stopped = state.members.values().filter(|member| member.stopped_tm.is_some());
            let stopped: Vec<_> = stopped.map(|member| member.id.to_string()).collect();
            Some(if stopped.is_empty() { "all running".to_owned() } else { format!("stopped: {}", stopped.join(", ")) })
        }
        C::SetMemberZone { node, .. } => state.members.zone_of(*node).map(ToString::to_string),
        C::ChangeReserve { .. } => state.members.hand_over().map(crate::HandOver::in_words),
        C::SetMemberLeaving { node, .. } => {
            let is_leaving = state.members.is_leaving(*node);
            state.members.contains(node).then(|| if is_leaving { "leaves" } else { "stays" }.to_owned())
        }
        C::ChangeAuditLog { .. } => state.audit.key().map(|key| key.fingerprint().to_string()),
        C::ChangeSshHostKeys { .. } => {
            let keys = state.trust.ssh_host_keys().values().map(|key| format!("{} {}", key.algorithm, key.fingerprint));
            Some(keys.collect::<Vec<_>>().join(", "))
        }
        C::RotateSecret { fingerprint, .. } | C::FinishRotation { fingerprint, .. } => {
            state.trust.secret_rotations().get(fingerprint).map(|row| match row.finished_ms {
                Some(_) => "finished".to_owned(),
                None => format!("{} of {} members", row.adopted.len(), state.members.len()),
            })
        }
        C::ChangeApprovals(ApprovalChange::SetPolicy(_)) => Some(state.approvals.policy_in_words()),
        C::AddAdministratorCertificate(AddAdministratorCertificate { fingerprint, .. })
        | C::RemoveAdministratorCertificate { fingerprint, .. } => {
            state.administrators.certificates().get(fingerprint).map(|row| format!("{fingerprint} ({})", row.subject))
        }
        C::UnlockAdministrator { name } => {
            state.administrators.login_failures().get(name).map(|row| match row.locked_until_ms {
                Some(_) => format!("{} failures, locked", row.count),
                None => format!("{} failures", row.count),
            })
        }
        C::EnrolSecondFactor { name, .. } | C::ConfirmSecondFactor { name, .. } | C::RemoveSecondFactor { name } => {
            state.administrators.second_factors().get(name).map(|factor| factor_in_words(factor.confirmed_ms.is_some()))
        }
        C::ChangeSshAccess { change: SshAccessChange::PutKey(_) | SshAccessChange::RemoveKey { .. }, .. } => None,
        C::ChangeSshAccess { account, .. } => {
            state.partners.second_factors().get(account).map(|factor| factor_in_words(factor.is_confirmed()))
        }
        C::OpenLoginSession(OpenLoginSession { id, .. }) => {
            state.administrators.login_sessions().get(id).map(|_| format!("session {id}"))
        }
        C::EndLoginSession { id } => {
            state.administrators.login_sessions().get(id).map(|session| format!("of {}", session.administrator))
        }
        C::EndPartnerSession { id } => state.partners.sessions().get(id).map(|row| format!("of {}", row.account)),
        C::RemoveFile { account, path, .. } => {
            state.file(account, path).map(|row| format!("{} bytes, SHA-256 {}", row.length, row.sha256))
        }
        C::ResubmitTransfer { transfer, .. } => {
            let row = state.transfers.get(transfer)?;
            let event = row.event.map_or_else(String::new, |event| format!(", event {event}"));
            Some(format!("{}{event}", row.state.name()))
        }
        C::EndQuarantine { blob, .. } => {
            let row = state.files.quarantine().get(blob)?;
            Some(format!("{} of {}: {}", row.original.file.path, row.original.account, row.reason))
        }
        C::CancelUpload { account, id } => state
            .uploads
            .upload(account, *id)
            .map(|row| format!("{}: {} of {} bytes", row.path, row.offset(), row.length)),
        _ => None,
    }
}
