//! Calls for the encryption of stored data.

use flotilla_api::EncryptionView;
use reqwest::Method;

use super::{Client, ClientError};

impl Client {
    pub async fn encryption(&self) -> Result<EncryptionView, ClientError> {
        self.get("cluster/encryption").await
    }

    pub async fn enable_encryption(&self) -> Result<EncryptionView, ClientError> {
        self.send(Method::POST, "cluster/encryption/enable", &(), None).await
    }

    pub async fn rotate_data_key(&self) -> Result<EncryptionView, ClientError> {
        self.send(Method::POST, "cluster/encryption/rotation", &(), None).await
    }

    pub async fn retire_data_key(&self, number: u32) -> Result<EncryptionView, ClientError> {
        self.send(Method::POST, &format!("cluster/encryption/keys/{number}/operations/retire"), &(), None).await
    }
}
