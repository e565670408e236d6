//! Streams file contents as archive parts, in the requested order. Contents that no node can supply are omitted.

use std::io;
use std::sync::Arc;

use actix_web::web::Bytes;
use flotilla_backup::{ContentName, begin_part, end_of_parts, padding_after};
use futures::stream::{empty, iter, once};
use futures::{Stream, StreamExt, TryStreamExt};

use crate::ports::{ContentSource, ContentStream, WantedContent};

/// The number of files that are opened in advance. For small files, most of the cost is the round trip to the node that holds them.
const OPENED_MAX: usize = 8;

pub(crate) fn parts(
    source: Arc<dyn ContentSource>,
    wanted: Vec<WantedContent>,
) -> impl Stream<Item = io::Result<Bytes>> {
    let opening = move |content: WantedContent| {
        let source = Arc::clone(&source);
        async move {
            match source.open(&content).await {
                Ok(bytes) => part(&content, bytes),
                Err(error) => {
                    tracing::warn!(content = %content.id, error = error.to_string(), "file content is missing from a backup");
                    empty().boxed()
                }
            }
        }
    };
    let end = once(async { Ok(Bytes::from(end_of_parts())) });
    iter(wanted).map(opening).buffered(OPENED_MAX).flatten().chain(end)
}

fn part(content: &WantedContent, bytes: ContentStream) -> ContentStream {
    let name = ContentName { id: content.id, sha256: content.sha256 };
    let length = content.length - content.from;
    let head = begin_part(&name.part(), length).map_err(io::Error::other);
    let head = once(async { head.map(Bytes::from) });
    let padding = once(async move { Ok(Bytes::from(padding_after(length))) });
    head.chain(bytes).chain(padding).try_filter(|piece| futures::future::ready(!piece.is_empty())).boxed()
}
