//! The result of an import, for each account.

use flotilla_api::{EntryProblem, ImportTotals, OpenImportView};
use serde::Serialize;

use super::comparison::Work;
use super::source::SourceTree;
use crate::output::{bytes, printable};

/// The entries of one kind that the text names for an account. `--json` has all.
const SHOWN_MAX: usize = 20;

#[derive(Debug, Default, Serialize)]
pub(super) struct AccountImport {
    pub(super) account: String,
    folder: String,
    /// The files at the source, without those that are excluded or passed on.
    files: u64,
    bytes: u64,
    pub(super) copied: u64,
    pub(super) copied_bytes: u64,
    unchanged: u64,
    /// Some files count as unchanged only by the size and the time that a site reports.
    #[serde(skip)]
    pub(super) has_trusted_site: bool,
    pub(super) removed: u64,
    excluded: u64,
    /// Files that a schedule with `passes_on` brings.
    passed_on: u64,
    /// Files that an earlier run has copied, and that were removed or moved here since.
    removed_here: Vec<String>,
    pub(super) left: Vec<EntryProblem>,
    /// The account's scanner, which has not seen the files.
    #[serde(skip_serializing_if = "Option::is_none")]
    not_scanned_by: Option<String>,
    /// Further changes need an approval.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) needs_approval: bool,
    /// Why the import has stopped.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) failure: Option<String>,
}

impl AccountImport {
    pub(super) fn new(open: &OpenImportView) -> Self {
        Self {
            account: open.account.clone(),
            folder: open.folder.clone(),
            not_scanned_by: open.scanner.clone().filter(|_| !open.is_scanned),
            ..Self::default()
        }
    }

    pub(super) fn note(&mut self, tree: &SourceTree, work: &Work) {
        (self.files, self.bytes) = (tree.files.len() as u64, tree.files.values().map(|entry| entry.length).sum());
        self.unchanged = work.unchanged.len() as u64;
        self.excluded = tree.excluded;
        self.passed_on = tree.passed_on;
        self.removed_here = work.removed_here.clone();
        self.left = work.left.clone();
    }

    pub(super) fn totals(&self) -> ImportTotals {
        ImportTotals { files: self.files, bytes: self.bytes, missing: self.left.len() as u64 }
    }

    pub(super) fn is_complete(&self) -> bool {
        self.failure.is_none() && self.left.is_empty() && !self.needs_approval
    }

    pub(super) fn has_news(&self) -> bool {
        self.copied + self.removed > 0 || self.failure.is_some() || !self.left.is_empty()
    }

    fn lines(&self) -> Vec<String> {
        let Self { account, copied, unchanged, .. } = self;
        let mut line = format!("{account}: {copied} copied ({}), {unchanged} unchanged", bytes(self.copied_bytes));
        let counts = [
            (self.removed, "removed"),
            (self.excluded, "excluded"),
            (self.passed_on, "left to the schedule with passes_on"),
        ];
        line.extend(counts.iter().filter(|(count, _)| *count > 0).map(|(count, what)| format!(", {count} {what}")));
        let mut lines = vec![line];
        let removed_here =
            self.removed_here.iter().map(|path| (path, "imported before, and removed here since; --restore copies it"));
        lines.extend(listed(removed_here.collect()));
        lines.extend(listed(self.left.iter().map(|entry| (&entry.path, entry.problem.as_str())).collect()));
        lines.extend(
            self.not_scanned_by
                .iter()
                .filter(|_| *copied > 0)
                .map(|scanner| format!("  {scanner} has not scanned these files")),
        );
        if self.passed_on > 0 {
            lines.push("  keep that schedule paused while the partner has a session on the old server".to_owned());
        }
        lines.extend(self.needs_approval.then(|| "  further changes need an approval, and another run".to_owned()));
        lines.extend(self.failure.iter().map(|failure| format!("  stopped: {failure}")));
        lines
    }
}

fn listed(entries: Vec<(&String, &str)>) -> impl Iterator<Item = String> {
    let more =
        (entries.len() > SHOWN_MAX).then(|| format!("  and {} more, which --json lists", entries.len() - SHOWN_MAX));
    entries
        .into_iter()
        .take(SHOWN_MAX)
        .map(|(path, problem)| printable(&format!("  /{path}: {problem}")).replace('\n', "\\n"))
        .chain(more)
}

pub(super) fn in_words(results: &[AccountImport]) -> String {
    let hint = "\"unchanged\" rests on sizes and times at the site; --checksum also compares the contents";
    let hint = results.iter().any(|result| result.has_trusted_site).then(|| hint.to_owned());
    let access =
        "sites, mounts and copies may hide access control lists: remove files that the old server kept from a partner";
    let access = results.iter().any(|result| result.copied > 0).then(|| access.to_owned());
    results.iter().flat_map(AccountImport::lines).chain(access).chain(hint).collect::<Vec<_>>().join("\n")
}
