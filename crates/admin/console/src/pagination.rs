//! Paginated lists. The URL selects the page and the sort order, or requests a CSV export.

use std::future::{Ready, ready};

use actix_web::dev::Payload;
use actix_web::{FromRequest, HttpRequest};
use askama::Template;
use serde::Deserialize;

use super::download::download;
use super::{Answer, Refusal, filters, form};
use crate::listing::{self, Part, TABLE_ROWS_MAX};

const ROWS_SHOWN: usize = 50;

/// The page, sort order and format of a list, taken from the URL.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct ListRequest {
    /// Starts at 1.
    page: Option<usize>,
    /// As in [`Part`].
    sort: String,
    /// `csv` requests a CSV export.
    #[serde(rename = "as")]
    form: String,
    #[serde(skip)]
    query: String,
}

impl FromRequest for ListRequest {
    type Error = Refusal;
    type Future = Ready<Result<Self, Refusal>>;

    fn from_request(request: &HttpRequest, _: &mut Payload) -> Self::Future {
        ready(Self::of(request.query_string()))
    }
}

impl ListRequest {
    fn of(query: &str) -> Result<Self, Refusal> {
        Ok(Self { query: query.to_owned(), ..form::read(query)? })
    }

    pub(super) fn is_table(&self) -> bool {
        self.form == "csv"
    }

    /// Whether an export of a log runs oldest first. `None` if the list is sorted by another column than the time.
    pub(super) fn is_oldest_first(&self) -> Option<bool> {
        ["", "-time", "time"].contains(&self.sort.as_str()).then_some(self.sort == "time")
    }

    fn page(&self) -> usize {
        self.page.unwrap_or(1).clamp(1, usize::MAX / ROWS_SHOWN)
    }

    pub(super) fn part(&self) -> Part {
        let (skip, take) =
            if self.is_table() { (0, TABLE_ROWS_MAX) } else { ((self.page() - 1) * ROWS_SHOWN, ROWS_SHOWN) };
        Part { skip, take, sort: self.sort.clone() }
    }

    /// `usual` is the default sort order, used if the URL specifies none.
    pub(super) fn pager(&self, path: &str, usual: &'static str, total: usize) -> Pager {
        let is_filter = |pair: &&str| {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            !value.is_empty() && !["page", "sort", "done", "as"].contains(&name)
        };
        let filters = self.query.split('&').filter(is_filter).map(|pair| format!("{pair}&")).collect();
        let sort = self.sort.chars().filter(|c| c.is_ascii_lowercase() || *c == '-').collect();
        Pager { total, has_more: false, page: self.page(), path: path.to_owned(), filters, sort, usual }
    }
}

/// Exports a list as a CSV file.
pub(super) fn table<const N: usize>(name: &str, names: [&str; N], rows: impl Iterator<Item = [String; N]>) -> Answer {
    Ok(download(&format!("{name}.csv"), "text/csv; charset=utf-8", listing::table(names, rows)?))
}

/// The position of a page within its list.
pub(super) struct Pager {
    pub(super) total: usize,
    /// More rows match than `total`, because a log is not counted to its end.
    pub(super) has_more: bool,
    page: usize,
    path: String,
    /// The filters of the query, each followed by `&`.
    filters: String,
    pub(super) sort: String,
    usual: &'static str,
}

/// A column heading that sorts the list when clicked.
#[derive(Template)]
#[template(
    source = r#"<a href="{{ link }}">{{ name }}{% if let Some((arrow, order)) = order %}<span aria-hidden="true"> {{ arrow }}</span><span class="hidden">, {{ order }}</span>{% endif %}</a>"#,
    ext = "html"
)]
pub(super) struct Heading {
    name: &'static str,
    link: String,
    order: Option<(char, &'static str)>,
}

#[derive(Template)]
#[template(
    source = r#"<a class="button" href="{{ link }}" download>{% if let Some(rows) = cut %}Export the first {{ rows|number }} as CSV{% else %}Export CSV{% endif %}</a>"#,
    ext = "html"
)]
pub(super) struct ExportButton {
    link: String,
    cut: Option<u64>,
}

impl Pager {
    pub(super) fn with_more(self, has_more: bool) -> Self {
        Self { has_more, ..self }
    }

    fn pages(&self) -> usize {
        self.total.div_ceil(ROWS_SHOWN).max(1)
    }

