//! The deadlines of a route's partners, shown under *When*. An expectation belongs to a partner or a group, not to a route.

use askama::Template;
use flotilla_api::ExpectationView;
use flotilla_model::{AccountName, ExpectationOwner, GroupName};

use super::editing::Editing;
use crate::listing::{Found, Part};
use crate::resources::expectations;

const SHOWN_MAX: usize = 3;

#[derive(Template)]
#[template(path = "route_deadlines.html")]
pub(super) struct RouteDeadlines {
    found: Found<ExpectationView>,
    /// The page that adds an expectation, if the visitor may add one.
    add_link: Option<String>,
}

impl RouteDeadlines {
    /// `None` for a route without files, and for a visitor who may not see expectations.
    pub(super) fn of(Editing { visitor, draft, .. }: &Editing) -> Option<Self> {
        let guard = visitor.read().ok().filter(|_| draft.has_names())?;
        let groups = draft.groups.iter().filter_map(|name| GroupName::parse(name).ok());
        let accounts = draft.accounts.iter().map(String::as_str).chain(draft.owner());
        let accounts = accounts.filter_map(|name| AccountName::parse(name).ok());
        let owners: Vec<_> =
            groups.map(ExpectationOwner::Group).chain(accounts.map(ExpectationOwner::Account)).collect();
        // Valid names need no escaping.
        let add_link = match owners.as_slice() {
            [ExpectationOwner::Account(name)] => format!("/console/expectations/edit?account={name}"),
            [ExpectationOwner::Group(name)] => format!("/console/expectations/edit?group={name}"),
            _ => "/console/expectations/new".to_owned(),
        };
        Some(Self {
            found: expectations::applying_to(&visitor.admin, &guard, &owners, &Part::first(SHOWN_MAX)),
            add_link: visitor.administer().is_ok().then_some(add_link),
        })
    }
}
