//! Changing a node's zone. A change with warnings is shown for review before it is made.

use actix_web::web;
use askama::Template;
use flotilla_api::{ZoneChange, ZoneChanged};
use serde::Deserialize;

use super::PATH;
use crate::form::filled;
use crate::resources::member_zone;
use crate::server::Body;
use crate::{Answer, Form, Frame, Section, page, see_other};

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/cluster/zone").post(set));
}

#[derive(Template)]
#[template(path = "zone_review.html")]
struct ReviewPage {
    frame: Frame,
    change: ZoneChanged,
}

#[derive(Deserialize)]
struct ZoneFields {
    node: u64,
    /// An empty text removes the zone.
    zone: String,
    #[serde(default)]
    is_reviewed: bool,
}

async fn set(Form { visitor, fields }: Form<ZoneFields>) -> Answer {
    let node = fields.node;
    let zone = filled(&fields.zone);
    if !fields.is_reviewed {
        let body = Body(ZoneChange { zone: zone.clone(), dry_run: true });
        let answer =
            member_zone::set(visitor.admin.clone(), visitor.administer()?, web::Path::from(node), body).await?;
        let change = answer.into_inner();
        if !change.warnings.is_empty() {
            let frame = visitor.frame(format!("Change the zone of node {node}"), Section::Nodes);
            return Ok(page(&ReviewPage { frame, change }));
        }
    }
    let body = Body(ZoneChange { zone, dry_run: false });
    member_zone::set(visitor.admin.clone(), visitor.administer()?, web::Path::from(node), body).await?;
    Ok(see_other(&format!("{PATH}/nodes/{node}?done=zone-saved")))
}
