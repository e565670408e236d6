//! Finds two shortcuts in product code: a string in place of an error type, and behaviour that differs under test.

use super::source::{Token, TokenKind, after_bracket};
use super::{Finding, SourceFile};

/// Folders of programs that are not shipped.
const TOOLS: [&str; 3] = ["examples", "loadtest", "xtask"];

const STRING_ERROR: &str =
    "a string is no error type: use an enum, the source error, or `FailureText` if it is stored or sent";
const TEST_SWITCH: &str = "`cfg!(test)` makes the tests run other code than the program: pass a parameter";

pub(super) fn in_product(files: &[SourceFile<'_>]) -> Vec<Finding> {
    let mut found = Vec::new();
    for file in files.iter().filter(|file| !file.path.split('/').any(|part| TOOLS.contains(&part))) {
        for (at, token) in file.tokens.iter().enumerate() {
            if let Some(text) = shortcut(&file.tokens[at..]).filter(|_| !file.is_test(at)) {
                found.push(Finding { path: file.path.clone(), line: token.line, text: text.to_owned() });
            }
        }
    }
    found
}

/// The complaint about the code that begins with the first token.
fn shortcut(tokens: &[Token<'_>]) -> Option<&'static str> {
    match tokens {
        [name, open, rest @ ..] if name.is("Result") && open.is("<") => {
            second_argument(rest).is_some_and(is_string).then_some(STRING_ERROR)
        }
        [keyword, name, _, rest @ ..] if keyword.is("type") && (name.is("Err") || name.is("Error")) => {
            is_string(rest).then_some(STRING_ERROR)
        }
        [name, bang, ..] if name.is("cfg") && bang.is("!") => {
            tokens[..after_bracket(tokens, 2)].iter().any(|token| token.is("test")).then_some(TEST_SWITCH)
        }
        _ => None,
    }
}

/// The tokens after the first comma of a list of types, whose `<` precedes `tokens`.
fn second_argument<'t, 'a>(tokens: &'t [Token<'a>]) -> Option<&'t [Token<'a>]> {
    let mut depth = 0_usize;
    for (at, token) in tokens.iter().enumerate().filter(|(_, token)| token.kind == TokenKind::Symbol) {
        match token.text {
            "<" | "(" | "[" => depth += 1,
            ">" if at > 0 && tokens[at - 1].is("-") => {}
            ">" | ")" | "]" => depth = depth.checked_sub(1)?,
            "," if depth == 0 => return Some(&tokens[at + 1..]),
            _ => {}
        }
    }
    None
}

/// Whether the type at the beginning is `String` or a reference to `str`, with any lifetime.
fn is_string(tokens: &[Token<'_>]) -> bool {
    let name =
        tokens.iter().find(|token| !token.is("&") && !matches!(token.kind, TokenKind::Text | TokenKind::Comment));
    name.is_some_and(|name| name.is("String") || name.is("str"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_reported(path: &str, source: &str) -> bool {
        !in_product(&[SourceFile::new(path, source)]).is_empty()
    }

    #[test]
    fn string_errors_and_test_switches_are_reported() {
        for (source, expected) in [
            ("fn a() -> Result<(), String> {}", true),
            ("fn a() -> Result<\n    (u8, Map<u8, u8>),\n    String,\n> {}", true),
            ("fn a() -> Result<Box<dyn Fn() -> u8>, &'static str> {}", true),
            ("type Answer = Result<Result<u8, String>, Failure>;", true),
            ("impl FromStr for A { type Err = String; }", true),
            ("const A: bool = cfg!(any(test, unix));", true),
            ("fn a() -> Result<String, Failure> {}", false),
            ("fn a() -> Result<(u8, String)> {}", false),
            ("fn a(b: Map<Result<u8>, String>) {}", false),
            ("fn a() -> bool { cfg!(unix) && test }", false),
            ("// Result<(), String>", false),
        ] {
            assert_eq!(is_reported("src/a.rs", source), expected, "{source}");
        }
    }

    #[test]
    fn tests_and_tools_are_exempt() {
        let source = "fn a() -> Result<(), String> {}";
        for path in ["crates/a/tests/it/main.rs", "crates/a/examples/b.rs", "loadtest/src/main.rs"] {
            assert!(!is_reported(path, source), "{path}");
        }
        assert!(!is_reported("src/a.rs", &format!("#[cfg(test)] mod tests {{ {source} }}")));
    }
}
