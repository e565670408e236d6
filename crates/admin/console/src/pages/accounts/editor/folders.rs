//! Reads the rows of folders, each with the route to add and its deadline.

use flotilla_api::DeclaredFolderView;
use flotilla_model::{FolderDirection, KindPattern};
use serde_json::{Value, json};

use super::draft::{FormTexts, Keys, PartnerDraft, free_name, list_of, put, text_of};
use crate::form::filled;
use crate::pages::routes::{OUR_KEY, Starter};

pub(super) const FOLDER: &str = "folder";
/// The switch that takes away the rights outside the declared folders.
pub(super) const ONLY_THESE: &str = "only_these";
/// Begins the name of the switch that removes a route. The route's kind follows.
pub(super) const DROP_ROUTE: &str = "drop_route.";

pub(super) fn folders_in(account: &Keys) -> Vec<DeclaredFolderView> {
    list_of(account, "folders").iter().filter_map(|one| serde_json::from_value(one.clone()).ok()).collect()
}

/// The own expectation that the row of a folder edits. Others are only shown.
fn deadline_of<'a>(draft: &'a PartnerDraft, path: &str) -> Option<(&'a String, &'a Keys)> {
    draft
        .base
        .expectations
        .iter()
        .find(|(_, keys)| text_of(keys, "folder").trim_matches('/') == path && keys.contains_key("by"))
}

fn is_top_rule(rule: &Value) -> bool {
    rule["folder"] == ""
}

/// Whether the partner's rights are its own affair. An own rule would hide all those of a group.
pub(super) fn may_confine(draft: &PartnerDraft) -> bool {
    draft.wanted.account.contains_key("rights")
        || draft.groups().iter().all(|(_, settings)| settings.rights().is_empty())
}

pub(super) fn add(texts: &mut FormTexts, folder: &DeclaredFolderView) -> String {
    let direction = json!(folder.direction);
    let names = folder.names.join(", ");
    let direction = direction.as_str().unwrap_or_default();
    let fields = [
        ("path", folder.path.as_str()),
        ("title", folder.title.as_str()),
        ("direction", direction),
        ("names", names.as_str()),
    ];
    let row = texts.add_row(FOLDER, &fields);
    texts.set(&format!("{row}.days"), "mon-fri");
    row
}

pub(super) fn blank(path: &str, title: &str, direction: FolderDirection) -> DeclaredFolderView {
    DeclaredFolderView { path: path.to_owned(), direction, title: title.to_owned(), names: Vec::new() }
}

pub(super) fn show(draft: &PartnerDraft, texts: &mut FormTexts) {
    for folder in folders_in(&draft.base.account) {
        let row = add(texts, &folder);
        if let Some((_, keys)) = deadline_of(draft, &folder.path) {
            texts.set(&format!("{row}.by"), text_of(keys, "by"));
            texts.set(&format!("{row}.days"), text_of(keys, "days"));
            texts.set(
                &format!("{row}.zone"),
                Some(text_of(keys, "time_zone")).filter(|zone| !zone.is_empty()).unwrap_or("UTC"),
            );
        }
    }
    let is_confined = |rule: &Value| is_top_rule(rule) && [json!([]), json!(["list"])].contains(&rule["rights"]);
    texts.set(ONLY_THESE, if list_of(&draft.base.account, "rights").iter().any(is_confined) { "on" } else { "" });
}

pub(super) fn suggest(draft: &PartnerDraft, texts: &mut FormTexts) {
    if draft.like.is_empty() {
        add(texts, &blank("in", "Files to us", FolderDirection::Send));
        add(texts, &blank("out", "Files for you", FolderDirection::Collect));
        texts.set(ONLY_THESE, "on");
    }
}

/// A group's own folders or rights replace the suggested folders, unless the user has edited those.
fn withdraw_suggestions(draft: &mut PartnerDraft) {
    let has_own = |(_, settings): &(_, flotilla_model::AccountSettings<'_>)| {
        !settings.own_folders().is_empty() || !settings.rights().is_empty()
    };
    if draft.saved.is_some() || !draft.like.is_empty() || !draft.groups().iter().any(has_own) {
        return;
    }
    for row in draft.initial.rows(FOLDER) {
        let is_same = |field: &&str| draft.typed.of_row(&row, field) == draft.initial.of_row(&row, field);
        if ["path", "title", "direction", "names", "route", "by"].iter().all(is_same) {
            draft.typed.drop_row(&row);
        }
    }
}

pub(super) fn path_of<'a>(draft: &'a PartnerDraft, row: &str) -> &'a str {
    draft.typed.of_row(row, "path").trim_matches('/')
}

