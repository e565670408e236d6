//! `GET status`: the full status of the responding node.

use actix_web::web;
use flotilla_api::NodeStatus;

use crate::Admin;
use crate::interface::{Routes, Tag};
use crate::server::Read;

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Cluster);
    routes.get("/status", status).named("getStatus", "The full status of the responding node");
}

async fn status(admin: web::Data<Admin>, _: Read) -> web::Json<NodeStatus> {
    web::Json(admin.parts().facts.status())
}
