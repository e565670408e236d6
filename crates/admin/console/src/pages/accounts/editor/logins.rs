//! *Who logs in* and *Hand over*. The page adds logins; each saved login has a page of its own.

use flotilla_api::{FolderRightsView, from_ms};
use flotilla_credentials::random_password;
use flotilla_model::{FolderDirection, Login, LoginKind};
use serde_json::json;

use super::draft::{FormTexts, Keys, PartnerDraft, put};
use super::parts::{RowLine, SetUpBlock, SetUpRow, Widget};
use crate::error::ApiError;
use crate::pages::accounts::words;
use crate::server::now_ms;

/// The row of the login that has the partner's name.
const OWN: &str = "own";
/// The rows of further logins.
const LOGIN: &str = "login";
const PERSON: &str = "person";

fn is_keys_only(draft: &PartnerDraft) -> bool {
    draft.wanted.account.contains_key("is_keys_only")
        || draft.groups().iter().any(|(_, settings)| settings.is_keys_only())
}

fn requires_key_and_password(draft: &PartnerDraft) -> bool {
    draft.wanted.account.contains_key("requires_key_and_password")
        || draft.groups().iter().any(|(_, settings)| settings.requires_key_and_password())
}

fn usual_way(draft: &PartnerDraft) -> &'static str {
    match (draft.can_invite(), is_keys_only(draft)) {
        (true, _) => "invite",
        (false, true) => "key",
        (false, false) => "password",
    }
}

pub(super) fn suggest(draft: &PartnerDraft, texts: &mut FormTexts) {
    texts.set("own.way", usual_way(draft));
}

pub(super) fn add(draft: &mut PartnerDraft, kind: &str) {
    let way = if kind == PERSON { usual_way(draft) } else { "key" };
    // A partner with logins of their own rarely needs the one with its name.
    if draft.saved.is_none()
        && draft.typed.rows(LOGIN).is_empty()
        && draft.typed.get("own.way") == draft.initial.get("own.way")
    {
        draft.typed.set("own.way", "none");
    }
    draft.typed.add_row(LOGIN, &[("kind", kind), ("way", way)]);
}

/// The rows of the logins that the draft creates.
fn new_rows(draft: &PartnerDraft) -> Vec<String> {
    draft.saved.is_none().then(|| OWN.to_owned()).into_iter().chain(draft.typed.rows(LOGIN)).collect()
}

fn name_of<'a>(draft: &'a PartnerDraft, row: &str) -> &'a str {
    match draft.typed.of_row(row, "name") {
        _ if row == OWN => draft.name(),
        "" if draft.typed.of_row(row, "kind") == PERSON => draft.typed.of_row(row, "contact"),
        name => name,
    }
}

/// A person's name is usually the mail address.
fn mail_of<'a>(draft: &'a PartnerDraft, row: &str) -> &'a str {
    match (row, draft.typed.of_row(row, "contact")) {
        (OWN, _) => draft.typed.get("contact"),
        (_, "") if draft.typed.of_row(row, "kind") == PERSON && name_of(draft, row).contains('@') => {
            name_of(draft, row)
        }
        (_, mail) => mail,
    }
}

