//! The step that converts text.

use flotilla_model::{FilePath, Inputs};
use flotilla_routes::{ConvertStep, conversion_of};
use flotilla_text::{TextError, TextProblem};

use super::faults::Classified;
use super::{Report, StepFailure, StepRun, listed};

/// The error without the character or bytes that it quotes.
fn without_contents(error: &TextError) -> String {
    let TextError::Input { position, problem } = error else { return error.to_string() };
    let problem = match problem {
        TextProblem::Unreadable { charset, .. } | TextProblem::Truncated { charset, .. } => {
            format!("the bytes are not a character in {charset}; check the setting `from`")
        }
        TextProblem::Unwritable { charset, .. } => {
            format!("the character does not exist in {charset}; correct the file, or change the setting `to`")
        }
        TextProblem::TooLong { length, .. } => {
            format!("the line does not fit into a record of {length} bytes; shorten it, or raise `to_record_length`")
        }
        TextProblem::SplitCharacter { .. } => {
            "the record ends inside a character; `from_record_length` counts bytes".to_owned()
        }
        TextProblem::BreakInRecord { .. } => {
            "the record contains a line break; check that the file has records and no binary fields".to_owned()
        }
        TextProblem::MissingMark
        | TextProblem::MissingShiftIn
        | TextProblem::ReversedMark
        | TextProblem::ForeignMark { .. }
        | TextProblem::Utf32
        | TextProblem::Compressed
        | TextProblem::Binary { .. }
        | TextProblem::NulInLine
        | TextProblem::Doubt { .. }
        | TextProblem::DoubtfulNl { .. }
        | TextProblem::UnwritableNl { .. }
        | TextProblem::PartialRecord { .. } => problem.to_string(),
    };
    format!("{position}: {problem}")
}

impl StepRun<'_> {
    /// One command removes the originals, names the results and ends the step. A repeated attempt therefore always reads the originals.
    pub(super) async fn convert(&self, step: &ConvertStep, paths: Vec<FilePath>) -> Report {
        let conversion = conversion_of(step).map_err(StepFailure::permanent)?;
        if !self.work.event.route.has_work_area() {
            step.check_results(self.files.iter().map(|one| &one.file.path), &paths).map_err(StepFailure::permanent)?;
        }
        // The result of a test never shows contents, which may have been decrypted.
        let in_words: fn(&TextError) -> String =
            if self.steps.test_store.is_some() { without_contents } else { TextError::to_string };
        let making = self.make(move |files, results| {
            let mut remarks = Vec::new();
            for (index, (mut input, path)) in files.into_iter().zip(paths).enumerate() {
                let name = input.file.path.file_name().to_owned();
                let found = results.write(index, path, |output| {
                    // The name comes last, because long reports are truncated.
                    Ok(flotilla_text::convert(&conversion, &mut input, output)
                        .map_err(|error| Classified::of_text(&error, format!("{} (in {name})", in_words(&error))))?)
                })?;
                remarks.extend(found.iter().map(|remark| format!("{name}: {remark}")));
            }
            Ok(remarks)
        });
        let remarks = making.await?;
        let detail = self.release(if step.removes_original() { Inputs::Removed } else { Inputs::Left }).await?;
        Ok(if remarks.is_empty() { detail } else { format!("{}; {detail}", listed(remarks.iter())) })
    }
}
