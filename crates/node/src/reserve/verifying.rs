//! Before a reserve answers a hand-over, it reads all its contents and verifies their checksums.
//!
//! The store's index cannot show a flipped bit or a file that was removed from the disk, and the scrub may take days to reach it. After the
//! switch, the reserve's copy is the only one. A bad copy is marked as damaged here, so it counts as missing and is fetched again.

use std::time::Duration;

use flotilla_model::{BlobId, HandOverPhase, State};
use futures::{StreamExt, TryStreamExt, stream};
use tokio::time::sleep;

use super::Reserve;

const LOOK_EVERY: Duration = Duration::from_millis(100);
/// The number of blobs that are read at the same time.
const READS_MAX: usize = 8;
/// The pause after an error that is no damage, such as too many open files.
const FAILURE_PAUSE: Duration = Duration::from_secs(1);

/// The progress of the verification. It is not stored, so a restart repeats the work.
#[derive(Default)]
pub(super) struct Verification {
    /// The hand-over for which all copies were read. Later copies are verified as they arrive.
    pub(super) finished: Option<u64>,
    /// Why a copy cannot be read at the moment.
    pub(super) failure: Option<String>,
}

impl Reserve {
    /// Never returns.
    pub(super) async fn verify_for_hand_overs(&self) {
        loop {
            sleep(LOOK_EVERY).await;
            let (number, blobs) = {
                let view = self.consensus.view();
                let finished = self.verification.lock().finished;
                let Some(number) = self.awaited(&view.state).filter(|number| Some(*number) != finished) else {
                    continue;
                };
                (number, view.state.contents.iter().map(|(blob, _)| *blob).collect::<Vec<BlobId>>())
            };
            tracing::info!(blobs = blobs.len(), "the reserve verifies its contents for a hand-over");
            let reads = stream::iter(blobs).map(|blob| self.verify(blob, number)).buffer_unordered(READS_MAX);
            let is_finished = reads.try_collect::<Vec<()>>().await.is_ok();
            *self.verification.lock() = Verification { finished: is_finished.then_some(number), failure: None };
        }
    }

    /// The number of the hand-over to this reserve, unless it is being cancelled.
    fn awaited(&self, state: &State) -> Option<u64> {
        let row = state.members.hand_over()?;
        (row.reserve == self.node && row.phase != HandOverPhase::Cancelling).then_some(row.number)
    }

    /// Tries until the copy is known to be intact, damaged or absent.
    async fn verify(&self, blob: BlobId, number: u64) -> Result<(), Cancelled> {
        loop {
            if self.awaited(&self.consensus.view().state) != Some(number) {
                return Err(Cancelled);
            }
            let Err(error) = self.files.find_damage(blob).await else { return Ok(()) };
            self.verification.lock().failure = Some(format!("blob {blob} cannot be verified: {error}"));
            sleep(FAILURE_PAUSE).await;
        }
    }
}

/// The hand-over has ended before the verification.
struct Cancelled;
