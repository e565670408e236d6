//! The page of an invitation. Until the invitation is used, it shows nothing of the account but the login's name.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use askama::Template;
use flotilla_file_space::{NO_COMMON_ALGORITHM, Problem, codes};
use flotilla_languages::{Language, Text};
use flotilla_model::{
    Activity, ActivityKind, Grant, Invitation, Login, LoginKind, Protocol, Right, State, TemporaryNames, TestFile,
    partners,
};
use flotilla_sheets::{Endpoint, endpoints};
use jiff::Timestamp;

use super::Guest;
use crate::context::{Context, now_ms};
use crate::page::frame::{Frame, html};
use crate::page::{password, refused_logins};
use crate::request::head::RequestHead;

const ATTEMPTS_SHOWN: usize = 5;
/// The newest rows of the activity log that are searched for attempts.
const ROWS_SEARCHED: usize = 2000;

#[derive(Template)]
#[template(path = "guest_invitation.html")]
struct InvitationPage {
    frame: Frame,
    home: String,
    csrf: String,
    login: String,
    advice: String,
    /// The form that was refused, and why.
    error: Option<(String, String)>,
    is_used: bool,
    is_program: bool,
    has_password: bool,
    takes_password: bool,
    requires_key_and_password: bool,
    takes_ssh_key: bool,
    has_page: bool,
    ssh_keys: Vec<String>,
    takes_pgp_key: bool,
    /// The state of the key that the guest has given.
    pgp_key: Option<Text>,
    endpoints: Vec<Endpoint>,
    host_keys: Vec<String>,
    folders: Vec<Folder>,
    /// The addresses of the folders that take files, without a leading slash.
    targets: Vec<String>,
    attempts: Vec<Attempt>,
    /// The command that tests SFTP.
    command: Option<String>,
    test_name: String,
    /// Makes the address of the next check a new one. Otherwise the browser would only scroll.
    rendered_ms: u64,
    test_file: Option<Text>,
}

struct Folder {
    path: String,
    words: String,
}

struct Attempt {
    at: String,
    time: String,
    /// The protocol and the client's address.
    way: String,
    refusal: Option<Text>,
}

impl InvitationPage {
    fn error_of(&self, form: &str) -> Option<&str> {
        self.error.as_ref().filter(|(refused, _)| refused == form).map(|(_, text)| text.as_str())
    }
}

/// `refusal` is the name of a form and its problem.
pub(super) fn show(
    context: &Context,
    head: RequestHead<'_>,
    guest: &Guest,
    refusal: Option<(&str, &Problem)>,
) -> Result<HttpResponse, Problem> {
    let state = &*guest.state;
    let grant = guest.grant();
    let found = grant.invitation().and_then(|invitation| Some((invitation, state.login(&invitation.login)?)));
    let (invitation, login) = found.ok_or_else(|| Problem::new(&codes::NOT_FOUND, "the login does not exist"))?;
    let partner = state.settings_of(&grant.account).display_name().map(str::to_owned);
    let frame = Frame { here: guest.home(), partner, ..Frame::of_anybody(context, head) };
    let language = frame.language;
    let protocols = login.protocols();
    let mut endpoints = endpoints(state, &context.config.node_addresses);
    endpoints.retain(|endpoint| protocols.contains(&endpoint.protocol));
    let sftp = endpoints.iter().find(|endpoint| endpoint.protocol == Protocol::Sftp);
    let host_keys = state.trust.ssh_host_keys().values().filter(|_| sftp.is_some());
    let allows = |right: Right, path: &str| login.allows(right, path);
    let folders = partners::folders_of(state, &grant.account, &allows);
    let targets: Vec<_> = folders.iter().filter(|folder| folder.can_send()).map(|folder| folder.path.clone()).collect();
    let folder = targets.first().filter(|path| !path.is_empty()).map(|path| format!("/{path}")).unwrap_or_default();
    let page = InvitationPage {
        home: guest.home(),
        csrf: guest.cookie.csrf_text(),
        login: login.name().to_string(),
        advice: password::advice(context, state, language),
        error: refusal.map(|(form, problem)| (form.to_owned(), frame.explain(problem))),
        is_used: grant.uses > 0,
        is_program: login.kind() == Some(LoginKind::Program) || login.is_keys_only(),
        has_password: invitation.has_set_password,
        takes_password: !login.is_keys_only(),
        requires_key_and_password: login.requires_key_and_password(),
        takes_ssh_key: protocols.contains(&Protocol::Sftp),
        has_page: has_page(login),
        ssh_keys: state.partners.ssh_keys_of(login.name()).map(|key| key.fingerprint.clone()).collect(),
        takes_pgp_key: context.config.read_pgp_key.is_some(),
        pgp_key: pgp_key(state, grant, invitation, language),
        host_keys: host_keys.map(|key| format!("{} {}", key.algorithm, key.fingerprint)).collect(),
        command: sftp.map(|one| format!("sftp -P {} -o User={} {}", one.port, login.name(), one.host)),
        folders: folders.iter().filter_map(|folder| described(folder, language)).collect(),
        attempts: attempts(state, grant, login, &head.address().to_canonical().to_string(), language),
        test_name: format!("{folder}/connection{}", TemporaryNames::TEST_ENDING),
        test_file: invitation.test_file.as_ref().map(|file| test_result(file, language)),
        rendered_ms: now_ms(),
        targets,
        endpoints,
        frame,
    };
    Ok(html(refusal.map_or(StatusCode::OK, |(_, problem)| problem.code().status), &page))
}

