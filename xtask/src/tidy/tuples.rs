//! Finds tuples that only pack several statements, or several parameters, into one.

use std::ops::Range;

use super::source::{Token, TokenKind, after_bracket, after_item};
use super::{Finding, SourceFile};

const JOINED: &str = "this `let` joins several values; write one statement for each";

/// Statements like `let (a, b) = (x, y);`. A condition, or a `let` with `else`, may test several values together.
pub(super) fn joined_bindings(files: &[SourceFile<'_>]) -> Vec<Finding> {
    let mut found = Vec::new();
    for file in files {
        let tokens = code(file);
        for (at, token) in tokens.iter().enumerate().filter(|(_, token)| token.is("let")) {
            if is_joined(&tokens[at + 1..]) {
                found.push(Finding { path: file.path.clone(), line: token.line, text: JOINED.to_owned() });
            }
        }
    }
    found
}

/// Parameters like `(a, b): (A, B)`, unless a trait dictates them. An extractor's `Path((a, b))` is no tuple pattern.
pub(super) fn in_parameters(files: &[SourceFile<'_>]) -> Vec<Finding> {
    let mut found = Vec::new();
    for file in files {
        let tokens = code(file);
        let dictated = trait_implementations(&tokens);
        for (at, pair) in tokens.windows(2).enumerate() {
            let name = &pair[1];
            if !pair[0].is("fn") || name.kind != TokenKind::Word || dictated.iter().any(|range| range.contains(&at)) {
                continue;
            }
            let parameters = parameters(&tokens[at..]);
            let count = outermost(parameters).filter(|at| ends_pattern(parameters, *at)).count();
            let has_tuple = elements(parameters).into_iter().any(is_tuple_parameter);
            let is_callback = || count == 1 && is_passed(&tokens, name.text);
            if has_tuple && !is_callback() {
                let text = format!("`{}` has a tuple as a parameter; use separate parameters or a struct", name.text);
                found.push(Finding { path: file.path.clone(), line: name.line, text });
            }
        }
    }
    found
}

fn code<'a>(file: &SourceFile<'a>) -> Vec<Token<'a>> {
    file.tokens.iter().filter(|token| token.kind != TokenKind::Comment).copied().collect()
}

/// Whether the tokens after a `let` bind a tuple of patterns to a tuple of expressions, without need.
fn is_joined(tokens: &[Token<'_>]) -> bool {
    let Some((pattern, rest)) = parenthesised(tokens) else { return false };
    let sign = outermost(rest).take_while(|at| !rest[*at].is(";")).find(|at| rest[*at].is("="));
    let Some((value, rest)) = sign.and_then(|at| parenthesised(&rest[at + 1..])) else { return false };
    let values = elements(value);
    starts_with(rest, ";") && values.len() > 1 && !is_swap(&elements(pattern), &values)
}

/// Whether each binding shadows a name that another value needs, so that no statement could come first.
fn is_swap(patterns: &[&[Token<'_>]], values: &[&[Token<'_>]]) -> bool {
    patterns.iter().enumerate().all(|(own, pattern)| {
        let is_needed = |name: &str| values.iter().enumerate().any(|(other, value)| other != own && uses(value, name));
        pattern.iter().any(|token| token.kind == TokenKind::Word && !token.is("mut") && is_needed(token.text))
    })
}

/// Whether the name occurs other than as a field or a method.
fn uses(value: &[Token<'_>], name: &str) -> bool {
    starts_with(value, name) || value.windows(2).any(|pair| !pair[0].is(".") && pair[1].is(name))
}

/// The items `impl Trait for Type`.
fn trait_implementations(tokens: &[Token<'_>]) -> Vec<Range<usize>> {
    let starts_item = |at: usize| at == 0 || ["{", "}", ";", "]"].iter().any(|end| tokens[at - 1].is(end));
    let has_trait = |at: usize| {
        tokens[at..].iter().take_while(|token| !token.is("{") && !token.is("where")).any(|token| token.is("for"))
    };
    let starts = (0..tokens.len()).filter(|at| tokens[*at].is("impl") && starts_item(*at) && has_trait(*at));
    starts.map(|at| at..after_item(tokens, at)).collect()
}

/// The parameter list of a function. Bounds such as `<F: Fn(A) -> B>` may precede it.
fn parameters<'a, 'b>(function: &'b [Token<'a>]) -> &'b [Token<'a>] {
    let mut depth = 0;
    for at in outermost(function) {
        match function[at].text {
            "<" => depth += 1,
            ">" if !function[at - 1].is("-") => depth -= 1,
            "(" if depth == 0 => return parenthesised(&function[at..]).unwrap_or_default().0,
            _ => {}
        }
    }
    &[]
}

/// Whether this token is the colon between a pattern and its type, and not part of a path.
fn ends_pattern(tokens: &[Token<'_>], at: usize) -> bool {
    at > 0 && tokens[at].is(":") && !tokens[at - 1].is(":") && !starts_with(&tokens[at + 1..], ":")
}

fn is_tuple_parameter(parameter: &[Token<'_>]) -> bool {
    let start = parameter.iter().take_while(|token| token.is("&") || token.is("mut")).count();
    parenthesised(&parameter[start..]).is_some_and(|(_, rest)| starts_with(rest, ":"))
}

/// Whether the function is an argument itself, as in `.map(name)`, where `Fn` dictates its signature.
fn is_passed(tokens: &[Token<'_>], name: &str) -> bool {
    tokens.windows(3).any(|around| {
        let starts_argument = ["(", ",", ":"].iter().any(|symbol| around[0].is(symbol));
        starts_argument && around[1].is(name) && (around[2].is(")") || around[2].is(","))
    })
}

fn starts_with(tokens: &[Token<'_>], text: &str) -> bool {
    tokens.first().is_some_and(|token| token.is(text))
}

/// The contents of the leading parentheses, and the tokens after them.
fn parenthesised<'a, 'b>(tokens: &'b [Token<'a>]) -> Option<(&'b [Token<'a>], &'b [Token<'a>])> {
    let end = starts_with(tokens, "(").then(|| after_bracket(tokens, 0))?;
    Some((tokens.get(1..end - 1)?, &tokens[end..]))
}

/// The parts between the outermost commas.
fn elements<'a, 'b>(list: &'b [Token<'a>]) -> Vec<&'b [Token<'a>]> {
    let mut found = Vec::new();
    let mut start = 0;
    for comma in outermost(list).filter(|at| list[*at].is(",")) {
        found.push(&list[start..comma]);
        start = comma + 1;
    }
    if start < list.len() {
        found.push(&list[start..]);
    }
    found
}

