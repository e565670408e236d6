//! Fields that a later release adds to a stored row. As long as they are unused, the row's bytes and digest stay unchanged.

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

/// The added fields of a row. Nothing is allocated while they have their default values.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Added<A>(Option<Arc<A>>);

/// The stored form of an `Option` in the original row, combined with the added fields. The first two variants encode exactly like an
/// `Option`.
#[derive(Serialize, Deserialize)]
pub(crate) enum OptionWith<T, A> {
    None,
    Some(T),
    With(Option<T>, A),
}

impl<A: Clone + Default + PartialEq> Added<A> {
    pub(crate) fn get(&self) -> Option<&A> {
        self.0.as_deref()
    }

    pub(crate) fn change<R>(&mut self, change: impl FnOnce(&mut A) -> R) -> R {
        let answer = change(Arc::make_mut(self.0.get_or_insert_default()));
        self.0.take_if(|fields| **fields == A::default());
        answer
    }

    pub(crate) fn stored_with<'a, T>(&'a self, option: &'a Option<T>) -> OptionWith<&'a T, &'a A> {
        match (option, self.get()) {
            (None, None) => OptionWith::None,
            (Some(value), None) => OptionWith::Some(value),
            (option, Some(fields)) => OptionWith::With(option.as_ref(), fields),
        }
    }
}

impl<T, A> OptionWith<T, A> {
    pub(crate) fn split(self) -> (Option<T>, Added<A>) {
        match self {
            Self::None => (None, Added(None)),
            Self::Some(value) => (Some(value), Added(None)),
            Self::With(option, fields) => (option, Added(Some(Arc::new(fields)))),
        }
    }
}

impl<A: Hash> Hash for Added<A> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        if let Some(fields) = &self.0 {
            fields.hash(hasher);
        }
    }
}
