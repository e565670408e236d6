//! Paths of clients, and changes of names.

use flotilla_model::{ActivityKind, ChangeProperties, Command, CopyEntry, FilePath, MoveEntry, Replaces, State};

use super::{Partner, Seen};
use crate::admission::check_folder_above;
use crate::codes;
use crate::commit::{Repeat, commit};
use crate::locks::{Touched, check_locks};
use crate::partners::now_ms;
use crate::problem::Problem;

/// The path below the account's top folder, which is both `/` and the folder where a client begins. Dots are taken away as far as they go:
/// nothing lies above the top.
pub fn resolve(raw: &[u8]) -> Result<String, Problem> {
    let bad = |reason: &dyn std::fmt::Display| Problem::new(&codes::BAD_PATH, reason);
    let text = std::str::from_utf8(raw).map_err(|_| bad(&"names are text in UTF-8: set the client to it"))?;
    let text = text.strip_prefix('~').filter(|rest| rest.is_empty() || rest.starts_with('/')).unwrap_or(text);
    let mut names: Vec<&str> = Vec::new();
    for name in text.split('/') {
        match name {
            "" | "." => {}
            ".." => {
                names.pop();
            }
            name => names.push(name),
        }
    }
    let path = names.join("/");
    if !path.is_empty() {
        FilePath::parse(&path).map_err(|error| bad(&error))?;
    }
    Ok(path)
}

/// A path that is not the top folder.
pub fn below_the_top(path: &str) -> Result<FilePath, Problem> {
    if path.is_empty() {
        return Err(Problem::new(&codes::TOP_FOLDER, "the top folder of an account cannot be moved or deleted"));
    }
    FilePath::parse(path).map_err(|error| Problem::new(&codes::BAD_PATH, error))
}

fn taken(path: &str) -> Problem {
    Problem::new(&codes::FOLDER_EXISTS, format!("/{path} exists"))
}

