//! Pausing and resuming a site or an AS2 partner.

use actix_web::web;
use flotilla_api::SitePauseRequest;
use serde::Deserialize;

use crate::resources::site_pause;
use crate::server::Body;
use crate::{Answer, Form, see_other};

#[derive(Deserialize)]
pub(super) struct PauseFields {
    reason: String,
}

#[derive(Deserialize)]
pub(super) struct ResumeFields {}

pub(super) async fn pause(Form { visitor, fields }: Form<PauseFields>, name: web::Path<String>) -> Answer {
    let next = format!("/console/integrations/{name}?done=site-paused");
    let request = Body(SitePauseRequest { reason: fields.reason });
    site_pause::pause(visitor.admin.clone(), visitor.operate()?, name, request).await?;
    Ok(see_other(&next))
}

pub(super) async fn resume(
    Form { visitor, fields: ResumeFields {} }: Form<ResumeFields>,
    name: web::Path<String>,
) -> Answer {
    let next = format!("/console/integrations/{name}?done=site-resumed");
    site_pause::resume(visitor.admin.clone(), visitor.operate()?, name).await?;
    Ok(see_other(&next))
}
