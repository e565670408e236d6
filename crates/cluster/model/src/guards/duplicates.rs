//! Compares the files of a run with the remembered files, and with each other.

use std::collections::BTreeMap;

use super::decision::Judgement;
use super::privacy::{OF_REMOVED_ACCOUNT, predecessor_until_ms};
use super::remembered::{Fingerprint, Likeness, RememberedFile};
use super::trigger_words::is_trigger_word;
use crate::runs::WorkFile;

/// The earlier files that one reason names.
const NAMED_MAX: usize = 3;

/// The name without the number that a browser or a step adds to a taken name, and without the case of ASCII letters.
pub(super) fn comparable(name: &str) -> String {
    let (stem, extension) = name.split_at(name.rfind('.').filter(|at| *at > 0).unwrap_or(name.len()));
    let numbered = stem.strip_suffix(')').and_then(|rest| rest.rsplit_once(" ("));
    let numbered = numbered.filter(|(_, number)| !number.is_empty() && number.bytes().all(|one| one.is_ascii_digit()));
    format!("{}{extension}", numbered.map_or(stem, |(stem, _)| stem)).to_ascii_lowercase()
}

/// The matches of one fingerprint, in words. At least one field is set.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct EarlierFiles {
    others: Option<String>,
    /// The verdict of an earlier run on the very same file.
    own_verdict: Option<String>,
}

