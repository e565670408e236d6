//! Keeps a connection from reading far ahead of its handler while many uploads run.
//!
//! actix reads up to 128 KiB before it parses them, and keeps that buffer for the life of the connection. After one burst, it would be half
//! of the memory of a slow upload.

use std::cell::Cell;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use futures::{Stream, StreamExt};

const CREDIT_BYTES: usize = 24 << 10;

/// The bytes that a connection has read since its handler last asked for more.
#[derive(Clone, Default)]
pub(crate) struct ReadAhead(Rc<Inner>);

#[derive(Default)]
struct Inner {
    read_bytes: Cell<usize>,
    /// Whether a handler has a body that has not ended.
    has_reader: Cell<bool>,
    /// The connection's task, while it waits for that handler.
    waker: Cell<Option<Waker>>,
}

impl ReadAhead {
    /// Ready if the connection may read.
    pub(crate) fn poll_credit(&self, context: &Context<'_>) -> Poll<()> {
        if self.0.read_bytes.get() < CREDIT_BYTES {
            return Poll::Ready(());
        }
        self.0.waker.set(Some(context.waker().clone()));
        // Without a body to wait for, one pause lets actix parse what it has.
        if !self.0.has_reader.get() {
            self.renew();
        }
        Poll::Pending
    }

    pub(crate) fn note_read(&self, bytes: usize) {
        self.0.read_bytes.set(self.0.read_bytes.get().saturating_add(bytes));
    }

    /// Lets the connection read only as fast as `body` is consumed.
    pub(crate) fn follow<S>(&self, body: S) -> FollowedBody<S> {
        self.0.has_reader.set(true);
        FollowedBody { body, read_ahead: Some(self.clone()) }
    }

    fn renew(&self) {
        self.0.read_bytes.set(0);
        if let Some(waker) = self.0.waker.take() {
            waker.wake();
        }
    }
}

pub(crate) struct FollowedBody<S> {
    body: S,
    /// `None` after the end of the body.
    read_ahead: Option<ReadAhead>,
}

impl<S> FollowedBody<S> {
    fn end(&mut self) {
        if let Some(read_ahead) = self.read_ahead.take() {
            read_ahead.0.has_reader.set(false);
            read_ahead.renew();
        }
    }
}

impl<S: Stream + Unpin> Stream for FollowedBody<S> {
    type Item = S::Item;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<S::Item>> {
        let next = self.body.poll_next_unpin(context);
        match &next {
            Poll::Pending => self.read_ahead.iter().for_each(ReadAhead::renew),
            Poll::Ready(None) => self.end(),
            Poll::Ready(Some(_)) => {}
        }
        next
    }
}

impl<S> Drop for FollowedBody<S> {
    fn drop(&mut self) {
        self.end();
    }
}

#[cfg(test)]
mod tests {
    use futures::{FutureExt, stream};

    use super::*;

    #[test]
    fn a_connection_reads_again_when_its_handler_wants_more_or_is_gone() {
        let read_ahead = ReadAhead::default();
        let context = Context::from_waker(Waker::noop());
        let may_read = || read_ahead.poll_credit(&context).is_ready();
        read_ahead.note_read(CREDIT_BYTES);
        assert_eq!([may_read(), may_read()], [false, true], "a request's head needs no handler");

        let mut body = read_ahead.follow(stream::iter([1]).chain(stream::pending()));
        read_ahead.note_read(CREDIT_BYTES);
        assert_eq!(body.next().now_or_never(), Some(Some(1)));
        assert_eq!([may_read(), may_read()], [false, false]);
        assert!(body.next().now_or_never().is_none() && may_read());

        read_ahead.note_read(CREDIT_BYTES);
        drop(body);
        assert!(may_read());
    }
}
