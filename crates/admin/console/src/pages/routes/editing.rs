//! A draft together with the saved versions that it refers to, and the checks of its steps.

use std::collections::BTreeSet;

use flotilla_api::StepChange;
use flotilla_model::{State, Step};
use flotilla_routes::settings_of_kind;
use flotilla_settings::FieldKind;
use serde_json::{Value, json};

use super::draft::{Draft, names_in};
use super::step::{AFTERWARDS, DraftStep, WHEN};
use crate::Visitor;
use crate::error::ApiError;
use crate::form::filled;
use crate::problems::Code;
use crate::resources::route_drafts::{self, CheckedRoute, RouteProposal, SavedRoute};
use crate::resources::steps::at_step;

pub(super) struct Editing {
    pub(super) visitor: Visitor,
    pub(super) draft: Draft,
    /// The version from which the draft was made.
    pub(super) origin: Option<SavedRoute>,
    /// The version that saving would replace.
    pub(super) in_use: Option<SavedRoute>,
}

/// A step that has been read. If it had errors, its wrong settings have been replaced.
pub(super) struct ReadStep {
    place: usize,
    pub(super) change: StepChange,
    pub(super) stored: Step,
}

/// A valid value that takes the place of a wrong one, so that the checks reach the step's other settings.
fn stand_in(kind: &str, name: &str) -> Option<(&'static str, Value)> {
    let text = match (kind, name) {
        ("guard", _) => return None,
        (_, "days" | "at" | "every" | "cron") if kind != WHEN => return Some(("cron", json!("@daily"))),
        ("convert", _) | ("webhook", "key") => return None,
        ("notify" | "share", "to") => "a@example.org",
        (_, "url") => "https://example.org/",
        _ => "a",
    };
    let named = ["to", "url", "name", "folder", "names", "account", "program", "message", "site", "mail", "scanner"];
    let name = named.into_iter().chain(["key", "keys", "signed_by"]).find(|known| *known == name)?;
    let is_list =
        settings_of_kind(kind)?.fields.iter().any(|field| field.name == name && field.kind == FieldKind::List);
    Some((name, if is_list { json!([text]) } else { json!(text) }))
}

/// Splits `steps[2].arguments[1]` into the step's position and the setting.
fn step_and_setting(error: &ApiError) -> Option<(usize, &str)> {
    let (position, name) = error.field.as_deref()?.strip_prefix("steps[")?.split_once("].")?;
    Some((position.parse().ok()?, name.split(['[', '.']).next()?))
}

impl Editing {
    pub(super) fn new(visitor: Visitor, draft: Draft) -> Result<Self, ApiError> {
        let state = visitor.admin.view().state;
        let guard = visitor.read_of()?;
        // An invalid name is reported when the draft is checked.
        let find =
            |owner: Option<&str>, kind: &str, version| match route_drafts::find(&state, &guard, owner, kind, version) {
                Err(error) if error.code == Code::InvalidValue => Ok(None),
                found => found,
            };
        let from = &draft.origin;
        let kind = draft.kind();
        let owner = Some(from.account.as_str()).filter(|name| !name.is_empty());
        let origin = if from.version == 0 { None } else { find(owner, from.kind.as_str(), Some(from.version))? };
        let in_use = find(draft.owner(), kind.as_str(), None)?;
        Ok(Self { visitor, draft, origin, in_use })
    }

    pub(super) fn version_in_use(&self) -> u64 {
        self.in_use.as_ref().map_or(0, |route| route.view.version)
    }

    /// Somebody else has saved or removed the route since the draft was made.
    pub(super) fn has_conflict(&self) -> bool {
        self.draft.version != 0 && self.draft.version != self.version_in_use()
    }

    /// The origin's long list of accounts, which the form does not hold.
    pub(super) fn long_list(&self) -> &[String] {
        self.origin.as_ref().filter(|_| self.draft.keeps_list).map_or(&[], |origin| origin.view.accounts.as_slice())
    }

    /// Reads one step, and adds its errors with the field names of the form.
    pub(super) fn read_step(&self, place: usize, step: &DraftStep, errors: &mut Vec<ApiError>) -> Option<ReadStep> {
        let origin = self.origin.as_ref().zip(step.origin);
        let origin = origin.and_then(|(route, at)| route.view.steps.get(at).zip(route.steps.get(at)));
        let origin = origin.filter(|(view, _)| view.as_change().kind() == step.kind);
        let (mut values, found) = step.values(origin.map(|(view, _)| view));
        let mut found: Vec<_> = found.into_iter().map(|error| at_step(0, error)).collect();
        let mut wrong = BTreeSet::new();
        loop {
            for error in std::mem::take(&mut found) {
                let name = step_and_setting(&error).map_or("type", |(_, name)| name).to_owned();
                if !wrong.insert(name.clone()) {
                    return None;
                }
                values.remove(&name);
                values.extend(stand_in(&step.kind, &name).map(|(name, value)| (name.to_owned(), value)));
                errors.push(error.at(format!("{name}.{place}")));
            }
            let read = StepChange::from_values(&step.kind, values.clone()).map_err(|error| at_step(0, error));
            let read = read.and_then(|change| {
                let former = origin.map(|(_, stored)| stored);
                let stored = route_drafts::read_step(&self.visitor.admin, change.clone(), former)?;
                Ok(ReadStep { place, change, stored })
            });
            match read {
                Ok(read) => return Some(read),
                Err(error) => found.push(error),
            }
        }
    }

