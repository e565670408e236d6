//! Reads only the parts of a request that take access away, so that no fault elsewhere in the request keeps a leaver in.

use flotilla_model::{IntegrationName, ProvisionedKey, Provisioning};
use serde_json::{Value, json};

use crate::lenient_json::LenientJson;
use crate::member_changes::MemberChanges;
use crate::patch::PatchVerb;
use crate::rows::parse_id;
use crate::schema::ResourceKind;

const RELEVANT_ATTRIBUTES: [&str; 4] = ["active", "members", "userName", "externalId"];

/// One change of one attribute. `selector` is the rest of the path after the attribute's name.
struct AttributeChange<'a> {
    verb: PatchVerb,
    name: &'a str,
    selector: &'a str,
    value: &'a LenientJson,
}

/// A PUT or PATCH without the parts that cannot be read. Such a reading must never give access.
pub(crate) struct LenientRequest<'a> {
    schema: String,
    changes: Vec<AttributeChange<'a>>,
}

impl<'a> LenientRequest<'a> {
    pub(crate) fn read(kind: ResourceKind, method: &str, body: &'a LenientJson) -> Self {
        let mut request = Self { schema: kind.urn(), changes: Vec::new() };
        if method == "PUT" && body.field("displayName").as_str().is_some() && body.field("members").is_null() {
            request.note(PatchVerb::Remove, "members", &LenientJson::Null);
        }
        // The members in a PATCH of SCIM 1.1 are no complete list.
        request.note(if method == "PUT" { PatchVerb::Replace } else { PatchVerb::Add }, "", body);
        let operations = if matches!(body, LenientJson::List(_)) { body } else { body.field("Operations") };
        for operation in operations.as_list() {
            let value = operation.field("value");
            let verb = match operation.field("op").as_str().unwrap_or_default().trim().to_lowercase().as_str() {
                "remove" => PatchVerb::Remove,
                "replace" if !value.is_null() || operation.fields().any(|(name, _)| name == "value") => {
                    PatchVerb::Replace
                }
                _ => PatchVerb::Add,
            };
            request.note(verb, operation.field("path").as_str().unwrap_or_default(), value);
        }
        request
    }

    /// The depth of the recursion is that of the body, which the JSON parser limits.
    fn note(&mut self, verb: PatchVerb, path: &'a str, value: &'a LenientJson) {
        let qualified = path.split_at_checked(self.schema.len());
        let path =
            qualified.filter(|(start, _)| start.eq_ignore_ascii_case(&self.schema)).map_or(path, |(_, rest)| rest);
        let path = path.trim_matches([':', '/', ' ']);
        if path.is_empty() {
            for (name, inner) in value.fields() {
                self.note(verb, name, inner);
            }
            return;
        }
        let (name, selector) = path.split_at(path.find(['[', ' ']).unwrap_or(path.len()));
        if RELEVANT_ATTRIBUTES.iter().any(|relevant| relevant.eq_ignore_ascii_case(name)) {
            self.changes.push(AttributeChange { verb, name, selector, value });
        }
    }

    /// The last value that the request gives an attribute.
    fn assigned(&self, name: &str) -> Option<&'a str> {
        let last =
            self.changes.iter().rfind(|one| one.verb != PatchVerb::Remove && one.name.eq_ignore_ascii_case(name));
        last?.value.as_str()
    }

    /// The attributes that tell a user from a namesake.
    pub(crate) fn identity(&self) -> Value {
        json!({"userName": self.assigned("userName"), "externalId": self.assigned("externalId")})
    }

    pub(crate) fn deactivates(&self) -> bool {
        let changes = self.changes.iter().filter(|one| one.name.eq_ignore_ascii_case("active"));
        changes.rev().find_map(|one| switch(one.value)) == Some(false)
    }

    /// The present members of `group` whom the request removes.
    pub(crate) fn leavers(&self, tables: &Provisioning, provider: &IntegrationName, group: u64) -> Vec<u64> {
        let user = |text: &str| {
            let by_key = |key| tables.find(provider, key).next().map(|(id, _)| id);
            parse_id(&text.trim().to_lowercase())
                .or_else(|| by_key(ProvisionedKey::ExternalId(text.to_owned())))
                .or_else(|| by_key(ProvisionedKey::UserName(text.to_lowercase())))
        };
        let mut staying = MemberChanges::new(tables, provider, Some(group));
        for change in self.changes.iter().filter(|one| one.name.eq_ignore_ascii_case("members")) {
            let entries = change.value.as_list();
            let named: Vec<&str> = entries.iter().filter_map(member_name).collect();
            let users = named.iter().copied().filter_map(user);
            match (change.verb, change.selector) {
                (PatchVerb::Remove, "") if change.value.is_null() => staying.clear(),
                (PatchVerb::Remove, "") => staying.remove(users),
                (PatchVerb::Remove, selector) => remove_selected(&mut staying, selector, user),
                // A list in which no entry can be read may be no list of members at all.
                (PatchVerb::Replace, "") if entries.is_empty() || !named.is_empty() => {
                    staying.clear();
                    staying.add(users);
                }
                _ => staying.add(users),
            }
            // SCIM 1.1 marks each leaver.
            let is_leaver = |entry: &&LenientJson| {
                entry.field("operation").as_str().is_some_and(|verb| verb.trim().eq_ignore_ascii_case("delete"))
            };
            staying.remove(entries.iter().filter(is_leaver).filter_map(member_name).filter_map(user));
        }
        staying.leavers()
    }
}

fn switch(value: &LenientJson) -> Option<bool> {
    match value {
        LenientJson::Null | LenientJson::OtherNumber => None,
        LenientJson::Switch(is_on) => Some(*is_on),
        LenientJson::Text(text) if &**text == "0" => Some(false),
        LenientJson::Text(text) => text.trim().to_lowercase().parse().ok(),
        LenientJson::List(items) => items.first().and_then(switch),
        LenientJson::Object(_) => switch(value.field("value")).or_else(|| switch(value.field("active"))),
    }
}

fn member_name(entry: &LenientJson) -> Option<&str> {
    let text = entry.as_str().or_else(|| ["value", "id"].into_iter().find_map(|name| entry.field(name).as_str()));
    text.or_else(|| entry.field("$ref").as_str()?.rsplit('/').next())
}

/// Removes the members that a filter names, also with `or` and with operators other than `eq`.
fn remove_selected(staying: &mut MemberChanges<'_>, selector: &str, user: impl Fn(&str) -> Option<u64>) {
    let words: Vec<_> = selector.split([' ', '[', ']', '(', ')', '"', '\'']).filter(|word| !word.is_empty()).collect();
    let lower = words.join(" ").to_lowercase();
    let lower: Vec<_> = lower.split(' ').collect();
    match lower[..] {
        ["value", "pr"] | ["type", "eq", "user"] => staying.clear(),
        ["value", "ne", other] | ["not", "value", "eq", other] => {
            if let Some(other) = user(other) {
                let kept = staying.contains(other).then_some(other);
                staying.clear();
                staying.add(kept);
            }
        }
        // The removal of a sub-attribute leaves the member in the group.
        _ if lower.contains(&"not") || selector.contains("].") => {}
        _ => {
            for (comparison, operand) in lower.windows(2).zip(words.iter().skip(2)) {
                if let ["value" | "display", "eq" | "co" | "sw" | "ew"] = comparison
                    && let Some(id) = user(operand)
                {
                    staying.remove([id]);
                }
            }
        }
    }
}
