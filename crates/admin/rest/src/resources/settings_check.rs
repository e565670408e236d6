//! Applies the checker and the search for references to a command, before it is proposed or planned.
//!
//! The state machine refuses most of these removals too, but it cannot search the queue.

use flotilla_config::parameters::{self, Kind};
use flotilla_model::{
    AccountName, AccountNamed, Command, Feature, GroupNamed, IntegrationInUse, ParameterChange, ParameterChanges,
    PutAccount, PutPartnerGroup, Rejection, RemoveAccount, RemoveIntegration, RemovePartnerGroup, SetParameters, State,
    Users, configuration, parameter_names,
};
use flotilla_routes::Checker;
use flotilla_settings::SettingError;

use crate::error::ApiError;

const END_PENDING: &str =
    "retry the events with their current route or discard them, and approve or reject the requests";

pub(super) fn first(errors: Vec<SettingError>) -> Result<(), SettingError> {
    errors.into_iter().next().map_or(Ok(()), Err)
}

/// Steps, expectations and integrations are checked when they are read, because their forms show all errors together.
pub(super) fn check(state: &State, command: &Command) -> Result<(), ApiError> {
    check_with(state, command, configuration::pending_users)
}

/// Like [`check`], for a command of a plan. All removals of the plan share one search of the queue.
pub(super) fn check_planned(
    state: &State,
    command: &Command,
    pending: &mut configuration::PendingUsers,
) -> Result<(), ApiError> {
    check_with(state, command, |state, name, is_account| pending.of(state, name, is_account))
}

fn check_with(
    state: &State,
    command: &Command,
    pending_users: impl FnOnce(&State, &str, bool) -> Users,
) -> Result<(), ApiError> {
    let checker = Checker::of(state);
    match command {
        Command::Partners(PutAccount(put)) => {
            let former = state.partners.login_row(&put.name).map_or(&[][..], |row| &row.settings);
            Ok(first(checker.account(&put.settings, former))?)
        }
        Command::Partners(PutPartnerGroup(put)) => {
            let former = state.partners.groups().get(&put.name).map_or(&[][..], |row| &row.settings);
            Ok(first(checker.account(&put.settings, former))?)
        }
        Command::Parameters(SetParameters {
            changes: ParameterChanges::One(ParameterChange { name, value: Some(value), .. }),
            ..
        }) => check_parameter(state, name, value),
        Command::Partners(RemoveAccount { name }) if state.partners.accounts().contains(name) => {
            let refusal = |by| Rejection::Partners(AccountNamed { name: name.clone(), by });
            unused(
                configuration::users_of_account(state, name),
                refusal,
                "change or remove these first; disabling the account needs neither",
            )?;
            unused(pending_users(state, name.as_str(), true), refusal, END_PENDING)
        }
        Command::Integrations(RemoveIntegration { name, .. }) if state.integrations.contains(name) => {
            let refusal = |by| Rejection::Integrations(IntegrationInUse { name: name.clone(), by });
            unused(configuration::users_of_integration(state, name), refusal, "change or remove these first")?;
            unused(pending_users(state, name.as_str(), false), refusal, END_PENDING)
        }
        Command::Partners(RemovePartnerGroup { name, .. }) if state.partners.groups().contains(name) => {
            let refusal = |by| Rejection::Partners(GroupNamed { name: name.clone(), by });
            unused(configuration::users_of_group(state, name), refusal, "change or remove these first")
        }
        _ => Ok(()),
    }
}

/// Like [`check`] for a removal, which reads all events, on a blocking thread.
pub(super) async fn check_removal(admin: &crate::Admin, command: &Command) -> Result<(), ApiError> {
    let state = admin.fresh_view().await?.state;
    let command = command.clone();
    actix_web::web::block(move || check(&state, &command))
        .await
        .map_err(|error| ApiError::internal(error.to_string()))?
}

