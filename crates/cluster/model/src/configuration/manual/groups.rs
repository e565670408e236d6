//! An account's access also depends on its groups, so a file can undo a lock-out without touching the field that was changed by hand.

use std::collections::BTreeSet;

use serde_json::Value;

use super::ManualChange;
use super::fields::{Fields, GROUP_ORDER, fields_of_item};
use super::item::ConfigurationItem;
use super::review::{ManualReview, OverwrittenChange, author_of};
use crate::configuration::access::Rule;
use crate::names::{AccountName, GroupName};
use crate::routes;
use crate::state::State;

/// Whether an account has more access with the fields `new` than with `old`. Both are the fields in force.
pub(super) fn widens_access(item: &ConfigurationItem, old: &Fields, new: &Fields) -> bool {
    let opens = |field: &String| {
        let rule = Rule::of_single(item, field).filter(|rule| !matches!(rule, Rule::Secret | Rule::Trusted));
        rule.is_some_and(|rule| rule.opens(old.value(field), new.value(field)))
    };
    old.values.keys().chain(new.values.keys()).any(opens)
}

/// The account's fields, and those that it inherits from its groups.
pub(super) fn fields_in_force(state: &State, account: &AccountName) -> Fields {
    let mut fields = fields_of_item(state, &ConfigurationItem::Account(account.clone()));
    for group in state.settings_of(account).groups() {
        let Fields { values, sets } = fields_of_item(state, &ConfigurationItem::Group(group.clone()));
        for (field, value) in values {
            fields.values.entry(field).or_insert(value);
        }
        for (field, entries) in sets {
            fields.sets.entry(field).or_default().extend(entries);
        }
    }
    let routes = routes::shared_routes_of(state, account).map(|(kind, _)| kind.to_string());
    fields.sets.insert("shared_routes".to_owned(), routes.collect());
    fields
}

/// The changes by hand in an account's groups that it may no longer inherit if its own fields turn from `old` into `new`.
pub(super) fn inherited_changes<'a>(
    state: &'a State,
    item: &ConfigurationItem,
    old: &Fields,
    new: &Fields,
) -> Vec<(&'a GroupName, &'a ManualChange)> {
    let ConfigurationItem::Account(account) = item else { return Vec::new() };
    let has_other_groups =
        old.sets.get("groups") != new.sets.get("groups") || old.value(GROUP_ORDER) != new.value(GROUP_ORDER);
    let mut found = Vec::new();
    for group in state.settings_of(account).groups().iter().filter(|_| new.exists()) {
        for change in state.configuration.changes_by_hand(&ConfigurationItem::Group(group.clone())) {
            let is_inherited = !change.is_of_set() && old.value(&change.field).is_null();
            if is_inherited && (has_other_groups || !new.value(&change.field).is_null()) {
                found.push((group, change));
            }
        }
    }
    found
}

/// The first value of a field among an account's groups, with its group.
fn inherited_value<'a>(
    state: &'a State,
    account: &AccountName,
    field: &str,
    except: Option<&GroupName>,
) -> Option<(&'a GroupName, Value)> {
    let mut groups = state.settings_of(account).groups().iter().filter(|group| Some(*group) != except);
    groups.find_map(|group| {
        let value = fields_of_item(state, &ConfigurationItem::Group(group.clone())).values.remove(field)?;
        Some((group, value))
    })
}

/// The value that applied to the account before a change of its own field, or of that of `group`.
pub(super) fn former_in_force(
    state: &State,
    account: &AccountName,
    group: Option<&GroupName>,
    change: &ManualChange,
    rule: Rule,
) -> Value {
    if change.former.is_null() && rule.is_closed_if_unset() {
        inherited_value(state, account, &change.field, group).map(|(_, value)| value).unwrap_or_default()
    } else {
        change.former.clone()
    }
}

/// A change by hand through which an account may have inherited the value of `field` from `group`.
pub(super) struct MemberChange<'a> {
    account: &'a AccountName,
    pub(super) group: &'a GroupName,
    field: &'a str,
    /// A change of the group's field, or of the account's groups.
    pub(super) change: &'a ManualChange,
}

/// The changes by hand that may no longer reach a group's members if its fields turn from `old` into `new`.
pub(super) fn member_changes<'a>(
    state: &'a State,
    item: &'a ConfigurationItem,
    old: &'a Fields,
    new: &'a Fields,
) -> Vec<MemberChange<'a>> {
    let ConfigurationItem::Group(changed) = item else { return Vec::new() };
    let mut fields: BTreeSet<&str> = old.values.keys().chain(new.values.keys()).map(String::as_str).collect();
    fields.retain(|field| new.exists() && old.value(field) != new.value(field) && Rule::of(item, field).is_some());
    let mut found = Vec::new();
    for field in fields {
        for account in state.partners.accounts_in(changed) {
            let groups = state.settings_of(account).groups();
            let of_account = state.configuration.changes_by_hand(&ConfigurationItem::Account(account.clone()));
            for group in groups.iter().filter(|_| groups.len() > 1) {
                let of_group = state.configuration.changes_by_hand(&ConfigurationItem::Group(group.clone()));
                let joins = of_account.iter().filter(|change| {
                    group != changed
                        && change.field == "groups"
                        && change.joined.iter().any(|name| name == group.as_str())
                });
                let changes = of_group.iter().filter(|change| change.field == field).chain(joins);
                found.extend(changes.map(|change| MemberChange { account, group, field, change }));
            }
        }
    }
    found
}

impl ManualReview<'_> {
    /// A lock-out that a member escapes because the plan lets the value of another of its groups win.
    pub(super) fn member_lock_out_left(
        &self,
        item: &ConfigurationItem,
        old: &Fields,
        new: &Fields,
    ) -> Option<OverwrittenChange> {
        let ConfigurationItem::Group(changed) = item else { return None };
        member_changes(self.before, item, old, new).into_iter().rev().find_map(|found| {
            let MemberChange { account, group, field, change } = found;
            let rule = Rule::of_single(item, field)?;
            let (source, current) = inherited_value(self.before, account, field, None)?;
            let (winner, wanted) = inherited_value(self.after, account, field, None)?;
            let former = if change.is_of_set() {
                inherited_value(self.before, account, field, Some(group)).map(|(_, value)| value).unwrap_or_default()
            } else {
                former_in_force(self.before, account, Some(group), change, rule)
            };
            // The group's own fields already show most reversals of its own changes.
            let is_reported =
                group == changed && rule.is_undone(&change.former, &current, new.value(field), self.now_ms);
            let is_cause = source == group && (group == changed || winner == changed) && !is_reported;
            let inherits =
                || fields_of_item(self.after, &ConfigurationItem::Account(account.clone())).value(field).is_null();
            (is_cause && rule.is_undone(&former, &current, &wanted, self.now_ms) && inherits()).then(|| {
                let words =
                    format!("its member {account} would escape the group {group}, where {}", rule.in_words(field));
                OverwrittenChange { change: words, author: author_of(change), is_emergency: true }
            })
        })
    }
}
