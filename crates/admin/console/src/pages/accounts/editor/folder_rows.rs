//! Shows the folders with their routes and deadlines, and as the partner sees them.

use flotilla_api::DeclaredFolderView;
use flotilla_model::{FolderDirection, Integration};

use super::draft::PartnerDraft;
use super::flows::{DueFiles, Flow, Tie};
use super::folders::{DROP_ROUTE, FOLDER, ONLY_THESE, blank, folders_in, may_confine, path_of};
use super::parts::{PartnerInput, RowLine, SetUpBlock, SetUpRow, Widget};
use crate::pages::routes::{OUR_KEY, starters};

const DIRECTIONS: [(&str, &str); 3] = [("send", "sends files"), ("collect", "collects files"), ("both", "does both")];
const DAYS: [(&str, &str); 3] = [("mon-fri", "Monday to Friday"), ("mon-sat", "Monday to Saturday"), ("", "every day")];

/// The draft's own folders, and then those of its groups, each with its group.
pub(super) fn folders_in_force(draft: &PartnerDraft) -> Vec<(DeclaredFolderView, Option<String>)> {
    let mut all: Vec<_> = folders_in(&draft.wanted.account).into_iter().map(|folder| (folder, None)).collect();
    for (group, settings) in draft.groups() {
        for one in settings.own_folders() {
            if all.iter().all(|(other, _)| other.path != one.path.as_str()) {
                let folder = DeclaredFolderView {
                    names: one.names.clone(),
                    ..blank(one.path.as_str(), &one.title, one.direction)
                };
                all.push((folder, Some(group.to_string())));
            }
        }
    }
    all
}

fn gets_uploads(folder: &DeclaredFolderView) -> bool {
    folder.direction != FolderDirection::Collect
}

fn title_of(folder: &DeclaredFolderView) -> &str {
    if folder.title.is_empty() { &folder.path } else { &folder.title }
}

fn described(
    draft: &PartnerDraft,
    id: &str,
    folder: &DeclaredFolderView,
    flows: &[Flow],
    deadlines: &[DueFiles],
) -> SetUpRow {
    let verb = match folder.direction {
        FolderDirection::Send => "sends",
        FolderDirection::Collect => "collects",
        FolderDirection::Both => "sends and collects",
    };
    let path = folder.path.as_str();
    let is_inbound = gets_uploads(folder);
    let mut row = SetUpRow::new(id, title_of(folder), &format!("/{path}, the partner {verb}"));
    row.lines.extend(flows.iter().filter(|flow| flow.works_on(path, is_inbound)).map(|flow| flow.line(draft)));
    if row.lines.is_empty() {
        row.lines.push(RowLine::plain(if is_inbound {
            "Files are stored. No route takes them."
        } else {
            "Files stay until somebody deletes them."
        }));
    }
    row.lines.extend(
        (!folder.names.is_empty()).then(|| RowLine::muted(format!("Accepts only {}.", folder.names.join(", ")))),
    );
    row.lines.extend(deadlines.iter().filter(|due| due.works_on(path, is_inbound)).map(|due| due.line(draft)));
    row
}

fn route_inputs(draft: &PartnerDraft, row: &str) -> Vec<PartnerInput> {
    let field = |name: &str| format!("{row}.{name}");
    let path = path_of(draft, row);
    let groups = draft.groups();
    let mut options = vec![(String::new(), "none".to_owned())];
    for (kind, shared) in draft.state.routes.shared_routes().iter() {
        let flow = Flow::shared(kind, shared, Tie::Listed);
        let applies = draft.base.shared_routes.contains(kind.as_str())
            || groups.iter().any(|(name, _)| shared.groups.contains_key(name));
        if flow.is_of_files() && !applies && flow.works_on(path, true) {
            options.push((flow.kind.clone(), format!("the {}", flow.title())));
        }
    }
    let sending = starters(false).into_iter().filter(|starter| starter.sends());
    options.extend(sending.map(|starter| (starter.name.to_owned(), format!("new: {}", starter.title))));
    let first = [("", "Choose…"), ("{partner.site}", "the partner’s site")];
    let mut inputs = vec![
        draft
            .input(Widget::List, &field("route"), "Add a route")
            .options(options)
            .help("After saving, you can change its steps in the route editor."),
        draft.name_list(&field("to"), "Send the files to", &first, &draft.integrations(Integration::SITE)),
    ];
    if let keys @ [first, _, ..] = draft.choices.names(OUR_KEY) {
        let others: Vec<&str> = keys.iter().skip(1).map(String::as_str).collect();
        inputs.push(draft.name_list(&field("key"), "Decrypt with our key", &[("", first.as_str())], &others));
    }
    inputs.push(draft.input(Widget::Time, &field("by"), "Deadline, optional").help("A missing file raises an alarm."));
    inputs.push(draft.choice(&field("days"), "Days of the deadline", &DAYS));
    inputs.push(draft.input(Widget::Zone, &field("zone"), "Time zone of the deadline"));
    inputs
}

