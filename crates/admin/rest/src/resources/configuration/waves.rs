//! An importer's file puts all accounts into one group whose flow is `old`. Applying that file again must not move a wave back, because
//! the old server's jobs for the wave are switched off. Nor may a later file give an account to another user, or drop a
//! user in silence.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_model::migration::{OLD_HOME, OLD_RULES, OLD_SERVER, trusts_old_servers};
use flotilla_model::{ConfigurationItem, Flow, GroupName, State};
use serde_json::{Value, json};

use super::item::{Fields, Item, Section};
use super::plan::Planner;
use super::reader::Entry;

const LEFT_OVER_SHOWN: usize = 20;

fn groups_of(fields: &Fields) -> Vec<String> {
    let names = fields.get("groups").and_then(Value::as_array).into_iter().flatten();
    names.filter_map(Value::as_str).map(str::to_owned).collect()
}

fn old_home_in(fields: &Fields) -> Option<&str> {
    variable_in(fields, OLD_HOME)
}

fn variable_in<'a>(fields: &'a Fields, name: &str) -> Option<&'a str> {
    let mut variables = fields.get("variables")?.as_array()?.iter().filter_map(Value::as_str);
    variables.find_map(|text| text.strip_prefix(name)?.strip_prefix('='))
}

fn step_of<'a>(fields: &'a Fields, kind: &str) -> Option<&'a Value> {
    fields.get("steps")?.as_array()?.iter().find(|step| step["type"] == kind)
}

fn first_alias(fields: &Fields) -> Option<&Value> {
    fields.get("aliases")?.get(0)
}

/// Whether the item is a group with a member whose flow returns to the old server.
pub(super) fn moves_back(before: &State, after: &State, item: &ConfigurationItem) -> bool {
    let ConfigurationItem::Group(group) = item else { return false };
    before.partners.accounts_in(group).any(|account| {
        before.settings_of(account).flow() == Some(Flow::Moved) && after.settings_of(account).flow() == Some(Flow::Old)
    })
}

