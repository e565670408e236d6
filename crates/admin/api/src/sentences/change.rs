//! A change as its approver reads it. Every field of the description appears; only its words differ from those of the audit log.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_model::{
    ApprovalRequest, ChangeDescription, ChangeEffect, FieldChange, FieldChangeKind, RequestOutline, visible,
};

use super::fields::{field_value_in_words, lifted_limit, name_in_words};
use super::labels::label;
use super::notation;
use super::operations::operation_title;
use super::step::{Sentence, verb_of};
use crate::ChangeView;

/// The beginnings of subjects, and their words. The first that fits is used.
const SUBJECTS: [(&str, &str); 5] = [
    ("account ", "the partner "),
    ("route file.received of ", "the route of "),
    ("route file.received.", "the route "),
    ("shared route file.received", "the shared route without a name"),
    ("pgp-key ", "the OpenPGP key "),
];
/// The summary names this many partners. Each change names its own.
const PARTNERS_NAMED_MAX: usize = 10;

/// One change for people.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChangeWords {
    pub heading: String,
    pub sentences: Vec<String>,
}

impl ChangeView {
    pub fn in_words(&self) -> ChangeWords {
        let mut change = ChangeDescription::from(self.clone());
        change.subject = subject_in_words(&change.subject);
        let heading = change.heading();
        let mut fields = std::mem::take(&mut change.fields);
        let is_whole = change.effect != ChangeEffect::Change;
        // Everything new is enabled, so only the opposite is worth a sentence.
        fields.retain(|field| !(is_whole && field.field == "enabled" && field.new.as_deref() == Some("true")));
        // The heading of an integration begins with its type.
        let kind = self.subject.split(' ').next();
        fields.retain(|field| {
            !(is_whole && field.field == "type" && field.new.as_deref().or(field.old.as_deref()) == kind)
        });
        let mut sentences: Vec<_> = fields.iter().map(|field| visible(&sentence(field, is_whole))).collect();
        let is_in_heading = |name: &String| change.subject.split(' ').any(|word| word == name);
        if !(change.partners.count == 1 && change.partners.accounts.iter().any(is_in_heading)) {
            // Without fields, this is the sentence about the partners.
            sentences.extend(change.sentences());
        }
        ChangeWords { heading, sentences }
    }
}

fn subject_in_words(subject: &str) -> String {
    let known = SUBJECTS.iter().find_map(|(start, words)| Some(format!("{words}{}", subject.strip_prefix(start)?)));
    let (first, rest) = subject.split_once(' ').unwrap_or((subject, ""));
    // Subjects such as `node 2` and `four eyes` take no article.
    let is_bare = rest.is_empty()
        || ["the", "a", "four"].contains(&first)
        || subject.starts_with(|letter: char| letter.is_ascii_digit())
        || rest.starts_with(|letter: char| letter.is_ascii_digit());
    known.unwrap_or_else(|| if is_bare { subject.to_owned() } else { format!("the {subject}") })
}

/// `is_whole` is set if the subject is added or removed, so that its fields have only one side.
fn sentence(change: &FieldChange, is_whole: bool) -> String {
    let Some((kind, ("", number, setting))) = change.step.as_deref().zip(change.place_of_step()) else {
        let words = |value: &str| field_value_in_words(&change.field, value);
        let sentence = about(&name_in_words(&change.field), change, is_whole, &words);
        return if is_whole { sentence } else { sentence + lifted_limit(change) };
    };
    let step = |text: &str| step_in_words(text, number == 1);
    match (setting, change.old.as_deref(), change.new.as_deref()) {
        ("", Some(text), None) | ("", None, Some(text)) if is_whole => format!("Step {number}: {}.", step(text)),
        ("", None, Some(new)) => format!("Step {number} is added: {}.", step(new)),
        ("", Some(old), None) => format!("The former step {number} is removed: {}.", step(old)),
        _ => {
            let name = format!("Step {number} ({}), {}", verb_of(kind), label(kind, setting).to_lowercase());
            about(&name, change, false, &|value| field_value_in_words(setting, value))
        }
    }
}

