//! The page that sets up a partner. Each button submits the whole draft, so the page needs no script. Saving is one change, and with
//! four eyes one request.
//!
//! | file | subject |
//! |---|---|
//! | `draft`, `conflict` | the user's input, and the set-up that follows from it; the same after somebody else's change |
//! | `general`, `logins`, `folders`, `folder_rows`, `keys`, `mails` | the blocks of the page |
//! | `flows` | the routes and deadlines that apply |
//! | `parts`, `view` | rows and fields; the page and the review |

mod conflict;
mod draft;
mod flows;
mod folder_rows;
mod folders;
mod general;
mod keys;
mod logins;
mod mails;
mod parts;
mod view;

use actix_web::web;
use flotilla_api::SetUpRequest;
use flotilla_model::FolderDirection;
use serde::Deserialize;

use crate::error::ApiError;
use crate::problems::Code;
use crate::resources::configuration::set_up;
use crate::{Answer, Form, Visitor, see_other};
use draft::{CONTROLS, FormTexts, PartnerDraft};

type Fields = Vec<(String, String)>;

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/new-partner").get(open_new).post(submit_new))
        .service(web::resource("/accounts/{name}/set-up").get(open).post(submit));
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Start {
    /// The partner to copy.
    like: String,
    group: String,
}

async fn open_new(visitor: Visitor, web::Query(start): web::Query<Start>) -> Answer {
    let mut draft = PartnerDraft::open(visitor, None, start.like).await?;
    if !start.group.is_empty() {
        draft.typed.set("group.0", &start.group);
    }
    show_unchecked(draft, true).await
}

pub(super) async fn open(visitor: Visitor, name: web::Path<String>) -> Answer {
    show_unchecked(PartnerDraft::open(visitor, Some(name.into_inner()), String::new()).await?, true).await
}

/// Shows a draft that may still be incomplete.
async fn show_unchecked(mut draft: PartnerDraft, is_fresh: bool) -> Answer {
    let known = draft.errors.len();
    draft.read();
    draft.errors.truncate(known);
    view::show(&draft, is_fresh).await
}

async fn submit_new(Form { visitor, fields }: Form<Fields>) -> Answer {
    act(visitor, None, fields).await
}

async fn submit(Form { visitor, fields }: Form<Fields>, name: web::Path<String>) -> Answer {
    act(visitor, Some(name.into_inner()), fields).await
}

async fn act(visitor: Visitor, saved: Option<String>, fields: Fields) -> Answer {
    // Use the last value; the first `do` is only the default for the Enter key.
    let last = |name: &str| fields.iter().rfind(|(field, _)| field == name).map_or("", |(_, value)| value.as_str());
    let like = if saved.is_none() { last("like") } else { "" };
    let mut draft = PartnerDraft::open(visitor.clone(), saved, like.to_owned()).await?;
    if !draft.may_edit {
        return Err(ApiError::new(Code::Forbidden, "you may not change this partner")
            .remedy("ask an administrator")
            .into());
    }
    (draft.typed, draft.browser_zone) = (FormTexts::default(), last("browser_zone").to_owned());
    for (field, text) in fields.iter().filter(|(field, _)| !CONTROLS.contains(&field.as_str())) {
        // Only the field for a private key may send one back to the browser.
        if field != "site.private_key" && (text.contains("PRIVATE KEY") || text.contains("PuTTY-User-Key-File")) {
            draft.fail(field, "this was a private key, and has been discarded: paste the public key");
        } else {
            draft.typed.set(field, text);
        }
    }
    let (deed, subject) = last("do").split_once(' ').unwrap_or((last("do"), ""));
    if last("base") != draft.base_digest() {
        conflict::move_edits(&mut draft, last("shown")).await;
        return show_unchecked(draft, false).await;
    }
    // A proposed name is always reviewed before it is saved.
    let has_proposal = general::propose_name(&mut draft);
    match (deed, subject) {
        ("review" | "set", _) => return check_or_save(draft, deed == "review" || has_proposal).await,
        ("copy", _) if draft.saved.is_none() => draft = copied(draft).await,
        ("add", "folder") => _ = folders::add(&mut draft.typed, &folders::blank("", "", FolderDirection::Send)),
        ("add", "person" | "program") => logins::add(&mut draft, subject),
        ("drop", row) if !draft.shown.has(&format!("{row}.row")) => draft.typed.drop_row(row),
        ("own", path) => {
            general::read(&mut draft);
            draft.errors.clear();
            let found = folder_rows::folders_in_force(&draft).into_iter().find(|(folder, _)| folder.path == path);
            if let Some((folder, _)) = found {
                folders::add(&mut draft.typed, &folder);
            }
        }
        _ => {}
    }
    show_unchecked(draft, false).await
}

/// Starts again from another partner. The name, the contact and the notes stay.
async fn copied(mut draft: PartnerDraft) -> PartnerDraft {
    let like = draft.typed.get("original").to_owned();
    if like.is_empty() {
        draft.fail("original", "choose a partner");
        return draft;
    }
    match PartnerDraft::open(draft.visitor.clone(), None, like).await {
        Ok(mut copy) => {
            for field in ["name", "display_name", "contact", "notes"] {
                copy.typed.set(field, draft.typed.get(field));
            }
            PartnerDraft { browser_zone: draft.browser_zone, ..copy }
        }
        Err(error) => {
            draft.errors.push(error.at("original"));
            draft
        }
    }
}

async fn check_or_save(mut draft: PartnerDraft, dry_run: bool) -> Answer {
    draft.read();
    if !draft.errors.is_empty() {
        return view::show(&draft, false).await;
    }
    let passwords = logins::draw_passwords(&mut draft)?;
    let request = SetUpRequest { set_up: draft.wanted.clone(), invite: logins::invited(&draft), dry_run };
    let admin = draft.visitor.admin.clone();
    let guard = draft.visitor.administer_of()?;
    let name = draft.name().to_owned();
    match set_up::save(admin, guard, &name, request).await {
        Ok(report) if dry_run => view::review(&draft, report).await,
        Ok(_) if passwords.is_empty() => Ok(see_other(&super::of_name(&name, "", "account-saved"))),
        Ok(_) => Ok(super::add::passwords_page(&draft.visitor, name, draft.saved.is_none(), passwords)),
        Err(errors) => match errors.as_slice() {
            [held] if held.approval.is_some() => Err(super::add::filed(held.clone(), &passwords)),
            _ => {
                draft.add_errors(errors);
                view::show(&draft, false).await
            }
        },
    }
}
