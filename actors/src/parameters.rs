//! Reads replicated parameters from the view for the actors, and caches them until a parameter changes.

use flotilla_config::parameters::Parameters;
use flotilla_model::{NodeId, State};

/// Typed access to the stored parameter strings.
pub(crate) type StoredParameters<'a> = Parameters<Box<dyn Fn(&str) -> Option<String> + 'a>>;

/// The parameters that apply to a node.
pub(crate) fn stored(state: &State, node: NodeId) -> StoredParameters<'_> {
    Parameters(Box::new(move |name| state.parameters.effective(name, Some(node)).map(|row| row.value.clone())))
}

/// A value read from the parameters, cached with their digest.
#[derive(Debug)]
pub(crate) struct Cached<T>(Option<(u64, T)>);

impl<T> Default for Cached<T> {
    fn default() -> Self {
        Self(None)
    }
}

impl<T: Copy> Cached<T> {
    pub(crate) fn read(&mut self, state: &State, node: NodeId, read: impl FnOnce(&StoredParameters<'_>) -> T) -> T {
        let digest = state.parameters.digest();
        match self.0 {
            Some((known, value)) if known == digest => value,
            _ => {
                let value = read(&stored(state, node));
                self.0 = Some((digest, value));
                value
            }
        }
    }
}
