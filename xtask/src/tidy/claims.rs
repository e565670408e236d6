//! Keeps the page on security honest: each test that it names for a claim must exist.

use std::collections::BTreeSet;

use super::{Finding, SourceFile};

pub(super) const PAGE: &str = "docs/security.md";

/// Tests are named in the last column of the tables that begin with `| claim | test |`.
pub(super) fn without_test(page: &str, files: &[SourceFile<'_>]) -> Vec<Finding> {
    let pairs = files.iter().flat_map(|file| file.tokens.windows(2));
    let functions: BTreeSet<&str> = pairs.filter(|pair| pair[0].is("fn")).map(|pair| pair[1].text).collect();
    let (mut findings, mut is_in_table) = (Vec::new(), false);
    for (line, text) in (1..).zip(page.lines()) {
        is_in_table = text == "| claim | test |" || is_in_table && text.starts_with('|');
        let Some(tests) = text.rsplit('|').nth(1).filter(|_| is_in_table) else { continue };
        for name in tests.split('`').skip(1).step_by(2).filter(|name| !functions.contains(name)) {
            findings.push(Finding { path: PAGE.to_owned(), line, text: format!("there is no test `{name}`") });
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_claim_whose_test_is_gone_is_reported() {
        let page = "| claim | test |\n|---|---|\n| `a` holds | `kept`, `gone` |\n\n| other | `table` |\n";
        let found = without_test(page, &[SourceFile::new("a.rs", "fn kept() {} // fn gone")]);
        let found: Vec<_> = found.iter().map(|finding| (finding.line, finding.text.as_str())).collect();
        assert_eq!(found, [(3, "there is no test `gone`")]);
    }
}
