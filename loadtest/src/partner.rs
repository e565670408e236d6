//! A partner that uploads and downloads through one node, over its own connections.

use anyhow::{Result, ensure};
use bytes::Bytes;

use crate::testbed::{PASSWORD, Testbed};

/// The contents of a file that is uploaded many times.
pub(crate) fn contents(bytes: usize) -> Bytes {
    (0..bytes).map(|at| (at * 31 % 251) as u8).collect()
}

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

    /// Partners of one account, spread over the nodes.
    pub(crate) fn many(testbed: &Testbed, count: usize, account: &str) -> Vec<Result<Self>> {
        (0..count).map(|index| Self::of(testbed, index, account)).collect()
    }

    /// Another account that shares this partner's connections.
    pub(crate) fn with_account(&self, account: String) -> Self {
        Self { client: self.client.clone(), base: self.base.clone(), account }
    }

    /// Returns when the file is acknowledged.
    pub(crate) async fn put(&self, path: &str, body: Bytes) -> Result<()> {
        let request = self.client.put(format!("{}/files/{path}", self.base)).body(body);
        let answer = request.basic_auth(&self.account, Some(PASSWORD)).send().await?;
        let status = answer.status();
        let text = answer.text().await?;
        ensure!(status.is_success(), "the upload of {path} was refused: {status} {text}");
        Ok(())
    }

    /// Downloads a file and returns its contents.
    pub(crate) async fn get(&self, path: &str) -> Result<Bytes> {
        let request = self.client.get(format!("{}/files/{path}", self.base));
        let answer = request.basic_auth(&self.account, Some(PASSWORD)).send().await?;
        let status = answer.status();
        let contents = answer.bytes().await?;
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
