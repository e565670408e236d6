//! Calls that restore the late files of an old site.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use flotilla_api::{
    Done, LateChangesMade, LateChangesRequest, LateContents, LateFilesList, LateFilesPermission, LateFilesRequest,
};
use flotilla_model::{BlobId, LateChanges};
use flotilla_pki::{Purpose, SecretSet};
use futures::Stream;
use reqwest::Method;

use super::backup::reader;
use super::{AnswerReader, Client, ClientError};

/// A parallel restore by the same administrator can use a challenge up.
const PROOF_ATTEMPTS: usize = 3;

impl Client {
    /// Starts a restore, which is recorded in the audit log.
    pub async fn begin_late_files(
        &self,
        cluster_id: &str,
        keep_both: bool,
        list: &[String],
        old_secrets: &SecretSet,
    ) -> Result<LateFilesPermission, ClientError> {
        let path = "cluster/oldSite/lateFiles";
        let mut request = LateFilesRequest {
            cluster_id: cluster_id.to_owned(),
            keep_both,
            list: list.to_vec(),
            wants_challenge: false,
            challenge: String::new(),
            proofs: Vec::new(),
        };
        let question = LateFilesRequest { wants_challenge: true, list: Vec::new(), ..request.clone() };
        // Nodes of release 0.10 neither need nor accept the proofs.
        let mut begun: Result<LateFilesPermission, ClientError> = self.send(Method::POST, path, &request, None).await;
        for _ in 0..PROOF_ATTEMPTS {
            if begun.as_ref().err().and_then(ClientError::problem).is_none_or(|problem| problem.status != 403) {
                break;
            }
            let answer: LateFilesPermission = self.send(Method::POST, path, &question, None).await?;
            let keys = old_secrets.keys(Purpose::LateFiles);
            request.proofs = keys.iter().map(|key| STANDARD.encode(key.mac(&[answer.permission.as_bytes()]))).collect();
            request.challenge = answer.permission;
            begun = self.send(Method::POST, path, &request, None).await;
        }
        begun
    }

    pub async fn state_for_late_files(&self, permission: &str) -> Result<AnswerReader, ClientError> {
        let request = LateFilesPermission { permission: permission.to_owned() };
        Ok(reader(self.open("cluster/oldSite/lateFiles/state", &request).await?))
    }

    pub async fn store_late_contents(
        &self,
        id: BlobId,
        described: &LateContents,
        pieces: impl Stream<Item = Bytes> + Send + 'static,
    ) -> Result<Done, ClientError> {
        let request = self.request(Method::PUT, &format!("cluster/oldSite/lateFiles/contents/{id}")).query(described);
        self.send_stream(request, pieces).await
    }

    pub async fn restore_late_files(
        &self,
        permission: &str,
        cluster_id: &str,
        changes: &LateChanges,
        approved: Option<&LateFilesList>,
    ) -> Result<LateChangesMade, ClientError> {
        let permission = permission.to_owned();
        let cluster_id = cluster_id.to_owned();
        let request = LateChangesRequest {
            permission,
            cluster_id,
            changes: STANDARD.encode(changes.to_bytes()),
            approved: approved.cloned(),
        };
        self.send(Method::POST, "cluster/oldSite/lateFiles/changes", &request, None).await
    }
}
