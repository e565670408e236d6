//! The results of a step. The run holds them back until the step ends, so that they appear together.

use super::run::{Inputs, WorkFile};
use super::work_area_changes::with_distinct_names;
use super::work_files::{Naming, check_run_files, check_run_paths, give_name, remove_name, set_work_files};
use crate::contents::{self, BlobRecord};
use crate::files::WayIn;
use crate::ids::{EventId, NodeId};
use crate::outcome::Rejection;
use crate::queue::{EventRecord, FileSubject};
use crate::routes::Step;
use crate::state::State;
use crate::{BlobTaken, transfers};

pub(super) fn hold_result(
    state: &mut State,
    event: EventId,
    result: &WorkFile,
    holders: &[NodeId],
) -> Result<(), Rejection> {
    let FileSubject { blob, length, sha256, .. } = result.file;
    let last = state.runs.results.range((event, 0)..=(event, u32::MAX)).next_back();
    if state.contents.has_contents(blob) {
        let is_repeated = last.is_some_and(|(_, last)| last == result);
        return if is_repeated { Ok(()) } else { Err(BlobTaken { blob }.into()) };
    }
    let index = last.map_or(0, |((_, index), _)| index + 1);
    check_run_files(state, index as usize + 1)?;
    let holders = contents::check_holders(state, holders)?;
    state.contents.insert(blob, BlobRecord::new(length, sha256, holders, 1));
    state.runs.results.insert((event, index), result.clone());
    Ok(())
}

pub(super) fn release_results(
    state: &mut State,
    event: &EventRecord,
    step: u32,
    inputs: Inputs,
    naming: &mut Naming,
) -> Result<(), Rejection> {
    crate::gate::trace_results(state, event, step, inputs)?;
    let mut files = state.runs.work_files(event);
    let has_work_area = event.route.has_work_area();
    let had_files = !files.is_empty();
    if inputs == Inputs::Removed && !has_work_area {
        files.iter().for_each(|one| remove_name(state, one));
    }
    if inputs != Inputs::Included {
        files.clear();
    }
    let results = state.runs.results.range((event.id, 0)..=(event.id, u32::MAX));
    let results: Vec<_> = results.map(|(_, result)| result.clone()).collect();
    check_run_paths(state, files.iter().chain(&results).map(|one| &one.file.path))?;
    let kept = files.len();
    for result in results {
        if let Some(Step::Scan { scanner }) = event.route.steps.get(step as usize + 1) {
            state.contents.hold(result.file.blob, scanner.clone());
        }
        files.push(if has_work_area {
            result
        } else {
            give_name(state, WayIn::Step, Some(event), result, None, false, naming)?
        });
    }
    if has_work_area {
        files = with_distinct_names(files);
    }
    if had_files && files.is_empty() {
        transfers::note_nothing_left(state, event, step);
    }
    transfers::note_results(state, event, &files[kept..], inputs != Inputs::Included);
    crate::gate::note_results(state, event, &files);
    crate::reconciliation::note_split(state, event, &files);
    set_work_files(state, event.id, files)?;
    drop_results(state, event.id);
    Ok(())
}

/// Drops the results, which belong to the attempt that produced them.
pub(crate) fn drop_results(state: &mut State, event: EventId) {
    let results = state.runs.results.range((event, 0)..=(event, u32::MAX));
    let (keys, blobs): (Vec<_>, Vec<_>) = results.map(|(key, one)| (*key, one.file.blob)).unzip();
    keys.iter().for_each(|key| drop(state.runs.results.remove(key)));
    contents::release_contents(state, blobs);
}
