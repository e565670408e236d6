//! The contexts for sealing stored secrets. The admin server seals a value, and the node opens it with the same context.

use flotilla_model::AccountName;

/// The context for sealing the values in a certificate's row. A value that is moved to another row can no longer be unsealed.
pub fn acme_context(alias: &str) -> Vec<u8> {
    [b"flotilla v1 acme certificate ", alias.as_bytes()].concat()
}

/// The context for sealing an administrator's secret. A secret that is moved to another row can no longer be unsealed.
pub fn second_factor_context(name: &AccountName) -> Vec<u8> {
    [b"flotilla v1 second factor ", name.as_str().as_bytes()].concat()
}
