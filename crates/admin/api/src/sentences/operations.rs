//! The titles of requests whose effect on a row does not describe them.

use super::labels::plain_label;

/// The subject of the audit log replaces `{}`.
const TITLES: &[(&str, &str)] = &[
    ("account.invite", "Invite {}"),
    ("account.put", "Save the partner {}"),
    ("account.put-with-password", "Set the password of the partner {}"),
    ("account.remove", "Remove the partner {}"),
    ("account.reset-password-trials", "Reset the password trials of {}"),
    ("acme.put", "Order the certificate {} from a public CA"),
    ("acme.remove", "Stop ordering the certificate {}"),
    ("acme.renew", "Renew the certificate {}"),
    ("administrator-certificate.add", "Add a client certificate of {}"),
    ("administrator-certificate.remove", "Remove a client certificate of {}"),
    ("api-token.create", "Create the API token {}"),
    ("api-token.revoke", "Revoke the API token {}"),
    ("archive.remove", "Remove the {}"),
    ("audit.replace-key", "Replace the audit log's signing key with {}"),
    ("authority.generate", "Create a new {}"),
    ("authority.remove", "Remove the CA {}"),
    ("authority.renew", "Renew the {}"),
    ("authority.replace", "Change to the CA {}"),
    ("authority.trust", "Trust the CA {}"),
    ("certificate.delete-request", "Delete the certificate request {}"),
    ("certificate.import-reply", "Import the CA's reply for the certificate {}"),
    ("clock.confirm", "Set {} to that of the nodes' clocks"),
    ("cluster.backup", "Take a backup ({})"),
    ("configuration.apply", "Apply a configuration ({})"),
    ("encryption.enable", "Switch encryption on, with {}"),
    ("encryption.retire", "Retire {}"),
    ("encryption.rotate", "Change to {}"),
    ("erasure.drop-history", "Erase the history {}"),
    ("erasure.request", "Start an erasure"),
    ("event.cancel", "Cancel waiting work ({})"),
    ("event.discard", "Discard failed work ({})"),
    ("event.reject", "Reject held files ({})"),
    ("event.release", "Release held files ({})"),
    ("event.resolve", "Settle an unknown outcome ({})"),
    ("event.retry", "Retry failed work ({})"),
    ("file.begin-import", "Begin the import of files for {}"),
    ("file.delete-unavailable", "Delete the unavailable file {}"),
    ("file.end-import", "End the import of files for {}"),
    ("file.get", "Download {}"),
    ("file.make-folder", "Create the folder {}"),
    ("file.put", "Upload {}"),
    ("file.read", "Read files of {} in a test"),
    ("four-eyes.set", "Change the settings of four eyes"),
    ("guard.set", "Change the sequence or the usual size of the {}"),
    ("key.use", "Use a private key in a test for {}"),
    ("late-files.restore", "Restore late changes of the old cluster ({})"),
    ("link.add", "Mail a link to {}"),
    ("link.renew", "Renew links ({})"),
    ("login.put-with-password", "Set the password of the login {}"),
    ("member.admit", "Add the node {}"),
    ("member.keep", "Keep {} in the cluster"),
    ("member.leave", "Drain {} for its removal"),
    ("member.move", "Move {} in the order of promotion"),
    ("member.remove", "Remove {}"),
    ("member.set-zone", "Set the zone of {}"),
    ("parameter.import", "Import {}"),
    ("partner-factor.confirm", "Confirm the second factor of the partner {}"),
    ("partner-factor.enrol", "Set up a second factor for the partner {}"),
    ("partner-factor.remove", "Remove the second factor of the partner {}"),
    ("quarantine.delete", "Delete the quarantined file {}"),
    ("quarantine.release", "Release the quarantined file {}"),
    ("record.discard", "Discard the damaged {} of the history"),
    ("record.erase", "Erase the records of {}"),
    ("reserve.cancel-hand-over", "Cancel the hand-over to the reserve"),
    ("reserve.hand-over", "Close the cluster for a hand-over to {}"),
    ("reserve.restore-late-files", "Restore the late files of {}"),
    ("root-key.change", "Change the root key of {}"),
    ("route.set-counter", "Set a counter of {}"),
    ("second-factor.confirm", "Confirm the second factor of {}"),
    ("second-factor.enrol", "Set up a second factor for {}"),
    ("second-factor.reset", "Reset the second factor of {}"),
    ("secret.export", "Export the cluster secret {}"),
    ("secret.finish-rotation", "Finish the rotation to the cluster secret {}"),
    ("secret.rotate", "Rotate the cluster secret"),
    ("ssh-host-key.put", "Import the SSH host key {}"),
    ("ssh-host-key.remove", "Remove the SSH host key {}"),
    ("ssh-key.put", "Add the SSH key {}"),
    ("ssh-key.remove", "Remove the SSH key {}"),
    ("transaction-manager.start", "Start processing on {}"),
    ("transaction-manager.stop", "Stop processing on {}"),
    ("transfer.resend", "Send {} again"),
    ("transfer.resubmit", "Run all steps again for {}"),
];

/// Turns `administrator.disable` with the subject `bob` into `Disable the administrator bob`.
pub(super) fn operation_title(operation: &str, subject: &str) -> String {
    if let Some((_, title)) = TITLES.iter().find(|(known, _)| *known == operation) {
        return title.replace("{}", &without_event_numbers(operation, subject)).trim_end().to_owned();
    }
    let words = operation.replace('-', " ");
    let title = match words.split_once('.') {
        Some((noun, "put")) => format!("Save the {noun} {subject}"),
        Some((noun, verb)) if subject.starts_with(&format!("{noun} ")) => format!("{} {subject}", plain_label(verb)),
        Some((noun, verb)) if verb.contains(' ') => format!("{} for the {noun} {subject}", plain_label(verb)),
        Some((noun, verb)) => format!("{} the {noun} {subject}", plain_label(verb)),
        None => format!("{} {subject}", plain_label(&words)),
    };
    title.trim_end().to_owned()
}

/// Turns `2 events: 7-8` into `2 cases`.
fn without_event_numbers(operation: &str, subject: &str) -> String {
    match subject.split_once(" events: ").filter(|_| operation.starts_with("event.")) {
        Some(("1", _)) => "1 case".to_owned(),
        Some((count, _)) => format!("{count} cases"),
        None => subject.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_title_begins_with_its_verb_and_keeps_its_subject() {
        for (operation, subject, title) in [
            ("administrator.disable", "bob", "Disable the administrator bob"),
            ("file.get", "in/pay-b.xml of ann", "Download in/pay-b.xml of ann"),
            ("grant.revoke", "grant 4", "Revoke grant 4"),
            ("join-token.create", "", "Create the join token"),
            ("clock.confirm", "the cluster's time", "Set the cluster's time to that of the nodes' clocks"),
            ("event.retry", "2 events: 7-8", "Retry failed work (2 cases)"),
            ("group.put", "banks", "Save the group banks"),
            ("member.move", "node 2", "Move node 2 in the order of promotion"),
            ("secret.rotate", "", "Rotate the cluster secret"),
        ] {
            assert_eq!(operation_title(operation, subject), title);
        }
    }
}
