//! Four eyes, and the changes that wait for an approval.

use std::time::Duration;

use flotilla_api::{
    ApprovalDetail, ApprovalExplanation, ApprovalRejection, ApprovalView, ApprovalsQuery, FourEyesChange, FourEyesView,
    Page,
};
use reqwest::Method;

use super::{Client, ClientError};

/// A request may hold a whole configuration file.
const PATIENCE: Duration = Duration::from_secs(300);

impl Client {
    pub async fn four_eyes(&self) -> Result<FourEyesView, ClientError> {
        self.get("four-eyes").await
    }

    pub async fn put_four_eyes(&self, change: &FourEyesChange) -> Result<FourEyesView, ClientError> {
        self.send(Method::PUT, "four-eyes", change, None).await
    }

    pub async fn approvals(&self, query: &ApprovalsQuery) -> Result<Page<ApprovalView>, ClientError> {
        self.query("approvals", query).await
    }

    pub async fn approval(&self, id: u64) -> Result<ApprovalDetail, ClientError> {
        self.read(self.request(Method::GET, &format!("approvals/{id}")).timeout(self.patience.max(PATIENCE))).await
    }

    pub async fn approve(&self, id: u64) -> Result<ApprovalView, ClientError> {
        let request = self.request(Method::POST, &format!("approvals/{id}/operations/approve"));
        self.read(request.timeout(self.patience.max(PATIENCE))).await
    }

    pub async fn reject(&self, id: u64, rejection: &ApprovalRejection) -> Result<ApprovalView, ClientError> {
        self.send(Method::POST, &format!("approvals/{id}/operations/reject"), rejection, None).await
    }

    pub async fn explain_request(
        &self,
        id: u64,
        explanation: &ApprovalExplanation,
    ) -> Result<ApprovalView, ClientError> {
        self.send(Method::POST, &format!("approvals/{id}/operations/explain"), explanation, None).await
    }

    pub async fn withdraw(&self, id: u64) -> Result<ApprovalView, ClientError> {
        self.read(self.request(Method::POST, &format!("approvals/{id}/operations/withdraw"))).await
    }
}
