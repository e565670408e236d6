//! Parses text with `${…}`: strings, whole numbers, variables, calls of functions and methods, `==` and `||`.

use crate::report::{Obstacle, undecided};
use crate::securetransport::fields::abridged;

/// This also bounds the depth of a chain of methods.
const TEXT_BYTES_MAX: usize = 1024;
const DEPTH_MAX: usize = 16;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Expression {
    Text(String),
    Number(i32),
    /// A path such as `transfer.target`, also if it is written with brackets.
    Variable(String),
    /// A method has its object as the first argument, and a dot before its name.
    Call(String, Vec<Expression>),
    Equal(Box<Expression>, Box<Expression>),
    Or(Box<Expression>, Box<Expression>),
}

struct Parser<'a> {
    rest: &'a str,
}

/// The literal texts and the expressions, in their order.
pub(super) fn parse(text: &str) -> Result<Vec<Expression>, Obstacle> {
    if text.len() > TEXT_BYTES_MAX {
        return undecided(format!("it has more than {TEXT_BYTES_MAX} bytes"));
    }
    let mut parts = Vec::new();
    let mut parser = Parser { rest: text };
    loop {
        let (literal, rest) = parser.rest.split_at(parser.rest.find("${").unwrap_or(parser.rest.len()));
        if literal.contains('\\') || literal.contains("#{") {
            return undecided("it has a backslash or #{ outside of an expression");
        }
        parts.extend((!literal.is_empty()).then(|| Expression::Text(literal.to_owned())));
        let Some(rest) = rest.strip_prefix("${") else { return Ok(parts) };
        parser.rest = rest;
        parts.push(parser.alternatives(0)?);
        parser.expect("}")?;
    }
}

fn is_word_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_'
}

impl<'a> Parser<'a> {
    fn unexpected<T>(&self) -> Result<T, Obstacle> {
        match self.rest.trim_start() {
            "" => undecided("it is incomplete"),
            rest => undecided(format!("the translated subset ends before `{}`", abridged(rest))),
        }
    }

    /// Consumes a sign, or a whole word.
    fn eat(&mut self, token: &str) -> bool {
        let is_whole = |rest: &&str| !(token.ends_with(is_word_character) && rest.starts_with(is_word_character));
        let Some(rest) = self.rest.trim_start().strip_prefix(token).filter(is_whole) else { return false };
        self.rest = rest;
        true
    }

    fn expect(&mut self, token: &str) -> Result<(), Obstacle> {
        if self.eat(token) { Ok(()) } else { self.unexpected() }
    }

    fn word(&mut self) -> Result<&'a str, Obstacle> {
        let text = self.rest.trim_start();
        let (word, rest) = text.split_at(text.find(|next| !is_word_character(next)).unwrap_or(text.len()));
        if word.is_empty() {
            return self.unexpected();
        }
        self.rest = rest;
        Ok(word)
    }

    fn alternatives(&mut self, depth: usize) -> Result<Expression, Obstacle> {
        if depth > DEPTH_MAX {
            return undecided(format!("it is nested more than {DEPTH_MAX} deep"));
        }
        let mut left = self.comparison(depth)?;
        while self.eat("||") || self.eat("or") {
            left = Expression::Or(Box::new(left), Box::new(self.comparison(depth)?));
        }
        Ok(left)
    }

    fn comparison(&mut self, depth: usize) -> Result<Expression, Obstacle> {
        let left = self.chain(depth)?;
        if self.eat("==") || self.eat("eq") {
            return Ok(Expression::Equal(Box::new(left), Box::new(self.chain(depth)?)));
        }
        Ok(left)
    }

    /// A value with its properties and methods.
    fn chain(&mut self, depth: usize) -> Result<Expression, Obstacle> {
        let mut value = self.value(depth)?;
        loop {
            let property = if self.eat(".") {
                let name = self.word()?;
                if self.eat("(") {
                    value = Expression::Call(format!(".{name}"), [vec![value], self.arguments(depth)?].concat());
                    continue;
                }
                name.to_owned()
            } else if self.eat("[") {
                let Expression::Text(name) = self.value(depth)? else { return self.unexpected() };
                self.expect("]")?;
                name
            } else {
                return Ok(value);
            };
            let Expression::Variable(path) = value else {
                return undecided(format!("it reads {property} of a result"));
            };
            value = Expression::Variable(format!("{path}.{property}"));
        }
    }

    fn value(&mut self, depth: usize) -> Result<Expression, Obstacle> {
        if self.eat("(") {
            let inner = self.alternatives(depth + 1)?;
            return self.expect(")").map(|()| inner);
        }
        for quote in ['\'', '"'] {
            if self.eat(&quote.to_string()) {
                return self.string(quote).map(Expression::Text);
            }
        }
        let sign = if self.eat("-") { "-" } else { "" };
        let word = self.word()?;
        if !sign.is_empty() || word.starts_with(|first: char| first.is_ascii_digit()) {
            let number = format!("{sign}{word}");
            return number
                .parse()
                .map(Expression::Number)
                .or_else(|_| undecided(format!("{number} is no whole number")));
        }
        if self.eat("(") {
            return Ok(Expression::Call(word.to_owned(), self.arguments(depth)?));
        }
        Ok(Expression::Variable(word.to_owned()))
    }

    /// Reads from behind the opening quote. The language has only three escapes.
    fn string(&mut self, quote: char) -> Result<String, Obstacle> {
        let mut text = String::new();
        let mut characters = self.rest.chars();
        loop {
            match characters.next() {
                None => return undecided("a closing quote is missing"),
                Some('\\') => match characters.next() {
                    Some(escaped @ ('\\' | '\'' | '"')) => text.push(escaped),
                    _ => return undecided("a backslash in a string is not doubled"),
                },
                Some(character) if character == quote => break,
                Some(character) => text.push(character),
            }
        }
        self.rest = characters.as_str();
        Ok(text)
    }

    /// Reads from behind the opening parenthesis.
    fn arguments(&mut self, depth: usize) -> Result<Vec<Expression>, Obstacle> {
        let mut arguments = Vec::new();
        while !self.eat(")") {
            if !arguments.is_empty() {
                self.expect(",")?;
            }
            arguments.push(self.alternatives(depth + 1)?);
        }
        Ok(arguments)
    }
}
