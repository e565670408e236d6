//! Checks the settings and secrets of a sign-on provider.

use flotilla_api::SecretPart;
use flotilla_config::SignOnSettings;
use flotilla_integrations::NewSecrets;
use flotilla_model::approvals::ScimHolders;
use flotilla_model::{AccountName, Feature, Integration, IntegrationName, Password, State};
use flotilla_oidc::{IdentityProvider, name_id_warning, settings_of};

use super::mappings;
use crate::Admin;
use crate::error::ApiError;

/// Half of the room for an integration. The metadata of AD FS has about 70 kB, most of it claim types.
const WHOLE_METADATA_BYTES_MAX: usize = 32 << 10;
const CLAIM_BYTES_MAX: usize = 512;

/// The address stays as it is, because an issuer is compared exactly.
pub(super) fn check(
    state: &State,
    sign_on: &mut SignOnSettings,
    urls: &[String],
    secrets: &NewSecrets,
) -> Result<(), ApiError> {
    let refuse = |field: &str, reason: &str| Err(ApiError::invalid(field, reason));
    match (sign_on.saml, &mut sign_on.metadata, urls) {
        (_, None, [url]) if url.starts_with("https://") => {}
        (_, None, [url]) => return refuse("urls", &format!("{url:?} does not begin with https://")),
        (false, None, _) => return refuse("urls", "a provider must have exactly one issuer"),
        (false, Some(_), _) => return refuse("metadata", "only a SAML provider has metadata"),
        (true, Some(metadata), []) => {
            *metadata = metadata.trim_start_matches('\u{feff}').trim().replace("\r\n", "\n");
            let provider = IdentityProvider::parse_verified(metadata)
                .map_err(|error| ApiError::invalid("metadata", error.to_string()))?;
            if provider.needs_post && !state.formats().has(Feature::OutsideServers) {
                return refuse("metadata", "the provider has only the binding HTTP-POST: finish the upgrade first");
            }
            if metadata.len() > WHOLE_METADATA_BYTES_MAX {
                *metadata = provider.short_metadata();
            }
        }
        (true, ..) => return refuse("metadata", "give either the provider's metadata, or its one address"),
    }
    if sign_on.client_id.trim().is_empty() || sign_on.client_id.contains(char::is_control) {
        return refuse(
            "client_id",
            "give the client id or entity ID under which the cluster is registered at the provider",
        );
    }
    if sign_on.saml && (sign_on.scopes.is_some() || secrets.unnamed.is_some()) {
        return refuse("saml", "a SAML provider has no scopes and no client secret");
    }
    if let Some(claim) = &sign_on.id_claim {
        if !sign_on.saml {
            return refuse("id_claim", "only a SAML provider has an id claim: OpenID Connect never reuses its sub");
        }
        if claim.trim().is_empty() || claim.len() > CLAIM_BYTES_MAX || claim.contains(char::is_control) {
            return refuse(
                "id_claim",
                &format!("give NameID, or an attribute's name of up to {CLAIM_BYTES_MAX} bytes"),
            );
        }
        if !state.formats().has(Feature::BalancedDays) {
            return refuse("id_claim", "this setting is new in 0.11: finish the upgrade first");
        }
    }
    mappings::check(state, &sign_on.partners, &sign_on.roles)
}

/// `None` unless the integration is a provider whose settings keep its people out.
pub(super) fn warning(state: &State, row: &Integration) -> Option<String> {
    name_id_warning(state, &settings_of(row)?)
}

/// The stored settings always state the protocol, which lets the state record changes by hand.
pub(super) fn stored(sign_on: &SignOnSettings) -> String {
    let mut settings = serde_json::json!(sign_on);
    settings["saml"] = sign_on.saml.into();
    settings.to_string()
}

/// Whether a directory, an Edge or a provider is without the password that it needs.
pub(super) fn lacks_password(admin: &Admin, name: &IntegrationName, row: &Integration) -> bool {
    let Some(settings) = settings_of(row) else { return row.secret.is_none() };
    let parts = admin.parts().secrets.current().parts_of(name, row);
    !settings.saml && parts.is_some_and(|parts| !parts.names().contains(&SecretPart::Password))
}

/// Reports a SCIM token among the new secrets to the state machine, which cannot read them. A file repeats the stored token,
/// which must not make a leaver's token pass for a new one.
pub(super) fn scim_holders(
    admin: &Admin,
    state: &State,
    name: &IntegrationName,
    new: &NewSecrets,
) -> Option<Box<ScimHolders>> {
    let token = new.parts.get(&SecretPart::ScimToken)?.as_ref()?;
    let stored = state.integrations.get(name).and_then(|row| admin.parts().secrets.current().parts_of(name, row));
    let is_same = stored.is_some_and(|parts| parts.has_value(SecretPart::ScimToken, token));
    ScimHolders::of_new_token(state).filter(|_| !is_same)
}

/// Refuses the removal of a person whom SCIM would bring back within minutes.
pub(super) fn check_lasting_removal(admin: &Admin, name: &AccountName, password: &Password) -> Result<(), ApiError> {
    let state = admin.view().state;
    let person = password.directory_person().filter(|person| !person.is_gone && state.parameters.asks_when_in_doubt());
    let Some(source) = person.map(|person| &person.directory) else { return Ok(()) };
    let parts = state.integrations.get(source).and_then(|row| admin.parts().secrets.current().parts_of(source, row));
    if !parts.is_some_and(|parts| parts.names().contains(&SecretPart::ScimToken)) {
        return Ok(());
    }
    let detail = format!("{source} still admits {name}, and would create the login again, enabled");
    let remedy = format!("deactivate or delete the user at {source} first; to lock the person out now, disable {name}");
    Err(ApiError::new(crate::problems::Code::WrongState, detail).remedy(remedy))
}
