//! The end of an upload: a complete file appears, or what came is kept for a client that resumes it.

use flotilla_files::{BlobDigest, ByteRange, ChunkStream, ReadRequest, StoredBlob};
use flotilla_model::{Command, UploadId};
use flotilla_partners::partner::{Beginning, Seen, incomplete};
use flotilla_partners::storage::{IncomingFile, appear, discard, receive};
use flotilla_partners::{Problem, new_id};
use futures::{StreamExt, stream};

use crate::upload::receiving::{Received, Receiving};

impl Receiving {
    /// A file that was opened and closed without a byte. `None`: nothing is to be stored.
    pub(super) async fn unwritten(&mut self) -> Result<Option<Beginning>, Problem> {
        if let Some(original) = self.inbox.original.take() {
            self.partner.copy(original, self.path.clone()).await?;
            return Ok(None);
        }
        let declared = self.inbox.declared;
        match &self.former {
            _ if self.mode.is_truncate => Ok(Some(Beginning::Nothing)),
            Seen::File(file) => match declared {
                Some(length) if length < file.length => Ok(Some(Beginning::OfFile(file.clone(), length))),
                Some(length) if length > file.length => {
                    Err(incomplete(format!("{length} bytes were announced, and {} came", file.length)))
                }
                _ => {
                    if let Some(modified_ms) = self.inbox.modified_ms {
                        self.partner.set_time(self.path.as_str(), modified_ms).await?;
                    }
                    Ok(None)
                }
            },
            Seen::Part(part) => {
                Err(incomplete(format!("the upload broke off after {} bytes: resume it", part.parts_bytes())))
            }
            _ => Ok(Some(Beginning::Nothing)),
        }
    }

    /// The file appears, if all of it came.
    pub(super) async fn publish(&mut self, received: Received, beginning: &Beginning) -> Result<(), Problem> {
        let Received { mut incoming, stored } = received;
        let result = match self.whole(&mut incoming, stored, beginning).await {
            Ok(mut stored) => {
                self.partner.make_room(&self.path, stored.length).await;
                let (owner, modified_ms) = (self.partner.owner, self.inbox.modified_ms);
                let command = |command: Command| owner.only_as_of(&command, modified_ms);
                appear(&self.partner.shared.partners, &mut incoming, &mut stored, command).await.map(drop)
            }
            Err(problem) => Err(problem),
        };
        incoming.span.end_with(&result);
        result?;
        self.partner.forget_older_parts(&self.path).await;
        Ok(())
    }

    /// Checks and cuts the received bytes to the file that the client has declared.
    async fn whole(
        &self,
        incoming: &mut IncomingFile,
        stored: StoredBlob,
        beginning: &Beginning,
    ) -> Result<StoredBlob, Problem> {
        let total = stored.length;
        let detail = match (self.inbox.declared, &self.former) {
            (Some(length), _) if length < total => return self.cut(incoming, &stored, length).await,
            (Some(length), _) if length > total => format!("{length} bytes were announced, and {total} came"),
            // The client has written over the beginning of a longer file, and would leave a mixture of two.
            (None, Seen::File(file)) if !self.mode.is_truncate && beginning.length() == 0 && file.length > total => {
                format!("{total} bytes came, and the file that is there is longer: send all of it")
            }
            _ => return Ok(stored),
        };
        discard(&self.partner.shared.partners, incoming.blob, &stored).await;
        Err(incomplete(detail))
    }

    /// The beginning of what is stored, as contents of its own.
    async fn cut(&self, incoming: &mut IncomingFile, stored: &StoredBlob, length: u64) -> Result<StoredBlob, Problem> {
        let partners = &*self.partner.shared.partners;
        let whole = incoming.blob;
        let chunks: ChunkStream = match &stored.gathered {
            Some(bytes) => stream::iter([Ok(bytes.slice(..length as usize))]).boxed(),
            None => {
                let request = ReadRequest {
                    blob: whole,
                    digest: BlobDigest { sha256: stored.sha256, length: stored.length },
                    range: ByteRange::new(0..length),
                    holders: stored.nodes.clone(),
                };
                partners.files.read(request).await?.chunks
            }
        };
        let (sender, target) = (self.partner.sender(), (&self.partner.account, &self.path));
        let condition = self.mode.condition();
        *incoming = IncomingFile::new(partners, &sender, target, condition, self.started_ms, None);
        let file = self.plan(&partners.state(), &Beginning::Nothing)?;
        let cut = receive(partners, &file, incoming, chunks).await;
        discard(partners, whole, stored).await;
        cut
    }

    /// Keeps what came in place of what came before. Gives it as the beginning of the rest.
    pub(super) async fn keep(&mut self, received: Received) -> Result<Beginning, Problem> {
        self.partner.keep(&self.path, received.incoming.blob, received.stored).await
    }

    /// A file that was opened and never written. It hides an older one, which the client wanted to replace.
    pub(super) async fn keep_nothing(&mut self) -> Result<(), Problem> {
        if self.mode.is_truncate && matches!(self.former, Seen::File(_)) {
            self.partner.note(UploadId(new_id()), &self.path).await?;
            self.tell_of_break();
        }
        Ok(())
    }

    pub(super) fn tell_of_break(&self) {
        let partner = &self.partner;
        let came = self.entry.shown().length.load(std::sync::atomic::Ordering::Relaxed);
        tracing::info!(account = %partner.account, path = %self.path, came, "an upload broke off");
        partner.shared.partners.activity.broke_off(partner.client(), &partner.account, self.path.as_str(), came);
    }
}
