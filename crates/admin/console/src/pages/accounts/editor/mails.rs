//! *Who is told*. The recipients are not stored apart: they are those of the partner's own routes and deadlines.

use flotilla_api::sentences::value_in_words;
use flotilla_model::{EventKind, Integration, grants};
use flotilla_routes::THE_OPERATORS;
use serde_json::{Value, json};

use super::draft::{FormTexts, Keys, PartnerDraft, list_of, put, text_of, texts_of};
use super::flows::{DueFiles, Flow};
use super::parts::{RowLine, SetUpBlock, SetUpRow, Widget};
use crate::pages::accounts::words;

const CONTACT: &str = "{partner.contact}";
const FIELDS: [&str; 3] = ["told.ours", "told.partner", "told.server"];

/// The positions of the steps that mail after a failure.
fn failure_mails(steps: &[Value]) -> Vec<usize> {
    let after = steps.iter().enumerate().skip_while(|(_, step)| step["type"] != "on-failure");
    after.filter(|(_, step)| step["type"] == "notify").map(|(position, _)| position).collect()
}

/// The settings of those steps.
fn mails_in(steps: &[Value]) -> impl Iterator<Item = &Keys> {
    failure_mails(steps).into_iter().filter_map(move |position| steps[position].as_object())
}

/// Each recipient once.
fn recipients<'a>(mails: impl Iterator<Item = &'a Keys>) -> Vec<&'a str> {
    let mut all: Vec<&str> = mails.flat_map(|keys| texts_of(keys, "to")).collect();
    all.sort_unstable();
    all.dedup();
    all
}

pub(super) fn show(draft: &PartnerDraft, texts: &mut FormTexts) {
    let of_files = draft.base.routes.iter().filter(|(kind, _)| kind.starts_with(EventKind::FILE_RECEIVED));
    let mails = of_files.flat_map(|(_, keys)| mails_in(list_of(keys, "steps")));
    let mails: Vec<&Keys> =
        mails.chain(draft.base.expectations.values().filter(|keys| keys.contains_key("mail"))).collect();
    let (ours, has_partner, server) = match mails.first() {
        Some(first) => {
            let (partner, ours): (Vec<&str>, Vec<&str>) =
                recipients(mails.iter().copied()).into_iter().partition(|to| *to == CONTACT);
            (ours.join(", "), !partner.is_empty(), text_of(first, "mail"))
        }
        // Saved routes and deadlines without mails stay so until somebody is entered.
        None => {
            let is_blank = draft.base.routes.is_empty() && draft.base.expectations.is_empty();
            let first = draft.choices.names(Integration::MAIL).first().map_or("", String::as_str);
            let ours = draft.choices.operators.clone().filter(|_| is_blank).unwrap_or_default();
            (ours, is_blank, grants::mail_server(&draft.state).unwrap_or(first))
        }
    };
    for (field, text) in FIELDS.into_iter().zip([ours.as_str(), if has_partner { "on" } else { "" }, server]) {
        texts.set(field, text);
    }
}

/// Returns false for a route with several such mails, which may have different texts.
fn tell_in_route(route: &mut Keys, server: &str, to: &[String]) -> bool {
    let mut steps = list_of(route, "steps").to_vec();
    match (failure_mails(&steps).as_slice(), to.is_empty()) {
        ([], true) => {}
        ([], false) => {
            steps.extend(steps.iter().all(|step| step["type"] != "on-failure").then(|| json!({"type": "on-failure"})));
            steps.push(json!({"type": "notify", "mail": server, "to": to}));
        }
        (&[position], true) => {
            steps.remove(position);
            steps.pop_if(|step| step["type"] == "on-failure");
        }
        (&[position], false) => (steps[position]["mail"], steps[position]["to"]) = (json!(server), json!(to)),
        _ => return false,
    }
    put(route, "steps", json!(steps));
    true
}

