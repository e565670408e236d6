//! The reviews: what expires, and who can log in.

use flotilla_api::{AccessQuery, ExpiryQuery, ExpiryView, KeyedPage, LoginReview};

use super::{Client, ClientError};

impl Client {
    pub async fn expiries(&self, query: &ExpiryQuery) -> Result<KeyedPage<ExpiryView>, ClientError> {
        self.query("reviews/expiry", query).await
    }

    pub async fn login_reviews(&self, query: &AccessQuery) -> Result<KeyedPage<LoginReview>, ClientError> {
        self.query("reviews/access", query).await
    }
}
