//! Changes to individual settings of an integration, and to individual parts of its secret.

use actix_web::web;
use flotilla_api::{Done, IntegrationPatch, IntegrationRequest, SecretPart, Service};
use flotilla_integrations::NewSecrets;
use flotilla_model::{Integration, IntegrationName, Sealed, State};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

use super::{AMENDS_MAX, integrations};
use crate::Admin;
use crate::error::ApiError;
use crate::problems::Code;
use crate::server::{Administer, Body, IfMatch, MergePatch, Patch, Precondition, Versioned};

impl Patch for IntegrationPatch {
    fn is_removable(member: &str) -> bool {
        member == "authorities_pem"
    }
}

pub(super) async fn patch(
    admin: web::Data<Admin>,
    Administer(caller): Administer,
    name: web::Path<String>,
    IfMatch(expected_version): IfMatch,
    MergePatch(patch): MergePatch<IntegrationPatch>,
) -> Result<Versioned<Done>, ApiError> {
    let name = super::typed_name(&name)?;
    for _ in 0..AMENDS_MAX {
        let state = admin.fresh_view().await?.state;
        let row = integrations::find(&state, &name)?;
        let request = patched(integrations::settings_of(row).into(), patch.clone(), &row.kind)?;
        let (path, version) = (web::Path::from(name.to_string()), expected_version.unwrap_or(row.version));
        let (guard, expected) = (Administer(caller.clone()), Precondition(Some(version)));
        match integrations::change(admin.clone(), guard, path, expected, Body(request)).await {
            Err(error) if error.code == Code::VersionConflict && expected_version.is_none() => {}
            answer => return answer,
        }
    }
    Err(ApiError::new(Code::Unavailable, "the integration is being changed concurrently").remedy("try again"))
}

fn patched(stored: IntegrationRequest, patch: IntegrationPatch, kind: &str) -> Result<IntegrationRequest, ApiError> {
    if let Some((other, _)) = patch.service.iter().find(|(name, settings)| *name != kind || !settings.is_object()) {
        return Err(ApiError::invalid(format!("service.{other}"), format!("give an object with settings of a {kind}")));
    }
    Ok(IntegrationRequest {
        urls: patch.urls.unwrap_or(stored.urls),
        authorities_pem: patch.authorities_pem.map_or(stored.authorities_pem, Option::unwrap_or_default),
        password: patch.password,
        secrets: patch.secrets,
        passphrase: patch.passphrase,
        directory: merged("directory", stored.directory, patch.directory, kind)?,
        sign_on: merged("sign_on", stored.sign_on, patch.sign_on, kind)?,
        edge: merged("edge", stored.edge, patch.edge, kind)?,
        service: merged("service", stored.service, patch.service, kind)?,
    })
}

fn merged<T: Serialize + DeserializeOwned>(
    field: &str,
    stored: Option<T>,
    patch: Map<String, Value>,
    kind: &str,
) -> Result<Option<T>, ApiError> {
    if patch.is_empty() {
        return Ok(stored);
    }
    let stored = stored.ok_or_else(|| ApiError::invalid(field, format!("a {kind} has no such settings")))?;
    let mut settings = json!(stored);
    merge(&mut settings, patch);
    serde_path_to_error::deserialize(settings).map(Some).map_err(|error| {
        let path = format!("{field}.{}", error.path());
        ApiError::invalid(path.trim_end_matches('.'), error.inner().to_string())
    })
}

/// Applies a merge patch (RFC 7396) to an object.
fn merge(target: &mut Value, patch: Map<String, Value>) {
    let Some(fields) = target.as_object_mut() else { return };
    for (name, value) in patch {
        match (fields.get_mut(&name), value) {
            (Some(inner @ Value::Object(_)), Value::Object(patch)) => merge(inner, patch),
            (_, Value::Null) => drop(fields.remove(&name)),
            (_, value) => drop(fields.insert(name, value)),
        }
    }
}

/// Removes the secrets from a request and returns them. Only sites distinguish between the `password` part and an unnamed secret.
pub(super) fn take_secrets(request: &mut IntegrationRequest) -> NewSecrets {
    let (mut unnamed, mut parts) = (request.password.take(), std::mem::take(&mut request.secrets));
    let is_given = matches!(parts.get(&SecretPart::Password), Some(Some(text)) if !text.as_str().is_empty());
    if unnamed.is_none() && is_given && !matches!(request.service, Some(Service::Site(_))) {
        unnamed = parts.remove(&SecretPart::Password).flatten();
    }
    NewSecrets { unnamed, parts, passphrase: request.passphrase.take() }
}

/// Seals the new secrets together with the unchanged stored parts. `row` has the new settings and the stored secret.
pub(super) async fn sealed_secret(
    admin: &Admin,
    state: &State,
    name: &IntegrationName,
    row: &Integration,
    new: NewSecrets,
    expected_version: &mut Option<u64>,
) -> Result<Option<Sealed>, ApiError> {
    if new.unnamed.is_none() && new.parts.is_empty() && new.passphrase.is_none() {
        return Ok(row.secret.clone());
    }
    let secrets = admin.parts().secrets.current();
    // A secret that can no longer be unsealed is replaced as a whole.
    let stored = secrets.parts_of(name, row).unwrap_or_default();
    if !new.parts.is_empty() || !stored.is_simple(&row.kind) {
        // The result depends on the stored parts, so a change by another caller must not be overwritten.
        *expected_version = expected_version.or(state.integrations.get(name).map(|former| former.version));
    }
    let settings = row.clone();
    let name = name.clone();
    let sealing = web::block(move || secrets.seal_parts(&name, &settings, stored, new)).await;
    sealing.map_err(|error| ApiError::internal(error.to_string()))?
}
