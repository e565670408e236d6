//! The page for a secret that is shown only once.

use askama::Template;

use super::Frame;

#[derive(Template)]
#[template(path = "shown_once.html")]
pub(super) struct ShownOnce {
    pub(super) frame: Frame,
    /// The path of the page to return to.
    pub(super) back: &'static str,
    pub(super) back_name: &'static str,
    /// The label that names the kind of secret.
    pub(super) what: &'static str,
    pub(super) secret: String,
    pub(super) explanation: String,
    /// A command that shows how to use the secret.
    pub(super) command: String,
    pub(super) command_explanation: &'static str,
}
