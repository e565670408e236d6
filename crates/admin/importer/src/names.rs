//! Gives the old server's objects names that are valid here, and differ by more than case.

use std::collections::BTreeSet;

use flotilla_model::AccountName;

/// Leaves room for a number below the limit of 64.
const STEM_BYTES_MAX: usize = 56;

/// The names in one namespace.
#[derive(Debug, Default)]
pub(crate) struct Names {
    taken: BTreeSet<String>,
}

fn simplified(original: &str) -> String {
    let mut spelled = String::new();
    for character in original.to_lowercase().chars() {
        match character {
            'ä' => spelled += "ae",
            'ö' => spelled += "oe",
            'ü' => spelled += "ue",
            'ß' => spelled += "ss",
            _ if character.is_ascii_alphanumeric() => spelled.push(character),
            _ if spelled.is_empty() || spelled.ends_with('-') => {}
            _ => spelled.push('-'),
        }
    }
    spelled.truncate(STEM_BYTES_MAX);
    if spelled.is_empty() { "imported".to_owned() } else { spelled.trim_end_matches('-').to_owned() }
}

impl Names {
    /// Returns whether the name was valid and free.
    pub(crate) fn reserve(&mut self, name: &str) -> bool {
        AccountName::parse(name).is_ok() && self.taken.insert(name.to_ascii_lowercase())
    }

    /// A free name of lower-case letters, digits and `-` that resembles the original.
    pub(crate) fn derive(&mut self, original: &str) -> String {
        let stem = simplified(original);
        let mut name = stem.clone();
        let mut number = 1;
        while !self.taken.insert(name.clone()) {
            number += 1;
            name = format!("{stem}-{number}");
        }
        name
    }

    /// A name for each original. Valid ones are kept first, and the result does not depend on the order of different originals.
    pub(crate) fn assign(&mut self, originals: &[&str]) -> Vec<String> {
        let mut order: Vec<usize> = (0..originals.len()).collect();
        order.sort_by_key(|index| originals[*index]);
        let (kept, derived): (Vec<usize>, Vec<usize>) =
            order.into_iter().partition(|index| self.reserve(originals[*index]));
        let mut names = vec![String::new(); originals.len()];
        for index in kept {
            names[index] = originals[index].to_owned();
        }
        for index in derived {
            names[index] = self.derive(originals[index]);
        }
        names
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_names_stay_and_others_get_a_free_one() {
        let long = "x".repeat(70);
        let originals = ["ann", "Müller GmbH", "Ann", "ann-2", "CORP\\bob", "_apt", "日本", "mueller-gmbh", &long];
        let names = Names::default().assign(&originals);
        let expected = ["ann-3", "mueller-gmbh-2", "Ann", "ann-2", "corp-bob", "apt", "imported", "mueller-gmbh"];
        assert_eq!(names[..8], expected);
        assert!(names.iter().all(|name| AccountName::parse(name).is_ok()));
        let reversed: Vec<_> = originals.into_iter().rev().collect();
        assert!(Names::default().assign(&reversed).iter().rev().eq(&names));
    }
}
