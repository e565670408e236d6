//! Computes the paths of a step's results.

use flotilla_model::FilePath;

use crate::{Action, CompressionFormat, Placeholders};

const SAME_FOLDER: &str = "{folder}";
const PGP_EXTENSIONS: [&str; 3] = ["pgp", "gpg", "asc"];
/// The number of bytes that a message shows from each end of a long path.
const SHOWN_BYTES: usize = 100;

/// Elides the middle of a long path. Reports are truncated, and the path must leave room for the reason.
pub(crate) fn abridged(path: &str) -> String {
    if path.len() <= 2 * SHOWN_BYTES {
        return path.to_owned();
    }
    let (head, tail) = (path.floor_char_boundary(SHOWN_BYTES), path.floor_char_boundary(path.len() - SHOWN_BYTES));
    format!("{}…{}", &path[..head], &path[tail..])
}

/// The patterns for the folder and name of a step's results.
#[derive(Clone, Copy, Debug)]
pub struct Naming<'a> {
    pub folder: &'a str,
    /// `None` means the file's name without its OpenPGP extension.
    pub name: Option<&'a str>,
    /// Whether all files produce a single result.
    is_joint: bool,
}

impl<'a> Naming<'a> {
    /// `files` is the number of files that the step works on.
    pub fn of(action: &'a Action, files: usize) -> Self {
        let or = |own: &'a Option<String>, usual: &'a str| own.as_deref().unwrap_or(usual);
        let mut is_joint = false;
        let (folder, name) = match action {
            Action::Copy(step) | Action::Move(step) | Action::Rename(step) => {
                (or(&step.folder, SAME_FOLDER), Some(or(&step.name, "{name}")))
            }
            Action::Send(step) => (or(&step.folder, ""), Some(or(&step.name, "{name}"))),
            Action::Compress(step) => {
                is_joint = step.format.unwrap_or_default() == CompressionFormat::Zip;
                let usual = match step.format.unwrap_or_default() {
                    CompressionFormat::Zip if files > 1 => "{account}-{date}-{time}.zip",
                    CompressionFormat::Zip => "{name}.zip",
                    CompressionFormat::Gzip => "{name}.gz",
                    CompressionFormat::Zstd => "{name}.zst",
                };
                (SAME_FOLDER, Some(or(&step.name, usual)))
            }
            Action::Encrypt(step) => {
                (SAME_FOLDER, Some(or(&step.name, if step.armor { "{name}.asc" } else { "{name}.pgp" })))
            }
            Action::Sign(step) if step.armor => (SAME_FOLDER, Some("{name}.asc")),
            Action::Sign(step) => (SAME_FOLDER, Some(if step.detached { "{name}.sig" } else { "{name}.pgp" })),
            Action::Decrypt(step) => (SAME_FOLDER, step.name.as_deref()),
            Action::Verify(step) => (SAME_FOLDER, step.signature.as_deref()),
            Action::Decompress(step) => (or(&step.folder, SAME_FOLDER), None),
            Action::Convert(step) => (or(&step.folder, SAME_FOLDER), Some(or(&step.name, "{name}"))),
            Action::Afterwards(step) => (step.kept_in().unwrap_or(SAME_FOLDER), Some("{name}")),
            Action::Fetch(step) => (or(&step.into, ""), None),
            _ => (SAME_FOLDER, None),
        };
        Self { folder, name, is_joint }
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
    pub fn paths(&self, values: &Placeholders<'_>) -> Result<Vec<FilePath>, String> {
        let path = |index| {
            let is_pgp = PGP_EXTENSIONS.contains(&values.fill("{ext}", index)?.to_ascii_lowercase().as_str());
            let name = self.name.unwrap_or(if is_pgp { "{stem}" } else { "{name}" });
            self.path_of(&values.fill_name(name, index)?, values, index)
        };
        (0..self.count(values.files.len())).map(path).collect()
    }

    /// The path of a result whose name is known.
    pub fn path_of(&self, name: &str, values: &Placeholders<'_>, index: usize) -> Result<FilePath, String> {
        let path = format!("{}/{name}", values.folder(self.folder, index)?);
        FilePath::parse(&path).map_err(|error| format!("{:?} is not a valid file name: {error}", abridged(&path)))
    }
}

impl Placeholders<'_> {
    /// A folder without leading or trailing slashes; empty for the root.
    pub fn folder(&self, pattern: &str, index: usize) -> Result<String, String> {
        let folder =
            self.fill_name(pattern, index)?.split('/').filter(|part| !part.is_empty()).collect::<Vec<_>>().join("/");
        match FilePath::parse(&folder) {
            Err(error) if !folder.is_empty() => Err(format!("{:?} is not a valid folder: {error}", abridged(&folder))),
            _ => Ok(folder),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::check::example;

    fn paths(step: serde_json::Value, names: &[&str]) -> Result<String, String> {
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
