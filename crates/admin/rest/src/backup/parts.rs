//! Streams file contents as archive parts, in the requested order. Contents that no node can supply are omitted.

use std::io;
use std::sync::Arc;

use actix_web::web::Bytes;
use flotilla_backup::{ContentName, SMALL_PART_BYTES, begin_part, end_of_parts, padding_after};
use futures::stream::{empty, iter, once};
use futures::{Stream, StreamExt, TryFutureExt, TryStreamExt};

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
            match source.open(&content).and_then(|bytes| read_if_small(&content, bytes)).await {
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

/// Damage shows only at the end of a copy. A part that fails then breaks the whole response, and the client would ask for it for ever.
async fn read_if_small(content: &WantedContent, bytes: ContentStream) -> io::Result<ContentStream> {
    if content.length > SMALL_PART_BYTES {
        return Ok(bytes);
    }
    let pieces: Vec<Bytes> = bytes.try_collect().await?;
    Ok(iter(pieces).map(Ok).boxed())
}

fn part(content: &WantedContent, bytes: ContentStream) -> ContentStream {
    let name = ContentName { id: content.id, hash: content.hash };
    let length = content.length - content.from;
    let head = begin_part(&name.part(), length).map_err(io::Error::other);
    let head = once(async { head.map(Bytes::from) });
    let padding = once(async move { Ok(Bytes::from(padding_after(length))) });
    head.chain(bytes).chain(padding).try_filter(|piece| futures::future::ready(!piece.is_empty())).boxed()
}

#[cfg(test)]
mod tests {
    use flotilla_model::{BlobHash, BlobId};
    use futures::future::BoxFuture;

    use super::*;
    use crate::error::ApiError;
    use crate::ports::NewContent;

    /// Contents of four bytes. The second fails after its first half.
    struct WithDamage;

    impl ContentSource for WithDamage {
        fn open<'a>(&'a self, content: &'a WantedContent) -> BoxFuture<'a, io::Result<ContentStream>> {
            Box::pin(async move {
                let end =
                    if content.id == BlobId(2) { Err(io::Error::other("damaged")) } else { Ok(Bytes::from("cd")) };
                Ok(iter([Ok(Bytes::from("ab")), end]).boxed())
            })
        }

        fn open_clear(&self, _: BlobId) -> BoxFuture<'_, io::Result<ContentStream>> {
            Box::pin(async move { unreachable!("a backup has the stored bytes") })
        }

        fn restore<'a>(&'a self, _: &'a NewContent, _: ContentStream) -> BoxFuture<'a, Result<u64, ApiError>> {
            Box::pin(async move { unreachable!("a backup only reads") })
        }
    }

    #[tokio::test]
    async fn a_small_file_that_turns_out_damaged_is_omitted_and_the_next_one_follows() {
        let wanted = |id| WantedContent {
            id: BlobId(id),
            hash: BlobHash([0; 32]),
            length: 4,
            from: 0,
            holders: vec![],
            skipped_copies: 0,
        };
        let answer: Vec<Bytes> = parts(Arc::new(WithDamage), [1, 2, 3].map(wanted).into()).try_collect().await.unwrap();
        let mut found = Vec::new();
        let read = flotilla_backup::read_parts(answer.concat().as_slice(), |name, _, bytes| {
            found.push((name.id, io::read_to_string(bytes)?));
            Ok(())
        });
        read.unwrap();
        assert_eq!(found, [(BlobId(1), "abcd".to_owned()), (BlobId(3), "abcd".to_owned())]);
    }
}