/// The indexes of the tokens that no bracket encloses.
fn outermost(tokens: &[Token<'_>]) -> impl Iterator<Item = usize> {
    let next = |at: &usize| match tokens.get(*at)?.text {
        "(" | "[" | "{" => Some(after_bracket(tokens, *at)),
        _ => Some(at + 1),
    };
    std::iter::successors(Some(0), next).take_while(|at| *at < tokens.len())
}

#[cfg(test)]
mod unit_tests {
    use super::*;

    fn findings(source: &str) -> usize {
        let files = [SourceFile::new("a.rs", source)];
        joined_bindings(&files).len() + in_parameters(&files).len()
    }

    #[test]
    fn joined_bindings_are_reported() {
        for source in [
            "let (a, b) = (x, y);",
            "let (mut a, (b, _)): ([u8; 2], _) = // Text.\n (x(1, 2), y,);",
            "select! { _ = tick() => { let (a, b) = (a.clone(), b.clone()); } }",
            "let (a, b) = (x.b, x.a);",
            "let (a, b) = (a.id, a.name);",
        ] {
            assert_eq!(findings(source), 1, "{source}");
        }
    }

    #[test]
    fn swaps_conditions_and_returned_tuples_are_accepted() {
        for source in [
            "let (a, b) = (b, a);",
            "let (a, b) = (a.min(b), a.max(b));",
            "let (Some(a), Some(b)) = (x, y) else { return };",
            "if let (Some(a), 1) = (x, y) {}",
            "let (a, b) = split(x, y); let (c, d) = (x, y).into();",
            "let (a, b); pair = (x, y);",
            "let text = \"let (a, b) = (x, y);\";",
        ] {
            assert_eq!(findings(source), 0, "{source}");
        }
    }

    #[test]
    fn tuple_parameters_are_reported() {
        for source in [
            "fn f((a, b): (A, B)) {}",
            "impl A { fn f<F: Fn(A) -> B>(&self, map: Map<A, B>, &(a, b): &Pair) {} }",
            "impl T for A {} fn f(x: X, (a, b): (A, B)) { g(f) }",
        ] {
            assert_eq!(findings(source), 1, "{source}");
        }
    }

    #[test]
    fn dictated_signatures_are_accepted() {
        for source in [
            "impl From<(A, B)> for C { fn from((a, b): (A, B)) -> Self {} }",
            "fn f(Path((a, b)): Path<(A, B)>, map: Map<A, (B, C)>) {}",
            "fn row((key, value): (a::A, B)) {} fn rows() { map.iter().map(row).map(|(a, b): (A, B)| a) }",
        ] {
            assert_eq!(findings(source), 0, "{source}");
        }
    }
}
