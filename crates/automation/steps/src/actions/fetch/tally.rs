//! The per-file outcomes of one `fetch` attempt, and the resulting report.

use std::collections::BTreeSet;

use flotilla_model::DOWNLOADS_MAX;
use flotilla_sites::readable;

use super::super::listed;
use super::losses::OpenDownload;

/// A report is truncated at 2,048 bytes. These limits leave room for its other parts.
const FAILURES_BYTES_MAX: usize = 1100;
const NOTES_BYTES_MAX: usize = 400;
const IGNORED_BYTES_MAX: usize = 300;
const DOUBTS_BYTES_MAX: usize = 150;
const REMARKS_BYTES_MAX: usize = 150;

/// Paths grouped by reason, in order of first occurrence.
#[derive(Default)]
struct Reasons(Vec<(String, Vec<String>)>);

impl Reasons {
    fn add(&mut self, path: &str, reason: String) {
        let path = format!("{:?}", readable(path));
        // A reason that contains its path applies to only one file, so it is enough to compare the last few reasons.
        match self.0.iter_mut().rev().take(8).find(|(known, _)| *known == reason) {
            Some((_, paths)) => paths.push(path),
            None => self.0.push((reason, vec![path])),
        }
    }

    /// Lists as many paths as fit, and counts the rest.
    fn in_words(&self, bytes_max: usize) -> String {
        let mut parts = Vec::new();
        let mut bytes = 0;
        let mut unnamed = 0;
        for (reason, paths) in &self.0 {
            let before = bytes;
            bytes += reason.len();
            let fits = |path: &&String| {
                bytes += path.len() + 2;
                bytes <= bytes_max || (before == 0 && bytes == reason.len() + path.len() + 2)
            };
            let named: Vec<_> = paths.iter().take_while(fits).map(String::as_str).collect();
            unnamed += paths.len() - named.len();
            if !named.is_empty() {
                parts.push(format!("{} ({reason})", named.join(", ")));
            }
        }
        let rest = if unnamed > 0 { format!(" and {unnamed} more, which the server log names") } else { String::new() };
        parts.join("; ") + &rest
    }

    fn is_cut(&self, bytes_max: usize) -> bool {
        self.in_words(bytes_max).ends_with("which the server log names")
    }
}

#[derive(Default)]
pub(super) struct Tally {
    pub fetched: Vec<String>,
    /// The paths of all notes, failures and losses.
    pub left_out: BTreeSet<String>,
    /// Files without a usable time whose contents have not changed.
    pub unchanged: Vec<String>,
    /// Files whose test downloads were all equal. A mailbox with identical messages gives the same answers.
    pub reread: Vec<String>,
    /// Listed files that the server did not find. They become notes or failures at the end.
    pub not_found: Vec<String>,
    /// A deletion or move has failed in a way that too many simultaneous requests could explain.
    pub may_be_overloaded: bool,
    /// The run waits for an empty file to become old enough.
    pub awaits_empty_file: bool,
    /// The present download is expected to find stored contents.
    pub is_second_read: bool,
    /// The files whose downloads have begun, and whose outcome is not known yet.
    downloading: Vec<OpenDownload>,
    lost_downloads: Vec<OpenDownload>,
    /// Fetched files that may be incomplete or duplicates. They are always logged, because a retry replaces the report.
    doubts: Reasons,
    /// Remarks about files that were fetched despite an anomaly.
    remarks: Reasons,
    /// Skipped files that need no operator, because a later run will fetch them.
    notes: Reasons,
    /// Entries that no run with these settings fetches.
    ignored: Reasons,
    failures: Reasons,
    /// Files that are neither stored here nor still at the site. No later attempt would notice that they are missing.
    lost: Reasons,
    may_pass: bool,
    /// A retry could succeed, and hide a failure that an operator must see.
    forbids_retry: bool,
}

impl Tally {
    pub(super) fn note(&mut self, path: &str, reason: impl ToString) {
        self.left_out.insert(path.to_owned());
        self.notes.add(path, reason.to_string());
    }

    pub(super) fn ignore(&mut self, path: &str, reason: &str) {
        self.ignored.add(path, reason.to_owned());
    }

    pub(super) fn fail_without_retry(&mut self, path: &str, reason: &str) {
        self.fail(path, reason, false);
        self.forbids_retry = true;
    }

    pub(super) fn remark(&mut self, path: &str, text: &str) {
        self.remarks.add(path, text.to_owned());
    }

    pub(super) fn doubt(&mut self, path: &str, text: &str) {
        self.doubts.add(path, text.to_owned());
    }

    pub(super) fn fail(&mut self, path: &str, reason: impl ToString, may_pass: bool) {
        self.left_out.insert(path.to_owned());
        self.failures.add(path, reason.to_string());
        self.may_pass |= may_pass;
    }

