//! Finds the groups of a person, including nested groups.
//!
//! The search works upwards from the person, one level at a time, so its cost does not grow with the directory. Active Directory has two
//! shortcuts, but neither is suitable. Its matching rule for chains examines the whole domain. `tokenGroups` omits distribution groups, and
//! needs a permission that hardened domains remove.

use std::collections::BTreeSet;

use flotilla_config::{DirectoryKind, DirectorySettings};
use ldap3_proto::proto::{LdapFilter, LdapSearchScope};

use crate::connection::{Connection, ConnectionError, NO_SUCH_OBJECT};
use crate::person::{Entry, is_same_dn};

/// Windows refuses logins for users with more than about 1,000 security groups.
const GROUPS_MAX: usize = 5000;
/// The number of members whose groups are looked up in one search.
const BATCH_MEMBERS: usize = 100;
/// The LDAP result code for too many results.
const SIZE_LIMIT_EXCEEDED: i64 = 4;
/// The special attribute list that requests no attributes.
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
    // Groups are often in a sibling subtree of the users, not under the same base DN.
    let base = domain_of(&settings.base_dn);
    let mut known: BTreeSet<String> = primary_group(connection, entry).await?.into_iter().collect();
    let mut waiting: Vec<String> = known.iter().chain([&entry.0.dn]).cloned().collect();
    while !waiting.is_empty() {
        let members = waiting.split_off(waiting.len().saturating_sub(BATCH_MEMBERS));
        let mut filters = Vec::new();
        for attribute in attributes {
            filters.extend(members.iter().map(|member| LdapFilter::Equality((*attribute).to_owned(), member.clone())));
        }
        let groups =
            connection.search(base.as_str(), LdapSearchScope::Subtree, LdapFilter::Or(filters), &NO_ATTRIBUTES).await?;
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
    match connection.search(base.as_str(), LdapSearchScope::Base, present("objectClass"), &NO_ATTRIBUTES).await {
        Err(ConnectionError::Refused { code: NO_SUCH_OBJECT, .. }) => {
            tracing::warn!(dn = entry.0.dn, sid, "the directory does not return the primary group of a person");
            Ok(None)
        }
        found => Ok(found?.pop().map(|group| group.dn)),
    }
}

/// The reason why nobody can log in through a mapped group, if any.
pub(crate) async fn problem_of_group(
    connection: &mut Connection,
    settings: &DirectorySettings,
    dn: &str,
) -> Result<Option<String>, ConnectionError> {
    match connection.search(dn, LdapSearchScope::Base, present("objectClass"), &NO_ATTRIBUTES).await {
        Ok(found) if !found.is_empty() => {}
        Ok(_) | Err(ConnectionError::Refused { code: NO_SUCH_OBJECT, .. }) => {
            return Ok(Some("does not exist in the directory".to_owned()));
        }
        Err(error @ ConnectionError::Refused { .. }) => return Ok(Some(format!("cannot be read: {error}"))),
        Err(error) => return Err(error),
    }
    let base = domain_of(&settings.base_dn);
    if !is_within(dn, &base) {
        return Ok(Some(format!("is outside {base}, where groups are searched")));
    }
    let by_dn = LdapFilter::Or(vec![present("member"), present("uniqueMember")]);
    let only_by_name = LdapFilter::And(vec![present("memberUid"), LdapFilter::Not(Box::new(by_dn))]);
    let found = connection.search(dn, LdapSearchScope::Base, only_by_name, &NO_ATTRIBUTES).await?;
    Ok((!found.is_empty())
        .then(|| "lists its members in memberUid, but only member and uniqueMember are supported".to_owned()))
}

fn is_within(dn: &str, base: &str) -> bool {
    is_same_dn(dn, base) || dn.match_indices(',').any(|(at, _)| is_same_dn(&dn[at + 1..], base))
}

/// The domain components of a DN, such as `dc=example,dc=org`, or the whole DN if it has none.
fn domain_of(dn: &str) -> String {
    let is_domain = |part: &&str| part.trim_start().get(..3).is_some_and(|start| start.eq_ignore_ascii_case("dc="));
    let parts: Vec<&str> = dn.split(',').filter(is_domain).collect();
    if parts.is_empty() { dn.to_owned() } else { parts.join(",") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_are_searched_in_the_whole_domain() {
        assert_eq!(domain_of("ou=people,DC=example, dc=org"), "DC=example, dc=org");
        assert_eq!(domain_of("ou=people,o=company"), "ou=people,o=company");
        assert!(is_within("cn=ops, DC=Example,DC=org", "dc=example, dc=org"));
        assert!(!is_within("cn=ops,ou=groups,o=company", "ou=people,o=company"));
    }
}
