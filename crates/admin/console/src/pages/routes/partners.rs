//! The fields that choose the groups and the single partners of a shared route.

use std::collections::BTreeSet;

use askama::Template;

use super::choices::{self, Choices};
use super::draft::LISTED_MAX;
use super::editing::Editing;
use super::inputs::Choice;
use super::labels::{first_few, partners};

#[derive(Template)]
#[template(path = "route_picker.html")]
pub(super) struct Picker {
    field: &'static str,
    legend: &'static str,
    boxes: Vec<Choice>,
    /// Present if there are too many names for checkboxes. Further names are then typed.
    suggestions: Option<Vec<String>>,
    /// The chosen names, if even they are too many for checkboxes.
    typed: String,
    error: Option<String>,
}

impl Picker {
    /// `all` holds each name with its label.
    fn new(field: &'static str, legend: &'static str, all: &[(String, String)], chosen: &BTreeSet<String>) -> Self {
        let is_long = all.len() > LISTED_MAX;
        let is_typed = chosen.len() > LISTED_MAX;
        let offered = all.iter().filter(|(name, _)| !is_long || chosen.contains(name));
        let mut boxes: Vec<_> = offered.map(|(name, label)| Choice::new(name, label, chosen.contains(name))).collect();
        let others = chosen.iter().filter(|name| !is_typed && all.iter().all(|(known, _)| known != *name));
        boxes.extend(others.map(|name| Choice::new(name, name, true)));
        boxes.retain(|_| !is_typed);
        let suggestions =
            (is_long || is_typed).then(|| all.iter().take(LISTED_MAX).map(|(name, _)| name.clone()).collect());
        let typed = chosen.iter().filter(|_| is_typed).map(String::as_str).collect::<Vec<_>>().join(",");
        Self { field, legend, boxes, suggestions, typed, error: None }
    }

    pub(super) fn of_groups(editing: &Editing, error: Option<String>) -> Self {
        let labelled = |(name, count): (String, usize)| (name.clone(), format!("{name} ({})", partners(count)));
        let all: Vec<_> = choices::groups(&editing.visitor).into_iter().map(labelled).collect();
        Self { error, ..Self::new("groups", "Groups", &all, &editing.draft.groups) }
    }

    pub(super) fn of_accounts(editing: &Editing, choices: &Choices, error: Option<String>) -> Self {
        let all: Vec<_> = choices.accounts().iter().map(|name| (name.clone(), name.clone())).collect();
        Self { error, ..Self::new("accounts", "Partners", &all, &editing.draft.accounts) }
    }
}

/// Describes the origin's list of accounts if it is too long for the form.
pub(super) fn long_list_in_words(editing: &Editing) -> Option<String> {
    let listed = editing.origin.as_ref().map(|origin| &origin.view.accounts).filter(|names| names.len() > LISTED_MAX);
    let words = listed.map(|names| format!("The {} in the saved list: {}", partners(names.len()), first_few(names)));
    words.or_else(|| editing.draft.keeps_list.then(|| "The partners in the saved list".to_owned()))
}
