//! Finds the receiver and the path of each file of a `publish` step. The workers and the dry run both use it.
//!
//! `{receiver}` is the name of the account that was found, and `{receiver.NAME}` one of its variables. Like a partner's value, it is a part
//! of one file or folder name, and is never expanded again.

use std::collections::BTreeSet;
use std::sync::Arc;

use flotilla_model::{
    Account, AccountName, FilePath, GroupName, KindPattern, NameError, PublishedFile, ReceiverError, ReceiverKey,
    Route, RouteInput, State, Step, routes, runs,
};
use flotilla_settings::{SettingError, is_variable_name};

use crate::placeholders::Filtered;
use crate::plan::{Planned, Rehearsal};
use crate::{Naming, NamingError, Place, Placeholders, PublishStep, StepChange, Unfitness, steps_for_partner};

const RECEIVER: &str = "receiver";
/// The number of files whose reasons a failure names.
const REASONS_MAX: usize = 5;

/// Why a file has no place at a receiver.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum PublishError {
    #[error(transparent)]
    Naming(#[from] NamingError),
    #[error(transparent)]
    Receiver(#[from] ReceiverError),
    #[error(transparent)]
    Name(#[from] NameError),
    #[error("there is no account {0}")]
    NoAccount(AccountName),
    #[error("the account {account}, which has {key}, has expired")]
    Expired { account: AccountName, key: ReceiverKey },
    #[error("write {{receiver}} or {{receiver.NAME}}, with lower-case letters, digits and '_' in NAME")]
    Placeholder,
    #[error("the account {account} has no value for {{receiver.{name}}}: set it with --variable {name}=VALUE")]
    MissingVariable { account: AccountName, name: String },
    #[error("{{{name}}} of the account {account} {problem}: {value:?}")]
    UnfitValue { account: AccountName, name: String, problem: Unfitness, value: String },
}

/// Replaces the receiver's placeholders. `value` gets each of them, with the name of its variable if it has one.
fn with_values(
    text: &str,
    value: impl Fn(&Filtered<'_>, Option<&str>) -> Result<String, PublishError>,
) -> Result<String, PublishError> {
    let mut replaced = String::new();
    let mut rest = text;
    while let Some(start) = rest.find('{') {
        if !rest[start + 1..].starts_with(RECEIVER) {
            let end = start + if rest[start..].starts_with("{{") { 2 } else { 1 };
            replaced += &rest[..end];
            rest = &rest[end..];
            continue;
        }
        let (placeholder, behind) = rest[start + 1..].split_once('}').ok_or(NamingError::NotClosed)?;
        let parsed = Filtered::parse(placeholder)?;
        let name = parsed.source.strip_prefix("receiver.").filter(|name| is_variable_name(name));
        if name.is_none() && parsed.source != RECEIVER {
            return Err(PublishError::Placeholder);
        }
        replaced += &rest[..start];
        replaced += &value(&parsed, name)?.replace('{', "{{");
        rest = behind;
    }
    Ok(replaced + rest)
}

/// The text with an example for each of the receiver's values, so that the rest of it can be checked.
pub(crate) fn with_example_receiver(text: &str) -> Result<String, PublishError> {
    with_values(text, |_, _| Ok("a".to_owned()))
}

pub(crate) fn check_receiver_values(field: &str, text: &str) -> Result<(), SettingError> {
    with_example_receiver(text).map(drop).map_err(|error| SettingError::new(field, error))
}

fn for_receiver(state: &State, account: &AccountName, text: &str) -> Result<String, PublishError> {
    with_values(text, |parsed, name| {
        let variable = |name: &str| {
            let variables = state.settings_of(account).variables();
            let value = variables.iter().find_map(|entry| entry.strip_prefix(name)?.strip_prefix('='));
            let missing = || PublishError::MissingVariable { account: account.clone(), name: name.to_owned() };
            value.filter(|value| !value.is_empty()).ok_or_else(missing)
        };
        let value = parsed.apply(name.map_or(Ok(account.as_str()), variable)?)?;
        match Place::Path.check(&value) {
            Ok(()) => Ok(value),
            Err(problem) => Err(PublishError::UnfitValue {
                account: account.clone(),
                name: parsed.source.to_owned(),
                problem,
                value,
            }),
        }
    })
}

impl PublishStep {
    /// The place of each file of the run, in their order. Only for a step that is stored as its JSON.
    pub fn places(&self, state: &State, values: &Placeholders<'_>) -> Vec<Result<PublishedFile, PublishError>> {
        let mut taken = BTreeSet::new();
        let place = |index: usize| -> Result<PublishedFile, PublishError> {
            let receiver = self.receiver(state, values, index)?;
            let account = receiver.name.clone();
            let path = self.path(state, &receiver.name, values, index)?;
            // Files of the same step never replace each other.
            let replaces = self.replaces && taken.insert((account.clone(), path.clone()));
            Ok(PublishedFile { position: index as u32, account, incarnation: receiver.incarnation(), path, replaces })
        };
        (0..values.files.len()).map(place).collect()
    }

    fn receiver<'a>(
        &self,
        state: &'a State,
        values: &Placeholders<'_>,
        index: usize,
    ) -> Result<&'a Account, PublishError> {
        let group = self.group.as_deref().map(GroupName::parse).transpose()?;
        let fixed = if self.as_members { Some(values.account) } else { self.fixed_account() };
        if let Some(name) = fixed.filter(|_| group.is_none()) {
            let name = AccountName::parse(name)?;
            return state.partners.accounts().get(&name).ok_or(PublishError::NoAccount(name));
        }
        let key = match &self.variable {
            Some(entry) => ReceiverKey::Variable(values.fill(entry, index)?),
            None => ReceiverKey::Name(values.fill(&self.account, index)?),
        };
        let since_ms = runs::waiting_since_ms(state, &values.files[index], values.at_ms);
        let found = state.partners.find_receiver(group.as_ref(), &key, since_ms)?;
        let now_ms = state.clock_ms().max(values.at_ms);
        if state.settings_of(&found.name).expires_ms().is_some_and(|expires_ms| expires_ms <= now_ms) {
            return Err(PublishError::Expired { account: found.name.clone(), key });
        }
        Ok(found)
    }

    fn path(
        &self,
        state: &State,
        account: &AccountName,
        values: &Placeholders<'_>,
        index: usize,
    ) -> Result<FilePath, PublishError> {
        let folder = for_receiver(state, account, &self.folder)?;
        let name = for_receiver(state, account, self.name.as_deref().unwrap_or("{name}"))?;
        Ok(Naming::new(&folder, None).path_of(&values.fill_name(&name, index)?, values, index)?)
    }
}

/// A warning for each step with which a file can choose among all accounts.
pub fn receiver_warnings(steps: &[Step]) -> Vec<String> {
    unlimited_receivers(steps).map(|error| error.message).collect()
}

pub(crate) fn unlimited_receivers(steps: &[Step]) -> impl Iterator<Item = crate::OrderError> {
    let is_unlimited = |step: &Step| matches!(StepChange::of(step), Some(StepChange::Publish(step)) if step.group.is_none() && step.fixed_account().is_none());
    let unlimited = steps
        .iter()
        .enumerate()
        .filter(move |(_, step)| step.kind() == "publish" && !step.makes_members() && is_unlimited(step));
    unlimited.map(|(position, _)| {
        let number = position + 1;
        let message =
            format!("with step {number}, a file can name any account as its receiver: set group to limit that");
        crate::OrderError::at(position, message)
    })
}

/// Names a route that an account has, which may be a shared one.
pub(crate) fn title_of(state: &State, account: Option<&AccountName>, kind: &str, route: &Arc<Route>) -> String {
    let kind = KindPattern::parse(kind).ok();
    let shared = kind.as_ref().and_then(|kind| state.routes.shared_routes().get(kind));
    let is_shared = shared.is_some_and(|row| row.route.version == route.version);
    Route::title(account.filter(|_| !is_shared), kind.as_ref())
}

fn route_of<'a>(
    state: &'a State,
    file: &'a PublishedFile,
    length: u64,
    at_ms: u64,
) -> Option<(&'a str, &'a Arc<Route>)> {
    routes::matching_route(state, &file.account, &RouteInput::published(&file.path, length, at_ms))
}

