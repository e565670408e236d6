//! `files`: what accounts have, for who looks after them. Contents do not pass here.

use actix_web::web;
use flotilla_client::api::{Done, FileList, FileName, FileQuery, FileView, from_ms};
use flotilla_model::{AccountName, Command, FilePath, FileRecord, Sha256, State};

use super::{SCANNED_ROWS_MAX, done, name_in_path, page_size};
use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::listing::{Found, Part, SortKey, select};
use crate::problems::Code;
use crate::server::{OperateOf, ReadOf};

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Accounts);
    routes.get("/files", list).named("listFiles", "Files of accounts, by account and path");
    routes
        .delete("/files", remove)
        .named("deleteFile", "Deletes a file of an account")
        .explained("As its partner would. Steps that are running continue.")
        .refuses(&[Code::VersionConflict]);
}

pub(crate) async fn list(
    admin: web::Data<Admin>,
    ReadOf(scope): ReadOf,
    query: web::Query<FileQuery>,
) -> Result<web::Json<FileList>, ApiError> {
    let limit = page_size(query.limit)?;
    let account = query.account.as_deref().map(name_in_path).transpose()?;
    let after = query.cursor.as_deref().map(parse_cursor).transpose()?;
    let state = admin.view().state;
    // A cursor names a file, too: a delegate's is one of theirs.
    let mut rows = state.files_after(account.as_ref(), after).filter(|(owner, ..)| scope.covers(owner));
    let mut page = FileList::default();
    for (owner, path, file) in rows.by_ref().take(SCANNED_ROWS_MAX) {
        page.next_cursor = Some(format!("{owner}/{path}"));
        let is_named = query.contains.as_deref().is_none_or(|part| path.as_str().contains(part));
        if is_named {
            let view = describe(&state, owner, &path, file);
            if !(query.unavailable && view.is_available) {
                page.items.push(view);
            }
        }
        if page.items.len() == limit {
            break;
        }
    }
    if rows.next().is_none() {
        page.next_cursor = None;
    }
    Ok(web::Json(page))
}

/// For people: a part of an account's files, with the number of all that fit. Case does not matter.
pub(crate) async fn search(
    admin: &Admin,
    ReadOf(scope): ReadOf,
    (account, part_of_path): (&str, &str),
    part: Part,
) -> Result<Found<FileView>, ApiError> {
    let (account, wanted, state) = (name_in_path(account)?, part_of_path.trim().to_lowercase(), admin.view().state);
    scope.require(&account)?;
    let found = move || {
        let rows = state.files_after(Some(&account), None);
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

pub(crate) async fn remove(
    admin: web::Data<Admin>,
    OperateOf(caller, scope): OperateOf,
    query: web::Query<FileName>,
) -> Result<web::Json<Done>, ApiError> {
    let account = name_in_path(&query.account)?;
    scope.require(&account)?;
    let path = FilePath::parse(&query.path).map_err(|error| ApiError::invalid("path", error.to_string()))?;
    let expected = query.sha256.as_deref().map(|text| {
        Sha256::parse(text).ok_or_else(|| ApiError::invalid("sha256", "this is not a SHA-256 of 64 hexadecimal digits"))
    });
    let command = Command::RemoveFile { account, path, expected: expected.transpose()? };
    Ok(done(&admin.change(&caller, command).await?))
}

/// Names of accounts have no slash.
fn parse_cursor(text: &str) -> Result<(AccountName, FilePath), ApiError> {
    let parse = |(owner, path)| Some((AccountName::parse(owner).ok()?, FilePath::parse(path).ok()?));
    let cursor = text.split_once('/').and_then(parse);
    cursor.ok_or_else(|| ApiError::invalid("cursor", "this is the next_cursor of no page"))
}

fn describe(state: &State, account: &AccountName, path: &FilePath, file: &FileRecord) -> FileView {
    let nodes = state.blobs.get(&file.blob).map_or_else(Vec::new, |blob| blob.holders.clone());
    let is_available = state.objects.contains(&file.blob)
        || nodes.iter().any(|node| state.members.get(node).is_some_and(|member| member.is_up()));
    FileView {
        account: account.to_string(),
        path: path.to_string(),
        size_bytes: file.length,
        sha256: file.sha256.to_string(),
        modified_at: from_ms(file.modified_ms()),
        nodes,
        is_available,
    }
}
