//! The difference between two versions of a route, in sentences.

use std::collections::BTreeSet;

use askama::Template;
use flotilla_api::RouteVersionView;
use flotilla_model::aligned;

use super::labels::first_few;
use super::sentence::Sentence;

#[derive(Template)]
#[template(path = "route_difference.html")]
pub(super) struct Difference {
    /// `added`, `removed` or `same`, and the sentence.
    lines: Vec<(&'static str, Sentence)>,
}

fn only_in<'a>(one: &'a [String], other: &[String]) -> Vec<&'a String> {
    let other: BTreeSet<_> = other.iter().collect();
    one.iter().filter(|name| !other.contains(name)).collect()
}

fn settings_only_in(one: &RouteVersionView, other: &RouteVersionView) -> impl Iterator<Item = Sentence> + use<> {
    let lane = one.lane.clone().filter(|_| one.lane != other.lane);
    let priority = one.priority.filter(|_| one.priority != other.priority).map(|priority| priority.to_string());
    let texts = [
        ("Groups", first_few(&only_in(&one.groups, &other.groups))),
        ("Partners", first_few(&only_in(&one.accounts, &other.accounts))),
        ("Lane", lane.unwrap_or_default()),
        ("Priority", priority.unwrap_or_default()),
    ];
    let sentence = |(verb, text): (&str, String)| Sentence {
        verb: verb.to_owned(),
        rest: format!(" {text}"),
        details: String::new(),
    };
    texts.into_iter().filter(|(_, text)| !text.is_empty()).map(sentence)
}

impl Difference {
    pub(super) fn new(old: &RouteVersionView, new: &RouteVersionView) -> Self {
        let removed = settings_only_in(old, new).map(|sentence| ("removed", sentence));
        let mut lines: Vec<_> = removed.chain(settings_only_in(new, old).map(|sentence| ("added", sentence))).collect();
        for pair in aligned(&old.steps, &new.steps) {
            let (change, steps, position) = match pair {
                (Some(position), None) => ("removed", &old.steps, position),
                (None, Some(position)) => ("added", &new.steps, position),
                (Some(_), Some(position)) => ("same", &new.steps, position),
                (None, None) => continue,
            };
            lines.push((change, Sentence::of_view(&steps[position], position == 0)));
        }
        Self { lines }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.lines.iter().all(|(change, _)| *change == "same")
    }
}
