//! The part of a `guard` step that needs no memory: templates, totals and the cut-off. The log decides the rest.

mod cut_off;
mod members;
mod order;
mod position;
#[cfg(test)]
mod tests;

use flotilla_model::{EventRecord, GuardCheck, GuardedFile, NumberRange, State, WorkFile};

use crate::plain_words::{ComparedValue, ValueMismatch};
use crate::{Decimal, GuardStep, Placeholders};
pub(crate) use cut_off::CutOff;
pub(crate) use members::check_members;
pub use order::wait_before_guard;
pub(crate) use position::guard_hazards;
pub(crate) use position::is_duplicate_guard;
pub use position::{check_guard_positions, check_guard_protection, check_guarded_input};

/// Further objections are only counted, so that a run with many files fits into one command.
const OBJECTIONS_MAX: usize = 20;

/// The templates on both sides of the only `=` outside placeholders.
pub(crate) fn sides_of(pair: &str) -> Option<(&str, &str)> {
    let mut found = Vec::<usize>::new();
    let mut at = 0_usize;
    while let Some(offset) = pair[at..].find(['{', '=']) {
        at += offset;
        let rest = &pair[at..];
        found.extend(rest.starts_with('=').then_some(at));
        at += match rest {
            _ if rest.starts_with("{{") => 2,
            _ if rest.starts_with('{') => rest.find('}')? + 1,
            _ => 1,
        };
    }
    let [at] = found[..] else { return None };
    let left = pair[..at].trim();
    let right = pair[at + 1..].trim();
    (!left.is_empty() && !right.is_empty() && !left.ends_with(['<', '>', '!'])).then_some((left, right))
}

/// One file, and the objections to it.
struct Examination<'a> {
    values: &'a Placeholders<'a>,
    index: usize,
    objections: &'a mut Vec<String>,
}

impl Examination<'_> {
    fn add_objection<T>(&mut self, finding: &str) -> Option<T> {
        self.objections.push(format!("{} {finding}", self.values.files[self.index].file.path));
        None
    }

    /// A file whose value is missing cannot be checked, so it is held.
    fn text(&mut self, what: &str, template: &str) -> Option<String> {
        match self.values.fill(template, self.index).as_deref().map(str::trim) {
            Err(error) => self.add_objection(&format!("has no {what}: {error}")),
            Ok("") => self.add_objection(&format!("has no {what}: {template} is empty")),
            Ok(text) if text.len() > GuardedFile::TEXT_BYTES_MAX => self.add_objection(&format!(
                "has no usable {what}: it is longer than {} bytes",
                GuardedFile::TEXT_BYTES_MAX
            )),
            Ok(text) => Some(text.to_owned()),
        }
    }

    fn number(&mut self, template: &str) -> Option<u64> {
        let text = self.text("sequence number", template)?;
        let number = text.parse::<u64>().ok().filter(|number| *number <= NumberRange::NUMBER_MAX);
        number.or_else(|| {
            self.add_objection(&format!("has the sequence number {text:?}, which is not a number of up to 18 digits"))
        })
    }

    fn compare(&mut self, pair: &str) -> Option<()> {
        let (left, right) =
            sides_of(pair).or_else(|| self.add_objection(&format!("cannot be checked with {pair:?}")))?;
        let one = self.text("value to compare", left)?;
        let other = self.text("value to compare", right)?;
        let is_equal = match (one.parse::<Decimal>(), other.parse::<Decimal>()) {
            (Ok(one), Ok(other)) => one == other,
            _ => one == other,
        };
        let mismatch = ValueMismatch { left: ComparedValue::new(left, &one), right: ComparedValue::new(right, &other) };
        if is_equal { Some(()) } else { self.add_objection(&mismatch.to_string()) }
    }

    fn examine(&mut self, step: &GuardStep) -> GuardedFile {
        if step.holds_empty && self.values.files[self.index].file.length == 0 {
            self.add_objection::<()>("is empty");
        }
        for pair in &step.equal {
            self.compare(pair);
        }
        let id = step.id.as_ref().and_then(|template| self.text("id", template));
        let series = match &step.series {
            Some(template) => self.text("series", template),
            None => step.has_series().then(String::new),
        };
        GuardedFile { id, series, number: step.sequence.as_ref().and_then(|template| self.number(template)) }
    }
}

/// Values that were read before `wait-for` describe the file that has started the run. The other files of its set only inherit them,
/// and must not count as its duplicates.
pub fn spare_companions(check: &mut GuardCheck, run: &EventRecord, files: &[WorkFile]) {
    let Some((own, inclusion)) = run.file().zip(run.route.last_inclusion()) else { return };
    let later = &run.route.steps[inclusion..];
    let mut before_guard = later.iter().take(later.iter().rposition(|step| step.kind() == "guard").unwrap_or(0));
    if before_guard.any(|step| step.kind() == "read") {
        return;
    }
    let is_own = |one: &WorkFile| one.file.transfer == own.transfer;
    let Some(starter) = files.iter().position(is_own).and_then(|index| check.files.get(index)).cloned() else { return };
    for (companion, _) in check.files.iter_mut().zip(files).filter(|(_, one)| !is_own(one)) {
        companion.id.take_if(|id| starter.id.as_ref() == Some(id));
        if companion.series == starter.series && companion.number == starter.number {
            companion.number = None;
        }
    }
}

/// The question to the log about the run's files. Whatever cannot be checked is an objection.
pub fn guard_check(state: &State, step: &GuardStep, values: &Placeholders<'_>, now_ms: u64) -> GuardCheck {
    let mut objections = Vec::new();
    let row = values.files.first().and_then(|one| state.transfer(one.file.transfer));
    let in_archive_ms = row.and_then(|row| Some(row.archive_arrival_ms()?..row.stored_ms));
    let cut_off_ms = cut_off::judge_with_archive(state, step, now_ms, in_archive_ms).unwrap_or_else(|objection| {
        objections.push(objection.to_string());
        None
    });
    let examine = |index| Examination { values, index, objections: &mut objections }.examine(step);
    let files = (0..values.files.len()).map(examine).collect();
    if objections.len() > OBJECTIONS_MAX {
        let more = objections.split_off(OBJECTIONS_MAX).len();
        objections.insert(0, format!("{more} objections are not listed"));
    }
    GuardCheck {
        shared_memory: step.memory.clone(),
        period_ms: step.period_ms(),
        compares_contents: step.compares("contents"),
        compares_names: step.compares("name"),
        size_factor: step.size_factor,
        numbers: NumberRange { first: step.first_number.map(u64::from), last: step.last_number.map(u64::from) },
        cut_off_ms,
        objections,
        files,
        beginnings: Vec::new(),
        prefixes: Vec::new(),
        exact: None,
    }
}
