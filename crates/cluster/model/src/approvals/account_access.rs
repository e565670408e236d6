//! The changes that let somebody into an account, although their subject is a parameter, an Edge or a CA.

use super::kinds::ChangeKind;
use crate::command::Command;
use crate::integrations::Integration;
use crate::state::State;
use crate::{PutIntegration, ReplaceAuthority, SetParameters, TrustAuthority};

/// The groups of parameters that have no part in a partner's login.
const GROUPS_WITHOUT_LOGINS: [&str; 19] = [
    "Activity",
    "Admin",
    "Cluster",
    "EventQueue",
    "Expiry",
    "Files",
    "Guards",
    "Http",
    "PartnerPage",
    "Quarantine",
    "Reports",
    "Tracking",
    "TransactionManager",
    "TransferLog",
    "Webhooks",
    // These four always wait.
    "Access",
    "Audit",
    "History",
    "Passwords",
];
/// The parameters of the other groups that let nobody into an account. A parameter that neither list covers waits as a change of accounts.
const PARAMETERS_WITHOUT_LOGINS: [&str; 14] = [
    "As2.maxMessageIds",
    "As2.maxReceipts",
    "As2.messageIdRetention",
    "Ftps.acceptUnclearEnd",
    "Gateway.Crypto.Alias",
    "Gateway.idleTimeout",
    "Gateway.maxEventStreams",
    "Gateway.maxUploads",
    "Links.maxLifetime",
    "Links.maxUploadSize",
    "Mail.maxPerRecipient",
    "Mail.maxPerSender",
    "Sftp.disabledAlgorithms",
    "Sftp.nistCurves",
];

fn affects_logins(parameter: &str) -> bool {
    let group = parameter.split('.').next().unwrap_or_default();
    !GROUPS_WITHOUT_LOGINS.contains(&group) && !PARAMETERS_WITHOUT_LOGINS.contains(&parameter)
}

/// Whether a change of something other than an account can let somebody into one.
pub(super) fn opens_accounts(state: &State, command: &Command) -> bool {
    match command {
        Command::Parameters(SetParameters { changes, .. }) => {
            // Nodes of the previous release do not know this parameter, and count it.
            let is_of_gate =
                |name: &str| name == crate::parameter_names::WHEN_IN_DOUBT && crate::gate::is_active(state);
            changes.iter().any(|change| affects_logins(&change.name) && !is_of_gate(&change.name))
        }
        // Invitations and password resets pass through this server.
        Command::Integrations(PutIntegration { name, .. }) if crate::grants::is_mail_server(state, name) => true,
        // The old server decides whether a password is right.
        Command::Integrations(PutIntegration { name, .. })
            if state.all_logins().any(|login| login.awaits_password_from(state) == Some(name)) =>
        {
            true
        }
        // An Edge states the partner's address, on which the networks of accounts and keys depend.
        Command::Integrations(PutIntegration { name, integration, .. }) if integration.kind == Integration::EDGE => {
            state
                .integrations
                .get(name)
                .is_none_or(|old| old.urls != integration.urls || old.secret != integration.secret)
        }
        // The cluster's CAs also vouch for the servers that check passwords.
        Command::Trust(TrustAuthority { .. } | ReplaceAuthority { .. }) => {
            state.integrations.values().any(|row| ChangeKind::of_integration(&row.kind) == ChangeKind::Access)
        }
        _ => false,
    }
}
