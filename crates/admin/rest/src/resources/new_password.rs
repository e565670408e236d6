//! Validation and hashing of new passwords.

use flotilla_api::Done;
use flotilla_config::parameters::Parameters;
use flotilla_credentials::{CredentialError, PasswordRules};
use flotilla_model::reviews::LoginName;
use flotilla_model::{AccountName, State, administrators, grants};

use crate::Admin;
use crate::error::ApiError;
use crate::server::{Caller, Versioned};

/// Checks a password against the password policy, and returns the hash to store. `recent` finds the hashes that it must not match.
pub(super) async fn hash_chosen(
    admin: &Admin,
    password: &str,
    recent: impl FnOnce(&State) -> Option<Vec<String>>,
) -> Result<String, ApiError> {
    rules(&admin.view().state).check(password)?;
    let list = leaked_list(&admin.view().state);
    admin.parts().passwords.check_not_leaked(list, password).await?;
    admin.parts().passwords.check_unused(recent_hashes(admin, recent).await?, password).await?;
    Ok(admin.parts().passwords.hash(password).await?)
}

/// Refuses a password that other staff have set, because it would no longer end with them.
pub(super) async fn check_keeps_makers(
    admin: &Admin,
    caller: &Caller,
    owner: &LoginName,
    password: &str,
) -> Result<(), ApiError> {
    let credential = caller.credential.to_string();
    let known = grants::passwords_known_to_others(&admin.view().state, owner, &caller.name, &credential);
    require_unknown(admin.parts().passwords.check_unused(known, password).await)
}

/// Judges a comparison with the passwords that other staff have set.
pub(super) fn require_unknown(comparison: Result<(), CredentialError>) -> Result<(), ApiError> {
    match comparison {
        Err(error @ CredentialError::UsedBefore) => {
            Err(ApiError::from(error).remedy("another administrator knows this password: choose a new one"))
        }
        other => Ok(other?),
    }
}

/// Reads the latest state, because the previous password may just have been set through another node.
pub(super) async fn recent_hashes(
    admin: &Admin,
    recent: impl FnOnce(&State) -> Option<Vec<String>>,
) -> Result<Vec<String>, ApiError> {
    if !administrators::remembers_passwords(&admin.view().state) {
        // A leaver's password is forbidden even without a history.
        return Ok(recent(&admin.view().state).unwrap_or_default());
    }
    Ok(recent(&admin.fresh_view().await?.state).unwrap_or_default())
}

/// Refuses a new hash while recent passwords are forbidden. Salted hashes cannot be compared without the password.
pub(super) fn check_hash_unused(recent: &[String], current: Option<&str>, hash: &str) -> Result<(), ApiError> {
    if current != Some(hash) && !recent.is_empty() {
        let error = ApiError::invalid("password_hash", "a hash does not show whether its password was used recently");
        return Err(error.remedy("give the password itself, or omit the hash to keep the current password"));
    }
    Ok(())
}

/// Refuses a new hash that is among the `known` ones of other staff, or that may hide a leaver's password.
pub(super) fn check_hash_unknown(
    state: &State,
    login: &AccountName,
    known: &[String],
    hash: &str,
) -> Result<(), ApiError> {
    let current = state.partners.login_row(login).and_then(|row| row.password.hash());
    if current == Some(hash) || known.is_empty() {
        return Ok(());
    }
    if known.iter().any(|one| one == hash) {
        return Err(ApiError::invalid("password_hash", "another administrator has set this password before")
            .remedy("choose a new password, or omit the hash to keep the current one"));
    }

    let Some(leaver) = grants::leaver_behind_passwords(state, login) else { return Ok(()) };
    let reason = format!("{leaver} set a password for this login before leaving, and a hash may hide the same one");
    Err(ApiError::invalid("password_hash", reason.as_str())
        .remedy("give the password itself, invite the login, or omit the hash to keep the current password"))
}

pub(super) fn rules(state: &State) -> PasswordRules {
    let parameters = Parameters(|name: &str| state.parameters.effective(name, None).map(|row| row.value.clone()));
    PasswordRules { characters_min: parameters.password_characters_min(), kinds_min: parameters.password_kinds_min() }
}

/// The path of the list of leaked passwords; empty if there is none.
pub(super) fn leaked_list(state: &State) -> String {
    Parameters(|name: &str| state.parameters.effective(name, None).map(|row| row.value.clone())).leaked_password_list()
}

/// Judges a trial search in a new list of leaked passwords.
pub(super) fn require_readable_list(search: Result<(), CredentialError>) -> Result<(), ApiError> {
    match search {
        Ok(()) | Err(CredentialError::Leaked) => Ok(()),
        Err(error @ CredentialError::LeakedListUnreadable) => {
            Err(ApiError::invalid("value", error.to_string()).remedy("put the list on every node first"))
        }
        Err(error) => Err(error.into()),
    }
}

/// Adds the credentials that outlast a new password to the response. `reset` is `None` if the change has set no password.
pub(super) fn with_kept(
    admin: &Admin,
    former: &State,
    reset: Option<LoginName>,
    mut response: Versioned<Done>,
) -> Versioned<Done> {
    let state = admin.view().state;
    response
        .document
        .remedies
        .extend(reset.as_ref().and_then(|owner| grants::detached_from_source(former, &state, owner)));
    let kept = reset.map(|owner| grants::kept_credentials(&state, &owner));
    response.document.still_valid.extend(kept.iter().flatten().map(ToString::to_string));
    response
}
