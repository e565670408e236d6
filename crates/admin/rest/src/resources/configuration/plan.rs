//! Turns a file into commands. Each command is applied to a private copy of the state, so that later items see earlier ones, and so that
//! the model's own checks apply. All of this runs on a blocking thread.

use std::collections::BTreeMap;

use flotilla_api::{ConfigurationReport, ConfigurationRequest, KeyChange};
use flotilla_model::{ChangeDescriber, Command, Integration, PutAccount, State, configuration};

use super::errors::{ERRORS_MAX, FileError, refusal};
use super::item::{Fields, Item, Section};
use super::reader::{self, Contents, Entry};
use super::{given, manual, stored};
use crate::Admin;
use crate::error::ApiError;
use crate::resources::login_state;

pub(super) struct Planner<'a> {
    pub(super) admin: &'a Admin,
    pub(super) author: &'a str,
    /// The author's credential, as the audit log names it.
    pub(super) credential: &'a str,
    pub(super) request: &'a ConfigurationRequest,
    /// The SSH keys that partners have added or removed themselves are left alone.
    pub(super) keeps_partner_keys: bool,
    /// The state after `commands`.
    pub(super) state: State,
    pub(super) commands: Vec<Command>,
    command_bytes: usize,
    describer: ChangeDescriber,
    pending_users: configuration::PendingUsers,
    /// The items that the commands change, each with its new secrets.
    pub(super) changed: BTreeMap<Item, Vec<KeyChange>>,
    pub(super) errors: Vec<FileError>,
    pub(super) report: ConfigurationReport,
}

/// Returns the commands of the batch, and the state after them. Without changes, they can still take over changes that were made by hand.
pub(super) fn plan(
    admin: &Admin,
    state: &State,
    author: &str,
    credential: &str,
    request: &ConfigurationRequest,
) -> Result<(Vec<Command>, ConfigurationReport, State), ApiError> {
    let Contents { mut entries, errors, keeps_partner_keys } =
        reader::read(request).map_err(|errors| refusal(request, errors))?;
    // Later errors quote values, so this one cannot wait for them.
    let exposed = given::exposed_secrets(&entries);
    if !exposed.is_empty() {
        return Err(refusal(request, exposed));
    }
    let mut planner = Planner::new(admin, state, author, credential, request);
    planner.keeps_partner_keys |= keeps_partner_keys;
    planner.errors = errors;
    planner.keep_waves(&mut entries);
    let routes = planner.items(&entries)?;
    planner.remove_named_items()?;
    if planner.errors.len() < ERRORS_MAX {
        planner.absent_items(&entries);
        planner.check_hazards(&routes, state);
    }
    if !planner.errors.is_empty() {
        return Err(refusal(request, planner.errors));
    }
    planner.report.unchanged = entries.iter().filter(|entry| !planner.changed.contains_key(&entry.item)).count() as u64;
    planner.describe(state, None);
    planner.name_left_over_accounts(&entries);
    if planner.keeps_partner_keys {
        planner.name_partner_keys(&entries);
    }
    let Planner { state: after, mut commands, mut report, .. } = planner;
    configuration::order_for_draft(state, &mut commands);
    report.warnings.extend(configuration::upload_waits(state, &commands));
    report.warnings.extend(closed_logins(state, &after, &commands));
    let changed = commands.iter().flat_map(Command::configuration_items);
    report.manual_changes = manual::overwritten(state, &after, changed, &request.allow_undo);
    report.warnings.extend(given::mismatches(&entries, &request.values));
    report.warnings.extend(manual::needless_permissions(&report.manual_changes, &request.allow_undo));
    if request.by_hand {
        return Ok((commands, report, after));
    }
    let mut settlement = configuration::settlement(state, &after, &commands, manual::stated_items(&entries, request));
    manual::note_undone(&mut settlement, &after, &report.manual_changes);
    commands.extend(settlement);
    Ok((commands, report, after))
}

pub(super) fn in_words(error: ApiError) -> String {
    match error.remedy {
        Some(remedy) => format!("{}: {remedy}", error.detail),
        None => error.detail,
    }
}

/// Waits for a function of the request handlers.
pub(super) fn wait<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Handle::current().block_on(future)
}

pub(super) fn new_secret(key: &str, replaces: bool) -> KeyChange {
    KeyChange {
        key: key.to_owned(),
        old: replaces.then(|| "(secret)".to_owned()),
        new: Some("(new secret)".to_owned()),
    }
}

/// Names the logins that the commands close, for example by moving an account away from the delegate who has set its password.
fn closed_logins(before: &State, after: &State, commands: &[Command]) -> Vec<String> {
    let mut warnings = Vec::new();
    for command in commands {
        if let Command::Partners(PutAccount(put)) = command {
            let earlier = login_state::refusals(before, &put.name);
            warnings.extend(login_state::refusals(after, &put.name).into_iter().filter(|one| !earlier.contains(one)));
        }
    }
    warnings
}