pub(super) fn read(draft: &mut PartnerDraft) {
    let has_person = draft.typed.rows(LOGIN).iter().any(|row| draft.typed.of_row(row, "kind") == PERSON);
    for row in new_rows(draft) {
        let name = name_of(draft, &row).to_owned();
        let mail = mail_of(draft, &row).to_owned();
        let mut keys = Keys::new();
        let field = |name: &str| format!("{row}.{name}");
        let (path, mail_field) = if row == OWN {
            ("account".to_owned(), "contact".to_owned())
        } else {
            (format!("logins.{name}"), field("contact"))
        };
        let keys_text = draft.typed.of_row(&row, "keys").to_owned();
        match draft.typed.of_row(&row, "way") {
            "invite" if !mail.contains('@') => draft.fail(&mail_field, "an invitation needs a mail address"),
            "key" if requires_key_and_password(draft) => {
                draft.fail(&field("way"), "this partner also needs a password: choose one, and add the key afterwards")
            }
            "key" if keys_text.is_empty() => draft.fail(&field("keys"), "paste a public key"),
            "key" => {
                keys.insert("ssh_keys".to_owned(), json!([keys_text]));
                // The account's limit would also bind its people.
                put(&mut keys, "is_keys_only", json!(!is_keys_only(draft) && (row != OWN || !has_person)));
            }
            "password" if is_keys_only(draft) => draft.fail(&field("way"), "this partner is limited to SSH keys"),
            "invite" | "password" => {}
            "none" if row == OWN && !draft.typed.rows(LOGIN).is_empty() => {
                put(&mut keys, "is_logins_only", json!(true))
            }
            _ => draft.fail(&field("way"), "choose a way, or add a person or a program"),
        }
        put(&mut keys, "networks", json!(words(draft.typed.of_row(&row, "networks"))));
        for (key, field) in
            [("ssh_keys", field("keys")), ("networks", field("networks")), ("contact", mail_field.clone())]
        {
            draft.note_origin(format!("{path}.{key}"), field);
        }
        draft.note_origin(format!("invite.{name}"), mail_field);
        if row == OWN {
            // This key lets an account begin without a password.
            keys.insert("invite".to_owned(), json!(false));
            draft.wanted.account.extend(keys);
            continue;
        }
        put(&mut keys, "kind", json!(draft.typed.of_row(&row, "kind")));
        put(&mut keys, "contact", json!(mail));
        put(&mut keys, "code_protocols", json!(draft.typed.has(&field("code")).then_some(["https"])));
        if let Ok(direction) = serde_json::from_value::<FolderDirection>(json!(draft.typed.of_row(&row, "may"))) {
            put(&mut keys, "rights", json!([{"folder": "", "rights": direction.rights()}]));
        }
        draft.note_origin(path, field("name"));
        if name.is_empty() || name == draft.name() || draft.wanted.logins.contains_key(&name) {
            draft.fail(&field("name"), "enter a name that no other login has");
        } else {
            draft.wanted.logins.insert(name, keys);
        }
    }
}

/// Gives a password to each new login that is to get one, and returns them with the logins' names.
pub(super) fn draw_passwords(draft: &mut PartnerDraft) -> Result<Vec<(String, String)>, ApiError> {
    let mut drawn = Vec::new();
    for row in new_rows(draft) {
        if draft.typed.of_row(&row, "way") != "password" {
            continue;
        }
        let name = name_of(draft, &row).to_owned();
        let password = random_password().map_err(|error| ApiError::internal(error.to_string()))?;
        let keys = if row == OWN { Some(&mut draft.wanted.account) } else { draft.wanted.logins.get_mut(&name) };
        if let Some(keys) = keys {
            put(keys, "password", json!(password));
        }
        drawn.push((name, password));
    }
    Ok(drawn)
}

fn saved_logins(draft: &PartnerDraft) -> Vec<Login<'_>> {
    draft.saved.iter().flat_map(|name| draft.state.logins_of(name)).collect()
}

/// The logins that are to get an invitation.
pub(super) fn invited(draft: &PartnerDraft) -> Vec<String> {
    let names = saved_logins(draft).into_iter().map(|login| login.name().to_string());
    let rows = new_rows(draft);
    let new = rows.iter().filter(|row| {
        draft.typed.has("invite") && draft.typed.of_row(row, "way") == "invite" && is_complete(draft, row)
    });
    names
        .filter(|name| draft.typed.has(&format!("invite.{name}")))
        .chain(new.map(|row| name_of(draft, row).to_owned()))
        .collect()
}

fn has_credential(draft: &PartnerDraft, login: Login<'_>) -> bool {
    let password = &login.row.password;
    let has_password = (password.hash().is_some() || password.directory_person().is_some()) && !login.is_keys_only();
    let has_key = draft.state.partners.ssh_keys_of(login.name()).next().is_some();
    if login.requires_key_and_password() { has_password && has_key } else { has_password || has_key }
}

/// The end of the login's open invitation.
fn invitation_end(draft: &PartnerDraft, login: Login<'_>) -> Option<u64> {
    let (_, grant) = draft.state.grants.invitation_of(&login.account.name, login.name())?;
    (grant.status(now_ms()) == flotilla_model::GrantStatus::Open).then_some(grant.expires_ms)
}

fn day(at_ms: u64) -> String {
    from_ms(at_ms).strftime("%-d %b %Y").to_string()
}

