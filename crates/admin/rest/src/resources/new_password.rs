//! Validation and hashing of new passwords.

use flotilla_config::parameters::Parameters;
use flotilla_credentials::PasswordRules;
use flotilla_model::State;

use crate::Admin;
use crate::error::ApiError;

/// Checks a password against the password policy, and returns the hash to store.
pub(super) async fn hash_chosen(admin: &Admin, password: &str) -> Result<String, ApiError> {
    rules(&admin.view().state).check(password)?;
    Ok(admin.parts().passwords.hash(password).await?)
}

pub(super) fn rules(state: &State) -> PasswordRules {
    let parameters = Parameters(|name: &str| state.parameter(name, None).map(|row| row.value.clone()));
    PasswordRules { characters_min: parameters.password_characters_min(), kinds_min: parameters.password_kinds_min() }
}
