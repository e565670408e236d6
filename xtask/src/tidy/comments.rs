//! Finds comments that begin with a pronoun or a relative clause instead of the noun that they are about.

use super::source::TokenKind;
use super::{Finding, SourceFile};

/// Words that are always pronouns, or that begin a clause in place of a noun.
const PRONOUNS: &[&str] = &[
    "it", "they", "them", "he", "she", "who", "whoever", "whom", "whose", "what", "whatever", "of", "others", "theirs",
];

/// Words that are pronouns only before a word in [`AFTER_PRONOUN`]: "one that waits", but not "one line".
const NUMBERS: &[&str] = &["one", "those"];
const AFTER_PRONOUN: &[&str] =
    &["that", "who", "which", "whose", "is", "are", "has", "have", "can", "may", "must", "s"];

/// Consecutive lines count as one comment.
pub(super) fn without_noun(files: &[SourceFile<'_>]) -> Vec<Finding> {
    let mut found = Vec::new();
    for file in files {
        let mut code_line = 0;
        let mut above = None;
        for token in &file.tokens {
            if token.kind != TokenKind::Comment {
                code_line = token.line;
                continue;
            }
            let text = token.text.trim_start_matches(['/', '!', '*']);
            let marker = &token.text[..token.text.len() - text.len()];
            let is_first = token.line == code_line || above != Some((token.line - 1, marker));
            above = (token.line != code_line).then_some((token.line, marker));
            if is_first && begins_without_noun(text) {
                found.push(Finding {
                    path: file.path.clone(),
                    line: token.line,
                    text: format!("the comment does not begin with a noun: {}", token.text),
                });
            }
        }
    }
    found
}

fn begins_without_noun(text: &str) -> bool {
    let text = text.trim_start().to_lowercase();
    // Code and links do not count as words.
    if !text.starts_with(char::is_alphabetic) {
        return false;
    }
    let mut words = text.split(|character: char| !character.is_alphanumeric()).filter(|word| !word.is_empty());
    let first = words.next().unwrap_or_default();
    let second = words.next().unwrap_or_default();
    PRONOUNS.contains(&first) || (NUMBERS.contains(&first) && AFTER_PRONOUN.contains(&second))
}

#[cfg(test)]
mod unit_tests {
    use super::*;

    #[test]
    fn comments_begin_with_their_noun() {
        let source = "//! Who asks.\n//! It is known.\n\n/// One line.\nfn a() {} // it\n/// One's place.\n/// Of two.\nstruct A;
            // `it` is code.\n// What is\n/// What was\nstruct B; // they\nstruct C; // those nodes\n// Those that wait\n// It's";
        let found = without_noun(&[SourceFile::new("a.rs", source)]);
        let lines: Vec<_> = found.iter().map(|finding| finding.line).collect();
        assert_eq!(lines, [1, 5, 6, 11, 12, 14]);
    }
}
