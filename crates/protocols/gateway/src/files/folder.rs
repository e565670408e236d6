//! Folder listings, as paginated JSON or as HTML with links.

use std::fmt::Write;

use actix_web::HttpResponse;
use actix_web::http::{Method, header};
use flotilla_model::{FileRecord, FolderRecord};
use serde::{Deserialize, Serialize};

use crate::context::Context;
use crate::files::{Listing, ListingChunk, ListingFormat, Remaining};
use crate::request::etag;
use crate::request::head::{RequestHead, text};
use crate::request::path::encode;
use crate::request::time::{http_date, rfc3339};
use flotilla_file_space::{Caller, Operation, Permit, Problem, codes};

const LIMIT_DEFAULT: usize = 1000;
const LIMIT_MAX: usize = 5000;

/// One line of a listing.
pub(crate) struct Entry {
    pub(crate) name: String,
    /// `None` for a folder.
    pub(crate) file: Option<FileRecord>,
    pub(crate) folder: Option<FolderRecord>,
}

/// A folder that may be listed, at one version of the state.
#[derive(Clone)]
pub(crate) struct Folder {
    pub(crate) permit: Permit,
}

impl Folder {
    pub(crate) fn of(permit: Permit) -> Result<Self, Problem> {
        if permit.state().folder_exists(permit.account(), permit.path()) {
            Ok(Self { permit })
        } else {
            Err(Problem::new(&codes::NOT_FOUND, format!("there is no folder {:?}", permit.path())))
        }
    }

    /// The entries that follow `after`, sorted by name.
    pub(crate) fn entries<'a>(&'a self, after: Option<&'a str>) -> impl Iterator<Item = Entry> + 'a {
        self.permit.entries(after).map(|(name, entry)| Entry {
            name: name.to_owned(),
            file: entry.file().cloned(),
            folder: entry.folder().map(|folder| folder.record().clone()),
        })
    }
}

pub(crate) async fn get(
    context: &Context,
    head: RequestHead<'_>,
    caller: &Caller,
    path: String,
) -> Result<HttpResponse, Problem> {
    let folder = Folder::of(caller.permit(Operation::List(path)).await?)?;
    let as_html = wants_html(head)?;
    let query = if as_html { Query::default() } else { Query::parse(head.uri.query())? };
    let mut response = HttpResponse::Ok();
    response.insert_header((header::CACHE_CONTROL, "private, no-store")).insert_header((header::VARY, "accept"));
    if as_html {
        response.content_type("text/html; charset=utf-8");
    } else {
        response.content_type("application/json");
    }
    Ok(match (head.method == Method::HEAD, as_html) {
        (true, _) => response.finish(),
        (false, true) => {
            let first = html_start(folder.permit.path());
            response.body(Listing { folder, remaining: Remaining::ALL, format: Html }.into_body(context, first).await?)
        }
        (false, false) => {
            let first = format!("{{\"path\":{},\"entries\":[", json(&folder.permit.path()));
            let remaining = Remaining { after: query.after, count: query.limit };
            response
                .body(Listing { folder, remaining, format: Json { separator: "" } }.into_body(context, first).await?)
        }
    })
}

