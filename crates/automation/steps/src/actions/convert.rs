//! The step that converts text.

use flotilla_api::ConvertStep;
use flotilla_model::{FilePath, Inputs};
use flotilla_routes::conversion_of;

use super::{Report, StepFailure, StepRun, listed};

impl StepRun<'_> {
    /// One command removes the originals, names the results and ends the step. A repeated attempt therefore always reads the originals.
    pub(super) async fn convert(&self, step: &ConvertStep, paths: Vec<FilePath>) -> Report {
        let conversion = conversion_of(step).map_err(StepFailure::permanent)?;
        if !self.work.event.route.has_work_area() {
            step.check_results(self.files.iter().map(|one| &one.file.path), &paths).map_err(StepFailure::permanent)?;
        }
        let making = self.make(move |files, results| {
            let mut remarks = Vec::new();
            for (index, (mut input, path)) in files.into_iter().zip(paths).enumerate() {
                let name = input.file.path.file_name().to_owned();
                let found = results.write(index, path, |output| {
                    // The name comes last, because long reports are truncated.
                    Ok(flotilla_text::convert(&conversion, &mut input, output)
                        .map_err(|error| format!("{error} (in {name})"))?)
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
