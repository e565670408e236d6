//! Checks the terms of the manual: pages must mention the program's metrics and resource paths, and retired words must not come back.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};

use crate::step::output_of;

/// Each retired word in lower case, and the term that has replaced it. The plural is retired too.
const RETIRED: &[(&str, &str)] = &[
    ("data directory", "data folder"),
    ("dead event", "failed event"),
    ("dead letter", "failed event"),
    ("dead-letter", "failed event"),
    ("dead-lettered", "failed"),
    ("full member", "full node"),
    ("gmp", "worker"),
    ("handover", "hand-over"),
    ("in doubt", "outcome unknown"),
    ("outcome unclear", "outcome unknown"),
    ("quorum", "majority"),
    ("subtransmission", "failed"),
    ("taeh", "cluster secret"),
    ("transaction manager", "processing"),
    ("transfer site", "site"),
];
/// The pages that explain the words of SecureTransport and of earlier releases.
const WITH_RETIRED_WORDS: [&str; 2] = ["docs/concepts.md", "docs/how-to/migration.md"];
/// This page holds the help of every command, in blocks of code.
const HELP: &str = "docs/reference/command-line.md";

/// How to find terms in the sources, and how they appear on a page.
struct Rule {
    /// A file, or a folder of files.
    sources: &'static str,
    /// The text before and after a term in the source. Runs of white space count as one space.
    around: (&'static str, &'static str),
    page: &'static str,
    /// The text before and after the term on the page.
    shown: (&'static str, &'static str),
}

const METRICS: (&str, &str) = ("crates/admin/rest/src/resources", "docs/reference/metrics.md");

/// The folders in which the node registers its metrics. The names there do not show which metrics are counters and thus get `_total`.
const MEASURED: &str = "crates/node/src/metrics";
const PORTS: &str = "crates/node/src/partner_ports";

const RULES: &[Rule] = &[
    Rule { sources: METRICS.0, around: ("gauge(registry, \"", "\""), page: METRICS.1, shown: ("`flotilla_", "`") },
    Rule {
        sources: METRICS.0,
        around: ("counter(registry, \"", "\""),
        page: METRICS.1,
        shown: ("`flotilla_", "_total`"),
    },
    Rule { sources: METRICS.0, around: ("register(\"", "\""), page: METRICS.1, shown: ("`flotilla_", "`") },
    Rule { sources: PORTS, around: ("counter(\"", "\""), page: METRICS.1, shown: ("`flotilla_", "_total`") },
    Rule { sources: PORTS, around: ("register(\"", "\""), page: METRICS.1, shown: ("`flotilla_", "") },
    Rule { sources: MEASURED, around: ("register(\"", "\""), page: METRICS.1, shown: ("`flotilla_", "") },
    Rule {
        sources: "crates/automation/steps/src/metrics.rs",
        around: ("register(\"", "\""),
        page: METRICS.1,
        shown: ("`flotilla_", ""),
    },
    Rule { sources: PORTS, around: ("encode_descriptor(\"", "\""), page: METRICS.1, shown: ("`flotilla_", "`") },
    Rule {
        sources: "docs/reference/openapi.json",
        around: (" \"/api/v2.0", "\": {"),
        page: "docs/reference/rest.md",
        shown: ("`", "`"),
    },
];

/// Reports each term that its page does not mention.
pub(super) fn missing() -> Result<Vec<String>> {
    let mut problems = Vec::new();
    for Rule { sources, around, page, shown } in RULES {
        let text = std::fs::read_to_string(page).with_context(|| format!("cannot read {page}"))?;
        let source = one_line(&read(Path::new(sources))?);
        let (before, after) = *around;
        let words = words(&source, before, after);
        anyhow::ensure!(!words.is_empty(), "{sources} has no words between {around:?}: fix the rule");
        let lacking = words.into_iter().filter(|word| !text.contains(&[shown.0, word, shown.1].concat()));
        problems
            .extend(lacking.map(|word| format!("{page} does not mention {}{word}{} from {sources}", shown.0, shown.1)));
    }
    Ok(problems)
}

