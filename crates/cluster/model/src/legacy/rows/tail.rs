//! The tail of a row: all fields that its frozen layout lacks, in the named encoding. It is absent while they have their defaults.
//!
//! Rows lie within commands and other rows, without a length. So the tail cannot simply follow, and a fourth variant of one `Option`
//! announces it.

use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize, de, ser};

use super::added::OptionWith;
use crate::named::{self, is_default};

/// The first three variants encode exactly like [`OptionWith`].
#[derive(Serialize, Deserialize)]
pub(super) enum WithTail<T, A> {
    None,
    Some(T),
    With(Option<T>, A),
    Tail(OptionWith<T, A>, String),
}

impl<T, A> WithTail<T, A> {
    pub(super) fn new<N, E>(field: OptionWith<T, A>, tail: &N) -> Result<Self, E>
    where
        N: Default + PartialEq + Serialize,
        E: ser::Error,
    {
        if !is_default(tail) {
            return Ok(Self::Tail(field, named::encode(tail).map_err(E::custom)?));
        }
        Ok(match field {
            OptionWith::None => Self::None,
            OptionWith::Some(value) => Self::Some(value),
            OptionWith::With(option, fields) => Self::With(option, fields),
        })
    }

    pub(super) fn split<N: Default + de::DeserializeOwned, E: de::Error>(self) -> Result<(OptionWith<T, A>, N), E> {
        Ok(match self {
            Self::None => (OptionWith::None, N::default()),
            Self::Some(value) => (OptionWith::Some(value), N::default()),
            Self::With(option, fields) => (OptionWith::With(option, fields), N::default()),
            Self::Tail(field, json) => (field, named::decode(&json).map_err(E::custom)?),
        })
    }
}

/// The JSON is hashed, so that a further field changes no digest while it is unused.
pub(super) fn hash_tail<N: Default + PartialEq + Serialize>(tail: &N, hasher: &mut impl Hasher) {
    if !is_default(tail) {
        named::encode(tail).ok().hash(hasher);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Default, Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Earlier {}

    #[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
    struct Later {
        count: u32,
    }

    #[test]
    fn an_unused_tail_changes_no_bytes() {
        for field in [OptionWith::None, OptionWith::Some(1_u8), OptionWith::With(Some(1), 2_u8)] {
            let bytes = postcard::to_vec(&field).unwrap();
            let json = serde_json::to_string(&field).unwrap();
            let stored = WithTail::new::<_, crate::PositionalWriteError>(field, &Later::default()).unwrap();
            assert_eq!(postcard::to_vec(&stored).unwrap(), bytes);
            assert_eq!(serde_json::to_string(&stored).unwrap(), json);
        }
    }

    #[test]
    fn a_tail_is_read_or_refused_but_never_dropped() {
        let stored =
            WithTail::new::<_, crate::PositionalWriteError>(OptionWith::With(Some(1_u8), 2_u8), &Later { count: 3 });
        let bytes = postcard::to_vec(&stored.unwrap()).unwrap();
        let read = || postcard::from_bytes::<WithTail<u8, u8>>(&bytes).unwrap();
        let (field, tail) = read().split::<Later, crate::PositionalReadError>().unwrap();
        assert_eq!(field.split(), (Some(1), Some(2)));
        assert_eq!(tail, Later { count: 3 });
        assert!(read().split::<Earlier, crate::PositionalReadError>().is_err());
        assert!(postcard::from_bytes::<OptionWith<u8, u8>>(&bytes).is_err());
    }
}
