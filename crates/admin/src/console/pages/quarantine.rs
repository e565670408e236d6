//! *Quarantine*: files that a virus scanner has refused.

use actix_web::web;
use askama::Template;
use flotilla_client::api::QuarantineView;
use serde::Deserialize;

use crate::console::{Answer, Form, Frame, Section, Visitor, filters, page, see_other};
use crate::resources::quarantine;

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/quarantine").get(list).post(decide));
}

#[derive(Template)]
#[template(path = "quarantine.html")]
struct QuarantinePage {
    frame: Frame,
    files: Vec<QuarantineView>,
}

async fn list(visitor: Visitor) -> Answer {
    let files = quarantine::list(visitor.admin.clone(), visitor.administer()?).await?.into_inner().items;
    Ok(page(&QuarantinePage { frame: visitor.frame("Quarantine", Section::Quarantine), files }))
}

#[derive(Deserialize)]
struct Decision {
    file: String,
    releases: bool,
}

async fn decide(Form { visitor, fields }: Form<Decision>) -> Answer {
    let (admin, id) = (visitor.admin.clone(), web::Path::from(fields.file));
    if fields.releases {
        quarantine::release(admin, visitor.administer()?, id).await?;
        return Ok(see_other("/console/quarantine?done=file-released"));
    }
    quarantine::remove(admin, visitor.administer()?, id).await?;
    Ok(see_other("/console/quarantine?done=file-deleted"))
}
