//! The steps of a route as a list of sentences.

use askama::Template;
use flotilla_api::StepView;
pub(super) use flotilla_api::sentences::{Sentence, verb_of};

use super::step::ON_FAILURE;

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
    let mut sentences = Vec::new();
    let mut has_failed = false;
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
    use flotilla_routes::{StepKind, settings_of_kind};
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