impl Planner<'_> {
    /// Adds the waves that the file does not know to the accounts of its old server's group.
    pub(super) fn keep_waves(&mut self, entries: &mut [Entry]) {
        let groups = entries.iter().filter(|entry| entry.item.section == Section::Groups);
        let is_old: BTreeMap<String, bool> = groups
            .map(|entry| (entry.item.name.clone(), entry.fields.get("flow").is_some_and(|flow| flow == "old")))
            .collect();
        let mut kept = BTreeSet::new();
        for entry in entries.iter_mut().filter(|entry| entry.item.section == Section::Accounts) {
            if let Some(doubt) = self.doubt_about_user(entry, &is_old) {
                let remedy =
                    "rename it in the file or, for the same partner, make that change with 'flotilla account set'";
                self.fail::<()>(
                    entry,
                    "",
                    format!("another user may get this account's files, because {doubt}: {remedy}"),
                );
            }
            self.check_unread_rules(entry);
            if self.keep_wave(entry, &is_old) {
                kept.insert(entry.item.name.clone());
            }
        }
        let count = kept.len();
        if count > 0 {
            self.report.warnings.push(format!(
                "accounts that keep their wave or their own flow: {count}; to move one back, state its flow in the file"
            ));
        }

        kept.retain(|name| name.parse().is_ok_and(|name| self.state.settings_of(&name).flow() == Some(Flow::Moved)));
        for entry in
            entries.iter_mut().filter(|entry| matches!(entry.item.section, Section::Routes | Section::Schedules))
        {
            if entry.item.owner.as_ref().is_some_and(|owner| kept.contains(owner)) {
                self.keep_processing(entry);
            }
        }
    }

    /// An importer pauses every schedule and writes no guard. For a moved account, that would stop its fetches and end its checks.
    fn keep_processing(&mut self, entry: &mut Entry) {
        let Some(stored) = self.fields(&entry.item) else { return };
        if step_of(&stored, "guard").is_some() && step_of(&entry.fields, "guard").is_none() {
            let remedy = "add the guard to the file, or leave this route out of it";
            self.fail::<()>(entry, "", format!("the account has moved, and its route would lose its guard: {remedy}"));
        }
        if step_of(&stored, "schedule").is_some_and(|step| step["paused"] != true) {
            let steps = entry.fields.get_mut("steps").and_then(Value::as_array_mut).into_iter().flatten();
            for step in steps.filter(|step| step["type"] == "schedule").filter_map(Value::as_object_mut) {
                if step.remove("paused").is_some_and(|paused| paused == true)
                    && self.report.warnings.len() < LEFT_OVER_SHOWN
                {
                    self.report.warnings.push(format!("{} keeps running, because its account has moved", entry.item));
                }
            }
        }
    }

    /// A missing user may be deleted at the old server, or merely not selected for this import, so a person decides.
    pub(super) fn name_left_over_accounts(&mut self, entries: &[Entry]) {
        let present: BTreeSet<&Item> = entries.iter().map(|entry| &entry.item).collect();
        let groups: BTreeSet<GroupName> = entries
            .iter()
            .filter(|entry| entry.item.section == Section::Accounts && old_home_in(&entry.fields).is_some())
            .flat_map(|entry| groups_of(&entry.fields))
            .filter(|name| present.contains(&Item::new(Section::Groups, name)) && self.has_flow(name))
            .filter_map(|name| name.parse().ok())
            .collect();
        let names: BTreeSet<String> = groups
            .iter()
            .flat_map(|group| self.state.partners.accounts_in(group))
            .filter(|account| self.state.settings_of(account).flow() == Some(Flow::Old))
            .map(|account| Item::new(Section::Accounts, account.as_str()))
            .filter(|item| !present.contains(item))
            .filter(|item| self.fields(item).is_some_and(|fields| fields.get("is_enabled") != Some(&json!(false))))
            .map(|item| item.name)
            .collect();
        self.report.warnings.extend(names.iter().take(LEFT_OVER_SHOWN).map(|name| {
            format!(
                "accounts.{name} stays enabled, but is not in its old server's file: disable it if the user is gone"
            )
        }));
        self.report.left_over_accounts = names.into_iter().collect();
    }

    /// An account that already works is left alone, so that importing again locks no partner out.
    fn check_unread_rules(&mut self, entry: &Entry) {
        if variable_in(&entry.fields, OLD_RULES) != Some("unread") || trusts_old_servers(&self.state) {
            return;
        }
        let disabled = json!(false);
        let is_working = self.fields(&entry.item).is_some_and(|fields| fields.get("is_enabled") != Some(&disabled));
        if !is_working && entry.fields.get("is_enabled") != Some(&disabled) {
            let remedy =
                "add their limits and remove old_rules=unread or, if none applies, import with --no-server-rules";
            self.fail::<()>(entry, "", format!("the old server's global rules were not read: {remedy}"));
        }
    }

    fn has_flow(&self, group: &str) -> bool {
        self.fields(&Item::new(Section::Groups, group)).is_some_and(|fields| fields.contains_key("flow"))
    }

    /// An importer chooses names without the cluster, so a name may belong to somebody else here.
    fn doubt_about_user(&self, entry: &Entry, is_old: &BTreeMap<String, bool>) -> Option<String> {
        let home = old_home_in(&entry.fields)?;
        let listed = groups_of(&entry.fields);
        let base = listed.first().filter(|name| is_old.get(*name) == Some(&true))?;
        let stored = self.fields(&entry.item)?;
        if !groups_of(&stored).iter().any(|name| listed.contains(name) && self.has_flow(name)) {
            return Some(format!("it exists and would join the group {base}"));
        }
        if let Some(earlier) = variable_in(&stored, OLD_SERVER)
            && let Some(server) = variable_in(&entry.fields, OLD_SERVER)
            && earlier != server
            // A name with a leading underscore is only the path of a copy, which may change with each import.
            && !(trusts_old_servers(&self.state) && (earlier.starts_with('_') || server.starts_with('_')))
        {
            return Some(format!(
                "it came from the server {earlier}, not {server} (for the same server, import with --server-name {earlier})"
            ));
        }
        let has_other_home = old_home_in(&stored).is_some_and(|earlier| earlier != home);
        (has_other_home && first_alias(&stored) != first_alias(&entry.fields))
            .then(|| "its first alias and its old_home would both change".to_owned())
    }

    /// `is_old` has the groups of the file. Returns whether the entry has changed.
    fn keep_wave(&self, entry: &mut Entry, is_old: &BTreeMap<String, bool>) -> bool {
        let listed = groups_of(&entry.fields);
        let Some(base) = listed.first().filter(|name| is_old.get(*name) == Some(&true)) else { return false };
        let Some(stored) = self.fields(&entry.item).filter(|_| !entry.fields.contains_key("flow")) else {
            return false;
        };
        let is_unknown_wave =
            |name: &String| !is_old.contains_key(name) && !listed.contains(name) && self.has_flow(name);
        let mut groups: Vec<String> =
            groups_of(&stored).into_iter().take_while(|name| name != base).filter(is_unknown_wave).collect();
        if let Some(flow) = stored.get("flow") {
            entry.fields.insert("flow".to_owned(), flow.clone());
        } else if groups.is_empty() {
            return false;
        }
        groups.extend(listed);
        entry.fields.insert("groups".to_owned(), json!(groups));
        true
    }
}
