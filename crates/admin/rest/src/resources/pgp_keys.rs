//! Builds the requests that store OpenPGP keys, for the console. The command line does the same on its own machine. The functions block.

use flotilla_api::{IntegrationRequest, Password, Service};
use flotilla_config::{PgpKeySettings, text};
use flotilla_openpgp::{PgpError, PrivateKey, PublicKey, is_private_key};
use zeroize::Zeroizing;

use crate::error::ApiError;
use crate::server::now_ms;

pub fn generated(user_id: &str) -> Result<IntegrationRequest, ApiError> {
    let request = PrivateKey::generate(user_id, now_ms()).and_then(|key| request_of(&key.public(), Some(&key)));
    request.map_err(|error| ApiError::internal(error.to_string()))
}

/// An error names `passphrase`, or the `field` that the bytes came from.
pub fn imported(field: &str, bytes: &[u8], passphrase: &str) -> Result<IntegrationRequest, ApiError> {
    read_key(bytes, passphrase).map_err(|error| {
        let is_locked = matches!(error, PgpError::PassphraseRequired | PgpError::WrongPassphrase);
        ApiError::invalid(if is_locked { "passphrase" } else { field }, error.to_string())
    })
}

/// The parts of a stored key that the request's export of the same key lacks, in words.
pub fn lost_by(stored: Option<&Service>, request: &IntegrationRequest) -> Vec<String> {
    let key_of = |service: Option<&Service>| match service {
        Some(Service::PgpKey(key)) => PublicKey::parse(key.public_key.as_bytes()).ok(),
        _ => None,
    };
    let keys = key_of(stored).zip(key_of(request.service.as_ref()));
    keys.map(|(stored, export)| stored.missing_from(&export)).unwrap_or_default()
}

/// Reads a public or a private key, armoured or binary. Unlocking a key may take seconds.
fn read_key(bytes: &[u8], passphrase: &str) -> Result<IntegrationRequest, PgpError> {
    // PowerShell saves the output of gpg as UTF-16.
    let armored = text::decode(bytes).ok().map(Zeroizing::new).filter(|text| text.contains("-----BEGIN PGP"));
    let bytes = armored.as_ref().map_or(bytes, |text| text.as_bytes());
    if !is_private_key(bytes) {
        return request_of(&PublicKey::parse(bytes)?, None);
    }
    let key = PrivateKey::parse(bytes, (!passphrase.is_empty()).then_some(passphrase))?;
    request_of(&key.public(), Some(&key))
}

fn request_of(public: &PublicKey, private: Option<&PrivateKey>) -> Result<IntegrationRequest, PgpError> {
    let password = private.map(PrivateKey::armored).transpose()?.map(|text| Password::new(text.as_str()));
    let service = Some(Service::PgpKey(PgpKeySettings { public_key: public.armored()? }));
    Ok(IntegrationRequest { password, service, ..IntegrationRequest::default() })
}
