//! The draft of a partner. The form carries only texts; each request puts those that the user has changed on top of the saved set-up.
//! Whatever the form cannot express therefore stays as it is.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use actix_web::web;
use flotilla_api::{PartnerSetUp, SetUpQuery};
use flotilla_model::{AccountName, AccountSettings, ChangeKind, GroupName, State};
use serde_json::{Map, Value, json};

use super::{folders, general, keys, logins, mails};
use crate::Visitor;
use crate::error::ApiError;
use crate::pages::routes::Choices;
use crate::resources::configuration::set_up;

/// The rows of one kind that a form can have.
const ROWS_MAX: usize = 200;
/// The fields that say how to treat a form, and are no part of the draft.
pub(super) const CONTROLS: [&str; 7] = ["csrf", "do", "base", "shown", "like", "browser_zone", "request_reason"];

/// The keys of a table in the configuration file.
pub(super) type Keys = Map<String, Value>;

/// Texts by the name of their field. None is empty. Some are secrets, so this does not implement `Debug`.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct FormTexts(pub(super) BTreeMap<String, String>);

impl FormTexts {
    pub(super) fn get(&self, field: &str) -> &str {
        self.0.get(field).map_or("", String::as_str)
    }

    pub(super) fn has(&self, field: &str) -> bool {
        self.0.contains_key(field)
    }

    pub(super) fn set(&mut self, field: &str, text: &str) {
        // Spaces can be part of a password.
        let text = if field.ends_with("password") { text } else { text.trim() };
        if text.is_empty() {
            self.0.remove(field);
        } else {
            self.0.insert(field.to_owned(), text.replace("\r\n", "\n"));
        }
    }

    /// The names of the rows of a kind, such as `folder.0`. The fields of a row begin with its name and a dot.
    pub(super) fn rows(&self, kind: &str) -> Vec<String> {
        (0..ROWS_MAX).map(|number| format!("{kind}.{number}")).filter(|row| self.has(&format!("{row}.row"))).collect()
    }

    pub(super) fn of_row(&self, row: &str, field: &str) -> &str {
        self.get(&format!("{row}.{field}"))
    }

    /// Adds a row behind the others, and returns its name.
    pub(super) fn add_row(&mut self, kind: &str, fields: &[(&str, &str)]) -> String {
        let last = (0..ROWS_MAX).rfind(|number| self.has(&format!("{kind}.{number}.row")));
        let row = format!("{kind}.{}", last.map_or(0, |last| last + 1));
        for (field, text) in fields.iter().chain(&[("row", "on")]) {
            self.set(&format!("{row}.{field}"), text);
        }
        row
    }

    pub(super) fn drop_row(&mut self, row: &str) {
        let prefix = format!("{row}.");
        self.0.retain(|field, _| !field.starts_with(&prefix));
    }
}

pub(super) fn text_of<'a>(keys: &'a Keys, key: &str) -> &'a str {
    keys.get(key).and_then(Value::as_str).unwrap_or_default()
}

pub(super) fn list_of<'a>(keys: &'a Keys, key: &str) -> &'a [Value] {
    keys.get(key).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

pub(super) fn texts_of<'a>(keys: &'a Keys, key: &str) -> Vec<&'a str> {
    list_of(keys, key).iter().filter_map(Value::as_str).collect()
}

/// Sets a key. An empty value removes it, as in the stored form.
pub(super) fn put(keys: &mut Keys, key: &str, value: Value) {
    if [Value::Null, json!(false), json!(""), json!([])].contains(&value) {
        keys.remove(key);
    } else {
        keys.insert(key.to_owned(), value);
    }
}

