//! *Nodes*: their roles and health, the current primary, and the promotion order.
//!
//! | file | subject |
//! |---|---|
//! | `picture` | the live picture and its headline |
//! | `cards` | a node or an Edge in the picture |
//! | `failovers` | the timeline of changes of primary |
//! | `node`, `add` | one node's page; adding a node |
//! | `zone`, `outlook` | changing a node's zone; the effect of losing a zone |
//! | `sync` | comparing and repairing the nodes' states |

mod add;
mod cards;
mod failovers;
mod node;
mod outlook;
mod picture;
mod sync;
mod zone;

use actix_web::web;
use askama::Template;
use flotilla_api::{
    ClusterNode, ClusterStatus, HandOverRequest, NodeRole, NodeStatus, PrimaryView, ReserveView, ServerMove, from_ms,
};
use flotilla_client::alerts::span;
use flotilla_model::NodeId;
use serde::Deserialize;

use crate::error::ApiError;
use crate::resources::{cluster, primary, servers};
use crate::server::{Body, IfMatch, now_ms};
use crate::statuses;
use crate::{Answer, DELEGATES_START_PATH, Form, Frame, Section, Tone, Visitor, filters, page, see_other};

const PATH: &str = "/console/cluster";

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/cluster").get(show))
        .service(web::resource("/cluster/live").get(live))
        .service(web::resource("/cluster/handover").post(hand_over))
        .service(web::resource("/cluster/move").post(move_to))
        .configure(add::configure)
        .configure(zone::configure)
        .configure(node::configure)
        .configure(sync::configure)
        .configure(outlook::configure);
}

#[derive(Template)]
#[template(path = "cluster.html")]
struct ClusterPage {
    frame: Frame,
    live: Live,
}

/// The part of the page that updates live.
#[derive(Template)]
#[template(path = "cluster_live.html")]
struct Live {
    picture: picture::ClusterPicture,
    failovers: failovers::FailoverTimeline,
    cluster: ClusterStatus,
    statuses: Vec<NodeStatus>,
    primary: PrimaryView,
    may_operate: bool,
    may_administer: bool,
    csrf: String,
}

impl Live {
    fn can_lead(&self, node: &ClusterNode) -> bool {
        self.may_operate && can_become_primary(node, &self.primary, &self.statuses)
    }

    fn name(&self, node: &ClusterNode) -> String {
        self.cluster.label(node.node)
    }

    fn has_zones(&self) -> bool {
        self.cluster.nodes.iter().any(|node| node.zone.is_some())
    }

    fn reserve_name(&self, reserve: &ReserveView) -> String {
        self.cluster.label(reserve.node)
    }

    fn primary_name(&self) -> Option<String> {
        self.primary.node.map(|node| self.cluster.label(node))
    }

    fn state(&self, node: &ClusterNode) -> String {
        state_of(node)
    }

    /// Used and total disk space.
    fn disk(&self, node: &ClusterNode) -> Option<(u64, u64)> {
        let files = &self.statuses.iter().find(|status| status.node == node.node)?.files;
        Some((files.disk_size_bytes.saturating_sub(files.disk_free_bytes), files.disk_size_bytes))
    }

    fn workers(&self, node: &ClusterNode) -> Option<(u64, u64)> {
        let gmp = &self.statuses.iter().find(|status| status.node == node.node)?.gmp;
        Some((gmp.busy, gmp.workers))
    }
}

/// Without a majority, the log cannot mark a node as lost, and the primary role cannot be handed over.
fn can_become_primary(node: &ClusterNode, primary: &PrimaryView, statuses: &[NodeStatus]) -> bool {
    primary.order.iter().any(|row| row.node == node.node && row.is_able)
        && primary.node.is_some_and(|primary| primary != node.node)
        && node.role != NodeRole::Down
        && statuses.iter().all(|status| !status.consensus.has_lost_quorum())
}

/// Without a majority, the log cannot mark a node as lost, and only the role shows it.
fn is_down(node: &ClusterNode) -> bool {
    !node.is_up || node.role == NodeRole::Down
}

/// Describes a node's state, and explains roles that are not self-explanatory.
fn state_of(node: &ClusterNode) -> String {
    if is_down(node) {
        let since = node.changed_at.filter(|_| !node.is_up);
        return match since {
            _ if node.version.is_empty() => "never started".to_owned(),
            Some(since) => format!("down for {}", span(since, from_ms(now_ms()))),
            None => "down".to_owned(),
        };
    }
    match &node.link {
        Some(link) if !link.is_connected => {
            format!("not connected: {}", link.failure.as_deref().unwrap_or("reason unknown"))
        }
        _ if node.role == NodeRole::Reserve => "reserve: keeps a copy of everything, and never votes".to_owned(),
        _ if node.role == NodeRole::Learner => "stand-by: takes over a vote when a node fails".to_owned(),
        Some(_) => "connected".to_owned(),
        None => "you are here".to_owned(),
    }
}

async fn read(visitor: &Visitor, frame: &Frame) -> Result<Live, ApiError> {
    let admin = visitor.admin.clone();
    let permit = visitor.read()?;
    let statuses = statuses::live(&admin).await;
    let primary = primary::show(admin.clone(), permit).await.into_inner();
    let cluster = cluster::status(&admin);
    Ok(Live {
        picture: picture::ClusterPicture::new(&admin, &cluster, &statuses),
        failovers: failovers::FailoverTimeline::new(&admin.view().state, &cluster),
        cluster,
        statuses,
        primary,
        may_operate: frame.may_operate,
        may_administer: frame.may_administer,
        csrf: frame.csrf.clone(),
    })
}

async fn show(visitor: Visitor) -> Answer {
    // Delegates may still have bookmarks to this page.
    if visitor.is_delegate() {
        return Ok(see_other(DELEGATES_START_PATH));
    }
    let frame = visitor.frame("Nodes", Section::Nodes);
    let live = read(&visitor, &frame).await?;
    Ok(page(&ClusterPage { frame, live }))
}

async fn live(visitor: Visitor) -> Answer {
    let frame = visitor.frame("Nodes", Section::Nodes);
    Ok(page(&read(&visitor, &frame).await?))
}

#[derive(Deserialize)]
struct HandOver {
    to: NodeId,
}

async fn hand_over(Form { visitor, fields }: Form<HandOver>) -> Answer {
    let request = HandOverRequest { to: Some(fields.to) };
    primary::hand_over(visitor.admin.clone(), visitor.operate()?, Body(request)).await?;
    Ok(see_other(&format!("{PATH}?done=handed-over:{}", fields.to)))
}

#[derive(Deserialize)]
struct Move {
    node: u64,
    position: u32,
}

async fn move_to(Form { visitor, fields }: Form<Move>) -> Answer {
    let body = Body(ServerMove { position: fields.position });
    servers::move_to(visitor.admin.clone(), visitor.administer()?, web::Path::from(fields.node), IfMatch(None), body)
        .await?;
    Ok(see_other(&format!("{PATH}?done=moved")))
}
