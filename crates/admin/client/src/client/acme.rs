//! Certificates that the cluster orders from public CAs.

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::Method;

use super::{Client, ClientError};
use flotilla_api::{AcmeCertificateRequest, AcmeCertificateView, Done, Page};

fn path_of(alias: &str) -> String {
    format!("acmeCertificates/{}", utf8_percent_encode(alias, NON_ALPHANUMERIC))
}

impl Client {
    pub async fn acme_certificates(&self) -> Result<Vec<AcmeCertificateView>, ClientError> {
        let page: Page<AcmeCertificateView> = self.get("acmeCertificates").await?;
        Ok(page.items)
    }

    pub async fn acme_certificate(&self, alias: &str) -> Result<AcmeCertificateView, ClientError> {
        self.get(&path_of(alias)).await
    }

    pub async fn order_acme_certificate(
        &self,
        alias: &str,
        request: &AcmeCertificateRequest,
    ) -> Result<Done, ClientError> {
        self.send(Method::PUT, &path_of(alias), request, None).await
    }

    pub async fn renew_acme_certificate(&self, alias: &str) -> Result<Done, ClientError> {
        self.read(self.request(Method::POST, &format!("{}/renew", path_of(alias)))).await
    }

    pub async fn forget_acme_certificate(&self, alias: &str) -> Result<Done, ClientError> {
        self.read(self.request(Method::DELETE, &path_of(alias))).await
    }
}
