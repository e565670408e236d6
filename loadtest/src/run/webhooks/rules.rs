//! Checks the received requests against the cluster's webhook guarantees.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Instant;

use super::delivery::Delivery;

/// A period in which a node's requests may have been delayed in transit. No cluster can recall such requests.
#[derive(Clone, Copy, Debug)]
pub(super) struct Interruption {
    pub(super) node: IpAddr,
    pub(super) from: Instant,
    pub(super) until: Instant,
}

impl Interruption {
    fn covers(&self, delivery: &Delivery) -> bool {
        self.node == delivery.node && (self.from..=self.until).contains(&delivery.began)
    }
}

/// Describes the steps that arrived more than once.
pub(super) fn repeated(deliveries: &[Delivery]) -> Vec<String> {
    let mut times: BTreeMap<(u64, u32), Vec<IpAddr>> = BTreeMap::new();
    for delivery in deliveries {
        times.entry((delivery.request.event, delivery.request.step)).or_default().push(delivery.node);
    }
    let twice = times.into_iter().filter(|(_, nodes)| nodes.len() > 1);
    twice.map(|((event, _), nodes)| format!("event {event} ran {} times, from {nodes:?}", nodes.len())).collect()
}

/// Finds events that started before an earlier event of their key had finished, and events that continued after a later one had started.
pub(super) fn out_of_order(deliveries: &[Delivery], steps: u32, interruptions: &[Interruption]) -> Vec<String> {
    let mut keys: BTreeMap<u64, Vec<&Delivery>> = BTreeMap::new();
    for delivery in deliveries {
        if let Some(key) = delivery.request.key {
            keys.entry(key).or_default().push(delivery);
        }
    }
    keys.values().flat_map(|deliveries| out_of_order_in_key(deliveries, steps, interruptions)).collect()
}

fn out_of_order_in_key(deliveries: &[&Delivery], steps: u32, interruptions: &[Interruption]) -> Vec<String> {
    let events: BTreeSet<u64> = deliveries.iter().map(|delivery| delivery.request.event).collect();
    let mut wrong = Vec::new();
    for (earlier, later) in events.iter().zip(events.iter().skip(1)) {
        let of = |event: u64| deliveries.iter().filter(move |delivery| delivery.request.event == event);
        let Some(next) = of(*later).map(|delivery| delivery.began).min() else { continue };
        let done = of(*earlier).filter(|delivery| delivery.request.step == steps).filter_map(|delivery| delivery.ended);
        if done.min().is_none_or(|done| done > next) {
            wrong.push(format!("event {later} began before event {earlier} with the same key had finished"));
        }
        let is_late = |delivery: &&&Delivery| {
            delivery.began > next && !interruptions.iter().any(|interruption| interruption.covers(delivery))
        };
        if let Some(late) = of(*earlier).find(is_late) {
            let after = late.began - next;
            wrong.push(format!(
                "event {earlier} continued from {}, {after:.1?} after event {later} with the same key had begun",
                late.node
            ));
        }
    }
    wrong
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;
    use std::time::Duration;

    use super::super::delivery::Request;
    use super::*;

    const NODE: IpAddr = IpAddr::V4(Ipv4Addr::new(198, 18, 0, 1));
    const OTHER: IpAddr = IpAddr::V4(Ipv4Addr::new(198, 18, 0, 2));

    /// Each row is: event, step, start and end in seconds, node.
    fn deliveries(start: Instant, rows: &[(u64, u32, u64, u64, IpAddr)]) -> Vec<Delivery> {
        let at = |s: u64| start + Duration::from_secs(s);
        let delivery = |(event, step, began, ended, node): &(u64, u32, u64, u64, IpAddr)| Delivery {
            request: Request { event: *event, step: *step, key: Some(1) },
            node: *node,
            began: at(*began),
            ended: Some(at(*ended)),
        };
        rows.iter().map(delivery).collect()
    }

    #[test]
    fn events_with_the_same_key_run_one_after_another() {
        let start = Instant::now();
        let wrong = |rows: &[_], interruptions: &[_]| out_of_order(&deliveries(start, rows), 2, interruptions);
        let good = [(1, 1, 0, 1, NODE), (1, 2, 1, 2, NODE), (2, 1, 2, 3, OTHER), (2, 2, 3, 4, OTHER)];
        assert!(wrong(&good, &[]).is_empty());
        // Another node repeats the request because the first node was lost.
        assert!(wrong(&[&good[..1], &good].concat(), &[]).is_empty());
        let early = [(1, 1, 0, 1, NODE), (2, 1, 1, 2, OTHER), (1, 2, 1, 2, NODE)];
        assert!(wrong(&early, &[])[0].contains("event 2 began before event 1"), "{:?}", wrong(&early, &[]));
        let stale = [&good[..], &[(1, 2, 5, 6, NODE)]].concat();
        let found = wrong(&stale, &[]);
        assert!(found.len() == 1 && found[0].contains("event 1 continued from 198.18.0.1"), "{found:?}");
        let until = |s| Interruption { node: NODE, from: start, until: start + Duration::from_secs(s) };
        assert!(wrong(&stale, &[until(5)]).is_empty());
        assert_eq!(wrong(&stale, &[until(4)]).len(), 1);
    }

    #[test]
    fn repeated_requests_are_detected() {
        let rows = [(1, 1, 0, 1, NODE), (2, 1, 0, 1, NODE), (1, 1, 3, 4, OTHER)];
        let found = repeated(&deliveries(Instant::now(), &rows));
        assert!(found.len() == 1 && found[0].contains("event 1 ran 2 times"), "{found:?}");
    }
}