fn saved_row(draft: &PartnerDraft, number: usize, login: Login<'_>) -> SetUpRow {
    let title = match login.kind() {
        Some(LoginKind::Person) => "Person",
        Some(LoginKind::Program) => "Program",
        None => "Partner's name",
    };
    let protocols: Vec<_> = login.protocols().into_iter().map(|one| one.name().to_uppercase()).collect();
    let note = format!("{}{}", protocols.join(", "), if login.is_keys_only() { ", key only" } else { "" });
    let is_unused = login.is_first() && draft.base.account.contains_key("is_logins_only");
    let name = login.name();
    let mut row = SetUpRow::new(&format!("saved-{number}"), title, if is_unused { "" } else { &note });
    let networks =
        login.limits().into_iter().rev().map(flotilla_model::AccountSettings::networks).find(|all| !all.is_empty());
    let from = networks.map(|all| format!(", from {}", all.join(" "))).unwrap_or_default();
    row.lines.push(RowLine::plain(format!("{name}{from}")));
    let rules = login.own_settings().rights().iter();
    let rules: Vec<_> = rules
        .map(|rule| FolderRightsView { folder: rule.folder.clone(), rights: rule.rights.clone() }.to_string())
        .collect();
    row.lines.extend((!rules.is_empty()).then(|| RowLine::muted(format!("Its own limits: {}.", rules.join("; ")))));
    row.lines.push(match (invitation_end(draft, login), login.last_use()) {
        _ if is_unused => RowLine::muted("Nobody logs in under this name. Only the logins below can."),
        _ if !login.is_enabled() => RowLine::muted("Cannot log in: it is disabled."),
        _ if login.account.password.is_gone() => {
            RowLine::warning("Cannot log in: its provider or directory has removed it.")
        }
        _ if login.expires_ms().is_some_and(|end| end <= now_ms()) => RowLine::warning("Its access has ended."),
        (Some(end), _) => RowLine::muted(format!("Invited. The invitation is valid until {}.", day(end))),
        _ if !has_credential(draft, login) => RowLine::warning("It has neither a password nor an SSH key."),
        (None, Some(last)) => RowLine::muted(format!("Last used on {}.", day(last.at_ms))),
        (None, None) => RowLine::muted("No use is on record."),
    });
    row.link = Some(format!("/console/accounts/{}/logins/{name}", login.account.name));
    let needs_one = login.is_enabled()
        && login.row.password.directory_person().is_none()
        && (login.last_use().is_none() || !has_credential(draft, login));
    if let Some(mail) = login.mail().filter(|_| needs_one && draft.may_edit && draft.can_invite()) {
        let which = if invitation_end(draft, login).is_some() { "a new" } else { "an" };
        let label = format!("Send {which} invitation to {mail}");
        row.switches.push(draft.input(Widget::Switch, &format!("invite.{name}"), &label));
    }
    row
}

fn new_row(draft: &PartnerDraft, row: &str) -> SetUpRow {
    let field = |name: &str| format!("{row}.{name}");
    let is_person = draft.typed.of_row(row, "kind") == PERSON;
    let title = if row == OWN {
        "Partner's name"
    } else if is_person {
        "Person"
    } else {
        "Program"
    };
    let mut shown = SetUpRow::new(row, title, "new");
    shown
        .lines
        .push(RowLine::plain(Some(name_of(draft, row)).filter(|name| !name.is_empty()).unwrap_or("No name yet")));
    shown.lines.push(RowLine::muted(match draft.typed.of_row(row, "way") {
        "invite" if row == OWN => {
            "The contact gets an invitation, and chooses a password or gives a key. Nobody here sees it."
        }
        "invite" => "Gets an invitation, and chooses a password or gives a key. Nobody here sees it.",
        "key" => "Logs in over SFTP with an SSH key.",
        "password" => "Gets a generated password, which you see once and pass on.",
        _ => "Cannot log in. Only the logins below can.",
    }));
    if row != OWN {
        let help = if is_person { "Usually the mail address." } else { "Such as erp@nordwind." };
        shown.inputs.extend(["row", "kind"].map(|name| draft.input(Widget::Hidden, &field(name), "")));
        shown.inputs.push(draft.input(Widget::Text, &field("name"), "Login name").help(help));
        let help = if is_person { "Default: the login name." } else { "Needed for an invitation." };
        shown.inputs.push(draft.input(Widget::Text, &field("contact"), "Mail address, optional").help(help));
        let rights =
            [("", "do all that the partner may"), ("send", "only send files"), ("collect", "only collect files")];
        shown.inputs.push(draft.choice(&field("may"), "May", &rights));
        shown.button = Some((format!("drop {row}"), "Remove this login"));
    }
    let mut ways = vec![
        ("invite", "by invitation"),
        ("password", "with a generated password"),
        ("key", "with an SSH key"),
        ("none", "not at all"),
    ];
    ways.retain(|(way, _)| (*way != "invite" || draft.can_invite()) && (*way != "none" || row == OWN));
    shown.inputs.push(draft.choice(&field("way"), "Logs in", &ways));
    let help = if row == OWN {
        "Addresses and networks. They limit all logins of the partner."
    } else {
        "Addresses and networks, such as 192.0.2.0/24."
    };
    shown.inputs.push(draft.input(Widget::Text, &field("networks"), "Accepted from, optional").help(help));
    shown.inputs.push(
        draft
            .input(Widget::Lines, &field("keys"), "Public SSH keys")
            .help("Paste the contents of a .pub file or an authorized_keys file."),
    );
    shown.inputs.extend(
        is_person.then(|| draft.input(Widget::Switch, &field("code"), "Require a one-time code in the browser")),
    );
    shown
}

