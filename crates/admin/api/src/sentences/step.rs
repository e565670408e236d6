//! A step as one plain sentence. The route editor, the lists of routes and the approver all use these sentences.

use std::collections::BTreeMap;

use flotilla_routes::StepKind;

use super::labels::{label, value_in_words};
use super::weekly::WeeklyTime;
use crate::StepView;

/// The endings that several kinds have.
const COMMON: &str = "[replaces:, replacing files of the same name][deletes_original:, and delete the original]";

pub struct Sentence {
    pub verb: String,
    /// Begins with a space.
    pub rest: String,
    /// The settings that the sentence leaves out.
    pub details: String,
}

pub fn verb_of(kind: &str) -> &str {
    let verb = StepKind::named(kind).verb;
    if verb.is_empty() { kind } else { verb }
}

fn cron_in_words(line: &str) -> String {
    let in_words = |time: WeeklyTime| format!("{} at {}", time.days.in_words(), time.clock());
    WeeklyTime::of_cron(line).map_or_else(|| format!("at the times of the cron line “{line}”"), in_words)
}

impl Sentence {
    pub fn new(kind: &str, mut settings: BTreeMap<String, String>) -> Self {
        let pattern = StepKind::named(kind).sentence;
        let mut rest = String::new();
        for part in pattern.split_inclusive(']').chain(COMMON.split_inclusive(']')) {
            let (plain, choice) = part.trim_end_matches(']').split_once('[').unwrap_or((part, ""));
            rest += plain;
            let Some((name, texts)) = choice.split_once(':') else { continue };
            let (present, absent) = texts.split_once('|').unwrap_or((texts, ""));
            match settings.remove(name) {
                Some(line) if name == "cron" => rest += &present.replace("{}", &cron_in_words(&line)),
                Some(value) => {
                    rest += &present.replace("{}", &value_in_words(name, &value)).replace("the key the ", "the ")
                }
                None => rest += absent,
            }
        }
        // A `send` step may have `sites` without a `site`.
        let rest = rest.replacen(" to … and ", " to ", 1);
        let detail = |(name, value): (&String, &String)| match value.as_str() {
            "true" => label(kind, name),
            _ => format!("{}: {}", label(kind, name), value_in_words(name, value)),
        };
        let details = settings.iter().map(detail).collect::<Vec<_>>().join("; ");
        Self { verb: verb_of(kind).to_owned(), rest, details }
    }

    /// Like `new`. Behind the first step, a `when` tests values.
    pub fn placed(kind: &str, settings: BTreeMap<String, String>, is_first: bool) -> Self {
        if is_first || kind != "when" {
            return Self::new(kind, settings);
        }
        let (verb, rest) = match settings.get("values") {
            Some(all) => {
                ("Only if", format!(" {}, run all steps up to the next condition", all.replace([',', '\n'], " and ")))
            }
            None => ("In any case", ", run the next steps".to_owned()),
        };
        Self { verb: verb.to_owned(), rest, details: String::new() }
    }

    pub fn of_view(step: &StepView, is_first: bool) -> Self {
        Self::placed(step.as_change().kind(), step.pairs().into_iter().collect(), is_first)
    }
}
