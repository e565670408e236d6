//! Keeps the values that `read` steps have found, beyond the end of their run.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;

use super::amount::Amount;
use super::equation::SumKey;
use super::fact::{FactKind, KeptValues, bounded};
use super::recording::{is_recording, record};
use crate::ids::TransferId;
use crate::names::AccountName;
use crate::queue::EventRecord;
use crate::routes::{ActionKind, NamedValues, Step};
use crate::runs::RunValues;
use crate::state::State;
use crate::transfers::Transfer;

/// The values that are added up even if no `sum(…)` has read them.
const AMOUNT_NAMES: [&str; 2] = ["sum", "amount"];
const CURRENCY: &str = "currency";
/// The different texts that the parts of a file keep under one name. This is room for over 200 SEPA message ids.
const TEXTS_BYTES_MAX: usize = 8192;

#[derive(Default, Deserialize)]
#[serde(default)]
struct ReadTerms {
    values: Vec<String>,
    regex: Option<String>,
}

/// The amounts that the last of these steps have read. Earlier ones may be those of a whole that has since been split.
fn amount_names(steps: &[Step]) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for step in steps.iter().rev().take_while(|step| matches!(step.kind(), "read" | "when")) {
        let Step::Action { kind: ActionKind::Read, settings } = step else { continue };
        let terms: ReadTerms = serde_json::from_str(settings).unwrap_or_default();
        for (name, source) in terms.values.iter().filter_map(|entry| entry.split_once('=')) {
            if source.trim().starts_with("sum(") || AMOUNT_NAMES.contains(&name.trim()) {
                names.insert(name.trim().to_owned());
            }
        }
        let regex = terms.regex.unwrap_or_default();
        names.extend(AMOUNT_NAMES.into_iter().filter(|name| regex.contains(&format!("<{name}>"))).map(str::to_owned));
    }
    names
}

/// One entry for each text, so that a search finds each part of the file.
fn entries_of(texts: BTreeMap<&String, BTreeSet<&str>>) -> Vec<(String, String)> {
    let mut entries = Vec::new();
    for (name, all) in texts {
        let mut bytes = 0;
        for text in all.into_iter().map(bounded) {
            bytes += text.len();
            if bytes > TEXTS_BYTES_MAX {
                break;
            }
            entries.push((name.clone(), text));
        }
    }
    entries
}

/// The values of all parts of one transfer.
fn reading(event: &EventRecord, parts: &[NamedValues], amounts: &BTreeSet<String>) -> FactKind {
    let mut texts: BTreeMap<&String, BTreeSet<&str>> = BTreeMap::new();
    let mut sums: BTreeMap<SumKey, Amount> = BTreeMap::new();
    for part in parts {
        for (name, text) in part {
            texts.entry(name).or_default().insert(text);
            if let Some(amount) = Amount::parse(text).filter(|_| amounts.contains(name)) {
                let sum = sums.entry(SumKey { name: name.clone(), currency: part.get(CURRENCY).cloned() }).or_default();
                *sum = sum.plus(amount);
            }
        }
    }
    // The members of an archive have sums of their own.
    if event.route.steps.iter().any(Step::makes_members) {
        sums.clear();
    }
    FactKind::Read(Box::new(KeptValues {
        account: Some(event.account.clone()),
        values: entries_of(texts),
        sums: sums.into_iter().map(|(key, sum)| (key, sum.to_string())).collect(),
    }))
}

/// The values that follow from the name of the event's file. No command carries them.
pub(super) fn values_of_name(state: &State, event: &EventRecord) -> Option<FactKind> {
    let values = state.runs.values_of(event).common;
    (!values.is_empty()).then(|| reading(event, &[values], &AMOUNT_NAMES.map(str::to_owned).into()))
}

pub(crate) fn note_values(state: &mut State, event: &EventRecord, step: u32, values: &RunValues) {
    let steps = event.route.steps.get(..=step as usize).unwrap_or_default();
    if steps.last().is_none_or(|step| step.kind() != "read") || !is_recording(state) {
        return;
    }
    let files = state.runs.work_files(event);
    let mut parts: BTreeMap<TransferId, Vec<NamedValues>> = BTreeMap::new();
    for (index, one) in files.iter().enumerate() {
        let mut all = values.own_of(&files, index).cloned().unwrap_or_default();
        all.extend(values.common.clone());
        parts.entry(one.file.transfer).or_default().push(all);
    }
    let amounts = amount_names(steps);
    record(state, parts.into_iter().map(|(file, parts)| (vec![file], reading(event, &parts, &amounts))).collect());
}

impl Transfer {
    pub(super) fn readings(&self, until_ms: u64) -> impl DoubleEndedIterator<Item = &KeptValues> {
        self.facts().iter().filter_map(move |fact| match &fact.kind {
            FactKind::Read(kept) if fact.at_ms < until_ms => Some(&**kept),
            _ => None,
        })
    }

    /// Every kept value, with the account whose route has read it. One that a later step has replaced is included.
    pub fn searchable_values(&self) -> impl Iterator<Item = (&AccountName, &str)> {
        self.readings(u64::MAX).flat_map(move |kept| {
            let account = kept.account.as_ref().unwrap_or(&self.account);
            kept.values.iter().map(move |(_, text)| (account, text.as_str()))
        })
    }

    /// The values that the routes of visible accounts had read by then.
    pub(super) fn values_before(&self, until_ms: u64, sees: impl Fn(Option<&AccountName>) -> bool) -> NamedValues {
        let mut values = NamedValues::new();
        for kept in self.readings(until_ms).filter(|kept| sees(kept.account.as_ref())) {
            for entries in kept.values.chunk_by(|one, next| one.0 == next.0) {
                let texts: Vec<&str> = entries.iter().map(|(_, text)| text.as_str()).collect();
                values.insert(entries[0].0.clone(), bounded(&texts.join(", ")));
            }
        }
        values
    }

    /// Like [`Self::values_before`], for the amounts.
    pub(super) fn sums_before(
        &self,
        until_ms: u64,
        sees: impl Fn(Option<&AccountName>) -> bool,
    ) -> Vec<(SumKey, Amount)> {
        let mut sums: Vec<(SumKey, Amount)> = Vec::new();
        for kept in self.readings(until_ms).filter(|kept| sees(kept.account.as_ref())) {
            sums.retain(|(known, _)| kept.sums.iter().all(|(key, _)| key.name != known.name));
            sums.extend(kept.sums.iter().filter_map(|(key, text)| Some((key.clone(), Amount::parse(text)?))));
        }
        sums
    }
}

/// The values that routes have read. If the parts of a file differ in a value, it lists their texts with `, ` between them.
pub fn kept_values(row: &Transfer) -> NamedValues {
    row.values_before(u64::MAX, |_| true)
}
