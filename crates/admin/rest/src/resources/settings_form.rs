//! Saves a form of the console's settings as one change by hand. With four eyes, that is one request.

use std::slice::from_ref;
use std::sync::Arc;

use flotilla_api::{BulkParameterChange, IntegrationRequest};
use flotilla_model::{Command, IntegrationName, PutIntegration, State};

use super::configuration::set_up::{UNKNOWN_OUTCOME, batch_of};
use super::{integrations, parameters, staging, typed_name};
use crate::Admin;
pub use crate::certificates::public_certificate_lack;
use crate::error::ApiError;
use crate::server::{Administer, Scope, now_ms};

/// A service that is saved together with the parameters that name it.
pub struct IntegrationEdit {
    pub name: String,
    /// The version that the form showed; 0 for a new integration.
    pub version: u64,
    pub request: IntegrationRequest,
}

/// Returns whether anything has changed. The field of an error about a parameter is the parameter's name.
pub async fn save(
    admin: &Admin,
    Administer(caller): Administer,
    integration: Option<IntegrationEdit>,
    changes: Vec<BulkParameterChange>,
) -> Result<bool, ApiError> {
    let state = admin.fresh_view().await?.state;
    let mut commands = Vec::new();
    if let Some(edit) = integration {
        commands.extend(command_of(admin, &state, edit).await?);
    }
    let mut checked = Vec::new();
    for change in changes {
        let name = change.name.clone();
        let change = parameters::read_change(change).map_err(|error| error.at(name.clone()))?;
        parameters::check(admin, from_ref(&change)).await.map_err(|error| error.at(name))?;
        checked.push(change);
    }
    // The aliases of certificates must also fit each other.
    parameters::check(admin, &checked).await?;
    commands.extend(checked.into_iter().map(|change| Command::set_parameter(change, caller.name.clone(), now_ms())));

    if let [command] = commands.as_slice() {
        admin.change(&caller, command.clone()).await?;
        return Ok(true);
    }
    // A refused batch would not tell a conflict from other errors.
    let mut after = State::clone(&state);
    for command in &commands {
        after.apply(command)?;
    }
    let Some((parts, last)) = batch_of(&state, &Scope::All, &commands)? else { return Ok(false) };
    staging::commit(admin, &caller, parts, last, UNKNOWN_OUTCOME).await?;
    Ok(true)
}

/// `None` if the integration is already stored like this.
async fn command_of(admin: &Admin, state: &Arc<State>, edit: IntegrationEdit) -> Result<Option<Command>, ApiError> {
    let name: IntegrationName = typed_name(&edit.name)?;
    let mut expected_version = Some(edit.version);
    let integration = integrations::checked(admin, state, &name, edit.request, &mut expected_version).await?;
    let is_stored = state.integrations.get(&name).is_some_and(|stored| {
        stored.urls == integration.urls
            && stored.settings == integration.settings
            && stored.authorities_pem == integration.authorities_pem
            && stored.secret == integration.secret
    });
    if is_stored {
        return Ok(None);
    }
    Ok(Some(Command::Integrations(PutIntegration { name, integration, expected_version, now_ms: now_ms() })))
}
