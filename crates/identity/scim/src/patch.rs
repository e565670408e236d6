//! PATCH (RFC 7644, section 3.5.2), including the forms that Entra ID and Okta send.

use std::collections::HashSet;

use serde_json::{Value, json};

use crate::ScimError;
use crate::member_changes::MemberChanges;
use crate::members::{member_entry, selected_member};
use crate::path::{PathStep, matches, parse_path};
use crate::rows::{ATTRIBUTES_BYTES_MAX, parse_id};
use crate::schema::{NOT_STORED, ResourceKind, Shape, field, find, normalised};

const OPERATIONS_MAX: usize = 1000;
/// The entries of lists that all operations together may search. Each operation can search all nested groups and a few users.
const SEARCHED_ENTRIES_MAX: usize = 1_100_000;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum PatchVerb {
    Add,
    Replace,
    Remove,
}

/// An unknown attribute is skipped if the request has known ones too, because it must not keep a leaver active.
/// The users of a group are in `members`, and not in `document`.
pub(crate) fn patch(
    kind: ResourceKind,
    document: &mut Value,
    members: &mut MemberChanges<'_>,
    base: &str,
    request: &Value,
    ignored: &mut Vec<String>,
) -> Result<(), ScimError> {
    let operations = field(request, "Operations").as_array().filter(|all| (1..=OPERATIONS_MAX).contains(&all.len()));
    let operations =
        operations.ok_or_else(|| ScimError::bad("invalidSyntax", format!("give 1 to {OPERATIONS_MAX} Operations")))?;
    let mut has_known = false;
    let mut searched = 0;
    for operation in operations {
        let verb = match field(operation, "op").as_str().map(str::to_lowercase).as_deref() {
            Some("add") => PatchVerb::Add,
            Some("replace") => PatchVerb::Replace,
            Some("remove") => PatchVerb::Remove,
            _ => return Err(ScimError::bad("invalidSyntax", "op must be add, replace or remove")),
        };
        let targets = match (field(operation, "path"), field(operation, "value")) {
            (Value::String(_), Value::Null) if verb != PatchVerb::Remove && operation.get("value").is_none() => {
                return Err(ScimError::value("add and replace need a value"));
            }
            (Value::String(path), _) if ["id", "meta", "groups"].contains(&path.as_str()) => {
                return Err(ScimError::bad("mutability", format!("{path} is read-only")));
            }
            (Value::String(path), value) => vec![(path, value)],
            (Value::Null, Value::Object(values)) if verb != PatchVerb::Remove => values.iter().collect(),
            _ => return Err(ScimError::bad("noTarget", "the operation needs a path")),
        };
        for (text, value) in targets.into_iter().filter(|(text, _)| !NOT_STORED.contains(&text.as_str())) {
            match parse_path(kind, text)? {
                Some(path) => {
                    let users = selected_users(members, &path, verb, value);
                    if let Some(Value::Array(items)) = path.first().and_then(|step| document.get_mut(step.attribute.0))
                    {
                        items.extend(users.into_iter().map(|id| member_entry(ResourceKind::User, id, base)));
                        searched += items.len();
                    }
                    if searched > SEARCHED_ENTRIES_MAX {
                        return Err(too_much_searching());
                    }
                    change(document, &path, verb, value, ignored)?;
                    members.take_from(document);
                    has_known = true;
                }
                None => ignored.push(text.clone()),
            }
        }
    }
    match ignored.first().filter(|_| !has_known) {
        Some(unknown) => Err(ScimError::bad(
            "invalidPath",
            format!("there is no attribute {unknown}: remove it from the provider's mapping"),
        )),
        None => Ok(()),
    }
}

fn too_much_searching() -> ScimError {
    let detail = format!("the operations search more than {SEARCHED_ENTRIES_MAX} entries: send fewer in one request");
    ScimError::bad("tooMany", detail)
}

