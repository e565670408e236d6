//! The lists by which release 0.10 sorts parameters under four eyes. They also apply to names that have no declaration.

use super::rules::has_gate;
use crate::configuration::access::AccessArea;
use crate::parameter_names::{ACTIVITY_RETENTION, WHEN_IN_DOUBT};
use crate::state::State;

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

pub(crate) fn undeclared_area(state: &State, name: &str) -> AccessArea {
    let deletes_history = name == ACTIVITY_RETENTION && state.history.is_begun();
    // Nodes of release 0.10 do not know this parameter, and count it.
    let is_of_gate = name == WHEN_IN_DOUBT && has_gate(state);
    if deletes_history || ["Access.", "Audit.", "History.", "Passwords."].iter().any(|group| name.starts_with(group)) {
        AccessArea::Controls
    } else if affects_logins(name) && !is_of_gate {
        AccessArea::Accounts
    } else {
        AccessArea::Other
    }
}
