//! The conditions of a later `when`, such as `sum>1000000` and `currency!={partner.currency}`.

use std::cmp::Ordering;

use flotilla_model::{Step, matches_pattern, routes};
use flotilla_settings::{SettingError, is_variable_name};
use flotilla_values::Decimal;

use crate::{Deletes, NamingError, Place, Placeholders, StepChange, StepEffects, WhenStep};

#[derive(Clone, Copy)]
enum Operator {
    Text { is_equal: bool },
    Pattern { matches: bool },
    Number(fn(Ordering) -> bool),
}

/// An operator comes before those that begin like it.
const OPERATORS: [(&str, Operator); 9] = [
    ("==", Operator::Number(Ordering::is_eq)),
    ("<=", Operator::Number(Ordering::is_le)),
    (">=", Operator::Number(Ordering::is_ge)),
    ("<", Operator::Number(Ordering::is_lt)),
    (">", Operator::Number(Ordering::is_gt)),
    ("=", Operator::Text { is_equal: true }),
    ("!=", Operator::Text { is_equal: false }),
    ("~", Operator::Pattern { matches: true }),
    ("!~", Operator::Pattern { matches: false }),
];

struct Comparison<'a> {
    name: &'a str,
    operator: Operator,
    /// A text with placeholders.
    operand: &'a str,
}

/// The alternatives of an operand, each with the text that is written outside of its placeholders.
fn alternatives(operand: &str) -> Vec<(&str, String)> {
    let mut all = Vec::new();
    let mut start = 0;
    let mut written = String::new();
    let mut is_inside = false;
    for (at, character) in operand.char_indices() {
        match character {
            // The second brace of `{{` ends what the first one has begun.
            '{' => is_inside = !(is_inside && operand[..at].ends_with('{')),
            '}' if is_inside => is_inside = false,
            _ if is_inside => {}
            '|' => {
                all.push((operand[start..at].trim(), std::mem::take(&mut written)));
                start = at + 1;
            }
            _ => written.push(character),
        }
    }
    all.push((operand[start..].trim(), written));
    all
}

impl<'a> Comparison<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let (name, rest) = text.split_at(text.find(['=', '!', '~', '<', '>'])?);
        let (operand, operator) =
            OPERATORS.into_iter().find_map(|(sign, operator)| Some((rest.strip_prefix(sign)?, operator)))?;
        let name = name.trim();
        let operand = operand.trim();
        // `=>` and `<>` are mistakes, and not texts that begin with a sign.
        (is_variable_name(name) && !operand.is_empty() && !operand.starts_with(['=', '<', '>', '~'])).then_some(Self {
            name,
            operator,
            operand,
        })
    }

    /// Why the condition would hardly ever be met, although its author expects it.
    fn problem(&self) -> Option<&'static str> {
        let all = alternatives(self.operand);
        let has = |marks: &[char]| all.iter().any(|(_, written)| written.contains(marks));
        Some(match self.operator {
            Operator::Number(_)
                if all.len() > 1 || (!self.operand.contains('{') && self.operand.parse::<Decimal>().is_err()) =>
            {
                "compares numbers: write one such as 1000000 or -0.50"
            }
            _ if all.iter().any(|(text, _)| text.is_empty()) => "has an empty alternative: write NAME=ONE|OTHER",
            _ if has(&['"', '[', '^', '\\', '(', ';']) || all.iter().any(|(text, _)| text.starts_with('\'')) => {
                "looks like a list, a regular expression or a quotation: write NAME=ONE|OTHER or NAME~PATTERN, and {literal:TEXT} \
                 for a text that is meant literally"
            }
            Operator::Text { .. } if has(&['*', '?']) => {
                "has a wildcard, but compares exactly: write ~ or !~ for a pattern, or {literal:*} if the sign is meant"
            }
            _ => return None,
        })
    }

    /// Also returns the value.
    fn is_met(&self, values: &Placeholders<'_>, index: usize) -> Result<(bool, String), NamingError> {
        let value = values.fill(&format!("{{value.{}}}", self.name), index)?;
        let number = |text: &str| {
            text.parse::<Decimal>().map_err(|_| NamingError::NotComparable(format!("{}: {text:?}", self.name)))
        };
        let filled = |place: Place| -> Result<Vec<String>, NamingError> {
            alternatives(self.operand).into_iter().map(|(text, _)| values.fill_as(text, index, place)).collect()
        };
        let is_met = match self.operator {
            Operator::Text { is_equal } => filled(Place::Text)?.contains(&value) == is_equal,
            Operator::Pattern { matches } => {
                filled(Place::Operand)?.iter().any(|pattern| matches_pattern(pattern, &value)) == matches
            }
            Operator::Number(accepts) => accepts(number(&value)?.cmp(&number(&values.fill(self.operand, index)?)?)),
        };
        Ok((is_met, value))
    }
}

