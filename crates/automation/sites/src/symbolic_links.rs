//! Keeps a session from following links that a partner has made. The site's user may have more rights than that partner.

use std::collections::BTreeSet;

use crate::error::{Result, SiteError, found};
use crate::protocol::FolderEntries;
use crate::{FileOwnership, Session};

impl FolderEntries {
    /// The symbolic links, and the hard links to files that the folder's users cannot read.
    fn refused_links(&self) -> BTreeSet<String> {
        let folder = self.ownerships.get(".");
        let foreign = self.ownerships.iter().filter(|(_, file)| file.is_hard_link && !file.is_readable_in(folder));
        foreign.map(|(name, _)| name).chain(&self.links).cloned().collect()
    }

    /// Leaves out links and private entries. Links to folders are unusable already.
    pub(crate) fn leave_out_foreign(&mut self, trusts_server: bool) {
        let links = self.refused_links();
        let linked = self.files.extract_if(.., |file| links.contains(&file.path));
        let why = "it is a link, which is not followed; replace a symbolic or hard link with a copy";
        self.unusable.extend(linked.map(|file| (file.path, false, why.to_owned())));

        let folder = self.ownerships.get(".");
        let is_private = |name: &str| {
            name != ".." && self.ownerships.get(name).is_some_and(|one| one.is_private_in(folder, trusts_server))
        };
        let files = self.files.extract_if(.., |file| is_private(&file.path)).map(|file| (file.path, false));
        let folders = self.folders.extract_if(.., |name| is_private(name)).map(|name| (name, true));
        self.unusable
            .extend(files.chain(folders).map(|(name, is_folder)| (name, is_folder, FileOwnership::PRIVATE.to_owned())));
    }
}

fn refusal(path: &str) -> SiteError {
    SiteError::Refused(format!("{path:?} is a link, which a partner may have made; replace it at the site"))
}

impl Session {
    /// Whether the server may follow a link without showing it.
    pub fn hides_links(&self) -> bool {
        matches!(self.kind().scheme(), "https" | "smb")
    }

    /// Whether the site is an FTP server with folders instead of data sets.
    pub fn is_ftp_tree(&self) -> bool {
        matches!(self.kind().scheme(), "ftpes" | "ftps") && !self.settings().data_sets
    }

    /// Refuses all links except `home` and its parents, which the server's administrator has made.
    pub fn refusing_links(mut self, home: &str) -> Self {
        // The other kinds never follow a link, or cannot see one.
        if matches!(self.kind().scheme(), "sftp" | "ftpes" | "ftps" | "file") && !self.settings().data_sets {
            self.partner_home = Some(format!("{}/", home.trim_matches('/')).into());
        }
        self
    }

    /// Applies `Access.trustOldServers` to [private entries](FileOwnership::is_private_in).
    pub fn trusting_server(mut self, is_trusted: bool) -> Self {
        self.trusts_server = is_trusted;
        self
    }

    /// Leaves out links and private entries. Over FTP, only `LIST` shows all links and the owners.
    pub(crate) async fn without_foreign(&self, folder: &str, mut entries: FolderEntries) -> Result<FolderEntries> {
        if self.is_ftp_tree() && entries.count() > 0 && entries.ownerships.is_empty() {
            let shown = self.link().await?.protocol().links_and_folders(folder).await?;
            entries.links.extend(shown.links);
            entries.ownerships.extend(shown.ownerships);
        }
        entries.leave_out_foreign(self.trusts_server);
        Ok(entries)
    }

    /// The path's folders and the path itself, from the top, if they must not be links.
    fn untrusted_parts<'a>(&self, path: &'a str) -> Vec<&'a str> {
        let Some(home) = &self.partner_home else { return Vec::new() };
        // A node follows no symbolic link in its own folders.
        if self.kind().scheme() == "file" {
            return Vec::new();
        }
        let parts = path.match_indices('/').map(|(end, _)| &path[..end]).chain([path]);
        parts.filter(|part| !part.is_empty() && !home.starts_with(&format!("{part}/"))).collect()
    }

    /// Fails if writing into this file would also change it under another name. A rename onto the path does not.
    pub(crate) async fn check_hard_link(&self, path: &str) -> Result<()> {
        if self.partner_home.is_none() {
            return Ok(());
        }
        let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
        let connection = self.link().await?;
        let entries = found(connection.protocol().links_and_folders(folder).await)?.unwrap_or_default();
        if entries.ownerships.get(name).is_some_and(|file| file.is_hard_link) { Err(refusal(path)) } else { Ok(()) }
    }

    /// Fails if the path passes through a link, or if the server refuses the listing that would show that.
    pub(crate) async fn check_links(&self, path: &str) -> Result<()> {
        for part in self.untrusted_parts(path) {
            let connection = self.link().await?;
            let is_link = match connection.protocol().reports_link(part).await? {
                Some(is_link) => is_link,
                None => {
                    let (folder, name) = part.rsplit_once('/').unwrap_or(("", part));
                    let Some(entries) = found(connection.protocol().links_and_folders(folder).await)? else {
                        return Ok(());
                    };
                    // The server may ignore case.
                    let name = name.to_lowercase();
                    let is_link = entries.refused_links().iter().any(|link| link.to_lowercase() == name);
                    if !is_link && entries.folders.iter().all(|folder| folder.to_lowercase() != name) {
                        return Ok(());
                    }
                    is_link
                }
            };
            if is_link {
                return Err(refusal(part));
            }
        }
        Ok(())
    }
}
