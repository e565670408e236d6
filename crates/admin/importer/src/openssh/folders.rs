//! Derives an account's top folder, start folder and rights from the chroot, the home folder and the SFTP command.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_model::migration::{OLD_GROUPS, OLD_USER};
use serde_json::json;

use super::access::Access;
use super::host::{self, HostEntryKind, HostFiles, ResolvedPath};
use super::listed;
use super::modes::{self, EXECUTE};
use super::mounts::HostMounts;
use super::settings::{SFTP_SUBSYSTEM, Settings};
use super::sftp_command::{SftpCommand, last_name};
use super::users::User;
use crate::partner::Partner;
use crate::report::{Obstacle, undecided};

const SHELLS: [&str; 9] = ["", "sh", "bash", "dash", "ash", "ksh", "zsh", "csh", "tcsh"];
const NO_SHELLS: [&str; 3] = ["nologin", "false", "true"];

/// Paths have no slash at their end, so the root is the empty text.
pub(super) struct Layout {
    /// The account's top folder on the old host's disk.
    pub(super) old_home: String,
    /// The same folder as the client sees it.
    home_path: String,
    start_folder: String,
    rights: Vec<&'static str>,
    doubts: Vec<String>,
    notes: Vec<String>,
    shell: ShellEffect,
}

enum ShellEffect {
    AllowsSftp,
    RefusesSftp,
    Unknown(String),
}

/// Resolves `path` as a process in the folder `current` would, without following links.
fn resolved(current: &str, path: &str) -> String {
    let mut parts = Vec::new();
    let start = if path.starts_with('/') { "" } else { current };
    for part in start.split('/').chain(path.split('/')) {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop()),
            _ => parts.push(part),
        }
    }
    parts.iter().map(|part| format!("/{part}")).collect()
}

/// The rest of `path` below `folder`, or `None` if it lies outside.
fn below<'a>(path: &'a str, folder: &str) -> Option<&'a str> {
    let rest = path.strip_prefix(folder)?;
    if rest.is_empty() { Some(rest) } else { rest.strip_prefix('/') }
}

fn folder_at(files: &dyn HostFiles, root: &str, path: &str) -> Option<ResolvedPath> {
    host::locate(files, root, path).ok()?.filter(|found| found.entry.kind == HostEntryKind::Folder)
}

struct Chroot {
    written: String,
    /// The path without links.
    real: String,
}

fn chroot_of(files: &dyn HostFiles, user: &User, settings: &Settings<'_>) -> Result<Chroot, Obstacle> {
    let written = user.expand(settings.word("chrootdirectory").unwrap_or("/"), 'h')?;
    if !written.starts_with('/') {
        return undecided("ChrootDirectory is not an absolute path");
    }
    let real = folder_at(files, "", &written).map_or_else(|| resolved("", &written), |found| found.path);
    Ok(Chroot { written, real })
}

/// The folders of all users, also of those that are not imported.
#[derive(Default)]
struct Neighbours<'a> {
    /// The number of ordinary users in each chroot.
    counts: BTreeMap<String, usize>,
    homes: BTreeSet<(String, &'a str)>,
}

/// Names and numbers as the value of a variable. A list that lacks a word says so at its end.
fn as_words(names: &[String], ids: &[u32]) -> String {
    const VALUE_BYTES_MAX: usize = 255;
    let is_word = |name: &&String| !name.contains(|one: char| one.is_whitespace() || one.is_control() || one == ';');
    let mut words: Vec<_> = ids.iter().map(u32::to_string).chain(names.iter().filter(is_word).cloned()).collect();
    if words.len() < ids.len() + names.len() || words.join(" ").len() > VALUE_BYTES_MAX {
        words.push(flotilla_sites::OldUser::MORE_GROUPS.to_owned());
    }
    while words.join(" ").len() > VALUE_BYTES_MAX {
        words.remove(words.len() - 2);
    }
    words.join(" ")
}

impl Neighbours<'_> {
    /// The other users whose home or chroot lies below the folder.
    fn below(&self, folder: &str, user: &User) -> Vec<&str> {
        let prefix = format!("{folder}/");
        let inside = self.homes.range((prefix.clone(), "")..).take_while(|(home, _)| home.starts_with(&prefix));
        inside.map(|(_, name)| *name).filter(|name| *name != user.name).collect()
    }
}

