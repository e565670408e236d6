//! Turns audit log rows into sentences.

use flotilla_api::AuditView;
use flotilla_api::sentences::setting_groups::{GROUPS, SettingGroup};

/// Logins, logouts, reads and housekeeping, which a list of changes omits.
pub(super) const NO_CHANGES: &[&str] =
    &["session.open", "session.end", "data.read", "file.get", "file.read", "audit.link"];

/// The sentence for each operation; `{}` is replaced by the subject.
const DEEDS: &[(&str, &str)] = &[
    ("account.invite", "invited {}"),
    ("account.learn-password", "learned the password of {} from the old server"),
    ("account.put", "changed the partner {}"),
    ("account.put-with-password", "set the password of the partner {}"),
    ("account.remove", "removed the partner {}"),
    ("account.reset-password-trials", "allowed further passwords of {} at the old server"),
    ("acme.put", "ordered the certificate {} from a public CA"),
    ("acme.remove", "stopped ordering the certificate {}"),
    ("acme.renew", "renewed the certificate {}"),
    ("administrator.disable", "disabled the administrator {}"),
    ("administrator.enable", "enabled the administrator {}"),
    ("administrator.lock", "locked the administrator {} after failed logins"),
    ("administrator.put", "changed the administrator {}"),
    ("administrator.remove", "removed the administrator {}"),
    ("administrator.unlock", "unlocked the administrator {}"),
    ("administrator-certificate.add", "added a client certificate of {}"),
    ("administrator-certificate.remove", "removed a client certificate of {}"),
    ("api-token.create", "created the API token {}"),
    ("api-token.revoke", "revoked the API token {}"),
    ("approval.approve", "approved {}"),
    ("approval.expire", "ended the undecided or unused {}"),
    ("approval.explain", "gave the reason for {}"),
    ("approval.give-back", "kept the approval after a failure of {}"),
    ("approval.reject", "rejected {}"),
    ("approval.request", "asked for approval of {}"),
    ("approval.resume", "resumed the operation of {}"),
    ("approval.withdraw", "withdrew {}"),
    ("audit.link", "linked the audit log to {}"),
    ("audit.replace-key", "replaced the audit log's signing key with {}"),
    ("audit.shorten", "removed old rows; the audit log began at {}"),
    ("authority.generate", "created a CA: {}"),
    ("authority.remove", "removed the CA {}"),
    ("authority.renew", "renewed the CA of {}"),
    ("authority.replace", "replaced the CA {}"),
    ("authority.trust", "trusted the CA {}"),
    ("credentials.skip-mail", "changed credentials of {}, who could not be mailed"),
    ("certificate.delete", "deleted the certificate {}"),
    ("certificate.delete-request", "deleted the certificate request {}"),
    ("certificate.export", "exported the certificate {} with its key"),
    ("certificate.generate", "issued the certificate {}"),
    ("certificate.import", "imported the certificate {}"),
    ("certificate.import-reply", "imported the certificate {} from its CA"),
    ("certificate.renew", "renewed the certificate {}"),
    ("certificate.request", "requested the certificate {}"),
    ("certificate.revoke", "revoked the certificate {}"),
    ("clock.confirm", "confirmed the nodes' clocks, and set {} to theirs"),
    ("cluster.backup", "made a backup"),
    ("cluster.backup-damaged", "found the last backup damaged"),
    ("cluster.backup-verified", "verified a backup"),
    ("cluster.recover", "recovered {}"),
    ("cluster.restore", "restored the cluster from a backup"),
    ("configuration.apply", "made {} together"),
    ("configuration.undo", "let a configuration file undo an emergency change of {}"),
    ("data.read", "read {}"),
    ("erasure.drop-history", "dropped the history of events {}"),
    ("erasure.request", "started erasing deleted contents"),
    ("encryption.enable", "switched encryption on, with {}"),
    ("encryption.retire", "began to retire {}"),
    ("encryption.rotate", "added {}"),
    ("event.cancel", "cancelled {}"),
    ("event.discard", "discarded {}"),
    ("event.reject", "rejected {}"),
    ("event.release", "released {}"),
    ("event.resolve", "resolved the unknown outcome of {}"),
    ("event.retry", "retried {}"),
    ("expectation.put", "changed the expectation {}"),
    ("expectation.remove", "removed the expectation {}"),
    ("file.begin-import", "began to import files into {}"),
    ("file.delete", "deleted the file {}"),
    ("file.delete-unavailable", "deleted an unavailable file ({})"),
    ("file.end-import", "ended the import of files into {}"),
    ("file.get", "downloaded the file {}"),
    ("file.import", "imported files into {}"),
    ("file.make-folder", "made the folder {}"),
    ("file.move", "moved {}"),
    ("file.put", "put the file {}"),
    ("file.read", "read files of {} in a test"),
    ("key.use", "used a private key in a test for {}"),
    ("four-eyes.emergency", "made an EMERGENCY change without approval: {}"),
    ("four-eyes.set", "changed the settings of four eyes"),
    ("grant.revoke", "revoked the {}"),
    ("group.put", "changed the partner group {}"),
    ("group.remove", "removed the partner group {}"),
    ("route.set-counter", "set the next number of a counter of {}"),
    ("guard.set", "changed the sequence or the usual size of the {}"),
    ("integration.pause", "paused {}"),
    ("integration.put", "set up the integration {}"),
    ("integration.remove", "removed the integration {}"),
    ("integration.resume", "resumed {}"),
    ("join-token.create", "created a join token"),
    ("lane.set", "changed the lane {}"),
    ("late-files.restore", "restored late changes of the old cluster: {}"),
    ("login.put", "saved the login {}"),
    ("login.put-with-password", "set the password of the login {}"),
    ("login.remove", "removed the login {}"),
    ("member.admit", "added the node {}"),
    ("member.keep", "kept {} in the cluster"),
    ("member.leave", "started draining {} for removal"),
    ("member.move", "moved {} in the order of promotion"),
    ("member.remove", "removed {}"),
    ("member.set-zone", "removed the zone of {}"),
    ("parameter.import", "imported {}"),
    ("partner-factor.confirm", "confirmed the second factor of the partner {}"),
    ("partner-factor.enrol", "set up a second factor for the partner {}"),
    ("partner-factor.recover", "used a recovery code of the partner {}"),
    ("partner-factor.remove", "removed the second factor of the partner {}"),
    ("partner-factor.renew-codes", "made new recovery codes for the partner {}"),
    ("partner-factor.switch-on", "switched on the second factor of the partner {}"),
    ("connection.end", "ended a connection of {}"),
    ("partner-session.end", "ended a partner's session"),
    ("primary.hand-over", "changed the primary: {}"),
    ("link.add", "mailed a link to {}"),
    ("link.renew", "renewed {} of the suspended links"),
    ("archive.remove", "removed the {}"),
    ("quarantine.delete", "deleted the file {} from the quarantine"),
    ("quarantine.release", "released the file {} from the quarantine"),
    ("record.discard", "discarded the damaged {} of the history"),
    ("record.erase", "erased the records of {}"),
    ("reserve.cancel-hand-over", "cancelled the hand-over to the reserve"),
    ("reserve.hand-over", "closed the cluster for a hand-over to {}"),
    ("reserve.promote", "promoted the reserve {} after a hand-over"),
    ("reserve.promote-forced", "promoted the reserve {} by force"),
    ("reserve.restore-late-files", "began to restore the late files of {}"),
    ("root-key.change", "changed the root key of {}"),
    ("route.put", "changed the route of {}"),
    ("route.test", "tested a route of {} on a copy"),
    ("schedule.run", "started the schedule {}"),
    ("second-factor.confirm", "confirmed the second factor of {}"),
    ("second-factor.enrol", "set up a second factor for {}"),
    ("second-factor.reset", "reset the second factor of {}"),
    ("secret.export", "exported the cluster secret"),
    ("secret.finish-rotation", "finished rotating the cluster secret"),
    ("secret.rotate", "started rotating the cluster secret"),
    ("session.end", "ended a session"),
    ("session.open", "logged in"),
    ("shared-route.put", "changed the shared route {}"),
    ("shared-route.remove", "removed the shared route {}"),
    ("ssh-host-key.put", "imported the SSH host key {}"),
    ("ssh-host-key.remove", "removed the SSH host key {}"),
    ("ssh-key.put", "added an SSH key: {}"),
    ("ssh-key.remove", "removed an SSH key: {}"),
    ("sync.repair", "started the repair of {}"),
    ("sync.repair-refused", "could not repair {}"),
    ("transaction-manager.start", "started processing on {}"),
    ("transaction-manager.stop", "stopped processing on {}"),
    ("transfer.resend", "sent the archived files of {} again"),
    ("transfer.resubmit", "ran all steps again for {}"),
    ("upload.cancel", "cancelled the upload {}"),
];

