//! Runs the admin server's tests of routes with this node's steps.

use flotilla_api::RouteTest;
use flotilla_rest::RouteTester;
use flotilla_rest::error::ApiError;
use flotilla_rest::problems::Code;
use flotilla_routes::TestOrder;
use flotilla_steps::{RouteTests, TestError};
use futures::future::BoxFuture;

pub(super) struct Tester(pub(super) RouteTests);

impl RouteTester for Tester {
    fn run(&self, order: TestOrder) -> BoxFuture<'_, Result<RouteTest, ApiError>> {
        Box::pin(async move {
            self.0.run(order).await.map_err(|error| match error {
                TestError::Rejected(rejection) => rejection.into(),
                TestError::Busy => {
                    ApiError::new(Code::TooManyRequests, error.to_string()).remedy("try again within a minute")
                }
                TestError::Failed(_) => ApiError::internal(error.to_string()),
            })
        })
    }
}
