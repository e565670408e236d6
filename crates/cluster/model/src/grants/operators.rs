//! The people who run the cluster, and the links in their mail.

use super::mail::{parameter, send_text};
use super::mail_limits::MailLimit;
use crate::{NodeId, State, parameter_names};

fn addresses<'a>(state: &'a State, name: &str) -> Vec<&'a str> {
    distinct_addresses(parameter(state, name).unwrap_or_default())
}

/// A list that is copied from a mail program has semicolons.
fn distinct_addresses(list: &str) -> Vec<&str> {
    let mut addresses: Vec<&str> = Vec::new();
    for address in list.split([',', ';']).map(str::trim) {
        if !address.is_empty() && !addresses.iter().any(|known| known.eq_ignore_ascii_case(address)) {
            addresses.push(address);
        }
    }
    addresses
}

/// The addresses in `Mail.operators`.
pub fn operator_addresses(state: &State) -> Vec<&str> {
    addresses(state, parameter_names::MAIL_OPERATORS)
}

/// The addresses that are reminded of everything that expires: `Expiry.mailTo`, or else the operators.
pub fn expiry_addresses(state: &State) -> Vec<&str> {
    let own = addresses(state, parameter_names::EXPIRY_MAIL_TO);
    if own.is_empty() { operator_addresses(state) } else { own }
}

/// Mails the operators and `others` about a change of access.
pub(crate) fn mail_staff(state: &mut State, others: &[String], subject: &str, body: &str) {
    let body = format!("{body}\n\nThe audit log has all such changes, including those beyond the limit on mails.\n");
    mail_operators(state, others, subject, &body);
}

/// Mails the operators and `others` about something that a full queue must not prevent. Each subject has its own limit.
pub(crate) fn mail_operators(state: &mut State, others: &[String], subject: &str, body: &str) {
    let list = format!("{},{}", operator_addresses(state).join(","), others.join(","));
    for address in distinct_addresses(&list) {
        let limit = MailLimit::of_recipient(state, subject, address);
        if limit.check(state).is_ok() && send_text(state, address, subject, body).is_ok() {
            limit.count(state);
        }
    }
}

/// The URL of `path` on the admin port of `node`, or of another member if `node` is unknown.
pub fn console_link(state: &State, node: NodeId, path: &str) -> Option<String> {
    let member = state.members.get(&node).or_else(|| state.members.values().next())?;
    Some(format!("{}{path}", member.admin_url.trim_end_matches('/')))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_address_of_a_pasted_list_counts_once() {
        assert_eq!(distinct_addresses("ann@x.org; bob@x.org, Ann@x.org;"), ["ann@x.org", "bob@x.org"]);
    }
}