pub(super) fn read(draft: &mut PartnerDraft) {
    let changed = FIELDS.into_iter().find(|field| draft.changed(field).is_some());
    let server = draft.typed.get("told.server").to_owned();
    let mut to = words(draft.typed.get("told.ours"));
    to.extend(
        (draft.typed.has("told.partner") && draft.typed.get("contact").contains('@')).then(|| CONTACT.to_owned()),
    );
    to.retain(|_| !server.is_empty());
    let mut paths = Vec::new();
    for (kind, route) in draft.wanted.routes.iter_mut().filter(|(kind, _)| kind.starts_with(EventKind::FILE_RECEIVED)) {
        if changed.is_none() && draft.base.routes.contains_key(kind) {
            continue;
        }
        if !tell_in_route(route, &server, &to) {
            draft
                .remarks
                .push(format!("The route {kind} sends several mails after a failure, and keeps their recipients."));
        }
        let position = failure_mails(list_of(route, "steps")).first().copied().unwrap_or(usize::MAX);
        paths.push(format!("routes.{kind}.steps[{position}]"));
    }
    for (name, keys) in &mut draft.wanted.expectations {
        if changed.is_some() || !draft.base.expectations.contains_key(name) {
            put(keys, "mail", json!((!to.is_empty()).then_some(&server)));
            put(keys, "to", json!(to));
            keys.retain(|key, _| key != "mail_on" || !to.is_empty());
            paths.push(format!("expectations.{name}.to"));
        }
    }
    if let Some(field) = changed.filter(|_| paths.is_empty()) {
        draft.fail(
            field,
            "the partner has no route or deadline of its own to send these mails: add one, or change the shared ones",
        );
    }
    for path in paths {
        draft.note_origin(path, "told.ours");
    }
}

fn in_words(recipients: &[&str]) -> String {
    let names: Vec<String> = recipients.iter().map(|to| value_in_words("to", to)).collect();
    if names.is_empty() { "nobody".to_owned() } else { names.join(", ") }
}

pub(super) fn block(draft: &PartnerDraft, flows: &[Flow], deadlines: &[DueFiles]) -> SetUpBlock {
    let mut row = SetUpRow::new("mails", "Mails", "");
    if draft.visitor.is_delegate() && !draft.may_edit {
        row.lines.push(RowLine::muted("An administrator sets the recipients."));
        return SetUpBlock { id: "told", title: "Who is told", rows: vec![row], ..SetUpBlock::default() };
    }
    let of_routes = recipients(flows.iter().flat_map(|flow| mails_in(&flow.steps)));
    let of_deadlines = recipients(deadlines.iter().filter_map(|due| due.settings.as_object()));
    let ours: Vec<&str> = of_routes.iter().copied().filter(|to| *to != CONTACT).collect();
    if !flows.is_empty() {
        row.lines.push(RowLine::plain(format!("A bad file: {}.", in_words(&of_routes))));
        row.lines.push(RowLine::plain(format!("A fault on our side: {}.", in_words(&ours))));
    }
    row.lines.extend(
        (!deadlines.is_empty()).then(|| RowLine::plain(format!("A missing file: {}.", in_words(&of_deadlines)))),
    );
    let needs_contact = of_routes.contains(&CONTACT) || of_deadlines.contains(&CONTACT);
    let needs_operators = of_routes.contains(&THE_OPERATORS) || of_deadlines.contains(&THE_OPERATORS);
    let lacks_operators = needs_operators && grants::operator_addresses(&draft.state).is_empty();
    let lack = if needs_contact && !text_of(&draft.wanted.account, "contact").contains('@') {
        Some("The contact needs a mail address.")
    } else if lacks_operators {
        Some("No operators are named.")
    } else {
        (!row.lines.is_empty() && of_routes.is_empty() && of_deadlines.is_empty())
            .then_some("Nobody is mailed. Problems show only in the console.")
    };
    if row.lines.is_empty() {
        row.lines.push(RowLine::muted("Without a route or a deadline, there is nothing to tell."));
    }
    row.lines.extend(lack.map(RowLine::warning));
    if lacks_operators && draft.may_route() {
        row.lines.push(RowLine::default().linked(draft.offer_address("operator-mails"), "Name the operators"));
    }
    let servers: Vec<&str> = draft.choices.names(Integration::MAIL).iter().map(String::as_str).collect();
    let mut inputs = Vec::new();
    if draft.may_route() && servers.is_empty() {
        row.lines
            .push(RowLine::muted("There is no mail server.").linked("/console/settings/mail".to_owned(), "Add one"));
        inputs.extend(FIELDS.map(|field| draft.input(Widget::Hidden, field, "")));
    } else if draft.may_route() {
        row.inputs = vec![
            draft
                .input(Widget::Text, "told.ours", "Our addresses")
                .help("For the partner's own routes and deadlines. Separate several with commas."),
            draft.name_list("told.server", "Mail server", &[], &servers),
            draft.input(Widget::Switch, "told.partner", "Also tell the partner's contact of bad and missing files"),
        ];
    }
    SetUpBlock {
        id: "told",
        title: "Who is told",
        lack: lack.map(str::to_owned),
        rows: vec![row],
        inputs,
        ..SetUpBlock::default()
    }
}
