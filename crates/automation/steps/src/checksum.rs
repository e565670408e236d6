//! The `checksum` step: reports the SHA-256 that was computed during the upload. If the route requests it, the step also reads the whole
//! file and verifies the hash.

use flotilla_actors::ports::Progress;
use flotilla_model::EventRecord;
use futures::StreamExt;
use ring::digest::{Context, SHA256};

use super::{StepFailure, Steps};

/// Files up to this size are hashed inline. That takes less than 50 µs, which is faster than passing them to another thread.
const SMALL_BYTES: u64 = 16 << 10;

impl Steps {
    pub(super) fn known_checksum(&self, event: &EventRecord) -> Result<String, StepFailure> {
        let file = self.need_file(event)?;
        Ok(format!("SHA-256 of {} bytes is known from the upload", file.length))
    }

    pub(super) async fn checksum_of_file(
        &self,
        event: &EventRecord,
        progress: &Progress,
    ) -> Result<String, StepFailure> {
        let file = self.need_file(event)?;
        let mut download = self.read(file).await?;
        let mut context = Context::new(&SHA256);
        let mut length = 0;
        while let Some(chunk) = download.chunks.next().await {
            let chunk = chunk.map_err(StepFailure::internal)?;
            length += chunk.len() as u64;
            // A very large file may take hours.
            progress.advanced();
            if file.length <= SMALL_BYTES {
                context.update(&chunk);
                continue;
            }
            context = self
                .cpu
                .run(move || {
                    context.update(&chunk);
                    context
                })
                .await;
        }
        if length != file.length || context.finish().as_ref() != file.sha256.0.as_slice() {
            return Err(StepFailure::internal("the bytes differ from those that were uploaded"));
        }
        Ok(format!("the checksum of {length} bytes is correct"))
    }
}
