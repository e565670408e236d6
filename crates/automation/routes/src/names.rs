//! Computes the paths of a step's results.

use flotilla_model::{FilePath, PathError};

use crate::{Placeholders, StepChange, Unfitness};

pub(crate) const SAME_FOLDER: &str = "{folder}";
const PGP_EXTENSIONS: [&str; 3] = ["pgp", "gpg", "asc"];
/// The number of bytes that a message shows from each end of a long path.
const SHOWN_BYTES: usize = 100;

/// A pattern that cannot be expanded for the files of a run, or whose result cannot be used.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum NamingError {
    #[error(transparent)]
    Setting(#[from] flotilla_settings::SettingError),
    #[error("a placeholder is not closed with }}")]
    NotClosed,
    #[error("{{{name}}} is not a placeholder; use one of: {known}")]
    UnknownPlaceholder { name: String, known: &'static str },
    #[error("{{{0}}} needs a number from 1 to 20")]
    NoNumber(String),
    #[error("{0}")]
    UnknownZone(String),
    #[error("{0:?} is not a format such as %Y%m%d")]
    TimeFormat(String),
    #[error(
        "{0:?} is not a filter; use up to 8 of: upper, lower, slice:FIRST:LAST, field:N:SEPARATOR, replace:OLD:NEW"
    )]
    UnknownFilter(String),
    #[error("{{{0}}} leaves nothing of its text")]
    NothingLeft(String),
    #[error("{0}")]
    Calendar(String),
    #[error("no such working day exists within ten years: check the calendar")]
    NoSuchDay,
    #[error("the file has no value {0}: no step has read it from this file")]
    MissingValue(String),
    /// Only a dry run has this error.
    #[error("the value {0} depends on the contents")]
    NotReadYet(String),
    #[error("the value {name} {problem}: {value:?}")]
    UnfitValue { name: String, problem: Unfitness, value: String },
    #[error("the value {0} differs between the files, but this step needs one for all of them")]
    SeveralValues(String),
    #[error("the name {0:?} does not match the regular expression")]
    OtherName(String),
    #[error("the name {name:?} has no text for the value {group}")]
    EmptyGroup { name: String, group: String },
    #[error("{0:?} is not a condition")]
    NotACondition(String),
    #[error("the condition needs numbers such as -1234.50 for {0}; read the value with |number")]
    NotComparable(String),
    #[error("{meets} meets the conditions and {fails} does not, but the files of one run stay together")]
    MixedFiles { meets: FilePath, fails: FilePath },
    #[error("{pattern:?} expands to more than {bytes_max} bytes: use a shorter pattern")]
    TooLong { pattern: String, bytes_max: usize },
    #[error("{path:?} is not a valid file name: {reason}")]
    InvalidName { path: String, reason: PathError },
    #[error("{folder:?} is not a valid folder: {reason}")]
    InvalidFolder { folder: String, reason: PathError },
    #[error(
        "the result would have the same path as its original; change `folder` or `name`, or set `deletes_original` (in {0})"
    )]
    SameAsOriginal(FilePath),
    #[error("the names to wait for exceed {bytes_max} bytes: wait for fewer files")]
    TooManyNames { bytes_max: usize },
    #[error(
        "{count} files match, but one run is limited to {files_max} files and {bytes_max} bytes of paths: narrow the patterns"
    )]
    TooManyFiles { count: usize, files_max: usize, bytes_max: usize },
}

/// Elides the middle of a long path. Reports are truncated, and the path must leave room for the reason.
pub(crate) fn abridged(path: &str) -> String {
    if path.len() <= 2 * SHOWN_BYTES {
        return path.to_owned();
    }
    let head = path.floor_char_boundary(SHOWN_BYTES);
    let tail = path.floor_char_boundary(path.len() - SHOWN_BYTES);
    format!("{}…{}", &path[..head], &path[tail..])
}