/// The decision of a `when` for all files of a run.
pub struct Verdict {
    pub is_met: bool,
    /// Such as `sum>100 is not met, as sum is 7`.
    pub reason: String,
}

impl WhenStep {
    pub(crate) fn check_values(&self) -> Result<(), SettingError> {
        for text in &self.values {
            let problem = match Comparison::parse(text) {
                None => {
                    "is not a condition: write NAME=TEXT, NAME!=TEXT, NAME~PATTERN, NAME!~PATTERN, or compare numbers with ==, <, <=, > or >="
                }
                Some(comparison) => match comparison.problem() {
                    Some(problem) => problem,
                    None => continue,
                },
            };
            return Err(SettingError::new("values", format!("{text:?} {problem}")));
        }
        Ok(())
    }

    /// The values on the left of the conditions.
    pub(crate) fn tested_names(&self) -> impl Iterator<Item = &str> {
        self.values.iter().filter_map(|text| Some(Comparison::parse(text)?.name))
    }

    fn verdict_on(&self, values: &Placeholders<'_>, index: usize) -> Result<Verdict, NamingError> {
        for text in &self.values {
            let comparison = Comparison::parse(text).ok_or_else(|| NamingError::NotACondition(text.clone()))?;
            if let (false, value) = comparison.is_met(values, index)? {
                return Ok(Verdict {
                    is_met: false,
                    reason: format!("{text} is not met, as {} is {value}", comparison.name),
                });
            }
        }
        Ok(Verdict { is_met: true, reason: format!("{} is met", self.values.join(" and ")) })
    }

    /// The files of a run stay together, so they must all meet the conditions, or all fail them.
    pub fn verdict(&self, values: &Placeholders<'_>) -> Result<Verdict, NamingError> {
        let [first, rest @ ..] = values.files else {
            return Ok(Verdict { is_met: false, reason: "there are no files".to_owned() });
        };
        let verdict = self.verdict_on(values, 0)?;
        for (index, other) in (1..).zip(rest) {
            if self.verdict_on(values, index)?.is_met != verdict.is_met {
                let (meets, fails) = if verdict.is_met { (first, other) } else { (other, first) };
                return Err(NamingError::MixedFiles { meets: meets.file.path.clone(), fails: fails.file.path.clone() });
            }
        }
        Ok(verdict)
    }
}

/// Whether the step is a `when` with conditions on values.
pub fn tests_values(step: &Step) -> bool {
    matches!(step, Step::When { settings, .. } if settings.contains("\"values\":"))
}

/// The reason why [`would_lose_files`] keeps a step from running.
pub const KEPT_UNDELIVERED: &str = "the conditions have excluded every delivery, so the files stay";

/// Whether the step would delete files, although conditions have excluded each delivery before it. A step that has a condition of its own
/// is meant to do so.
pub fn would_lose_files(steps: &[Step], index: usize, is_excluded: impl Fn(usize) -> bool) -> bool {
    let Some((before, [step, ..])) = steps.split_at_checked(index) else { return false };
    if !(0..index).any(&is_excluded)
        || before.contains(&Step::OnFailure)
        || routes::condition_of(steps, index).is_some_and(|when| tests_values(&steps[when]))
    {
        return false;
    }
    let deletes = match StepChange::of(step) {
        Some(StepChange::Afterwards(step)) => {
            !step.keeps_results() && (step.deletes_original() || step.keep_for.is_some())
        }
        _ => StepEffects::of(step).deletes == Deletes::Files,
    };
    let delivers = |step: &Step| StepEffects::of(step).delivers || step.passes_file_on();
    let mut deliveries = (0..index).filter(|earlier| delivers(&steps[*earlier])).peekable();
    deletes && deliveries.peek().is_some() && deliveries.all(is_excluded)
}
