//! Lists of users and groups: filters, pages, and the choice of attributes.

use std::collections::BTreeSet;

use flotilla_ldap::normal_dn;
use flotilla_model::{IntegrationName, Provisioned, ProvisionedKey, Provisioning};
use serde_json::{Value, json};

use crate::ScimError;
use crate::members::selected_member;
use crate::path::{Equality, compared, matches, parse_filter, parse_path};
use crate::rows::{document, kind_of, parse_id};
use crate::schema::{ResourceKind, field};

pub(crate) const PAGE_MAX: usize = 200;
const LIST_SCHEMA: &str = "urn:ietf:params:scim:api:messages:2.0:ListResponse";

pub(crate) fn list(total: usize, start: usize, items: &[Value]) -> Value {
    let schemas = [LIST_SCHEMA];
    json!({"schemas": schemas, "totalResults": total, "startIndex": start, "itemsPerPage": items.len(), "Resources": items})
}

/// `options` is the query of a GET as an object, or the body of a search.
pub(crate) fn search(
    tables: &Provisioning,
    provider: &IntegrationName,
    kinds: &[ResourceKind],
    base: &str,
    options: &Value,
) -> Result<String, ScimError> {
    let start = number(options, "startIndex", 1)?.max(1);
    let count = number(options, "count", PAGE_MAX)?.min(PAGE_MAX);
    let mut found = Vec::new();
    for &kind in kinds {
        let filter = match field(options, "filter") {
            Value::Null => Vec::new(),
            text => parse_filter(kind, text.as_str().unwrap_or_default())?,
        };
        let by_id = compared(&filter, "id").map(parse_id);
        let rows = tables.find(provider, index_key(kind, &filter));
        let rows =
            rows.filter(|(id, row)| kind_of(row) == Some(kind) && by_id.is_none_or(|wanted| wanted == Some(*id)));
        found.extend(rows.filter(|(id, row)| {
            filter.is_empty()
                || matches(&filter, &document(tables, *id, row, base, &filtered_users(tables, *id, &filter)))
        }));
    }
    // The trees of all groups on a page would take seven times the memory of their text.
    let page = found.iter().skip(start - 1).take(count);
    let page: Vec<_> = page.map(|(id, row)| shown(tables, *id, row, base, options).to_string()).collect();
    Ok(format!(
        r#"{{"Resources":[{}],"itemsPerPage":{},"schemas":["{LIST_SCHEMA}"],"startIndex":{start},"totalResults":{}}}"#,
        page.join(","),
        page.len(),
        found.len()
    ))
}

/// The users of a group that decide whether a filter matches it.
fn filtered_users(tables: &Provisioning, group: u64, filter: &[Equality]) -> Vec<u64> {
    let mut users = Vec::new();
    for comparison in filter {
        let Some((step, rest)) = comparison.path.split_first().filter(|(step, _)| step.attribute.0 == "members") else {
            continue;
        };
        let value = comparison.value.as_ref().filter(|_| rest.iter().all(|inner| inner.attribute.0 == "value"));
        match value.and_then(Value::as_str).map(str::to_lowercase).or_else(|| selected_member(&step.filter)) {
            Some(text) => users.extend(parse_id(&text).filter(|user| tables.is_member(group, *user))),
            None => return tables.members_of(group).collect(),
        }
    }
    users
}

/// A row with the attributes that the options choose. The members are only read if they are shown.
pub(crate) fn shown(tables: &Provisioning, id: u64, row: &Provisioned, base: &str, options: &Value) -> Value {
    let kind = kind_of(row).unwrap_or(ResourceKind::User);
    let has_members =
        kind == ResourceKind::Group && chosen(kind, json!({"members": []}), options)["members"].is_array();
    let users: Vec<u64> = if has_members { tables.members_of(id).collect() } else { Vec::new() };
    chosen(kind, document(tables, id, row, base, &users), options)
}

/// A provider looks each user up before it sends it, so these searches must not read all rows.
fn index_key(kind: ResourceKind, filter: &[Equality]) -> ProvisionedKey {
    match (kind, compared(filter, "externalId"), compared(filter, kind.name_attribute())) {
        (_, Some(id), _) => ProvisionedKey::ExternalId(id.to_owned()),
        (ResourceKind::User, _, name) => {
            name.map_or(ProvisionedKey::Users, |name| ProvisionedKey::UserName(name.to_lowercase()))
        }
        (ResourceKind::Group, _, name) => {
            name.map_or(ProvisionedKey::Groups, |name| ProvisionedKey::GroupName(normal_dn(name)))
        }
    }
}

/// A negative number counts as 0.
fn number(options: &Value, name: &str, default: usize) -> Result<usize, ScimError> {
    let number = match field(options, name) {
        Value::Null => return Ok(default),
        Value::String(text) => text.parse().ok(),
        other => other.as_i64(),
    };
    number
        .map(|number| usize::try_from(number).unwrap_or(0))
        .ok_or_else(|| ScimError::value(format!("{name} must be a whole number")))
}

/// Applies `attributes` and `excludedAttributes`.
fn chosen(kind: ResourceKind, mut document: Value, options: &Value) -> Value {
    for (option, keeps) in [("attributes", true), ("excludedAttributes", false)] {
        let texts: Vec<&str> = match field(options, option) {
            Value::String(text) if !text.is_empty() => text.split(',').collect(),
            Value::Array(texts) if !texts.is_empty() => texts.iter().filter_map(Value::as_str).collect(),
            _ => continue,
        };
        let names = |text: &str| match parse_path(kind, text) {
            Ok(Some(path)) => Some(path.iter().map(|step| step.attribute.0).collect()),
            _ => text.contains("meta").then(|| vec!["meta"]),
        };
        let mut paths: BTreeSet<Vec<&str>> = texts.into_iter().filter_map(names).collect();
        if keeps {
            paths.extend([vec!["id"], vec!["schemas"]]);
        }
        prune(&mut document, &paths.iter().map(Vec::as_slice).collect::<Vec<_>>(), keeps);
    }
    document
}

fn prune(value: &mut Value, paths: &[&[&str]], keeps: bool) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| prune(item, paths, keeps)),
        Value::Object(fields) => fields.retain(|name, inner| {
            let below: Vec<_> =
                paths.iter().filter(|path| path.first() == Some(&name.as_str())).map(|path| &path[1..]).collect();
            if below.is_empty() || below.iter().any(|rest| rest.is_empty()) {
                return below.is_empty() != keeps;
            }
            prune(inner, &below, keeps);
            true
        }),
        _ => {}
    }
}