/// `stem`, or `stem-2` if that name is taken. Characters that a name cannot have become hyphens.
pub(super) fn free_name(stem: &str, is_taken: impl Fn(&str) -> bool) -> String {
    let stem: String = stem.chars().take(50).map(|one| if one.is_ascii_alphanumeric() { one } else { '-' }).collect();
    let stem = Some(stem.trim_matches('-')).filter(|stem| !stem.is_empty()).unwrap_or("files");
    let mut names = (1..ROWS_MAX).map(|number| if number == 1 { stem.to_owned() } else { format!("{stem}-{number}") });
    names.find(|name| !is_taken(name)).unwrap_or_default()
}

pub(super) struct PartnerDraft {
    pub(super) visitor: Visitor,
    pub(super) state: Arc<State>,
    pub(super) choices: Choices,
    /// `None` for a new partner.
    pub(super) saved: Option<AccountName>,
    /// The partner that a new one is copied from.
    pub(super) like: String,
    pub(super) may_edit: bool,
    /// The groups of a delegate, who edits only settings and logins.
    pub(super) own_groups: Option<BTreeSet<GroupName>>,
    /// The saved set-up, a copy, or nothing.
    pub(super) base: PartnerSetUp,
    /// The texts that stand for `base`.
    pub(super) shown: FormTexts,
    /// The texts of a fresh form. For a new partner, they include suggestions.
    pub(super) initial: FormTexts,
    pub(super) typed: FormTexts,
    pub(super) browser_zone: String,
    /// `base` with the user's changes.
    pub(super) wanted: PartnerSetUp,
    /// Each has the name of a form field, if one is to blame.
    pub(super) errors: Vec<ApiError>,
    /// Paths in `wanted`, each with the field that it comes from.
    pub(super) origins: Vec<(String, String)>,
    /// Remarks for the review.
    pub(super) remarks: Vec<String>,
}

impl PartnerDraft {
    pub(super) async fn open(visitor: Visitor, saved: Option<String>, like: String) -> Result<Self, ApiError> {
        let source = saved.clone().or_else(|| crate::form::filled(&like));
        let query = web::Query(SetUpQuery { copy: saved.is_none() });
        let base = match source {
            Some(name) => {
                set_up::show(visitor.admin.clone(), visitor.read_of()?, name.into(), query).await?.into_inner()
            }
            None => PartnerSetUp::default(),
        };
        let saved = saved.and_then(|name| AccountName::parse(&name).ok());
        let permitted = visitor.administer_of().and_then(|guard| set_up::permitted_groups(&guard, saved.as_ref()));
        let (may_edit, own_groups) = match permitted {
            Ok(groups) => (true, groups),
            Err(error) if saved.is_none() => return Err(error),
            Err(_) => (false, None),
        };
        let state = visitor.admin.view().state;
        let choices = Choices::of(&visitor);
        let wanted = base.clone();
        let (shown, initial, typed, browser_zone, errors, origins, remarks) = Default::default();
        let mut draft = Self {
            visitor,
            state,
            choices,
            saved,
            like,
            may_edit,
            own_groups,
            base,
            shown,
            initial,
            typed,
            browser_zone,
            wanted,
            errors,
            origins,
            remarks,
        };
        let mut texts = FormTexts::default();
        for show in [general::show, folders::show, keys::show, mails::show] {
            show(&draft, &mut texts);
        }
        draft.shown = texts.clone();
        if draft.saved.is_none() {
            for suggest in [general::suggest, logins::suggest, folders::suggest] {
                suggest(&draft, &mut texts);
            }
        }
        texts.set("invite", if draft.can_invite() { "on" } else { "" });
        draft.initial = texts.clone();
        draft.typed = texts;
        Ok(draft)
    }

    /// Works out `wanted`. Call this once.
    pub(super) fn read(&mut self) {
        if !self.may_edit {
            return;
        }
        general::read(self);
        logins::read(self);
        folders::read(self);
        if self.may_route() {
            keys::read(self);
            mails::read(self);
        }
    }

