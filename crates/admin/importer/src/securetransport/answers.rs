//! Joins the pages of SecureTransport's lists, and proves that none is missing.
//!
//! Lists are read without filters, because the server ignores some of them without an error.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use serde_json::Value;

use super::fields::text_of;

const OBJECTS_MAX: usize = 200_000;
const BYTES_MAX: usize = 256 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Resource {
    Accounts,
    BusinessUnits,
    Certificates,
    LoginRestrictionPolicies,
    Sites,
    Subscriptions,
    Routes,
}

impl Resource {
    pub const ALL: [Self; 7] = [
        Self::Accounts,
        Self::BusinessUnits,
        Self::Certificates,
        Self::LoginRestrictionPolicies,
        Self::Sites,
        Self::Subscriptions,
        Self::Routes,
    ];

    /// The path below `/api/v2.0/`.
    pub fn path(self) -> &'static str {
        match self {
            Self::Accounts => "accounts",
            Self::BusinessUnits => "businessUnits",
            Self::Certificates => "certificates",
            Self::LoginRestrictionPolicies => "loginRestrictionPolicies",
            Self::Sites => "sites",
            Self::Subscriptions => "subscriptions",
            Self::Routes => "routes",
        }
    }

    /// The field by which other objects refer to one of these.
    fn key(self) -> &'static str {
        match self {
            Self::Accounts | Self::BusinessUnits | Self::LoginRestrictionPolicies => "name",
            Self::Certificates | Self::Sites | Self::Subscriptions | Self::Routes => "id",
        }
    }
}

/// Why the answers are not a complete configuration. No message quotes an answer, which may hold secrets.
#[derive(Debug, thiserror::Error)]
pub enum AnswerError {
    #[error("the answer for {list} is not JSON with resultSet.totalCount and result (line {line}, column {column})")]
    Malformed { list: &'static str, line: usize, column: usize },
    #[error("an entry of {list} has no {key}: save the answers without the parameter fields")]
    Unnamed { list: &'static str, key: &'static str },
    #[error("the pages of {0} overlap or count differently: read them again while nobody changes the old server")]
    Inconsistent(&'static str),
    #[error("only {read} of the {total} {list} were read: a page is missing")]
    Incomplete { list: &'static str, read: usize, total: usize },
    #[error("there is no answer for {0}")]
    Missing(&'static str),
    #[error("the answers have more than {OBJECTS_MAX} entries in a list, or more than {BYTES_MAX} bytes")]
    TooLarge,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Page {
    result_set: Counts,
    result: Vec<Value>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Counts {
    total_count: usize,
}

/// The objects of a list by their keys, so that the order of the pages does not matter.
struct List {
    total: usize,
    objects: BTreeMap<String, Value>,
}

/// Everything that was read from the server. `Debug` is missing because of the password digests.
#[derive(Default)]
pub struct Answers {
    /// The operator's statement that no rule outside these lists limits an account.
    pub has_no_server_rules: bool,
    lists: BTreeMap<Resource, List>,
    exports: BTreeMap<String, String>,
    bytes: usize,
}

impl Answers {
    fn count(&mut self, bytes: usize) -> Result<(), AnswerError> {
        self.bytes += bytes;
        if self.bytes > BYTES_MAX { Err(AnswerError::TooLarge) } else { Ok(()) }
    }

    /// Adds a page. Returns the offset of the next one, or `None` if the list is complete.
    ///
    /// A short page does not end a list, because a server may have a lower limit than the request.
    pub fn add_page(&mut self, resource: Resource, body: &[u8]) -> Result<Option<usize>, AnswerError> {
        let name = resource.path();
        let key = resource.key();
        self.count(body.len())?;
        let page: Page = serde_json::from_slice(body).map_err(|error| AnswerError::Malformed {
            list: name,
            line: error.line(),
            column: error.column(),
        })?;
        let total = page.result_set.total_count;
        if total > OBJECTS_MAX {
            return Err(AnswerError::TooLarge);
        }
        let list = self.lists.entry(resource).or_insert(List { total, objects: BTreeMap::new() });
        let is_empty = page.result.is_empty();
        for object in page.result {
            let id = text_of(&object, key).to_owned();
            if id.is_empty() {
                return Err(AnswerError::Unnamed { list: name, key });
            }
            if list.objects.insert(id, object).is_some() {
                return Err(AnswerError::Inconsistent(name));
            }
        }
        match list.objects.len() {
            read if list.total != total || read > total => Err(AnswerError::Inconsistent(name)),
            read if read == total => Ok(None),
            read if is_empty => Err(AnswerError::Incomplete { list: name, read, total }),
            read => Ok(Some(read)),
        }
    }

    /// The ids of the SSH login keys, whose contents the list lacks. Each id is safe in a URL and in a file name.
    pub fn key_ids(&self) -> BTreeSet<String> {
        let is_key = |object: &&Value| (text_of(object, "usage"), text_of(object, "type")) == ("login", "ssh");
        let is_plain =
            |id: &&str| id.len() <= 64 && id.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        let ids = self.all(Resource::Certificates).filter(is_key).map(|object| text_of(object, "id"));
        ids.filter(is_plain).map(str::to_owned).collect()
    }

    /// Adds the export of a key: the multipart answer, or only the key.
    pub fn add_key(&mut self, id: &str, body: &[u8]) -> Result<(), AnswerError> {
        self.count(body.len())?;
        self.exports.insert(id.to_owned(), String::from_utf8_lossy(body).into_owned());
        Ok(())
    }

    pub(super) fn check_complete(&self) -> Result<(), AnswerError> {
        for resource in Resource::ALL {
            let List { total, objects } = self.lists.get(&resource).ok_or(AnswerError::Missing(resource.path()))?;
            if objects.len() < *total {
                return Err(AnswerError::Incomplete { list: resource.path(), read: objects.len(), total: *total });
            }
        }
        Ok(())
    }

    pub(super) fn all(&self, resource: Resource) -> impl Iterator<Item = &Value> {
        self.lists.get(&resource).into_iter().flat_map(|list| list.objects.values())
    }

    /// Finds an account, a business unit or a policy by its name, and any other object by its id.
    pub(super) fn get(&self, resource: Resource, key: &str) -> Option<&Value> {
        self.lists.get(&resource)?.objects.get(key)
    }

    pub(super) fn export(&self, id: &str) -> Option<&str> {
        self.exports.get(id).map(String::as_str)
    }
}