/// Whether the login can log in to the web page.
pub(super) fn has_page(login: Login<'_>) -> bool {
    login.protocols().contains(&Protocol::Https) && login.row.password.hash().is_some()
}

fn pgp_key(state: &State, grant: &Grant, invitation: &Invitation, language: Language) -> Option<Text> {
    let name = invitation.pgp_key.as_ref()?;
    let is_assigned = state.settings_of(&grant.account).pgp_key() == Some(name);
    let text = if is_assigned { language.text("invitation.pgp-in-use") } else { language.text("invitation.pgp-waits") };
    // The name ends with the key's id.
    Some(text.with("id", name.as_str().rsplit('-').next()?.to_uppercase()))
}

fn described(folder: &partners::PartnerFolder, language: Language) -> Option<Folder> {
    let action = match (folder.can_send(), folder.can_collect()) {
        (true, true) => language.text("invitation.folder-both"),
        (true, false) => language.text("invitation.folder-send"),
        (false, true) => language.text("invitation.folder-collect"),
        (false, false) => return None,
    };
    let names = (folder.can_send() && !folder.names.is_empty()).then(|| folder.names.join(", "));
    let parts: Vec<_> = [folder.title.clone(), Some(action.to_string()), names].into_iter().flatten().collect();
    Some(Folder { path: format!("/{}", folder.path), words: parts.join(" · ") })
}

fn test_result(file: &TestFile, language: Language) -> Text {
    let text = language.text("invitation.test-received").with("path", format!("/{}", file.path));
    text.with("size", language.size(file.length)).with("protocol", file.protocol.name().to_uppercase())
}

/// The login's attempts since the invitation, newest first. A client without a common algorithm never gives a name, so those attempts
/// count if they come from the browser's address.
fn attempts(state: &State, grant: &Grant, login: Login<'_>, address: &str, language: Language) -> Vec<Attempt> {
    let lacks_algorithm = |row: &Activity| row.failure.as_deref().is_some_and(|why| why.ends_with(NO_COMMON_ALGORITHM));
    let tracking = &state.tracking;
    let account = &grant.account;
    let is_own = |row: &&Activity| row.kind == ActivityKind::Login && row.login().unwrap_or(account) == login.name();
    let refused = tracking.refusals_of(account).take(ROWS_SEARCHED).filter(is_own);
    let admitted = tracking.actions_of(account, u64::MAX).map(|(_, row)| row).take(ROWS_SEARCHED).filter(is_own);
    let nameless = tracking.activity().values().rev().take(ROWS_SEARCHED);
    let nameless =
        nameless.filter(|row| row.kind == ActivityKind::OtherLogin && row.remote == address && lacks_algorithm(row));
    let mut rows: Vec<&Activity> =
        refused.chain(admitted).chain(nameless).filter(|row| row.at_ms >= grant.created_ms).collect();
    rows.sort_by_key(|row| std::cmp::Reverse(row.at_ms));
    let attempt = |row: &Activity| Attempt {
        at: Timestamp::from_millisecond(row.at_ms as i64).unwrap_or_default().to_string(),
        time: language.time(row.at_ms),
        way: format!("{} · {}", row.protocol.name().to_uppercase(), row.remote),
        refusal: row.failure.as_ref().map(|_| {
            if lacks_algorithm(row) {
                language.text("invitation.no-algorithm")
            } else {
                refused_logins::reason(language, row)
            }
        }),
    };
    rows.into_iter().take(ATTEMPTS_SHOWN).map(attempt).collect()
}
