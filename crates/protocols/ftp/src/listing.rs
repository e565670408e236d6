//! `LIST`, `NLST`, `MLSD` and `STAT` of a path: a folder, one file, or the names that match a pattern.

use flotilla_file_space::now_ms;
use flotilla_file_space::partner::{Attributes, Listing, Partner, VisibleEntry};

use crate::command::{Command, show_time};
use crate::control::Reply;
use crate::data_connection::DataConnection;
use crate::download::broken;
use crate::list_argument::{ListArgument, ListingOrder, prefix_of};
use crate::pattern::Pattern;
use crate::session::Session;

/// The reply to `STAT` is buffered whole.
const STATUS_LINES_MAX: usize = 10_000;
/// A sorted listing is buffered whole, too.
const SORTED_ENTRIES_MAX: usize = 50_000;
const SORTED_PAGE_ENTRIES: usize = 1000;

/// The format of a listing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Form {
    /// The format of `ls -l`.
    Long,
    Names,
    /// Machine-readable (RFC 3659, 7).
    Facts,
}

/// Formats one entry, without the line terminator.
pub(crate) fn line(form: Form, owner: &str, name: &str, attributes: Attributes, now_ms: u64) -> String {
    match form {
        Form::Long => attributes.line(owner, name, now_ms),
        Form::Names => name.to_owned(),
        Form::Facts => {
            let modify = show_time(attributes.modified_ms);
            if attributes.is_folder {
                format!("type=dir;modify={modify};perm=cdeflmp; {name}")
            } else {
                format!("type=file;size={};modify={modify};perm=adfrw; {name}", attributes.length)
            }
        }
    }
}

/// The lines of one listing, a page at a time.
struct Lines {
    form: Form,
    owner: String,
    /// The prefix for each name in `NLST` output.
    prefix: String,
    source: ListingSource,
}

enum ListingSource {
    Folder(Box<Listing>, Option<Pattern>),
    Sorted(Box<Listing>, std::vec::IntoIter<(String, Attributes)>),
    File(Option<(String, Attributes)>),
}

impl ListingSource {
    async fn in_order(self, order: ListingOrder) -> Result<Self, Reply> {
        match self {
            Self::Folder(mut listing, pattern) if order != ListingOrder::default() => {
                let mut entries = Vec::new();
                while let Some(page) = matching_entries(&mut listing, pattern.as_ref())? {
                    entries.extend(page);
                    if entries.len() > SORTED_ENTRIES_MAX {
                        let text =
                            format!("-t and -r sort at most {SORTED_ENTRIES_MAX} entries: omit them, or use a pattern");
                        return Err(Reply::new(550, text));
                    }
                    tokio::task::yield_now().await;
                }
                order.sort(&mut entries);
                Ok(Self::Sorted(listing, entries.into_iter()))
            }
            other => Ok(other),
        }
    }
}

/// The next page of a folder, or `None` at its end.
fn matching_entries(
    listing: &mut Listing,
    pattern: Option<&Pattern>,
) -> Result<Option<Vec<(String, Attributes)>>, Reply> {
    listing.permit().check()?;
    let is_listed = |name: &str| name != "." && name != ".." && pattern.is_none_or(|pattern| pattern.matches(name));
    let entries = Some(listing.next_entries()).filter(|entries| !entries.is_empty());
    Ok(entries.map(|entries| entries.into_iter().filter(|(name, _)| is_listed(name)).collect()))
}

impl Lines {
    /// `None` at the end. A page is empty if none of its names matches.
    fn next_page(&mut self) -> Result<Option<Vec<String>>, Reply> {
        let entries = match &mut self.source {
            ListingSource::File(file) => file.take().map(|file| vec![file]),
            ListingSource::Folder(listing, pattern) => matching_entries(listing, pattern.as_ref())?,
            ListingSource::Sorted(listing, rest) => {
                listing.permit().check()?;
                let page: Vec<_> = rest.by_ref().take(SORTED_PAGE_ENTRIES).collect();
                (!page.is_empty()).then_some(page)
            }
        };
        let prefix = if self.form == Form::Names { self.prefix.as_str() } else { "" };
        let now_ms = now_ms();
        let write = |(name, attributes): (String, Attributes)| {
            line(self.form, &self.owner, &format!("{prefix}{name}"), attributes, now_ms)
        };
        Ok(entries.map(|entries| entries.into_iter().map(write).collect()))
    }

