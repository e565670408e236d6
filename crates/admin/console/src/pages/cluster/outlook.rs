//! *Zones*: what would happen if a zone were lost now.

use actix_web::web;
use askama::Template;
use flotilla_api::{ClusterStatus, ZoneView, ZonesView};

use crate::error::ApiError;
use crate::resources::{cluster, zones};
use crate::{Answer, Frame, Section, Tone, Visitor, filters, page};

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/cluster/zones").get(show)).service(web::resource("/cluster/zones/live").get(live));
}

#[derive(Template)]
#[template(path = "zones.html")]
struct ZonesPage {
    frame: Frame,
    live: Live,
}

#[derive(Template)]
#[template(path = "zones_live.html")]
struct Live {
    view: ZonesView,
    cluster: ClusterStatus,
}

impl Live {
    fn node_names(&self, zone: &ZoneView) -> String {
        zone.nodes.iter().map(|node| self.cluster.label(*node)).collect::<Vec<_>>().join(", ")
    }
}

async fn read(visitor: &Visitor) -> Result<Live, ApiError> {
    let view = zones::show(visitor.admin.clone(), visitor.read()?).await.into_inner();
    Ok(Live { view, cluster: cluster::status(&visitor.admin) })
}

async fn show(visitor: Visitor) -> Answer {
    let live = read(&visitor).await?;
    Ok(page(&ZonesPage { frame: visitor.frame("Zones", Section::Nodes), live }))
}

async fn live(visitor: Visitor) -> Answer {
    Ok(page(&read(&visitor).await?))
}
