//! `files`: lets administrators list and delete the files of accounts. `file_contents` serves their contents.

use actix_web::web;
use flotilla_api::{Done, FileList, FileName, FileQuery, FileView, from_ms};
use flotilla_model::contents::{self, ReferenceId};
use flotilla_model::{AccountName, Command, FilePath, FileRecord, RemoveFile, Sha256, State};

use super::{SCANNED_ROWS_MAX, done, name_in_path, page_size, unavailable_files};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::listing::{Found, Part, SortKey, select};
use crate::problems::Code;
use crate::server::{OperateOf, ReadOf, Scope};

/// A page reaches this limit only if its paths exceed the current maximum path length.
const PAGE_BYTES_MAX: usize = 4 << 20;

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Accounts);
    routes.get("/files", list).named("listFiles", "The files of accounts, sorted by account and path");
    routes
        .delete("/files", remove)
        .named("deleteFile", "Deletes a file of an account")
        .explained("Has the same effect as a deletion by the partner. Running steps continue.")
        .refuses(&[Code::VersionConflict]);
    routes
        .delete("/files/unavailable/{id}", unavailable_files::remove)
        .named("deleteUnavailableFile", "Deletes an unavailable file outside the folders")
        .explained("The id is a `holder.id` from the list of files. A run or an upload that has the file ends.")
        .refuses(&[Code::VersionConflict, Code::WrongState]);
}

pub(crate) async fn list(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    query: web::Query<FileQuery>,
) -> Result<web::Json<FileList>, ApiError> {
    let limit = page_size(query.limit)?;
    let account = query.account.as_deref().map(name_in_path).transpose()?;
    let has_all_holders = query.unavailable && matches!(scope, Scope::All);
    let beyond_folders = query.cursor.as_deref().and_then(ReferenceId::parse).filter(|_| has_all_holders);
    let cursor = query.cursor.as_deref().filter(|_| beyond_folders.is_none());
    let cursor = cursor.map(Cursor::parse).transpose()?.unwrap_or_default();
    let state = admin.view().state;
    let query = query.into_inner();
    let found = move || {
        // A cursor reveals a file name, so a delegate's cursor must point to a file in their scope.
        let rows =
            state.files.files_after(account.as_ref(), cursor.after.clone()).filter(|(owner, ..)| scope.covers(owner));
        let mut rows = rows.skip(cursor.skipped).take_while(|_| beyond_folders.is_none());
        let mut page = FileList::default();
        let mut cursor = cursor;
        let mut bytes = 0;
        for (owner, path, file) in rows.by_ref().take(SCANNED_ROWS_MAX) {
            cursor.pass(owner, &path);
            let is_named = query.contains.as_deref().is_none_or(|part| path.as_str().contains(part));
            if is_named {
                let view = describe(&state, owner, &path, file);
                if !(query.unavailable && view.is_available) {
                    bytes += view.path.len();
                    page.items.push(view);
                }
            }
            if page.items.len() == limit || bytes > PAGE_BYTES_MAX {
                break;
            }
        }
        page.next_cursor = rows.next().map(|_| cursor.text());
        if has_all_holders && page.next_cursor.is_none() {
            unavailable_files::fill(&mut page, &state, &query, account.as_ref(), beyond_folders, limit);
        }
        page
    };
    web::block(found).await.map(web::Json).map_err(|error| ApiError::internal(error.to_string()))
}

/// Returns a page of an account's matching files and the total number of matches, for the console. The search ignores case.
pub async fn search(
    admin: &Admin,
    guard: ReadOf,
    account: &str,
    part_of_path: &str,
    part: Part,
) -> Result<Found<FileView>, ApiError> {
    search_below(admin, guard, account, "", part_of_path, part).await
}

