//! Names the ways around four eyes that the cluster cannot rule out, because it does not see who types a password.

use std::collections::BTreeSet;

use super::keyholders::{has_two_people, keeps_password_authors, name_of};
use super::{ApprovalRequest, ChangeKind};
use crate::administrators::administrator_named;
use crate::names::LoginName;
use crate::parameter_names::KEEP_PASSWORD_AUTHORS;
use crate::partners::SshAccessChange;
use crate::{AdministratorRole, ChangeSshAccess, Command, Feature, Password, PutAccount, State};

fn guards_files(state: &State) -> bool {
    state.approvals.policy().is_some_and(|policy| policy.holds(ChangeKind::Files))
}

fn password_of(state: &State, name: &str) -> Option<String> {
    Some(format!("{name}'s password {}", administrator_named(state, name)?.password_origin()?))
}

/// Whether there are several approvers, but `Access.keepPasswordAuthors` lets none of them approve another's request.
pub fn are_approvers_one_person(state: &State) -> bool {
    keeps_password_authors(state) && super::approvers(state).count() >= 2 && !has_two_people(state)
}

/// Whether switching `Access.keepPasswordAuthors` on would leave four eyes without two people.
pub fn depends_on_replaced_passwords(state: &State) -> bool {
    let mut strict = state.clone();
    crate::parameters::set_without_history(&mut strict, KEEP_PASSWORD_AUTHORS, "true".to_owned(), "", state.clock_ms());
    state.approvals.policy().is_some() && has_two_people(state) && !has_two_people(&strict)
}

/// The warnings about the current policy; none while four eyes is off.
pub fn doubts_about_policy(state: &State) -> Vec<String> {
    let Some(policy) = state.approvals.policy() else { return Vec::new() };
    let staff = state.administrators.values().filter(|row| row.enabled && row.role != AdministratorRole::Auditor);
    let passwords: Vec<_> = staff.filter_map(|row| password_of(state, row.name.as_str())).collect();
    let mut doubts = vec![
        "the cluster cannot know whether two names belong to one person, such as a leaver who has returned, or who has typed a \
         password on a node's host: check that each approver is a different person"
            .to_owned(),
    ];
    if !passwords.is_empty() && keeps_password_authors(state) {
        doubts.push(format!(
            "the author of a password counts as its holder, except on a node's host ({})",
            passwords.join("; ")
        ));
    } else if !passwords.is_empty() {
        doubts.push(format!(
            "whoever sets a password can replace it in its owner's name, and may then count as two people ({}): have each owner \
             confirm in person that they can log in",
            passwords.join("; ")
        ));
    }
    let people = super::approvers(state).filter_map(|row| row.password.directory_person());
    for source in people.map(|person| &person.directory).collect::<BTreeSet<_>>() {
        doubts.push(format!(
            "the managers of groups in {source} can add approvers without an approval: require two people for that change there"
        ));
    }
    if state.audit.counted_rows() * 10 >= state.parameters.audit_rows_max().saturating_mul(9) {
        let text = "the audit log is at or near Audit.maxRecords, and four eyes keeps administrators' rows: raise the limit, because \
            their routine work stops at twice its value";
        doubts.push(text.to_owned());
    }
    let for_files = [
        (
            true,
            "whoever has set a partner's password or SSH key may read its files without an approval: 'flotilla review access' \
             names the recorded authors; have the partners replace these credentials",
        ),
        (
            !policy.holds(ChangeKind::Accounts) && !state.formats().has(Feature::StaffPermits),
            "one person can set a partner's password and read its files: add the kind accounts, or finish the upgrade",
        ),
        (
            !policy.holds(ChangeKind::Backups) && !state.formats().has(Feature::StaffPermits),
            "one person with the right to handle files can read them all from a backup: add the kind backups, or finish the upgrade",
        ),
    ];
    let present = for_files.into_iter().filter(|(applies, _)| *applies && guards_files(state));
    doubts.extend(present.map(|(_, text)| text.to_owned()));
    doubts
}

/// The origins of a login's credentials, if four eyes depends on them. `shown` may withhold the maker of a partner's credential.
pub fn doubts_about_login(state: &State, login: &LoginName, shown: impl Fn(&str) -> String) -> Vec<String> {
    match login {
        LoginName::Administrator(name) => {
            let row = state.administrators.get(name).filter(|_| state.approvals.policy().is_some());
            let origin = row.and_then(|row| Some(format!("password {}", row.password_origin()?)));
            let approver = row.filter(|row| row.role == AdministratorRole::Administrator);
            let doubt = approver.map(|_| "four eyes cannot verify that no other approver holds this login".to_owned());
            origin.into_iter().chain(doubt).collect()
        }
        LoginName::Partner(name) => {
            let Some(row) = state.partners.login_row(name).filter(|_| guards_files(state)) else { return Vec::new() };
            let password = row.password.hash().map(|_| match &row.password_record.maker {
                Some(maker) => format!("password is from {}", shown(&maker.name)),
                None => "password has no recorded author".to_owned(),
            });
            let authors: BTreeSet<_> = state.partners.ssh_keys_of(name).map(|key| shown(&key.added_by)).collect();
            password.into_iter().chain(authors.into_iter().map(|author| format!("SSH key is from {author}"))).collect()
        }
    }
}

fn sets_partner_credential(command: &Command) -> bool {
    matches!(
        command,
        Command::Partners(
            PutAccount(PutAccount { password: Some(Password::Hash(_)), .. })
                | ChangeSshAccess { change: SshAccessChange::PutKey(_), .. }
        )
    )
}

/// The additions to an approval's audit row. Origins are named even if they differ, because one person may be behind a chain of logins.
pub(super) fn doubts_about_approval(state: &State, row: &ApprovalRequest, commands: &[Command]) -> Vec<String> {
    if !state.formats().has(Feature::StaffPermits) {
        return Vec::new();
    }
    let requester = name_of((&row.origin, row.credential.as_str()));
    let people: BTreeSet<_> = row.approved_by.iter().map(String::as_str).chain(requester).collect();
    let mut doubts: Vec<_> = people.into_iter().filter_map(|name| password_of(state, name)).collect();
    if guards_files(state) && commands.iter().any(sets_partner_credential) {
        doubts.push(format!("{} may hold the partner's credential, and read its files with it", row.origin.who));
    }
    doubts
}
