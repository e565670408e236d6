//! *Server log*: the merged process logs of all nodes.

use actix_web::{HttpRequest, web};
use askama::Template;
use flotilla_api::{LogLineView, LogSourceView, NodeId, ServerLogQuery};
use serde::Deserialize;

use crate::error::ApiError;
use crate::form::filled;
use crate::resources::{cluster, server_log};
use crate::{Answer, Frame, Section, Tone, Visitor, filters, page};

const PATH: &str = "/console/log";
const LINES_SHOWN: usize = 100;

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/log").get(show)).service(web::resource("/log/live").get(live));
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Filter {
    node: String,
    level: String,
    contains: String,
    cursor: String,
}

#[derive(Template)]
#[template(path = "log.html")]
struct LogPage {
    frame: Frame,
    filter: Filter,
    /// Node ids and display names.
    nodes: Vec<(String, String)>,
    live: Live,
    /// The path for live updates. `None` for pages of older lines, which do not change.
    live_path: Option<String>,
    earlier: Option<String>,
}

impl LogPage {
    /// The form value and the label of each level.
    fn levels(&self) -> [(&'static str, &'static str); 5] {
        [
            ("", "any level"),
            ("error", "error"),
            ("warn", "warn and above"),
            ("info", "info and above"),
            ("debug", "debug and above"),
        ]
    }
}

#[derive(Template)]
#[template(path = "log_live.html")]
struct Live {
    lines: Vec<LogLineView>,
    nodes: Vec<LogSourceView>,
}

/// Returns the log lines and the cursor for older ones.
async fn read(visitor: &Visitor, filter: &Filter) -> Result<(Live, Option<String>), ApiError> {
    let node = filled(&filter.node).map(|text| {
        let node = text.parse().map(NodeId);
        node.map_err(|_| ApiError::invalid("node", "this is not a valid node id"))
    });
    let query = ServerLogQuery {
        node: node.transpose()?,
        level: filled(&filter.level),
        contains: filled(&filter.contains),
        cursor: filled(&filter.cursor),
        limit: Some(LINES_SHOWN),
        ..ServerLogQuery::default()
    };
    let found = server_log::list(visitor.admin.clone(), visitor.read()?, web::Query(query)).await?.into_inner();
    Ok((Live { lines: found.items, nodes: found.nodes }, found.next_cursor))
}

async fn show(visitor: Visitor, request: HttpRequest, filter: web::Query<Filter>) -> Answer {
    let filter = filter.into_inner();
    let (live, next_cursor) = read(&visitor, &filter).await?;
    let query = without_cursor(request.query_string());
    let cluster = cluster::status(&visitor.admin);
    let names = cluster.nodes.iter().map(|node| (node.node.to_string(), cluster.label(node.node)));
    Ok(page(&LogPage {
        frame: visitor.frame("Server log", Section::Log),
        nodes: names.collect(),
        live_path: filter.cursor.is_empty().then(|| format!("{PATH}/live?{query}")),
        earlier: next_cursor.map(|cursor| format!("{PATH}?{query}cursor={cursor}")),
        live,
        filter,
    }))
}

async fn live(visitor: Visitor, filter: web::Query<Filter>) -> Answer {
    Ok(page(&read(&visitor, &filter).await?.0))
}

/// The query string without the cursor, ready for another pair to be appended.
fn without_cursor(query: &str) -> String {
    let kept = query.split('&').filter(|pair| !pair.is_empty() && !pair.starts_with("cursor="));
    kept.map(|pair| format!("{pair}&")).collect()
}