/// Like [`search`], in a folder and its subfolders. The top folder is empty.
pub async fn search_below(
    admin: &Admin,
    ReadOf(scope): ReadOf,
    account: &str,
    folder: &str,
    part_of_path: &str,
    part: Part,
) -> Result<Found<FileView>, ApiError> {
    let prefix = if folder.is_empty() { String::new() } else { format!("{folder}/") };
    let account = name_in_path(account)?;
    let wanted = part_of_path.trim().to_lowercase();
    let state = admin.view().state;
    scope.require(&account)?;
    let found = move || {
        let rows = state.files.files_after(Some(&account), None);
        let rows = rows.filter(|(_, path, _)| path.as_str().starts_with(&prefix));
        let rows = rows.filter(|(_, path, _)| wanted.is_empty() || path.as_str().to_lowercase().contains(&wanted));
        let found = select(rows, &part, |(_, path, file), column| match column {
            "size" => SortKey::Number(file.length),
            "time" => SortKey::Number(file.modified_ms()),
            _ => SortKey::Text(path.as_str()),
        });
        found.map(|(owner, path, file)| describe(&state, owner, &path, file))
    };
    web::block(found).await.map_err(|error| ApiError::internal(error.to_string()))
}

/// The names of the first folders in a folder, for the console. Shared folders are listed only at their owner.
pub async fn subfolders(
    admin: &Admin,
    ReadOf(scope): ReadOf,
    account: &str,
    folder: String,
    count: usize,
) -> Result<Vec<String>, ApiError> {
    let account: AccountName = name_in_path(account)?;
    scope.require(&account)?;
    let state = admin.view().state;
    let found = move || {
        let is_own =
            |name: &str| state.owner_of(&account, format!("{folder}/{name}").trim_start_matches('/')) == account;
        let entries = state.list_folder(&account, &folder, None);
        let folders = entries.filter(|(name, entry)| entry.folder().is_some() && is_own(name));
        folders.take(count).map(|(name, _)| name.to_owned()).collect::<Vec<_>>()
    };
    web::block(found).await.map_err(|error| ApiError::internal(error.to_string()))
}

pub async fn remove(
    admin: web::Data<Admin>,
    OperateOf(caller, _): OperateOf,
    query: web::Query<FileName>,
) -> Result<web::Json<Done>, ApiError> {
    let account = name_in_path(&query.account)?;
    // The permit must be judged on the latest shares.
    admin.fresh_view().await?;
    let path = FilePath::parse(&query.path).map_err(|error| ApiError::invalid("path", error.to_string()))?;
    let expected = query.sha256.as_deref().map(|text| {
        Sha256::parse(text).ok_or_else(|| ApiError::invalid("sha256", "this is not a SHA-256 of 64 hexadecimal digits"))
    });
    let command = Command::Files(RemoveFile { account, path, expected: expected.transpose()? });
    Ok(done(&admin.change(&caller, command).await?))
}

/// The end of a page, as `account/path`. An earlier release may have stored paths that are too long for a cursor. In that case, the cursor
/// is the last valid path, followed by a backslash and the number of paths to skip.
#[derive(Debug, Default, PartialEq)]
struct Cursor {
    after: Option<(AccountName, FilePath)>,
    skipped: usize,
}

impl Cursor {
    fn parse(text: &str) -> Result<Self, ApiError> {
        let invalid = || ApiError::invalid("cursor", "this is not a valid next_cursor");
        let (file, skipped) = text.split_once('\\').unwrap_or((text, "0"));
        // Account names contain no slash.
        let parse = |(owner, path)| Some((AccountName::parse(owner).ok()?, FilePath::parse(path).ok()?));
        let after = file.split_once('/').and_then(parse);
        let skipped = skipped.parse().map_err(|_| invalid())?;
        if after.is_some() || (file.is_empty() && skipped > 0) { Ok(Self { after, skipped }) } else { Err(invalid()) }
    }

    fn pass(&mut self, owner: &AccountName, path: &FilePath) {
        match FilePath::parse(path.as_str()) {
            Ok(path) => *self = Self { after: Some((owner.clone(), path)), skipped: 0 },
            Err(_) => self.skipped += 1,
        }
    }

    fn text(&self) -> String {
        let file = self.after.as_ref().map(|(owner, path)| format!("{owner}/{path}")).unwrap_or_default();
        if self.skipped == 0 { file } else { format!("{file}\\{}", self.skipped) }
    }
}

