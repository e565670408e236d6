//! Pages that continue after the key of the previous page's last row, so that a removal between two requests skips no other row.
//!
//! The API's `cursor` is a number, so it cannot hold a key. It keeps counting rows, and the key is sent as `after`.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use flotilla_api::KeyedPage;
use flotilla_model::{Feature, State};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::page_size;
use crate::error::ApiError;

/// The client can decode a key, so `K` must hold nothing that is withheld from the reader.
pub(super) struct KeyCursor<K> {
    /// The value of `cursor`; 0 if the request has `after`.
    pub(super) number: u64,
    pub(super) after: Option<K>,
    pub(super) limit: usize,
    /// False while the next request could reach a node of release 0.10, which refuses `after`.
    pub(super) is_upgraded: bool,
}

impl<K: Ord + Serialize + DeserializeOwned> KeyCursor<K> {
    pub(super) fn new(
        state: &State,
        cursor: Option<u64>,
        after: Option<&str>,
        limit: Option<usize>,
    ) -> Result<Self, ApiError> {
        if cursor.is_some() && after.is_some() {
            return Err(ApiError::invalid("after", "send either cursor or after, not both"));
        }
        let invalid = || ApiError::invalid("after", "this is not a valid next_after of this list");
        let after = after.map(|text| decode::<K>(text).ok_or_else(invalid)).transpose()?;
        let is_upgraded = state.formats().has(Feature::BalancedDays);
        Ok(Self { number: cursor.unwrap_or(0), after, limit: page_size(limit)?, is_upgraded })
    }

    /// `rows` is the whole list, in the ascending order of its keys, which must be unique.
    pub(super) fn page<R, V>(
        &self,
        rows: impl Iterator<Item = R>,
        key_of: impl Fn(&R) -> K,
        describe: impl Fn(R) -> V,
    ) -> KeyedPage<V> {
        let rows = (0_u64..).zip(rows).skip(usize::try_from(self.number).unwrap_or(usize::MAX));
        self.page_of_numbered(rows, key_of, describe)
    }

    /// `rows` begins at `cursor`. Each row comes with the `cursor` that leads to it.
    pub(super) fn page_of_numbered<R, V>(
        &self,
        rows: impl Iterator<Item = (u64, R)>,
        key_of: impl Fn(&R) -> K,
        describe: impl Fn(R) -> V,
    ) -> KeyedPage<V> {
        let mut rows = rows.skip_while(|(_, row)| self.after.as_ref().is_some_and(|after| key_of(row) <= *after));
        let taken: Vec<R> = rows.by_ref().take(self.limit).map(|(_, row)| row).collect();
        let next_number = rows.next().map(|(number, _)| number);
        let has_key = next_number.is_some() && (self.is_upgraded || self.after.is_some());
        let next_after = taken.last().filter(|_| has_key).map(|row| encode(&key_of(row)));
        let next_cursor = next_number.filter(|_| self.after.is_none());
        KeyedPage { items: taken.into_iter().map(describe).collect(), next_cursor, next_after }
    }
}

fn encode(key: &impl Serialize) -> String {
    // Encoding cannot fail: keys have no maps.
    URL_SAFE_NO_PAD.encode(serde_json::to_vec(key).unwrap_or_default())
}

fn decode<K: DeserializeOwned>(text: &str) -> Option<K> {
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(text).ok()?).ok()
}
