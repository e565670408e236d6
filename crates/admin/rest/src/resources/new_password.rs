//! Validation and hashing of new passwords.

use flotilla_config::parameters::Parameters;
use flotilla_credentials::PasswordRules;
use flotilla_model::{State, administrators};

use crate::Admin;
use crate::error::ApiError;

/// Checks a password against the password policy, and returns the hash to store. `recent` finds the hashes that it must not match.
pub(super) async fn hash_chosen(
    admin: &Admin,
    password: &str,
    recent: impl FnOnce(&State) -> Option<Vec<String>>,
) -> Result<String, ApiError> {
    rules(&admin.view().state).check(password)?;
    admin.parts().passwords.check_unused(recent_hashes(admin, recent).await?, password).await?;
    Ok(admin.parts().passwords.hash(password).await?)
}

/// Reads the latest state, because the previous password may just have been set through another node.
pub(super) async fn recent_hashes(
    admin: &Admin,
    recent: impl FnOnce(&State) -> Option<Vec<String>>,
) -> Result<Vec<String>, ApiError> {
    if !administrators::remembers_passwords(&admin.view().state) {
        return Ok(Vec::new());
    }
    Ok(recent(&admin.fresh_view().await?.state).unwrap_or_default())
}

/// Refuses the hash of an earlier password. Without the password, only an identical hash can be recognised.
pub(super) fn check_hash_unused(recent: &[String], current: Option<&str>, hash: &str) -> Result<(), ApiError> {
    if current != Some(hash) && recent.iter().any(|former| former == hash) {
        let error = ApiError::invalid("password_hash", "this is the hash of a password that was used recently");
        return Err(error.remedy("choose another password"));
    }
    Ok(())
}

pub(super) fn rules(state: &State) -> PasswordRules {
    let parameters = Parameters(|name: &str| state.parameters.effective(name, None).map(|row| row.value.clone()));
    PasswordRules { characters_min: parameters.password_characters_min(), kinds_min: parameters.password_kinds_min() }
}
