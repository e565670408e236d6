//! Our OpenPGP keys that a partner needs: those with which the account's routes decrypt or sign.

use flotilla_model::configuration::{Reference, routes_of_account};
use flotilla_model::{AccountName, Integration, IntegrationName, State, Step};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

/// The public half of one of our OpenPGP keys.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct OurKey {
    /// The name among the integrations. The sheet's text does not have it.
    pub name: String,
    /// The partner encrypts files with the key.
    pub is_for_encryption: bool,
    /// We sign files with the key.
    pub is_for_signatures: bool,
    pub armoured: String,
}

impl OurKey {
    pub fn title(&self) -> &'static str {
        match (self.is_for_encryption, self.is_for_signatures) {
            (true, true) => "Our OpenPGP key for encryption and signatures",
            (true, false) => "Our OpenPGP key for encryption",
            (false, _) => "Our OpenPGP key for signatures",
        }
    }
}

/// The name of a key, which a step may take from the partner's values.
fn key_name(state: &State, account: &AccountName, reference: &Reference) -> Option<IntegrationName> {
    let settings = state.settings_of(account);
    match reference.partner_value() {
        None => reference.name.parse().ok(),
        Some("key") => settings.pgp_key().cloned(),
        Some(name) => {
            settings.variables().iter().find_map(|one| one.strip_prefix(name)?.strip_prefix('=')?.parse().ok())
        }
    }
}

pub fn our_keys(state: &State, account: &AccountName) -> Vec<OurKey> {
    our_keys_in(state, account, "")
}

/// Like [`our_keys`], without the routes that take no file in or below the folder.
pub fn our_keys_in(state: &State, account: &AccountName, folder: &str) -> Vec<OurKey> {
    let mut found: Vec<OurKey> = Vec::new();
    let mut routes = routes_of_account(state, account);
    let overlaps =
        |other: &str| folder.split_terminator('/').zip(other.split_terminator('/')).all(|(own, other)| own == other);
    routes.retain(|route| route.selector().is_none_or(|selector| overlaps(&selector.folder)));
    let references = routes.iter().flat_map(|route| route.steps.iter()).flat_map(Step::references);
    for reference in references.filter(|one| one.kind == Some(Integration::PGP_KEY)) {
        let decrypts = reference.field == "keys";
        let signs = matches!(reference.field, "key" | "sign_with");
        let Some(name) = key_name(state, account, &reference).filter(|_| decrypts || signs) else { continue };
        if let Some(key) = found.iter_mut().find(|key| key.name == name.as_str()) {
            key.is_for_encryption |= decrypts;
            key.is_for_signatures |= signs;
        } else if let Some(row) = state.integrations.get(&name).filter(|row| row.secret.is_some())
            && let Ok(settings) = serde_json::from_str::<Value>(&row.settings)
            && let Some(armoured) = settings[Integration::PGP_KEY]["public_key"].as_str()
        {
            let name = name.to_string();
            let armoured = armoured.to_owned();
            found.push(OurKey { name, is_for_encryption: decrypts, is_for_signatures: signs, armoured });
        }
    }
    found
}