fn unused(users: Users, refusal: impl Fn(String) -> Rejection, remedy: &str) -> Result<(), ApiError> {
    if users.is_empty() { Ok(()) } else { Err(ApiError::from(refusal(users.to_string())).remedy(remedy)) }
}

pub(crate) fn parameter_errors(name: &str, value: &str, former: &str) -> Vec<SettingError> {
    match parameters::find(name).map(|parameter| parameter.kind) {
        Some(Kind::Patterns { .. }) => Checker::default().name_list("value", value, former),
        _ if name == "PartnerPage.language" && flotilla_languages::Language::find(value).is_none() => {
            let tags: Vec<_> = flotilla_languages::Language::all().map(flotilla_languages::Language::tag).collect();
            vec![SettingError::new(
                "value",
                format!("there is no language {value:?}: write one of {}", tags.join(", ")),
            )]
        }
        // The catalogue allows only certain characters in the other kinds.
        _ => Vec::new(),
    }
}

pub(super) fn check_parameter(state: &State, name: &str, value: &str) -> Result<(), ApiError> {
    let needs_permits =
        [(parameter_names::AUDIT_WHEN_FULL, "refuse"), (parameter_names::KEEP_PASSWORD_AUTHORS, "true")];
    if needs_permits.contains(&(name, value)) && !state.formats().has(Feature::StaffPermits) {
        return Err(ApiError::invalid("value", "this value is new in 0.11: finish the upgrade first"));
    }
    let of_logins = [
        parameter_names::KEEP_LEAVER_CREDENTIALS,
        parameter_names::REFUSE_LEAVER_CREDENTIALS,
        parameter_names::REQUIRE_SAML_DATES,
        parameter_names::REQUIRE_STABLE_IDS,
        parameter_names::SIGN_ON_DAYS,
    ];
    if of_logins.contains(&name) && !state.formats().has(Feature::BalancedDays) {
        return Err(ApiError::invalid("value", "this parameter is new in 0.11: finish the upgrade first"));
    }
    if name == parameter_names::KEEP_PASSWORD_AUTHORS
        && value == "true"
        && flotilla_model::approvals::depends_on_replaced_passwords(state)
    {
        return Err(super::approvals::one_person());
    }
    if name == flotilla_model::migration::TRUST_OLD_SERVERS && !state.formats().has(Feature::BalancedDays) {
        return Err(ApiError::invalid("value", "this parameter is new in 0.11: finish the upgrade first"));
    }
    // Nodes of the previous release would ignore the value.
    if name == parameter_names::WHEN_IN_DOUBT && value != "deliver" && !state.formats().has(Feature::DeliveryGate) {
        return Err(ApiError::invalid("value", "this value is new in 0.11: finish the upgrade first"));
    }
    Ok(first(parameter_errors(name, value, state.parameters.effective(name, None).map_or("", |row| &row.value)))?)
}

/// Refuses a new account that would get the files of a removed one, which stored settings still name.
pub(super) fn check_new_accounts<'a>(
    state: &State,
    names: impl IntoIterator<Item = &'a AccountName>,
) -> Result<(), ApiError> {
    for name in names.into_iter().filter(|name| !state.partners.accounts().contains(name)) {
        let refusal = |by| Rejection::Partners(AccountNamed { name: name.clone(), by });
        let remedy = "these still mean a removed account: change or remove them first, or choose another name";
        unused(configuration::senders_to(state, name), refusal, remedy).map_err(|error| error.at("name"))?;
    }
    Ok(())
}

/// Like [`check_new_accounts`], for the accounts that the commands create.
pub(super) fn check_new_accounts_in(state: &State, commands: &[Command]) -> Result<(), ApiError> {
    let names = commands.iter().filter_map(|command| {
        if let Command::Partners(PutAccount(put)) = command { put.login.is_none().then_some(&put.name) } else { None }
    });
    check_new_accounts(state, names)
}
