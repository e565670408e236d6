//! Keeps the page on security honest: each claim must name a test, and each test that it names must exist.

use std::collections::BTreeSet;

use super::source::Token;
use super::{Finding, SourceFile};

pub(super) const PAGE: &str = "docs/security.md";

/// The claims are the rows of the page's tables, and the last column names their tests. A row whose second cell is a dash claims nothing.
pub(super) fn without_test(page: &str, files: &[SourceFile<'_>]) -> Vec<Finding> {
    let tests: BTreeSet<&str> = files.iter().flat_map(|file| test_names(&file.tokens)).collect();
    let mut findings = Vec::new();
    let mut row = 0;
    for (line, text) in (1..).zip(page.lines()) {
        let mut report = |text: String| findings.push(Finding { path: PAGE.to_owned(), line, text });
        row = if text.starts_with('|') { row + 1 } else { 0 };
        let cells: Vec<&str> = text.trim_matches('|').split('|').map(str::trim).collect();
        let last = cells.last().copied().unwrap_or_default();
        if row == 1 && last != "test" {
            report("the last column of this table must be `test`".to_owned());
        }
        if row <= 2 {
            continue;
        }
        let names: Vec<&str> = last.split('`').skip(1).step_by(2).collect();
        if names.is_empty() && cells.get(1) != Some(&"–") {
            report("this claim names no test".to_owned());
        }
        for name in names.into_iter().filter(|name| !tests.contains(name)) {
            report(format!("there is no test `{name}`"));
        }
    }
    findings
}

/// The functions that have an attribute such as `#[test]` or `#[tokio::test(…)]`, and are not ignored.
fn test_names<'a>(tokens: &[Token<'a>]) -> Vec<&'a str> {
    let mut names = Vec::new();
    let mut is_test = false;
    let mut is_ignored = false;
    for three in tokens.windows(3) {
        let is_in_attribute =
            (three[0].is("[") || three[0].is(":")) && ["]", "(", "="].iter().any(|end| three[2].is(end));
        is_test |= is_in_attribute && three[1].is("test");
        is_ignored |= is_in_attribute && three[1].is("ignore");
        if three[1].is("fn") {
            names.extend((is_test && !is_ignored).then_some(three[2].text));
            is_test = false;
            is_ignored = false;
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_claim_without_a_test_that_runs_is_reported() {
        let page = "| claim | test |\n|---|---|\n| `a` holds | `kept`, `gone`, `awaited` |\n| b holds | trust us |\n\
                    | c holds | `helper`, `ignored` |\n\n`text`\n| rule | setting | gap |\n|---|---|---|\n| d | – | – |\n";
        let source = "#[test] fn kept() {} fn helper() {} #[tokio::test(start_paused = true)] async fn awaited() {} \
                      #[test] #[ignore = \"slow\"] fn ignored() {} // #[test] fn gone";
        let found = without_test(page, &[SourceFile::new("a.rs", source)]);
        let found: Vec<_> = found.iter().map(|finding| (finding.line, finding.text.as_str())).collect();
        let expected = [
            (3, "there is no test `gone`"),
            (4, "this claim names no test"),
            (5, "there is no test `helper`"),
            (5, "there is no test `ignored`"),
            (8, "the last column of this table must be `test`"),
        ];
        assert_eq!(found, expected);
    }
}