/// The route that a published file starts, as the object of "starts".
pub fn started_route(state: &State, file: &PublishedFile, length: u64, at_ms: u64) -> String {
    match route_of(state, file, length, at_ms) {
        Some((kind, route)) => title_of(state, Some(&file.account), kind, route),
        None => format!("no route, because {} has none that takes the file", file.account),
    }
}

/// The failure of a step that has left some of its `count` files unpublished, each given with its reason.
pub fn unpublished_in_words(failures: &[(&FilePath, String)], count: usize) -> String {
    if let ([(_, reason)], 1) = (failures, count) {
        return reason.clone();
    }
    let reasons: Vec<_> = failures.iter().take(REASONS_MAX).map(|(path, reason)| format!("{path}: {reason}")).collect();
    let more = failures.len() - reasons.len();
    let rest = if more > 0 { format!("; and {more} more") } else { String::new() };
    format!("{} of {count} files cannot be published: {}{rest}", failures.len(), reasons.join("; "))
}

/// The reason for which the state would refuse the file.
fn refusal(step: &PublishStep, run: &Rehearsal<'_>, file: &PublishedFile, length: u64) -> Option<String> {
    let state = run.state;
    let PublishedFile { account, path, .. } = file;
    if let Err(rejection) = state.check_target(account, path, length) {
        return Some(rejection.to_string());
    }
    if !step.starts_route {
        return None;
    }
    let has_step = |route: &Route| route.steps.iter().filter_map(StepChange::of).any(|other| other == *run.step);
    if account == run.account
        && route_of(state, file, length, run.values.at_ms).is_some_and(|(_, route)| has_step(route))
    {
        return Some("the file would start this route again".to_owned());
    }
    routes::check_routable(state, account, path, length).err().map(|rejection| rejection.to_string())
}

