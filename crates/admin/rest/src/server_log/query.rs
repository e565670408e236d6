//! Queries all nodes concurrently. If a node does not respond in time, the result reports the failure instead of its lines.

use flotilla_api::{LogLevel, LogSourceView, ServerLog, from_us};
use flotilla_clock::machine_ms;
use flotilla_model::{FailureText, NodeId};
use futures::future::join_all;

use super::merge::{Cursor, newest, oldest};
use super::position::Position;
use crate::Admin;
use flotilla_api::nodes::{LogLines, LogRequest, NodeAnswer, NodeRequest};

/// The filter for log lines.
#[derive(Debug, Clone, Default)]
pub(crate) struct LineFilter {
    pub(crate) node: Option<NodeId>,
    pub(crate) level: LogLevel,
    pub(crate) since_us: Option<u64>,
    /// The search text, in lower case.
    pub(crate) contains: Option<String>,
    pub(crate) limit: usize,
}

impl LineFilter {
    /// The ids and names of the selected nodes, in order of promotion.
    pub(super) fn nodes(&self, admin: &Admin) -> Vec<(NodeId, String)> {
        admin.named_nodes(self.node)
    }

    fn request(&self) -> LogRequest {
        let Self { level, since_us, contains, limit, .. } = self.clone();
        LogRequest { level, since_us, contains, limit, ..LogRequest::default() }
    }
}

/// The page of lines after a cursor, newest first.
pub(crate) async fn page(admin: &Admin, wanted: &LineFilter, cursor: Option<Cursor>) -> ServerLog {
    let begun_us = machine_ms().saturating_mul(1000);
    let ask = |node: NodeId| LogRequest { before_us: cursor.map(|cursor| cursor.before_us(node)), ..wanted.request() };
    let asked = ask_all(admin, wanted, ask).await;
    let mut position = Position::at(begun_us, asked.iter().map(|(node, ..)| *node));
    for (node, _, answer) in &asked {
        if let Ok(lines) = answer {
            position.advance(*node, lines.newest_us);
        }
    }
    let (nodes, answers) = told(asked);
    let (items, next) = newest(answers, wanted.limit);
    ServerLog { items, next_cursor: next.map(|cursor| cursor.to_string()), position: position.to_string(), nodes }
}

/// The lines logged after a position, oldest first.
pub(crate) async fn since(admin: &Admin, wanted: &LineFilter, mut position: Position) -> (ServerLog, Position) {
    let ask = |node: NodeId| LogRequest { after_us: Some(position.of(node)), ..wanted.request() };
    let asked = ask_all(admin, wanted, ask).await;
    for (node, _, answer) in &asked {
        match answer {
            Ok(LogLines { lines, has_more: true, .. }) => {
                position.advance(*node, lines.last().map_or(position.of(*node), |line| line.at_us));
            }
            // Use the node's newest time, which may be earlier than before if it restarted with its clock set back.
            Ok(lines) => position.advance(*node, lines.newest_us),
            // The position is unchanged, so the node is asked for the same lines next time.
            Err(_) => position.advance(*node, position.of(*node)),
        }
    }
    let (nodes, answers) = told(asked);
    let log = ServerLog { items: oldest(answers), next_cursor: None, position: position.to_string(), nodes };
    (log, position)
}

type NodeResponse = (NodeId, String, Result<LogLines, FailureText>);

async fn ask_all(admin: &Admin, wanted: &LineFilter, request: impl Fn(NodeId) -> LogRequest) -> Vec<NodeResponse> {
    let ask = |(node, name): (NodeId, String)| {
        let asked = admin.ask_patiently(node, NodeRequest::LogLines(request(node)));
        async move {
            let answer = match asked.await {
                Ok(NodeAnswer::LogLines(lines)) => Ok(lines),
                Ok(_) => Err("unexpected response".into()),
                Err(error) => Err(error.detail.into()),
            };
            (node, name, answer)
        }
    };
    join_all(wanted.nodes(admin).into_iter().map(ask)).await
}

fn told(asked: Vec<NodeResponse>) -> (Vec<LogSourceView>, Vec<(NodeId, LogLines)>) {
    let mut nodes = Vec::new();
    let mut answers = Vec::new();
    for (node, name, answer) in asked {
        let mut source = LogSourceView { node, name, kept: None, lost: None, oldest_at: None, failure: None };
        match answer {
            Ok(lines) => {
                source.kept = Some(lines.kept);
                source.lost = Some(lines.lost);
                source.oldest_at = Some(lines.oldest_us).filter(|at_us| *at_us > 0).map(from_us);
                answers.push((node, lines));
            }
            Err(reason) => source.failure = Some(reason.to_string()),
        }
        nodes.push(source);
    }
    (nodes, answers)
}
