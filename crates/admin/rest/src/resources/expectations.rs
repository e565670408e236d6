//! `expectations`: the files that must arrive or leave by a deadline. Their states are in `deadlines`.

use std::collections::BTreeMap;

use actix_web::web;
use flotilla_api::{Done, ExpectationOwnerQuery, ExpectationSettings, ExpectationView, ExpectationsQuery, KeyedPage};
use flotilla_model::{
    Command, Expectation, ExpectationKey, ExpectationOwner, NameError, PutExpectation, RemoveExpectation, State,
    expectations,
};
pub use flotilla_routes::listed_weekdays;
use flotilla_routes::{expectation_of, expectation_problem, expectation_settings, expectation_summary};

use super::key_cursor::KeyCursor;
use super::{changed, done, typed_name};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::listing::{Found, Part, SortKey, select};
use crate::problems::Code;
use crate::server::{Administer, Body, IfMatch, Precondition, Read, Tagged, Versioned, now_ms};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Routes);
    routes
        .get("/expectations", list)
        .named("listExpectations", "The expected files of accounts and groups")
        .refuses(&[Code::NotFound]);
    routes.get("/expectations/{name}", show).named("getExpectation", "One expectation of an account or a group");
    routes
        .put("/expectations/{name}", put)
        .named("putExpectation", "Creates or replaces an expectation")
        .explained("Files that were counted for the next deadline keep counting if they match the new settings.")
        .refuses(&[Code::WrongState]);
    routes.delete("/expectations/{name}", remove).named("deleteExpectation", "Removes an expectation");
}

fn owner_of(account: Option<&str>, group: Option<&str>) -> Result<Option<ExpectationOwner>, ApiError> {
    let invalid = |field: &'static str| move |error: NameError| ApiError::invalid(field, error.to_string());
    match (account, group) {
        (None, None) => Ok(None),
        (Some(account), None) => Ok(Some(ExpectationOwner::Account(account.parse().map_err(invalid("account"))?))),
        (None, Some(group)) => Ok(Some(ExpectationOwner::Group(group.parse().map_err(invalid("group"))?))),
        (Some(_), Some(_)) => Err(ApiError::invalid("group", "name either an account or a group, not both")),
    }
}

fn key_of(name: &str, owner: &ExpectationOwnerQuery) -> Result<ExpectationKey, ApiError> {
    let owner = owner_of(owner.account.as_deref(), owner.group.as_deref())?;
    let owner =
        owner.ok_or_else(|| ApiError::invalid("account", "name the account or the group of the expectation"))?;
    Ok(ExpectationKey { owner, name: typed_name(name)? })
}

pub async fn list(
    admin: web::Data<Admin>,
    _: Read,
    query: web::Query<ExpectationsQuery>,
) -> Result<web::Json<KeyedPage<ExpectationView>>, ApiError> {
    let state = admin.view().state;
    let cursor = KeyCursor::<ExpectationKey>::new(&state, query.cursor, query.after.as_deref(), query.limit)?;
    let owner = owner_of(query.account.as_deref(), query.group.as_deref())?;
    match &owner {
        Some(ExpectationOwner::Account(name)) if !state.partners.accounts().contains(name) => {
            return Err(ApiError::not_found(format!("there is no account {name}")));
        }
        Some(ExpectationOwner::Group(name)) if !state.partners.groups().contains(name) => {
            return Err(ApiError::not_found(format!("there is no group {name}")));
        }
        _ => {}
    }
    let rows: Box<dyn Iterator<Item = (&ExpectationKey, &Expectation)>> = match owner {
        Some(owner) => Box::new(state.expectations.expectations_of(owner)),
        None => Box::new(state.expectations.iter()),
    };
    Ok(web::Json(cursor.page(rows, |(key, _)| ExpectationKey::clone(key), |(key, row)| describe(&state, key, row))))
}

/// Returns a range of the expectations, and their number. `text` is a part of the name or of the owner's name.
pub fn search(
    admin: &Admin,
    _: &Read,
    owner: &ExpectationOwnerQuery,
    text: &str,
    part: &Part,
) -> Result<Found<ExpectationView>, ApiError> {
    let state = admin.view().state;
    let text = text.trim().to_lowercase();
    let owner = owner_of(owner.account.as_deref(), owner.group.as_deref())?;
    let has_text = |name: &str| text.is_empty() || name.to_lowercase().contains(&text);
    let rows = state.expectations.iter().filter(|(key, _)| {
        owner.as_ref().is_none_or(|owner| *owner == key.owner)
            && (has_text(owner_name(key)) || has_text(key.name.as_str()))
    });
    let found = select(rows, part, |(key, _), column| {
        SortKey::Text(if column == "name" { key.name.as_str() } else { owner_name(key) })
    });
    Ok(found.map(|(key, row)| describe(&state, key, row)))
}