    pub(super) fn lose(&mut self, download: OpenDownload, cause: &str) {
        self.lost.add(
            &download.path,
            format!(
                "the download failed, and the site no longer has the file: ask the partner to provide it again; {cause}"
            ),
        );
        self.left_out.insert(download.path.clone());
        self.lost_downloads.push(download);
    }

    pub(super) fn begin_download(&mut self, download: OpenDownload) {
        self.downloading.push(download);
    }

    /// Returns whether the download was listed.
    pub(super) fn end_download(&mut self, path: &str) -> bool {
        self.downloading.extract_if(.., |download| download.path == path).count() > 0
    }

    /// The files that the next attempt must look for. Half of the log's list is enough for the largest round.
    pub(super) fn unfinished(&self) -> impl Iterator<Item = &OpenDownload> {
        self.lost_downloads.iter().take(DOWNLOADS_MAX / 2).chain(&self.downloading)
    }

    pub(super) fn has_lost(&self) -> bool {
        !self.lost.0.is_empty()
    }

    /// Whether a retry may succeed and would not lose any information.
    pub(super) fn may_pass(&self) -> bool {
        (self.may_pass || self.awaits_empty_file) && !self.has_lost() && !self.forbids_retry
    }

    /// Describes the files that need an operator.
    pub(super) fn failure(&self) -> Option<String> {
        let all = Reasons(self.lost.0.iter().chain(&self.failures.0).cloned().collect());
        let advice = if self.may_be_overloaded { "; if the site limits requests, lower `files_in_flight`" } else { "" };
        (!all.0.is_empty()).then(|| format!("failed: {}{advice}", all.in_words(FAILURES_BYTES_MAX)))
    }

    /// The remarks at the end of a report.
    pub(super) fn remarks(&self) -> String {
        let mut remarks = String::new();
        if !self.doubts.0.is_empty() {
            remarks += &format!("; check: {}", self.doubts.in_words(DOUBTS_BYTES_MAX));
        }
        if !self.unchanged.is_empty() {
            let count = self.unchanged.len();
            let names = listed(self.unchanged.iter().map(|path| readable(path)));
            remarks += &format!("; files without a usable time whose contents are unchanged: {count} ({names})");
        }
        if !self.remarks.0.is_empty() {
            remarks += &format!("; note: {}", self.remarks.in_words(REMARKS_BYTES_MAX));
        }
        if !self.notes.0.is_empty() {
            remarks += &format!("; left out: {}", self.notes.in_words(NOTES_BYTES_MAX));
        }
        if !self.ignored.0.is_empty() {
            remarks += &format!("; ignored: {}", self.ignored.in_words(IGNORED_BYTES_MAX));
        }
        if !self.reread.is_empty() {
            let names = listed(self.reread.iter().map(|path| readable(path)));
            remarks += &format!("; several equal downloads count as one file: {names}");
        }
        remarks
    }

    pub(super) fn result(&self, site: &str) -> String {
        format!("fetched {} from {site}{}", listed(self.fetched.iter().map(|path| readable(path))), self.remarks())
    }

    /// Writes the files that need an operator to the server log. Other files are logged only if the report has no room for them.
    pub(super) fn log(&self, site: &str, with_failures: bool) {
        let cut_remarks = self.remarks.0.iter().filter(|_| self.remarks.is_cut(REMARKS_BYTES_MAX));
        for (remark, paths) in self.doubts.0.iter().chain(cut_remarks) {
            for paths in paths.chunks(20) {
                tracing::warn!(site, files = paths.join(", "), remark, "fetched files with anomalies");
            }
        }
        let lists = [
            (&self.lost, true),
            (&self.failures, with_failures),
            (&self.notes, self.notes.is_cut(NOTES_BYTES_MAX)),
            (&self.ignored, self.ignored.is_cut(IGNORED_BYTES_MAX)),
        ];
        for (reason, paths) in lists.iter().filter(|(_, is_logged)| *is_logged).flat_map(|(list, _)| &list.0) {
            for paths in paths.chunks(20) {
                tracing::warn!(site, files = paths.join(", "), reason, "the fetch step skipped files");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_lists_lost_files_first_and_counts_the_files_it_omits() {
        let mut tally = Tally::default();
        (0..1000).for_each(|number| tally.fail(&format!("f{number}"), "denied", true));
        assert!(tally.may_pass());
        tally.lose(OpenDownload { path: "only-copy".to_owned(), earlier: None }, "cut");
        tally.note("growing", "it is still being written");
        assert_eq!(tally.left_out.len(), 1002);
        let failure = tally.failure().unwrap();
        assert!(failure.starts_with("failed: \"only-copy\" (the download failed") && !tally.may_pass(), "{failure}");
        let named = failure.matches("\"f").count();
        assert!(failure.ends_with(&format!("(denied) and {} more, which the server log names", 1000 - named)));
        assert!(named > 50 && failure.len() < 1300, "{failure}");
    }
}