/// Replaces a subject such as `1 events: 7` with the file that the row's change names, or else with a count.
fn without_event_numbers(subject: &str, row: &AuditView) -> String {
    let Some(count) = subject.split_once(" events: ").and_then(|(count, _)| count.parse::<u64>().ok()) else {
        return subject.to_owned();
    };
    let mut fields = row.changes.iter().flat_map(|change| &change.fields);
    let file = fields.find_map(|one| Some(one.field.split_once(" (")?.1.rsplit_once(')')?.0));
    match (file, count) {
        (Some(file), 1) => file.to_owned(),
        (None, 1) => "one case".to_owned(),
        _ => format!("{count} cases"),
    }
}

/// The part of the sentence that follows the person's name.
pub(super) fn deed(row: &AuditView) -> String {
    // Most routes are for files, so that kind is omitted.
    let subject = row.subject.strip_prefix("file.received of ").unwrap_or(&row.subject);
    // The subject of a request has the name of the held operation in the middle: `request 7: account.put ann`.
    let held = subject.split_once(": ").filter(|_| row.operation.starts_with("approval."));
    let request = held.map(|(request, held)| match held.split_once(' ') {
        Some((_, about)) => format!("{request} ({})", without_event_numbers(about, row)),
        None => request.to_owned(),
    });
    let subject = request.unwrap_or_else(|| without_event_numbers(subject, row));
    let before = row.before.as_deref();
    let after = row.after.as_deref();
    match (row.operation.as_str(), before, after) {
        ("parameter.set", Some(before), Some(after)) => format!("changed {subject} from {before} to {after}"),
        ("parameter.set", None, Some(after)) => format!("set {subject} to {after}"),
        ("parameter.set", _, None) => format!("reset {subject} to its default"),
        ("member.set-zone", _, Some(zone)) => format!("put {subject} in the zone {zone}"),
        ("account.put-with-password", None, _) => format!("added the partner {subject}"),
        ("administrator.put", None, _) => format!("added the administrator {subject}"),
        ("route.put", Some(_), None) => format!("removed the route of {subject}"),
        ("route.put", None, _) => format!("added a route for {subject}"),
        (operation, ..) => match DEEDS.iter().find(|(known, _)| *known == operation) {
            Some((_, sentence)) => sentence.replace("{}", &subject),
            // An operation from a later release, seen during a rolling upgrade.
            None => format!("{operation} {subject}"),
        },
    }
}

