//! Links to files, and file requests.

use reqwest::Method;

use super::{Client, ClientError};
use flotilla_api::{Done, LinkQuery, LinkRenewal, LinkRequest, LinkView, Page, RenewedLinks};

impl Client {
    pub async fn links(&self, query: &LinkQuery) -> Result<Page<LinkView>, ClientError> {
        self.query("links", query).await
    }

    pub async fn link(&self, id: u64) -> Result<LinkView, ClientError> {
        self.get(&format!("links/{id}")).await
    }

    pub async fn create_link(&self, request: &LinkRequest) -> Result<LinkView, ClientError> {
        self.send(Method::POST, "links", request, None).await
    }

    pub async fn renew_links(&self, request: &LinkRenewal) -> Result<RenewedLinks, ClientError> {
        self.send(Method::POST, "links/operations/renew", request, None).await
    }

    pub async fn revoke_link(&self, id: u64) -> Result<Done, ClientError> {
        self.read(self.request(Method::DELETE, &format!("links/{id}"))).await
    }
}
