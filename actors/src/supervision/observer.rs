//! A published value, such as an actor's status. The console and the metrics read it, and tests wait for it.

use tokio::sync::watch;

/// The reading side of a published value. Clones read the same value.
#[derive(Debug)]
pub struct Observer<T>(watch::Sender<T>);

impl<T> Clone for Observer<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<T: Clone + PartialEq> Observer<T> {
    pub(super) fn new(first: T) -> Self {
        Self(watch::Sender::new(first))
    }

    /// Publishes a value. An unchanged value does not wake readers.
    pub(super) fn set(&self, value: T) {
        self.0.send_if_modified(|current| {
            let changed = *current != value;
            if changed {
                *current = value;
            }
            changed
        });
    }

    pub(super) fn change(&self, change: impl FnOnce(&mut T)) {
        self.0.send_modify(change);
    }

    /// The latest value.
    pub fn get(&self) -> T {
        self.0.borrow().clone()
    }

    /// Waits until a value satisfies the predicate, and returns it.
    pub async fn wait_for(&self, predicate: impl FnMut(&T) -> bool) -> T {
        match self.0.subscribe().wait_for(predicate).await {
            Ok(value) => value.clone(),
            // `self` holds a sender, so the channel cannot close during the wait.
            Err(_closed) => self.get(),
        }
    }
}
