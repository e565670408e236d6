//! The memory of guards.

use flotilla_api::{
    Done, GuardMemoryView, GuardSeriesChange, GuardSeriesQuery, GuardSeriesView, GuardsQuery, KeyedPage,
};
use reqwest::Method;

use super::{Client, ClientError};

impl Client {
    pub async fn guard_memories(&self, query: &GuardsQuery) -> Result<KeyedPage<GuardMemoryView>, ClientError> {
        self.query("guards", query).await
    }

    pub async fn guard_series(&self, query: &GuardSeriesQuery) -> Result<KeyedPage<GuardSeriesView>, ClientError> {
        self.query("guards/series", query).await
    }

    pub async fn set_guard_series(&self, change: &GuardSeriesChange) -> Result<Done, ClientError> {
        self.send(Method::POST, "guards/series/operations/set", change, None).await
    }

    pub async fn trust_guards(&self) -> Result<Done, ClientError> {
        self.send(Method::POST, "guards/operations/trust", &(), None).await
    }
}