/// The methods that return an `Option` have recorded an error if they return `None`.
impl<'a> Planner<'a> {
    pub(super) fn new(
        admin: &'a Admin,
        state: &State,
        author: &'a str,
        credential: &'a str,
        request: &'a ConfigurationRequest,
    ) -> Self {
        Self {
            admin,
            author,
            credential,
            request,
            keeps_partner_keys: request.keep_partner_keys,
            state: state.clone(),
            commands: Vec::new(),
            command_bytes: 0,
            describer: ChangeDescriber::default(),
            pending_users: configuration::PendingUsers::default(),
            changed: BTreeMap::new(),
            errors: Vec::new(),
            report: ConfigurationReport::default(),
        }
    }

    /// Plans the items that differ from the stored ones, and returns the routes among them.
    pub(super) fn items<'e>(&mut self, entries: &'e [Entry]) -> Result<Vec<&'e Entry>, ApiError> {
        let mut differing = Vec::<&Entry>::new();
        let mut new_items = 0;
        for entry in entries {
            let stored = self.fields(&entry.item);
            new_items += usize::from(stored.is_none());
            // An item that equals the stored one is not checked again, so that an expired key does not block unrelated changes.
            let has_secret = entry.secrets.iter().any(|name| self.request.values.contains_key(name));
            differing.extend((has_secret || stored.as_ref() != Some(&entry.fields)).then_some(entry));
        }
        Command::check_batch_size(new_items, 0)?;
        let mut groups = Vec::new();
        let mut planned_routes = Vec::new();
        for entry in differing {
            let planned = match entry.item.section {
                Section::Parameters => self.parameter(entry),
                Section::Services(kind) => self.service(entry, kind),
                Section::As2Partners => self.service(entry, Integration::AS2_PARTNER),
                Section::SignOn => self.service(entry, Integration::SIGN_ON),
                Section::Groups => self.group(entry).map(|shares| groups.push((entry, shares))),
                Section::Accounts => self.account(entry),
                Section::Logins => self.login(entry),
                Section::Expectations | Section::GroupExpectations => self.expectation(entry),
                Section::Routes | Section::Schedules | Section::SharedRoutes | Section::SharedSchedules => {
                    self.route(entry).map(|()| planned_routes.push(entry))
                }
            };
            if planned.is_none() {
                self.stand_in(&entry.item);
            }
            Command::check_batch_size(self.commands.len(), self.command_bytes)?;
            if self.errors.len() >= ERRORS_MAX {
                return Ok(planned_routes);
            }
        }
        for (entry, shares) in groups {
            self.shared_folders(entry, shares);
        }
        Ok(planned_routes)
    }

    pub(super) fn fields(&self, item: &Item) -> Option<Fields> {
        stored::fields(&self.state, &self.admin.parts().secrets, item)
    }

    pub(super) fn fail<T>(&mut self, entry: &Entry, path: &str, message: impl Into<String>) -> Option<T> {
        let is_new = path.is_empty() || !entry.unread.iter().any(|unread| unread.starts_with(path));
        if is_new && self.errors.len() < ERRORS_MAX {
            self.errors.push(entry.error(path, message.into()));
        }
        None
    }

    /// Records the error of a handler's check at the key that it names.
    pub(super) fn check<T>(&mut self, entry: &Entry, result: Result<T, impl Into<ApiError>>) -> Option<T> {
        let error: ApiError = match result {
            Ok(value) => return Some(value),
            Err(error) => error.into(),
        };
        let field = error
            .field
            .clone()
            .filter(|field| !["name", "kind"].contains(&field.as_str()) || entry.fields.contains_key(field));
        self.fail(entry, field.as_deref().unwrap_or_default().trim_start_matches("secrets."), in_words(error))
    }

    /// Applies a command to the copy, and adds it to the plan if it changes the item or has new secrets.
    pub(super) fn put(&mut self, item: &Item, command: Command, secrets: Vec<KeyChange>) -> Result<(), ApiError> {
        crate::resources::settings_check::check_planned(&self.state, &command, &mut self.pending_users)?;
        let before = self.state.clone();
        let fields = self.fields(item);
        self.state.apply(&command)?;
        if secrets.is_empty() && self.fields(item) == fields {
            self.state = before;
            return Ok(());
        }
        self.record(item, &before, command, secrets);
        Ok(())
    }

    /// Like [`Self::put`], for a command that changes no key of the item, such as an invitation.
    pub(super) fn put_action(&mut self, item: &Item, command: Command) -> Result<(), ApiError> {
        let before = self.state.clone();
        self.state.apply(&command)?;
        self.record(item, &before, command, Vec::new());
        Ok(())
    }

    fn record(&mut self, item: &Item, before: &State, command: Command, secrets: Vec<KeyChange>) {
        let description = self.describer.describe(before, &self.state, &command);
        self.report.descriptions.entry(item.to_string()).or_default().push(description.into());
        self.changed.entry(item.clone()).or_default().extend(secrets);
        self.command_bytes += command.encoded_bytes();
        self.commands.push(command);
    }

    pub(super) fn put_entry(&mut self, entry: &Entry, command: Command, secrets: Vec<KeyChange>) -> Option<()> {
        let result = self.put(&entry.item, command, secrets);
        self.check(entry, result)
    }
}
