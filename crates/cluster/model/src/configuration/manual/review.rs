//! Finds the changes by hand that a plan would overwrite.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::fields::{ENTRIES, EXISTS, Fields, GROUP_ORDER, SSH_KEYS, fields_of_item, key_of};
use super::groups::{fields_in_force, former_in_force, inherited_changes, member_changes, widens_access};
use super::holds::paused_lane_left;
use super::item::ConfigurationItem;
use super::logged::logged_removals;
use super::rights::{changes_of_rights, holds_rights, returned_right};
use super::rules::field_in_words;
use super::{ManualChange, is_partner};
use crate::Feature;
use crate::configuration::Configuration;
use crate::configuration::access::{Rule, SetRule};
use crate::state::State;
use crate::table::row_digest;

/// A change by hand that a plan would overwrite.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OverwrittenChange {
    /// Such as `it was disabled`.
    pub change: String,
    /// The author and the time. `None` if it is older than the record.
    pub author: Option<(String, u64)>,
    /// Whether it locked somebody out, paused something or withdrew a key.
    pub is_emergency: bool,
}

/// The effect of a plan on one change by hand.
struct Overwrite<'a> {
    change: &'a ManualChange,
    /// The entries that were removed by hand and come back.
    returning: Vec<&'a String>,
    /// The entries that were added by hand and go.
    dropped: Vec<&'a String>,
}

fn overwrite_of<'a>(change: &'a ManualChange, old: &Fields, new: &Fields) -> Option<Overwrite<'a>> {
    let field = change.field.as_str();
    let moving = |entries: &'a [String], from: &Fields, to: &Fields| -> Vec<&'a String> {
        entries.iter().filter(|entry| !from.has_entry(field, entry) && to.has_entry(field, entry)).collect()
    };
    let returning = moving(&change.left, old, new);
    let dropped = moving(&change.joined, new, old);
    let is_overwritten = match field {
        _ if change.is_of_set() => !returning.is_empty() || !dropped.is_empty(),
        _ if change.is_creation() => old.exists() && old != new,
        EXISTS => !old.exists() && new.exists(),
        // The settings of a key go with it.
        _ => old.value(field) != new.value(field) && key_of(field).is_none_or(|key| new.has_entry(SSH_KEYS, key)),
    };
    is_overwritten.then_some(Overwrite { change, returning, dropped })
}

pub(super) fn author_of(change: &ManualChange) -> Option<(String, u64)> {
    Some((change.by.clone(), change.at_ms))
}

impl Configuration {
    pub(super) fn changes_by_hand(&self, item: &ConfigurationItem) -> &[ManualChange] {
        self.manual_changes.get(item).map(|row| row.changes.as_slice()).unwrap_or_default()
    }
}

/// Identifies the changes by hand that are lost if the item becomes what it is in `after`.
pub(super) fn overwritten_digests(state: &State, after: &State, item: &ConfigurationItem) -> Vec<u64> {
    let old = &fields_of_item(state, item);
    let new = &fields_of_item(after, item);
    let lost = state.configuration.changes_by_hand(item).iter().filter_map(|change| overwrite_of(change, old, new));
    // A partner must not be able to void its own lock-out by changing its password, or by adding a key again.
    let lost = lost.filter(|one| !is_partner(&one.change.by) || !one.returning.is_empty());
    let lost = lost.map(|one| row_digest(&one.change.field, &(&one.change.by, one.change.at_ms, one.returning)));
    let inherited = inherited_changes(state, item, old, new).into_iter();
    let lost = lost.chain(inherited.map(|(group, change)| row_digest(group, &(&change.field, change.at_ms))));
    let mut of_members = BTreeSet::new();
    if state.formats().has(Feature::StaffPermits) {
        let changes = member_changes(state, item, old, new);
        of_members.extend(changes.iter().map(|one| row_digest(one.group, &(&one.change.field, one.change.at_ms))));
        let of_rights = changes_of_rights(state, after, item);
        of_members.extend(of_rights.map(|(source, change)| row_digest(&source, &(&change.field, change.at_ms))));
    }
    // A digest for each member would not fit in one part of a batch.
    let lost = lost.chain((!of_members.is_empty()).then(|| row_digest(&(), &of_members)));
    lost.chain(paused_lane_left(state, item, old, new).map(|lane| row_digest(&(), &lane))).collect()
}

