//! Derives an account's top folder, start folder and rights from the chroot, the home folder and the SFTP command.

use std::collections::BTreeMap;

use serde_json::json;

use super::access::Access;
use super::host::HostFiles;
use super::settings::{SFTP_SUBSYSTEM, Settings};
use super::users::User;
use crate::partner::Partner;
use crate::report::{Obstacle, impossible, undecided};

const SHELLS: [&str; 9] = ["", "sh", "bash", "dash", "ash", "ksh", "zsh", "csh", "tcsh"];
const NO_SHELLS: [&str; 3] = ["nologin", "false", "true"];

/// The arguments of `internal-sftp` and `sftp-server`.
#[derive(Default)]
struct SftpCommand<'a> {
    is_internal: bool,
    start: Option<&'a str>,
    is_read_only: bool,
    denied: Option<&'a str>,
    allowed: Option<&'a str>,
}

fn last_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or_default()
}

impl<'a> SftpCommand<'a> {
    fn parse(words: &'a [String]) -> Result<Self, Obstacle> {
        let Some((program, arguments)) = words.split_first() else {
            return Ok(Self { is_internal: true, ..Self::default() });
        };
        if !matches!(last_name(program), "internal-sftp" | "sftp-server") {
            return impossible(format!("sshd runs {program} for this user, and Flotilla offers only SFTP"));
        }
        let mut command = Self { is_internal: program == "internal-sftp", ..Self::default() };
        let mut arguments = arguments.iter();
        while let Some(word) = arguments.next() {
            let unknown = || Obstacle::Decision(format!("the argument {word:?} of {program} is unknown or incomplete"));
            let flags = word.strip_prefix('-').ok_or_else(unknown)?;
            let rest = flags.trim_start_matches(['R', 'e']);
            command.is_read_only |= flags[..flags.len() - rest.len()].contains('R');
            let Some(flag) = rest.chars().next() else { continue };
            let attached = Some(&rest[flag.len_utf8()..]).filter(|value| !value.is_empty());
            let value = Some(attached.or_else(|| arguments.next().map(String::as_str)).ok_or_else(unknown)?);
            match flag {
                'd' => command.start = value,
                'P' => command.denied = value,
                'p' => command.allowed = value,
                // Logging and the modes of new files have no meaning here.
                'f' | 'l' | 'u' | 'm' => {}
                _ => return Err(unknown()),
            }
        }
        Ok(command)
    }

    fn allows(&self, request: &str) -> bool {
        let has = |list: &str| list.split(',').any(|pattern| crate::wildcards::matches(pattern, request));
        let writes = matches!(request, "write" | "remove" | "rename" | "posix-rename" | "mkdir" | "rmdir");
        let is_denied = (writes && self.is_read_only) || self.denied.is_some_and(has);
        !is_denied && self.allowed.is_none_or(has)
    }

    fn rights(&self) -> Vec<&'static str> {
        let rights = [
            ("list", self.allows("opendir") && self.allows("readdir")),
            ("read", self.allows("open") && self.allows("read")),
            ("write", self.allows("open") && self.allows("write")),
            ("delete", self.allows("remove")),
            ("rename", self.allows("rename") || self.allows("posix-rename")),
        ];
        rights.into_iter().filter(|(_, is_given)| *is_given).map(|(right, _)| right).collect()
    }

    /// The requests for folders that one of Flotilla's rights joins to a request for files.
    fn joined_requests(&self) -> impl Iterator<Item = String> {
        let pairs = [("write", "mkdir"), ("remove", "rmdir")].into_iter();
        pairs.filter(|(file, folder)| self.allows(file) != self.allows(folder)).map(|(file, folder)| {
            format!("sshd allows only one of {file} and {folder}; here one right covers both, and follows {file}")
        })
    }
}

