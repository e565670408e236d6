//! Responses that stay open and send server-sent events: how many a node serves, how they are kept alive, and when they end.

use std::convert::Infallible;
use std::time::Duration;

use actix_web::web::Bytes;
use actix_web::{HttpRequest, HttpResponse};
use flotilla_model::State;
use flotilla_replicated_log::Freshness;
use futures::stream::unfold;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;

use super::{Admin, Caller, Credential, now_ms};

pub(crate) const MEDIA_TYPE: &str = "text/event-stream";
/// The maximum number of streams per node. Further clients are told to retry later or to use another node.
pub(crate) const STREAMS_MAX: usize = 32;
/// The interval of keep-alive lines, which let each side detect that the other has disconnected.
const SIGN_OF_LIFE_EVERY: Duration = Duration::from_secs(15);
/// The maximum duration of a stream. The client then reconnects automatically and authenticates again.
const LIFE: Duration = Duration::from_secs(300);

pub(crate) trait EventSource: 'static {
    /// Waits for the next text to send. Returns `None` when the stream must end.
    async fn next(&mut self, stream: &OpenStream) -> Option<String>;
}

/// One client's stream. It holds one of the node's slots.
pub(crate) struct OpenStream {
    pub(crate) admin: Admin,
    caller: Caller,
    ends_at: Instant,
    sent_at: Instant,
    _slot: OwnedSemaphorePermit,
}

/// The id of the last event that a client has received before it reconnected.
pub(crate) fn last_event_id(request: &HttpRequest) -> Option<&str> {
    request.headers().get("last-event-id")?.to_str().ok()
}

impl OpenStream {
    /// Returns `None` if all slots are taken.
    pub(crate) fn open(admin: &Admin, caller: Caller) -> Option<Self> {
        let slot = admin.stream_slot()?;
        let now = Instant::now();
        Some(Self { admin: admin.clone(), caller, ends_at: now + LIFE, sent_at: now, _slot: slot })
    }

    /// Whether the server is stopping, the caller has lost access, the node's state has expired, or [`LIFE`] has passed.
    pub(crate) fn must_end(&self, state: &State) -> bool {
        let is_stopping = *self.admin.stopping().borrow();
        let is_expired = !matches!(&self.caller.credential, Credential::LocalToken(reader) if reader.node.is_none())
            && Freshness::of(&*self.admin.parts().log) == Freshness::Expired;
        is_stopping || is_expired || Instant::now() >= self.ends_at || !self.caller.is_in_force(state, now_ms())
    }

    /// A comment, if nothing has been sent for a while.
    pub(crate) fn sign_of_life(&self) -> Option<String> {
        (self.sent_at.elapsed() >= SIGN_OF_LIFE_EVERY).then(|| ":\n\n".to_owned())
    }

    pub(crate) fn respond(self, source: impl EventSource) -> HttpResponse {
        let texts = unfold((self, source), |(mut stream, mut source)| async move {
            let text = source.next(&stream).await?;
            stream.sent_at = Instant::now();
            Some((Ok::<_, Infallible>(Bytes::from(text)), (stream, source)))
        });
        // Stop proxies from buffering the response, which would delay the events.
        HttpResponse::Ok().content_type(MEDIA_TYPE).insert_header(("X-Accel-Buffering", "no")).streaming(texts)
    }
}
