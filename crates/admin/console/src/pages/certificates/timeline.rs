//! The nearest expiry dates of every kind, drawn as bars on a non-linear scale. The scale is finest at the start, where single days matter.

use flotilla_api::{ExpiryQuery, ExpiryView};

use super::{days_until, tone_of};
use crate::Visitor;
use crate::error::ApiError;
use crate::listing::Part;
use crate::pages::reviews::kind_title;
use crate::resources::reviews::expiry;

/// The number of bars. Only the earliest expiry dates are drawn; the page *Expiry* lists the rest.
const SHOWN: usize = 12;
/// The number of days at one fifth of the scale, two fifths, and so on. The page labels these marks.
const MARKS: [i64; 5] = [7, 30, 90, 365, 3650];

pub(super) struct ExpiryRow {
    pub(super) name: String,
    /// The kind, and a detail such as the node.
    pub(super) of: String,
    pub(super) days: i64,
    pub(super) tone: &'static str,
    /// A percentage from 0 to 100.
    pub(super) width: f64,
}

/// The items that expire first.
pub(super) async fn endings(visitor: &Visitor) -> Result<Vec<ExpiryRow>, ApiError> {
    let query = ExpiryQuery { within_days: Some(u64::MAX), ..ExpiryQuery::default() };
    let found = expiry::search(&visitor.admin, visitor.read_of()?, query, Part::first(SHOWN)).await?;
    let row = |item: ExpiryView| {
        let days = days_until(&item.expires_at);
        let of = format!("{}{}{}", kind_title(&item), if item.detail.is_empty() { "" } else { ", " }, item.detail);
        ExpiryRow { name: item.name, of, days, tone: tone_of(days), width: place(days) }
    };
    Ok(found.items.into_iter().map(row).collect())
}

fn place(days: i64) -> f64 {
    let mut from = 0;
    let fifth = 100.0 / MARKS.len() as f64;
    for (index, mark) in MARKS.into_iter().enumerate() {
        if days < mark {
            let share = (days - from).max(0) as f64 / (mark - from) as f64;
            return (index as f64 + share) * fifth;
        }
        from = mark;
    }
    100.0
}

#[cfg(test)]
mod tests {
    use super::place;

    #[test]
    fn bar_width_matches_the_mark_for_the_remaining_days() {
        for (days, expected) in
            [(-5, 0.0), (0, 0.0), (7, 20.0), (30, 40.0), (60, 50.0), (365, 80.0), (3650, 100.0), (9999, 100.0)]
        {
            assert!((place(days) - expected).abs() < 1e-9, "{days}: {}", place(days));
        }
    }
}