/// Paths have no slash at their end, so the root is the empty text.
pub(super) struct Layout {
    /// The account's top folder on the old host's disk.
    pub(super) old_home: String,
    /// The same folder as the client sees it.
    home_path: String,
    start_folder: String,
    rights: Vec<&'static str>,
    questions: Vec<String>,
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

fn chroot_of(user: &User, settings: &Settings<'_>) -> Result<String, Obstacle> {
    let path = user.expand(settings.word("chrootdirectory").unwrap_or("/"), 'h')?;
    if path.starts_with('/') { Ok(resolved("", &path)) } else { undecided("ChrootDirectory is not an absolute path") }
}

/// The layout of each user. A chroot that has one user is that user's top folder.
pub(super) fn layouts(
    files: &dyn HostFiles,
    users: &[&User],
    accesses: &[Access<'_>],
) -> Vec<Result<Layout, Obstacle>> {
    let pairs = || users.iter().zip(accesses);
    let mut counts = BTreeMap::<String, usize>::new();
    for chroot in pairs().filter_map(|(user, access)| chroot_of(user, &access.settings).ok()) {
        *counts.entry(chroot).or_default() += 1;
    }
    pairs().map(|(user, access)| Layout::of(files, user, &access.settings, &counts)).collect()
}

impl Layout {
    fn of(
        files: &dyn HostFiles,
        user: &User,
        settings: &Settings<'_>,
        counts: &BTreeMap<String, usize>,
    ) -> Result<Self, Obstacle> {
        let forced = settings.words("forcecommand");
        let command = SftpCommand::parse(if forced.is_empty() { settings.words(SFTP_SUBSYSTEM) } else { forced })?;
        let chroot = chroot_of(user, settings)?;
        let (mut questions, mut notes): (Vec<String>, Vec<String>) = (command.joined_requests().collect(), Vec::new());
        // sshd and its SFTP server stay where they are if a folder does not exist.
        let is_visible = chroot.is_empty() || files.is_folder(&chroot);
        let home = resolved("", &user.home);
        let home = if chroot.is_empty() || files.is_folder(&format!("{chroot}{home}")) { home } else { String::new() };
        let wanted = command.start.map(|start| user.expand(start, 'd')).transpose()?;
        let wanted = wanted.map(|start| resolved(&home, &start));
        let start = wanted.filter(|start| !is_visible || files.is_folder(&format!("{chroot}{start}")));
        let start = start.unwrap_or_else(|| home.clone());
        if !is_visible {
            questions.push(format!("the chroot {chroot} does not exist, so the start folder may be wrong"));
        }
        let own_part = format!("/{}/", user.name);
        let top = if !chroot.is_empty() && counts.get(&chroot) == Some(&1) {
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
            name if command.is_internal || SHELLS.contains(&name) || name == "sftp-server" => ShellEffect::AllowsSftp,
            name if NO_SHELLS.contains(&name) => ShellEffect::RefusesSftp,
            _ => ShellEffect::Unknown(user.shell.clone()),
        };
        let start_folder = below(&start, top).unwrap_or_default().to_owned();
        let (old_home, home_path) = (format!("{chroot}{top}"), top.to_owned());
        Ok(Self { old_home, home_path, start_folder, rights: command.rights(), questions, notes, shell })
    }

    pub(super) fn add_to(&self, partner: &mut Partner) {
        match &self.shell {
            ShellEffect::AllowsSftp => {}
            ShellEffect::RefusesSftp => partner.disable("the user's shell cannot start sftp-server"),
            ShellEffect::Unknown(shell) => partner.block(&format!("the shell {shell} decides what the user may do")),
        }
        if self.old_home.is_empty() {
            partner.finding.ask("the user's top folder is the whole disk: set the variable old_home yourself");
        } else {
            partner.set_old_home(&self.old_home);
        }
        for (key, path) in [("home_path", &self.home_path), ("start_folder", &self.start_folder)] {
            if !path.is_empty() {
                partner.set(key, json!(path));
            }
        }
        if self.rights != SftpCommand::default().rights() {
            partner.restrict("rights", json!([{"folder": "", "rights": self.rights}]));
        }
        self.questions.iter().for_each(|question| partner.finding.ask(question));
        self.notes.iter().for_each(|note| partner.finding.note(note));
    }
}