/// The patterns for the folder and name of a step's results.
#[derive(Clone, Copy, Debug)]
pub struct Naming<'a> {
    pub folder: &'a str,
    /// `None` means the file's name without its OpenPGP extension.
    pub name: Option<&'a str>,
    /// Whether all files produce a single result.
    pub(crate) is_joint: bool,
}

impl<'a> Naming<'a> {
    pub(crate) fn new(folder: &'a str, name: Option<&'a str>) -> Self {
        Self { folder, name, is_joint: false }
    }

    /// `files` is the number of files that the step works on.
    pub fn of(step: &'a StepChange, files: usize) -> Self {
        step.declaration().naming(files).unwrap_or(Self::new(SAME_FOLDER, None))
    }

    /// The key of the counter, if the names use one.
    pub fn counter(&self) -> Option<String> {
        let patterns = [self.name.unwrap_or_default(), self.folder];
        patterns.into_iter().find(|pattern| pattern.contains("{counter")).map(str::to_owned)
    }

    /// The number of results for the given number of files.
    pub fn count(&self, files: usize) -> usize {
        if self.is_joint { files.min(1) } else { files }
    }

    /// The paths of all results.
    pub fn paths(&self, values: &Placeholders<'_>) -> Result<Vec<FilePath>, NamingError> {
        let values = &Placeholders { is_joint: self.is_joint, ..*values };
        let path = |index| {
            let is_pgp = PGP_EXTENSIONS.contains(&values.fill("{ext}", index)?.to_ascii_lowercase().as_str());
            let name = self.name.unwrap_or(if is_pgp { "{stem}" } else { "{name}" });
            self.path_of(&values.fill_name(name, index)?, values, index)
        };
        (0..self.count(values.files.len())).map(path).collect()
    }

    /// The path of a result whose name is known.
    pub fn path_of(&self, name: &str, values: &Placeholders<'_>, index: usize) -> Result<FilePath, NamingError> {
        let path = format!("{}/{name}", values.folder(self.folder, index)?);
        FilePath::parse(&path).map_err(|reason| NamingError::InvalidName { path: abridged(&path), reason })
    }
}

impl Placeholders<'_> {
    /// A folder without leading or trailing slashes; empty for the root.
    pub fn folder(&self, pattern: &str, index: usize) -> Result<String, NamingError> {
        let folder =
            self.fill_name(pattern, index)?.split('/').filter(|part| !part.is_empty()).collect::<Vec<_>>().join("/");
        match FilePath::parse(&folder) {
            Err(reason) if !folder.is_empty() => Err(NamingError::InvalidFolder { folder: abridged(&folder), reason }),
            _ => Ok(folder),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::check::example;

    fn paths(step: serde_json::Value, names: &[&str]) -> Result<String, NamingError> {
        let files: Vec<_> = names.iter().map(|name| example(name).unwrap()).collect();
        let values = Placeholders { account: "ann", files: &files, ..Placeholders::default() };
        let paths = Naming::of(&serde_json::from_value(step).unwrap(), files.len()).paths(&values)?;
        Ok(paths.iter().map(FilePath::as_str).collect::<Vec<_>>().join(" "))
    }

    #[test]
    fn results_are_named_after_their_files() {
        for (step, expected) in [
            (json!({"type": "decrypt"}), "in/a.csv b.txt"),
            (json!({"type": "compress"}), "in/ann-1970-01-01-000000.zip"),
            (json!({"type": "compress", "format": "gzip"}), "in/a.csv.GPG.gz b.txt.gz"),
            (json!({"type": "move", "folder": "/old/{folder}/"}), "old/in/a.csv.GPG old/b.txt"),
            (json!({"type": "send"}), "a.csv.GPG b.txt"),
        ] {
            assert_eq!(paths(step, &["in/a.csv.GPG", "b.txt"]).unwrap(), expected);
        }
    }

    #[test]
    fn uploaded_file_names_cannot_escape_the_folder() {
        assert!(paths(json!({"type": "send", "folder": "in/{stem}"}), &["...csv"]).is_err());
    }
}
