//! Maps directory and provider user names that are not valid here, such as `sean.o'brien@example.org`, to local names.

use flotilla_model::AccountName;
use ring::digest::{SHA256, digest};

/// Microsoft allows 113 characters, and a character has up to four bytes.
const FOREIGN_BYTES_MAX: usize = 512;
const DOMAIN_BYTES_MAX: usize = 30;

/// A person's local name: their own name if it is valid, or else a similar one. Returns `None` for text that cannot be a name.
///
/// A similar name includes a case-insensitive hash of the original, so that it differs from other people's names.
pub fn local_name(foreign: &str) -> Option<AccountName> {
    if let Ok(name) = AccountName::parse(foreign) {
        return Some(name);
    }
    if foreign.trim().is_empty() || foreign.len() > FOREIGN_BYTES_MAX || foreign.contains(char::is_control) {
        return None;
    }
    let foreign = foreign.to_lowercase();
    let hash = hex::encode(&digest(&SHA256, foreign.as_bytes()).as_ref()[..4]);
    let plain =
        foreign.replace(|character: char| !character.is_ascii_alphanumeric() && !".-@".contains(character), "_");
    let (person, domain) = plain.split_at(plain.rfind('@').unwrap_or(plain.len()));
    let domain = &domain[..domain.len().min(DOMAIN_BYTES_MAX)];
    let person = person.trim_start_matches(|character: char| !character.is_ascii_alphanumeric());
    let person = &person[..person.len().min(AccountName::MAX_LENGTH - domain.len() - hash.len() - 1)];
    AccountName::parse(format!("{person}-{hash}{domain}").trim_start_matches('-')).ok()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn different_people_get_different_valid_names() {
        let long = |end: &str| format!("{}{end}@{}.org", "a".repeat(63), "b".repeat(44));
        let names =
            ["o'brien", "o^brien", "o_brien", "ann_x.org#EXT#@t.example.org", "CORP\\ann", "_ann", "山田", "田中", "@"];
        let names: Vec<String> = names.map(str::to_owned).into_iter().chain([long("1"), long("2")]).collect();
        assert_eq!(names.iter().map(|name| local_name(name).unwrap()).collect::<BTreeSet<_>>().len(), names.len());
        assert_eq!(local_name("Ann@example.org").unwrap().as_str(), "Ann@example.org");
        assert_eq!(local_name("Sean.O'Brien@example.org").unwrap().as_str(), "sean.o_brien-d9f04c22@example.org");
        for nobody in ["", " ", "a\nb", &"'".repeat(513)] {
            assert_eq!(local_name(nobody), None);
        }
    }
}
