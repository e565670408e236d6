//! The forms of an invitation: a password, an SSH key, an OpenPGP key and a test file.

use actix_web::HttpResponse;
use actix_web::http::header;
use actix_web::web::Payload;
use flotilla_file_space::commit::{CommitError, Repeat};
use flotilla_file_space::{Problem, codes};
use flotilla_languages::{Language, Text};
use flotilla_model::{
    AccountName, FilePath, GivenCredential, GuestAction, Rejection, Right, TooManySshKeys, files, routes,
};
use flotilla_ssh_keys::{NewKeys, PublicKeyError};
use serde::Deserialize;

use super::guest::{COOKIE, Guest, act, refusal, with_cookie};
use super::invitation_page::{has_page, show};
use super::uploads::{KEY_BYTES_MAX, Upload, key_text};
use crate::context::{Context, now_ms};
use crate::page::frame::see_other;
use crate::page::{form, language, refusals};
use crate::request::head::RequestHead;
use crate::request::path::encode;

const TEST_BYTES_MAX: u64 = 20_000_000;

/// Checks an OpenPGP public key, and returns it as [`GivenCredential::PgpKey`]. May take long.
pub type PgpKeyReader = fn(&[u8]) -> Result<GivenCredential, PgpKeyRefusal>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PgpKeyRefusal {
    Private,
    /// The bytes are not exactly one key.
    Malformed,
    /// The key has expired, is revoked, or has an unsupported algorithm.
    Unusable,
}

#[derive(Deserialize)]
struct Finish {
    csrf: String,
}

/// One request of an invitation's guest.
struct Visit<'a> {
    context: &'a Context,
    head: RequestHead<'a>,
    guest: &'a Guest,
    login: &'a AccountName,
    language: Language,
}

pub(super) async fn handle(
    context: &Context,
    head: RequestHead<'_>,
    guest: Guest,
    rest: &str,
    payload: Payload,
) -> Result<HttpResponse, Problem> {
    let login = guest.grant().purpose.login().unwrap_or(&guest.grant().account);
    let language = language::of(&guest.state, head);
    let visit = Visit { context, head, guest: &guest, login, language };
    if head.method == "POST" {
        context.guest_forms.admit(context, head)?;
    }
    let (result, anchor) = match (rest, head.method.as_str()) {
        ("", "GET" | "HEAD") => return show(context, head, &guest, None),
        ("sheet.txt", "GET" | "HEAD") => return visit.sheet(),
        ("finish", "POST") => return visit.finish(payload).await,
        ("password", "POST") => (guest.choose_password(context, head, payload).await, ""),
        ("ssh-key", "POST") => (visit.add_ssh_key(payload).await, ""),
        ("pgp-key", "POST") => (visit.add_pgp_key(payload).await, "#pgp-key"),
        ("test-file", "POST") => (visit.read_test_file(payload).await, "#test-file"),
        _ => return Err(super::not_allowed(head)),
    };
    match result {
        Ok(()) => Ok(see_other(&format!("{}{anchor}", guest.home()))),
        Err(problem) => show(context, head, &guest, Some((rest, &problem))),
    }
}

fn refused(detail: &str, text: Text) -> Problem {
    Problem::new(&codes::BAD_FORM, detail).explained(text)
}

