//! Values that most rows lack. This only saves memory, and has no bearing on how a row is stored.

use std::ops::Deref;
use std::sync::Arc;

/// A value that takes one pointer while it is the default. It is read like the value itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sparse<T>(Option<Arc<T>>);

impl<T> Sparse<T> {
    /// `None` for the default.
    pub(crate) fn get(&self) -> Option<&T> {
        self.0.as_deref()
    }
}

impl<T: Clone + Default + PartialEq> Sparse<T> {
    pub(crate) fn new(value: Option<T>) -> Self {
        Self(value.filter(|value| *value != T::default()).map(Arc::new))
    }

    pub(crate) fn change<R>(&mut self, change: impl FnOnce(&mut T) -> R) -> R {
        let answer = change(Arc::make_mut(self.0.get_or_insert_default()));
        self.0.take_if(|value| **value == T::default());
        answer
    }
}

impl<T> Deref for Sparse<Vec<T>> {
    type Target = [T];

    fn deref(&self) -> &[T] {
        self.get().map_or(&[], Vec::as_slice)
    }
}

/// Lets the fields of a sparse struct be read directly. A macro is needed because a static cannot be generic.
macro_rules! sparse_fields {
    ($fields:ty) => {
        impl std::ops::Deref for $crate::sparse::Sparse<$fields> {
            type Target = $fields;

            fn deref(&self) -> &$fields {
                static DEFAULT: std::sync::LazyLock<$fields> = std::sync::LazyLock::new(<$fields>::default);
                self.get().unwrap_or_else(|| &DEFAULT)
            }
        }
    };
}

pub(crate) use sparse_fields;
