//! A partner that uploads and downloads through one node, over its own connections.

use anyhow::{Result, ensure};
use bytes::Bytes;

use crate::testbed::{PASSWORD, Testbed};

#[derive(Clone)]
pub(crate) struct Partner {
    client: reqwest::Client,
    base: String,
    account: String,
}

impl Partner {
    /// Connects through the node with this index, wrapping around after the last node.
    pub(crate) fn of(testbed: &Testbed, index: usize, account: &str) -> Result<Self> {
        Ok(Self { client: testbed.client()?, base: testbed.node(index).transfer_url(), account: account.to_owned() })
    }

    /// Another account that shares this partner's connections.
    pub(crate) fn with_account(&self, account: String) -> Self {
        Self { client: self.client.clone(), base: self.base.clone(), account }
    }

    /// Returns when the file is acknowledged.
    pub(crate) async fn put(&self, path: &str, body: Bytes) -> Result<()> {
        let request = self.client.put(format!("{}/files/{path}", self.base)).body(body);
        let answer = request.basic_auth(&self.account, Some(PASSWORD)).send().await?;
        let (status, text) = (answer.status(), answer.text().await?);
        ensure!(status.is_success(), "the upload of {path} was refused: {status} {text}");
        Ok(())
    }

    /// Downloads a file and returns its contents.
    pub(crate) async fn get(&self, path: &str) -> Result<Bytes> {
        let request = self.client.get(format!("{}/files/{path}", self.base));
        let answer = request.basic_auth(&self.account, Some(PASSWORD)).send().await?;
        let (status, contents) = (answer.status(), answer.bytes().await?);
        ensure!(status.is_success(), "the download of {path} failed: {status}");
        Ok(contents)
    }

    /// Requests a nonexistent file, which opens the connection and logs in.
    pub(crate) async fn warm_up(&self) -> Result<()> {
        let request = self.client.head(format!("{}/files/warm-up", self.base));
        request.basic_auth(&self.account, Some(PASSWORD)).send().await?;
        Ok(())
    }
}