/// The layout of each user. A chroot that serves nobody else is the user's top folder.
pub(super) fn layouts(files: &dyn HostFiles, users: &[User], accesses: &[Access<'_>]) -> Vec<Result<Layout, Obstacle>> {
    let mut neighbours = Neighbours::default();
    for (user, access) in users.iter().zip(accesses) {
        let chroot = chroot_of(files, user, &access.settings).map(|chroot| chroot.real).unwrap_or_default();
        let homes =
            [folder_at(files, "", &user.home), folder_at(files, &chroot, &user.home), folder_at(files, &chroot, "")];
        neighbours.homes.extend(homes.into_iter().flatten().map(|home| (home.path, user.name.as_str())));
        *neighbours.counts.entry(chroot).or_default() += usize::from(!user.is_system());
    }
    users.iter().zip(accesses).map(|(user, access)| Layout::of(files, user, &access.settings, &neighbours)).collect()
}

/// The reasons why sshd may be unable to start the session.
fn session_doubts(
    files: &dyn HostFiles,
    user: &User,
    settings: &Settings<'_>,
    chroot: &Chroot,
    program: Option<&str>,
) -> Vec<String> {
    let mut doubts = Vec::new();
    if !settings.has(SFTP_SUBSYSTEM) {
        doubts.push("sshd_config has no line `Subsystem sftp`".to_owned());
    }
    let has_chroot = settings.word("chrootdirectory").is_some();
    if has_chroot && let Err(error) = modes::check_protected(files, &chroot.written, 0, "") {
        doubts.push(format!("the chroot {} is unusable: {error}", chroot.written));
    }
    if program.is_some() && !chroot.real.is_empty() {
        doubts.push("sftp-server runs only if the chroot has a shell and all libraries".to_owned());
    } else if !has_chroot || program.is_some() {
        let shell = if user.shell.is_empty() { "/bin/sh" } else { user.shell.as_str() };
        let can_run = |found: ResolvedPath| found.entry.kind == HostEntryKind::File && found.allows(user, EXECUTE);
        let missing =
            std::iter::once(shell).chain(program).filter(|path| !host::require(files, path).is_ok_and(can_run));
        doubts.extend(
            missing.map(|path| format!("sshd requires the program {path}, which is missing or not executable")),
        );
    }
    doubts
}

impl Layout {
    fn of(
        files: &dyn HostFiles,
        user: &User,
        settings: &Settings<'_>,
        neighbours: &Neighbours<'_>,
    ) -> Result<Self, Obstacle> {
        let forced = settings.words("forcecommand");
        let command = SftpCommand::parse(if forced.is_empty() { settings.words(SFTP_SUBSYSTEM) } else { forced })?;
        let chroot = chroot_of(files, user, settings)?;
        let mut doubts = command.doubts();
        doubts.extend(session_doubts(files, user, settings, &chroot, command.program));
        let chroot = chroot.real;
        let mut notes = Vec::new();
        // sshd and its SFTP server stay where they are if a folder does not exist.
        let exists = |path: &String| folder_at(files, &chroot, path).is_some();
        let home = Some(resolved("", &user.home)).filter(|home| chroot.is_empty() || exists(home)).unwrap_or_default();
        let wanted = command.start.map(|start| user.expand(start, 'd')).transpose()?;
        let start = wanted.map(|start| resolved(&home, &start)).filter(exists).unwrap_or_else(|| home.clone());
        let own_part = format!("/{}/", user.name);
        let is_alone = neighbours.counts.get(&chroot) == Some(&usize::from(!user.is_system()));
        let top = if !chroot.is_empty() && is_alone && neighbours.below(&chroot, user).is_empty() {
            ""
        } else if !home.is_empty() && below(&start, &home).is_some() {
            &home
        } else if let Some(at) = format!("{start}/").find(&own_part) {
            &start[..at + own_part.len() - 1]
        } else if chroot.is_empty() {
            &start
        } else {
            ""
        };
        if !top.is_empty() {
            notes.push(format!("paths outside {top} are no longer reachable"));
        }
        let shell = match last_name(&user.shell) {
            name if SHELLS.contains(&name) && forced.is_empty() => {
                notes.push("the user has a shell, and Flotilla runs no commands".to_owned());
                ShellEffect::AllowsSftp
            }
            name if command.program.is_none() || SHELLS.contains(&name) || name == "sftp-server" => {
                ShellEffect::AllowsSftp
            }
            name if NO_SHELLS.contains(&name) => ShellEffect::RefusesSftp,
            _ => ShellEffect::Unknown(user.shell.clone()),
        };
        let found = folder_at(files, &chroot, top);
        if found.as_ref().is_none_or(|found| !found.allows(user, EXECUTE)) {
            doubts.push(format!("the top folder {chroot}{top} is missing, or the user may be unable to enter it"));
        }
        let old_home = found.map_or_else(|| format!("{chroot}{top}"), |found| found.path);
        let others = neighbours.below(&old_home, user);
        if !others.is_empty() {
            doubts.push(format!("{old_home}/ contains the folders of {}: choose a narrower old_home", listed(&others)));
        }
        let start_folder = below(&start, top).unwrap_or_default().to_owned();
        Ok(Self { old_home, home_path: top.to_owned(), start_folder, rights: command.rights(), doubts, notes, shell })
    }

    pub(super) fn refuses_sftp(&self) -> bool {
        matches!(self.shell, ShellEffect::RefusesSftp)
    }

    pub(super) fn add_to(&self, partner: &mut Partner, files: &dyn HostFiles, mounts: &HostMounts, user: &User) {
        match &self.shell {
            ShellEffect::AllowsSftp => {}
            ShellEffect::RefusesSftp => partner.disable("the user's shell cannot start sftp-server"),
            ShellEffect::Unknown(shell) => partner.block(&format!("the shell {shell} decides what the user may do")),
        }
        if self.old_home.is_empty() {
            partner.restrict("rights", json!([{"folder": "", "rights": []}]));
            partner.block("the user's top folder is the whole disk: set the variable old_home and the rights yourself");
        } else {
            partner.set_old_home(&self.old_home);
            let mut names = vec![user.name.clone(), user.listed_name.clone()];
            names.dedup();
            partner.add_variable(OLD_USER, &as_words(&names, &[user.id]));
            partner.add_variable(OLD_GROUPS, &as_words(&user.groups, &user.group_ids));
            modes::add_rights(partner, files, mounts, user, &self.old_home, &self.rights);
        }
        for (key, path) in [("home_path", &self.home_path), ("start_folder", &self.start_folder)] {
            if !path.is_empty() {
                partner.set(key, json!(path));
            }
        }
        self.doubts.iter().for_each(|doubt| partner.block(doubt));
        self.notes.iter().for_each(|note| partner.finding.note(note));
    }
}
