//! Notices shown after a successful form submission. The URL holds only the notice's name, so a link cannot inject text into the page.

use flotilla_api::ClusterStatus;
use flotilla_model::grants::{
    administers, credentials_left_by, kept_credentials, kept_in_words, left_by, remedies_after, restored_by_source,
};
use flotilla_model::reviews::LoginName;
use flotilla_model::{AccountName, LaneName, NodeId, State};

/// The number of leavers whose remedies one notice shows.
pub(super) const SUBJECTS_MAX: usize = 10;

/// The notices, keyed by the value of `?done=`.
const NOTICES: &[(&str, &str)] = &[
    ("account-removed", "The account was removed."),
    (
        "account-returns",
        "The account was removed, but its directory or provider can create it again, enabled. Check that the person has no access there.",
    ),
    ("account-saved", "The account was saved."),
    ("integration-saved", "The integration was saved. Test it now."),
    ("integration-removed", "The integration was removed."),
    ("provider-removed", "The integration was removed. Its administrators can no longer log in."),
    ("site-saved", "The site was saved. Test it now."),
    ("site-paused", "Files wait until you resume."),
    ("site-resumed", "The pause has ended."),
    ("site-removed", "The site was removed."),
    ("host-key-trusted", "The host key is trusted. Test the site again to check the login."),
    ("pgp-key-generated", "The key was generated. Download the public key and send it to your partners."),
    ("pgp-key-imported", "The key was imported. Compare its fingerprint with the one that its owner gave you."),
    ("pgp-key-removed", "The key was removed."),
    (
        "as2-partner-saved",
        "The partner was saved. Confirm its fingerprints, send it the sheet, and test the connection.",
    ),
    ("as2-partner-removed", "The partner was removed."),
    ("as2-identity-saved", "The identity was added. Name it in the settings of your partners."),
    ("as2-identity-removed", "The identity was removed."),
    ("retention-saved", "The retention rule was saved."),
    ("retention-removed", "The retention rule was removed."),
    ("expectation-saved", "The expectation was saved."),
    ("expectation-removed", "The expectation was removed."),
    ("group-saved", "The group was saved."),
    ("group-removed", "The group was removed."),
    ("administrator-disabled", "The administrator is disabled. Their sessions and API tokens were revoked."),
    ("administrator-enabled", "The administrator can log in again."),
    ("administrator-made", "The administrator was added."),
    ("administrator-removed", "The administrator was removed."),
    (
        "administrator-returns",
        "The administrator was removed, but their directory or provider can add them again, enabled. Check that they have no access there.",
    ),
    ("administrator-saved", "The role was changed."),
    ("administrator-unlocked", "The administrator can log in again."),
    ("approval-applied", "The request is approved, and the change was made."),
    ("approval-explained", "The reason was saved."),
    ("approval-granted", "The request is approved. Its requester can now repeat the operation."),
    ("approval-rejected", "The request was rejected."),
    ("approval-waiting", "Your approval was recorded. The request needs one more."),
    ("approval-withdrawn", "The request was withdrawn."),
    ("four-eyes-saved", "The settings of four eyes were saved."),
    ("authority-distrusted", "The CA was removed. All nodes refuse its certificates."),
    ("authority-renewed", "The node has a new CA. The old one stays trusted until you remove it."),
    ("authority-trusted", "All nodes trust the CAs in the file."),
    ("certificate-deleted", "The certificate and its key were deleted."),
    ("certificate-imported", "The certificate was imported."),
    ("certificate-made", "The certificate was issued."),
    ("certificate-revoked", "The certificate was revoked. All nodes refuse it."),
    ("client-certificate-added", "The client certificate was added."),
    ("client-certificate-removed", "The client certificate was removed. All nodes refuse it."),
    ("link-made", "The link is being mailed."),
    ("link-revoked", "The link was revoked."),
    ("archived-file-removed", "The file was removed from the archive."),
    ("resubmitted", "The file is in the queue again."),
    ("file-deleted", "The file was deleted."),
    ("file-put", "The file was stored."),
    ("file-moved", "The file or folder was moved."),
    ("folder-made", "The folder was created."),
    ("password-retried", "The partner's next password is tried at the old server."),
    ("file-released", "The file is back in its folder, and its route continues."),
    ("schedule-started", "The run has started."),
    ("key-added", "The SSH key was added."),
    ("key-removed", "The SSH key was removed."),
    ("login-removed", "The login was removed."),
    ("login-saved", "The login was saved."),
    ("manager-started", "Processing has started."),
    ("manager-stopped", "Processing has stopped. Steps in progress can finish."),
    ("moved", "The order of promotion was changed."),
    ("parameter-reset", "The setting was reset to its default on all nodes."),
    ("parameter-set", "The setting was changed on all nodes."),
    ("parameters-imported", "The settings were changed on all nodes."),
    ("password-reset", "The password was reset."),
    ("renewed", "The certificate was renewed. The node is now using it."),
    ("request-dropped", "The request and its key were deleted."),
    ("request-made", "The request was created. Download it and send it to the CA."),
    ("route-removed", "The route was removed."),
    ("route-set", "The route was saved. It applies to new files and events."),
    ("second-factor-confirmed", "The second factor is active. Your next login will require a code."),
    ("second-factor-reset", "The second factor was reset."),
    ("encryption-on", "Encryption is on. The nodes are converting what is stored."),
    ("data-key-added", "The new data key encrypts all new data."),
    ("data-key-retiring", "The nodes are converting the key's data. The key then disappears."),
    ("secret-changes", "The nodes are switching to the new secret."),
    ("secret-finished", "The change is complete. The old secret is refused."),
    ("server-leaves", "The node is being drained. Remove it when nothing is left."),
    ("server-removed", "The node was removed. Its process will exit automatically."),
    ("server-stays", "The node stays in the cluster."),
    ("session-ended", "The session was ended."),
    ("settings-saved", "The settings were saved."),
    ("settings-unchanged", "Nothing was changed, because the settings already have these values."),
    ("sessions-ended", "All sessions were ended."),
    ("switched-on", "The feature is switched on."),
    (
        "token-revoked",
        "The API token was revoked. If it has leaked, reject its open requests, and check the audit log.",
    ),
    ("upload-cancelled", "The upload was cancelled, and the received part was deleted."),
    ("zone-saved", "The zone was saved."),
];

