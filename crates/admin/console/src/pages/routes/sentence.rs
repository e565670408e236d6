//! A step as one plain sentence. The editor, the lists and the comparison of versions all use these sentences.

use askama::Template;
use flotilla_api::StepView;
use flotilla_routes::StepKind;

use super::labels::{label, value_in_words};
use super::step::{ON_FAILURE, Texts, WHEN};
use super::weekly::WeeklyTime;

/// The endings that several kinds have.
const COMMON: &str = "[replaces:, replacing files of the same name][deletes_original:, and delete the original]";

pub(super) struct Sentence {
    pub(super) verb: String,
    /// Begins with a space.
    pub(super) rest: String,
    /// The settings that the sentence leaves out.
    pub(super) details: String,
}

pub(super) fn verb_of(kind: &str) -> &str {
    let verb = StepKind::named(kind).verb;
    if verb.is_empty() { kind } else { verb }
}

fn cron_in_words(line: &str) -> String {
    let in_words = |time: WeeklyTime| format!("{} at {}", time.days.in_words(), time.clock());
    WeeklyTime::of_cron(line).map_or_else(|| format!("at the times of the cron line “{line}”"), in_words)
}

impl Sentence {
    pub(super) fn new(kind: &str, mut settings: Texts) -> Self {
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
    pub(super) fn placed(kind: &str, settings: Texts, is_first: bool) -> Self {
        if is_first || kind != WHEN {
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

    pub(super) fn of_view(step: &StepView, is_first: bool) -> Self {
        Self::placed(step.as_change().kind(), step.pairs().into_iter().collect(), is_first)
    }
}

/// The sentences of a route in one paragraph.
#[derive(Template)]
#[template(
    ext = "html",
    source = r#"<ol class="sentences">{% for one in sentences %}<li><strong>{{ one.verb }}</strong>{{ one.rest }}.</li>{% endfor %}</ol>"#
)]
pub(in crate::pages) struct StepList {
    sentences: Vec<Sentence>,
}

/// `on-failure` is not a sentence of its own, but the beginning of those that follow it.
pub(in crate::pages) fn step_list(steps: &[StepView]) -> StepList {
    let (mut sentences, mut has_failed) = (Vec::new(), false);
    for step in steps {
        if step.as_change().kind() == ON_FAILURE {
            has_failed = true;
            continue;
        }
        let mut sentence = Sentence::of_view(step, sentences.is_empty());
        if has_failed {
            sentence.verb = format!("If a step fails, {}", sentence.verb.to_lowercase());
        }
        sentences.push(sentence);
    }
    StepList { sentences }
}

/// The sentences for a cell of a CSV file.
pub(in crate::pages) fn steps_text(steps: &[StepView]) -> String {
    step_list(steps).sentences.iter().map(|one| format!("{}{}.", one.verb, one.rest)).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use flotilla_api::StepChange;
    use flotilla_routes::settings_of_kind;
    use serde_json::json;

    use super::*;

    #[test]
    fn every_kind_has_a_sentence_that_names_only_its_settings() {
        for kind in StepChange::kinds() {
            let StepKind { verb, sentence: pattern, .. } = StepKind::named(kind);
            assert!(!verb.is_empty(), "{kind} has no verb");
            let fields = settings_of_kind(kind).unwrap().fields;
            for name in pattern.split('[').skip(1).map(|choice| choice.split(':').next().unwrap()) {
                assert!(fields.iter().any(|field| field.name == name), "{kind} has no {name}");
            }
        }
    }

    #[test]
    fn a_later_when_reads_as_a_condition() {
        let steps = json!([
            {"type": "when"},
            {"type": "read", "from": "xml", "values": ["id=MsgId", "sum=sum(Amt)"]},
            {"type": "when", "values": ["sum>5", "id~A*"]},
            {"type": "when"},
        ]);
        let expected = "When a file arrives. Read id=MsgId, sum=sum(Amt) from XML. \
            Only if sum>5 and id~A*, run all steps up to the next condition. In any case, run the next steps.";
        assert_eq!(steps_text(&serde_json::from_value::<Vec<StepView>>(steps).unwrap()), expected);
    }

    #[test]
    fn a_route_reads_as_sentences() {
        let steps = json!([
            {"type": "schedule", "cron": "0 6 * * mon-fri", "time_zone": "Europe/Berlin"},
            {"type": "select", "names": ["*.pgp", "[a]*"], "older_than": "90d"},
            {"type": "decrypt", "keys": ["acme"], "signed_by": ["{partner.key}"]},
            {"type": "send", "site": "bank", "folder": "in", "replaces": true},
            {"type": "command", "program": "a.sh", "arguments": ["-x", "a, b", ""]},
            {"type": "on-failure"},
            {"type": "notify", "mail": "relay", "to": ["ops@example.org", "{partner.contact}"]},
        ]);
        let steps = serde_json::from_value::<Vec<StepView>>(steps).unwrap();
        let expected = "Run Monday to Friday at 06:00, Europe/Berlin time. \
            Select the files named *.pgp, [a]* in the top folder that are older than 90d. \
            Decrypt with the key acme, and require a signature by the partner’s key. \
            Send to bank, folder in, replacing files of the same name. \
            Run the program a.sh with -x \"a, b\" \"\". \
            If a step fails, mail ops@example.org, the partner’s contact through relay.";
        assert_eq!(steps_text(&steps), expected);
    }
}
