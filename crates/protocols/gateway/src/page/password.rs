//! Lets partners change their password, and checks every password that one of them chooses.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::web::Payload;
use askama::Template;
use flotilla_credentials::{BasicCredentials, PasswordRules};
use flotilla_languages::Language;
use flotilla_model::{
    AccountName, Command, EncodedCommand, Origin, Password, PutAccount, Rejection, State, administrators,
};
use serde::Deserialize;
use zeroize::Zeroizing;

use crate::access::Session;
use crate::context::{Context, now_ms};
use crate::page::form::read_signed;
use crate::page::frame::{Frame, html};
use crate::page::language;
use crate::page::login::left;
use crate::page::refusals::{explain, of_password};
use crate::request::head::RequestHead;
use flotilla_file_space::Problem;
use flotilla_file_space::check_password_of_any_age;
use flotilla_file_space::codes;
use flotilla_file_space::commit::{CommitError, Repeat, commit};

#[derive(Template)]
#[template(path = "password.html")]
struct PasswordPage {
    frame: Frame,
    characters_min: usize,
    advice: String,
    error: Option<String>,
}

impl PasswordPage {
    fn new(context: &Context, head: RequestHead<'_>, session: &Session, error: Option<String>) -> Self {
        let frame = Frame::of(session, head);
        let state = &session.state;
        let characters_min = rules(context, state).chosen_characters_min();
        Self { advice: advice(context, state, frame.language), frame, characters_min, error }
    }
}

#[derive(Deserialize)]
struct Passwords {
    old: String,
    password: String,
    again: String,
}

pub(super) fn show(context: &Context, head: RequestHead<'_>, session: &Session) -> HttpResponse {
    html(StatusCode::OK, &PasswordPage::new(context, head, session, None))
}

/// Changing the password ends all of the login's sessions, including this one, so the login page follows.
pub(super) async fn change(
    context: &Context,
    head: RequestHead<'_>,
    session: Session,
    payload: Payload,
) -> Result<HttpResponse, Problem> {
    let fields: Passwords = read_signed(context, head, &session, payload).await?;
    match set(context, head, &session, fields).await {
        Ok(()) => Ok(left("password")),
        Err(problem) => {
            let language = language::of(&session.state, head);
            let error = if problem.is_of(&codes::UNAUTHORIZED) {
                language.text("password.old-wrong").to_string()
            } else {
                explain(language, &problem)
            };
            Ok(html(problem.code().status, &PasswordPage::new(context, head, &session, Some(error))))
        }
    }
}

fn rules(context: &Context, state: &State) -> PasswordRules {
    let parameters = context.parameters(state);
    PasswordRules { characters_min: parameters.password_characters_min(), kinds_min: parameters.password_kinds_min() }
}

/// The hint below the field for a new password.
pub(crate) fn advice(context: &Context, state: &State, language: Language) -> String {
    language.text("password.advice").count(rules(context, state).chosen_characters_min()).to_string()
}

/// Checks a password that a person has chosen for a login, and returns its hash.
pub(crate) async fn hash_chosen(
    context: &Context,
    state: &State,
    login: &AccountName,
    password: &str,
    again: &str,
    language: Language,
) -> Result<String, Problem> {
    if password != again {
        return Err(Problem::new(&codes::PASSWORD_UNFIT, "the two new passwords do not match")
            .explained(language.text("password.mismatch")));
    }
    let login = state.login(login).ok_or_else(flotilla_file_space::refused)?;
    if login.row.password.directory_person().is_some() {
        let reason = "your password is managed by your company's directory: change it there";
        return Err(Problem::new(&codes::PASSWORD_UNFIT, reason).explained(language.text("password.directory")));
    }
    let company = context.parameters(state).company_name().unwrap_or_default();
    let names = [login.name().as_str(), login.account.name.as_str(), company.as_str()];
    let unfit = |error| of_password(language, error);
    rules(context, state).check_choice(password, &names).map_err(unfit)?;
    let list = context.parameters(state).leaked_password_list();
    context.passwords.check_not_leaked(list, password).await.map_err(unfit)?;
    let mut recent = administrators::recent_account_passwords(state, login.row);
    let owner = flotilla_model::reviews::LoginName::Partner(login.name().clone());
    let author = format!("partner {}", login.name());
    recent.extend(flotilla_model::grants::passwords_known_to_others(state, &owner, &author, "password"));
    context.passwords.check_unused(recent, password).await.map_err(unfit)?;
    context.passwords.hash(password).await.map_err(unfit)
}

async fn set(context: &Context, head: RequestHead<'_>, session: &Session, fields: Passwords) -> Result<(), Problem> {
    let language = language::of(&session.state, head);
    let credentials = BasicCredentials { name: session.login.to_string(), password: Zeroizing::new(fields.old) };
    let (name, state) = check_password_of_any_age(context, &credentials, head.client()).await?;
    let row = state.partners.login_row(&name).ok_or_else(flotilla_file_space::refused)?;
    let hash = hash_chosen(context, &state, &name, &fields.password, &fields.again, language).await?;
    let now_ms = now_ms();
    let change = Command::Partners(PutAccount(PutAccount {
        expected_version: Some(row.version),
        password: Some(Password::Hash(hash)),
        ..row.change(now_ms)
    }));
    let remote = head.peer.map(|peer| peer.to_string()).unwrap_or_default();
    let command = Command::Attributed {
        // The prefix keeps this name distinct from any administrator's.
        origin: Origin { who: format!("partner {name}"), remote },
        credential: "password".to_owned(),
        command: EncodedCommand::new(&change),
        now_ms,
    };
    match commit(context, command, Repeat::Never).await {
        Ok(_) => Ok(()),
        Err(CommitError::Rejected { rejection: Rejection::VersionConflict { .. }, .. }) => {
            Err(Problem::new(&codes::ACCOUNT_CHANGED, "the account has changed in the meantime: try again"))
        }
        Err(error) => Err(error.into()),
    }
}
