//! Builds a person from a provider's claims.

use flotilla_config::SignOnSettings;
use flotilla_ldap::Person;
use flotilla_model::State;
use flotilla_model::reviews::{StableId, requires_stable_ids};
use flotilla_scim::is_reusable_id;
use serde_json::Value;

use crate::provider::ProviderError;
use crate::token::{Claims, text, texts};

const ID_BYTES_MAX: usize = 512;
const NAME_AS_ID: &str = "every login whose NameID is a name or an address will be refused (Access.requireStableIds): \
    set --id-claim to the attribute with the object id; if names are never reused, set --id-claim NameID";
const REUSABLE_NAME_ID: &str = "its NameID may pass to another person: let the provider send a persistent id that is not a name, \
    or set --id-claim to the attribute with the object id; if names are never reused, set --id-claim NameID";

fn name_claim(settings: &SignOnSettings) -> &str {
    settings.name_claim.as_deref().unwrap_or(if settings.saml { "NameID" } else { "preferred_username" })
}

pub(crate) fn groups_claim(settings: &SignOnSettings) -> &str {
    settings.groups_claim.as_deref().unwrap_or("groups")
}

/// The first required claim that is missing.
pub(crate) fn missing_claim<'a>(settings: &'a SignOnSettings, claims: &Claims) -> Option<&'a str> {
    [name_claim(settings), groups_claim(settings)].into_iter().find(|name| claims.get(*name).is_none_or(Value::is_null))
}

/// The names of the claims, without their values, to help operators choose the settings.
pub(crate) fn claim_names(claims: &Claims) -> String {
    let names = claims.keys().map(String::as_str).collect::<Vec<_>>().join(", ");
    names.chars().filter(|character| !character.is_control()).take(500).collect()
}

pub(crate) fn person(settings: &SignOnSettings, claims: &Claims) -> Result<Person, ProviderError> {
    // For more than 200 groups, Entra sends a link instead of the list.
    if claims.get("_claim_names").is_some_and(|names| names.get(groups_claim(settings)).is_some()) {
        let reason = "the person is in too many groups for a token: configure the provider to send only this application's groups";
        return Err(ProviderError::Answer(reason.to_owned()));
    }
    let id = text(claims, "sub").ok_or_else(|| ProviderError::Answer("it has no sub claim".to_owned()))?;
    let name = text(claims, name_claim(settings)).ok_or_else(|| {
        let wanted = name_claim(settings);
        let present = claim_names(claims);
        ProviderError::Answer(format!("it has no {wanted} claim: set the name claim to one of {present}"))
    })?;
    Ok(Person {
        dn: String::new(),
        id: id.to_owned(),
        name: name.to_owned(),
        groups: texts(claims, groups_claim(settings)).into_iter().map(str::to_owned).collect(),
        public_keys: Vec::new(),
        refusal: None,
    })
}

/// Whether [`check_name_id`] can refuse the logins of this provider.
pub(crate) fn needs_persistent_name_id(state: &State, settings: &SignOnSettings) -> bool {
    settings.saml && settings.id_claim.is_none() && requires_stable_ids(state)
}

/// The warning about settings with which only people whose names are generated ids can log in.
pub fn name_id_warning(state: &State, settings: &SignOnSettings) -> Option<String> {
    (needs_persistent_name_id(state, settings) && name_claim(settings) == "NameID").then(|| NAME_AS_ID.to_owned())
}

/// Refuses a SAML login that a namesake could repeat. A provider can also label a mail address as persistent.
pub(crate) fn check_name_id(
    settings: &SignOnSettings,
    claims: &Claims,
    is_persistent: bool,
) -> Result<(), ProviderError> {
    let person = person(settings, claims)?;
    if settings.id_claim.is_some() || (is_persistent && !is_reusable_id(&person.id, &person.name)) {
        return Ok(());
    }
    Err(ProviderError::Answer(REUSABLE_NAME_ID.to_owned()))
}

/// `None` if the subject alone identifies the person.
pub(crate) fn stable_id(settings: &SignOnSettings, claims: &Claims) -> Result<Option<StableId>, ProviderError> {
    let Some(claim) = settings.id_claim.as_deref().filter(|claim| *claim != "NameID") else { return Ok(None) };
    match text(claims, claim).filter(|value| (1..=ID_BYTES_MAX).contains(&value.len())) {
        Some(value) => Ok(Some(StableId { claim: claim.to_owned(), value: value.to_owned() })),
        None => Err(ProviderError::Answer(format!(
            "it needs one {claim} of 1 to {ID_BYTES_MAX} bytes: let the provider send it, or set the id claim to one of {}",
            claim_names(claims)
        ))),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_saml_login_needs_an_id_that_is_never_reused() {
        for (subject, is_persistent, id_claim, is_accepted) in [
            ("7f3a", true, None, true),
            ("7f3a", false, None, false),
            ("ann", true, None, false),
            ("ann@example.org", true, None, false),
            ("ann@example.org", false, Some("NameID"), true),
            ("ann@example.org", false, Some("oid"), true),
            ("ann@example.org", false, Some("absent"), false),
            ("ann@example.org", false, Some("empty"), false),
            ("ann@example.org", false, Some("several"), false),
        ] {
            let settings = SignOnSettings {
                saml: true,
                name_claim: Some("uid".to_owned()),
                id_claim: id_claim.map(str::to_owned),
                ..SignOnSettings::default()
            };
            let claims = json!({"sub": subject, "uid": "ann", "oid": "1", "empty": "", "several": ["1", "2"]});
            let claims = claims.as_object().unwrap();
            let checked = check_name_id(&settings, claims, is_persistent).and_then(|()| stable_id(&settings, claims));
            assert_eq!(checked.is_ok(), is_accepted, "{subject} with {id_claim:?}");
        }
    }

    #[test]
    fn missing_claims_are_named() {
        let settings = SignOnSettings { groups_claim: Some("roles".to_owned()), ..SignOnSettings::default() };
        for (claims, missing) in [
            (json!({"preferred_username": "ann", "roles": []}), None),
            (json!({"preferred_username": "ann", "groups": ["ops"]}), Some("roles")),
            (json!({"preferred_username": null, "roles": "ops"}), Some("preferred_username")),
        ] {
            assert_eq!(missing_claim(&settings, claims.as_object().unwrap()), missing);
        }
        let error = person(&settings, json!({"sub": "1", "upn": "ann"}).as_object().unwrap()).unwrap_err();
        assert!(error.to_string().ends_with("no preferred_username claim: set the name claim to one of sub, upn"));
    }
}
