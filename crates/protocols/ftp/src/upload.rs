//! Uploads. The `226` reply is the receipt: it is sent once the file is synced on enough nodes and committed.
//!
//! An interrupted upload keeps all bytes except the last, so that clients that compare sizes resume it, on any node.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use flotilla_file_space::partner::{LiveAttributes, Mode, PAUSE, Partner, Upload, file_argument};
use flotilla_file_space::{Counters, Problem, add, codes};
use futures::stream;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

use crate::command::Command;
use crate::control::Reply;
use crate::data_connection::{DataConnection, UploadEnd};
use crate::download::broken;
use crate::session::Session;

/// Bounds of [`leaving_time`].
const LEAVING_MIN: Duration = Duration::from_millis(5);
const LEAVING_MAX: Duration = Duration::from_millis(250);
/// A client that sends nothing for this long is considered gone. The limit is generous because programs pipe slow exports into uploads.
const SILENCE_MAX: Duration = Duration::from_secs(900);
/// A client may continue its handshake only after the `150`, so that reply waits no longer than this.
const HANDSHAKE_PATIENCE: Duration = Duration::from_secs(1);
/// How many numeric suffixes `STOU` tries.
const UNIQUE_NUMBERS_MAX: u32 = 1000;
/// The beginning of the reply to a client that may believe that it has sent everything.
const NO_TLS_SHUTDOWN: &str = "TLS was not shut down and the size was not confirmed by ALLO, so ";

impl Session {
    pub(crate) async fn receive_file(&mut self, partner: &Arc<Partner>, command: &Command) -> Result<Reply, Reply> {
        let offset = std::mem::take(&mut self.offset);
        let announced = self.announced.take();
        let is_append = command.verb == "APPE";
        let is_exclusive = command.verb == "STOU";
        if is_exclusive && offset > 0 {
            return Err(Reply::new(554, "STOU creates a new file and cannot follow REST"));
        }
        let name =
            if is_exclusive { self.free_name(partner, &command.argument).await? } else { command.argument.clone() };
        let path = self.path(file_argument(&name)?)?;
        // An overwrite hides the old file from here on, so run all other checks first.
        self.check_port()?;
        let has_offset = self.follows_rest && command.verb == "STOR";
        self.sends_blocks |= has_offset && offset == 0 && !self.knows_features;
        let is_truncate = !is_append && offset == 0;
        let is_block = has_offset && self.sends_blocks;
        let mode = Mode { is_append, is_truncate, is_exclusive, is_block, offset, ..Mode::default() };
        let mut upload = partner.begin_upload(&path, mode).await?;
        let bytes_before = match upload.start_at(offset).await {
            Ok(bytes_before) => bytes_before,
            Err(problem) => {
                upload.fail(&problem).await;
                return Err(problem.into());
            }
        };
        if !is_append && bytes_before != offset {
            return Err(Reply::new(554, format!("only {bytes_before} bytes of /{path} are stored")));
        }
        upload.live_attributes().length.store(bytes_before, Ordering::Relaxed);
        let partners = &partner.partners;
        // Behind an Edge, a broken connection cannot be told from one that the client has closed.
        let is_lenient = self.edge.is_none() && partners.parameters(upload.permit().state()).ftps_accepts_unclear_end();
        let passive = self.take_port()?;
        let counters = Arc::clone(&partners.counters);
        add(&self.shared.metrics.uploads, 1);
        // The format from RFC 1123, 4.1.2.9.
        let unique = is_exclusive.then(|| format!("FILE: {}", String::from_utf8_lossy(&name)));
        let reply = self.begin(
            passive,
            unique.as_deref().unwrap_or("ready for the data connection"),
            move |data, abort| async move {
                let data = match data {
                    Ok(data) => data,
                    Err(reply) => return upload.break_off(None).await.map_or_else(Reply::from, |_| reply),
                };
                let stop = upload.stop();
                let live_attributes = upload.live_attributes();
                let began = Instant::now();
                let is_complete = Completeness { announced, is_lenient };
                let ready = None;
                let held = None;
                let end = None;
                let source =
                    UploadSource { data, abort, stop, ready, held, live_attributes, counters, end, is_complete, began };
                match source.store(&mut upload).await {
                    Ok(reply) => reply,
                    Err(problem) => {
                        upload.fail(&problem).await;
                        problem.into()
                    }
                }
            },
        );
        self.wait_for_handshake().await;
        Ok(reply)
    }

    /// Holds back the `150` for a client that has already begun TLS on the data connection. basic-ftp would otherwise close an empty upload
    /// in the middle of the handshake, which looks like a failure.
    async fn wait_for_handshake(&mut self) {
        if let Some(transfer) = &mut self.transfer {
            let _ = timeout(HANDSHAKE_PATIENCE, &mut transfer.handshake).await;
        }
    }

    /// The requested name if it is free, otherwise the first free name with a numeric suffix.
    async fn free_name(&self, partner: &Partner, wanted: &[u8]) -> Result<Vec<u8>, Reply> {
        let stem: &[u8] = if wanted.is_empty() { b"STOU" } else { wanted };
        let numbered = (1..=UNIQUE_NUMBERS_MAX).map(|number| [stem, format!(".{number}").as_bytes()].concat());
        for name in Some(wanted.to_vec()).filter(|name| !name.is_empty()).into_iter().chain(numbered) {
            match partner.inspect(&self.path(&name)?).await {
                Ok(_) => {}
                Err(problem) if problem.is_of(&codes::NOT_FOUND) => return Ok(name),
                Err(problem) => return Err(problem.into()),
            }
        }
        Err(Reply::new(553, format!("this name and its numbered variants up to {UNIQUE_NUMBERS_MAX} are all taken")))
    }
}