    /// Changes if somebody else changes the partner, or the original of a copy.
    pub(super) fn base_digest(&self) -> String {
        hex::encode(
            &ring::digest::digest(&ring::digest::SHA256, json!(self.base).to_string().as_bytes()).as_ref()[..12],
        )
    }

    /// The texts that the page has shown, by which a later request tells the user's edits from those of others.
    pub(super) fn shown_as_json(&self) -> String {
        let is_editable = |field: &&String| self.may_route() || !field.starts_with("told.");
        json!(self.shown.0.iter().filter(|(field, _)| is_editable(field)).collect::<BTreeMap<_, _>>()).to_string()
    }

    /// Whether saving certainly files a request. With fewer kinds under four eyes, that depends on the change.
    pub(super) fn needs_approval(&self) -> bool {
        let kinds = [ChangeKind::Accounts, ChangeKind::Routes, ChangeKind::Integrations];
        self.state.approvals.policy().is_some_and(|policy| {
            (self.saved.is_none() && policy.holds(ChangeKind::Accounts))
                || kinds.into_iter().all(|kind| policy.holds(kind))
        })
    }

    pub(super) fn name(&self) -> &str {
        self.saved.as_ref().map_or(self.typed.get("name"), AccountName::as_str)
    }

    /// The address to which the form is sent.
    pub(super) fn action(&self) -> String {
        self.saved
            .as_ref()
            .map_or_else(|| "/console/new-partner".to_owned(), |name| format!("/console/accounts/{name}/set-up"))
    }

    /// Whether the visitor may change routes, deadlines, sites and keys.
    pub(super) fn may_route(&self) -> bool {
        self.may_edit && self.own_groups.is_none()
    }

    /// The page that switches a feature on, and then returns to this partner.
    pub(super) fn offer_address(&self, feature: &str) -> String {
        let page = self.saved.as_ref().map_or_else(|| "new-partner".to_owned(), |name| format!("accounts/{name}"));
        format!("/console/switch-on?feature={feature}&next=/console/{page}")
    }

    pub(super) fn can_invite(&self) -> bool {
        flotilla_model::grants::check_available(&self.state).is_ok()
    }

    /// The text of a field that the user has changed.
    pub(super) fn changed(&self, field: &str) -> Option<String> {
        Some(self.typed.get(field)).filter(|text| *text != self.shown.get(field)).map(str::to_owned)
    }

    pub(super) fn fail(&mut self, field: &str, detail: impl Into<String>) {
        self.errors.push(ApiError::invalid(field, detail));
    }

    pub(super) fn note_origin(&mut self, path: impl Into<String>, field: impl Into<String>) {
        self.origins.push((path.into(), field.into()));
    }

    /// Moves the errors of the REST API to the fields that caused them.
    pub(super) fn add_errors(&mut self, errors: Vec<ApiError>) {
        for mut error in errors {
            let path = error.field.clone().unwrap_or_default();
            let is_within = |start: &str| {
                path.strip_prefix(start).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
            };
            let origin = self.origins.iter().filter(|(start, _)| is_within(start)).max_by_key(|(start, _)| start.len());
            error.field = Some(origin.map_or(path.as_str(), |(_, field)| field).to_owned());
            self.errors.push(error);
        }
    }

    /// The groups of the draft in their order. A delegate learns nothing of other groups by naming them.
    pub(super) fn groups(&self) -> Vec<(GroupName, AccountSettings<'_>)> {
        let had = texts_of(&self.base.account, "groups");
        let is_visible = |name: &GroupName| {
            had.contains(&name.as_str()) || self.own_groups.as_ref().is_none_or(|own| own.contains(name))
        };
        let names = texts_of(&self.wanted.account, "groups").into_iter().filter_map(|name| GroupName::parse(name).ok());
        let with_settings = |name: GroupName| {
            let row = self.state.partners.groups().get(&name)?;
            Some((name, self.state.settings_of_group(row)))
        };
        names.filter(is_visible).filter_map(with_settings).collect()
    }
}