fn describe(state: &State, account: &AccountName, path: &FilePath, file: &FileRecord) -> FileView {
    let blob = state.contents.blob_of(file.blob);
    let nodes = state.contents.get(&blob).map_or_else(Vec::new, |blob| blob.holders.clone());
    FileView {
        account: account.to_string(),
        path: path.to_string(),
        size_bytes: file.length,
        sha256: file.sha256.to_string(),
        modified_at: from_ms(file.modified_ms()),
        nodes,
        is_available: contents::is_available(state, file.blob),
        is_imported: file.is_imported(),
        transfer: Some(file.transfer.recorded().0).filter(|id| *id > 0),
        holder: None,
    }
}

#[cfg(test)]
mod tests {
    use flotilla_model::{
        AdmitMember, Authority, BlobId, CreateCluster, EncodedCommand, FileStored, MemberRole, NodeId, NodeLost,
        NodeStarted, Password, Payload, Protocol, PutAccount, PutCondition, Release, SessionId,
    };

    use super::*;

    const NOW_MS: u64 = 1_800_000_000_000;
    const NODE: NodeId = NodeId(1);
    const SESSION: SessionId = SessionId(1);

    fn cluster_of_one_node() -> State {
        let text = str::to_owned;
        let now_ms = NOW_MS;
        let authority =
            Authority { fingerprint: text("ca"), certificate_pem: text("PEM"), node: None, added_ms: now_ms };
        let mut state = State::default();
        for command in [
            Command::Members(CreateCluster { id: 7, name: text("test"), parameters: Vec::new(), now_ms }),
            Command::Members(AdmitMember(AdmitMember {
                token: None,
                name: text("node1"),
                role: MemberRole::Full,
                mesh_address: text("node1:1"),
                admin_url: String::new(),
                transfer_url: String::new(),
                authority,
                zone: None,
                now_ms,
            })),
            Command::Members(NodeStarted(NodeStarted {
                node: NODE,
                session: SESSION,
                version: text("1.2.3"),
                mesh_address: text("node1:1"),
                admin_url: String::new(),
                transfer_url: String::new(),
                now_ms,
            })),
        ] {
            state.apply(&command).unwrap();
        }
        state.apply(&state.use_formats(Release::newest(), "test", now_ms)).unwrap();
        state
    }

    #[test]
    fn a_file_in_the_log_is_available_without_its_holder() {
        let mut state = cluster_of_one_node();
        let ann = AccountName::parse("ann").unwrap();
        let now_ms = NOW_MS;
        let path = |name: &str| FilePath::parse(name).unwrap();
        let stored = |name: &str, number: u8| {
            Command::from(FileStored {
                account: ann.clone(),
                path: path(name),
                blob: BlobId(number.into()),
                length: 3,
                sha256: Sha256([number; 32]),
                holders: vec![NODE],
                node: NODE,
                protocol: Protocol::Https,
                remote: String::new(),
                condition: PutCondition::Any,
                started_ms: now_ms,
                now_ms,
            })
        };
        let password = Some(Password::Hash("$argon2id$".to_owned()));
        let carried = Some(Payload::new(b"abc"));
        for command in [
            Command::Partners(PutAccount(PutAccount { password, ..PutAccount::new(ann.clone(), now_ms) })),
            stored("on-disk", 1),
            Command::WithContents { ciphertext: None, carried, command: EncodedCommand::new(&stored("in-log", 2)) },
            Command::Members(NodeLost { node: NODE, session: SESSION, reason: String::new(), now_ms }),
        ] {
            state.apply(&command).unwrap();
        }
        for (name, expected) in [("on-disk", false), ("in-log", true)] {
            let file = state.file(&ann, &path(name)).unwrap();
            assert_eq!(describe(&state, &ann, &path(name), file).is_available, expected, "{name}");
        }
    }

    #[test]
    fn a_cursor_can_point_past_overlong_paths() {
        for (text, path, skipped) in [("ann/in/x", Some("in/x"), 0), ("ann/in/x\\3", Some("in/x"), 3), ("\\1", None, 1)]
        {
            let cursor = Cursor::parse(text).unwrap();
            assert_eq!((cursor.after.as_ref().map(|(_, path)| path.as_str()), cursor.skipped), (path, skipped));
            assert_eq!(cursor.text(), text);
        }
        for wrong in ["", "ann", "ann/x\\y", "ann\\1", "\\0"] {
            assert!(Cursor::parse(wrong).is_err(), "{wrong}");
        }
    }
}