pub(super) fn read(draft: &mut PartnerDraft) {
    withdraw_suggestions(draft);
    if draft.may_route() {
        let typed = &draft.typed;
        draft.wanted.routes.retain(|kind, _| !typed.has(&format!("{DROP_ROUTE}{kind}")));
        draft.wanted.shared_routes.retain(|kind| !typed.has(&format!("{DROP_ROUTE}{kind}")));
    }
    let saved = folders_in(&draft.base.account);
    let mut folders = Vec::new();
    for row in draft.typed.rows(FOLDER) {
        let field = |name: &str| format!("{row}.{name}");
        let path = path_of(draft, &row).to_owned();
        if draft.typed.has(&field("removed")) {
            let name = deadline_of(draft, &path).map(|(name, _)| name.clone()).filter(|_| draft.may_route());
            draft.wanted.expectations.retain(|other, _| Some(other) != name.as_ref());
            continue;
        }
        let direction =
            serde_json::from_value(json!(draft.typed.of_row(&row, "direction"))).unwrap_or(FolderDirection::Send);
        let mut folder = blank(&path, draft.typed.of_row(&row, "title"), direction);
        folder.names = draft.typed.of_row(&row, "names").split(',').filter_map(filled).collect();
        if path.is_empty() {
            draft.fail(&field("path"), "enter a path, such as in");
            continue;
        }
        let place = format!("account.folders[{}]", folders.len());
        for name in ["title", "names"] {
            draft.note_origin(format!("{place}.{name}"), field(name));
        }
        draft.note_origin(place, field("path"));
        if draft.may_route() {
            read_route(draft, &row, &path);
            read_deadline(draft, &row, &folder);
        }
        folders.push(folder);
    }
    let has_folders =
        !folders.is_empty() || draft.groups().iter().any(|(_, settings)| !settings.own_folders().is_empty());
    if folders != saved {
        put(&mut draft.wanted.account, "folders", json!(folders));
    }
    if let Some(switch) =
        draft.changed(ONLY_THESE).filter(|switch| may_confine(draft) && (has_folders || switch.is_empty()))
    {
        let mut rules = list_of(&draft.wanted.account, "rights").to_vec();
        rules.retain(|rule| !is_top_rule(rule));
        rules.extend((!switch.is_empty()).then(|| json!({"folder": "", "rights": ["list"]})));
        put(&mut draft.wanted.account, "rights", json!(rules));
        let opened = format!(
            "{} can then read, write and delete outside its folders, unless another rule forbids it.",
            draft.name()
        );
        draft.remarks.extend(switch.is_empty().then_some(opened));
    }
}

fn read_route(draft: &mut PartnerDraft, row: &str, path: &str) {
    let choice = draft.typed.of_row(row, "route").to_owned();
    let field = format!("{row}.route");
    if choice.starts_with(KindPattern::NAMED_ROUTE) {
        draft.note_origin(format!("shared_routes.{choice}"), field);
        draft.wanted.shared_routes.insert(choice);
        return;
    }
    let Some(starter) = Starter::named(&choice) else { return };
    let site = draft.typed.of_row(row, "to");
    let key = draft.typed.of_row(row, "key");
    let key = if key.is_empty() { draft.choices.names(OUR_KEY).first().map_or("", String::as_str) } else { key };
    let steps = starter
        .steps_with(&draft.choices, &[("when", "folder", path), ("send", "site", site), ("decrypt", "keys", key)]);
    let lacks_key = key.is_empty() && steps.iter().any(|step| step["type"] == "decrypt");
    if site.is_empty() {
        draft.fail(&format!("{row}.to"), "choose where the files go");
    } else if lacks_key {
        draft.fail(&field, "decrypting needs an OpenPGP key of ours: generate one under Keys and certificates");
    }
    let kind_of = |name: &str| format!("{}{name}", KindPattern::NAMED_ROUTE);
    let kind = kind_of(&free_name(path, |name| {
        draft.wanted.routes.contains_key(&kind_of(name)) || draft.base.routes.contains_key(&kind_of(name))
    }));
    if let Some(position) = steps.iter().position(|step| step["type"] == "send") {
        draft.note_origin(format!("routes.{kind}.steps[{position}]"), format!("{row}.to"));
    }
    draft.note_origin(format!("routes.{kind}"), field);
    draft.wanted.routes.insert(kind, Keys::from_iter([("steps".to_owned(), json!(steps))]));
}

fn read_deadline(draft: &mut PartnerDraft, row: &str, folder: &DeclaredFolderView) {
    let field = |name: &str| format!("{row}.{name}");
    let is_saved = draft.shown.has(&field("by")) && draft.shown.of_row(row, "path") == folder.path;
    let saved = deadline_of(draft, &folder.path).filter(|_| is_saved).map(|(name, keys)| (name.clone(), keys.clone()));
    if !draft.typed.has(&field("by")) {
        draft.wanted.expectations.retain(|name, _| saved.as_ref().is_none_or(|(own, _)| own != name));
        return;
    }
    let (name, mut keys) = saved.unwrap_or_else(|| {
        let kind = if folder.direction == FolderDirection::Collect { "fetch" } else { "arrive" };
        let mut keys = Keys::new();
        for (key, value) in
            [("kind", kind), ("folder", folder.path.as_str()), ("time_zone", draft.browser_zone.as_str())]
        {
            put(&mut keys, key, json!(value));
        }
        (free_name(&folder.path, |name| draft.wanted.expectations.contains_key(name)), keys)
    });
    for (key, own) in [("by", field("by")), ("days", field("days")), ("time_zone", field("zone"))] {
        let text = draft.typed.get(&own);
        let is_given = if is_saved { draft.changed(&own).is_some() } else { !text.is_empty() };
        if is_given {
            put(&mut keys, key, json!(text));
        }
        draft.note_origin(format!("expectations.{name}.{key}"), own);
    }
    draft.note_origin(format!("expectations.{name}"), field("by"));
    draft.wanted.expectations.insert(name, keys);
}
