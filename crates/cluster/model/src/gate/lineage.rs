//! Follows the [portions](Portion) of a received file through the steps that make new contents of it.

use std::collections::{BTreeMap, BTreeSet};

use super::Gate;
use super::later_runs::follows_all_files;
use super::parts::hands_files_over;
use super::portion::Portion;
use super::repeated_results::may_be_resubmitted;
use super::standing::{is_shared, make_room};
use crate::TooManyFiles;
use crate::ids::{BlobId, TransferId};
use crate::outcome::Rejection;
use crate::queue::{EventRecord, FileSubject};
use crate::routes::{Route, all_routes_of};
use crate::runs::{Inputs, WorkFile};
use crate::state::State;
use crate::transfers::carried_by;

/// Files up to this size are taken for flags, such as `OK`, of which an archive may have several.
pub(super) const FLAG_BYTES_MAX: u64 = 32;

/// The facts about one step's results.
#[derive(Default)]
struct Traces {
    portions: BTreeMap<TransferId, BTreeMap<BlobId, Vec<Portion>>>,
    /// The other received files in each result, by the result's own transfer.
    packed: BTreeMap<TransferId, BTreeMap<BlobId, BTreeSet<TransferId>>>,
    doubled: BTreeMap<TransferId, BTreeSet<BlobId>>,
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

    /// The contents that steps have cut from the file. Some may be deleted.
    pub(crate) fn pieces_of(&self, file: TransferId) -> impl Iterator<Item = BlobId> {
        self.standings.get(&file).into_iter().flat_map(|row| row.portions.keys()).copied()
    }

    pub(super) fn is_doubled_in(&self, file: TransferId, contents: BlobId) -> bool {
        self.standings.get(&file).is_some_and(|row| row.doubled.contains(&contents))
    }

    pub(super) fn has_doubled_contents(&self, file: TransferId) -> bool {
        self.standings.get(&file).is_some_and(|row| !row.doubled.is_empty())
    }

    pub(super) fn has_portions(&self, file: TransferId) -> bool {
        self.standings.get(&file).is_some_and(|row| !row.portions.is_empty())
    }
}

impl Traces {
    /// Takes a traced result out of each file that it was made from.
    fn mark_signature(&mut self, state: &State, signature: &FileSubject, step: u32) {
        let FileSubject { transfer, blob, .. } = *signature;
        let packed = self.packed.get(&transfer).and_then(|packed| packed.get(&blob)).into_iter().flatten().copied();
        let files = packed.chain(state.gate.packed_in(transfer, blob)).chain([transfer]);
        for file in files.filter(|file| !is_shared(*file)) {
            let traced = self.portions.entry(file).or_default();
            let signed = traced.get(&blob).map_or(state.gate.portions_of(file, blob), Vec::as_slice);
            let portion = Portion::signature_of(signed, step);
            traced.insert(blob, vec![portion]);
            self.doubled.entry(file).and_modify(|doubled| _ = doubled.remove(&blob));
        }
    }
}

