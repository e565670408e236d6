//! Client paths and namespace changes.

use std::sync::Arc;

use flotilla_model::{ActivityKind, FilePath, FileRecord, RenameBasis, Replaces, State, files};

use super::attempt::{drop_rows, row_ids};
use super::visible_entry::not_found;
use super::{Attributes, Partner, VisibleEntry};
use crate::admission::check_folder_above;
use crate::authority::{Operation, Permit};
use crate::codes;
use crate::problem::Problem;
use crate::spelled;

/// Appends a path to a folder's. Dot segments are resolved, and cannot go above the root.
pub(super) fn joined(folder: &str, path: &str) -> String {
    let mut names: Vec<&str> = Vec::new();
    for name in folder.split('/').chain(path.split('/')) {
        match name {
            "" | "." => {}
            ".." => {
                names.pop();
            }
            name => names.push(name),
        }
    }
    names.join("/")
}

/// Passes the top folder, and any path that a file can have.
pub(super) fn valid(path: String) -> Result<String, Problem> {
    if !path.is_empty() {
        below_the_top(&path)?;
    }
    Ok(path)
}

/// Checks the argument for a file to be written. `put x in/` must not create a file named `in` if that folder is missing.
pub fn file_argument(raw: &[u8]) -> Result<&[u8], Problem> {
    if raw.ends_with(b"/") {
        Err(Problem::new(&codes::BAD_PATH, "a file name cannot end with a slash"))
    } else {
        Ok(raw)
    }
}

/// Parses a path that must not be the root folder.
pub fn below_the_top(path: &str) -> Result<FilePath, Problem> {
    if path.is_empty() {
        return Err(Problem::new(&codes::TOP_FOLDER, "the top folder of an account cannot be moved or deleted"));
    }
    FilePath::parse(path).map_err(|error| Problem::new(&codes::BAD_PATH, error))
}

/// A client's request to rename an entry.
struct Rename {
    from: FilePath,
    to: FilePath,
    replaces: Replaces,
    /// The file that the client has just tried to delete, although it only has the right to replace it.
    not_removed: Option<FilePath>,
}

/// A permitted rename, with both paths in their stored spelling.
struct JudgedRename {
    permit: Permit,
    from: FilePath,
    to: FilePath,
    /// The file, if it has a temporary name.
    upload: Option<FileRecord>,
}

impl Partner {
    pub async fn make_folder(&self, path: &str) -> Result<(), Problem> {
        if path.is_empty() {
            return Err(Problem::new(&codes::FOLDER_EXISTS, "/ exists"));
        }
        let (permit, _) = self.look_in_latest(Operation::MakeFolder(below_the_top(path)?)).await?;
        check_folder_above(&self.partners, permit.state(), &self.account, &below_the_top(permit.path())?)?;
        permit.make_folder().await
    }

    pub async fn remove_folder(&self, path: &str) -> Result<(), Problem> {
        match self.look_in_latest(Operation::Remove(below_the_top(path)?)).await? {
            (permit, VisibleEntry::Folder { .. }) => permit.remove_folder(false).await,
            (permit, VisibleEntry::Nothing) => Err(not_found(&permit)),
            (permit, _) => Err(Problem::new(&codes::PARENT_IS_FILE, format!("/{} is a file", permit.path()))),
        }
    }

    /// Removes a file and any interrupted upload under its name, since the client sees them as one.
    pub async fn remove_file(&self, path: &str) -> Result<(), Problem> {
        let path = below_the_top(path)?;
        let (permit, visible) = match self.look_in_latest(Operation::Remove(path.clone())).await {
            Err(problem) if problem.is_of(&codes::NO_RIGHT) => return self.remove_by_writing(path, problem).await,
            found => found?,
        };
        self.forget(permit.path());
        match visible {
            VisibleEntry::Nothing => return Err(not_found(&permit)),
            VisibleEntry::Folder { .. } => {
                return Err(Problem::new(&codes::PATH_IS_FOLDER, format!("/{} is a folder", permit.path())));
            }
            _ if self.partners.active_uploads.is_written_by(&permit, self.connection) => {
                return Err(Problem::new(
                    &codes::UPLOAD_BUSY,
                    format!("/{} is still open: close it first", permit.path()),
                ));
            }
            // Remove the file first. If the upload's row were removed first, a client could resume on top of the old file.
            _ if permit.exists() => permit.remove_file(None).await?,
            _ => permit.record(ActivityKind::Delete, None),
        }
        self.end_attempts(&permit).await
    }

    /// Handles the two removals that need only the `write` right. One removes an unfinished upload. The other is sent by WinSCP and similar
    /// clients before they rename a file from its temporary name; in that case, the old file stays until the rename replaces it.
    async fn remove_by_writing(&self, path: FilePath, refusal: Problem) -> Result<(), Problem> {
        let Ok(permit) = self.authorise(self.partners.state(), Operation::Write { path, length: 0 }) else {
            return Err(refusal);
        };
        if !permit.exists() {
            if permit.state().shown_part(&self.account, permit.path()).is_none() {
                return Err(not_found(&permit));
            }
            self.forget(permit.path());
            permit.record(ActivityKind::Delete, None);
            return self.end_attempts(&permit).await;
        }
        let path = permit.target()?;
        let state = permit.state();
        let mut memory = self.memory.lock();
        memory.to_replace = Some(path.clone());
        let is_successor = |sent: &FilePath| {
            sent != path
                && sent.folders().last() == path.folders().last()
                && sent.file_name().contains(path.file_name())
                && files::temporary_names(state).contain(sent.file_name())
                && state.file(&self.account, sent).is_some()
        };
        if memory.last_stored.as_ref().is_some_and(is_successor) { Ok(()) } else { Err(refusal) }
    }

