//! Invitations and other grants.

use flotilla_api::{Done, GrantQuery, GrantView, InvitationRequest, Page};
use reqwest::Method;

use super::calls::segment;
use super::{Client, ClientError};

impl Client {
    pub async fn grants(&self, query: &GrantQuery) -> Result<Page<GrantView>, ClientError> {
        self.query("grants", query).await
    }

    pub async fn grant(&self, id: u64) -> Result<GrantView, ClientError> {
        self.get(&format!("grants/{id}")).await
    }

    pub async fn revoke_grant(&self, id: u64) -> Result<Done, ClientError> {
        self.read(self.request(Method::DELETE, &format!("grants/{id}"))).await
    }

    /// `login` is the name of an account or of a further login.
    pub async fn invite_login(&self, login: &str, request: &InvitationRequest) -> Result<GrantView, ClientError> {
        self.send(Method::POST, &format!("accounts/{}/operations/invite", segment(login)), request, None).await
    }
}
