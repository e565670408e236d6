//! Schedules, the quarantine and the tracking feed.

use reqwest::Method;

use super::calls::segment;
use super::{Client, ClientError};
use flotilla_api::{Done, FeedPage, FeedQuery, Page, QuarantineView, ScheduleView, SchedulesQuery};

impl Client {
    pub async fn schedules(&self, account: Option<String>) -> Result<Vec<ScheduleView>, ClientError> {
        let page: Page<ScheduleView> = self.query("schedules", &SchedulesQuery { account }).await?;
        Ok(page.items)
    }

    pub async fn run_schedule(&self, account: &str, name: &str) -> Result<ScheduleView, ClientError> {
        let path = format!("schedules/{}/{}/operations/run", segment(account), segment(name));
        self.read(self.request(Method::POST, &path)).await
    }

    pub async fn quarantine(&self) -> Result<Vec<QuarantineView>, ClientError> {
        let page: Page<QuarantineView> = self.get("quarantine").await?;
        Ok(page.items)
    }

    pub async fn release_from_quarantine(&self, id: &str) -> Result<Done, ClientError> {
        self.read(self.request(Method::POST, &format!("quarantine/{}/operations/release", segment(id)))).await
    }

    pub async fn delete_from_quarantine(&self, id: &str) -> Result<Done, ClientError> {
        self.read(self.request(Method::DELETE, &format!("quarantine/{}", segment(id)))).await
    }

    pub async fn tracking_feed(&self, query: &FeedQuery) -> Result<FeedPage, ClientError> {
        self.query("tracking", query).await
    }
}
