//! *Versions*: the saved versions of a route or schedule. A version is brought back by opening it in the editor.

use actix_web::web;
use askama::Template;
use flotilla_api::{RouteVersionView, RouteVersionsQuery};
use serde::Deserialize;

use super::difference::Difference;
use super::draft::Draft;
use super::view::frame_of;
use crate::error::ApiError;
use crate::form::filled;
use crate::resources::route_versions;
use crate::{Answer, Frame, Visitor, filters, page};

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/routes/versions").get(show));
}

#[derive(Deserialize)]
struct Which {
    /// Empty for a shared route.
    #[serde(default)]
    account: String,
    kind: String,
    from: Option<u64>,
    to: Option<u64>,
}

#[derive(Template)]
#[template(path = "route_versions.html")]
struct VersionsPage {
    frame: Frame,
    account: String,
    kind: String,
    /// Newest first.
    versions: Vec<RouteVersionView>,
    from: u64,
    to: u64,
    /// `None` if there is only one version.
    difference: Option<Difference>,
}

async fn show(visitor: Visitor, which: web::Query<Which>) -> Answer {
    let Which { account, kind, from, to } = which.into_inner();
    let query = web::Query(RouteVersionsQuery { account: filled(&account), kind: Some(kind.clone()) });
    let versions = route_versions::list(visitor.admin.clone(), visitor.read()?, query).await?.into_inner().items;
    let find = |wanted: Option<u64>, default: usize| match wanted {
        None => Ok(versions.get(default)),
        Some(wanted) => {
            let found = versions.iter().find(|row| row.version == wanted);
            found.map(Some).ok_or_else(|| ApiError::not_found(format!("version {wanted} is no longer kept")))
        }
    };
    let compared = find(from, 1)?.zip(find(to, 0)?);
    let (from, to) = compared.map_or((0, 0), |(old, new)| (old.version, new.version));
    let difference = compared.map(|(old, new)| Difference::new(old, new));
    let frame = frame_of(&visitor, &Draft::new(&account, &kind));
    Ok(page(&VersionsPage { frame, account, kind, versions, from, to, difference }))
}
