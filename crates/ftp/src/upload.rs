//! Files that clients write. `226` is the receipt: it comes when the file is synced on as many nodes as it needs, and committed.
//!
//! An upload that breaks off keeps all its bytes but the last, so that clients that compare sizes resume it, on any node.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use flotilla_files::{ChunkStream, StoredBlob, StreamError};
use flotilla_model::{BlobId, Command, FilePath};
use flotilla_partners::admission::{Copies, SizeLimit, slot_in_turn};
use flotilla_partners::partner::{Beginning, Entry, Mode, Partner, Seen, Shown};
use flotilla_partners::storage::{IncomingFile, NewFile, appear, discard};
use flotilla_partners::{Direction, Problem, add, now_ms, pressure};
use futures::{StreamExt, stream};
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

use crate::control::Reply;
use crate::data::{Data, End};
use crate::download::broken;

/// Bounds of [`leaving_time`].
const LEAVING_MIN: Duration = Duration::from_millis(5);
const LEAVING_MAX: Duration = Duration::from_millis(250);

pub(crate) struct Upload {
    pub(crate) path: FilePath,
    pub(crate) beginning: Beginning,
    /// The entry that the client found under the name.
    pub(crate) former: Seen,
    /// The size that the client has announced with ALLO.
    pub(crate) announced: Option<u64>,
    /// Whether an end without the end of TLS counts as complete.
    pub(crate) is_lenient: bool,
}

/// Bytes of the file: those that the cluster has already, then the client's.
struct Source {
    before: Option<ChunkStream>,
    data: Data,
    abort: CancellationToken,
    /// Cancelled when the client resumes the upload on another connection.
    stop: CancellationToken,
    /// The newest bytes, until others follow.
    held: Option<Bytes>,
    shown: Arc<Shown>,
    end: Option<End>,
    is_complete: Completeness,
    began: Instant,
}

/// How long the control connection has to outlive the data connection. A client that gives up ends TLS on the data connection in order, as after
/// a complete file, and closes the control connection next. Clients give up after seconds, so only long uploads pay for a safe margin.
fn leaving_time(upload_took: Duration) -> Duration {
    (upload_took / 5).clamp(LEAVING_MIN, LEAVING_MAX)
}

/// Rule for an end of which TLS says nothing.
struct Completeness {
    announced: Option<u64>,
    is_lenient: bool,
}

impl Completeness {
    fn judge(&self, end: End, length: u64) -> End {
        match end {
            End::Unclear if self.is_lenient || self.announced == Some(length) => End::Complete,
            End::Unclear => End::Broken,
            clear => clear,
        }
    }
}

impl Source {
    async fn next(&mut self, partner: &Partner) -> Option<Result<Bytes, StreamError>> {
        if let Some(before) = &mut self.before {
            if let Some(chunk) = before.next().await {
                return Some(chunk);
            }
            self.before = None;
        }
        while self.end.is_none() {
            let read = tokio::select! {
                read = self.data.read() => read,
                () = self.abort.cancelled() => Err(End::Broken),
                () = self.stop.cancelled() => Err(End::Broken),
            };
            match read {
                Ok(bytes) => {
                    partner.partners.keep_pace(&partner.account, Direction::Upload, bytes.len()).await;
                    add(&partner.partners.counters.bytes_in, bytes.len() as u64);
                    self.shown.length.fetch_add(bytes.len() as u64, Ordering::Relaxed);
                    if let Some(ready) = self.held.replace(bytes) {
                        return Some(Ok(ready));
                    }
                }
                Err(end) => {
                    let mut end = self.is_complete.judge(end, self.shown.length.load(Ordering::Relaxed));
                    let leaving = leaving_time(self.began.elapsed());
                    if end == End::Complete && timeout(leaving, self.abort.cancelled()).await.is_ok() {
                        end = End::Broken;
                    }
                    self.end = Some(end);
                    let mut last = self.held.take()?;
                    if end != End::Complete {
                        last.truncate(last.len() - 1);
                    }
                    return (!last.is_empty()).then_some(Ok(last));
                }
            }
        }
        None
    }
}