/// Reports each retired word in the manual, the templates and the help.
pub(super) fn retired() -> Result<Vec<String>> {
    let mut git = Command::new("git");
    git.args(["ls-files", "--cached", "--others", "--exclude-standard", "README.md", "docs/*.md", "*/templates/*"]);
    let listed = String::from_utf8(output_of(&mut git)?)?;
    let mut problems = Vec::new();
    // Git also lists deleted files.
    for path in listed.lines().filter(|path| !WITH_RETIRED_WORDS.contains(path) && Path::new(path).exists()) {
        let found = retired_in(&prose(path, &read(Path::new(path))?));
        problems.extend(found.into_iter().map(|(word, term)| format!("{path}: write \"{term}\", not \"{word}\"")));
    }
    Ok(problems)
}

/// The text without code, where programs keep their older names, and without the words that a page lists for the search.
fn prose(path: &str, text: &str) -> String {
    if path.contains("/templates/") {
        return without(&without(text, "{%", "%}"), "{{", "}}");
    }
    let text = if path == HELP { text.replace("```", "") } else { without(text, "```", "```") };
    let lines = text.lines().filter(|line| !line.starts_with("Also known as:"));
    lines.map(|line| without(&without(line, "`", "`"), "](", ")")).collect::<Vec<_>>().join("\n")
}

/// Replaces each part from `start` to `end` with a word that is in no list.
fn without(text: &str, start: &str, end: &str) -> String {
    let (mut kept, mut rest) = (String::new(), text);
    while let Some((before, inside)) = rest.split_once(start)
        && let Some((_, after)) = inside.split_once(end)
    {
        kept.extend([before, " _ "]);
        rest = after;
    }
    kept + rest
}

/// A word counts only by itself, not as a part of a name such as `no-quorum` or `pki/taeh`.
fn retired_in(prose: &str) -> Vec<(&'static str, &'static str)> {
    let lower = prose.to_lowercase();
    let words = lower.split(|letter: char| !letter.is_alphanumeric() && !"-_/".contains(letter));
    let text = format!(" {} ", words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" "));
    let is_used = |word: &str| text.contains(&format!(" {word} ")) || text.contains(&format!(" {word}s "));
    RETIRED.iter().copied().filter(|(word, _)| is_used(word)).collect()
}

fn read(path: &Path) -> Result<String> {
    if !path.is_dir() {
        return std::fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()));
    }
    let mut text = String::new();
    for entry in std::fs::read_dir(path)? {
        text.push_str(&read(&entry?.path())?);
    }
    Ok(text)
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ").replace("( ", "(")
}

/// The single words found between `before` and `after`.
fn words<'a>(text: &'a str, before: &str, after: &str) -> Vec<&'a str> {
    let rests = text.match_indices(before).map(|(start, _)| &text[start + before.len()..]);
    rests
        .filter_map(|rest| rest.split_once('"').filter(|_| rest.contains(after)))
        .filter(|(word, rest)| !word.contains(' ') && ["\"", rest].concat().starts_with(after))
        .map(|(word, _)| word)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retired_words_count_in_prose_and_help_but_not_in_code() {
        let found = |path: &str, text: &str| -> Vec<&'static str> {
            retired_in(&prose(path, text)).into_iter().map(|(word, _)| word).collect()
        };
        assert_eq!(found("docs/a.md", "Retry the *Dead\nletters*."), ["dead letter"]);
        let code = "Also known as: quorum.\n\n`taeh`, [a](b.md#gmp) and no-quorum\n```\nTransaction Manager\n```";
        assert!(found("docs/a.md", code).is_empty());
        assert_eq!(found(HELP, code), ["transaction manager"]);
        assert_eq!(found("a/templates/b.html", "<h1>Quorum</h1>{{ status.gmp }}{% if taeh %}"), ["quorum"]);
    }

    #[test]
    fn words_are_found_across_line_breaks() {
        let source = one_line(
            "gauge(\n  registry,\n  \"members_up\",\n  \"Members that run\");\ngauge(registry, \"files\", \"a b\")",
        );
        assert_eq!(words(&source, "gauge(registry, \"", "\""), ["members_up", "files"]);
        let arms = one_line("match code {\n  \"no-name\" => \"There is no name\",\n  _ => \"The rest\",\n}");
        assert_eq!(words(&arms, " \"", "\" => \""), ["no-name"]);
    }
}
