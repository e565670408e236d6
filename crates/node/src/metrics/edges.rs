//! Metrics for the connections of each Edge, as reported to this node by the Edge.

use flotilla_edge::Edges;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

type EdgeLabels = Vec<(&'static str, String)>;

pub(super) fn register(edges: &Edges, registry: &mut Registry) {
    let open = Family::<EdgeLabels, Gauge>::default();
    let all = Family::<EdgeLabels, Counter>::default();
    for (name, counts) in edges.counts() {
        let edge = ("edge", name.to_string());
        let results =
            [("accepted", counts.accepted), ("forbidden", counts.forbidden), ("over_limit", counts.over_limit)];
        for (result, count) in results {
            all.get_or_create(&vec![edge.clone(), ("result", result.to_owned())]).inc_by(count);
        }
        open.get_or_create(&vec![edge]).set(i64::from(counts.open));
    }
    registry.register("edge_connections_open", "Open partner connections to the Edge", open);
    registry.register("edge_connections", "Partner connections to the Edge", all);
    register_outgoing(edges, registry);
}

fn register_outgoing(edges: &Edges, registry: &mut Registry) {
    let open = Family::<EdgeLabels, Gauge>::default();
    let all = Family::<EdgeLabels, Counter>::default();
    for (name, counts) in edges.outgoing_counts() {
        let edge = ("edge", name.to_string());
        for (result, count) in [
            ("connected", counts.connected),
            ("failed", counts.failed),
            ("forbidden", counts.forbidden),
            ("over_limit", counts.over_limit),
        ] {
            all.get_or_create(&vec![edge.clone(), ("result", result.to_owned())]).inc_by(count);
        }
        open.get_or_create(&vec![edge]).set(i64::from(counts.open));
    }
    registry.register("edge_outgoing_connections_open", "Open connections from the Edge to partners' servers", open);
    registry.register("edge_outgoing_connections", "Connections from the Edge to partners' servers", all);
}
