//! The folder rights that each operation needs. They cover everything that the operation reads, changes, replaces or reveals.

use flotilla_model::{AccountName, FilePath, Login, Replaces, Right, State, files};

use super::operation::{Operation, folder_of};
use crate::codes;
use crate::problem::Problem;

/// A login's rights in a given state.
#[derive(Clone, Copy)]
pub(super) struct Rights<'a> {
    state: &'a State,
    account: &'a AccountName,
    login: Login<'a>,
}

impl<'a> Rights<'a> {
    pub(super) fn of(state: &'a State, login: Login<'a>) -> Self {
        Self { state, account: &login.account.name, login }
    }

    /// The result does not reveal whether an entry exists in a place that the account cannot see.
    pub(super) fn check(self, operation: &Operation) -> Result<(), Problem> {
        let (checked, path) = (self.check_rights(operation), operation.path());
        let is_change = matches!(operation, Operation::Remove(_) | Operation::Annotate(_) | Operation::Move { .. });
        let is_missing = || {
            let has_entry = path.is_empty() || self.state.entry(self.account, path).is_some();
            !has_entry && self.sees(path) && self.state.shown_part(self.account, path).is_none()
        };
        if checked.is_err() && is_change && is_missing() {
            return Err(Problem::new(&codes::NOT_FOUND, format!("there is no /{path}")));
        }
        checked
    }

    fn check_rights(self, operation: &Operation) -> Result<(), Problem> {
        match operation {
            Operation::Enter(path) => require(self.leads_to_rights(path), Right::List, path),
            Operation::Inspect(path) => require(self.sees(path), Right::List, folder_of(path)),
            Operation::List(path) => self.at(Right::List, path),
            Operation::Describe(path) | Operation::Read(path) => self.at(Right::Read, path),
            Operation::ReadTrees { folder, names } => names.iter().try_for_each(|name| match folder.as_str() {
                "" => self.read_tree(name),
                folder => self.read_tree(&format!("{folder}/{name}")),
            }),
            Operation::SendPiece { .. } => require(self.has_anywhere(Right::Write, ""), Right::Write, ""),
            // Clients create every folder of a path, and continue if it exists.
            Operation::MakeFolder(path)
                if self.sees(path.as_str()) && self.exists(path) && !self.has(Right::Write, path.as_str()) =>
            {
                Err(flotilla_model::Rejection::Files(flotilla_model::NameTaken { path: path.clone() }).into())
            }
            Operation::Write { path, .. } | Operation::MakeFolder(path) => self.at(Right::Write, path.as_str()),
            Operation::Annotate(path) | Operation::Lock { path, is_deep: false } => self.at(Right::Write, path),
            Operation::Lock { path, is_deep: true } => self.within(Right::Write, path),
            Operation::Remove(path) if self.is_folder(path.as_str()) => self.take_away(Right::Delete, path),
            Operation::Remove(path) => self.at(Right::Delete, path.as_str()),
            Operation::Move { from, to, replaces } => {
                self.move_from(from, to)?;
                // Renaming within the same folder needs only `rename`.
                let is_plain = is_in_same_folder(from, to) && !self.exists(to) && !self.has_rules_within(to);
                if is_plain { Ok(()) } else { self.put_at(to, *replaces) }
            }
            Operation::Copy { from, to, replaces, is_shallow } => {
                if *is_shallow { self.at(Right::Read, from.as_str()) } else { self.read_tree(from.as_str()) }?;
                self.put_at(to, *replaces)
            }
        }
    }

    /// Limits what a move or a copy may replace. The log enforces the limit, because the target can change after authorisation.
    pub(super) fn limit(self, to: &FilePath, replaces: Replaces) -> Replaces {
        match replaces {
            _ if self.within(Right::Write, to.as_str()).is_err() => Replaces::Nothing,
            Replaces::FileOrFolder if self.take_away(Right::Delete, to).is_err() => Replaces::File,
            replaces => replaces,
        }
    }

    /// An account sees entries on which it has any right, entries that it can list, and the ancestors of folders on which it has rights.
    fn sees(self, path: &str) -> bool {
        self.has(Right::List, folder_of(path)) || self.leads_to_rights(path)
    }

    fn leads_to_rights(self, path: &str) -> bool {
        path.is_empty() || Right::ALL.into_iter().any(|right| self.has_anywhere(right, path))
    }

    fn read_tree(self, path: &str) -> Result<(), Problem> {
        self.within(Right::Read, path)?;
        if self.is_folder(path) { self.within(Right::List, path) } else { Ok(()) }
    }

    fn move_from(self, from: &FilePath, to: &FilePath) -> Result<(), Problem> {
        let (source, is_file) = (from.as_str(), self.state.file(self.account, from).is_some());
        // Many clients upload under a temporary name, so the rename counts as part of the upload.
        if is_file && is_in_same_folder(from, to) && files::temporary_names(self.state).contain(from.file_name()) {
            self.within(Right::Write, source).or_else(|_| self.take_away(Right::Rename, from))?;
        } else {
            self.take_away(Right::Rename, from)?;
        }
        // The destination must not expose anything that is hidden at the source.
        let revealed = if is_file { &[Right::Read][..] } else { &[Right::Read, Right::List] };
        let mut gained = revealed.iter().filter(|right| self.has_anywhere(**right, to.as_str()));
        gained.try_for_each(|right| self.within(*right, source))
    }

    fn put_at(self, to: &FilePath, replaces: Replaces) -> Result<(), Problem> {
        self.within(Right::Write, to.as_str())?;
        let replaces_folder = replaces == Replaces::FileOrFolder && self.is_folder(to.as_str());
        if replaces_folder { self.take_away(Right::Delete, to) } else { Ok(()) }
    }

    /// Checks the right to remove an entry and everything below it from its place, which also changes the parent folder.
    fn take_away(self, right: Right, path: &FilePath) -> Result<(), Problem> {
        self.at(right, folder_of(path.as_str()))?;
        self.within(right, path.as_str())
    }

    fn at(self, right: Right, path: &str) -> Result<(), Problem> {
        require(self.has(right, path), right, path)
    }

    fn within(self, right: Right, path: &str) -> Result<(), Problem> {
        require(self.login.allows_within(right, path), right, path)
    }

    fn has(self, right: Right, path: &str) -> bool {
        self.login.allows(right, path)
    }

    /// Whether the account has the right at the path or anywhere below it.
    fn has_anywhere(self, right: Right, path: &str) -> bool {
        self.has(right, path) || self.login.rules_within(path).any(|rule| self.has(right, rule.folder))
    }

    fn has_rules_within(self, path: &FilePath) -> bool {
        self.login.rules_within(path.as_str()).next().is_some()
    }

    fn exists(self, path: &FilePath) -> bool {
        self.state.entry(self.account, path.as_str()).is_some()
    }

    fn is_folder(self, path: &str) -> bool {
        self.state.folder_exists(self.account, path)
    }
}

fn is_in_same_folder(from: &FilePath, to: &FilePath) -> bool {
    folder_of(from.as_str()) == folder_of(to.as_str())
}

fn require(is_allowed: bool, right: Right, path: &str) -> Result<(), Problem> {
    if is_allowed {
        return Ok(());
    }
    let what = match right {
        Right::List => "see what is in",
        Right::Read => "read",
        Right::Write => "write",
        Right::Delete => "delete",
        Right::Rename => "rename or move",
    };
    Err(Problem::new(&codes::NO_RIGHT, format!("this account has no right to {what} /{path}")))
}
