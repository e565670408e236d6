//! Runs the admin server's tests of routes with this node's steps.

use async_trait::async_trait;
use flotilla_api::RouteTest;
use flotilla_rest::RouteTester;
use flotilla_rest::error::ApiError;
use flotilla_rest::problems::Code;
use flotilla_routes::TestOrder;
use flotilla_steps::{RouteTests, TestError};

pub(super) struct Tester(pub(super) RouteTests);

#[async_trait]
impl RouteTester for Tester {
    async fn run(&self, order: TestOrder) -> Result<RouteTest, ApiError> {
        self.0.run(order).await.map_err(|error| match error {
            TestError::Rejected(rejection) => rejection.into(),
            TestError::Busy => {
                ApiError::new(Code::TooManyRequests, error.to_string()).remedy("try again within a minute")
            }
            TestError::Failed(_) => ApiError::internal(error.to_string()),
        })
    }
}
