//! Stops work that another node may have taken over.
//!
//! Cancelling such work is not enough: after a freeze, the work may run before the code that would cancel it. [`WorkPermit::run`] therefore
//! checks before every poll, which covers all I/O that the work does itself. Code that continues the work in another task or thread takes
//! [`WorkPermit::current`] along.

use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;

tokio::task_local! {
    static CURRENT: WorkPermit;
}

/// The right to act on other systems. The default is always valid.
#[derive(Clone, Default)]
pub struct WorkPermit(Option<Arc<dyn Fn() -> bool + Send + Sync>>);

impl WorkPermit {
    /// `is_valid` is called very often, and must not depend on another task having run since a freeze.
    pub fn new(is_valid: impl Fn() -> bool + Send + Sync + 'static) -> Self {
        Self(Some(Arc::new(is_valid)))
    }

    /// The permit of the enclosing [`Self::run`], or the default outside of one.
    pub fn current() -> Self {
        CURRENT.try_with(Self::clone).unwrap_or_default()
    }

    pub fn is_valid(&self) -> bool {
        self.0.as_ref().is_none_or(|is_valid| is_valid())
    }

    /// Fails unless the permit is valid.
    pub fn check(&self) -> io::Result<()> {
        if self.is_valid() { Ok(()) } else { Err(io::Error::other("another node may have taken over this work")) }
    }

    /// Polls `work` while the permit is valid, and returns `None` once it is not. Pass a pinned reference to continue the work later.
    pub async fn run<F: Future>(&self, work: F) -> Option<F::Output> {
        let mut work = pin!(work);
        let checked = poll_fn(|context| match self.is_valid() {
            true => work.as_mut().poll(context).map(Some),
            false => Poll::Ready(None),
        });
        CURRENT.scope(self.clone(), checked).await
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::Ordering::SeqCst;
    use std::sync::atomic::{AtomicBool, AtomicU32};

    use super::*;

    #[tokio::test]
    async fn work_that_is_ready_does_not_continue_without_its_permit() {
        let is_valid = Arc::new(AtomicBool::new(true));
        let acts = AtomicU32::new(0);
        let shared = Arc::clone(&is_valid);
        let permit = WorkPermit::new(move || shared.load(SeqCst));
        let mut work = pin!(async {
            let carried = WorkPermit::current();
            is_valid.store(false, SeqCst);
            assert!(carried.check().is_err());
            tokio::task::yield_now().await;
            acts.fetch_add(1, SeqCst);
        });
        assert_eq!((permit.run(work.as_mut()).await, acts.load(SeqCst)), (None, 0));
        assert!(WorkPermit::current().is_valid(), "other work of the task is not affected");
        is_valid.store(true, SeqCst);
        assert_eq!((permit.run(work).await, acts.load(SeqCst)), (Some(()), 1));
    }
}