impl Upload {
    pub(crate) async fn store(self, partner: &Partner, data: Data, entry: Entry, abort: CancellationToken) -> Reply {
        let shown = entry.shown();
        match self.receive(partner, data, &entry, abort).await {
            Ok(reply) => reply,
            Err(problem) => {
                tracing::info!(account = %partner.account, %problem, "an upload failed");
                entry.failed(shown.length.load(Ordering::Relaxed));
                problem.into()
            }
        }
    }

    async fn receive(
        self,
        partner: &Partner,
        data: Data,
        entry: &Entry,
        abort: CancellationToken,
    ) -> Result<Reply, Problem> {
        let Self { path, beginning, former, announced, is_lenient } = self;
        let (partners, started_ms, state) = (&*partner.partners, now_ms(), partner.partners.state());
        pressure::check_upload(&state, &partner.account)?;
        pressure::slow_upload(partners, &partner.account).await;
        let _slot = slot_in_turn(partners, &state, &partner.account).await?;
        let target = (&partner.account, &path);
        let replaced_bytes = former.attributes().map_or(0, |former| former.length);
        let size_limit = SizeLimit::check(partners, &state, target, None, replaced_bytes)?;
        let file = NewFile { length: None, sha256: None, size_limit, copies: Copies::plan(&state, partners.node)? };
        let condition = Mode::default().condition();
        let mut incoming = IncomingFile::new(partners, &partner.sender(), target, condition, started_ms, None);
        let mut source = Source {
            before: beginning.open(partners, &state, &partner.account).await?,
            data,
            abort,
            stop: entry.stop(),
            held: None,
            shown: entry.shown(),
            end: None,
            is_complete: Completeness { announced, is_lenient },
            began: Instant::now(),
        };
        source.shown.length.store(beginning.length(), Ordering::Relaxed);
        let bytes =
            stream::unfold(
                &mut source,
                |source| async move { source.next(partner).await.map(|piece| (piece, source)) },
            );
        let stored = partner.receive((&path, &former, &beginning), &file, &mut incoming, bytes).await;
        let mut stored = match stored {
            Ok(stored) => stored,
            Err(problem) => {
                incoming.span.end_with(&Err::<(), _>(problem.clone()));
                return Err(problem);
            }
        };
        if source.end == Some(End::Complete) && !source.abort.is_cancelled() {
            partner.make_room(&path, stored.length).await;
            let owner = partner.owner;
            let appeared = appear(partners, &mut incoming, &mut stored, |file: Command| owner.only(&file)).await;
            incoming.span.end_with(&appeared);
            appeared?;
            entry.succeeded();
            partner.forget_older_parts(&path).await;
            return Ok(Reply::new(226, "the file is stored"));
        }
        let (was_complete, came) = (source.end == Some(End::Complete), source.shown.length.load(Ordering::Relaxed));
        partners.activity.broke_off(partner.client(), &partner.account, path.as_str(), came);
        give_up(partner, &path, was_complete, (incoming.blob, stored)).await
    }
}

/// Keeps what came of an upload that broke off.
async fn give_up(
    partner: &Partner,
    path: &FilePath,
    was_complete: bool,
    (blob, stored): (BlobId, StoredBlob),
) -> Result<Reply, Problem> {
    let partners = &*partner.partners;
    if was_complete {
        // Kept with its last byte, the upload would look complete to the client, and never become a file.
        discard(partners, blob, &stored).await;
        return Ok(broken("the client left before the file was stored: send it again"));
    }
    let kept = partner.keep(path, blob, stored).await?;
    Ok(broken(format!("the upload broke off: it can be resumed at {}", kept.length())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_end_without_the_end_of_tls_needs_a_reason_to_count() {
        for (announced, is_lenient, end, expected) in [
            (None, false, End::Complete, End::Complete),
            (None, false, End::Unclear, End::Broken),
            (Some(5), false, End::Unclear, End::Complete),
            (Some(6), false, End::Unclear, End::Broken),
            (None, true, End::Unclear, End::Complete),
            (Some(5), true, End::Broken, End::Broken),
        ] {
            assert_eq!(Completeness { announced, is_lenient }.judge(end, 5), expected, "{announced:?} {end:?}");
        }
    }
}