impl Judgement<'_> {
    /// Whether the file has only a word such as `ok`, and `wait-for` has joined it with a file that can be compared.
    fn is_trigger(&self, index: usize) -> bool {
        let is_word = |one: &WorkFile| is_trigger_word(one.file.length, one.file.sha256);
        is_word(&self.files[index])
            && self.files.iter().any(|other| other.file.length > 0 && !is_word(other))
            && self.event.route.last_inclusion().is_some()
            && self.state.formats().has(crate::Feature::BalancedDays)
    }

    pub(super) fn find_duplicates(&mut self, index: usize) {
        let check = self.check;
        let files = self.files;
        let file = &files[index].file;
        let name = check.compares_names.then(|| comparable(file.path.file_name()));
        let id = check.files[index].id.as_deref();
        // Empty files, such as triggers, are all alike.
        let contents =
            (check.compares_contents && file.length > 0 && !self.is_trigger(index)).then_some(file.sha256.0.as_slice());
        let values = [
            (Likeness::Contents, contents),
            (Likeness::Name, name.as_deref().map(str::as_bytes)),
            (Likeness::Id, id.map(str::as_bytes)),
        ];
        let since_ms = self.state.certain_clock_ms().saturating_sub(check.period_ms);
        // One earlier file often matches in several ways, and is then named once.
        let mut likenesses: BTreeMap<EarlierFiles, Vec<String>> = BTreeMap::new();
        for (likeness, value) in values {
            let Some(value) = value else { continue };
            let fingerprint = Fingerprint::of(&self.memory, likeness, value);
            // The same contents or id suggest that the same partner has returned. The same name does not.
            let since_ms = if likeness == Likeness::Name && check.shared_memory.is_none() {
                since_ms.max(predecessor_until_ms(self.state, &self.event.account))
            } else {
                since_ms
            };
            let earlier = self.earlier_files(index, fingerprint, since_ms);
            self.claim(fingerprint, index);
            self.find_in_other_memories(index, likeness, value, since_ms);
            let Some(earlier) = earlier else { continue };
            likenesses.entry(earlier).or_default().push(match likeness {
                Likeness::Contents | Likeness::Unjudged => "contents".to_owned(),
                Likeness::Name => "name".to_owned(),
                Likeness::Id | Likeness::Number => format!("id {:?}", id.unwrap_or_default()),
            });
        }
        for (earlier, words) in likenesses {
            self.object_to_repetition(index, &format!("has the same {} as", words.join(" and ")), earlier);
        }
    }

    /// `likeness` introduces the names of the other files.
    pub(super) fn object_to_repetition(&mut self, index: usize, likeness: &str, earlier: EarlierFiles) {
        if let Some(others) = earlier.others {
            self.add_objection(index, &format!("{likeness} {others}"));
        }
        if let Some(verdict) = earlier.own_verdict
            && self.rerun_files.insert(index)
        {
            self.add_objection(index, &format!("is being processed again (earlier check: {verdict})"));
        }
    }

    /// The parts of an archive and the files of its receivers can share a transfer, so the number alone does not tell.
    fn is_same_file(&self, index: usize, row: &RememberedFile) -> bool {
        let file = &self.files[index].file;
        self.state.formats().has(crate::Feature::FirstDay)
            && row.transfer == file.transfer
            && row.account == self.event.account
            && row.name == file.path.file_name()
            && self.state.transfer(file.transfer).is_some_and(|transfer| {
                transfer.blob == file.blob || self.event.file().is_some_and(|own| own.blob == transfer.blob)
            })
    }

    /// Names the files of other runs that were judged after `since_ms`, or else an earlier file of this run.
    pub(super) fn earlier_files(
        &mut self,
        index: usize,
        fingerprint: Fingerprint,
        since_ms: u64,
    ) -> Option<EarlierFiles> {
        let mut rows = self.state.guards.files_with(&self.memory, fingerprint);
        rows.retain(|row| row.event != self.event.id && row.judged_ms > since_ms);
        rows.retain(|row| !self.state.gate.is_continued(row.transfer));
        for row in rows.iter_mut().filter(|row| row.is_of_predecessor(self.state)) {
            OF_REMOVED_ACCOUNT.clone_into(&mut row.name);
        }
        // A file that has passed, or was released, matters most.
        rows.sort_by_key(|row| (!row.fate(self.state).0, row.was_held));
        let own = self.files[index].file.transfer;
        // After a discarded run, a schedule selects the same files. The gate knows which of them were delivered.
        if matches!(self.event.kind, crate::EventKind::Scheduled { .. }) && self.state.gate.is_open_whole(own) {
            rows.retain(|row| row.transfer != own);
        }
        let in_run = self.claimed.get(&fingerprint).map(|earlier| self.files[*earlier].file.transfer);
        self.twins.extend(rows.iter().map(|row| row.transfer).chain(in_run).map(|earlier| (own, earlier)));
        if in_run.is_some() || !rows.is_empty() {
            *self.duplicates.entry(index).or_default() |= in_run == Some(own);
        }
        let Some(first) = rows.first() else {
            let path = &self.files[*self.claimed.get(&fingerprint)?].file.path;
            return Some(EarlierFiles { others: Some(format!("{path} in this run")), own_verdict: None });
        };
        if !first.is_of_predecessor(self.state) {
            self.earlier_transfer.get_or_insert(first.transfer);
        }
        let own_verdict = rows.iter().find(|row| self.is_same_file(index, row)).map(|row| row.own_verdict(self.state));
        rows.retain(|row| !self.is_same_file(index, row));
        let in_words = |row: &RememberedFile| row.in_words(self.state, &self.event.account);
        let named: Vec<String> = rows.iter().take(NAMED_MAX).map(in_words).collect();
        let rest = if rows.len() > NAMED_MAX { " and further files" } else { "" };
        Some(EarlierFiles { others: (!named.is_empty()).then(|| named.join(", ") + rest), own_verdict })
    }

    /// The first file of the run that has a fingerprint is remembered with it.
    pub(super) fn claim(&mut self, fingerprint: Fingerprint, index: usize) {
        self.claimed.entry(fingerprint).or_insert(index);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_compared_without_case_and_added_numbers() {
        for (name, expected) in
            [("PAY (2).XML", "pay.xml"), ("pay (12)", "pay"), ("pay (b).xml", "pay (b).xml"), ("a ().x", "a ().x")]
        {
            assert_eq!(comparable(name), expected);
        }
    }
}
