//! Reads `passwd`, `shadow` and `group`.

use std::collections::{BTreeMap, BTreeSet};

use super::host::{self, HostError, HostFiles};
use crate::report::{Obstacle, undecided};

const FIRST_ORDINARY_ID: u32 = 1000;
const NOBODY_ID: u32 = 65_534;

/// A line of `shadow`. Days count from 1970.
#[derive(Clone, Default)]
pub(super) struct Shadow {
    pub(super) hash: String,
    pub(super) changed_day: Option<i64>,
    pub(super) valid_days: Option<i64>,
    pub(super) expiry_day: Option<i64>,
}

pub(super) struct User {
    pub(super) name: String,
    pub(super) id: u32,
    /// The first name with this id, which listings show as the owner of the user's files.
    pub(super) listed_name: String,
    pub(super) home: String,
    pub(super) shell: String,
    /// The first name of each group, which is the one that sshd compares.
    pub(super) groups: Vec<String>,
    /// All names of the groups, which PAM compares.
    pub(super) group_aliases: Vec<String>,
    pub(super) group_ids: Vec<u32>,
    /// `None` if `passwd` refers to a line that `shadow` lacks.
    pub(super) shadow: Option<Shadow>,
}

impl User {
    pub(super) fn is_system(&self) -> bool {
        self.id < FIRST_ORDINARY_ID || self.id == NOBODY_ID
    }

    pub(super) fn is_listed_in(&self, text: &str) -> bool {
        text.lines().any(|line| line.trim() == self.name)
    }

    /// Replaces the tokens of `sshd_config`, or those of `sftp-server`, which has `d` for the home folder.
    pub(super) fn expand(&self, text: &str, home_token: char) -> Result<String, Obstacle> {
        let mut expanded = String::new();
        let mut characters = text.chars();
        while let Some(character) = characters.next() {
            if character != '%' {
                expanded.push(character);
                continue;
            }
            match characters.next() {
                Some('%') => expanded.push('%'),
                Some('u') => expanded += &self.name,
                Some('U') => expanded += &self.id.to_string(),
                Some(token) if token == home_token => expanded += &self.home,
                _ => return undecided(format!("{text:?} has an unknown token")),
            }
        }
        Ok(expanded)
    }
}

/// Calls `take` with the fields of each line. `take` returns `None` for a malformed one.
fn for_each_line(
    files: &dyn HostFiles,
    path: &'static str,
    mut take: impl FnMut(&[&str]) -> Option<()>,
) -> Result<(), HostError> {
    let text = host::read(files, path)?.ok_or(HostError::Missing(path))?;
    // The lines with `+` and `-` refer to NIS, which the report names.
    let is_entry = |line: &str| !line.trim().is_empty() && !line.starts_with(['#', '+', '-']);
    for (index, line) in text.lines().enumerate().filter(|(_, line)| is_entry(line)) {
        take(&line.split(':').collect::<Vec<_>>()).ok_or_else(|| HostError::Syntax {
            place: format!("{path}:{}", index + 1),
            problem: "the line lacks a field, or has an invalid number",
        })?;
    }
    Ok(())
}

fn read_shadow(files: &dyn HostFiles) -> Result<BTreeMap<String, Shadow>, HostError> {
    let days = |text: &str| match text {
        "" | "-1" => Some(None),
        _ => text.parse::<u32>().ok().map(|days| Some(i64::from(days))),
    };
    let mut lines = BTreeMap::new();
    for_each_line(files, "/etc/shadow", |fields| {
        let [name, hash, changed, _, valid, _, _, expiry, ..] = *fields else { return None };
        let changed_day = days(changed)?;
        let valid_days = days(valid)?;
        let expiry_day = days(expiry)?;
        lines.entry(name.to_owned()).or_insert(Shadow { hash: hash.to_owned(), changed_day, valid_days, expiry_day });
        Some(())
    })?;
    Ok(lines)
}

/// The first line for a name counts, as in the C library.
pub(super) fn read(files: &dyn HostFiles) -> Result<Vec<User>, HostError> {
    let mut by_id = BTreeMap::<u32, Vec<String>>::new();
    let mut by_member = BTreeMap::<String, Vec<u32>>::new();
    for_each_line(files, "/etc/group", |fields| {
        let [name, _, id, members] = *fields else { return None };
        let id = id.parse().ok()?;
        by_id.entry(id).or_default().push(name.to_owned());
        members.split(',').for_each(|member| by_member.entry(member.trim().to_owned()).or_default().push(id));
        Some(())
    })?;
    let mut users = Vec::new();
    let mut seen = BTreeSet::new();
    let mut listed_names = BTreeMap::<u32, String>::new();
    for_each_line(files, "/etc/passwd", |fields| {
        let [name, hash, id, group_id, _, home, shell] = *fields else { return None };
        let mut group_ids: Vec<u32> = vec![group_id.parse().ok()?];
        group_ids.extend(by_member.remove(name).unwrap_or_default());
        let id = id.parse().ok()?;
        let user = User {
            name: Some(name).filter(|name| !name.is_empty())?.to_owned(),
            id,
            listed_name: listed_names.entry(id).or_insert_with(|| name.to_owned()).clone(),
            home: home.to_owned(),
            shell: shell.to_owned(),
            groups: group_ids.iter().filter_map(|id| by_id.get(id)?.first().cloned()).collect(),
            group_aliases: group_ids.iter().filter_map(|id| by_id.get(id)).flatten().cloned().collect(),
            group_ids,
            shadow: (hash != "x").then(|| Shadow { hash: hash.to_owned(), ..Shadow::default() }),
        };
        users.extend(seen.insert(name.to_owned()).then_some(user));
        Some(())
    })?;
    if users.iter().any(|user| user.shadow.is_none()) {
        let mut lines = read_shadow(files)?;
        for user in users.iter_mut().filter(|user| user.shadow.is_none()) {
            user.shadow = lines.remove(&user.name);
        }
    }
    Ok(users)
}
