//! Exports a search in a log as one CSV file of any length. The node holds one part at a time.

use actix_web::web::Bytes;
use flotilla_api::{RecordGap, RecordPage};
use futures::{StreamExt, stream};

use crate::Answer;
use crate::download::download;
use crate::error::ApiError;
use crate::listing;

/// The rows of one part.
pub(super) const PART_ROWS: usize = 1000;

/// `fetch` returns the part after a cursor. A browser shows no header, so the file ends with a line for each gap. An error in a later
/// part breaks the download off.
pub(super) async fn export<T: 'static, const N: usize>(
    name: &str,
    columns: [&str; N],
    cells: fn(T) -> [String; N],
    fetch: impl AsyncFn(Option<u64>) -> Result<RecordPage<T>, ApiError> + 'static,
) -> Answer {
    let head = listing::table(columns, std::iter::empty())?;
    let first = fetch(None).await?;
    let start = Some((fetch, Some(first), None, Vec::<RecordGap>::new()));
    let parts = stream::try_unfold(start, move |next| async move {
        let Some((fetch, ready, cursor, mut gaps)) = next else { return Ok(None) };
        let part = match ready {
            Some(part) => part,
            None => fetch(cursor).await?,
        };
        RecordGap::gather(&mut gaps, part.gaps);
        let notes = gaps.iter().filter(|_| part.next_cursor.is_none()).map(note::<N>);
        let mut lines = Vec::new();
        listing::write_csv(&mut lines, part.items.into_iter().map(cells).chain(notes))
            .map_err(|error| ApiError::internal(error.to_string()))?;
        Ok::<_, ApiError>(Some((Bytes::from(lines), part.next_cursor.map(|cursor| (fetch, None, Some(cursor), gaps)))))
    });
    let parts = stream::once(std::future::ready(Ok(Bytes::from(head)))).chain(parts);
    let parts = parts.map(|part| part.map_err(|error| std::io::Error::other(error.detail)));
    let body = actix_web::body::BoxBody::new(actix_web::body::BodyStream::new(parts));
    Ok(download(&format!("{name}.csv"), "text/csv; charset=utf-8", Vec::new()).set_body(body))
}

/// The line that names a gap, as wide as the others.
pub(super) fn note<const N: usize>(gap: &RecordGap) -> [String; N] {
    std::array::from_fn(|column| match column {
        0 => "incomplete".to_owned(),
        1 => gap.detail.clone(),
        _ => String::new(),
    })
}