    pub(super) fn is_needed(&self) -> bool {
        self.pages() > 1 || self.page > 1
    }

    /// The query string with the filters and sort order, ready for another field to be appended.
    fn kept(&self) -> String {
        if self.sort.is_empty() { self.filters.clone() } else { format!("{}sort={}&", self.filters, self.sort) }
    }

    /// The query string for live updates of this page.
    pub(super) fn query(&self) -> String {
        format!("{}page={}", self.kept(), self.page)
    }

    fn link(&self, page: usize) -> String {
        format!("{}?{}page={page}", self.path, self.kept())
    }

    pub(super) fn previous(&self) -> Option<String> {
        (self.page > 1).then(|| self.link((self.page - 1).min(self.pages())))
    }

    pub(super) fn next(&self) -> Option<String> {
        (self.page < self.pages()).then(|| self.link(self.page + 1))
    }

    /// The page's position, such as `51–100 of 4812`.
    pub(super) fn place(&self) -> String {
        let first = (self.page - 1) * ROWS_SHOWN + 1;
        let least = if self.has_more { "at least " } else { "" };
        format!("{first}–{} of {least}{}", (self.page * ROWS_SHOWN).min(self.total).max(first), self.total)
    }

    /// The total with its noun, such as `1 file` or `18 files`.
    pub(super) fn counted(&self, one: &str, many: &str) -> String {
        let least = if self.has_more { "At least " } else { "" };
        format!("{least}{} {}", filters::grouped(self.total as u64), if self.total == 1 { one } else { many })
    }

    /// `first` is the sort order after the first click. The next click reverses it.
    pub(super) fn heading(&self, name: &'static str, first: &str) -> Heading {
        let now = if self.sort.is_empty() { self.usual } else { &self.sort };
        let column = first.trim_start_matches('-');
        let (next, order) = match now.strip_prefix('-') {
            Some(now) if now == column => (column.to_owned(), Some(('↓', "descending"))),
            None if now == column => (format!("-{column}"), Some(('↑', "ascending"))),
            _ => (first.to_owned(), None),
        };
        Heading { name, link: format!("{}?{}sort={next}", self.path, self.filters), order }
    }

    pub(super) fn export(&self) -> ExportButton {
        let cut = (self.total > TABLE_ROWS_MAX && !self.has_more).then_some(TABLE_ROWS_MAX as u64);
        ExportButton { link: format!("{}?{}as=csv", self.path, self.kept()), cut }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pager(query: &str, total: usize) -> Pager {
        ListRequest::of(query).unwrap().pager("/a", "-time", total)
    }

    #[test]
    fn page_links_keep_the_filters_and_sort_order() {
        let first = pager("state=dead&name=&sort=size&done=x", 120);
        assert_eq!((first.previous(), first.next().as_deref()), (None, Some("/a?state=dead&sort=size&page=2")));
        let last = pager("page=3", 120);
        assert_eq!((last.previous().as_deref(), last.next()), (Some("/a?page=2"), None));
        assert_eq!(last.place(), "101–120 of 120");
        assert_eq!(pager(&format!("page={}", usize::MAX), 120).previous().as_deref(), Some("/a?page=3"));
        assert!(!pager("", 50).is_needed());
        for (query, skip, take) in [("page=3", 100, 50), ("page=0", 0, 50), ("page=3&as=csv", 0, TABLE_ROWS_MAX)] {
            assert_eq!(ListRequest::of(query).unwrap().part(), Part { skip, take, sort: String::new() });
        }
    }

    #[test]
    fn a_second_click_reverses_the_sort_order() {
        for (query, column, link, arrow) in [
            ("page=2", "-time", "/a?sort=time", Some('↓')),
            ("x=1", "-size", "/a?x=1&sort=-size", None),
            ("sort=-size", "-size", "/a?sort=size", Some('↓')),
            ("sort=size", "-size", "/a?sort=-size", Some('↑')),
        ] {
            let heading = pager(query, 1).heading("", column);
            assert_eq!((heading.link.as_str(), heading.order.map(|(arrow, _)| arrow)), (link, arrow), "{query}");
        }
    }

    #[test]
    fn a_truncated_export_is_marked_as_such() {
        assert!(pager("", TABLE_ROWS_MAX).export().to_string().contains(">Export CSV<"));
        assert!(pager("", TABLE_ROWS_MAX + 1).export().to_string().contains(">Export the first 100,000 as CSV<"));
    }
}
