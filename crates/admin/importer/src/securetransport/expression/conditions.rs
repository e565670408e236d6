//! Translates the condition of a route, if it tests only the name of the file.

use super::parser::{Expression, parse};
use super::templates::Scope;
use crate::report::{Obstacle, undecided};
use crate::securetransport::fields::abridged;
use crate::securetransport::filters::{NameFilter, escaped};

pub(crate) fn condition(text: &str) -> Result<NameFilter, Obstacle> {
    let filter = parse(text.trim()).and_then(|parts| match &parts[..] {
        [expression] => filter_of(expression),
        _ => undecided("it is not a single expression"),
    });
    filter.map_err(|obstacle| obstacle.within(&format!("condition {}", abridged(text))))
}

/// Whether the expression is this function of the file that has arrived.
fn is_call_on_file(expression: &Expression, function: &str) -> bool {
    let scope = Scope { is_original: true, ..Scope::without_file("", None) };
    matches!(expression, Expression::Call(name, arguments)
        if name == function && matches!(&arguments[..], [file] if scope.check_file(file).is_ok()))
}

fn is_name(expression: &Expression) -> bool {
    matches!(expression, Expression::Variable(name) if name == "transfer.target")
        || is_call_on_file(expression, "filename")
}

fn filter_of(expression: &Expression) -> Result<NameFilter, Obstacle> {
    let (method, subject, text) = match expression {
        Expression::Or(left, right) => return Ok(filter_of(left)?.or(filter_of(right)?)),
        Expression::Equal(left, right) => match (&**left, &**right) {
            (subject, Expression::Text(text)) | (Expression::Text(text), subject) => (".equals", subject, text),
            _ => return undecided("only a comparison with fixed text is translated"),
        },
        Expression::Call(method, arguments) => match &arguments[..] {
            [subject, Expression::Text(text)] => (method.as_str(), subject, text),
            _ => return undecided("only a test of the name against fixed text is translated"),
        },
        _ => return undecided("only tests of the file's name are translated"),
    };
    let is_extension = text.strip_prefix('.').is_some_and(|rest| !rest.is_empty() && !rest.contains('.'));
    let fixed = escaped(text);
    NameFilter::of_regex(&match method {
        ".equals" if is_extension && is_call_on_file(subject, "extension") => format!(".*{fixed}"),
        _ if !is_name(subject) => return undecided("only tests of the file's name or extension are translated"),
        ".matches" => text.clone(),
        ".equals" => fixed,
        ".startsWith" => format!("{fixed}.*"),
        ".endsWith" => format!(".*{fixed}"),
        ".contains" => format!(".*{fixed}.*"),
        other => return undecided(format!("{}() is not translated in a condition", other.trim_start_matches('.'))),
    })
}
