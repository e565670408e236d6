//! Shared routes, and the versions of all routes.

use reqwest::Method;

use super::calls::segment;
use super::{Client, ClientError};
use flotilla_api::{
    Done, Page, RouteSaved, RouteVersionView, RouteVersionsQuery, SharedRouteRequest, SharedRouteView,
    SharedRoutesQuery,
};

fn path(kind: &str) -> String {
    format!("sharedRoutes/{}", segment(kind))
}

impl Client {
    /// Shared routes and schedules; with `account`, only those that apply to it.
    pub async fn shared_routes(&self, account: Option<&str>) -> Result<Vec<SharedRouteView>, ClientError> {
        let query = SharedRoutesQuery { account: account.map(str::to_owned) };
        let page: Page<SharedRouteView> = self.query("sharedRoutes", &query).await?;
        Ok(page.items)
    }

    pub async fn shared_route(&self, kind: &str) -> Result<SharedRouteView, ClientError> {
        self.get(&path(kind)).await
    }

    pub async fn put_shared_route(
        &self,
        kind: &str,
        request: &SharedRouteRequest,
        if_version: Option<u64>,
    ) -> Result<RouteSaved, ClientError> {
        self.send(Method::PUT, &path(kind), request, if_version).await
    }

    pub async fn delete_shared_route(&self, kind: &str) -> Result<Done, ClientError> {
        self.read(self.request(Method::DELETE, &path(kind))).await
    }

    /// Newest first.
    pub async fn route_versions(&self, route: &RouteVersionsQuery) -> Result<Vec<RouteVersionView>, ClientError> {
        let page: Page<RouteVersionView> = self.query("routeVersions", route).await?;
        Ok(page.items)
    }

    pub async fn restore_route(&self, route: &RouteVersionsQuery, version: u64) -> Result<RouteSaved, ClientError> {
        let path = format!("routeVersions/{version}/operations/restore");
        self.read(self.request(Method::POST, &path).query(route)).await
    }
}