/// Browsers ask for HTML; rclone's http backend sends no `Accept` and follows links.
fn wants_html(head: RequestHead<'_>) -> Result<bool, Problem> {
    let agent = text(head.headers, header::USER_AGENT.as_str())?.unwrap_or_default();
    Ok(match text(head.headers, header::ACCEPT.as_str())? {
        Some(accept) => accept.contains("text/html"),
        None => agent.starts_with("rclone/"),
    })
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Query {
    #[serde(default = "limit_default")]
    limit: usize,
    /// Name of the last entry of the previous page.
    after: Option<String>,
}

impl Default for Query {
    fn default() -> Self {
        Self { limit: LIMIT_DEFAULT, after: None }
    }
}

fn limit_default() -> usize {
    LIMIT_DEFAULT
}

#[derive(Serialize)]
struct Line {
    name: String,
    r#type: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    length: Option<u64>,
    /// RFC 3339, UTC.
    #[serde(skip_serializing_if = "Option::is_none")]
    modified: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    sha256: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    etag: Option<String>,
}

impl Query {
    fn parse(query: Option<&str>) -> Result<Self, Problem> {
        let query: Self = match actix_web::web::Query::<Self>::from_query(query.unwrap_or_default()) {
            Ok(query) => query.into_inner(),
            Err(error) => return Err(Problem::new(&codes::BAD_QUERY, error).field("query")),
        };
        if (1..=LIMIT_MAX).contains(&query.limit) {
            Ok(query)
        } else {
            Err(Problem::new(&codes::BAD_QUERY, format!("limit must be a number from 1 to {LIMIT_MAX}")).field("limit"))
        }
    }
}

/// A JSON object with `path`, `entries` and `next`, where `next` is the value of `after` for the next page.
struct Json {
    /// The text before the next entry.
    separator: &'static str,
}

impl ListingFormat for Json {
    fn write_entries(&mut self, piece: &mut ListingChunk<'_>) {
        while let Some(entry) = piece.next_entry() {
            let file = entry.file.as_ref();
            let line = Line {
                name: entry.name,
                r#type: if file.is_some() { "file" } else { "folder" },
                length: file.map(|file| file.length),
                modified: file.map(|file| rfc3339(file.modified_ms())),
                sha256: file.map(|file| file.sha256.to_string()),
                etag: file.map(|file| etag::of(&file.sha256)),
            };
            piece.text.push_str(std::mem::replace(&mut self.separator, ","));
            piece.text.push_str(&json(&line));
        }
    }

    fn write_end(&self, text: &mut String, next: Option<&str>) {
        text.push_str(&format!("],\"next\":{}}}", json(&next)));
    }
}

fn json(value: &impl Serialize) -> String {
    // Strings and numbers always serialise.
    serde_json::to_string(value).unwrap_or_default()
}

/// A page of links: for browsers, and for rclone's http backend, which follows them.
struct Html;

impl ListingFormat for Html {
    fn write_entries(&mut self, piece: &mut ListingChunk<'_>) {
        while let Some(entry) = piece.next_entry() {
            html_line(&mut piece.text, &entry);
        }
    }

    fn write_end(&self, text: &mut String, _: Option<&str>) {
        text.push_str("</table>\n</body>\n</html>\n");
    }
}

fn html_start(path: &str) -> String {
    let title = escape(&format!("/{path}"));
    let mut first = format!(
        "<!doctype html>\n<html lang=\"en\">\n<head><meta charset=\"utf-8\"><title>{title}</title></head>\n\
         <body>\n<h1>{title}</h1>\n<table>\n<tr><th>Name</th><th>Bytes</th><th>Modified</th></tr>\n"
    );
    if !path.is_empty() {
        first.push_str("<tr><td><a href=\"../\">../</a></td><td></td><td></td></tr>\n");
    }
    first
}

fn html_line(text: &mut String, entry: &Entry) {
    let (slash, length, modified) = match &entry.file {
        Some(file) => ("", file.length.to_string(), http_date(file.modified_ms())),
        None => ("/", String::new(), String::new()),
    };
    // Writing to a string cannot fail. The name is fully encoded, so the link cannot escape the folder.
    let _ = writeln!(
        text,
        "<tr><td><a href=\"{}{slash}\">{}{slash}</a></td><td>{length}</td><td>{modified}</td></tr>",
        encode(&entry.name),
        escape(&entry.name),
    );
}

/// Escapes text and attribute values for HTML and XML.
pub(crate) fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '"' => escaped.push_str("&quot;"),
            '\'' => escaped.push_str("&#39;"),
            // A parser would turn these into spaces in attributes, and a carriage return into a line feed anywhere.
            '\t' => escaped.push_str("&#9;"),
            '\n' => escaped.push_str("&#10;"),
            '\r' => escaped.push_str("&#13;"),
            // Not allowed in XML 1.0.
            '\u{fffe}' | '\u{ffff}' => escaped.push('\u{fffd}'),
            other => escaped.push(other),
        }
    }
    escaped
}