fn about(name: &str, change: &FieldChange, is_whole: bool, words: &dyn Fn(&str) -> String) -> String {
    match (change.kind, change.old.as_deref().map(words), change.new.as_deref().map(words)) {
        (FieldChangeKind::Secret, ..) => {
            FieldChange { field: name.to_owned(), step: None, ..change.clone() }.sentence()
        }
        (FieldChangeKind::Entries, Some(old), Some(new)) => format!("{name}: adds “{new}”, and removes “{old}”."),
        (FieldChangeKind::Entries, Some(old), None) => format!("{name}: removes {old}."),
        (FieldChangeKind::Entries, None, Some(new)) => format!("{name}: adds {new}."),
        (_, Some(old), Some(new)) => format!("{name}: “{new}” instead of “{old}”."),
        (_, Some(old), None) if !is_whole => format!("{name}: no longer set; it was {old}."),
        (_, old, new) => format!("{name}: {}.", new.or(old).unwrap_or_default()),
    }
}

/// The route editor's sentence, with the settings that it leaves out. A step that the sentence could misrepresent stays as it is stored.
fn step_in_words(text: &str, is_first: bool) -> String {
    if text == "on-failure" {
        return "The following steps run only if a step fails".to_owned();
    }
    let Some((kind, settings)) = notation::step(text) else { return text.to_owned() };
    let mut texts = BTreeMap::new();
    for (name, values) in settings {
        let separator = if name == "arguments" { "\n" } else { "," };
        let is_unclear = |value: &String| {
            let splits = (values.len() > 1 || name == "arguments") && value.contains(separator);
            splits || value.is_empty() || value == "false" || value.starts_with('"')
        };
        if values.iter().any(is_unclear) {
            return text.to_owned();
        }
        // The editor's `key` of a webhook is one that was just typed.
        let name = if (kind, name.as_str()) == ("webhook", "key") { "keep_key".to_owned() } else { name };
        texts.insert(name, values.join(separator));
    }
    let Sentence { verb, rest, details } = Sentence::placed(kind, texts, is_first);
    if details.is_empty() { format!("{verb}{rest}") } else { format!("{verb}{rest} ({details})") }
}

/// The partners of all these changes, such as `2 partners: ann, bob`. `None` if there are none.
pub fn partners_affected<'a>(changes: impl IntoIterator<Item = &'a ChangeView>) -> Option<String> {
    named_partners_affected(changes, str::to_owned)
}

/// Like [`partners_affected`], with each account as `name_of` shows it.
pub fn named_partners_affected<'a>(
    changes: impl IntoIterator<Item = &'a ChangeView>,
    name_of: impl Fn(&str) -> String,
) -> Option<String> {
    let mut names = BTreeSet::<String>::new();
    let mut groups = BTreeSet::<&String>::new();
    let mut largest = 0_u64;
    for ChangeView { partners, fields, .. } in changes {
        names.extend(partners.accounts.iter().cloned());
        // The description names the members of a group, but a shared folder also affects its owner.
        let shares = fields.iter().filter(|field| field.field == "shared_folders");
        let shares =
            shares.flat_map(|field| field.old.iter().chain(&field.new)).filter_map(|text| notation::objects(text));
        names.extend(shares.flatten().filter_map(|mut share| share.remove("owner")).flatten());
        if partners.count > partners.accounts.len() as u64 {
            groups.extend(&partners.groups);
            largest = partners.count.max(largest);
        }
    }
    let groups = groups.into_iter().map(|group| format!("the group {group}"));
    let count = largest.max(names.len() as u64);
    let all: Vec<String> = groups.chain(names.iter().map(|name| name_of(name))).collect();
    let more = if all.len() > PARTNERS_NAMED_MAX { " and more" } else { "" };
    let named = visible(&all[..all.len().min(PARTNERS_NAMED_MAX)].join(", "));
    match count {
        0 => None,
        1 => Some(format!("1 partner: {named}")),
        // The members of a large group are not listed, so they may overlap with the others.
        _ if largest > 0 => Some(format!("at least {count} partners: {named}{more}")),
        _ => Some(format!("{count} partners: {named}{more}")),
    }
}

/// Such as `Add the partner ann, and 3 more changes`.
pub fn request_title(request: &ApprovalRequest) -> String {
    let RequestOutline { main_change, changes, title, .. } = &request.outline;
    if !title.is_empty() {
        return visible(title);
    }
    let (verb, subject) = match main_change {
        // Actions such as a retry or a pause are not told by their effect on a row.
        Some(_) if !is_edit(&request.operation) => return operation_in_words(request),
        Some((ChangeEffect::Add, subject)) => ("Add", subject),
        Some((ChangeEffect::Act, subject)) if request.operation == "link.add" => ("Add", subject),
        Some((ChangeEffect::Change, subject)) => ("Change", subject),
        Some((ChangeEffect::Remove, subject)) => ("Remove", subject),
        Some((ChangeEffect::Act, _)) | None => return operation_in_words(request),
    };
    let more = match changes.saturating_sub(1) {
        0 => String::new(),
        1 => ", and 1 more change".to_owned(),
        more => format!(", and {more} more changes"),
    };
    visible(&format!("{verb} {}{more}", subject_in_words(subject)))
}

