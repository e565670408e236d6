//! The partner's SSH keys, for SFTP.

use std::collections::{BTreeMap, BTreeSet};

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::web::Payload;
use askama::Template;
use flotilla_file_space::commit::{CommitError, Repeat, commit};
use flotilla_file_space::{Problem, codes};
use flotilla_languages::{Language, Text};
use flotilla_model::{
    ChangeSshAccess, Command, EncodedCommand, NoSuchSshKey, Origin, Rejection, SshAccessChange, SshKey, SshKeyTooLong,
    State, TooManySshKeys,
};
use flotilla_ssh_keys::NewKeys;
use serde::Deserialize;

use crate::access::Session;
use crate::context::{Context, now_ms};
use crate::page::form::read_signed;
use crate::page::frame::{Frame, html, see_other};
use crate::page::language;
use crate::page::refusals::of_ssh_keys;
use crate::page::target::KEYS;
use crate::request::head::RequestHead;

/// The maximum number of distinct lines in a form: enough for all keys that an account may have, plus comments.
const LINES_MAX: usize = 500;

#[derive(Template)]
#[template(path = "keys.html")]
struct KeysPage {
    frame: Frame,
    notice: Option<Text>,
    error: Option<String>,
    keys: Vec<SshKey>,
    /// The submitted text, if it was refused.
    text: String,
}

impl KeysPage {
    fn day(&self, at_ms: &u64) -> String {
        self.frame.language.date(*at_ms)
    }
}

/// Adds keys, or removes the one with this fingerprint.
#[derive(Deserialize)]
struct KeysForm {
    #[serde(default)]
    public_keys: String,
    #[serde(default)]
    label: String,
    #[serde(default)]
    remove: String,
}

fn keys_of(state: &State, session: &Session) -> Vec<SshKey> {
    state.partners.ssh_keys_of(&session.login).cloned().collect()
}

pub(super) fn show(head: RequestHead<'_>, session: &Session) -> HttpResponse {
    let keys = keys_of(&session.state, session);
    let frame = Frame::of(session, head);
    html(StatusCode::OK, &KeysPage { notice: frame.notice(head), frame, error: None, keys, text: String::new() })
}

pub(super) async fn change(
    context: &Context,
    head: RequestHead<'_>,
    session: Session,
    payload: Payload,
) -> Result<HttpResponse, Problem> {
    let fields: KeysForm = read_signed(context, head, &session, payload).await?;
    // A private key that was pasted by mistake is not sent back.
    let is_private = fields.public_keys.contains("PRIVATE KEY") || fields.public_keys.contains("PuTTY-User-Key-File");
    let text = if is_private { String::new() } else { fields.public_keys.clone() };
    let is_removal = !fields.remove.is_empty();
    let notice = if is_removal { "key-removed" } else { "key-added" };
    match carry_out(context, head, &session, fields).await {
        Ok(()) => Ok(see_other(&format!("{KEYS}?notice={notice}"))),
        Err(problem) => {
            let frame = Frame::of(&session, head);
            let keys = keys_of(&context.state(), &session);
            let error = Some(frame.explain(&problem));
            Ok(html(problem.code().status, &KeysPage { frame, notice: None, error, keys, text }))
        }
    }
}