impl Derivation<'_> {
    fn trace(&self, state: &State, event: &EventRecord, traces: &mut Traces) -> Result<(), Rejection> {
        let Some(carrier) = self.results.first().map(|one| one.file.transfer) else { return Ok(()) };
        let mut sources: BTreeMap<TransferId, Vec<Portion>> = BTreeMap::new();
        let mut doubled = BTreeSet::new();
        for WorkFile { file: input, .. } in &self.inputs {
            for file in carried_by(state, event.id, input.transfer, input.blob) {
                doubled.extend(state.gate.is_doubled_in(file, input.blob).then_some(file));
                sources.entry(file).or_default().extend_from_slice(state.gate.portions_of(file, input.blob));
            }
        }
        let contents = || self.results.iter().map(|one| one.file.blob);
        let has_known_double = !doubled.is_empty();
        let overlapping = sources.iter().filter(|(_, portions)| portions.len() > 1 && Portion::have_overlap(*portions));
        doubled.extend(overlapping.map(|(file, _)| *file));
        for file in doubled.iter().filter(|file| may_be_resubmitted(state, **file)) {
            traces.doubled.entry(*file).or_default().extend(contents());
        }

        // A later run may take the results of files without a guard to one, or deliver them.
        let has_guard = || all_routes_of(state, &event.account).any(Route::has_guard);
        let is_staged = || follows_all_files(state, &event.account) && !hands_files_over(&event.route);
        let has_later_use = sources.len() > 1 && (has_guard() || is_staged());
        // An archive of archives can grow for ever, but its open files cannot.
        let has_room = sources.len() * self.results.len() <= state.limits.run_files;
        let is_followed =
            |file: TransferId| state.gate.is_guarded(file) || (has_later_use && (has_room || state.is_owed(file)));
        sources.retain(|file, _| !is_shared(*file) && (*file == carrier || is_followed(*file)));
        // Each of the files may be in any result.
        if sources.len().min(self.results.len()) > 1 && sources.len() * self.results.len() > state.limits.run_files {
            return Err(TooManyFiles { limit: state.limits.run_files as u64 }.into());
        }

        let others: BTreeSet<_> = sources.keys().copied().filter(|file| *file != carrier).collect();
        if !others.is_empty() && !is_shared(carrier) {
            traces.packed.entry(carrier).or_default().extend(contents().map(|blob| (blob, others.clone())));
        }
        let names: Vec<_> = self.results.iter().map(|one| one.file.path.file_name()).collect();
        let inputs: Vec<_> = sources.keys().copied().collect();
        let has_known_repetition = has_known_double || (names.len() > 1 && state.gate.has_twins_among(&inputs));
        for (file, portions) in sources {
            let is_doubled = doubled.contains(&file);
            if is_doubled && (state.gate.is_guarded(file) || has_guard()) {
                traces.doubled.entry(file).or_default().extend(contents());
            }
            let portions = Portion::joined(portions);
            let of_results = match names[..] {
                [_] => vec![portions],
                _ => {
                    self.pieces(&portions, &names, state.gate.is_guarded(file) && (is_doubled || !has_known_repetition))
                }
            };
            traces.portions.entry(file).or_default().extend(contents().zip(of_results));
        }
        Ok(())
    }

    /// A guard that has judged the input has not compared the results, so equal ones count as one piece. Each result of a joint archive
    /// stands for all its files, so a known repetition must not count against the others.
    fn pieces(&self, portions: &[Portion], names: &[&str], joins_equals: bool) -> Vec<Vec<Portion>> {
        let mut first_with = BTreeMap::new();
        let mut pieces = Vec::new();
        for (WorkFile { file, .. }, mut piece) in self.results.iter().zip(Portion::cut(portions, names)) {
            if joins_equals && file.length > FLAG_BYTES_MAX {
                piece = first_with.entry(file.sha256).or_insert(piece).clone();
            }
            pieces.push(vec![piece]);
        }
        pieces
    }
}

fn store(state: &mut State, traces: Traces) {
    let files: BTreeSet<_> = traces.portions.keys().chain(traces.doubled.keys()).copied().collect();
    let files = Vec::from_iter(files);
    make_room(state, &files);
    let contents = &state.contents;
    for (file, portions) in traces.portions {
        state.gate.change_standing(file, |row| {
            let shared: BTreeSet<_> = row.shared_by_sender.iter().map(|(_, blob)| *blob).collect();
            row.portions.retain(|blob, _| contents.has_contents(*blob) || shared.contains(blob));
            row.has_parts |= portions.values().flatten().any(|portion| !portion.is_whole());
            row.add_contents(portions.keys().copied());
            row.portions.extend(portions);
        });
    }

    for (file, doubled) in traces.doubled {
        state.gate.change_standing(file, |row| {
            row.doubled.retain(|blob| contents.has_contents(*blob));
            row.add_contents(doubled.iter().copied());
            row.doubled.extend(doubled);
        });
    }

    let mut archives: BTreeMap<TransferId, Vec<BlobId>> = BTreeMap::new();
    for (carrier, packed) in traces.packed {
        for (archive, others) in &packed {
            others.iter().chain([&carrier]).for_each(|file| archives.entry(*file).or_default().push(*archive));
        }
        state.gate.change_standing(carrier, |row| {
            row.packed.retain(|blob, _| contents.has_contents(*blob));
            row.packed.extend(packed);
        });
    }
    for (file, archives) in archives {
        state.gate.change_standing(file, |row| {
            row.archives.retain(|blob| contents.has_contents(*blob));
            row.archives.extend(&archives);
            row.add_contents(archives);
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
        derivation.trace(state, event, &mut traces)?;
    }
    store(state, traces);
    Ok(())
}

/// Traces the other held results. Call this while the run still has the step's inputs.
pub(crate) fn trace_results(state: &mut State, event: &EventRecord, step: u32, fate: Inputs) -> Result<(), Rejection> {
    if !crate::legacy::has_gate(state) {
        return Ok(());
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
    derivations.values().try_for_each(|derivation| derivation.trace(state, event, &mut traces))?;

    if fate == Inputs::Included {
        results.iter().for_each(|one| traces.mark_signature(state, &one.file, step));
    }
    // A file in one piece needs no entry.
    traces.portions.retain(|_, traced| traced.values().flatten().any(|portion| !portion.is_whole()));
    store(state, traces);
    Ok(())
}
