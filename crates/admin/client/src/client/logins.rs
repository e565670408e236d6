//! The logins of partners.

use flotilla_api::{Done, Page, PartnerLoginChange, PartnerLoginView};
use reqwest::Method;

use super::calls::segment;
use super::{Client, ClientError};

fn path_of(account: &str, login: &str) -> String {
    format!("accounts/{}/logins/{}", segment(account), segment(login))
}

impl Client {
    pub async fn partner_logins(&self, account: &str) -> Result<Vec<PartnerLoginView>, ClientError> {
        let page: Page<PartnerLoginView> = self.get(&format!("accounts/{}/logins", segment(account))).await?;
        Ok(page.items)
    }

    pub async fn partner_login(&self, account: &str, login: &str) -> Result<PartnerLoginView, ClientError> {
        self.get(&path_of(account, login)).await
    }

    pub async fn put_partner_login(
        &self,
        account: &str,
        login: &str,
        change: &PartnerLoginChange,
        if_version: Option<u64>,
    ) -> Result<Done, ClientError> {
        self.send(Method::PUT, &path_of(account, login), change, if_version).await
    }

    pub async fn delete_partner_login(&self, account: &str, login: &str) -> Result<Done, ClientError> {
        self.read(self.request(Method::DELETE, &path_of(account, login))).await
    }
}