    async fn end_attempts(&self, permit: &Permit) -> Result<(), Problem> {
        self.partners.active_uploads.overtake(permit);
        drop_rows(permit, row_ids(permit.state(), permit)).await
    }

    /// Forgets the sizes reported for a name that this connection itself changes.
    fn forget(&self, path: &str) {
        self.memory.lock().take_reported(path);
        self.forget_stored(path);
    }

    pub async fn rename(&self, from: &str, to: &str, replaces: Replaces) -> Result<(), Problem> {
        let from = below_the_top(from)?;
        let to = below_the_top(to)?;
        let (not_removed, is_own) = {
            let mut memory = self.memory.lock();
            (memory.to_replace.take(), memory.last_stored.as_ref() == Some(&from))
        };
        let rename = Rename { from, to, replaces, not_removed };
        // The rename that completes an upload needs no read: the log checks that this node has judged the current file and rights. Refusals are
        // judged again below.
        let state = self.partners.state();
        if is_own
            && let Ok(Some(judged)) = self.judge_rename(state, &rename)
            && let Some(expected) = files::plain_rename(judged.permit.state(), &self.account, &judged.from, &judged.to)
        {
            match self.carry_out(judged, Some(expected)).await {
                Err(problem) if problem.is_of(&codes::PRECONDITION_FAILED) => {}
                renamed => return renamed,
            }
        }
        match self.judge_rename(self.partners.latest_in_time().await?, &rename)? {
            Some(judged) => self.carry_out(judged, None).await,
            None => Ok(()),
        }
    }

    /// Returns `None` if both names are the same.
    fn judge_rename(&self, state: Arc<State>, rename: &Rename) -> Result<Option<JudgedRename>, Problem> {
        let Rename { from, to, replaces, not_removed } = rename;
        let is_upload = files::temporary_names(&state).contain(from.file_name());
        let was_not_removed =
            not_removed.as_ref().is_some_and(|kept| kept.as_str() == spelled(&state, &self.account, to.as_str()));
        let replaces = match state.folder(&self.account, &spelled(&state, &self.account, from.as_str())) {
            // A folder never replaces a file.
            Some(_) => Replaces::Nothing,
            None if is_upload && was_not_removed => Replaces::File,
            None => *replaces,
        };
        let permit = self.authorise(state, Operation::Move { from: from.clone(), to: to.clone(), replaces })?;
        let Operation::Move { from, to, .. } = permit.operation().clone() else { return Err(permit.misused("rename")) };
        let upload = match self.visible(&permit) {
            VisibleEntry::Nothing => return Err(not_found(&permit)),
            VisibleEntry::Part(_) | VisibleEntry::Receiving { .. } => {
                let detail = format!("the upload of /{from} is not finished: resume it first");
                return Err(Problem::new(&codes::UPLOAD_BUSY, detail));
            }
            _ if from == to => return Ok(None),
            VisibleEntry::File(file) if is_upload => Some(file),
            VisibleEntry::File(_) | VisibleEntry::Folder { .. } => None,
        };
        check_folder_above(&self.partners, permit.state(), &self.account, &to)?;
        Ok(Some(JudgedRename { permit, from, to, upload }))
    }

    async fn carry_out(&self, rename: JudgedRename, expected: Option<RenameBasis>) -> Result<(), Problem> {
        let JudgedRename { permit, from, to, upload } = rename;
        permit.place_expecting(expected, None).await?;
        self.forget(from.as_str());
        self.forget(to.as_str());
        if let Some(file) = upload {
            self.stored(&to, file.transfer, Attributes::file(file.length, file.modified_ms()));
        }
        Ok(())
    }

    /// Sets the modification time of a file or folder. `length`, if given, must equal the current length. Returns the path in its stored
    /// spelling.
    pub async fn set_attributes(
        &self,
        path: &str,
        length: Option<u64>,
        modified_ms: Option<u64>,
    ) -> Result<String, Problem> {
        let (permit, visible) = self.look_in_latest(Operation::Annotate(path.to_owned())).await?;
        let taken = || self.taken(permit.state(), permit.path(), modified_ms);
        let attributes = visible.attributes().or_else(taken).ok_or_else(|| not_found(&permit))?;
        if length.is_some_and(|length| length != attributes.length) {
            return Err(Problem::new(
                &codes::PARTIAL_PUT,
                "files cannot be changed in place: open the file to truncate it",
            ));
        }
        // The time of an upload in progress is set through its handle.
        if modified_ms.is_some()
            && !path.is_empty()
            && matches!(visible, VisibleEntry::File(_) | VisibleEntry::Folder { .. })
        {
            let annotated = permit.annotate(modified_ms, Vec::new()).await;
            // A route may have moved the file since the lookup.
            if taken().is_none() || !annotated.as_ref().is_err_and(|problem| problem.is_of(&codes::NOT_FOUND)) {
                annotated?;
            }
        }
        Ok(permit.path().to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::partner::Home;

    #[test]
    fn paths_cannot_escape_the_root() {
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
            assert_eq!(Home::default().resolve(raw.as_bytes()).unwrap(), expected, "{raw}");
        }
        let long = "x".repeat(256);
        for raw in [b"\xff".as_slice(), b"a\0b", b"a\nb", b"a\\b", long.as_bytes()] {
            assert!(Home::default().resolve(raw).unwrap_err().is_of(&codes::BAD_PATH), "{raw:?}");
        }
    }
}
