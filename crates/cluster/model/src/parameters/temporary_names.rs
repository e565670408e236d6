//! Names under which clients upload files before renaming them.

use crate::state::State;
use crate::{legacy, parameter_names};

/// Space-separated, case-insensitive patterns, each with at most one `*`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TemporaryNames<'a> {
    patterns: &'a str,
    /// Whether the names of test files count too.
    has_tests: bool,
}

impl<'a> TemporaryNames<'a> {
    /// The patterns used by WinSCP, lftp, rclone, Spring Integration, Hadoop, browsers and scripts, plus Office and macOS helper files,
    /// which are not documents at all.
    pub const DEFAULT: &'static str = "*.filepart *.part *.partial *.tmp *.temp *.crdownload *.uploading *.writing *.inprogress *._COPYING_ .in.* ~$* ._* .DS_Store";
    /// The patterns that release 0.8 nodes use when applying the log.
    const DEFAULT_BEFORE_ATTEMPTS: &'static str =
        "*.filepart *.part *.partial *.tmp *.temp *.crdownload *.uploading ~$* ._* .DS_Store";
    /// The helper files among the default patterns.
    pub(crate) const HELPERS: Self = Self { patterns: "~$* ._* .DS_Store", has_tests: true };
    /// A partner tests its connection with a file of this ending. No route takes it and no deadline counts it, whatever the patterns are.
    pub const TEST_ENDING: &'static str = ".flotilla-test";

    pub fn new(patterns: &'a str) -> Self {
        Self { patterns, has_tests: false }
    }

    pub fn patterns(self) -> &'a str {
        self.patterns
    }

    pub(crate) fn is_of_test(name: &str) -> bool {
        let start = name.len().saturating_sub(Self::TEST_ENDING.len());
        name.as_bytes()[start..].eq_ignore_ascii_case(Self::TEST_ENDING.as_bytes())
    }

    /// Whether a file name, without its folders, matches one of the patterns.
    pub fn contain(self, name: &str) -> bool {
        if self.has_tests && Self::is_of_test(name) {
            return true;
        }
        self.patterns.split_whitespace().any(|pattern| match pattern.split_once('*') {
            Some((beginning, end)) => {
                name.len() >= beginning.len() + end.len()
                    && name.as_bytes()[..beginning.len()].eq_ignore_ascii_case(beginning.as_bytes())
                    && name.as_bytes()[name.len() - end.len()..].eq_ignore_ascii_case(end.as_bytes())
            }
            None => name.eq_ignore_ascii_case(pattern),
        })
    }
}

pub fn temporary_names(state: &State) -> TemporaryNames<'_> {
    let default =
        if legacy::has_full_records(state) { TemporaryNames::DEFAULT } else { TemporaryNames::DEFAULT_BEFORE_ATTEMPTS };
    let patterns = state.parameters.effective(parameter_names::TEMPORARY_NAMES, None).map_or(default, |row| &row.value);
    TemporaryNames { patterns, has_tests: legacy::has_grants(state) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn temporary_names_are_recognized() {
        let names = TemporaryNames::new(TemporaryNames::DEFAULT);
        for name in
            ["pay.csv.filepart", "A.TMP", ".part", "~$report.docx", "._a", ".DS_Store", "a.xml.writing", ".in.a"]
        {
            assert!(names.contain(name), "{name}");
        }
        for name in ["pay.csv", "part", "tmp", "a.part.csv", "~report", "x.DS_Store", "ä"] {
            assert!(!names.contain(name), "{name}");
        }
        assert!(!TemporaryNames::new("").contain("a.tmp"));
        assert!(TemporaryNames::new("up-*.x").contain("up-.x") && !TemporaryNames::new("up-*-x").contain("up-x"));
    }
}
