//! Finds unused names for files that must not overwrite each other: `report.csv`, `report (2).csv`, and so on.

use std::collections::BTreeMap;

use super::folder::Entry;
use crate::ids::BlobId;
use crate::names::{AccountName, FilePath};
use crate::outcome::Rejection;
use crate::state::State;
use crate::{NameTaken, legacy};

/// Numbers below this limit are tried in sequence, so that gaps are filled.
pub(crate) const NUMBERED_MAX: u64 = 1000;

/// The extensions that `decrypt`, `verify` and `decompress` remove.
const WRAPPERS: [&str; 7] = ["pgp", "gpg", "asc", "gz", "bz2", "zst", "zip"];

/// Puts the number before the inner extension, so that the unwrapped file keeps its type: `pay (2).xml.pgp` becomes `pay (2).xml`.
fn numbered_within(wanted: &FilePath, number: u64) -> FilePath {
    let mut inner = wanted.file_name();
    while let Some((stem, extension)) = inner.rsplit_once('.')
        && WRAPPERS.iter().any(|wrapper| wrapper.eq_ignore_ascii_case(extension))
        && stem.rfind('.').is_some_and(|at| at > 0 && stem[at + 1..].starts_with(char::is_alphabetic))
    {
        inner = stem;
    }
    let (inner, wrappers) = wanted.as_str().split_at(wanted.as_str().len() - (wanted.file_name().len() - inner.len()));
    let within =
        FilePath::parse(inner).and_then(|inner| FilePath::parse(&format!("{}{wrappers}", inner.numbered(number))));
    within.unwrap_or_else(|_| wanted.numbered(number))
}

/// The name searches of one command. They share a budget, and each continues where the previous search for the same name ended.
#[derive(Default)]
pub(crate) struct Numbering {
    last: BTreeMap<(AccountName, FilePath), u64>,
    probes: usize,
}

/// Returns the name of a received file if it is free; otherwise the same name with a number.
pub fn free_name(state: &State, account: &AccountName, wanted: &FilePath) -> Result<FilePath, Rejection> {
    let is_free = |path: &FilePath| super::occupant(state, account, path.as_str()).is_none();
    if is_free(wanted) {
        return Ok(wanted.clone());
    }
    let numbered = if legacy::has_arrivals(state) { numbered_within } else { FilePath::numbered };
    // Some partners give every file the same name, so the numbers are not tried one by one.
    let number = free_number(1, |number| is_free(&numbered(wanted, number)));
    number.map(|number| numbered(wanted, number)).ok_or_else(|| Rejection::Files(NameTaken { path: wanted.clone() }))
}

/// Returns the requested name if it is free or already has these contents; otherwise the same name with a number.
pub(crate) fn unused_name(
    state: &State,
    numbering: &mut Numbering,
    account: &AccountName,
    wanted: &FilePath,
    blob: BlobId,
) -> Result<FilePath, Rejection> {
    let is_same = |entry: &Entry| entry.file().is_some_and(|there| there.blob == blob);
    let is_free = |path: &FilePath| super::occupant(state, account, path.as_str()).is_none_or(is_same);
    if is_free(wanted) {
        return Ok(wanted.clone());
    }
    if !legacy::has_limits(state) {
        let numbers = (2..NUMBERED_MAX).chain(state.header.last_event.max(NUMBERED_MAX)..);
        return Ok(numbers.map(|number| wanted.numbered(number)).find(is_free).unwrap_or_else(|| wanted.clone()));
    }
    numbering.next(account, wanted, state.limits.name_probes, is_free)
}

impl Numbering {
    fn next(
        &mut self,
        account: &AccountName,
        wanted: &FilePath,
        probes_max: usize,
        is_free: impl Fn(&FilePath) -> bool,
    ) -> Result<FilePath, Rejection> {
        let last = self.last.entry((account.clone(), wanted.clone())).or_insert(1);
        while *last < NUMBERED_MAX && self.probes < probes_max {
            *last += 1;
            let path = wanted.numbered(*last);
            if is_free(&path) {
                return Ok(path);
            }
            self.probes += 1;
        }
        let number = free_number(*last, |number| is_free(&wanted.numbered(number)));
        *last = number.ok_or_else(|| NameTaken { path: wanted.clone() })?;
        Ok(wanted.numbered(*last))
    }
}

/// Finds a free number that directly follows a taken one, in at most 128 probes. The step doubles until a free number is found, and then
/// the range is bisected.
pub(crate) fn free_number(mut taken: u64, is_free: impl Fn(u64) -> bool) -> Option<u64> {
    let mut step = 1_u64;
    let mut free = loop {
        let number = taken.checked_add(step)?;
        if is_free(number) {
            break number;
        }
        (taken, step) = (number, step.checked_mul(2)?);
    };
    while free - taken > 1 {
        let middle = taken + (free - taken) / 2;
        *(if is_free(middle) { &mut free } else { &mut taken }) = middle;
    }
    Some(free)
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn the_first_free_number_is_found_with_few_probes() {
        for last_taken in [1, 2, 3, 1000, 1024, 1_000_000, 1 << 40] {
            let probes = Cell::new(0);
            let is_free = |number| {
                probes.update(|count| count + 1);
                number > last_taken
            };
            assert_eq!(free_number(1, is_free), Some(last_taken + 1));
            assert!(probes.get() <= 2 * (last_taken.ilog2() + 1), "{} probes for {last_taken}", probes.get());
        }
    }

    #[test]
    fn many_files_with_the_same_name_cost_about_one_probe_each() {
        let (account, wanted) = (AccountName::parse("a").unwrap(), FilePath::parse("report.csv").unwrap());
        let (mut taken, probes) = (BTreeSet::new(), Cell::new(0));
        for _ in 0..3 {
            let mut numbering = Numbering::default();
            probes.set(0);
            for _ in 0..2000 {
                let is_free = |path: &FilePath| {
                    probes.update(|count| count + 1);
                    !taken.contains(path)
                };
                let path = numbering.next(&account, &wanted, 500, is_free).unwrap();
                assert!(taken.insert(path));
            }
            assert!(probes.get() < 2600, "{} probes", probes.get());
        }
        assert_eq!(taken, (2..6002).map(|number| wanted.numbered(number)).collect());
    }

    #[test]
    fn a_received_file_keeps_its_inner_extension() {
        let long = format!("{}.xml.pgp", "a".repeat(247));
        for (wanted, expected) in [
            ("in/pay.xml.pgp", "in/pay (2).xml.pgp"),
            ("a.b/rates.csv.GZ.gpg", "a.b/rates (2).csv.GZ.gpg"),
            ("pay.gz.pgp", "pay (2).gz.pgp"),
            ("a.b/pay.pgp", "a.b/pay (2).pgp"),
            ("v1.2.pgp", "v1.2 (2).pgp"),
            (".hidden.zip", ".hidden (2).zip"),
            ("pay.2027.xml", "pay.2027 (2).xml"),
            (long.as_str(), FilePath::parse(&long).unwrap().numbered(2).as_str()),
        ] {
            assert_eq!(numbered_within(&FilePath::parse(wanted).unwrap(), 2).as_str(), expected);
        }
    }

    #[test]
    fn the_search_terminates_if_every_probed_number_is_taken() {
        assert_eq!(free_number(1, |_| false), None);
    }
}
