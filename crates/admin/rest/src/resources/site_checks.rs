//! Details about a site for the console's form: all errors in its settings, and the host keys that its test has refused.

use flotilla_api::{IntegrationRequest, Service};
pub use flotilla_integrations::presented_host_keys;
use flotilla_integrations::{NewSecrets, SecretParts, site_errors};
use flotilla_model::Integration;

use super::integrations::read_authorities;
use crate::error::ApiError;
use crate::server::now_ms;

/// Repeats the checks of `PUT`, which stops at the first error. Decrypting a key may take seconds.
pub fn all_errors(request: &IntegrationRequest) -> Vec<ApiError> {
    let Some(service @ Service::Site(settings)) = &request.service else { return Vec::new() };
    let found = site_errors(&request.urls, settings);
    let has_address = found.iter().all(|(field, _)| *field != "urls");
    let mut errors: Vec<_> = found.into_iter().map(|(field, why)| ApiError::invalid(field, why)).collect();
    errors.extend(read_authorities(&request.authorities_pem).err());
    // The addresses determine which secrets a site may have. If they are wrong, all protocols are assumed, so that keys are still read.
    let any_protocol = || ["sftp:", "https:", "s3:"].map(str::to_owned).to_vec();
    let row = Integration {
        kind: Integration::SITE.to_owned(),
        urls: if has_address { request.urls.clone() } else { any_protocol() },
        settings: serde_json::json!(service).to_string(),
        ..Integration::default()
    };
    for (part, value) in &request.secrets {
        let passphrase = request.passphrase.clone().filter(|_| part.is_file() && value.is_some());
        let new = NewSecrets { unnamed: None, parts: [(*part, value.clone())].into(), passphrase };
        errors.extend(SecretParts::default().changed(&row, new, now_ms()).err().map(ApiError::from));
    }
    errors
}
