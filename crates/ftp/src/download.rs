//! Files and listings that clients read.

use std::io;
use std::sync::Arc;

use flotilla_model::{FileRecord, State};
use flotilla_partners::activity::Delivery;
use flotilla_partners::partner::{Listing, Partner};
use flotilla_partners::{Direction, add, now_ms, open};
use futures::StreamExt;

use crate::command::show_time;
use crate::control::Reply;
use crate::data::Data;

/// Reply to a transfer that broke off.
pub(crate) fn broken(reason: impl std::fmt::Display) -> Reply {
    Reply::new(426, reason)
}

pub(crate) struct Download {
    pub(crate) state: Arc<State>,
    pub(crate) path: String,
    pub(crate) record: FileRecord,
    pub(crate) offset: u64,
}

impl Download {
    pub(crate) async fn send(self, partner: &Partner, mut data: Data) -> Reply {
        let Self { state, path, record, offset } = self;
        let partners = &partner.partners;
        let length = record.length - offset;
        let contents = (offset == 0).then_some(record.blob);
        let client = (&partner.account, partner.client());
        let mut delivery = Delivery::new(&partners.activity, client, &path, length, contents);
        if length > 0 {
            let mut chunks = match open(partners, &state, &record, offset..record.length).await {
                Ok(download) => download.chunks,
                Err(error) => return broken(error),
            };
            while let Some(chunk) = chunks.next().await {
                let chunk = match chunk {
                    Ok(chunk) => chunk,
                    Err(error) => return broken(error),
                };
                partners.keep_pace(&partner.account, Direction::Download, chunk.len()).await;
                if let Err(error) = data.write(&chunk).await {
                    return broken(error);
                }
                add(&partners.counters.bytes_out, chunk.len() as u64);
                delivery.sent(chunk.len());
            }
        }
        match data.finish().await {
            Ok(()) => Reply::new(226, "the file was sent"),
            Err(error) => {
                delivery.lost();
                broken(error)
            }
        }
    }
}

/// Form of a listing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Form {
    /// As `ls -l` shows it.
    Long,
    Names,
    /// For machines (RFC 3659, 7).
    Facts,
}

/// A line about one entry, without its end.
pub(crate) fn line(
    form: Form,
    owner: &str,
    name: &str,
    attributes: flotilla_partners::partner::Attributes,
    now_ms: u64,
) -> String {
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

pub(crate) async fn send_listing(
    partner: &Partner,
    mut data: Data,
    (state, path): (Arc<State>, String),
    form: Form,
) -> Reply {
    let sending = async {
        let (mut listing, now_ms) = (Listing::new(partner, state, path), now_ms());
        loop {
            let entries = listing.next(partner);
            if entries.is_empty() {
                return data.finish().await;
            }
            let mut text = String::new();
            for (name, attributes) in entries.iter().filter(|(name, _)| name != "." && name != "..") {
                text.push_str(&line(form, partner.account.as_str(), name, *attributes, now_ms));
                text.push_str("\r\n");
            }
            data.write(text.as_bytes()).await?;
            // A fast client would otherwise keep this thread for many pages.
            tokio::task::yield_now().await;
        }
    };
    let sent: io::Result<()> = sending.await;
    sent.map_or_else(broken, |()| Reply::new(226, "the listing was sent"))
}