fn is_edit(operation: &str) -> bool {
    let verb = operation.rsplit('.').next().unwrap_or_default();
    ["put", "put-with-password", "set", "remove", "create", "add", "apply", "import"].contains(&verb)
}

fn operation_in_words(request: &ApprovalRequest) -> String {
    visible(&operation_title(&request.operation, &request.subject))
}

#[cfg(test)]
mod tests {
    use flotilla_model::AffectedPartners;

    use super::*;

    fn change(subject: &str, effect: ChangeEffect, fields: &[(&str, &str, &str)], partners: &[&str]) -> ChangeView {
        let text = |text: &str| Some(text.to_owned()).filter(|text| !text.is_empty());
        let field = |&(field, old, new): &(&str, &str, &str)| FieldChange {
            field: field.to_owned(),
            kind: FieldChangeKind::Value,
            step: field.starts_with("steps[").then(|| "send".to_owned()),
            old: text(old),
            new: text(new),
        };
        let accounts: Vec<String> = partners.iter().map(|name| (*name).to_owned()).collect();
        let partners = AffectedPartners { count: accounts.len() as u64, accounts, groups: Vec::new() };
        ChangeDescription { subject: subject.to_owned(), effect, fields: fields.iter().map(field).collect(), partners }
            .into()
    }

    #[test]
    fn a_new_partner_reads_like_its_form() {
        let fields = [
            ("enabled", "", "true"),
            (
                "folders",
                "",
                r#"(direction=send names=[*.pgp] path=in title="Payment files"), (direction=collect names=[] path=out title="")"#,
            ),
            ("notes", "", "(folder=in)\nEnabled: no"),
            ("quota_bytes", "", "500000000"),
            ("rights", "", r#"(folder="" rights=[list]), (folder=old rights=[])"#),
        ];
        let words = change("account ann", ChangeEffect::Add, &fields, &["ann"]).in_words();
        assert_eq!(words.heading, "Adds the partner ann.");
        let expected = [
            "Folders: /in “Payment files” (the partner sends; only *.pgp); /out (the partner collects).",
            "Notes: (folder=in)\\nEnabled: no.",
            "Storage limit: 500 MB.",
            "Rights on folders: / (list); /old (no rights).",
        ];
        assert_eq!(words.sentences, expected);
    }

    #[test]
    fn a_removed_limit_reads_as_a_gain() {
        let fields = [
            ("rights", r#"(folder="" rights=[list])"#, ""),
            ("shared_folders", "", "(folder=in name=p owner=nord rights=[list, read])"),
        ];
        let expected = [
            "Rights on folders: no longer set; it was / (list). Wherever no rule is left, also of a group, ALL rights apply.",
            "Shared folders: /in of the partner nord (list, read; name p).",
        ];
        let changed = change("group banks", ChangeEffect::Change, &fields, &[]);
        assert_eq!(changed.in_words().sentences, expected);
        assert_eq!(partners_affected([&changed]).unwrap(), "1 partner: nord");
    }

    #[test]
    fn steps_read_as_in_the_editor_and_lose_no_setting() {
        let fields = [
            ("steps[1]", "", "decrypt keys=[ours] signed_by=[{partner.key}]"),
            ("steps[2].site", "bank", "other"),
            ("steps[3]", "webhook key=(secret) timeout_ms=5000 url=https://a.example/", ""),
            ("steps[4]", "", r#"notify to=[a, "b,c"]"#),
            ("steps[5]", "", "send names=(a=b"),
        ];
        let changed = change("shared route payments", ChangeEffect::Change, &fields, &["ann", "bob"]);
        let expected = [
            "Step 2 is added: Decrypt with the key ours, and require a signature by the partner’s key.",
            "Step 3 (Send), site: “other” instead of “bank”.",
            "The former step 4 is removed: Call https://a.example/, signed (Timeout: 5 s).",
            r#"Step 5 is added: notify to=[a, "b,c"]."#,
            "Step 6 is added: send names=(a=b.",
            "This affects 2 partners: ann, bob.",
        ];
        assert_eq!(changed.in_words().sentences, expected);
        let other = change("account cy", ChangeEffect::Remove, &[], &["bob", "cy"]);
        assert_eq!(partners_affected([&changed, &other]).unwrap(), "3 partners: ann, bob, cy");
    }
}
