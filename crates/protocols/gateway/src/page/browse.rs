//! The folder page: its entries and the actions available on them.

use std::collections::BTreeMap;
use std::convert::Infallible;

use actix_web::HttpResponse;
use actix_web::body::{BodyStream, BoxBody, MessageBody};
use actix_web::http::StatusCode;
use askama::Template;
use bytes::Bytes;
use flotilla_languages::{Language, Text};
use flotilla_model::expectations::ResumedDownloads;
use flotilla_model::{Right, TransferId};
use flotilla_receipts::{Records, SentFile};
use futures::stream;
use serde::Deserialize;

use crate::access::Session;
use crate::context::{Context, now_ms};
use crate::files::{Entry, Folder, PIECE_BYTES};
use crate::page::form::bad;
use crate::page::frame::{Frame, html};
use crate::page::members::below;
use crate::page::new_files::Origins;
use crate::page::overview::{Overview, Viewer};
use crate::page::refused_logins::address_of;
use crate::page::status::Status;
use crate::page::target::FILES;
use crate::request::head::RequestHead;
use crate::request::path::{PathTarget, encode};
use crate::request::time::rfc3339;
use flotilla_file_space::{Operation, Permit, Problem};

/// The maximum number of entries per page.
const ENTRIES_MAX: usize = 500;
/// The limit on the total length of the paths on one page. Each path appears several times, so a page with long paths has fewer entries.
const PATHS_BYTES_MAX: usize = 64 << 10;
/// A folder with more entries or a longer path counts as a large request.
const SMALL_ENTRIES_MAX: usize = 50;
const SMALL_PATH_BYTES_MAX: usize = 256;
/// The number of entries that a search reads in one turn.
const TURN_ENTRIES: usize = 2000;
/// The number of nearest ancestor folders that get their own link.
const ABOVE_MAX: usize = 32;

#[derive(Default, Deserialize)]
struct BrowseQuery {
    after: Option<String>,
    /// A case-insensitive substring of the name.
    #[serde(default)]
    contains: String,
}

#[derive(Template)]
#[template(path = "files.html")]
struct FilesPage {
    frame: Frame,
    notice: Option<Text>,
    overview: Overview,
    /// Whether the login may not list the folder.
    is_hidden: bool,
    /// Whether the cards show all that the listing would.
    has_only_cards: bool,
    /// The folder's path without a trailing slash; empty for the root.
    folder: String,
    /// Names and URLs of the folder's ancestors and of the folder itself.
    above: Vec<(String, String)>,
    may: AllowedActions,
    /// Text that the names must contain.
    contains: String,
    lines: Vec<Line>,
    /// How much of the quota is in use.
    room: Option<Text>,
    /// The link to the next page.
    next: Option<String>,
}

impl FilesPage {
    /// The page's URL without the search query.
    fn address(&self) -> String {
        folder_address(&self.folder)
    }

    fn download(&self, path: &str) -> String {
        download_address(path)
    }

    fn size(&self, bytes: &u64) -> String {
        self.frame.language.size(*bytes)
    }
}

/// Actions that the partner may take on the folder's contents. Other actions are not offered.
struct AllowedActions {
    read: bool,
    write: bool,
    delete: bool,
    rename: bool,
}

impl AllowedActions {
    fn of(session: &Session, folder: &str) -> Self {
        let may = |right| session.caller.allows(&session.state, right, folder);
        let [read, write] = [Right::Read, Right::Write].map(may);
        Self { read, write, delete: may(Right::Delete), rename: may(Right::Rename) }
    }
}

struct Line {
    name: String,
    /// The full path.
    path: String,
    /// The address of a folder's page, or of the file itself.
    address: String,
    /// `None` for a folder.
    file: Option<FileFacts>,
}

struct FileFacts {
    bytes: u64,
    modified_ms: u64,
    /// The time in RFC 3339, by which the script sorts.
    modified: String,
    is_new: bool,
    is_available: bool,
    /// Set for a file as the partner has sent it.
    sent: Option<(TransferId, Status)>,
}

