//! The partner's own values in steps: `{partner.site}`, `{partner.key}`, `{partner.contact}` and `{partner.NAME}`.
//!
//! A value replaces its placeholder within one parsed setting, and is never expanded again. It therefore cannot add a setting, a
//! placeholder or a list entry. The checks in [`Place`] keep it from adding a folder, a wildcard or a line.

use flotilla_model::{AccountName, AccountSettings, ActionKind, IntegrationName, State, Step};
use flotilla_settings::{SettingError, without_defaults};
use serde_json::Value;

use crate::check::{ANY_ACCOUNT, check_flow_of_files};
use crate::placeholders::Filtered;
use crate::{NamingError, OrderError, Place, StepChange, Unfitness, check_references};

/// The start of every placeholder for a partner's value.
pub(crate) const PARTNER: &str = "{partner.";

/// A partner's value that cannot be inserted.
#[derive(Debug, thiserror::Error)]
enum ValueError {
    #[error("a partner's value cannot be used in this setting")]
    Misplaced,
    #[error("a placeholder is not closed with }}")]
    NotClosed,
    #[error("{{partner.{0}}} is not a valid name: use lower-case letters, digits and '_'")]
    InvalidName(String),
    #[error("{{partner.{0}}} must be the whole value here")]
    NotWhole(String),
    #[error(transparent)]
    Filter(#[from] NamingError),
    #[error("the account {account} has {lacking}")]
    Missing { account: AccountName, lacking: String },
    #[error("{{partner.{name}}} of the account {account} {problem}: {value:?}")]
    Unfit { name: String, account: AccountName, problem: Unfitness, value: String },
}

/// Returns the text for a value's name and filters.
type Lookup<'a> = dyn FnMut(&Filtered<'_>, Place) -> Result<String, ValueError> + 'a;

fn replace_in_text(text: &str, place: Option<Place>, lookup: &mut Lookup<'_>) -> Result<String, ValueError> {
    let mut replaced = String::new();
    let mut rest = text;
    while let Some(start) = rest.find('{') {
        let Some(behind) = rest[start..].strip_prefix(PARTNER) else {
            let end = start + if rest[start..].starts_with("{{") { 2 } else { 1 };
            replaced += &rest[..end];
            rest = &rest[end..];
            continue;
        };
        let place = place.ok_or(ValueError::Misplaced)?;
        let (placeholder, behind) = behind.split_once('}').ok_or(ValueError::NotClosed)?;
        let parsed = Filtered::parse(placeholder)?;
        let name = parsed.source;
        if !flotilla_settings::is_variable_name(name) {
            return Err(ValueError::InvalidName(name.to_owned()));
        }
        if place.is_whole() && text.len() != PARTNER.len() + name.len() + 1 {
            return Err(ValueError::NotWhole(name.to_owned()));
        }
        replaced += &rest[..start];
        let value = lookup(&parsed, place)?;
        replaced += &if place.is_whole() { value } else { value.replace('{', "{{") };
        rest = behind;
    }
    Ok(replaced + rest)
}

fn replace(change: &StepChange, lookup: &mut Lookup<'_>) -> Result<StepChange, SettingError> {
    let mut settings = without_defaults(&change.all_fields());
    if change.is_basic() || !settings.to_string().contains(PARTNER) {
        return Ok(change.clone());
    }
    for (field, value) in settings.as_object_mut().into_iter().flatten() {
        // An answer inserts the values itself, because it has to escape them.
        if change.kind() == "answer" && field == "lines" {
            continue;
        }
        let texts = match value {
            Value::Array(items) => items.as_mut_slice(),
            one => std::slice::from_mut(one),
        };
        for text in texts {
            if let Value::String(text) = text {
                let replaced = replace_in_text(text, Place::of(change.kind(), field), lookup);
                *text = replaced.map_err(|message| SettingError::new(field, message))?;
            }
        }
    }
    serde_json::from_value(settings).map_err(|error| SettingError::new("type", error))
}

/// The names of the partner's values that a step uses.
fn names_in(change: &StepChange) -> Vec<String> {
    let mut names = Vec::new();
    // Only the names matter here; `step_of` reports a misplaced placeholder.
    let _ = replace(change, &mut |parsed, _| {
        names.push(parsed.source.to_owned());
        Ok(String::new())
    });
    names
}