/// Extracts the name of the notice from a query string.
pub(super) fn name(query: &str) -> Option<String> {
    query.split('&').find_map(|pair| pair.strip_prefix("done=")).map(str::to_owned)
}

/// Some notice names are followed by `:` and a subject, which must exist in the cluster.
pub(super) fn text(name: &str, state: &State, cluster: &ClusterStatus) -> Option<String> {
    match name.split_once(':') {
        Some(("handed-over", node)) => {
            let node = node.parse().ok().map(NodeId).filter(|node| state.members.contains(node))?;
            Some(format!("The primary is now {}.", cluster.label(node)))
        }
        Some(("lane-changed", lane)) => {
            let (_, lane) = state.queue.lane(&LaneName::parse(lane).ok()?)?;
            Some(format!("Lane {} is {}.", lane.name, if lane.is_paused { "paused" } else { "running" }))
        }
        Some((name, "zone-rules-off")) if !state.members.spans_zones() => Some(format!(
            "{} The zone rules no longer apply, so all copies of a new file may be in one data centre.",
            fixed(name)?
        )),
        _ => fixed(name).map(str::to_owned),
    }
}

/// The notice about a new password or a leaver, with the credentials that stay valid. Anybody can type the address, so only a reader who
/// could have made the change gets the list.
pub(super) fn with_kept(name: &str, state: &State, reader: &str) -> Option<String> {
    let (name, subjects) = name.split_once(':')?;
    let remarks = subjects.split(',').take(SUBJECTS_MAX).map(|subject| kept_remark(name, subject, state, reader));
    let mut remarks = remarks.collect::<Option<String>>()?;
    if subjects.split(',').count() > SUBJECTS_MAX {
        remarks.push_str(" More administrators have left: the access review lists the credentials that they have set.");
    }
    Some(format!("{}{remarks}", fixed(name)?))
}

fn kept_remark(name: &str, subject: &str, state: &State, reader: &str) -> Option<String> {
    let subject = AccountName::parse(subject).ok()?;
    let is_partner = matches!(name, "account-saved" | "login-saved");
    let may_read = administers(state, reader, is_partner.then_some(state.partners.account_of(&subject)));
    let is_leaver = matches!(
        name,
        "administrator-disabled" | "administrator-removed" | "administrator-returns" | "provider-removed"
    );
    let has_remedies = is_leaver || name == "administrator-saved";
    let mut remedies = if has_remedies && may_read { remedies_after(state, subject.as_str()) } else { Vec::new() };
    let saved = state.administrators.get(&subject).filter(|_| name == "administrator-saved" && may_read);
    remedies.extend(saved.and_then(|row| restored_by_source(&subject, &row.password)));
    let kept = match name {
        _ if is_partner => kept_in_words(&kept_credentials(state, &LoginName::Partner(subject))),
        "password-reset" => kept_in_words(&kept_credentials(state, &LoginName::Administrator(subject))),
        "administrator-saved" => kept_in_words(&credentials_left_by(state, subject.as_str())),
        _ if is_leaver => kept_in_words(&left_by(state, subject.as_str())),
        _ => return None,
    };
    let remark = kept.filter(|_| may_read).map(|kept| format!(" But {kept}.")).unwrap_or_default();
    let next = if remedies.is_empty() { String::new() } else { format!(" Next steps: {}.", remedies.join("; ")) };
    Some(format!("{remark}{next}"))
}

fn fixed(name: &str) -> Option<&'static str> {
    NOTICES.iter().find(|(known, _)| *known == name).map(|(_, text)| *text)
}

#[cfg(test)]
mod tests {
    use super::{SUBJECTS_MAX, State, fixed, name, with_kept};

    #[test]
    fn the_notice_of_a_removed_provider_says_if_it_leaves_people_out() {
        let of =
            |count| with_kept(&format!("provider-removed:{}", vec!["ann"; count].join(",")), &State::default(), "");
        assert_eq!(of(2).as_deref(), fixed("provider-removed"));
        assert!(of(SUBJECTS_MAX + 1).unwrap().contains("More administrators have left"));
        assert_eq!(with_kept("provider-removed:ann,<b>", &State::default(), ""), None);
    }

    #[test]
    fn only_predefined_notices_are_shown() {
        let of = |query| fixed(&name(query)?);
        assert_eq!(of("state=dead&done=file-deleted"), Some("The file was deleted."));
        for query in ["", "done=", "done=<script>", "undone=file-deleted"] {
            assert_eq!(of(query), None, "{query}");
        }
    }
}
