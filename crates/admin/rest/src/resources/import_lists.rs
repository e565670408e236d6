//! The lists to which the approvals of imports are bound, as requests and responses have them.

use std::collections::BTreeMap;

use flotilla_api::{ImportListView, ImportRequest};
use flotilla_model::approvals::requires_import_list;
use flotilla_model::migration::ImportList;
use flotilla_model::{AccountName, FilePath, Sha256, State, partners};

use crate::error::ApiError;

pub(super) fn view(list: &ImportList) -> ImportListView {
    let ImportList { files, remove, folders } = list.clone();
    ImportListView { files, remove, folders }
}

/// The lists for these accounts. If lists are required, an account without one gets an empty list.
pub(super) fn of_request(
    state: &State,
    request: &ImportRequest,
    sources: &[(AccountName, String)],
) -> Result<BTreeMap<AccountName, ImportList>, ApiError> {
    if serde_json::to_vec(&request.lists).is_ok_and(|json| json.len() > ImportList::BYTES_MAX) {
        let detail = format!("the lists of one request can have at most {} bytes", ImportList::BYTES_MAX);
        return Err(ApiError::invalid("lists", detail).remedy("import in parts, for example with --exclude"));
    }
    let mut lists = BTreeMap::new();
    for (account, _) in sources {
        let given = request.lists.get(account.as_str()).map(parse).transpose()?;
        if let Some(list) = given.or_else(|| requires_import_list(state).then(ImportList::default)) {
            lists.insert(account.clone(), list);
        }
    }
    Ok(lists)
}

fn parse(view: &ImportListView) -> Result<ImportList, ApiError> {
    let mut files = BTreeMap::new();
    for (path, sha256) in &view.files {
        let sha256 =
            Sha256::parse(sha256).ok_or_else(|| ApiError::invalid("lists", "a SHA-256 has 64 hexadecimal digits"))?;
        files.insert(parse_path(path)?, sha256.to_string());
    }
    Ok(ImportList {
        files,
        remove: view.remove.iter().map(String::as_str).map(parse_path).collect::<Result<_, _>>()?,
        folders: view.folders.iter().map(String::as_str).map(parse_path).collect::<Result<_, _>>()?,
    })
}

fn parse_path(text: &str) -> Result<String, ApiError> {
    let path = FilePath::parse(text).map_err(|error| ApiError::invalid("lists", format!("{text:.300?}: {error}")))?;
    Ok(partners::composed_alias(path.as_str()))
}
