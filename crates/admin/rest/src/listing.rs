//! Lists for display: counting, sorting by a column, pagination and CSV export.

use actix_web::HttpResponse;
use flotilla_api::spreadsheet::BYTE_ORDER_MARK;
pub use flotilla_api::spreadsheet::write_csv;

use crate::error::ApiError;

/// The maximum number of rows in a CSV export, about 15 MB.
pub const TABLE_ROWS_MAX: usize = 100_000;

/// Specifies a range of rows in a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Part {
    pub skip: usize,
    pub take: usize,
    /// The name of a column, prefixed with `-` for descending order. If empty, the rows keep their original order.
    pub sort: String,
}

impl Part {
    pub fn first(take: usize) -> Self {
        Self { skip: 0, take, sort: String::new() }
    }
}

/// A range of rows, and the length of the whole list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Found<T> {
    pub items: Vec<T>,
    pub total: usize,
}

impl<T> Found<T> {
    pub fn map<U>(self, describe: impl FnMut(T) -> U) -> Found<U> {
        Found { items: self.items.into_iter().map(describe).collect(), total: self.total }
    }
}

/// The value by which a row is sorted.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub enum SortKey<'a> {
    Number(u64),
    Text(&'a str),
}

/// Counts all rows and returns the selected range. `key` gives the value of a row in a column.
pub fn select<R>(
    rows: impl Iterator<Item = R>,
    part: &Part,
    key: impl for<'a> Fn(&'a R, &str) -> SortKey<'a>,
) -> Found<R> {
    if part.sort.is_empty() {
        let mut items = Vec::new();
        let mut total = 0;
        for row in rows {
            if total >= part.skip && items.len() < part.take {
                items.push(row);
            }
            total += 1;
        }
        return Found { items, total };
    }
    let mut all: Vec<Option<R>> = rows.map(Some).collect();
    let column = part.sort.trim_start_matches('-');
    let places = sorted_places(all.iter().flatten().map(|row| key(row, column)).zip(0..).collect(), part);
    Found { total: all.len(), items: places.into_iter().filter_map(|place| all[place].take()).collect() }
}

/// Rows with equal keys keep their order.
fn sorted_places(mut keys: Vec<(SortKey<'_>, usize)>, part: &Part) -> Vec<usize> {
    let is_descending = part.sort.starts_with('-');
    keys.sort_by(|(one, _), (other, _)| if is_descending { other.cmp(one) } else { one.cmp(other) });
    keys.into_iter().skip(part.skip).take(part.take).map(|(_, place)| place).collect()
}

/// Writes CSV: a header line followed by one line per row.
pub fn table<const N: usize>(names: [&str; N], rows: impl Iterator<Item = [String; N]>) -> Result<Vec<u8>, ApiError> {
    let mut table = BYTE_ORDER_MARK.as_bytes().to_vec();
    write_csv(&mut table, std::iter::once(names.map(str::to_owned)).chain(rows))
        .map_err(|error| ApiError::internal(error.to_string()))?;
    Ok(table)
}

pub(crate) fn csv_answer(table: Vec<u8>) -> HttpResponse {
    HttpResponse::Ok().content_type("text/csv; charset=utf-8").body(table)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_is_selected_and_all_rows_are_counted() {
        let found = |skip, sort: &str| {
            let part = Part { skip, take: 2, sort: sort.to_owned() };
            select([3, 1, 2, 5, 4].into_iter(), &part, |row, column| match column {
                "parity" => SortKey::Number(row % 2),
                _ => SortKey::Number(*row),
            })
        };
        assert_eq!(found(1, ""), Found { items: vec![1, 2], total: 5 });
        assert_eq!(found(1, "value").items, [2, 3]);
        assert_eq!(found(1, "-value").items, [4, 3]);
        assert_eq!(found(0, "-parity").items, [3, 1]);
        assert_eq!(found(9, "value"), Found { items: vec![], total: 5 });
    }

    #[test]
    fn names_are_never_exported_as_formulas() {
        let rows = [["=1+1,\"x\"", "7"], ["a;b", "-"]].map(|row| row.map(str::to_owned));
        let text = String::from_utf8(table(["name", "size"], rows.into_iter()).unwrap()).unwrap();
        let lines: Vec<_> = text.trim_start_matches(BYTE_ORDER_MARK).lines().collect();
        assert_eq!(lines, ["name,size", "\"'=1+1,\"\"x\"\"\",7", "a;b,'-"]);
    }
}
