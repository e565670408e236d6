//! The page for one node: load, disk, traffic and certificate, followed by the steps for removing it.

use actix_web::web;
use askama::Template;
use flotilla_api::{ClusterNode, LeavingView, NodeStatus};
use flotilla_model::NodeId;
use serde::Deserialize;

use super::{PATH, can_become_primary, state_of};
use crate::chart::{Chart, PERIODS, Period};
use crate::error::ApiError;
use crate::pages::statistics::{node_charts, wanted};
use crate::resources::{cluster, primary, servers};
use crate::{Answer, Form, Frame, Section, Tone, Visitor, filters, page, see_other};
use crate::{history, statuses};

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config
        .service(web::resource("/cluster/nodes/{node}").get(show))
        .service(web::resource("/cluster/nodes/{node}/live").get(live))
        .service(web::resource("/cluster/nodes/{node}/charts").get(charts))
        .service(web::resource("/cluster/nodes/{node}/{deed}").post(act));
}

#[derive(Template)]
#[template(path = "node.html")]
struct NodePage {
    frame: Frame,
    live: Live,
    period: Period,
    charts: Charts,
}

impl NodePage {
    fn periods(&self) -> &'static [Period] {
        &PERIODS
    }
}

#[derive(Template)]
#[template(path = "node_charts.html")]
struct Charts {
    charts: Vec<Chart>,
    failure: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Which {
    period: String,
}

#[derive(Template)]
#[template(path = "node_live.html")]
struct Live {
    node: ClusterNode,
    name: String,
    /// The node's status, if the node responds.
    status: Option<NodeStatus>,
    leaving: Option<LeavingView>,
    can_lead: bool,
    /// The last member cannot be removed.
    is_alone: bool,
    may_administer: bool,
    csrf: String,
}

impl Live {
    fn state(&self) -> String {
        state_of(&self.node)
    }

    fn has_handed_over(&self) -> bool {
        self.leaving.is_some_and(|left| left.contents == 0 && left.events == 0)
    }
}

async fn read(visitor: &Visitor, frame: &Frame, id: u64) -> Result<Live, ApiError> {
    let found = cluster::status(&visitor.admin);
    let name = found.label(NodeId(id));
    let is_alone = found.nodes.len() == 1;
    let node = found.nodes.into_iter().find(|node| node.node == NodeId(id));
    let node = node.ok_or_else(|| ApiError::not_found(format!("there is no node {id}")))?;
    let servers = servers::views(&visitor.admin, &visitor.read()?);
    let leaving = servers.into_iter().find(|row| row.node == node.node).and_then(|row| row.leaving);
    let statuses = statuses::all(&visitor.admin).await;
    let order = primary::show(visitor.admin.clone(), visitor.read()?).await.into_inner();
    let can_lead = frame.may_operate && can_become_primary(&node, &order, &statuses);
    let status = statuses.into_iter().find(|status| status.node == node.node);
    let may_administer = frame.may_administer;
    let csrf = frame.csrf.clone();
    Ok(Live { node, name, status, leaving, can_lead, is_alone, may_administer, csrf })
}

async fn draw(visitor: &Visitor, id: u64, period: Period) -> Result<Charts, ApiError> {
    visitor.read()?;
    let nodes = visitor.admin.named_nodes(Some(NodeId(id)));
    let found = history::of_nodes(&visitor.admin, nodes, wanted(period)).await;
    let failure = found.nodes.first().and_then(|node| node.failure.clone());
    Ok(Charts { charts: node_charts(&found, period), failure })
}

async fn show(visitor: Visitor, id: web::Path<u64>, which: web::Query<Which>) -> Answer {
    let frame = visitor.frame(format!("Node {id}"), Section::Nodes);
    let period = Period::of_value(&which.period);
    let live = read(&visitor, &frame, *id).await?;
    Ok(page(&NodePage { frame, live, period, charts: draw(&visitor, *id, period).await? }))
}

async fn charts(visitor: Visitor, id: web::Path<u64>, which: web::Query<Which>) -> Answer {
    Ok(page(&draw(&visitor, *id, Period::of_value(&which.period)).await?))
}

async fn live(visitor: Visitor, id: web::Path<u64>) -> Answer {
    let frame = visitor.frame(format!("Node {id}"), Section::Nodes);
    Ok(page(&read(&visitor, &frame, *id).await?))
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum NodeAction {
    Leave,
    Stay,
    Remove,
}

#[derive(Deserialize)]
struct Nothing {}

async fn act(Form { visitor, fields: Nothing {} }: Form<Nothing>, path: web::Path<(u64, NodeAction)>) -> Answer {
    let (id, deed) = path.into_inner();
    let admin = visitor.admin.clone();
    let administer = visitor.administer()?;
    let node = web::Path::from(id);
    let own_page = format!("{PATH}/nodes/{id}");
    let (changed, page, done) = match deed {
        NodeAction::Leave => (servers::leave(admin, administer, node).await?, own_page, "server-leaves"),
        NodeAction::Stay => (servers::stay(admin, administer, node).await?, own_page, "server-stays"),
        NodeAction::Remove => {
            let removal = web::Query(flotilla_api::ServerRemoval::default());
            (servers::remove(admin, administer, node, removal).await?, PATH.to_owned(), "server-removed")
        }
    };
    let subject = if changed.warning.is_some() { ":zone-rules-off" } else { "" };
    Ok(see_other(&format!("{page}?done={done}{subject}")))
}