fn own_row(draft: &PartnerDraft, row: &str, flows: &[Flow], deadlines: &[DueFiles]) -> SetUpRow {
    let field = |name: &str| format!("{row}.{name}");
    let path = path_of(draft, row);
    let found = folders_in(&draft.wanted.account).into_iter().find(|folder| folder.path == path);
    let mut shown = match found.filter(|_| !draft.typed.has(&field("removed"))) {
        Some(folder) => described(draft, row, &folder, flows, deadlines),
        None if path.is_empty() => SetUpRow::new(row, "New folder", ""),
        None => SetUpRow {
            lines: vec![RowLine::warning("It is no longer declared. Its files and routes stay.")],
            ..SetUpRow::new(row, path, "")
        },
    };
    // Routes and deadlines name the path, so a saved folder keeps it.
    let is_saved = draft.shown.has(&field("row"));
    shown.inputs = vec![
        draft.input(Widget::Hidden, &field("row"), ""),
        draft.input(Widget::Text, &field("title"), "Title").help("The partner sees it."),
        draft.input(if is_saved { Widget::Hidden } else { Widget::Text }, &field("path"), "Path"),
        draft.choice(&field("direction"), "The partner", &DIRECTIONS),
        draft
            .input(Widget::Text, &field("names"), "Accepted names, optional")
            .help("Such as *.pgp, *.zip. Other files are refused."),
    ];
    if draft.may_route() {
        shown.inputs.extend(route_inputs(draft, row));
    }
    if is_saved {
        shown.inputs.push(draft.input(Widget::Switch, &field("removed"), "Remove this folder and its deadline"));
    } else {
        shown.button = Some((format!("drop {row}"), "Remove this folder"));
    }
    shown
}

/// The routes and deadlines that belong to no folder above.
fn other_row(
    draft: &PartnerDraft,
    folders: &[(DeclaredFolderView, Option<String>)],
    flows: &[Flow],
    deadlines: &[DueFiles],
) -> SetUpRow {
    let mut row =
        SetUpRow::new("routes", if folders.is_empty() { "All folders" } else { "Elsewhere" }, "routes and deadlines");
    let is_shown = |works_on: &dyn Fn(&str, bool) -> bool| {
        folders.iter().any(|(folder, _)| works_on(&folder.path, gets_uploads(folder)))
    };
    let flows = flows.iter().filter(|flow| !is_shown(&|path, is_inbound| flow.works_on(path, is_inbound)));
    row.lines.extend(flows.map(|flow| flow.line(draft)));
    let deadlines = deadlines.iter().filter(|due| !is_shown(&|path, is_inbound| due.works_on(path, is_inbound)));
    row.lines.extend(deadlines.map(|due| due.line(draft)));
    if row.lines.is_empty() {
        row.lines.push(RowLine::muted(if folders.is_empty() {
            "Files are stored without further processing."
        } else {
            "None."
        }));
    }
    if let Some(name) = draft.saved.as_ref().filter(|_| draft.may_route()) {
        row.lines.push(
            RowLine::default()
                .linked(format!("/console/routes/edit?account={name}&template=blank"), "Write a route step by step"),
        );
    }
    row
}