/// Compares the state before a plan with the state after it.
pub struct ManualReview<'a> {
    pub(super) before: &'a State,
    pub(super) after: &'a State,
    pub(super) now_ms: u64,
    default_of: fn(&str) -> Option<&'static str>,
    logged: BTreeMap<ConfigurationItem, Vec<ManualChange>>,
}

impl<'a> ManualReview<'a> {
    pub fn new(before: &'a State, after: &'a State, now_ms: u64) -> Self {
        Self { before, after, now_ms, default_of: |_| None, logged: logged_removals(before) }
    }

    /// `default_of` returns the value of a parameter that is not set.
    pub fn with_defaults(self, default_of: fn(&str) -> Option<&'static str>) -> Self {
        Self { default_of, ..self }
    }

    /// The changes by hand of one item that the plan overwrites, emergencies first.
    pub fn of(&self, item: &ConfigurationItem) -> Vec<OverwrittenChange> {
        let old = fields_of_item(self.before, item);
        let new = fields_of_item(self.after, item);
        let changes =
            self.logged.get(item).into_iter().flatten().chain(self.before.configuration.changes_by_hand(item));
        let mut lost: Vec<_> = changes.filter_map(|change| overwrite_of(change, &old, &new)).collect();
        let creation = lost.iter().find(|one| one.change.is_creation()).and_then(|one| author_of(one.change));
        // The fields of a removed item went with it, and need no words of their own.
        if lost.iter().any(|one| one.change.field == EXISTS && !one.change.is_creation()) {
            lost.retain(|one| one.change.field == EXISTS);
        }
        let mut found = self.lock_outs_without_record(item, &old, &new, &lost, creation);
        found.extend(self.pauses_left(item, &old, &new));
        found.extend(self.group_lock_out_left(item, &old, &new));
        found.extend(self.member_lock_out_left(item, &old, &new));
        found.extend(self.hold_removed(item, &old, &new));
        let mut named = Vec::new();
        if let Some(right) = returned_right(self.before, self.after, item) {
            named.extend(right.change.field.split('.').next().filter(|_| right.source == *item));
            found.push(right.describe(item));
        }
        // Newest first, so that each field is named with its latest author.
        let mut judged: Vec<_> = lost.iter().rev().map(|one| (one, self.emergency(item, one, &old, &new))).collect();
        judged.sort_by_key(|(one, emergency)| (emergency.is_none(), one.change.is_creation()));
        for (one, emergency) in judged {
            let field = one.change.field.as_str();
            let is_emergency = emergency.is_some();
            let is_part =
                field == GROUP_ORDER || field.ends_with(ENTRIES) || (!is_emergency && key_of(field).is_none());
            let name = field.split('.').next().filter(|_| is_part).unwrap_or(field);
            let is_named = named.contains(&name) && field != SSH_KEYS;
            if !is_named && (found.is_empty() || !one.change.is_creation()) {
                let change = emergency.unwrap_or_else(|| ordinary_words(one, name));
                found.push(OverwrittenChange { change, author: author_of(one.change), is_emergency });
                named.extend([name, field.split('.').next().unwrap_or(field)]);
            }
        }
        found
    }

    /// Describes the change if it was an emergency, and the plan undoes it.
    fn emergency(&self, item: &ConfigurationItem, lost: &Overwrite<'_>, old: &Fields, new: &Fields) -> Option<String> {
        let Overwrite { change, returning, dropped } = lost;
        let field = change.field.as_str();
        if (old.exists() && !new.exists()) || holds_rights(field) {
            return None;
        }
        if field == EXISTS {
            let words =
                if change.former == true { "it was removed" } else { "before a file removed it, it was locked" };
            return (!change.is_creation()).then(|| words.to_owned());
        }
        let in_force = match item {
            ConfigurationItem::Account(name) => {
                Some((fields_in_force(self.before, name), fields_in_force(self.after, name)))
            }
            _ => None,
        };
        let (old, new) = in_force.as_ref().map_or((old, new), |(old, new)| (old, new));
        if field == GROUP_ORDER {
            let is_undone = *new.value(field) == change.former && widens_access(item, old, new);
            return is_undone.then(|| SetRule::in_words(item, "groups", &[]));
        }
        if !change.is_of_set() {
            let rule = Rule::of(item, field)?;
            return self.undoes_value(item, change, rule, old, new).then(|| rule.in_words(field));
        }
        let is_undone = match SetRule::of(item, field) {
            SetRule::Withdrawn => !returning.is_empty(),
            SetRule::Pinned => !returning.is_empty() || !new.sets.contains_key(field),
            SetRule::Replaced => !returning.is_empty() || (!dropped.is_empty() && !change.left.is_empty()),
            SetRule::Exchanged => !returning.is_empty() && old.sets.contains_key(field),
            SetRule::OnlyRemoved => !returning.is_empty() && change.joined.is_empty(),
            SetRule::Membership => {
                let gains = |field: &&str| !returning.is_empty() && !new.entries_beyond(old, field).is_empty();
                widens_access(item, old, new) || ["shared_folders", "shared_routes"].iter().any(gains)
            }
        };
        is_undone.then(|| SetRule::in_words(item, field, returning))
    }

