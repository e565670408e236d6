//! Checks whether an archive's secrets decrypt the sealed values in its state.

use flotilla_api::{AUDIT_KEY_CONTEXT, acme_context, second_factor_context};
use flotilla_integration_core::secret_context;
use flotilla_model::{DataKeyRow, Route, Sealed, State};
use flotilla_pki::{ClusterSecret, Key, Purpose};
use flotilla_routes::WEBHOOK_KEY_CONTEXT;

/// Describes each sealed value in the state that none of `secrets` can decrypt, apart from data keys. These values can be set again.
pub(in crate::setup) fn unopened(state: &State, secrets: &[ClusterSecret]) -> Vec<String> {
    let keys: Vec<Key> = secrets.iter().map(|secret| secret.derive(Purpose::SealedValues)).collect();
    let opens = |context: &[u8], sealed: &Sealed| keys.iter().any(|key| key.open(context, &sealed.0).is_ok());
    let has_keys = |route: &Route| {
        let mut sealed = route.steps.iter().filter_map(|step| step.webhook()?.key.as_ref());
        sealed.all(|key| opens(WEBHOOK_KEY_CONTEXT, key))
    };
    let mut found = Vec::new();
    let of_files = state.routes.file_routes().iter();
    let of_kinds = state.routes.kind_routes().iter().map(|((account, _), route)| (account, route));
    for (account, _) in of_files.chain(of_kinds).filter(|(_, route)| !has_keys(route)) {
        found.push(format!("the key of a webhook of {account}"));
    }
    for (kind, _) in state.routes.shared_routes().iter().filter(|(_, row)| !has_keys(&row.route)) {
        found.push(format!("the key of a webhook of the {}", kind.shared_in_words()));
    }
    for (name, factor) in state.administrators.second_factors().iter() {
        if !opens(&second_factor_context(name), &factor.secret) {
            found.push(format!("the second factor of {name}"));
        }
    }
    for (alias, row) in state.trust.acme_certificates().iter() {
        if !row.sealed().all(|sealed| opens(&acme_context(alias), sealed)) {
            found.push(format!("a key of the certificate {alias}"));
        }
    }
    for (name, row) in state.integrations.iter() {
        if row.secret.as_ref().is_some_and(|secret| !opens(&secret_context(name), secret)) {
            found.push(format!("the password of the integration {name}"));
        }
    }
    if state.audit.key().is_some_and(|key| !opens(AUDIT_KEY_CONTEXT, &key.private)) {
        found.push("the key that signs the audit log".to_owned());
    }
    found
}

/// The data keys that none of `secrets` can decrypt. The data under these keys cannot be read.
pub fn unopened_data_keys(state: &State, secrets: &[ClusterSecret]) -> Vec<u32> {
    let keys: Vec<Key> = secrets.iter().map(|secret| secret.derive(Purpose::SealedValues)).collect();
    let is_unopened = |(number, row): &(&u32, &DataKeyRow)| {
        keys.iter().all(|key| key.open(&DataKeyRow::context(**number), &row.sealed.0).is_err())
    };
    state.encryption.data_keys().iter().filter(is_unopened).map(|(number, _)| *number).collect()
}

/// The warning for a key that [`unopened_data_keys`] has found.
pub fn lost_key_warning(number: u32) -> String {
    format!("data key {number} cannot be decrypted: the files and event data under it are UNREADABLE")
}
