//! The settings of the step that converts text. As in `action`, the doc comments serve as help text.

use flotilla_model::FilePath;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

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

impl ConvertStep {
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
    ) -> Result<(), String> {
        match originals.zip(results).find(|(original, result)| original == result) {
            Some((path, _)) if !self.removes_original() => Err(format!(
                "the result would have the same path as its original; change `folder` or `name`, or set `deletes_original` (in {path})"
            )),
            _ => Ok(()),
        }
    }
}
