//! Turns copies whose transfer over the mesh was interrupted into partial uploads that partners can resume.

use std::sync::Arc;

use flotilla_file_space::Partners;
use flotilla_file_space::partner::rescue;
use flotilla_files::PartialCopy;
use futures::{StreamExt, stream};
use tokio::sync::{Mutex, mpsc};

/// Each waiting copy holds an open file. Beyond this limit, clients have to send their files again.
const WAITING_MAX: usize = 256;
/// Enough to keep the disk busy while the surviving nodes also take over the lost node's partners.
const AT_A_TIME: usize = 4;

#[derive(Clone)]
pub(crate) struct Rescues(Arc<Mutex<mpsc::Receiver<PartialCopy>>>);

impl Rescues {
    pub(crate) fn new() -> (mpsc::Sender<PartialCopy>, Self) {
        let (sender, receiver) = mpsc::channel(WAITING_MAX);
        (sender, Self(Arc::new(Mutex::new(receiver))))
    }

    pub(crate) async fn run(self, partners: Arc<Partners>) {
        let mut queue = self.0.lock().await;
        let waiting = stream::poll_fn(|context| queue.poll_recv(context));
        waiting.for_each_concurrent(AT_A_TIME, |remains| rescue(&partners, remains)).await;
    }
}