    fn undoes_value(
        &self,
        item: &ConfigurationItem,
        change: &ManualChange,
        rule: Rule,
        old: &Fields,
        new: &Fields,
    ) -> bool {
        let field = change.field.as_str();
        // The record of release 0.10 has only the digest of the whole value.
        if matches!(rule, Rule::Entries | Rule::MailAddresses) {
            return *new.value(field) == change.former
                && !new.entries_beyond(old, &format!("{field}{ENTRIES}")).is_empty();
        }
        let former = match item {
            ConfigurationItem::Account(account) => former_in_force(self.before, account, None, change, rule),
            _ => change.former.clone(),
        };
        let default = if let ConfigurationItem::Parameter(name, None) = item { (self.default_of)(name) } else { None };
        let default = default.filter(|text| !text.is_empty()).map_or(Value::Null, Value::from);
        let [former, current, wanted] =
            [&former, old.value(field), new.value(field)].map(|value| if value.is_null() { &default } else { value });
        rule.is_undone(former, current, wanted, self.now_ms)
    }

    /// A lock-out or pause that no file has stated may be older than the record, or as old as its item.
    fn lock_outs_without_record(
        &self,
        item: &ConfigurationItem,
        old: &Fields,
        new: &Fields,
        lost: &[Overwrite<'_>],
        creation: Option<(String, u64)>,
    ) -> Vec<OverwrittenChange> {
        let is_applied = self.before.configuration.manual_changes.get(item).is_some_and(|row| row.is_applied);
        let has_expired = old.value("expires_at").as_u64().is_some_and(|at_ms| at_ms <= self.now_ms);
        let mut found = Vec::new();
        for (field, may_be_manual, author) in [
            ("is_enabled", !is_applied, &creation),
            ("paused", !is_applied, &creation),
            ("expires_at", !is_applied && has_expired, &creation),
            ("is_suspended", true, &None),
        ] {
            let is_recorded = lost.iter().any(|one| one.change.field == field);
            let rule = Rule::of(item, field).filter(|rule| rule.opens(old.value(field), new.value(field)));
            if let Some(rule) = rule.filter(|_| may_be_manual && !is_recorded && new.exists()) {
                found.push(OverwrittenChange {
                    change: rule.in_words(field),
                    author: author.clone(),
                    is_emergency: true,
                });
            }
        }
        found
    }

    /// A lock-out of a group that stays as it is, but no longer applies to the account.
    fn group_lock_out_left(&self, item: &ConfigurationItem, old: &Fields, new: &Fields) -> Option<OverwrittenChange> {
        let ConfigurationItem::Account(account) = item else { return None };
        inherited_changes(self.before, item, old, new).into_iter().rev().find_map(|(group, change)| {
            let field = change.field.as_str();
            let of_group = ConfigurationItem::Group(group.clone());
            let rule = Rule::of_single(item, field)?;
            let [old, new] = [self.before, self.after].map(|state| fields_in_force(state, account));
            let [was, is] = [self.before, self.after].map(|state| fields_of_item(state, &of_group));
            // If the plan changes the group's value, the group's own item reports that.
            let is_left = old.value(field) == was.value(field) && (was.value(field) == is.value(field) || !is.exists());
            let former = former_in_force(self.before, account, Some(group), change, rule);
            (is_left && rule.is_undone(&former, old.value(field), new.value(field), self.now_ms)).then(|| {
                let words = format!("it would escape the group {group}, where {}", rule.in_words(field));
                OverwrittenChange { change: words, author: author_of(change), is_emergency: true }
            })
        })
    }
}

fn ordinary_words(lost: &Overwrite<'_>, name: &str) -> String {
    match (name, lost.dropped.as_slice()) {
        (EXISTS, _) => "it was added".to_owned(),
        (SSH_KEYS, [key]) => format!("the SSH key {key} was added"),
        _ => format!("{} was changed", field_in_words(name)),
    }
}
