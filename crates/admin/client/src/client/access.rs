//! Calls that manage access: credentials, second factors and sessions.

use reqwest::Method;

use super::calls::segment;
use super::{Client, ClientError};
use flotilla_api::{
    AdministratorCertificateRequest, AdministratorCertificateView, ApiTokenAnswer, ApiTokenRequest, ApiTokenView, Done,
    Page, PartnerFactorEnrolment, SecondFactorConfirmation, SecondFactorEnrolment, SessionView, SshHostKeyRequest,
    SshHostKeyView, SshKeyView, SshKeysRequest,
};

impl Client {
    pub async fn api_tokens(&self) -> Result<Vec<ApiTokenView>, ClientError> {
        let page: Page<ApiTokenView> = self.get("api-tokens").await?;
        Ok(page.items)
    }

    /// The token appears only in this response.
    pub async fn create_api_token(&self, request: &ApiTokenRequest) -> Result<ApiTokenAnswer, ClientError> {
        self.send(Method::POST, "api-tokens", request, None).await
    }

    /// Newest first.
    pub async fn sessions(&self) -> Result<Vec<SessionView>, ClientError> {
        let page: Page<SessionView> = self.get("sessions").await?;
        Ok(page.items)
    }

    pub async fn end_session(&self, id: &str) -> Result<Done, ClientError> {
        self.read(self.request(Method::DELETE, &format!("sessions/{}", segment(id)))).await
    }

    /// Unlocks an administrator who was locked out after too many failed logins.
    pub async fn unlock_administrator(&self, name: &str) -> Result<Done, ClientError> {
        self.read(self.request(Method::POST, &format!("administrators/{}/operations/unlock", segment(name)))).await
    }

    /// Disables or enables an administrator.
    pub async fn set_administrator_enabled(&self, name: &str, is_enabled: bool) -> Result<Done, ClientError> {
        let operation = if is_enabled { "enable" } else { "disable" };
        self.read(self.request(Method::POST, &format!("administrators/{}/operations/{operation}", segment(name)))).await
    }

    /// Enrols the caller's own second factor. The secret is returned only once; logins require a code after confirmation.
    pub async fn enrol_second_factor(&self, name: &str) -> Result<SecondFactorEnrolment, ClientError> {
        self.read(self.request(Method::POST, &format!("administrators/{}/second-factor", segment(name)))).await
    }

    pub async fn confirm_second_factor(&self, name: &str, code: &str) -> Result<Done, ClientError> {
        let path = format!("administrators/{}/second-factor/confirm", segment(name));
        self.send(Method::POST, &path, &SecondFactorConfirmation { code: code.to_owned() }, None).await
    }

    /// Removes another administrator's second factor.
    pub async fn reset_second_factor(&self, name: &str) -> Result<Done, ClientError> {
        self.read(self.request(Method::DELETE, &format!("administrators/{}/second-factor", segment(name)))).await
    }

    pub async fn ssh_keys(&self, account: &str) -> Result<Vec<SshKeyView>, ClientError> {
        let page: Page<SshKeyView> = self.get(&format!("accounts/{}/ssh-keys", segment(account))).await?;
        Ok(page.items)
    }

    /// Adds all of the keys or none of them. Returns the account's resulting keys.
    pub async fn add_ssh_keys(&self, account: &str, request: &SshKeysRequest) -> Result<Vec<SshKeyView>, ClientError> {
        let path = format!("accounts/{}/ssh-keys", segment(account));
        let page: Page<SshKeyView> = self.send(Method::POST, &path, request, None).await?;
        Ok(page.items)
    }

    pub async fn remove_ssh_key(&self, account: &str, id: &str) -> Result<Done, ClientError> {
        let path = format!("accounts/{}/ssh-keys/{}", segment(account), segment(id));
        self.read(self.request(Method::DELETE, &path)).await
    }

    /// The secret appears only in this response. Logins require a code after confirmation.
    pub async fn enrol_partner_factor(&self, account: &str) -> Result<PartnerFactorEnrolment, ClientError> {
        self.read(self.request(Method::POST, &format!("accounts/{}/second-factor", segment(account)))).await
    }

    pub async fn confirm_partner_factor(&self, account: &str, code: &str) -> Result<Done, ClientError> {
        let path = format!("accounts/{}/second-factor/confirm", segment(account));
        self.send(Method::POST, &path, &SecondFactorConfirmation { code: code.to_owned() }, None).await
    }

    pub async fn remove_partner_factor(&self, account: &str) -> Result<Done, ClientError> {
        self.read(self.request(Method::DELETE, &format!("accounts/{}/second-factor", segment(account)))).await
    }

    pub async fn ssh_host_keys(&self) -> Result<Vec<SshHostKeyView>, ClientError> {
        let page: Page<SshHostKeyView> = self.get("sshHostKeys").await?;
        Ok(page.items)
    }

    pub async fn import_ssh_host_key(&self, request: &SshHostKeyRequest) -> Result<Done, ClientError> {
        self.send(Method::POST, "sshHostKeys", request, None).await
    }

    pub async fn remove_ssh_host_key(&self, algorithm: &str) -> Result<Done, ClientError> {
        self.read(self.request(Method::DELETE, &format!("sshHostKeys/{}", segment(algorithm)))).await
    }

    pub async fn revoke_api_token(&self, name: &str) -> Result<Done, ClientError> {
        self.read(self.request(Method::DELETE, &format!("api-tokens/{}", segment(name)))).await
    }

    pub async fn administrator_certificates(
        &self,
        name: &str,
    ) -> Result<Vec<AdministratorCertificateView>, ClientError> {
        let path = format!("administrators/{}/certificates", segment(name));
        let page: Page<AdministratorCertificateView> = self.get(&path).await?;
        Ok(page.items)
    }

    pub async fn add_administrator_certificate(
        &self,
        name: &str,
        request: &AdministratorCertificateRequest,
    ) -> Result<AdministratorCertificateView, ClientError> {
        let path = format!("administrators/{}/certificates", segment(name));
        self.send(Method::POST, &path, request, None).await
    }

    pub async fn remove_administrator_certificate(&self, name: &str, fingerprint: &str) -> Result<Done, ClientError> {
        let path = format!("administrators/{}/certificates/{}", segment(name), segment(fingerprint));
        self.read(self.request(Method::DELETE, &path)).await
    }
}
