//! *Schedules*: their next and last runs. They are edited as routes.

use actix_web::web;
use askama::Template;
use flotilla_client::api::{ScheduleView, SchedulesQuery};
use serde::Deserialize;

use crate::console::form::filled;
use crate::console::{Answer, Form, Frame, Section, Visitor, filters, page, see_other};
use crate::resources::schedules;

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/schedules").get(list).post(run));
}

#[derive(Template)]
#[template(path = "schedules.html")]
struct SchedulesPage {
    frame: Frame,
    account: String,
    schedules: Vec<ScheduleView>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct WhichSchedule {
    account: String,
    name: String,
}

async fn list(visitor: Visitor, which: web::Query<WhichSchedule>) -> Answer {
    let query = web::Query(SchedulesQuery { account: filled(&which.account) });
    let schedules = schedules::list(visitor.admin.clone(), visitor.read_of()?, query).await?.into_inner().items;
    Ok(page(&SchedulesPage {
        frame: visitor.frame("Schedules", Section::Schedules),
        account: which.into_inner().account,
        schedules,
    }))
}

async fn run(Form { visitor, fields }: Form<WhichSchedule>) -> Answer {
    schedules::run(visitor.admin.clone(), visitor.operate()?, web::Path::from((fields.account, fields.name))).await?;
    Ok(see_other("/console/schedules?done=schedule-started"))
}