/// The step with an example for each of the partner's values, so that its other settings can be validated.
pub fn with_example_values(change: &StepChange) -> Result<StepChange, SettingError> {
    let example = |place| match place {
        Place::Address => "a@example.org",
        Place::Operand => "1",
        _ => "a",
    };
    replace(change, &mut |_, place| Ok(example(place).to_owned()))
}

pub(crate) fn value_of<'a>(settings: AccountSettings<'a>, name: &str) -> Option<&'a str> {
    match name {
        "site" => settings.site().map(IntegrationName::as_str),
        "key" => settings.pgp_key().map(IntegrationName::as_str),
        "contact" => settings.contact(),
        _ => settings.variables().iter().find_map(|entry| entry.strip_prefix(name)?.strip_prefix('=')),
    }
}

/// The step with the account's values. The error names the account and all values that it lacks for this step.
pub fn for_partner(state: &State, account: &AccountName, change: &StepChange) -> Result<StepChange, SettingError> {
    let settings = state.settings_of(account);
    let lacking = |name: &String| {
        let flag = match name.as_str() {
            "site" | "contact" => name.clone(),
            "key" => "pgp-key".to_owned(),
            _ => format!("variable {name}=VALUE"),
        };
        format!("no value for {{partner.{name}}}: set it with --{flag}")
    };
    replace(change, &mut |parsed, place| {
        let name = parsed.source;
        let Some(value) = value_of(settings, name) else {
            let mut names = names_in(change);
            names.retain(|name| value_of(settings, name).is_none());
            names.sort();
            names.dedup();
            let all: Vec<_> = names.iter().map(lacking).collect();
            return Err(ValueError::Missing { account: account.clone(), lacking: all.join("; and ") });
        };
        let value = parsed.apply(value)?;
        match place.check_variable(name, &value) {
            Ok(()) => Ok(value),
            Err(problem) => Err(ValueError::Unfit { name: name.to_owned(), account: account.clone(), problem, value }),
        }
    })
}

/// A quick test: false means that the step uses none of the partner's values.
pub fn may_use_partner(step: &Step) -> bool {
    matches!(step, Step::Action { settings, .. } | Step::When { settings, .. } if settings.contains(PARTNER))
}

/// The step as it runs for the account. The integrations that the account's values name must exist.
pub fn checked_for_partner(
    state: &State,
    account: &AccountName,
    change: &StepChange,
) -> Result<StepChange, SettingError> {
    let own = for_partner(state, account, change)?;
    check_references(state, &own)?;
    Ok(own)
}

/// The steps with the account's values. A step for which a value is missing stays as it is.
pub fn steps_for_partner(state: &State, account: &AccountName, steps: &[Step]) -> Vec<Step> {
    let own = |step: &Step| {
        let Step::Action { kind, .. } = step else { return None };
        let change = for_partner(state, account, &StepChange::of(step).filter(|_| may_use_partner(step))?).ok()?;
        Some(Step::Action { kind: *kind, settings: without_defaults(&change).to_string() })
    };
    steps.iter().map(|step| own(step).unwrap_or_else(|| step.clone())).collect()
}

/// Fails if the account's name or values put results where `select` finds them again.
pub fn check_folders_for_partner(state: &State, account: &AccountName, steps: &[Step]) -> Result<(), OrderError> {
    let varies = |step: &Step| {
        matches!(step, Step::Action { kind: ActionKind::Select | ActionKind::Convert | ActionKind::Afterwards, settings }
            if settings.contains(PARTNER) || settings.contains("{account}"))
    };
    let has = |kind: &str| steps.iter().any(|step| step.kind() == kind);
    if !(has("select") && (has("afterwards") || has("convert")) && steps.iter().any(varies)) {
        return Ok(());
    }
    match check_flow_of_files(&steps_for_partner(state, account, steps), account.as_str()) {
        // A saved route keeps running if its fault does not depend on the account.
        Err(OrderError { position, message }) if check_flow_of_files(steps, ANY_ACCOUNT).is_ok() => {
            Err(OrderError::at(position, format!("with the values of the account {account}, {message}")))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests;
