//! Downloads.

use flotilla_file_space::activity::TrackedDownload;
use flotilla_file_space::{Direction, Permit, add};
use flotilla_model::FileRecord;
use futures::StreamExt;

use crate::control::Reply;
use crate::data_connection::DataConnection;

/// The reply to an interrupted transfer.
pub(crate) fn broken(reason: impl std::fmt::Display) -> Reply {
    Reply::new(426, reason)
}

pub(crate) struct Download {
    pub(crate) permit: Permit,
    pub(crate) record: FileRecord,
    pub(crate) offset: u64,
}

impl Download {
    pub(crate) async fn send(&self, data: DataConnection) -> Reply {
        tokio::select! {
            reply = self.send_all(data) => reply,
            problem = self.permit.withdrawn() => problem.into(),
        }
    }

    async fn send_all(&self, mut data: DataConnection) -> Reply {
        let Self { permit, record, .. } = self;
        let offset = self.offset;
        let caller = permit.caller();
        let partners = &permit.caller().partners;
        let length = record.length - offset;
        let mut delivery = TrackedDownload::new(caller, permit.path(), length, record);
        if length > 0 {
            let mut chunks = match permit.open(record, offset..record.length).await {
                Ok(download) => download.chunks,
                Err(problem) => return broken(problem.detail()),
            };
            while let Some(chunk) = chunks.next().await {
                let chunk = match chunk {
                    Ok(chunk) => chunk,
                    Err(error) => return broken(error),
                };
                if let Err(problem) = permit.keep_pace(Direction::Download, chunk.len()).await {
                    return problem.into();
                }
                if let Err(error) = data.write(&chunk).await {
                    return broken(error);
                }
                add(&partners.counters.bytes_out, chunk.len() as u64);
                delivery.sent(chunk.len());
            }
        }
        match data.finish().await {
            Ok(()) => Reply::new(226, "the file was sent"),
            Err(error) => {
                delivery.lost();
                broken(error)
            }
        }
    }
}