pub(super) async fn browse(
    context: &Context,
    head: RequestHead<'_>,
    session: Session,
) -> Result<HttpResponse, Problem> {
    let raw = head.uri.path().strip_prefix("/web").unwrap_or_default();
    let path = match PathTarget::parse(raw)? {
        PathTarget::Folder(path) => path,
        PathTarget::File(path) => return Ok(super::frame::see_other(&folder_address(path.as_str()))),
    };
    let query = actix_web::web::Query::<BrowseQuery>::from_query(head.uri.query().unwrap_or_default());
    let BrowseQuery { after, contains } = query.map_err(bad)?.into_inner();
    let frame = Frame::of(&session, head);
    let language = frame.language;
    let room = room(&session, frame.language);
    let entered = Folder::of(session.caller.permit(Operation::Enter(path)).await?)?.permit;
    let path = entered.path().to_owned();
    let may = AllowedActions::of(&session, &path);
    let folder =
        session.caller.authorise(entered.state().clone(), Operation::List(path.clone())).and_then(Folder::of).ok();
    let is_long = |folder: &Folder| folder.entries(None).nth(SMALL_ENTRIES_MAX).is_some();
    let is_large = path.len() > SMALL_PATH_BYTES_MAX || folder.as_ref().is_some_and(is_long);
    let slot = if is_large { Some(context.large_requests.enter(&session.account).await?) } else { None };
    let mut entries = match &folder {
        Some(folder) => search(context, folder, after, contains.trim()).await?,
        None => folders_with_rights(&entered),
    };
    let mut paths_bytes = 0;
    let fits = |entry: &&Entry| {
        paths_bytes += path.len() + entry.name.len();
        paths_bytes <= PATHS_BYTES_MAX
    };
    let shown = entries.iter().take(ENTRIES_MAX).take_while(fits).count();
    let has_more = entries.len() > shown;
    entries.truncate(shown);
    let next = entries.last().filter(|_| has_more);
    let next = next.map(|last| {
        format!("{}?after={}&contains={}", folder_address(&path), encode(&last.name), encode(contains.trim()))
    });
    let resumed = ResumedDownloads::of(entered.state(), &entered.caller().account);
    let lines: Vec<_> = entries.into_iter().map(|entry| Line::new(&entered, &resumed, entry, language)).collect();
    let viewer = Viewer { login: session.login.clone(), language, address: address_of(head), now_ms: now_ms() };
    let state = entered.state().clone();
    let history = context.history.clone();
    let shown = path.clone();
    let mut overview = context
        .large_requests
        .run(move || Overview::of(Records { state: &state, history: &history }, &viewer, &shown))
        .await?;
    // The listing has the states of its own files.
    let listed: Vec<_> = lines.iter().filter_map(|line| Some(line.file.as_ref()?.sent.as_ref()?.0)).collect();
    overview.sent.retain(|sent| sent.transfer.is_none_or(|id| !listed.contains(&id)));
    let has_only_cards = path.is_empty() && !lines.is_empty() && contains.is_empty() && !may.write;
    let page = FilesPage {
        notice: frame.notice(head),
        frame,
        is_hidden: folder.is_none(),
        has_only_cards: has_only_cards && lines.iter().all(|line| overview.shows(&line.path)),
        overview,
        above: above(&path, language),
        folder: path,
        may,
        contains,
        lines,
        room,
        next,
    };
    let response = html(StatusCode::OK, &page);
    Ok(match slot {
        Some(slot) => response.map_body(|_, body| in_pieces(body, slot)),
        None => response,
    })
}

/// The subfolders that the partner may enter. Used if the partner may not list this folder.
fn folders_with_rights(entered: &Permit) -> Vec<Entry> {
    let state = entered.state();
    let path = entered.path();
    let settings = state.settings_of(entered.account());
    let depth = path.split_terminator('/').count();
    let rules = entered.caller().login_in(state).into_iter().flat_map(|login| login.rules_within(path));
    let ruled = rules.filter_map(|rule| rule.folder.split_terminator('/').nth(depth));
    let shared = settings.shared_folders().filter(|_| path.is_empty()).map(|share| share.name.as_str());
    let entry = |name: &str| {
        let permit = entered.caller().authorise(state.clone(), Operation::Enter(below(path, name))).ok()?;
        let name = permit.path().rsplit('/').next()?.to_owned();
        let folder = permit.entry().ok()?.folder()?;
        Some((name.clone(), Entry { name, file: None, folder: Some(folder.record().clone()) }))
    };
    ruled.chain(shared).filter_map(entry).collect::<BTreeMap<_, _>>().into_values().collect()
}

