//! Splits a Rust file into words, symbols and comments. That is enough to tell code from text, and tests from other code.

use std::ops::Range;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TokenKind {
    /// An identifier, a keyword or a number.
    Word,
    Symbol,
    /// A string, a character or a lifetime.
    Text,
    Comment,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Token<'a> {
    pub(super) kind: TokenKind,
    pub(super) text: &'a str,
    pub(super) line: usize,
}

impl Token<'_> {
    pub(super) fn is(&self, text: &str) -> bool {
        matches!(self.kind, TokenKind::Word | TokenKind::Symbol) && self.text == text
    }
}

pub(super) fn tokens(source: &str) -> Vec<Token<'_>> {
    let mut tokens = Vec::new();
    let mut at = 0;
    let mut line = 1;
    while let Some(first) = source[at..].chars().next() {
        let rest = &source[at..];
        let (kind, length) = if first.is_whitespace() {
            (None, rest.len() - rest.trim_start().len())
        } else if rest.starts_with("//") {
            (Some(TokenKind::Comment), rest.find('\n').unwrap_or(rest.len()))
        } else if rest.starts_with("/*") {
            (Some(TokenKind::Comment), block_comment(rest))
        } else if matches!(first, '"' | '\'' | 'b' | 'c' | 'r')
            && let Some(length) = string(rest).or_else(|| quoted(rest))
        {
            (Some(TokenKind::Text), length)
        } else if is_of_word(first) {
            (Some(TokenKind::Word), rest.find(|character| !is_of_word(character)).unwrap_or(rest.len()))
        } else {
            (Some(TokenKind::Symbol), first.len_utf8())
        };
        let text = &rest[..length];
        if let Some(kind) = kind {
            tokens.push(Token { kind, text, line });
        }
        line += text.matches('\n').count();
        at += length;
    }
    tokens
}

fn is_of_word(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

/// The length of a block comment, which may contain nested comments.
fn block_comment(text: &str) -> usize {
    let mut depth = 0;
    let mut at = 0;
    while at < text.len() {
        let rest = &text.as_bytes()[at..];
        if rest.starts_with(b"/*") {
            depth += 1;
            at += 2;
        } else if rest.starts_with(b"*/") {
            depth -= 1;
            at += 2;
        } else {
            at += 1;
        }
        if depth == 0 {
            return at;
        }
    }
    text.len()
}

/// The length of a string at the beginning of `text`, with its prefix and its hashes.
fn string(text: &str) -> Option<usize> {
    let prefix = text.find(|character| !matches!(character, 'b' | 'c' | 'r')).filter(|length| *length <= 2)?;
    let is_raw = text[..prefix].ends_with('r');
    let hashes = if is_raw { text[prefix..].bytes().take_while(|byte| *byte == b'#').count() } else { 0 };
    let start = prefix + hashes + 1;
    if text.as_bytes().get(start - 1) != Some(&b'"') {
        return None;
    }
    if is_raw {
        let end = format!("\"{}", "#".repeat(hashes));
        return Some(text[start..].find(&end).map_or(text.len(), |length| start + length + end.len()));
    }
    Some(start + escaped(&text[start..], b'"'))
}

/// The length of a character or a lifetime.
fn quoted(text: &str) -> Option<usize> {
    let start = if text.starts_with("b'") { 2 } else { 1 };
    let rest = text.strip_prefix('b').unwrap_or(text).strip_prefix('\'')?;
    let first = rest.chars().next()?;
    if first == '\\' || rest[first.len_utf8()..].starts_with('\'') {
        return Some(start + escaped(rest, b'\''));
    }
    Some(start + rest.find(|character| !is_of_word(character)).unwrap_or(rest.len()))
}

/// The distance to the end of a literal, including `end`. A backslash escapes the next character.
fn escaped(text: &str, end: u8) -> usize {
    let mut is_hidden = false;
    for (at, byte) in text.bytes().enumerate() {
        match byte {
            _ if is_hidden => is_hidden = false,
            b'\\' => is_hidden = true,
            byte if byte == end => return at + 1,
            _ => {}
        }
    }
    text.len()
}

/// The index after the bracket that closes the one at `open`.
pub(super) fn after_bracket(tokens: &[Token<'_>], open: usize) -> usize {
    let mut depth = 0_usize;
    for (at, token) in tokens.iter().enumerate().skip(open).filter(|(_, token)| token.kind == TokenKind::Symbol) {
        match token.text {
            "(" | "[" | "{" => depth += 1,
            ")" | "]" | "}" => depth = depth.saturating_sub(1),
            _ => continue,
        }
        if depth == 0 {
            return at + 1;
        }
    }
    tokens.len()
}

/// The items that are compiled only for tests: those after `#[cfg(test)]`, `#[test]` or `#[tokio::test]`.
pub(super) fn tests(tokens: &[Token<'_>]) -> Vec<Range<usize>> {
    let mut found: Vec<Range<usize>> = Vec::new();
    for start in 0..tokens.len() {
        let is_attribute = tokens[start].is("#") && tokens.get(start + 1).is_some_and(|token| token.is("["));
        if !is_attribute || found.last().is_some_and(|range| range.contains(&start)) {
            continue;
        }
        let end = after_bracket(tokens, start + 1);
        let attribute = &tokens[start + 2..end - 1];
        let has = |word: &str| attribute.iter().any(|token| token.is(word));
        let is_test = has("test") && !has("not") && !attribute[0].is("cfg_attr");
        if is_test {
            found.push(start..after_item(tokens, end));
        }
    }
    found
}

/// The index after the item at `at`, which ends with its body or its semicolon.
pub(super) fn after_item(tokens: &[Token<'_>], mut at: usize) -> usize {
    while let Some(token) = tokens.get(at) {
        if token.is("{") {
            return after_bracket(tokens, at);
        }
        if token.is(";") {
            return at + 1;
        }
        at = if token.is("(") || token.is("[") { after_bracket(tokens, at) } else { at + 1 };
    }
    at
}

#[cfg(test)]
mod unit_tests {
    use super::*;

    #[test]
    fn literals_and_comments_are_not_read_as_code() {
        let source = r##"fn a<'a>(b: &'a str) { let _ = ('{', '\'', b'"', "\"}", r#"" }"#, b"x", br"\"); } // "end
            /* /* } */ " */ r#type"##;
        let found: Vec<_> =
            tokens(source).iter().filter(|token| token.kind == TokenKind::Word).map(|token| token.text).collect();
        assert_eq!(found, ["fn", "a", "b", "str", "let", "_", "r", "type"]);
        let comments: Vec<_> = tokens(source)
            .into_iter()
            .filter(|token| token.kind == TokenKind::Comment)
            .map(|token| token.line)
            .collect();
        assert_eq!(comments, [1, 2]);
        let braces = tokens(source).iter().filter(|token| token.is("{") || token.is("}")).count();
        assert_eq!(braces, 2);
    }

    #[test]
    fn tests_are_distinguished_from_other_code() {
        let source = "fn a() {} #[cfg(test)] mod b { fn c() {} } #[cfg(not(test))] fn d() {} \
            #[tokio::test] async fn e() { [1; 2]; } #[cfg(test)] mod f; #[cfg_attr(test, allow(x))] fn g() {}";
        let tokens = tokens(source);
        let ranges = tests(&tokens);
        let outside: Vec<_> = (0..tokens.len())
            .filter(|at| tokens[*at].is("fn") && !ranges.iter().any(|range| range.contains(at)))
            .map(|at| tokens[at + 1].text)
            .collect();
        assert_eq!(outside, ["a", "d", "g"]);
        assert_eq!(ranges.len(), 3);
    }
}
