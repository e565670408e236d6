//! Reads a log page by page. A node scans a bounded number of rows for each request, so a page may be short or empty before the end.

use std::cell::RefCell;
use std::str::FromStr;

use anyhow::Result;
use flotilla_api::{RecordGap, RecordPage};
use flotilla_client::Client;
use serde::Serialize;

use super::filter::RowMatcher;
use super::{ExportColumns, ListArguments, ListPage, fields};
use crate::cli::WatchArguments;
use crate::output::{Format, remark};
use crate::table::Table;

/// The maximum number of rows per request.
pub(crate) const PAGE_ROWS: usize = 1000;

impl ListArguments {
    /// Prints a search in the transfer log or the activity log, and names on standard error what it lacks.
    pub(crate) async fn show_records<T: Serialize>(
        &self,
        watch: &WatchArguments,
        format: Format,
        client: &Client,
        table_of: fn(&[T]) -> Table,
        export: Option<ExportColumns<T>>,
        fetch: impl AsyncFn(Option<u64>, usize) -> Result<RecordPage<T>>,
    ) -> Result<()> {
        let gaps = RefCell::new(Vec::new());
        let rows = async |cursor: Option<u64>, size: usize| {
            let page = fetch(cursor, size).await?;
            RecordGap::gather(&mut gaps.borrow_mut(), page.gaps);
            anyhow::Ok((page.items, page.next_cursor))
        };
        let ask = async || {
            gaps.borrow_mut().clear();
            let page = self.collect(table_of, &rows).await?;
            anyhow::Ok(ListPage { gaps: gaps.borrow().clone(), ..page })
        };
        // A screen that is drawn again and again would lose a line on standard error.
        let text = |page: &ListPage<T, u64>| {
            let shown = page.gaps.iter().filter(|_| watch.watch.is_some());
            shown.fold(page.text(table_of), |text, gap| format!("{text}\n{}", gap.detail))
        };
        if self.csv {
            self.check_csv(format, watch)?;
            let page = ask().await?;
            fields::print_csv(&page.items, export.as_ref())?;
            page.remark_if_cut();
        } else {
            self.show(watch, format, client, ask, text).await?;
        }
        gaps.take().iter().for_each(|gap| remark(&gap.detail));
        Ok(())
    }

    /// Collects matching rows up to the limit. `fetch` gets a cursor and a number of rows, and returns the rows and the next cursor.
    pub(crate) async fn collect<T: Serialize, C: FromStr + Clone>(
        &self,
        table_of: impl Fn(&[T]) -> Table,
        fetch: impl AsyncFn(Option<C>, usize) -> Result<(Vec<T>, Option<C>)>,
    ) -> Result<ListPage<T, C>> {
        let mut page =
            ListPage { items: Vec::new(), next_cursor: self.cursor::<C>()?, remaining: None, gaps: Vec::new() };
        let (limit, mut matcher) = (self.limit.unwrap_or(usize::MAX), RowMatcher::new(&self.filter));
        let mut shorter = None;
        loop {
            let wanted = limit - page.items.len();
            let usual = if self.filter.is_empty() { wanted.min(PAGE_ROWS) } else { PAGE_ROWS };
            let size = shorter.take().unwrap_or(usual);
            let (rows, next_cursor) = fetch(page.next_cursor.clone(), size).await?;
            let matching: Vec<(usize, T)> =
                (1..).zip(rows).filter(|(_, row)| matcher.accepts(row, &table_of)).collect();
            // Only the node can make a cursor, so a page with too many matches is requested again, up to the last one that fits.
            if matching.len() > wanted && matching[wanted - 1].0 < size {
                shorter = Some(matching[wanted - 1].0);
                continue;
            }
            page.items.extend(matching.into_iter().map(|(_, row)| row));
            page.next_cursor = next_cursor;
            if page.next_cursor.is_none() || page.items.len() >= limit {
                matcher.check_columns()?;
                return Ok(page);
            }
        }
    }
}
