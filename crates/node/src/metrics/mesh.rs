//! Frames and bytes transferred between the nodes, by traffic class, over the connections that this node dialled.

use flotilla_mesh::{Mesh, TrafficClass};
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::Registry;

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ClassLabels {
    /// The traffic class. The label keeps this name because dashboards use it.
    lane: &'static str,
}

#[derive(Clone)]
pub(crate) struct MeshMetrics(pub(crate) Mesh);

impl MeshMetrics {
    pub(crate) fn register(&self, registry: &mut Registry) {
        let sent = Family::<ClassLabels, Counter>::default();
        let received = Family::<ClassLabels, Counter>::default();
        let frames = Family::<ClassLabels, Counter>::default();
        for traffic in self.0.traffic() {
            let labels = ClassLabels { lane: name(traffic.class) };
            frames.get_or_create(&labels).inc_by(traffic.sent_frames);
            sent.get_or_create(&labels).inc_by(traffic.sent_bytes);
            received.get_or_create(&labels).inc_by(traffic.received_bytes);
        }
        registry.register("mesh_sent_frames", "Frames sent over connections that this node opened", frames);
        registry.register("mesh_sent_bytes", "Bytes sent over connections that this node opened", sent);
        registry.register("mesh_received_bytes", "Bytes received over connections that this node opened", received);
    }
}

fn name(class: TrafficClass) -> &'static str {
    match class {
        TrafficClass::Liveness => "liveness",
        TrafficClass::Raft => "raft",
        TrafficClass::Control => "control",
        TrafficClass::Bulk => "bulk",
    }
}
