//! *Processing*: starting and stopping event processing on each node.

use actix_web::web;
use askama::Template;
use flotilla_api::{ManagerOperation, ManagerView};
use flotilla_model::NodeId;
use serde::Deserialize;

use crate::error::ApiError;
use crate::resources::{cluster, transaction_manager};
use crate::server::Body;
use crate::{Answer, Form, Frame, Section, Tone, Visitor, filters, page, see_other};

const PATH: &str = "/console/control";

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/control").get(show))
        .service(web::resource("/control/live").get(live))
        .service(web::resource("/control/manager").post(change));
}

#[derive(Template)]
#[template(path = "control.html")]
struct ControlPage {
    frame: Frame,
    live: Live,
}

#[derive(Template)]
#[template(path = "control_live.html")]
struct Live {
    managers: Vec<ManagerView>,
    is_isolated: bool,
    may_operate: bool,
    csrf: String,
}

async fn read(visitor: &Visitor, frame: &Frame) -> Result<Live, ApiError> {
    let mut managers = transaction_manager::list(visitor.admin.clone(), visitor.read()?).await.into_inner().items;
    let cluster = cluster::status(&visitor.admin);
    managers.iter_mut().for_each(|manager| manager.name = cluster.label(manager.node));
    Ok(Live {
        managers,
        is_isolated: cluster.isolated_since.is_some(),
        may_operate: frame.may_operate,
        csrf: frame.csrf.clone(),
    })
}

async fn show(visitor: Visitor) -> Answer {
    let frame = visitor.frame("Processing", Section::Nodes);
    let live = read(&visitor, &frame).await?;
    Ok(page(&ControlPage { frame, live }))
}

async fn live(visitor: Visitor) -> Answer {
    let frame = visitor.frame("Processing", Section::Nodes);
    Ok(page(&read(&visitor, &frame).await?))
}

#[derive(Deserialize)]
struct Change {
    /// `None` selects all nodes.
    node: Option<NodeId>,
    is_stopped: bool,
}

async fn change(Form { visitor, fields }: Form<Change>) -> Answer {
    let admin = visitor.admin.clone();
    let operate = visitor.operate()?;
    let operation = Body(ManagerOperation { node: fields.node });
    let done = if fields.is_stopped {
        transaction_manager::stop(admin, operate, operation).await?;
        "manager-stopped"
    } else {
        transaction_manager::start(admin, operate, operation).await?;
        "manager-started"
    };
    Ok(see_other(&format!("{PATH}?done={done}")))
}
