//! The archive of received and sent files, and resubmissions.

use reqwest::Method;

use super::backup::{AnswerReader, reader};
use super::{Client, ClientError};
use flotilla_api::{
    ArchiveQuery, ArchiveRemovalQuery, ArchivedFileList, ArchivedFileView, Done, ResubmissionQuery, ResubmissionView,
    Resubmitted,
};

impl Client {
    pub async fn archived_files(&self, query: &ArchiveQuery) -> Result<ArchivedFileList, ClientError> {
        self.query("archive", query).await
    }

    pub async fn archived_file(&self, id: u64) -> Result<ArchivedFileView, ClientError> {
        self.get(&format!("archive/{id}")).await
    }

    pub async fn archived_contents(&self, id: u64) -> Result<AnswerReader, ClientError> {
        Ok(reader(self.open_stream(self.request(Method::GET, &format!("archive/{id}/contents"))).await?))
    }

    pub async fn delete_archived_file(&self, id: u64) -> Result<Done, ClientError> {
        self.read(self.request(Method::DELETE, &format!("archive/{id}"))).await
    }

    pub async fn delete_archived_files(&self, query: &ArchiveRemovalQuery) -> Result<Done, ClientError> {
        self.read(self.request(Method::DELETE, "archive").query(query)).await
    }

    /// Describes what [`Client::resubmit_transfer`] would do, and fails as it would.
    pub async fn resubmission(&self, id: u64, query: &ResubmissionQuery) -> Result<ResubmissionView, ClientError> {
        self.query(&format!("logs/transfers/{id}/resubmission"), query).await
    }

    pub async fn resubmit_transfer(&self, id: u64, query: &ResubmissionQuery) -> Result<Resubmitted, ClientError> {
        self.read(self.request(Method::POST, &format!("logs/transfers/{id}/operations/resubmit")).query(query)).await
    }
}
