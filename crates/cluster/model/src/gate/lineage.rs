//! Follows the [portions](Portion) of a received file through the steps that make new contents of it.

use std::collections::{BTreeMap, BTreeSet};

use super::Gate;
use super::portion::Portion;
use super::standing::{is_shared, make_room};
use crate::ids::{BlobId, TransferId};
use crate::outcome::Rejection;
use crate::queue::EventRecord;
use crate::runs::{Inputs, WorkFile};
use crate::state::State;
use crate::transfers::carried_by;

/// The facts about one step's results.
#[derive(Default)]
struct Traces {
    portions: BTreeMap<TransferId, BTreeMap<BlobId, Vec<Portion>>>,
    /// Each result that contains other guarded files, with its own transfer and theirs.
    packed: Vec<(TransferId, BlobId, BTreeSet<TransferId>)>,
}

/// Results, and the files that they were made from.
#[derive(Default)]
struct Derivation<'a> {
    inputs: Vec<&'a WorkFile>,
    results: Vec<&'a WorkFile>,
}

impl Gate {
    pub(super) fn portions_of(&self, file: TransferId, contents: BlobId) -> &[Portion] {
        static WHOLE: [Portion; 1] = [Portion::WHOLE];
        self.traced_portions(file, contents).unwrap_or(&WHOLE)
    }

    pub(super) fn traced_portions(&self, file: TransferId, contents: BlobId) -> Option<&[Portion]> {
        self.standings.get(&file)?.portions.get(&contents).map(Vec::as_slice)
    }

    pub(super) fn has_portions(&self, file: TransferId) -> bool {
        self.standings.get(&file).is_some_and(|row| !row.portions.is_empty())
    }
}

impl Derivation<'_> {
    fn trace(&self, state: &State, event: &EventRecord, traces: &mut Traces) {
        let mut sources: BTreeMap<TransferId, Vec<Portion>> = BTreeMap::new();
        for WorkFile { file: input, .. } in &self.inputs {
            for file in carried_by(state, event.id, input.transfer).into_iter().filter(|file| !is_shared(*file)) {
                sources.entry(file).or_default().extend_from_slice(state.gate.portions_of(file, input.blob));
            }
        }

        for WorkFile { file: result, .. } in &self.results {
            let others = sources.keys().filter(|file| **file != result.transfer);
            let others: BTreeSet<_> = others.filter(|file| state.gate.is_guarded(**file)).copied().collect();
            if !others.is_empty() && !is_shared(result.transfer) {
                traces.packed.push((result.transfer, result.blob, others));
            }
        }

        for (file, portions) in sources {
            let portions = Portion::joined(portions);
            match self.results[..] {
                [result] => traces.portions.entry(file).or_default().extend([(result.file.blob, portions)]),
                [first, ..] if first.file.transfer == file => {
                    let names: Vec<_> = self.results.iter().map(|one| one.file.path.file_name()).collect();
                    let pieces = Portion::around(&portions).cut(&names).into_iter().map(|piece| vec![piece]);
                    traces
                        .portions
                        .entry(file)
                        .or_default()
                        .extend(self.results.iter().map(|one| one.file.blob).zip(pieces));
                }
                // The other files of a joint archive may be in any of its parts.
                _ => {}
            }
        }
    }
}

/// A file without a guard is followed too, because a later run may take its parts to one.
fn store(state: &mut State, traces: Traces) {
    let files: Vec<_> = traces.portions.keys().copied().collect();
    make_room(state, &files);
    for (file, portions) in traces.portions {
        let contents = &state.contents;
        state.gate.change_standing(file, |row| {
            row.portions.retain(|blob, _| contents.has_contents(*blob));
            row.add_contents(portions.keys().copied());
            row.portions.extend(portions);
        });
    }

    for (carrier, archive, others) in traces.packed {
        for file in others.iter().copied().chain([carrier]) {
            state.gate.change_standing(file, |row| row.add_contents([archive]));
        }
        let contents = &state.contents;
        state.gate.change_standing(carrier, |row| {
            row.packed.retain(|blob, _| contents.has_contents(*blob));
            row.packed.insert(archive, others);
        });
    }
}

/// Traces the held results of a step that has several inputs of one received file. Each comes with the position of its input.
pub(crate) fn note_sources(state: &mut State, event: &EventRecord, sources: &[(BlobId, u32)]) -> Result<(), Rejection> {
    let inputs = state.runs.work_files(event);
    let sources: BTreeMap<_, _> = sources.iter().copied().collect();
    let mut derivations: BTreeMap<u32, Derivation<'_>> = BTreeMap::new();
    for result in state.runs.held_results(event.id) {
        let position = *sources.get(&result.file.blob).ok_or(Rejection::ConditionFailed)?;
        let input = inputs.get(position as usize).ok_or(Rejection::ConditionFailed)?;
        let derivation = derivations.entry(position).or_default();
        derivation.inputs = vec![input];
        derivation.results.push(result);
    }

    let mut seen = BTreeSet::new();
    let ambiguous: BTreeSet<_> =
        inputs.iter().map(|one| one.file.transfer).filter(|file| !seen.insert(*file)).collect();
    let mut traces = Traces::default();
    for derivation in derivations.values().filter(|one| ambiguous.contains(&one.inputs[0].file.transfer)) {
        derivation.trace(state, event, &mut traces);
    }
    store(state, traces);
    Ok(())
}

/// Traces the other held results. Call this while the run still has the step's inputs.
pub(crate) fn trace_results(state: &mut State, event: &EventRecord, step: u32, fate: Inputs) {
    if !crate::legacy::has_gate(state) {
        return;
    }
    let inputs = state.runs.work_files(event);
    let results: Vec<_> = state.runs.held_results(event.id).collect();
    let mut derivations: BTreeMap<TransferId, Derivation<'_>> = BTreeMap::new();
    for &result in results.iter().filter(|one| state.gate.traced_portions(one.file.transfer, one.file.blob).is_none()) {
        derivations.entry(result.file.transfer).or_default().results.push(result);
    }
    for input in &inputs {
        let carrier = if let [joint] = results[..] { joint } else { input };
        derivations.entry(carrier.file.transfer).and_modify(|derivation| derivation.inputs.push(input));
    }
    let mut traces = Traces::default();
    derivations.values().for_each(|derivation| derivation.trace(state, event, &mut traces));

    if fate == Inputs::Included {
        for WorkFile { file, .. } in results.into_iter().filter(|one| !is_shared(one.file.transfer)) {
            let traced = traces.portions.entry(file.transfer).or_default();
            let signed = traced.get(&file.blob).map_or(state.gate.portions_of(file.transfer, file.blob), Vec::as_slice);
            let signature = Portion::signature_of(signed, step);
            traced.insert(file.blob, vec![signature]);
        }
    }
    // A file in one piece needs no entry.
    traces.portions.retain(|_, traced| traced.values().flatten().any(|portion| !portion.is_whole()));
    store(state, traces);
}
