//! Files that an FTPS server lists twice, because it shows a link as a folder.
//!
//! A link may be the only way to its files, and real folders may hold equal files. So a file stays only if both signs come together.

use std::collections::BTreeMap;

use flotilla_model::{FetchedFile, RemoteFate};
use flotilla_sites::Listing;

use super::super::StepFailure;
use super::Fetching;
use super::known::version_of;
use super::one_file::{After, Downloaded};

fn name_of(path: &str) -> &str {
    path.rsplit_once('/').map_or(path, |(_, name)| name)
}

/// The files that several folders list alike: for each name, the paths with their innermost links.
pub(super) struct LinkedFiles(BTreeMap<String, BTreeMap<String, Option<String>>>);

impl LinkedFiles {
    pub(super) fn of(listing: &Listing) -> Self {
        let mut by_name: BTreeMap<String, BTreeMap<String, Option<String>>> = BTreeMap::new();
        for path in listing.possibly_linked.iter().filter(|_| !listing.folder_links.is_empty()) {
            let link = listing.link_above(path).map(str::to_owned);
            by_name.entry(name_of(path).to_owned()).or_default().insert(path.clone(), link);
        }
        Self(by_name)
    }

    /// The other paths that may lead to this file, each with the link that would explain it.
    fn aliases(&self, path: &str) -> Vec<(&String, &String)> {
        let Some(paths) = self.0.get(name_of(path)) else { return Vec::new() };
        let Some(own) = paths.get(path) else { return Vec::new() };
        let others = paths.iter().filter(|(_, link)| *link != own);
        others.filter_map(|(other, link)| Some((other, own.as_ref().or(link.as_ref())?))).collect()
    }
}

impl Fetching<'_> {
    /// The link through which this download repeats a stored file, or one of those that the round is `storing`.
    pub(super) async fn repeating_link(
        &self,
        download: &Downloaded<'_>,
        storing: &[&Downloaded<'_>],
    ) -> Result<Option<String>, StepFailure> {
        let Some(files) = self.linked_files.get() else { return Ok(None) };
        if matches!(download.after, After::Gone) {
            return Ok(None);
        }
        let sha256 = download.stored.sha256;
        let version = version_of(download.file, sha256);
        let looks_alike = |row: &FetchedFile| row.version == version && row.fate != RemoteFate::Deleted;
        for (alias, link) in files.aliases(&download.file.path) {
            let is_same = match self.latest_row(alias).filter(looks_alike) {
                Some(row) => self.checksum_of(row).await? == Some(sha256),
                None => storing.iter().any(|other| {
                    other.file.path == *alias
                        && other.stored.sha256 == sha256
                        && version_of(other.file, sha256) == version
                }),
            };
            if is_same {
                // The mark outlasts the exclusion of the other path.
                self.mark_copy(download).await?;
                return Ok(Some(link.clone()));
            }
        }
        Ok(None)
    }
}