/// Whether the row has all that its way needs.
fn is_complete(draft: &PartnerDraft, row: &str) -> bool {
    let has_means = match draft.typed.of_row(row, "way") {
        "invite" => mail_of(draft, row).contains('@'),
        "key" => !draft.typed.of_row(row, "keys").is_empty(),
        way => way == "password",
    };
    has_means && !name_of(draft, row).is_empty()
}

pub(super) fn block(draft: &PartnerDraft) -> SetUpBlock {
    let saved = saved_logins(draft);
    let new = new_rows(draft);
    let works = |login: &Login<'_>| {
        login.is_enabled() && (has_credential(draft, *login) || invitation_end(draft, *login).is_some())
    };
    let is_ready =
        saved.iter().any(works) || new.iter().any(|row| is_complete(draft, row)) || !invited(draft).is_empty();
    let rows = saved.iter().enumerate().map(|(number, login)| saved_row(draft, number, *login));
    let buttons = vec![("add person", "Add a person"), ("add program", "Add a program")];
    SetUpBlock {
        id: "who",
        title: "Who logs in",
        lack: (!is_ready).then(|| "Nobody can log in yet.".to_owned()),
        buttons,
        rows: rows.chain(new.iter().map(|row| new_row(draft, row))).collect(),
        inputs: Vec::new(),
    }
}

pub(super) fn hand_over(draft: &PartnerDraft) -> SetUpBlock {
    let mut row = SetUpRow::new("sheet", "The sheet", "for the partner");
    row.lines.push(RowLine::muted(
        "It has only what this partner may use: addresses, fingerprints, folders, deadlines and our public keys.",
    ));
    row.lines.push(match &draft.saved {
        Some(_) if draft.visitor.is_delegate() && !draft.may_edit => RowLine::muted("An administrator can open it."),
        Some(name) => RowLine::default().linked(format!("/console/accounts/{name}/sheet"), "Open the sheet"),
        None => RowLine::muted("It is available once the partner is saved."),
    });
    let mut inputs = Vec::new();
    if draft.can_invite() {
        let label = if draft.needs_approval() {
            "Send the new logins' invitations after the approval"
        } else {
            "Send the new logins' invitations after saving"
        };
        inputs.push(draft.input(
            if new_rows(draft).is_empty() { Widget::Hidden } else { Widget::Switch },
            "invite",
            label,
        ));
    } else if draft.may_route() {
        let line = RowLine::muted("Invitations by mail are off.");
        row.lines.push(line.linked(draft.offer_address("invitations"), "Switch on invitations"));
    }
    let saved = saved_logins(draft);
    let is_done = saved.iter().any(|login| login.last_use().is_some() || invitation_end(draft, *login).is_some())
        || draft.saved.as_ref().is_some_and(|name| draft.state.transfers.newest_of(name).is_some())
        || !invited(draft).is_empty();
    let lack = "The partner has not logged in yet.";
    SetUpBlock {
        id: "hand-over",
        title: "Hand over",
        lack: (!is_done).then(|| lack.to_owned()),
        rows: vec![row],
        inputs,
        ..SetUpBlock::default()
    }
}
