//! The settings of an existing integration that an import changes only on request.
//!
//! They determine who receives the files, and they differ between a test cluster and production.

use anyhow::Result;
use flotilla_api::{IntegrationRequest, Service};
use flotilla_model::FieldChange;
use flotilla_openpgp::PublicKey;
use serde_json::json;

use crate::commands::differences::{changed_values, settings_of};

/// Protected site settings, in addition to the addresses and CAs.
const OF_SITES: &[&str] = &[
    "user",
    "host_keys",
    "older_algorithms",
    "certificates",
    "endpoint",
    "region",
    "encryption",
    "kms_key",
    "proxy",
    "proxy_user",
    "edges",
];

/// Whether the new text is the same key, and undoes neither a revocation nor an extension.
fn is_renewal(old: &str, new: &str) -> bool {
    let [Ok(old), Ok(new)] = [old, new].map(|text| PublicKey::parse(text.as_bytes())) else { return false };
    let end_ms = |key: &PublicKey| key.expires_ms().unwrap_or(u64::MAX);
    old.fingerprint() == new.fingerprint() && (new.is_revoked() || (!old.is_revoked() && end_ms(&new) >= end_ms(&old)))
}

/// Puts the protected values of `present` into `wanted`, and returns those that differed.
pub(super) fn keep(present: &IntegrationRequest, wanted: &mut IntegrationRequest) -> Result<Vec<FieldChange>> {
    let asked = settings_of(wanted);
    match (&present.service, &mut wanted.service) {
        (Some(Service::Site(old)), Some(Service::Site(new))) => {
            let old = json!(old);
            let mut merged = json!(new);
            if let Some(fields) = merged.as_object_mut() {
                fields.retain(|name, _| !OF_SITES.contains(&name.as_str()));
                fields.extend(OF_SITES.iter().filter_map(|name| Some(((*name).to_owned(), old.get(name)?.clone()))));
            }
            *new = serde_json::from_value(merged)?;
        }
        (Some(Service::PgpKey(old)), Some(Service::PgpKey(new))) if !is_renewal(&old.public_key, &new.public_key) => {
            new.clone_from(old);
        }
        _ => {}
    }
    wanted.urls.clone_from(&present.urls);
    wanted.authorities_pem.clone_from(&present.authorities_pem);
    let kept = changed_values(&settings_of(wanted), &asked);
    // A secret in the file belongs to the file's server or key, so it is not imported either.
    if !kept.is_empty() {
        wanted.password = None;
        wanted.passphrase = None;
        wanted.secrets.clear();
    }
    Ok(kept)
}

#[cfg(test)]
mod tests {
    use flotilla_openpgp::PrivateKey;
    use serde_json::{Value, from_value};

    use super::*;

    fn request(value: Value) -> IntegrationRequest {
        from_value(value).unwrap()
    }

    #[test]
    fn an_import_keeps_a_sites_server_but_updates_its_other_settings() {
        let present = json!({"user": "live", "host_keys": ["SHA256:a"], "proxy": "http://live", "timeout": "5s"});
        let present = request(json!({"urls": ["sftp://live"], "service": {"site": present}}));
        let site = json!({
            "user": "test", "host_keys": ["SHA256:b"], "certificates": ["c"], "endpoint": "https://test", "region": "r",
            "proxy_user": "p", "older_algorithms": ["ssh-rsa"], "skip_checksum": true,
        });
        let mut wanted = request(
            json!({"urls": ["sftp://test"], "authorities_pem": "x", "password": "test", "service": {"site": site}}),
        );
        assert_eq!(keep(&present, &mut wanted).unwrap().len(), 10);
        let site = json!({"user": "live", "host_keys": ["SHA256:a"], "proxy": "http://live", "skip_checksum": true});
        assert_eq!(wanted, request(json!({"urls": ["sftp://live"], "service": {"site": site}})));
    }

    #[test]
    fn a_key_is_replaced_only_by_a_new_version_of_itself() {
        let key = || PrivateKey::generate("bank", 1_700_000_000_000).unwrap().public().armored().unwrap();
        let of = |armored: &str| request(json!({"service": {"pgp-key": {"public_key": armored}}}));
        let live = key();
        let mut other = of(&key());
        let kept = keep(&of(&live), &mut other).unwrap();
        assert!(kept[0].field == "public_key" && kept[0].old != kept[0].new, "{kept:?}");
        assert_eq!(other, of(&live));
        assert_eq!(keep(&of(&live), &mut of(&format!("{live}\n"))).unwrap(), []);
    }
}
