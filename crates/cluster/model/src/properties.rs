//! The properties of a file or folder, which clients set and routes read.

use std::collections::BTreeMap;
use std::sync::Arc;

/// Properties that clients have set on a file or folder, by name. The state does not interpret them. An empty map is always stored as
/// `None`.
pub type Properties = Option<Arc<BTreeMap<String, String>>>;

pub(crate) fn property_bytes(properties: &Properties) -> u64 {
    properties.iter().flat_map(|all| all.iter()).map(|(name, value)| (name.len() + value.len()) as u64).sum()
}