/// Takes the users that an operation may remove or change out of `members`. Returns those that it has to find in the document.
fn selected_users(members: &mut MemberChanges<'_>, path: &[PathStep], verb: PatchVerb, value: &Value) -> Vec<u64> {
    let Some((step, rest)) = path.split_first().filter(|(step, _)| step.attribute.0 == "members") else {
        return Vec::new();
    };
    if let Some(text) = selected_member(&step.filter) {
        let user = parse_id(&text).filter(|user| members.contains(*user));
        members.remove(user);
        return Vec::from_iter(user);
    }
    if !step.filter.is_empty() || !rest.is_empty() {
        return Vec::from_iter(members.take_all());
    }
    match verb {
        PatchVerb::Add => {}
        PatchVerb::Remove if !value.is_null() => {
            let given = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
            members.remove(given.iter().filter_map(|entry| parse_id(field(entry, "value").as_str()?)));
        }
        PatchVerb::Remove | PatchVerb::Replace => members.clear(),
    }
    Vec::new()
}

/// `parent` is an object or `null`, because only normalised values are stored in it.
fn change(
    parent: &mut Value,
    path: &[PathStep],
    verb: PatchVerb,
    value: &Value,
    ignored: &mut Vec<String>,
) -> Result<(), ScimError> {
    let Some((step, rest)) = path.split_first() else { return Ok(()) };
    let (name, shape) = step.attribute;
    let Shape::List(known) = shape else {
        return change_within(&mut parent[name], (name, shape), rest, verb, value, ignored);
    };
    let mut items = entries(parent[name].take());
    if step.filter.is_empty() && rest.is_empty() {
        change_list(&mut items, verb, entries(normalised(step.attribute, value, ignored)?), value.is_null());
    } else {
        // Entra ID sets `emails[type eq "work"].value` although no such entry exists.
        if verb != PatchVerb::Remove && !items.iter().any(|item| matches(&step.filter, item)) {
            items.push(
                step.filter.iter().filter_map(|one| Some((one.path.first()?.attribute.0, json!(one.value)))).collect(),
            );
        }
        // Each selected entry gets its own copy of the value.
        let copies = items.iter().filter(|item| matches(&step.filter, item)).count();
        if verb != PatchVerb::Remove && copies > 1 && copies * value.to_string().len() > ATTRIBUTES_BYTES_MAX {
            return Err(ScimError::value(format!("the changes of {name} have more than {ATTRIBUTES_BYTES_MAX} bytes")));
        }
        for item in items.iter_mut().filter(|item| matches(&step.filter, item)) {
            change_within(item, (name, Shape::Object(known)), rest, verb, value, ignored)?;
        }
        items.retain(|item| !item.is_null());
    }
    parent[name] = items.into();
    Ok(())
}

fn change_within(
    target: &mut Value,
    attribute: (&'static str, Shape),
    rest: &[PathStep],
    verb: PatchVerb,
    value: &Value,
    ignored: &mut Vec<String>,
) -> Result<(), ScimError> {
    match (attribute.1, value) {
        _ if !rest.is_empty() => change(target, rest, verb, value, ignored)?,
        _ if verb == PatchVerb::Remove => *target = Value::Null,
        // The sub-attributes that are not given stay.
        (Shape::Object(known), Value::Object(given)) => {
            let new = normalised(attribute, value, ignored)?;
            for (name, _) in given.keys().filter_map(|key| find(known, key)) {
                target[name] = new[name].clone();
            }
        }
        _ => *target = normalised(attribute, value, ignored)?,
    }
    Ok(())
}

fn entries(list: Value) -> Vec<Value> {
    if let Value::Array(items) = list { items } else { Vec::new() }
}

fn change_list(items: &mut Vec<Value>, verb: PatchVerb, given: Vec<Value>, has_no_value: bool) {
    match verb {
        PatchVerb::Replace => *items = given,
        PatchVerb::Remove if has_no_value => items.clear(),
        // Entra ID names the members to remove in the value, and not in the path.
        PatchVerb::Remove => {
            let identity = |item: &Value| item.get("value").unwrap_or(item).clone();
            let named: HashSet<_> = given.iter().map(identity).collect();
            items.retain(|item| !named.contains(&identity(item)));
        }
        PatchVerb::Add => {
            let new: HashSet<_> = given.iter().collect();
            items.retain(|item| !new.contains(item));
            if given.iter().any(|item| item["primary"] == true) {
                items.iter_mut().filter_map(|item| item.get_mut("primary")).for_each(|primary| *primary = false.into());
            }
            items.extend(given);
        }
    }
}
