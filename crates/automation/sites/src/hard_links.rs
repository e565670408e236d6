//! Tells the hard links of backups and snapshots from those that would give a partner another user's file, and finds the
//! entries that the old server keeps from the partner.

const NAME_CHARACTERS_MAX: usize = 64;
const GROUP_READS: u32 = 0o040;
const OTHERS_READ: u32 = 0o004;
const GROUP_RIGHTS: u32 = 0o070;
const OTHERS_RIGHTS: u32 = 0o007;
const NON_OWNERS_WRITE: u32 = 0o022;

/// The owner, group and Unix mode of a file or a folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileOwnership {
    owner: String,
    group: String,
    mode: u32,
    pub(crate) is_hard_link: bool,
}

fn is_root(name: &str) -> bool {
    matches!(name, "root" | "0")
}

impl FileOwnership {
    /// The reason for which a [private](Self::is_private_in) entry is left out.
    pub const PRIVATE: &str = "its owner and mode seem to keep it from the partner; change them or exclude it, or set Access.trustOldServers for a site with virtual users";

    pub fn new(user_id: u32, group_id: u32, mode: u32) -> Self {
        Self { owner: user_id.to_string(), group: group_id.to_string(), mode, is_hard_link: false }
    }

    /// Reads a line of `ls -l`, if it describes the listed folder, an entry that may be private, or a file with several names.
    /// SFTP's attributes lack that number.
    pub(crate) fn of_line(line: &[u8]) -> Option<Box<Self>> {
        let text = String::from_utf8_lossy(line);
        let mut columns = text.split_whitespace();
        let rights = columns.next()?;
        let names: u64 = columns.next()?.parse().ok()?;
        let is_hard_link = rights.starts_with('-') && names > 1;
        let may_be_private = rights.starts_with(['-', 'd']) && rights.get(7..10) == Some("---");
        let is_wanted = is_hard_link || may_be_private || (rights.starts_with('d') && text.ends_with(" ."));
        if !is_wanted {
            return None;
        }
        let mode = rights.bytes().skip(1).take(9).fold(0, |mode, right| (mode << 1) | u32::from(right != b'-'));
        let owner = columns.next()?.chars().take(NAME_CHARACTERS_MAX).collect();
        let group = columns.next()?.chars().take(NAME_CHARACTERS_MAX).collect();
        Some(Box::new(Self { owner, group, mode, is_hard_link }))
    }

    fn admits_only_root(&self) -> bool {
        is_root(&self.owner)
            && (self.mode & OTHERS_RIGHTS) == 0
            && (is_root(&self.group) || (self.mode & GROUP_RIGHTS) == 0)
    }

    /// Whether this entry is closed to the partner who uses the folder. The partner's user is unknown, and may be any owner who could
    /// have made the entry, except root. If the folder too admits only root, the server does not rely on modes.
    ///
    /// A server with virtual users may run as root and own everything. A trusted one counts as such, unless the folder has another owner.
    pub fn is_private_in(&self, folder: Option<&Self>, trusts_server: bool) -> bool {
        if trusts_server && folder.is_none_or(|folder| is_root(&folder.owner) && is_root(&folder.group)) {
            return false;
        }
        let Some(folder) = folder else { return self.admits_only_root() };
        let is_foreign = self.owner != folder.owner && !is_root(&folder.owner) && (folder.mode & NON_OWNERS_WRITE) == 0;
        (is_foreign && (self.mode & (GROUP_RIGHTS | OTHERS_RIGHTS)) == 0)
            || (self.admits_only_root() && !folder.admits_only_root())
    }

    /// Whether the users of the folder can read this file themselves, so that a link to it gains them nothing.
    pub fn is_readable_in(&self, folder: Option<&Self>) -> bool {
        let is_shared = |folder: &Self| {
            let has_group = self.group == folder.group && (self.mode & GROUP_READS) != 0;
            // A user who may write to another's folder could link that owner's private files into it.
            has_group || (self.owner == folder.owner && (folder.mode & NON_OWNERS_WRITE) == 0)
        };
        (self.mode & OTHERS_READ) != 0 || folder.is_some_and(is_shared)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_link_to_another_users_private_file_is_unreadable() {
        let of = |start: &str, name: &str| FileOwnership::of_line(format!("{start} 7 Mar 3 12:00 {name}").as_bytes());
        for (file, folder, is_readable) in [
            ("-rw------- 2 ann ann", "drwx------ 2 ann ann", true),
            ("-rw-r--r-- 9 erp erp", "drwx------ 2 ann ann", true),
            ("-rw-r----- 2 erp ann", "drwxrwx--- 2 root ann", true),
            ("-rw-r----- 2 bob bob", "drwx------ 2 ann ann", false),
            ("-rw------- 2 root root", "drwxrwx--- 2 root ann", false),
        ] {
            assert_eq!(of(file, "a").unwrap().is_readable_in(of(folder, ".").as_deref()), is_readable, "{file}");
        }
        assert_eq!(of("-rw-r--r-- 1 bob bob", "a"), None);
    }

    #[test]
    fn only_a_trusted_server_may_keep_the_partners_files_as_root() {
        let file = FileOwnership::new(0, 0, 0o640);
        for (owner, is_certain) in [(None, false), (Some(0), false), (Some(1000), true)] {
            let folder = owner.map(|id| FileOwnership::new(id, id, 0o755));
            assert!(file.is_private_in(folder.as_ref(), false));
            assert_eq!(file.is_private_in(folder.as_ref(), true), is_certain);
        }
    }

    #[test]
    fn entries_that_cannot_be_the_partners_are_left_out() {
        for (entry, folder, is_private) in [
            ("-rw------- 1 root root", "drwx------ 2 ann ann", true),
            ("drwxr-x--- 2 0 0", "drwxr-xr-x 2 0 0", true),
            ("-rw------- 1 bob bob", "drwxr-xr-x 2 ann ann", true),
            ("-rw-r----- 1 root ann", "drwx------ 2 ann ann", false),
            ("-rw------- 1 ann ann", "drwxrwx--- 2 erp ann", false),
            ("drwx------ 2 ann ann", "drwxr-xr-x 2 root root", false),
            ("-rw------- 1 root root", "drwx------ 2 root root", false),
        ] {
            let mut entries = crate::protocol::FolderEntries::default();
            for (start, name) in [(entry, "a"), (folder, ".")] {
                let ownership = FileOwnership::of_line(format!("{start} 7 Mar 3 12:00 {name}").as_bytes());
                entries.ownerships.insert(name.to_owned(), *ownership.unwrap());
            }
            if entry.starts_with('d') {
                entries.folders.push("a".to_owned());
            } else {
                entries.files.push(crate::RemoteFile {
                    path: "a".to_owned(),
                    length: 7,
                    modified_ms: None,
                    version: String::new(),
                });
            }
            entries.leave_out_foreign(false);
            assert_eq!((entries.unusable.len(), entries.count()), (usize::from(is_private), 1), "{entry} in {folder}");
        }
    }
}
