//! Checks whether an archive's secrets decrypt the sealed values in its state.

use flotilla_api::{WEBHOOK_KEY_CONTEXT, acme_context, second_factor_context};
use flotilla_integration_core::secret_context;
use flotilla_model::{DataKeyRow, Route, Sealed, State};
use flotilla_pki::{ClusterSecret, Key, Purpose};

/// Describes each sealed value in the state that none of `secrets` can decrypt.
pub(in crate::setup) fn unopened(state: &State, secrets: &[ClusterSecret]) -> Vec<String> {
    let keys: Vec<Key> = secrets.iter().map(|secret| secret.derive(Purpose::SealedValues)).collect();
    let opens = |context: &[u8], sealed: &Sealed| keys.iter().any(|key| key.open(context, &sealed.0).is_ok());
    let has_keys = |route: &Route| {
        let mut sealed = route.steps.iter().filter_map(|step| step.webhook()?.key.as_ref());
        sealed.all(|key| opens(WEBHOOK_KEY_CONTEXT, key))
    };
    let mut found = Vec::new();
    let of_files = state.routes.iter();
    let of_kinds = state.kind_routes.iter().map(|((account, _), route)| (account, route));
    for (account, _) in of_files.chain(of_kinds).filter(|(_, route)| !has_keys(route)) {
        found.push(format!("the key of a webhook of {account}"));
    }
    for (kind, _) in state.shared_routes.iter().filter(|(_, row)| !has_keys(&row.route)) {
        found.push(format!("the key of a webhook of the {}", kind.shared_in_words()));
    }
    for (name, factor) in state.second_factors.iter() {
        if !opens(&second_factor_context(name), &factor.secret) {
            found.push(format!("the second factor of {name}"));
        }
    }
    for (alias, row) in state.acme_certificates.iter() {
        if !row.sealed().all(|sealed| opens(&acme_context(alias), sealed)) {
            found.push(format!("a key of the certificate {alias}"));
        }
    }
    for (name, row) in state.integrations.iter() {
        if row.secret.as_ref().is_some_and(|secret| !opens(&secret_context(name), secret)) {
            found.push(format!("the password of the integration {name}"));
        }
    }
    for (number, row) in state.data_keys.iter() {
        if !opens(&DataKeyRow::context(*number), &row.sealed) {
            found.push(format!("data key {number}, without which its files cannot be read"));
        }
    }
    found
}
