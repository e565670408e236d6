//! The `convert` step. The rules for its place in a route are in `converting`.

use flotilla_model::FilePath;
use flotilla_settings::SettingError;
use flotilla_text::{Charset, Conversion, LineEnding};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::names::SAME_FOLDER;
use crate::plan::{Planned, Rehearsal};
use crate::steps::{Declaration, StepTarget};
use crate::{InTest, MenuGroup, Naming, NamingError, NextFiles, StepEffects, StepKind};

/// Converts the character set, line endings and fixed-length records of each text file. Without `folder` or `name`, the result replaces
/// the file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ConvertStep {
    /// Character set of the file, such as `IBM037`, `IBM1141`, `Windows-1252` or `UTF-16`. Default: UTF-8.
    pub from: Option<String>,
    /// Character set of the result. Default: UTF-8.
    pub to: Option<String>,
    /// Line endings of the result: `lf` for Unix, `crlf` for Windows, `nl` for mainframes. Default: unchanged, or lf after each record.
    #[schema(inline)]
    pub line_endings: Option<LineEndings>,
    /// The file consists of records of this many bytes, without line endings.
    pub from_record_length: Option<u32>,
    /// Write each line as a record of this many bytes, padded with spaces. A longer line fails the step.
    pub to_record_length: Option<u32>,
    /// Remove the spaces at the end of each record of the file.
    pub trims_padding: bool,
    /// Start a result in UTF-8, UTF-16LE or UTF-16BE with a byte order mark.
    pub writes_bom: bool,
    /// Convert a file even if it seems to be in another character set than `from`, or if its declaration, lengths or signature would
    /// become untrue. The step's result names the doubt.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub skips_checks: bool,
    /// Folder of the result, with placeholders. Default: the folder of the file.
    #[schema(format = "folder-template")]
    pub folder: Option<String>,
    /// Name of the result, with placeholders. Default: the name of the file.
    #[schema(format = "name-template")]
    pub name: Option<String>,
    /// With `folder` or `name`: delete the original once the results are stored.
    pub deletes_original: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum LineEndings {
    Lf,
    Crlf,
    Cr,
    Nl,
}

impl From<LineEndings> for LineEnding {
    fn from(endings: LineEndings) -> Self {
        match endings {
            LineEndings::Lf => Self::Lf,
            LineEndings::Crlf => Self::CrLf,
            LineEndings::Cr => Self::Cr,
            LineEndings::Nl => Self::Nl,
        }
    }
}

impl ConvertStep {
    pub(super) const KIND: StepKind = StepKind {
        effects: StepEffects {
            reads_contents: true,
            next: NextFiles::Replaced,
            writes_own_contents: true,
            ..StepEffects::NONE
        },
        in_test: InTest::Runs,
        menu: MenuGroup::Unpack.entry(3, "Convert text"),
        verb: "Convert",
        sentence: " the text from [from:{}|UTF-8][from_record_length: in records of {} bytes] to [to:{}|UTF-8][to_record_length: in records of {} bytes][line_endings:, with line endings {}][folder:, into folder {}][name:, as {}]",
        usual_settings: &["from", "to", "line_endings"],
        ..StepKind::USUAL
    };

    /// Whether each result takes the place of its original.
    pub fn is_in_place(&self) -> bool {
        // An empty text is not stored, so it counts as unset.
        [&self.folder, &self.name].into_iter().flatten().all(String::is_empty)
    }

    pub fn removes_original(&self) -> bool {
        self.is_in_place() || self.deletes_original
    }

    /// Refuses a result with the path of an original that stays. The result would otherwise get a number, and be passed on under that name.
    pub fn check_results<'a>(
        &self,
        originals: impl Iterator<Item = &'a FilePath>,
        results: &[FilePath],
    ) -> Result<(), NamingError> {
        match originals.zip(results).find(|(original, result)| original == result) {
            Some((path, _)) if !self.removes_original() => Err(NamingError::SameAsOriginal(path.clone())),
            _ => Ok(()),
        }
    }
}

impl Declaration for ConvertStep {
    fn effects(&self, usual: StepEffects) -> StepEffects {
        let next = if self.is_in_place() { NextFiles::Replaced } else { NextFiles::Results };
        StepEffects {
            next,
            has_folder_for_results: self.folder.is_some(),
            ..usual.deleting_inputs(self.deletes_original)
        }
    }

    fn check(&self) -> Result<(), SettingError> {
        conversion_of(self).map(drop)
    }

    fn naming(&self, _: usize) -> Option<Naming<'_>> {
        Some(Naming::new(self.folder.as_deref().unwrap_or(SAME_FOLDER), Some(self.name.as_deref().unwrap_or("{name}"))))
    }

    fn target(&self) -> Option<StepTarget<'_>> {
        Some(StepTarget { name: self.name.as_deref(), ..StepTarget::default() })
    }

    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        if run.ending.has_work_area {
            return Ok(run.on_results("writes {files}"));
        }
        self.check_results(run.values.files.iter().map(|one| &one.file.path), &run.paths)?;
        Ok(run.on_results(if self.is_in_place() { "converts and replaces {files}" } else { "writes {files}" }))
    }
}

/// Validates the step's settings, and returns them in the converter's form.
pub fn conversion_of(step: &ConvertStep) -> Result<Conversion, SettingError> {
    let charset = |field: &str, name: &Option<String>| match name {
        Some(name) => name.parse::<Charset>().map_err(|error| SettingError::new(field, error)),
        None => Ok(Charset::UTF_8),
    };
    let conversion = Conversion {
        from: charset("from", &step.from)?,
        to: charset("to", &step.to)?,
        line_endings: step.line_endings.map(LineEnding::from),
        from_record_length: step.from_record_length,
        to_record_length: step.to_record_length,
        trims_padding: step.trims_padding,
        writes_bom: step.writes_bom,
        skips_checks: step.skips_checks,
    };
    conversion.check().map_err(|error| SettingError::new(error.setting, error.message))?;
    let unchanged =
        Conversion { skips_checks: step.skips_checks, ..Conversion::between(Charset::UTF_8, Charset::UTF_8) };
    if step.from.is_none() && step.to.is_none() && conversion == unchanged {
        return Err(SettingError::new("from", "specify a character set, line endings or a record length"));
    }
    Ok(conversion)
}