async fn carry_out(
    context: &Context,
    head: RequestHead<'_>,
    session: &Session,
    fields: KeysForm,
) -> Result<(), Problem> {
    let account = session.login.clone();
    let now_ms = now_ms();
    let who = format!("partner {account}");
    // Another node may have changed the keys a moment ago.
    let state = context.log.latest().await.map_err(|error| CommitError::NotDone(error.to_string()))?.state;
    let language = language::of(&state, head);
    let changes = if fields.remove.is_empty() {
        let label = Some(fields.label.trim()).filter(|label| !label.is_empty());
        let text = without_repeated_lines(&fields.public_keys)?;
        let new = NewKeys { text: &text, label, added_by: &who, now_ms, ..NewKeys::default() };
        let keys = new.read().map_err(|error| of_ssh_keys(language, error))?;
        let keys: BTreeMap<_, _> = keys.into_iter().map(|key| (key.fingerprint.clone(), key)).collect();
        let mut changes = Vec::new();
        for key in keys.into_values() {
            let old = state.partners.ssh_keys().get(&(account.clone(), key.fingerprint.clone()));
            let limited = language.text("keys.limited").with("fingerprint", &key.fingerprint);
            let key = within_limits_of(old, key).map_err(|problem| problem.explained(limited))?;
            if !old.is_some_and(|old| has_same_settings(old, &key)) {
                changes.push(SshAccessChange::PutKey(key));
            }
        }
        changes
    } else {
        vec![SshAccessChange::RemoveKey { fingerprint: fields.remove }]
    };
    let command = |change| Command::Partners(ChangeSshAccess { account: account.clone(), change, now_ms });
    let commands: Vec<Command> = changes.into_iter().map(command).collect();
    // A refusal partway through would apply only some of the changes, so try them all on a copy of the state first.
    let mut trial = State::clone(&state);
    commands
        .iter()
        .try_for_each(|command| trial.apply(command).map(drop))
        .map_err(|rejection| refusal(language, rejection))?;
    let remote = head.peer.map(|peer| peer.to_string()).unwrap_or_default();
    for command in commands {
        let command = Command::Attributed {
            origin: Origin { who: who.clone(), remote: remote.clone() },
            credential: "password".to_owned(),
            command: EncodedCommand::new(&command),
            now_ms,
        };
        commit(context, command, Repeat::Never).await.map_err(|error| match error {
            CommitError::Rejected { rejection, .. } => refusal(language, rejection),
            error => error.into(),
        })?;
    }
    Ok(())
}

/// Blanks out repeated lines instead of removing them, so that errors report the right line number.
fn without_repeated_lines(text: &str) -> Result<String, Problem> {
    let mut seen = BTreeSet::new();
    let mut kept = String::new();
    for line in text.lines() {
        if seen.insert(line) {
            kept += line;
        }
        if seen.len() > LINES_MAX {
            let detail = format!("the text has more than {LINES_MAX} lines: paste only the keys that you need");
            return Err(Problem::new(&codes::BAD_FORM, detail));
        }
        kept.push('\n');
    }
    Ok(kept)
}

/// If an administrator or a directory has set a key, the partner can change only its label.
fn within_limits_of(old: Option<&SshKey>, new: SshKey) -> Result<SshKey, Problem> {
    let Some(old) = old.filter(|old| old.added_by != new.added_by) else { return Ok(new) };
    let has_other_networks = !new.networks.is_empty() && new.networks != old.networks;
    if has_other_networks || new.expires_ms.is_some_and(|expires_ms| Some(expires_ms) != old.expires_ms) {
        let detail = format!("only an administrator can change the networks and the expiry of {}", old.fingerprint);
        return Err(Problem::new(&codes::BAD_FORM, detail));
    }
    let label = if new.label.is_empty() { old.label.clone() } else { new.label };
    Ok(SshKey { label, ..old.clone() })
}

fn has_same_settings(old: &SshKey, new: &SshKey) -> bool {
    (&old.public, &old.label, &old.networks, old.expires_ms) == (&new.public, &new.label, &new.networks, new.expires_ms)
}

fn refusal(language: Language, rejection: Rejection) -> Problem {
    match rejection {
        Rejection::Partners(TooManySshKeys { limit }) => {
            Problem::new(&codes::BAD_FORM, "the account has too many keys")
                .explained(language.text("keys.too-many").count(limit))
        }
        Rejection::Partners(SshKeyTooLong { .. }) => Problem::new(&codes::BAD_FORM, rejection),
        Rejection::Partners(NoSuchSshKey { .. }) => {
            Problem::new(&codes::NOT_FOUND, "the account has no such key").explained(language.text("keys.missing"))
        }
        rejection => rejection.into(),
    }
}
