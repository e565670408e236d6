//! The reviews: what expires, and who can log in.

use flotilla_api::{AccessQuery, ExpiryQuery, ExpiryView, LoginReview, Page};

use super::{Client, ClientError};

impl Client {
    pub async fn expiries(&self, query: &ExpiryQuery) -> Result<Page<ExpiryView>, ClientError> {
        self.query("reviews/expiry", query).await
    }

    pub async fn login_reviews(&self, query: &AccessQuery) -> Result<Page<LoginReview>, ClientError> {
        self.query("reviews/access", query).await
    }
}
