//! Fields that releases up to 0.11 have added to a layout. As long as they are unused, the row has its original bytes and digest.

use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};

use crate::named::is_default;

/// Added fields on their way to an encoder or a hasher. `None` if they are unused.
pub(super) struct Added<'a, A>(pub(super) Option<&'a A>);

/// The stored form of an `Option` in the original row, combined with the added fields. The first two variants encode exactly like an
/// `Option`.
#[derive(Serialize, Deserialize)]
pub(crate) enum OptionWith<T, A> {
    None,
    Some(T),
    With(Option<T>, A),
}

impl<'a, A: Default + PartialEq> Added<'a, A> {
    pub(super) fn of(fields: &'a A) -> Self {
        Self((!is_default(fields)).then_some(fields))
    }

    pub(super) fn stored_with<T>(self, option: &'a Option<T>) -> OptionWith<&'a T, &'a A> {
        match (option, self.0) {
            (None, None) => OptionWith::None,
            (Some(value), None) => OptionWith::Some(value),
            (option, Some(fields)) => OptionWith::With(option.as_ref(), fields),
        }
    }
}

impl<T, A> OptionWith<T, A> {
    pub(super) fn split(self) -> (Option<T>, Option<A>) {
        match self {
            Self::None => (None, None),
            Self::Some(value) => (Some(value), None),
            Self::With(option, fields) => (option, Some(fields)),
        }
    }

    pub(super) fn split_or_default(self) -> (Option<T>, A)
    where
        A: Default,
    {
        let (option, fields) = self.split();
        (option, fields.unwrap_or_default())
    }
}

impl<A: Hash> Hash for Added<'_, A> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        if let Some(fields) = self.0 {
            fields.hash(hasher);
        }
    }
}
