//! Pages of the lists that have some rows for each owner, such as an account. A page does not compute the rows of earlier owners.
//!
//! The API's cursor is a number, so it cannot hold a name. Its high bits count the owners before the page, and its low bits the rows to skip
//! from there. A cursor of release 0.10, which counts only rows, keeps its meaning. Only `after` is safe against removals.

use flotilla_api::KeyedPage;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::key_cursor::KeyCursor;

const ROW_BITS: u32 = 24;

/// The key of a row is that of its owner, followed by its key among the owner's rows.
pub(super) type OwnerCursor<O, K> = KeyCursor<(O, K)>;

impl<O, K> OwnerCursor<O, K>
where
    O: Ord + Serialize + DeserializeOwned,
    K: Ord + Serialize + DeserializeOwned,
{
    /// `owners` must be in the order of their keys. It must have only those that the reader may see, because the cursor reveals their number.
    pub(super) fn page_by_owner<W: Copy, R, V>(
        &self,
        owners: impl Iterator<Item = W>,
        key_of_owner: impl Fn(W) -> O,
        rows_of: impl Fn(W) -> Vec<R>,
        key_of_row: impl Fn(&R) -> K,
        describe: impl Fn(R) -> V,
    ) -> KeyedPage<V> {
        let is_earlier = |owner: W| self.after.as_ref().is_some_and(|(last, _)| key_of_owner(owner) < *last);
        let owners = (0_u64..).zip(owners).skip(usize::try_from(self.number >> ROW_BITS).unwrap_or(usize::MAX));
        let rows = owners.skip_while(|(_, owner)| is_earlier(*owner)).flat_map(|(position, owner)| {
            let mut rows = rows_of(owner);
            if self.is_upgraded || self.after.is_some() {
                rows.sort_by_cached_key(&key_of_row);
            }
            ((position << ROW_BITS)..).zip(rows.into_iter().map(move |row| (owner, row)))
        });
        let rows = rows.skip((self.number % (1_u64 << ROW_BITS)) as usize);
        let key_of = |(owner, row): &(W, R)| (key_of_owner(*owner), key_of_row(row));
        let mut page = self.page_of_numbered(rows, key_of, |(_, row)| describe(row));
        if !self.is_upgraded {
            page.next_cursor = page.next_cursor.map(|_| self.number.saturating_add(self.limit as u64));
        }
        page
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[test]
    fn pages_have_each_row_once_and_compute_no_earlier_owner() {
        let rows_of = |owner: u64| (0..owner % 4).map(move |row| (owner, row));
        for is_upgraded in [false, true] {
            let computed = Cell::new(0);
            let counting = |owner: u64| {
                computed.set(computed.get() + 1);
                rows_of(owner).collect::<Vec<_>>()
            };
            let mut all = Vec::new();
            let mut next = Some(0);
            while let Some(number) = next {
                let cursor = OwnerCursor::<u64, u64> { number, after: None, limit: 5, is_upgraded };
                let page = cursor.page_by_owner(0..100_u64, |owner| owner, counting, |row| row.1, |row| row);
                assert_eq!(page.next_after.is_some(), is_upgraded && page.next_cursor.is_some());
                all.extend(page.items);
                next = page.next_cursor;
            }
            assert_eq!(all, (0..100).flat_map(rows_of).collect::<Vec<_>>());
            assert_eq!(computed.get() <= 130, is_upgraded);
        }
    }
}
