//! The parts that the `add` commands share: the refusal of a name that exists, and a generated password, which is shown once.

use anyhow::{Result, bail};
use flotilla_api::{LoginSource, SourceKind};
use flotilla_client::ClientError;
use flotilla_credentials::random_password;
use serde::Serialize;

use super::call;
use crate::exit::{AWAITS_APPROVAL, code_of};
use crate::output::{Format, answer};

/// The verb that saves something. Both verbs send the same request, but `add` has a precondition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Saving {
    Add,
    Set,
}

impl Saving {
    /// The version that the row must have. Version 0 means that it does not exist yet.
    pub(super) fn precondition(self) -> Option<u64> {
        (self == Self::Add).then_some(0)
    }

    /// Turns the failed precondition of `add` into a plain error. `command` changes the existing `thing`.
    pub(super) fn answer<T>(self, thing: &str, command: &str, answer: Result<T, ClientError>) -> Result<T> {
        let problem = answer.as_ref().err().and_then(ClientError::problem);
        if self == Self::Add && problem.is_some_and(|problem| problem.code == "version-conflict") {
            bail!("{thing} already exists: change it with 'flotilla {command}'");
        }
        call(answer)
    }
}

/// The result of setting a user's password.
#[derive(Serialize)]
pub(super) struct Added {
    name: String,
    /// Set only if the password was generated here.
    #[serde(skip_serializing_if = "Option::is_none")]
    password: Option<String>,
}

/// Differs from the document that reports success.
#[derive(Serialize)]
struct Held<'a> {
    #[serde(flatten)]
    added: &'a Added,
    awaits_approval: bool,
}

impl Added {
    /// A result with no password to show.
    pub(super) fn new(name: &str) -> Self {
        Self { name: name.to_owned(), password: None }
    }

    /// Uses the given password or generates one, and also returns it.
    pub(super) fn with_password(name: &str, given: Option<String>) -> Result<(Self, String)> {
        if let Some(given) = given {
            return Ok((Self::new(name), given));
        }
        let made_up = random_password()?;
        Ok((Self { password: Some(made_up.clone()), ..Self::new(name) }, made_up))
    }

    /// Shows a generated password even if the change waits for an approval, because the approved change will use it.
    pub(super) fn show_if_held<T>(&self, what: &str, format: Format, result: Result<T>) -> Result<T> {
        if self.password.is_some() && result.as_ref().is_err_and(|error| code_of(error) == AWAITS_APPROVAL) {
            let held = Held { added: self, awaits_approval: true };
            answer(format, &held, |held| format!("after the approval: {}", held.added.text(what)))?;
        }
        result
    }

    pub(super) fn text(&self, what: &str) -> String {
        match &self.password {
            Some(password) => format!("{what} {} with password {password}   (shown once)", self.name),
            None => format!("{what} {}", self.name),
        }
    }
}

/// Warns after the enabling of a login whose directory or provider was removed.
pub(super) fn remark_on_removed_source(source: Option<&LoginSource>) {
    if source.is_some_and(|source| source.kind == SourceKind::Removed) {
        crate::output::remark(
            "warning: its directory or provider was removed, so no password works, and new SSH keys or API tokens \
             stay valid even if the person has left: set a local password, or disable it again",
        );
    }
}

/// Names the credentials that outlast a new password, or their maker.
pub(super) fn remark_on_kept(done: &flotilla_api::Done) {
    if let Some(text) = flotilla_model::grants::kept_in_words(&done.still_valid) {
        crate::output::remark(&text);
    }
    for remedy in &done.remedies {
        crate::output::remark(remedy);
    }
}
