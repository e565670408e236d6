//! Expected files and their deadlines.

use flotilla_api::{
    DeadlineView, DeadlinesQuery, Done, ExpectationOwnerQuery, ExpectationSettings, ExpectationView, ExpectationsQuery,
    KeyedPage,
};
use reqwest::Method;

use super::calls::segment;
use super::{Client, ClientError};

fn expectation_path(owner: &ExpectationOwnerQuery, name: &str) -> String {
    let pairs = [("account", &owner.account), ("group", &owner.group)].into_iter();
    let pairs: Vec<_> = pairs.filter_map(|(key, value)| Some(format!("{key}={}", segment(value.as_ref()?)))).collect();
    format!("expectations/{}?{}", segment(name), pairs.join("&"))
}

impl Client {
    pub async fn expectations(&self, query: &ExpectationsQuery) -> Result<KeyedPage<ExpectationView>, ClientError> {
        self.query("expectations", query).await
    }

    pub async fn expectation(&self, owner: &ExpectationOwnerQuery, name: &str) -> Result<ExpectationView, ClientError> {
        self.get(&expectation_path(owner, name)).await
    }

    pub async fn put_expectation(
        &self,
        owner: &ExpectationOwnerQuery,
        name: &str,
        settings: &ExpectationSettings,
        if_version: Option<u64>,
    ) -> Result<Done, ClientError> {
        self.send(Method::PUT, &expectation_path(owner, name), settings, if_version).await
    }

    pub async fn delete_expectation(&self, owner: &ExpectationOwnerQuery, name: &str) -> Result<Done, ClientError> {
        self.read(self.request(Method::DELETE, &expectation_path(owner, name))).await
    }

    pub async fn deadlines(&self, query: &DeadlinesQuery) -> Result<KeyedPage<DeadlineView>, ClientError> {
        self.query("deadlines", query).await
    }
}