/// Finds the first entries whose names contain the text. One extra entry signals that there is a next page.
async fn search(
    context: &Context,
    folder: &Folder,
    mut after: Option<String>,
    text: &str,
) -> Result<Vec<Entry>, Problem> {
    let mut found = Vec::new();
    loop {
        let folder = folder.clone();
        let text = text.to_lowercase();
        let wanted = ENTRIES_MAX + 1 - found.len();
        let turn = move || {
            let mut entries = folder.entries(after.as_deref());
            let read = entries.by_ref().take(TURN_ENTRIES);
            let mut last = None;
            let matching = read.inspect(|entry| last = Some(entry.name.clone()));
            let matching: Vec<_> =
                matching.filter(|entry| entry.name.to_lowercase().contains(&text)).take(wanted).collect();
            (matching, entries.next().and(last))
        };
        let (matching, next) = context.large_requests.run(turn).await?;
        found.extend(matching);
        if next.is_none() || found.len() > ENTRIES_MAX {
            return Ok(found);
        }
        after = next;
    }
}

/// Holds the slot until the client has read the page. If the body were passed in one piece, the connection would copy it immediately.
pub(crate) fn in_pieces<T: 'static>(body: BoxBody, slot: T) -> BoxBody {
    let mut rest = match body.try_into_bytes() {
        Ok(bytes) => bytes,
        Err(body) => return body,
    };
    let pieces = std::iter::from_fn(move || {
        let _held = &slot;
        (!rest.is_empty()).then(|| Ok::<Bytes, Infallible>(rest.split_to(rest.len().min(PIECE_BYTES))))
    });
    BoxBody::new(BodyStream::new(stream::iter(pieces)))
}

fn room(session: &Session, language: Language) -> Option<Text> {
    let quota = session.state.quota_bytes(&session.account)?;
    let used =
        session.state.files.usage(&session.account).bytes + session.state.uploads.partial_bytes(&session.account);
    Some(
        language
            .text("files.room")
            .with("left", language.size(quota.saturating_sub(used)))
            .with("quota", language.size(quota)),
    )
}

/// The address of a folder's page.
pub(super) fn folder_address(folder: &str) -> String {
    if folder.is_empty() { FILES.to_owned() } else { format!("{FILES}{}/", encode(folder)) }
}

/// The folder that contains a file.
pub(super) fn folder_of(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(folder, _)| folder)
}

fn above(folder: &str, language: Language) -> Vec<(String, String)> {
    let mut above = vec![(language.text("frame.files").to_string(), folder_address(""))];
    let ends = folder.match_indices('/').map(|(at, _)| at).chain((!folder.is_empty()).then_some(folder.len()));
    let mut begin = 0;
    let joined = ends.clone().count().saturating_sub(ABOVE_MAX);
    // More distant ancestors share one link.
    for end in ends.skip(joined) {
        above.push((folder[begin..end].to_owned(), folder_address(&folder[..end])));
        begin = end + 1;
    }
    above
}

fn download_address(path: &str) -> String {
    format!("/files/{}?download", encode(path))
}

impl Line {
    fn new(entered: &Permit, resumed: &ResumedDownloads, entry: Entry, language: Language) -> Self {
        let folder = entered.path();
        let Entry { name, file, .. } = entry;
        let state = entered.state();
        let login = &entered.caller().login;
        let path = below(folder, &name);
        let Some(file) = file else {
            return Self { name, address: folder_address(&path), path, file: None };
        };
        // A file that a step has made from an upload has the same transfer, but other contents.
        let sent = SentFile::of(state, login, file.transfer).filter(|sent| sent.contents == file.blob);
        let is_new = state.login(login).is_some_and(|login| {
            login.allows(Right::Read, &path) && Origins::of(state, login, resumed, folder).is_new(&file)
        });
        let facts = FileFacts {
            bytes: file.length,
            is_available: flotilla_model::contents::is_available(state, file.blob),
            modified_ms: file.modified_ms(),
            modified: rfc3339(file.modified_ms()),
            is_new,
            sent: sent.filter(|_| !is_new).map(|sent| (sent.id, Status::of(language, &sent.status))),
        };
        Self { name, address: download_address(&path), path, file: Some(facts) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn breadcrumbs_link_to_the_ancestor_folders() {
        let of = |folder: &str| {
            above(folder, Language::english()).into_iter().map(|(name, at)| format!("{name} {at}")).collect::<Vec<_>>()
        };
        assert_eq!(of(""), ["Files /web/files/"]);
        assert_eq!(of("a/b c"), ["Files /web/files/", "a /web/files/a/", "b c /web/files/a/b%20c/"]);
        assert_eq!((folder_of("a/b/c"), folder_of("c")), ("a/b", ""));
    }
}