impl Partner {
    pub fn check_locks(&self, state: &State, touched: &[Touched<'_>]) -> Result<(), Problem> {
        check_locks(state, &self.account, touched, |_| false)
    }

    /// Refuses a new name that could not be stored.
    pub fn check_new_name(&self, state: &State, path: &FilePath, is_new: bool) -> Result<(), Problem> {
        check_folder_above(&self.partners, state, &self.account, path)?;
        let path = path.as_str();
        self.check_locks(state, &[if is_new { Touched::new_name(path) } else { Touched::itself(path) }])
    }

    async fn commit(&self, command: Command) -> Result<(), Problem> {
        commit(&self.partners, command, Repeat::Never).await?;
        Ok(())
    }

    fn record(&self, kind: ActivityKind, path: &str, target: Option<&str>) {
        self.partners.activity.changed(self.client(), &self.account, kind, (path, target));
    }

    pub async fn make_folder(&self, raw: &[u8]) -> Result<(), Problem> {
        let (state, path) = (self.latest().await, resolve(raw)?);
        let path = self.spelled(&state, &path);
        if path.is_empty() || state.entry(&self.account, &path).is_some() {
            return Err(taken(&path));
        }
        let path = below_the_top(&path)?;
        self.check_new_name(&state, &path, true)?;
        let (account, now_ms) = (self.account.clone(), now_ms());
        self.commit(Command::MakeFolder { account, path: path.clone(), now_ms }).await?;
        self.record(ActivityKind::MakeFolder, path.as_str(), None);
        Ok(())
    }

    pub async fn remove_folder(&self, raw: &[u8]) -> Result<(), Problem> {
        let (state, path, seen) = self.find(&resolve(raw)?).await?;
        if !matches!(seen, Seen::Folder { .. }) {
            return Err(Problem::new(&codes::PATH_IS_FOLDER, format!("/{path} is a file")));
        }
        let path = below_the_top(&path)?;
        self.check_locks(&state, &[Touched::tree(path.as_str())])?;
        let (account, now_ms) = (self.account.clone(), now_ms());
        self.commit(Command::RemoveFolder { account, path: path.clone(), with_contents: false, now_ms }).await?;
        self.record(ActivityKind::Delete, path.as_str(), None);
        Ok(())
    }

    /// Removes a file, and what broke off under its name: to the client both are one.
    pub async fn remove_file(&self, raw: &[u8]) -> Result<(), Problem> {
        let path = resolve(raw)?;
        self.partners.under_way.forget_failure(&self.account, &path);
        let (state, path, seen) = self.find(&path).await?;
        let path = below_the_top(&path)?;
        if let Seen::Folder { .. } = seen {
            return Err(Problem::new(&codes::PATH_IS_FOLDER, format!("/{path} is a folder")));
        }
        self.check_locks(&state, &[Touched::new_name(path.as_str())])?;
        self.forget_parts(&state, path.as_str()).await?;
        if state.file(&self.account, &path).is_some() {
            let account = self.account.clone();
            self.commit(Command::RemoveFile { account, path: path.clone(), expected: None }).await?;
        }
        self.record(ActivityKind::Delete, path.as_str(), None);
        Ok(())
    }

    pub async fn rename(&self, from: &[u8], to: &[u8], replaces: Replaces) -> Result<(), Problem> {
        let to = resolve(to)?;
        let (state, from, seen) = self.find(&resolve(from)?).await?;
        if let Seen::Part(..) | Seen::Receiving(_) = seen {
            return Err(Problem::new(
                &codes::UPLOAD_BUSY,
                format!("the upload of /{from} is not finished: resume it first"),
            ));
        }
        let to = self.spelled(&state, &to);
        let (from, to) = (below_the_top(&from)?, below_the_top(&to)?);
        if from == to {
            return Ok(());
        }
        check_folder_above(&self.partners, &state, &self.account, &to)?;
        self.check_locks(&state, &[Touched::tree(from.as_str()), Touched::tree(to.as_str())])?;
        self.forget_parts(&state, to.as_str()).await?;
        self.partners.under_way.forget_failure(&self.account, to.as_str());
        let (account, now_ms) = (self.account.clone(), now_ms());
        self.commit(Command::MoveEntry(MoveEntry { account, from: from.clone(), to: to.clone(), replaces, now_ms }))
            .await?;
        self.record(ActivityKind::Rename, from.as_str(), Some(to.as_str()));
        Ok(())
    }

    /// A copy shares the contents of the original.
    pub async fn copy(&self, from: FilePath, to: FilePath) -> Result<(), Problem> {
        let (account, now_ms) = (self.account.clone(), now_ms());
        let (old, new) = (from.to_string(), to.to_string());
        let replaces = Replaces::File;
        self.commit(Command::CopyEntry(CopyEntry { account, from, to, replaces, is_shallow: false, now_ms })).await?;
        self.record(ActivityKind::Copy, &old, Some(&new));
        Ok(())
    }

    /// Keeps the client's time of a file or folder.
    pub async fn set_time(&self, path: &str, modified_ms: u64) -> Result<(), Problem> {
        let command = Command::ChangeProperties(ChangeProperties {
            account: self.account.clone(),
            path: path.to_owned(),
            client_modified_ms: Some(modified_ms),
            properties: Vec::new(),
            now_ms: now_ms(),
        });
        commit(&self.partners, command, Repeat::Harmless).await?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_stay_below_the_top() {
        for (raw, expected) in [
            ("", ""),
            (".", ""),
            ("/", ""),
            ("/.", ""),
            ("~", ""),
            ("~/in", "in"),
            ("~ann", "~ann"),
            ("in/x", "in/x"),
            ("/in//x/", "in/x"),
            ("/in/./../out/x", "out/x"),
            ("../../etc/passwd", "etc/passwd"),
            ("/ä b/ü", "ä b/ü"),
        ] {
            assert_eq!(resolve(raw.as_bytes()).unwrap(), expected, "{raw}");
        }
        let long = "x".repeat(256);
        for raw in [b"\xff".as_slice(), b"a\0b", b"a\nb", b"a\\b", long.as_bytes()] {
            assert!(resolve(raw).unwrap_err().is_of(&codes::BAD_PATH), "{raw:?}");
        }
    }
}
