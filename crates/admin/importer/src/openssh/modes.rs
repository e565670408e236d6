//! Turns the owners and modes below a top folder into rights. A folder gets a right only if the user has it on each file there.

use std::io;

use serde_json::{Value, json};

use super::host::{self, HostEntry, HostEntryKind, HostFiles, ResolvedPath};
use super::listed;
use super::mounts::HostMounts;
use super::users::User;
use crate::partner::Partner;

pub(super) const READ: u32 = 4;
const WRITE: u32 = 2;
pub(super) const EXECUTE: u32 = 1;
const STICKY: u32 = 0o1000;
const ALL_RIGHTS: [&str; 5] = ["list", "read", "write", "delete", "rename"];
const ENTRIES_MAX: usize = 2_000_000;
const DEPTH_MAX: usize = 100;

impl HostEntry {
    /// An access control list is not evaluated, so it proves nothing except for the owner.
    pub(super) fn allows(&self, user: &User, bits: u32) -> bool {
        let given = if self.owner == user.id {
            self.mode >> 6
        } else if self.has_acl {
            0
        } else if user.group_ids.contains(&self.group) {
            self.mode >> 3
        } else {
            self.mode
        };
        user.id == 0 || given & bits == bits
    }
}

impl ResolvedPath {
    pub(super) fn allows(&self, user: &User, bits: u32) -> bool {
        self.entry.allows(user, bits) && self.passed.iter().all(|folder| folder.allows(user, EXECUTE))
    }
}

/// Fails if anybody but root and `owner` can change the path or a folder above it, up to `last`.
pub(super) fn check_protected(files: &dyn HostFiles, mut path: &str, owner: u32, last: &str) -> io::Result<()> {
    loop {
        let entry = host::require(files, path)?.entry;
        if ![0, owner].contains(&entry.owner) || entry.mode & 0o022 != 0 {
            let shown = if path.is_empty() { "/" } else { path };
            return Err(io::Error::other(format!("sshd refuses the owner or the mode of {shown}")));
        }
        match path.rsplit_once('/') {
            Some((parent, _)) if path != last => path = parent,
            _ => return Ok(()),
        }
    }
}

struct ModeSurvey<'a> {
    files: &'a dyn HostFiles,
    mounts: &'a HostMounts,
    user: &'a User,
    top: &'a str,
    /// The rights that the SFTP command leaves.
    offered: &'a [&'static str],
    entries: usize,
    rules: Vec<Value>,
    /// The folders that the user can change, but not remove. Only a declared folder is like that.
    fixed: Vec<Value>,
    unreadable: Vec<String>,
    /// The entries because of which a folder gets fewer rights than its own mode gives.
    narrowing: Vec<String>,
    with_default_acl: Vec<String>,
}