/// Like [`deed`], with a setting's label in place of the parameter's name.
pub(super) fn plain_deed(row: &AuditView) -> String {
    let mut settings = GROUPS.iter().flat_map(SettingGroup::settings);
    match settings.find(|(name, _)| *name == row.subject && row.operation == "parameter.set") {
        Some((_, label)) => deed(&AuditView { subject: format!("“{label}”"), ..row.clone() }),
        None => deed(row),
    }
}

/// The names of all operations in the audit log, for a drop-down list.
pub(super) fn operations() -> impl Iterator<Item = &'static str> {
    DEEDS.iter().map(|(operation, _)| *operation).chain(["parameter.set"])
}

#[cfg(test)]
mod tests {
    use flotilla_api::from_ms;

    use super::*;

    fn told(operation: &str, before: Option<&str>, after: Option<&str>) -> String {
        deed(&AuditView {
            id: 1,
            at: from_ms(0),
            who: "ada".to_owned(),
            remote: String::new(),
            operation: operation.to_owned(),
            subject: "x".to_owned(),
            before: before.map(str::to_owned),
            after: after.map(str::to_owned),
            changes: Vec::new(),
            credential: None,
            previous: None,
            hash: String::new(),
            signature: None,
        })
    }

    #[test]
    fn audit_rows_are_rendered_as_sentences() {
        assert_eq!(told("parameter.set", Some("6"), Some("8")), "changed x from 6 to 8");
        assert_eq!(told("parameter.set", Some("6"), None), "reset x to its default");
        assert_eq!(told("account.put-with-password", None, Some("enabled")), "added the partner x");
        assert_eq!(told("member.leave", None, None), "started draining x for removal");
        assert_eq!(told("new.thing", None, None), "new.thing x");
    }

    /// There is no central list of operations: each name appears where the operation is recorded.
    #[test]
    fn every_operation_has_a_sentence() {
        let sources = [
            include_str!("../../../cluster/model/src/approvals/gate.rs"),
            include_str!("../../../cluster/model/src/approvals/decisions.rs"),
            include_str!("../../../cluster/model/src/apply/operations.rs"),
            include_str!("../../../cluster/model/src/apply/clock_confirmation.rs"),
            include_str!("../../../cluster/model/src/audit/record.rs"),
            include_str!("../../../cluster/model/src/audit/evidence_changes.rs"),
            include_str!("../../../cluster/model/src/configuration/batches.rs"),
            include_str!("../../../node/src/setup/recover/mod.rs"),
            include_str!("../../rest/src/resources/route_test.rs"),
            include_str!("../../rest/src/resources/sync.rs"),
        ];
        let is_operation = |text: &&str| {
            let is_plain = |part: &str| part.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'-');
            text.split_once('.')
                .is_some_and(|(noun, verb)| noun.len() > 2 && verb.len() > 2 && is_plain(noun) && is_plain(verb))
        };
        let named: Vec<&str> = sources.iter().flat_map(|source| source.split('"')).filter(is_operation).collect();
        assert!(named.len() > 40, "{named:?}");
        for operation in named {
            assert!(operations().any(|known| known == operation), "{operation} has no sentence");
        }
    }
}