    /// Reads all steps, and checks the names in them. `None` stands for a step that cannot be read.
    fn read_steps(&self, state: &State, errors: &mut Vec<ApiError>) -> Result<Vec<Option<ReadStep>>, ApiError> {
        let guard = self.visitor.read()?;
        let in_use = self.in_use.as_ref().map_or(&[][..], |route| route.steps.as_slice());
        let mut steps = Vec::new();
        for (place, step) in self.draft.used_steps() {
            let saved = self.origin.as_ref().zip(step.origin).and_then(|(route, at)| route.view.steps.get(at));
            let was_empty = saved.is_some_and(|view| view.pairs().is_empty());
            if place == 0
                && step.kind == WHEN
                && step.settings().values().all(|text| text.trim().is_empty())
                && !was_empty
            {
                continue;
            }
            let read = self.read_step(place, step, errors);
            if let Some(Err(error)) =
                read.as_ref().map(|read| route_drafts::check_step(state, &guard, &read.stored, in_use))
            {
                let field = format!("{}.{place}", step_and_setting(&error).map_or("type", |(_, name)| name));
                if errors.iter().all(|known| known.field.as_ref() != Some(&field)) {
                    errors.push(error.at(field));
                }
            }
            steps.push(read);
        }
        Ok(steps)
    }

    /// The steps for a test, which needs neither partners nor a name.
    pub(super) fn changes(&self) -> Result<Vec<StepChange>, Vec<ApiError>> {
        let mut errors = Vec::new();
        let steps = self.read_steps(&self.visitor.admin.view().state, &mut errors).map_err(|error| vec![error])?;
        if errors.is_empty() { Ok(steps.into_iter().flatten().map(|step| step.change).collect()) } else { Err(errors) }
    }

    fn listed_accounts(&self, errors: &mut Vec<ApiError>) -> Vec<String> {
        if self.draft.keeps_list && self.origin.is_none() {
            let gone = ApiError::invalid("accounts", "the version that held the list of partners is no longer kept");
            errors.push(gone.remedy("open the route again"));
        }
        let mut accounts: BTreeSet<_> = self.long_list().iter().chain(&self.draft.accounts).cloned().collect();
        let dropped: BTreeSet<_> = names_in(&self.draft.dropped).collect();
        let unknown: Vec<_> = dropped.into_iter().filter(|name| !accounts.remove(name)).collect();
        if !unknown.is_empty() {
            errors
                .push(ApiError::invalid("dropped", format!("not in the list: {}", super::labels::first_few(&unknown))));
        }
        accounts.into_iter().collect()
    }

    /// Checks everything that saving checks, and returns all errors.
    pub(super) fn check(&self) -> Result<CheckedRoute, Vec<ApiError>> {
        let draft = &self.draft;
        let state = self.visitor.admin.view().state;
        let mut errors = Vec::new();
        let guard = self.visitor.administer().map_err(|error| vec![error])?;
        if self.has_conflict() {
            let deed = if self.in_use.is_some() { "changed" } else { "removed" };
            let detail = format!("Somebody else has {deed} this {} in the meantime", draft.noun());
            errors.push(ApiError::new(Code::VersionConflict, detail));
        } else if draft.version == 0 && self.in_use.is_some() {
            let taken = ApiError::new(Code::NameTaken, format!("this {} already exists", draft.noun()));
            errors.push(taken.at("name").remedy("choose another name, or open it from its list"));
        }
        let steps = self.read_steps(&state, &mut errors).map_err(|error| vec![error])?;
        let has_ending = draft.used_steps().any(|(_, step)| step.kind == AFTERWARDS && !step.settings().is_empty());
        if steps.is_empty() || (draft.then().is_empty() && !has_ending && draft.version == 0) {
            errors.push(ApiError::invalid("steps", format!("a {} needs at least one step", draft.noun())));
        }
        let priority = filled(&draft.priority).map(|text| text.parse().unwrap_or(u8::MAX));
        let places: Vec<_> = steps.iter().flatten().map(|step| step.place).collect();
        let has_all_steps = !places.is_empty() && places.len() == steps.len();
        let proposal = RouteProposal {
            account: draft.owner().map(str::to_owned),
            kind: draft.kind(),
            groups: draft.groups.iter().cloned().collect(),
            accounts: self.listed_accounts(&mut errors),
            steps: steps.into_iter().flatten().map(|step| step.stored).collect(),
            lane: filled(&draft.lane),
            priority,
        };
        let checked = proposal.check(&state, &guard);
        for error in checked.as_ref().err().into_iter().flatten() {
            let field = match (step_and_setting(error), error.field.as_deref().unwrap_or_default()) {
                (Some(_), _) | (_, "steps") if !has_all_steps => continue,
                (Some((position, name)), _) => format!("{name}.{}", places.get(position).unwrap_or(&0)),
                (None, "kind") if draft.has_names() && draft.name.is_empty() => {
                    errors.push(ApiError::invalid("name", "enter a name"));
                    continue;
                }
                (None, "kind") if draft.has_names() => "name".to_owned(),
                (None, field) => field.to_owned(),
            };
            errors.push(error.clone().at(field));
        }
        match checked {
            Ok(checked) if errors.is_empty() => Ok(checked),
            _ => Err(errors),
        }
    }
}