/// The expectations of these owners. Those of an account include those of its groups.
pub fn applying_to(admin: &Admin, _: &Read, owners: &[ExpectationOwner], part: &Part) -> Found<ExpectationView> {
    let state = admin.view().state;
    let mut rows = BTreeMap::new();
    for owner in owners {
        match owner {
            ExpectationOwner::Account(account) => rows.extend(expectations::expectations_for(&state, account)),
            ExpectationOwner::Group(_) => rows.extend(state.expectations.expectations_of(owner.clone())),
        }
    }
    let found = select(rows.into_iter(), part, |(key, _), _| SortKey::Text(key.name.as_str()));
    found.map(|(key, row)| describe(&state, key, row))
}

fn owner_name(key: &ExpectationKey) -> &str {
    match &key.owner {
        ExpectationOwner::Account(account) => account.as_str(),
        ExpectationOwner::Group(group) => group.as_str(),
    }
}

fn stored<'a>(state: &'a State, name: &str, owner: &ExpectationOwnerQuery) -> Option<&'a Expectation> {
    state.expectations.get(&key_of(name, owner).ok()?)
}

/// Repeats the checks of `PUT`, which stops at the first error.
pub fn all_errors(
    state: &State,
    name: &str,
    owner: &ExpectationOwnerQuery,
    settings: &ExpectationSettings,
) -> Vec<ApiError> {
    let mut errors = flotilla_routes::expectation_errors(state, settings, stored(state, name, owner), now_ms());
    let of_addresses = super::steps::check_addresses(&settings.to).err().filter(|error| !errors.contains(error));
    errors.extend(of_addresses);
    errors.into_iter().map(ApiError::from).collect()
}

/// The meaning of settings that are not saved yet.
pub struct ExpectationPreview {
    pub row: Expectation,
    pub summary: String,
    /// The next three deadlines, in the expectation's time zone.
    pub deadlines: Vec<jiff::ZonedDateTime>,
}

pub fn preview(
    state: &State,
    name: &str,
    owner: &ExpectationOwnerQuery,
    settings: &ExpectationSettings,
) -> Result<ExpectationPreview, ApiError> {
    let row = checked(state, &key_of(name, owner)?, settings)?;
    let deadlines = flotilla_routes::next_deadlines(state, &row.rule, now_ms(), 3)?;
    Ok(ExpectationPreview { summary: expectation_summary(&row), row, deadlines })
}

pub async fn show(
    admin: web::Data<Admin>,
    _: Read,
    name: web::Path<String>,
    owner: web::Query<ExpectationOwnerQuery>,
) -> Result<Tagged<ExpectationView>, ApiError> {
    let key = key_of(&name, &owner)?;
    let state = admin.view().state;
    let row =
        state.expectations.get(&key).ok_or_else(|| ApiError::not_found(format!("there is no expectation {key}")))?;
    Ok(Tagged { version: row.version, document: describe(&state, &key, row) })
}

pub async fn put(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    name: web::Path<String>,
    owner: web::Query<ExpectationOwnerQuery>,
    Precondition(expected_version): Precondition,
    Body(settings): Body<ExpectationSettings>,
) -> Result<Versioned<Done>, ApiError> {
    let key = key_of(&name, &owner)?;
    let expectation = Box::new(checked(&admin.fresh_view().await?.state, &key, &settings)?);
    let command = Command::Expectations(PutExpectation { key, expectation, expected_version, now_ms: now_ms() });
    Ok(changed(&admin.change(&caller, command).await?))
}

/// Checks the settings, and builds the row.
pub(super) fn checked(
    state: &State,
    key: &ExpectationKey,
    settings: &ExpectationSettings,
) -> Result<Expectation, ApiError> {
    super::steps::check_addresses(&settings.to)?;
    flotilla_routes::check_release_of_recipients(&settings.to, state.formats())?;
    Ok(expectation_of(state, settings, state.expectations.get(key), now_ms())?)
}

pub async fn remove(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    name: web::Path<String>,
    owner: web::Query<ExpectationOwnerQuery>,
    IfMatch(expected_version): IfMatch,
) -> Result<web::Json<Done>, ApiError> {
    let command = Command::Expectations(RemoveExpectation { key: key_of(&name, &owner)?, expected_version });
    Ok(done(&admin.change(&caller, command).await?))
}

fn describe(state: &State, key: &ExpectationKey, row: &Expectation) -> ExpectationView {
    let (account, group) = match &key.owner {
        ExpectationOwner::Account(account) => (Some(account.to_string()), None),
        ExpectationOwner::Group(group) => (None, Some(group.to_string())),
    };
    ExpectationView {
        name: key.name.to_string(),
        account,
        group,
        settings: expectation_settings(row),
        summary: expectation_summary(row),
        problem: expectation_problem(state, row),
        version: row.version,
    }
}