impl ModeSurvey<'_> {
    fn children(&mut self, path: &str) -> io::Result<Vec<(String, HostEntry)>> {
        let mut names = self.files.list(path)?;
        self.entries += names.len();
        if self.entries > ENTRIES_MAX || path.matches('/').count() > DEPTH_MAX {
            return Err(io::Error::other(format!("it has more than {ENTRIES_MAX} entries or {DEPTH_MAX} levels")));
        }
        names.sort();
        let mut children = Vec::new();
        for child in names.iter().map(|name| format!("{path}/{name}")) {
            // A running host may have removed the entry since the listing.
            children.extend(self.files.entry(&child)?.map(|entry| (child, entry)));
        }
        Ok(children)
    }

    fn rights_in(&mut self, at: &str, folder: &HostEntry, children: &[(String, HostEntry)]) -> Vec<&'static str> {
        let user = self.user;
        let mut rights = self.offered.to_vec();
        rights.retain(|right| match *right {
            "list" => folder.allows(user, READ | EXECUTE),
            "read" => folder.allows(user, EXECUTE),
            _ => folder.allows(user, WRITE | EXECUTE) && !folder.is_immutable && !self.mounts.is_read_only(at),
        });
        for (path, child) in children {
            let is_file = child.kind == HostEntryKind::File;
            if is_file && !child.allows(user, READ) {
                rights.retain(|right| *right != "read");
                self.unreadable.push(path.clone());
            }
            let count = rights.len();
            if is_file && !child.allows(user, WRITE) {
                rights.retain(|right| *right != "write");
            }
            if folder.mode & STICKY != 0 && ![0, folder.owner, child.owner].contains(&user.id) {
                // Linux may also refuse to overwrite such a file, whatever its mode.
                rights.retain(|right| matches!(*right, "list" | "read"));
            }
            if child.is_immutable || (is_file && self.mounts.is_read_only(path)) {
                rights.retain(|right| matches!(*right, "list" | "read"));
            }
            if rights.len() < count && !path.contains("/.ssh/") {
                self.narrowing.push(path.clone());
            }
        }
        rights
    }

    fn visit(&mut self, path: &str, folder: &HostEntry, inherited: &[&'static str]) -> io::Result<()> {
        let children = if folder.allows(self.user, EXECUTE) {
            self.children(path)?
        } else {
            self.unreadable.push(path.to_owned());
            Vec::new()
        };
        self.with_default_acl.extend(folder.has_default_acl.then(|| path.to_owned()));
        let rights = self.rights_in(path, folder, &children);
        let name = path[self.top.len()..].trim_start_matches('/');
        if rights != inherited {
            self.rules.push(json!({"folder": name, "rights": rights}));
        }
        if ["delete", "rename"].iter().any(|right| rights.contains(right) && !inherited.contains(right)) {
            // The folder's rule replaces the rights of the direction.
            self.fixed.push(json!({"path": name, "direction": "both"}));
        }
        let mut folders = children.iter().filter(|(_, child)| child.kind == HostEntryKind::Folder);
        folders.try_for_each(|(path, child)| self.visit(path, child, &rights))
    }
}

pub(super) fn add_rights(
    partner: &mut Partner,
    files: &dyn HostFiles,
    mounts: &HostMounts,
    user: &User,
    top: &str,
    offered: &[&'static str],
) {
    let mut survey = ModeSurvey {
        files,
        mounts,
        user,
        top,
        offered,
        entries: 0,
        rules: Vec::new(),
        fixed: Vec::new(),
        unreadable: Vec::new(),
        narrowing: Vec::new(),
        with_default_acl: Vec::new(),
    };
    // This rule stays if the real ones cannot be written, so that enabling the account opens nothing.
    let closed = json!([{"folder": "", "rights": []}]);
    if let Err(error) = host::require(files, top).and_then(|found| survey.visit(top, &found.entry, &ALL_RIGHTS)) {
        partner.restrict("rights", closed);
        return partner.block(&format!("the modes below {top} cannot be read: {error}"));
    }
    if !survey.rules.is_empty() {
        partner.restrict("rights", closed);
        partner.restrict("rights", json!(survey.rules));
    }
    if mounts.is_read_only(top) {
        partner.finding.note(format!("{top} is mounted read-only"));
    }
    if !survey.fixed.is_empty() {
        partner.restrict("folders", json!(survey.fixed));
    }
    if !survey.unreadable.is_empty() {
        partner.block(&format!(
            "modes or access control lists may keep the user from {}: exclude that from `file import`, and check the rights",
            listed(&survey.unreadable)
        ));
    }
    if !survey.with_default_acl.is_empty() {
        partner.block(&format!(
            "new files in {} get an access control list that a site cannot see: check that it lets the user read them",
            listed(&survey.with_default_acl)
        ));
    }
    if !survey.narrowing.is_empty() {
        let entries = listed(&survey.narrowing);
        partner
            .finding
            .ask(format!("the user cannot change {entries}, so uploads beside that are refused: check the rights"));
    }
}
