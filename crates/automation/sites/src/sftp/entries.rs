//! Folder entries. Type, size and time are optional in SFTP, so any that a listing lacks are requested separately.

use std::collections::HashMap;

use flotilla_config::SiteSettings;
use flotilla_sftp_codec::{SftpAttributes, kind};
use futures::future::join_all;

use super::SftpClient;
use super::packets::{SftpAnswer, SftpRequest};
use crate::RemoteFile;
use crate::error::{Result, SiteError};
use crate::hard_links::FileOwnership;
use crate::names::{PATH_BYTES_MAX, from_bytes, is_plain, join};
use crate::protocol::{FolderEntries, check_count};

/// OpenSSH returns 100 entries for each request, so this lists 1,600 in a round trip.
const REQUESTS_MAX: usize = 16;
/// One request for the entries of a small folder, and one for its end.
const FIRST_REQUESTS: usize = 2;

pub(super) fn requests_max(settings: &SiteSettings) -> usize {
    let wanted = settings.files_in_flight.map_or(REQUESTS_MAX, |files| files as usize);
    if settings.ordered_reads { 1 } else { wanted.min(REQUESTS_MAX) }
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum EntryType {
    File,
    Folder,
    Link,
    Special,
}

impl EntryType {
    pub(super) fn of(attributes: &SftpAttributes) -> Option<Self> {
        Some(match attributes.mode? & 0o170_000 {
            0 => return None,
            0o100_000 => Self::File,
            0o040_000 => Self::Folder,
            0o120_000 => Self::Link,
            _ => Self::Special,
        })
    }

    /// Reads the type from the first letter of an `ls -l` line.
    fn of_line(line: &[u8]) -> Option<Self> {
        let (letter, rights) = line.get(..10)?.split_first()?;
        let letter = rights.iter().all(|right| b"rwxsStT-".contains(right)).then_some(letter)?;
        [(b'-', Self::File), (b'd', Self::Folder), (b'l', Self::Link)]
            .into_iter()
            .find_map(|(own, entry_type)| (own == *letter).then_some(entry_type))
    }
}

pub(super) fn version_of(attributes: &SftpAttributes) -> String {
    describe("", attributes).version
}

pub(super) fn describe(path: &str, attributes: &SftpAttributes) -> RemoteFile {
    let length = attributes.length.unwrap_or(0);
    let modified_ms = attributes.modified_seconds.filter(|time| *time > 0).map(|seconds| u64::from(seconds) * 1000);
    let version = format!("{length}-{}", modified_ms.unwrap_or_default());
    RemoteFile { path: path.into(), length, modified_ms, version }
}

/// An entry as listed by the server.
struct Listed {
    name: String,
    /// `None` if the listing gives no type, or two conflicting ones.
    entry_type: Option<EntryType>,
    ownership: Option<Box<FileOwnership>>,
    attributes: SftpAttributes,
}

impl Listed {
    fn needs_stat(&self) -> bool {
        let is_complete = match self.entry_type {
            Some(EntryType::File) => self.attributes.length.is_some() && self.attributes.modified_seconds.is_some(),
            Some(EntryType::Folder | EntryType::Special) => true,
            Some(EntryType::Link) | None => false,
        };
        !is_complete && is_plain(&self.name)
    }
}

/// The entries in one response. There are none at the end of the folder.
fn names_in(answer: SftpAnswer, shown_folder: &str) -> Result<Vec<Listed>> {
    if answer.is_end() {
        return Ok(Vec::new());
    }
    let mut answer = answer.require(kind::NAME, shown_folder)?;
    let mut names = Vec::new();
    let count = answer.u32()? as usize;
    check_count(count)?;
    for _ in 0..count {
        let name = answer.string()?;
        let line = answer.string()?;
        let attributes = answer.attributes()?;
        let entry_type = match (EntryType::of(&attributes), EntryType::of_line(&line)) {
            (Some(EntryType::Folder), Some(EntryType::File)) | (Some(EntryType::File), Some(EntryType::Folder)) => None,
            (of_attributes, of_line) => of_attributes.or(of_line),
        };
        // A name that exceeds the limit is still too long after this truncation.
        let name = from_bytes(&name[..name.len().min(PATH_BYTES_MAX + 1)]);
        names.push(Listed { name, entry_type, ownership: FileOwnership::of_line(&line), attributes });
    }
    Ok(names)
}

impl SftpClient {
    pub(super) async fn read_folder(&self, folder: &str) -> Result<FolderEntries> {
        let mut entries = FolderEntries::default();
        let all = self.listed(folder).await?;
        let examined = self.examined_ahead(folder, &all).await;
        for listed in all {
            let examined = examined.get(&listed.name).copied();
            entries.links.extend((listed.entry_type == Some(EntryType::Link)).then(|| listed.name.clone()));
            entries.ownerships.extend(listed.ownership.as_deref().map(|one| (listed.name.clone(), one.clone())));
            let Listed { name, entry_type, attributes, .. } = self.completed(folder, listed, examined).await?;
            match entry_type {
                Some(EntryType::File) | None => entries.files.push(describe(&name, &attributes)),
                Some(EntryType::Folder) => entries.folders.push(name),
                Some(EntryType::Link) if EntryType::of(&attributes) == Some(EntryType::Folder) => {
                    entries.unusable.push((name, true, "it is a link to a folder, which is not followed".into()));
                }
                Some(EntryType::Link) => {
                    entries.unusable.push((name, false, "it is a link that does not point to a file".into()))
                }
                Some(EntryType::Special) => entries.unusable.push((name, false, "it is not a regular file".into())),
            }
        }
        Ok(entries)
    }

    async fn listed(&self, folder: &str) -> Result<Vec<Listed>> {
        if self.listing_requests == 1 {
            return self.listed_with(folder, 1).await;
        }
        match self.listed_with(folder, self.listing_requests).await {
            // The server may limit the outstanding requests.
            Err(SiteError::Failed(_)) => self.listed_with(folder, 1).await,
            Err(SiteError::Interrupted(why)) => Err(SiteError::Interrupted(format!(
                "{why}; if the server accepts only one request at a time, set `files_in_flight=1` and `ordered_reads`"
            ))),
            listed => listed,
        }
    }

    /// Sends the requests in waves that double in size, so that few of them come after the end.
    async fn listed_with(&self, folder: &str, requests_max: usize) -> Result<Vec<Listed>> {
        let handle = self.open_folder(folder).await?;
        let mut all = Vec::new();
        let mut requests = FIRST_REQUESTS.min(requests_max);
        let mut has_ended = false;
        while !has_ended {
            let wave: Vec<_> = (0..requests).map(|_| self.channel.send(handle.request(kind::READDIR))).collect();
            // Responses after the end are read too, because a server may have handled the requests in another order.
            for awaited in wave {
                match self.channel.receive(awaited).await.and_then(|answer| names_in(answer, &handle.path)) {
                    Ok(names) if names.is_empty() => has_ended = true,
                    Ok(names) => all.extend(names),
                    Err(_) if has_ended => {}
                    Err(error) => return Err(error),
                }
                check_count(all.len())?;
            }
            requests = (2 * requests).min(requests_max);
        }
        Ok(all)
    }

    /// Requests the attributes that entries lack, several at a time. After a failure, `completed` asks again.
    async fn examined_ahead(&self, folder: &str, all: &[Listed]) -> HashMap<String, SftpAttributes> {
        let names: Vec<_> = all.iter().filter(|listed| listed.needs_stat()).map(|listed| &listed.name).collect();
        let mut examined = HashMap::new();
        if self.listing_requests == 1 {
            return examined;
        }
        for names in names.chunks(self.listing_requests) {
            let paths: Vec<_> = names.iter().map(|name| join(folder, name)).collect();
            let answers = join_all(paths.iter().map(|path| self.attributes(path))).await;
            examined
                .extend(names.iter().zip(answers).filter_map(|(name, answer)| Some(((*name).clone(), answer.ok()?))));
        }
        examined
    }

    async fn is_link(&self, path: &str) -> Result<bool> {
        let request = SftpRequest::new(kind::READLINK, self.full(path));
        Ok(answered(self.channel.call(request, kind::NAME, &self.shown(path)).await)?.is_some())
    }

    /// Fetches the attributes that the listing lacks. A link to a file is treated as that file. Other links remain links, but get their
    /// targets' attributes.
    async fn completed(&self, folder: &str, listed: Listed, mut examined: Option<SftpAttributes>) -> Result<Listed> {
        if !listed.needs_stat() {
            return Ok(listed);
        }
        let path = join(folder, &listed.name);
        if examined.is_none() {
            examined = answered(self.attributes(&path).await)?;
        }
        let attributes = examined.unwrap_or(listed.attributes);
        let is_dangling = examined.is_none() && self.exists(&path).await? == Some(false);
        let found = match examined.as_ref().and_then(EntryType::of) {
            None if listed.entry_type == Some(EntryType::File) => EntryType::File,
            None if listed.entry_type == Some(EntryType::Link) && is_dangling => EntryType::Link,
            None if answered(self.open_folder(&path).await)?.is_some() => EntryType::Folder,
            found => found.unwrap_or(EntryType::File),
        };
        // A link to its own folder would cause each file to be listed many times. So if the listing gave no type for a folder, check
        // whether it is a link.
        let stays_link = match listed.entry_type {
            Some(EntryType::Link) => found != EntryType::File,
            _ => found == EntryType::Folder && self.is_link(&path).await?,
        };
        let attributes = match found {
            EntryType::Folder => SftpAttributes { mode: Some(0o040_000), ..attributes },
            // A link's size and time are unrelated to those of its target.
            EntryType::File if examined.is_none() && listed.entry_type == Some(EntryType::Link) => {
                SftpAttributes::default()
            }
            _ => attributes,
        };
        Ok(Listed { entry_type: Some(if stays_link { EntryType::Link } else { found }), attributes, ..listed })
    }
}

/// Turns every refusal into `None`.
fn answered<T>(result: Result<T>) -> Result<Option<T>> {
    match result {
        Err(SiteError::Missing(_) | SiteError::Refused(_) | SiteError::Failed(_)) => Ok(None),
        other => other.map(Some),
    }
}
