//! The Edges as this node sees them: their health, counters and warnings, for metrics and the doctor.

use std::collections::BTreeMap;

use flotilla_config::{EdgeService, EdgeSettings};
use flotilla_integration_core::Health;
use flotilla_model::{Integration, IntegrationName};
use tokio::time::Instant;

use crate::admission::EdgeCounts;
use crate::outgoing::OutgoingCounts;
use crate::tunnels::Edges;

impl Edges {
    /// The health of each Edge, as seen from this node.
    pub fn health(&self) -> BTreeMap<IntegrationName, Health> {
        self.health.all()
    }

    /// The last report of each connected Edge.
    pub fn counts(&self) -> BTreeMap<IntegrationName, EdgeCounts> {
        self.reports.lock().iter().map(|(name, report)| (name.clone(), report.counts)).collect()
    }

    /// The outgoing connections in the last report of each connected Edge.
    pub fn outgoing_counts(&self) -> BTreeMap<IntegrationName, OutgoingCounts> {
        self.reports.lock().iter().map(|(name, report)| (name.clone(), report.outgoing)).collect()
    }

    /// Whether the Edge is connected, and too old for FTPS, a listening address and outgoing connections.
    pub fn is_outdated(&self, name: &IntegrationName) -> bool {
        self.reports.lock().get(name).is_some_and(|report| report.revision == 0)
    }

    /// Warnings about connected Edges: a refused second cluster, FTPS ports that this node cannot serve, a needed upgrade, and a server
    /// that only other Edges reach.
    pub fn warnings(&self) -> Vec<(IntegrationName, String)> {
        let state = self.log.view().state;
        let mut warnings = Vec::new();
        for (name, report) in self.reports.lock().iter() {
            let unserved = state.integrations.get(name).and_then(|row| self.unserved_port(row));
            let is_too_old = report.revision == 0 && !(self.destinations)(&state, name.as_str()).is_empty();
            let upgrade =
                is_too_old.then(|| "it is too old to connect to partners' servers: upgrade the Edge".to_owned());
            let detour = self.detours.lock().warning(name.as_str(), Instant::now());
            let all = [report.warning(), unserved, upgrade, detour];
            warnings.extend(all.into_iter().flatten().map(|warning| (name.clone(), warning)));
        }
        warnings
    }

    fn unserved_port(&self, row: &Integration) -> Option<String> {
        let settings: EdgeSettings = serde_json::from_str(&row.settings).ok()?;
        let port =
            settings.ports.iter().find(|port| port.service.is_ftps() && self.ports.of(port.service).is_none())?;
        let key = if port.service == EdgeService::Ftps { "ftps.listen" } else { "ftps.implicit_listen" };
        Some(format!("this node cannot serve the port {port}: set {key} in its node file"))
    }
}