/// The client's bytes.
struct UploadSource {
    data: DataConnection,
    abort: CancellationToken,
    /// Cancelled when the client resumes the upload on another connection.
    stop: CancellationToken,
    /// Bytes that can be passed on because more have arrived after them.
    ready: Option<Bytes>,
    /// The newest bytes. The last one is passed on only when the file is known to be complete.
    held: Option<Bytes>,
    live_attributes: Arc<LiveAttributes>,
    counters: Arc<Counters>,
    end: Option<UploadEnd>,
    is_complete: Completeness,
    began: Instant,
}

/// How long the control connection must outlive the data connection. A client that gives up shuts down TLS on the data connection cleanly,
/// just as it does after a complete file, and then closes the control connection. Clients give up only after several seconds, so only long
/// uploads need a large margin.
fn leaving_time(upload_took: Duration) -> Duration {
    (upload_took / 5).clamp(LEAVING_MIN, LEAVING_MAX)
}

/// Decides whether an upload that ended without a TLS shutdown is complete.
struct Completeness {
    announced: Option<u64>,
    is_lenient: bool,
}

impl Completeness {
    fn judge(&self, end: UploadEnd, length: u64) -> UploadEnd {
        let is_short = self.announced.is_some_and(|announced| length < announced);
        match end {
            UploadEnd::Unclear if (self.is_lenient && !is_short) || self.announced == Some(length) => {
                UploadEnd::Complete
            }
            end => end,
        }
    }
}

impl UploadSource {
    async fn store(mut self, upload: &mut Upload) -> Result<Reply, Problem> {
        let (received, end) = loop {
            let bytes =
                stream::unfold(&mut self, |source| async { Some((Ok::<_, Problem>(source.next().await?), source)) });
            let received = upload.receive(bytes).await?;
            match self.end.take() {
                Some(UploadEnd::Complete) if !self.abort.is_cancelled() => {
                    upload.finish(received, None).await?;
                    return Ok(Reply::new(226, "the file was stored"));
                }
                Some(UploadEnd::Complete) => {
                    // If its last byte were kept, the upload would look complete to the client but never become a file.
                    upload.discard(received).await;
                    break (None, None);
                }
                Some(UploadEnd::Silent) => upload.pause(received).await?,
                end => break (Some(received), end),
            }
            tokio::select! {
                () = self.read(SILENCE_MAX - PAUSE) => {}
                problem = upload.permit().withdrawn() => return Err(problem),
            }
            if self.end.is_some_and(|end| end != UploadEnd::Complete) {
                break (None, self.end);
            }
        };
        let cause = if end == Some(UploadEnd::Unclear) { NO_TLS_SHUTDOWN } else { "" };
        Ok(match upload.break_off(received).await? {
            Some(length) => broken(format!("{cause}the upload was interrupted: it can be resumed at {length}")),
            None => broken(format!("{cause}the upload was interrupted, and nothing was stored: send it again")),
        })
    }

    /// The next bytes of a run.
    async fn next(&mut self) -> Option<Bytes> {
        loop {
            if let Some(ready) = self.ready.take() {
                return Some(ready);
            }
            match self.end {
                None => self.read(PAUSE).await,
                Some(UploadEnd::Complete) => return self.held.take(),
                Some(_) => {
                    let last = self.held.as_mut()?;
                    return Some(last.split_to(last.len() - 1)).filter(|sure| !sure.is_empty());
                }
            }
        }
    }

    async fn read(&mut self, patience: Duration) {
        let read = tokio::select! {
            read = self.data.read(patience) => read,
            () = self.abort.cancelled() => Err(UploadEnd::Broken),
            () = self.stop.cancelled() => Err(UploadEnd::Broken),
        };
        match read {
            Ok(bytes) => {
                add(&self.counters.bytes_in, bytes.len() as u64);
                self.live_attributes.length.fetch_add(bytes.len() as u64, Ordering::Relaxed);
                self.ready = self.held.replace(bytes);
            }
            Err(end) => {
                let end = self.is_complete.judge(end, self.live_attributes.length.load(Ordering::Relaxed));
                let leaving = timeout(leaving_time(self.began.elapsed()), self.abort.cancelled());
                self.end =
                    Some(if end == UploadEnd::Complete && leaving.await.is_ok() { UploadEnd::Broken } else { end });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_upload_without_a_tls_shutdown_needs_other_evidence_that_it_is_complete() {
        for (announced, is_lenient, end, expected) in [
            (None, false, UploadEnd::Complete, UploadEnd::Complete),
            (None, false, UploadEnd::Unclear, UploadEnd::Unclear),
            (Some(5), false, UploadEnd::Unclear, UploadEnd::Complete),
            (Some(6), false, UploadEnd::Unclear, UploadEnd::Unclear),
            (None, true, UploadEnd::Unclear, UploadEnd::Complete),
            (Some(4), true, UploadEnd::Unclear, UploadEnd::Complete),
            (Some(6), true, UploadEnd::Unclear, UploadEnd::Unclear),
            (Some(5), true, UploadEnd::Broken, UploadEnd::Broken),
        ] {
            assert_eq!(Completeness { announced, is_lenient }.judge(end, 5), expected, "{announced:?} {end:?}");
        }
    }
}