/// The saved routes that the partner can be rid of, each with its switch.
fn removals(draft: &PartnerDraft) -> Vec<(Flow, PartnerInput)> {
    let own = draft.base.routes.iter().map(|(kind, keys)| Flow::own(kind, keys));
    let listed =
        draft.state.routes.shared_routes().iter().filter(|(kind, _)| draft.base.shared_routes.contains(kind.as_str()));
    let with_switch = |flow: Flow| {
        let label = format!("{} the {}", if flow.tie == Tie::Own { "Remove" } else { "Leave" }, flow.title());
        let switch = draft.input(Widget::Switch, &format!("{DROP_ROUTE}{}", flow.kind), &label);
        (flow, switch)
    };
    own.chain(listed.map(|(kind, row)| Flow::shared(kind, row, Tie::Listed))).map(with_switch).collect()
}

pub(super) fn block(draft: &PartnerDraft, flows: &[Flow], deadlines: &[DueFiles]) -> SetUpBlock {
    let folders = folders_in_force(draft);
    let mut rows = Vec::new();
    let mut removals = if draft.may_route() { removals(draft) } else { Vec::new() };
    for row in draft.typed.rows(FOLDER) {
        let mut shown = own_row(draft, &row, flows, deadlines);
        let path = path_of(draft, &row);
        let is_inbound = draft.typed.of_row(&row, "direction") != "collect";
        let own = removals.extract_if(.., |(flow, _)| !path.is_empty() && flow.works_on(path, is_inbound));
        shown.inputs.extend(own.map(|(_, switch)| switch));
        rows.push(shown);
    }
    for (number, (folder, group)) in folders.iter().enumerate() {
        let Some(group) = group else { continue };
        let mut row = described(draft, &format!("inherited-{number}"), folder, flows, deadlines);
        row.lines.push(RowLine::muted(format!("The group {group} declares this folder.")));
        row.button = draft.may_route().then(|| (format!("own {}", folder.path), "Change it for this partner"));
        rows.push(row);
    }
    let mut other = other_row(draft, &folders, flows, deadlines);
    other.inputs.extend(removals.into_iter().map(|(_, switch)| switch));
    if draft.saved.is_some()
        || folders.is_empty()
        || !other.inputs.is_empty()
        || other.lines.iter().any(|line| line.text != "None.")
    {
        rows.push(other);
    }
    let widget = if may_confine(draft) && !folders.is_empty() { Widget::Switch } else { Widget::Hidden };
    let buttons = vec![("add folder", "Add a folder")];
    let is_ready = !folders.is_empty() || draft.saved.is_some() || !flows.is_empty();
    SetUpBlock {
        id: "folders",
        title: "Folders, and what happens in them",
        lack: (!is_ready).then(|| "The partner has neither a folder nor a route.".to_owned()),
        buttons,
        rows,
        inputs: vec![draft.input(widget, ONLY_THESE, "The partner can use only these folders")],
    }
}

/// A folder on the partner's start page.
pub(super) struct PreviewCard {
    pub(super) title: String,
    pub(super) names: String,
    /// The clock time of a deadline.
    pub(super) due: Option<String>,
    pub(super) can_send: bool,
    pub(super) can_collect: bool,
    /// A made-up name that the folder accepts.
    pub(super) sample: String,
}

pub(super) fn preview(draft: &PartnerDraft, deadlines: &[DueFiles]) -> Vec<PreviewCard> {
    let mut folders: Vec<_> = folders_in_force(draft).into_iter().map(|(folder, _)| folder).collect();
    if folders.is_empty() {
        folders.push(blank("", "Your files", FolderDirection::Both));
    }
    let card = |folder: &DeclaredFolderView| {
        let mut own = deadlines
            .iter()
            .filter(|due| due.works_on(&folder.path, gets_uploads(folder)) && due.settings["kind"] != "deliver");
        PreviewCard {
            title: title_of(folder).to_owned(),
            names: folder.names.join(", "),
            due: own.find_map(|due| due.settings["by"].as_str().map(str::to_owned)),
            can_send: gets_uploads(folder),
            can_collect: folder.direction != FolderDirection::Send,
            sample: folder.names.first().map_or("*.csv", String::as_str).replace('*', "sample").replace('?', "1"),
        }
    };
    folders.iter().map(card).collect()
}