    async fn send(mut self, mut data: DataConnection) -> Result<Reply, Reply> {
        while let Some(page) = self.next_page()? {
            let text: String = page.into_iter().map(|line| line + "\r\n").collect();
            data.write(text.as_bytes()).await.map_err(broken)?;
            // Yield, or a fast client would occupy this thread for many pages.
            tokio::task::yield_now().await;
        }
        data.finish().await.map_err(broken)?;
        Ok(Reply::new(226, "the listing was sent"))
    }
}

impl Session {
    pub(crate) async fn list(&mut self, partner: &Partner, command: &Command) -> Result<Reply, Reply> {
        let lines = self.lines(partner, command).await?;
        let passive = self.take_port()?;
        Ok(self.begin(passive, "ready for the data connection", move |data, abort| async move {
            let data = match data {
                Ok(data) => data,
                Err(reply) => return reply,
            };
            tokio::select! {
                reply = lines.send(data) => reply.unwrap_or_else(|reply| reply),
                () = abort.cancelled() => broken("the listing was aborted"),
            }
        }))
    }

    /// A listing on the control connection.
    pub(crate) async fn status(&self, partner: &Partner, command: &Command) -> Result<Reply, Reply> {
        let mut lines = self.lines(partner, command).await?;
        let mut body = vec!["Status:".to_owned()];
        while let Some(page) = lines.next_page()? {
            body.extend(page);
            if body.len() > STATUS_LINES_MAX + 1 {
                return Err(Reply::new(550, format!("STAT lists at most {STATUS_LINES_MAX} entries: use LIST")));
            }
            tokio::task::yield_now().await;
        }
        Ok(Reply::new(213, "End").with(body))
    }

    async fn lines(&self, partner: &Partner, command: &Command) -> Result<Lines, Reply> {
        let text = std::str::from_utf8(&command.argument);
        let text = text.map_err(|_| Reply::new(553, "names must be UTF-8: set the client to UTF-8"))?;
        let argument = match command.verb.as_str() {
            "MLSD" => ListArgument { is_long: false, shows_all: true, order: ListingOrder::default(), path: text },
            _ => ListArgument::parse(text),
        };
        let form = match command.verb.as_str() {
            "MLSD" => Form::Facts,
            "NLST" if !argument.is_long => Form::Names,
            _ => Form::Long,
        };
        let (folder, name) = argument.folder_and_name();
        let pattern = Pattern::parse(name, argument.shows_all).map_err(|error| Reply::new(553, error))?;
        let path = self.path(argument.path.as_bytes())?;
        let (prefix, source) = match (partner.inspect(&path).await, pattern.filter(|_| form != Form::Facts)) {
            (Ok((_, VisibleEntry::Folder { .. })), _) => {
                (String::new(), ListingSource::Folder(partner.list(&path).await?.into(), None))
            }
            (_, Some(pattern)) => {
                let listing = partner.list(&self.path(folder.as_bytes())?).await?;
                (prefix_of(folder), ListingSource::Folder(listing.into(), Some(pattern)))
            }
            (Ok(_), None) if form == Form::Facts => return Err(Reply::new(501, format!("/{path} is a file"))),
            // Clients also use the size in this line as the offset to resume from.
            (_, None) => {
                (prefix_of(folder), ListingSource::File(Some((name.to_owned(), partner.stat(&path).await?.1))))
            }
        };
        let source = source.in_order(argument.order).await?;
        Ok(Lines { form, owner: partner.account.to_string(), prefix, source })
    }
}