/// The steps that the receiver's route would run, with the receiver's values.
fn steps_in_words(run: &Rehearsal<'_>, file: &PublishedFile, length: u64) -> Option<String> {
    let (_, route) = route_of(run.state, file, length, run.values.at_ms)?;
    let line = |step: &Step| {
        let settings = StepChange::of(step).map(|change| change.in_words()).unwrap_or_default();
        format!("{} {settings}", step.kind()).trim_end().to_owned()
    };
    Some(steps_for_partner(run.state, &file.account, &route.steps).iter().map(line).collect::<Vec<_>>().join("\n"))
}

pub(crate) fn dry_run(step: &PublishStep, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
    let files = run.values.files;
    let mut lines = Vec::new();
    let mut failures = Vec::new();
    let mut steps = None;
    for (one, place) in files.iter().zip(step.places(run.state, &run.values)) {
        let path = &one.file.path;
        let length = one.file.length;
        let file = match place {
            Ok(file) => file,
            // The plan knows which of these errors only mean that a dry run reads no contents.
            Err(PublishError::Naming(error)) if lines.is_empty() => return Err(error),
            Err(error) => {
                failures.push((path, error.to_string()));
                continue;
            }
        };
        failures.extend(refusal(step, run, &file, length).map(|reason| (path, reason)));
        let mut place = format!("to {} as {}", file.account, file.path);
        if step.starts_route {
            place += &format!(", which starts {}", started_route(run.state, &file, length, run.values.at_ms));
            steps = steps.or_else(|| steps_in_words(run, &file, length));
        }
        lines.push((path, place));
    }
    let planned = match (files.len(), lines.as_slice()) {
        (0, _) => Planned::new("gives no files away"),
        (1, []) => Planned::new("looks for the file's receiver"),
        (1, [(_, place)]) => Planned { sends: steps, ..run.needing_contents(format!("gives the file {place}")) },
        _ => {
            let listed: Vec<_> = lines.iter().map(|(path, place)| format!("{path} {place}")).collect();
            Planned {
                sends: Some(listed.join("\n")),
                ..Planned::new(format!("gives {} files to their receivers", lines.len()))
            }
        }
    };
    Ok(if failures.is_empty() { planned } else { planned.failing(unpublished_in_words(&failures, files.len())) })
}

#[cfg(test)]
pub(crate) mod tests;
