//! Metrics of the node's background work on stored contents.

use flotilla_api::PassStatus;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use super::metrics::clamp;

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct PassLabels {
    pass: String,
}

pub(super) fn metrics(registry: &mut Registry, passes: &[PassStatus]) {
    let each = |value: fn(&PassStatus) -> u64| {
        let family = Family::<PassLabels, Gauge>::default();
        for pass in passes {
            family.get_or_create(&PassLabels { pass: pass.name.clone() }).set(clamp(value(pass)));
        }
        family
    };
    let backlog = each(|pass| pass.backlog);
    let age = each(|pass| pass.age_s);
    let overdue = each(|pass| pass.is_overdue.into());
    registry.register("pass_backlog", "Contents that still need this background work", backlog);
    registry.register("pass_age_seconds", "Time since the last full pass ended", age);
    registry.register("pass_overdue", "1 if the last full pass is too old", overdue);
}
