//! The groups of a person, groups in groups included.
//!
//! The search climbs from the person, one level at a time, so its cost does not grow with the directory. Active Directory has two
//! shortcuts, and both were rejected. Its matching rule for chains examines the whole domain. `tokenGroups` leaves out distribution groups,
//! and needs a right that hardened domains take away.

use std::collections::BTreeSet;

use flotilla_config::{DirectoryKind, DirectorySettings};
use ldap3_proto::proto::{LdapFilter, LdapSearchScope};

use crate::connection::{Connection, ConnectionError, NO_SUCH_OBJECT};
use crate::person::{Entry, is_same_dn};

/// Windows lets nobody log in who has more than about 1,000 security groups.
const GROUPS_MAX: usize = 5000;
/// Members that one search asks about.
const BATCH_MEMBERS: usize = 100;
/// The code of LDAP for too many results.
const SIZE_LIMIT_EXCEEDED: i64 = 4;
/// Asks for no attributes.
const NO_ATTRIBUTES: [&str; 1] = ["1.1"];

fn present(attribute: &str) -> LdapFilter {
    LdapFilter::Present(attribute.to_owned())
}

/// The DNs of all groups that an entry is in.
pub(crate) async fn groups_of(
    connection: &mut Connection,
    settings: &DirectorySettings,
    entry: &Entry<'_>,
) -> Result<Vec<String>, ConnectionError> {
    let attributes: &[&str] = match settings.kind {
        DirectoryKind::ActiveDirectory => &["member"],
        DirectoryKind::Ldap => &["member", "uniqueMember"],
    };
    // Groups often lie beside the people and not below the same entry.
    let base = domain_of(&settings.base_dn);
    let mut known: BTreeSet<String> = primary_group(connection, entry).await?.into_iter().collect();
    let mut waiting: Vec<String> = known.iter().chain([&entry.0.dn]).cloned().collect();
    while !waiting.is_empty() {
        let members = waiting.split_off(waiting.len().saturating_sub(BATCH_MEMBERS));
        let mut filters = Vec::new();
        for attribute in attributes {
            filters.extend(members.iter().map(|member| LdapFilter::Equality((*attribute).to_owned(), member.clone())));
        }
        let groups = connection
            .search((base.as_str(), LdapSearchScope::Subtree), LdapFilter::Or(filters), &NO_ATTRIBUTES)
            .await?;
        waiting.extend(groups.into_iter().map(|group| group.dn).filter(|group| known.insert(group.clone())));
        if known.len() > GROUPS_MAX {
            let message = format!("{} is in more than {GROUPS_MAX} groups", entry.0.dn);
            return Err(ConnectionError::Refused { code: SIZE_LIMIT_EXCEEDED, message });
        }
    }
    Ok(known.into_iter().collect())
}

/// Active Directory does not list a person as a `member` of their primary group, which is usually *Domain Users*.
async fn primary_group(connection: &mut Connection, entry: &Entry<'_>) -> Result<Option<String>, ConnectionError> {
    let Some(sid) = entry.primary_group_sid() else { return Ok(None) };
    let base = format!("<SID={sid}>");
    match connection.search((base.as_str(), LdapSearchScope::Base), present("objectClass"), &NO_ATTRIBUTES).await {
        Err(ConnectionError::Refused { code: NO_SUCH_OBJECT, .. }) => {
            tracing::warn!(dn = entry.0.dn, sid, "the directory does not show the primary group of a person");
            Ok(None)
        }
        found => Ok(found?.pop().map(|group| group.dn)),
    }
}

/// Why a mapped group admits nobody.
pub(crate) async fn problem_of_group(
    connection: &mut Connection,
    settings: &DirectorySettings,
    dn: &str,
) -> Result<Option<String>, ConnectionError> {
    let place = || (dn, LdapSearchScope::Base);
    match connection.search(place(), present("objectClass"), &NO_ATTRIBUTES).await {
        Ok(found) if !found.is_empty() => {}
        Ok(_) | Err(ConnectionError::Refused { code: NO_SUCH_OBJECT, .. }) => {
            return Ok(Some("does not exist in the directory".to_owned()));
        }
        Err(error @ ConnectionError::Refused { .. }) => return Ok(Some(format!("cannot be read: {error}"))),
        Err(error) => return Err(error),
    }
    let base = domain_of(&settings.base_dn);
    if !is_within(dn, &base) {
        return Ok(Some(format!("lies outside {base}, where groups are searched")));
    }
    let by_dn = LdapFilter::Or(vec![present("member"), present("uniqueMember")]);
    let only_by_name = LdapFilter::And(vec![present("memberUid"), LdapFilter::Not(Box::new(by_dn))]);
    let found = connection.search(place(), only_by_name, &NO_ATTRIBUTES).await?;
    Ok((!found.is_empty()).then(|| "lists its members in memberUid, and only member and uniqueMember count".to_owned()))
}

fn is_within(dn: &str, base: &str) -> bool {
    is_same_dn(dn, base) || dn.match_indices(',').any(|(at, _)| is_same_dn(&dn[at + 1..], base))
}

/// The parts of a DN that name its domain: `dc=example,dc=org`. All of it, if there are none.
fn domain_of(dn: &str) -> String {
    let is_domain = |part: &&str| part.trim_start().get(..3).is_some_and(|start| start.eq_ignore_ascii_case("dc="));
    let parts: Vec<&str> = dn.split(',').filter(is_domain).collect();
    if parts.is_empty() { dn.to_owned() } else { parts.join(",") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_are_sought_in_the_whole_domain() {
        assert_eq!(domain_of("ou=people,DC=example, dc=org"), "DC=example, dc=org");
        assert_eq!(domain_of("ou=people,o=company"), "ou=people,o=company");
        assert!(is_within("cn=ops, DC=Example,DC=org", "dc=example, dc=org"));
        assert!(!is_within("cn=ops,ou=groups,o=company", "ou=people,o=company"));
    }
}