impl Visit<'_> {
    fn sheet(&self) -> Result<HttpResponse, Problem> {
        let state = &self.guest.state;
        let account = &self.guest.grant().account;
        let nodes = &self.context.config.node_addresses;
        let sheet = flotilla_sheets::partner_sheet(state, account, Some(self.login), nodes, now_ms());
        let sheet = sheet.filter(|_| self.guest.grant().uses > 0);
        let sheet =
            sheet.ok_or_else(|| Problem::new(&codes::NOT_FOUND, "the sheet follows the password or the key"))?;
        Ok(HttpResponse::Ok()
            .content_type("text/plain; charset=utf-8")
            .insert_header((header::CONTENT_DISPOSITION, "attachment; filename=\"connection-details.txt\""))
            .body(sheet.text()))
    }

    /// The guest then logs in like anybody else.
    async fn finish(&self, payload: Payload) -> Result<HttpResponse, Problem> {
        let Finish { csrf } = form::read(self.context, self.head, payload).await?;
        self.guest.check_token(csrf.as_bytes())?;
        self.act(GuestAction::Leave { grant: self.guest.id, session: self.guest.session }).await?;
        let next = if self.guest.state.login(self.login).is_some_and(has_page) {
            format!("/web/login?notice=invited&name={}", encode(self.login.as_str()))
        } else {
            "/guest/?done".to_owned()
        };
        with_cookie(&next, self.guest.id, &COOKIE.cleared())
    }

    async fn act(&self, action: GuestAction) -> Result<(), Problem> {
        let result = act(self.context, action, Repeat::Never).await;
        result.map(drop).map_err(|error| refusal(&self.guest.state, self.head, error))
    }

    /// The chosen file, or else the pasted text. Neither is ever sent back, because it may be a private key.
    async fn read_key(&self, payload: Payload) -> Result<Vec<u8>, Problem> {
        let upload = self.upload(payload, KEY_BYTES_MAX as u64).await?;
        match (upload.text.trim_ascii().is_empty(), upload.contents.is_empty()) {
            (true, false) => Ok(upload.contents),
            (false, true) => Ok(upload.text),
            _ => Err(refused("the form has no key, or two", self.language.text("invitation.one-key"))),
        }
    }

    async fn upload(&self, payload: Payload, bytes_max: u64) -> Result<Upload, Problem> {
        Upload::read(self.context, self.head, self.guest, payload, bytes_max).await.map_err(|problem| {
            let text = self.language.text("invitation.too-large").with("size", self.language.size(bytes_max));
            if problem.is_of(&codes::TOO_LARGE) { problem.explained(text) } else { problem }
        })
    }

    async fn add_ssh_key(&self, payload: Payload) -> Result<(), Problem> {
        let text = key_text(&self.read_key(payload).await?);
        let text = text.ok_or_else(|| refusals::of_ssh_keys(self.language, PublicKeyError::Malformed.into()))?;
        let added_by = format!("partner {}", self.login);
        let keys = NewKeys { text: &text, added_by: &added_by, now_ms: now_ms(), ..NewKeys::default() }.read();
        let keys = keys.map_err(|error| refusals::of_ssh_keys(self.language, error))?;
        self.guest.give(self.context, self.head, GivenCredential::SshKeys(keys)).await.map_err(|error| match error {
            CommitError::Rejected { rejection: Rejection::Partners(TooManySshKeys { limit }), .. } => {
                refused("the login has too many keys", self.language.text("keys.too-many").count(limit))
            }
            CommitError::Rejected { rejection: rejection @ Rejection::Partners(_), .. } => form::bad(rejection),
            error => refusal(&self.guest.state, self.head, error),
        })
    }

    async fn add_pgp_key(&self, payload: Payload) -> Result<(), Problem> {
        let read = self.context.config.read_pgp_key.ok_or_else(|| super::not_allowed(self.head))?;
        let bytes = self.read_key(payload).await?;
        let bytes = key_text(&bytes).map_or(bytes, String::into_bytes);
        let key = tokio::task::spawn_blocking(move || read(&bytes)).await.unwrap_or(Err(PgpKeyRefusal::Malformed));
        let key = key.map_err(|why| {
            let text = match why {
                PgpKeyRefusal::Private => self.language.text("invitation.pgp-private"),
                PgpKeyRefusal::Malformed => self.language.text("invitation.pgp-malformed"),
                PgpKeyRefusal::Unusable => self.language.text("invitation.pgp-unusable"),
            };
            refused("the OpenPGP key is not accepted", text)
        })?;
        self.guest.give(self.context, self.head, key).await.map_err(|error| match error {
            CommitError::Rejected { rejection: Rejection::VersionConflict { .. }, .. } => {
                refused("the key is already stored", self.language.text("invitation.pgp-known"))
            }
            error => refusal(&self.guest.state, self.head, error),
        })
    }

    /// Judges the file as an upload would be judged before its contents arrive, and discards it.
    async fn read_test_file(&self, payload: Payload) -> Result<(), Problem> {
        let Upload { text, file_name, length, .. } = self.upload(payload, TEST_BYTES_MAX).await?;
        let folder = String::from_utf8(text).map_err(form::bad)?;
        let path = FilePath::parse(&file_name).and_then(|name| name.inside(&folder));
        let path = path.map_err(|error| Problem::new(&codes::BAD_PATH, error))?;
        let state = &self.guest.state;
        let account = &self.guest.grant().account;
        if self.guest.grant().uses == 0
            || !state.login(self.login).is_some_and(|login| login.allows(Right::Write, path.as_str()))
        {
            return Err(Problem::new(&codes::NO_RIGHT, "the login may not write there"));
        }
        files::check_name(state, account, &path)?;
        routes::check_routable(state, account, &path, length)?;
        self.act(GuestAction::SendTestFile { grant: self.guest.id, session: self.guest.session, path, length }).await
    }
}
