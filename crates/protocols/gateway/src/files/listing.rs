//! The body of a listing, written piece by piece: a folder of a million files takes no more memory than one of a hundred.

use std::io;
use std::iter::Peekable;

use actix_web::body::{BodyStream, BoxBody};
use bytes::Bytes;
use flotilla_file_space::Problem;
use futures::{StreamExt, stream};

use crate::context::Context;
use crate::files::{Entry, Folder};

/// A piece ends with the first entry that takes it past this size.
pub(crate) const PIECE_BYTES: usize = 32 << 10;

/// HTML, JSON or the XML of WebDAV.
pub(crate) trait ListingFormat: Send + 'static {
    /// Writes every entry that [`ListingChunk::next_entry`] returns.
    fn write_entries(&mut self, piece: &mut ListingChunk<'_>);

    /// `next` is the name of the last entry, if more entries follow.
    fn write_end(&self, text: &mut String, next: Option<&str>);
}

/// The requested entries that have not been written yet.
pub(crate) struct Remaining {
    pub(crate) after: Option<String>,
    pub(crate) count: usize,
}

impl Remaining {
    pub(crate) const ALL: Self = Self { after: None, count: usize::MAX };
}

pub(crate) struct ListingChunk<'a> {
    pub(crate) text: String,
    entries: Peekable<Box<dyn Iterator<Item = Entry> + 'a>>,
    remaining: &'a mut Remaining,
}

impl ListingChunk<'_> {
    /// `None` when the piece is full or the listing ends.
    pub(crate) fn next_entry(&mut self) -> Option<Entry> {
        if self.text.len() >= PIECE_BYTES || self.remaining.count == 0 {
            return None;
        }
        let entry = self.entries.next()?;
        self.remaining.count -= 1;
        self.remaining.after = Some(entry.name.clone());
        Some(entry)
    }
}

pub(crate) struct Listing<F> {
    pub(crate) folder: Folder,
    pub(crate) remaining: Remaining,
    pub(crate) format: F,
}

impl<F: ListingFormat> Listing<F> {
    /// Builds the body, starting with `first`. A listing with several pieces counts as a large request.
    pub(crate) async fn into_body(self, context: &Context, first: String) -> Result<BoxBody, Problem> {
        let (first, rest) = self.next_piece(first);
        let Some(listing) = rest else { return Ok(BoxBody::new(first)) };
        let slot = context.large_requests.enter(listing.folder.permit.account()).await?;
        let start = (Some(listing), context.large_requests.clone(), slot);
        let pieces = stream::try_unfold(start, |(listing, requests, slot)| async move {
            let Some(listing) = listing else { return Ok::<_, io::Error>(None) };
            listing.folder.permit.check().map_err(io::Error::other)?;
            let written = requests.run(move || listing.next_piece(String::new())).await;
            let (piece, rest) = written.map_err(|problem| io::Error::other(problem.detail().to_owned()))?;
            Ok(Some((piece, (rest, requests, slot))))
        });
        Ok(BoxBody::new(BodyStream::new(stream::iter([Ok(first)]).chain(pieces))))
    }

    /// Adds entries to `text`. Also returns the rest of the listing, if any.
    fn next_piece(mut self, text: String) -> (Bytes, Option<Self>) {
        let after = self.remaining.after.clone();
        let (mut text, has_more) = {
            let entries: Box<dyn Iterator<Item = Entry> + '_> = Box::new(self.folder.entries(after.as_deref()));
            let mut piece = ListingChunk { text, entries: entries.peekable(), remaining: &mut self.remaining };
            self.format.write_entries(&mut piece);
            let has_more = piece.entries.peek().is_some();
            (piece.text, has_more)
        };
        if has_more && self.remaining.count > 0 {
            return (text.into(), Some(self));
        }
        self.format.write_end(&mut text, self.remaining.after.as_deref().filter(|_| has_more));
        (text.into(), None)
    }
}
