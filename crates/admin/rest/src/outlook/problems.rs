//! Warnings about the layout of the zones, and about their present state.

use std::cmp::Reverse;

use flotilla_api::ZoneProblemKind as Kind;
use flotilla_api::{FindingLevel, Prediction, UploadOutlook, ZoneProblem, ZoneView, ZonesView};

use super::{SituatedNode, Situation, counted_files, named};

/// With fewer places, one of them has at least half of the votes, however the votes are distributed.
const PLACES_MIN: usize = 3;

/// Returns the problems, the most severe first.
pub(super) fn find(situation: &Situation, view: &ZonesView) -> Vec<ZoneProblem> {
    if view.zones.is_empty() {
        return Vec::new();
    }
    let unplaced = situation.unplaced();
    if !unplaced.is_empty() {
        let detail = format!("no zone is set for {}, so votes and copies ignore all zones", named(&unplaced));
        return vec![warning(Kind::NodesWithoutZone, detail, "flotilla node set-zone NODE ZONE")];
    }
    // A cluster on one site does not claim to survive the loss of that site.
    if !view.spans_zones {
        let detail = "Files.zoneLoss is refuse, but all full nodes are in one zone, so uploads are accepted there";
        let remedy = "add nodes in a second zone, or run flotilla param set Files.zoneLoss accept";
        let problem = situation.refuses_one_zone.then(|| warning(Kind::OnlyOneZone, detail.to_owned(), remedy));
        return problem.into_iter().collect();
    }
    let mut problems: Vec<ZoneProblem> = layout(situation, view).into_iter().collect();
    if view.is_current {
        problems.extend(view.zones.iter().filter_map(down));
        problems.extend(uploads(situation, view));
        problems.extend(view.zones.iter().filter_map(|zone| low_on_room(situation, zone)));
        problems.extend(view.zones.iter().filter_map(|zone| loss(situation, zone)));
        problems.extend(short_of_zones(view));
    } else {
        let node = view.answered_by;
        let detail = format!("node {node} has no contact with a majority, so the state of the zones is unknown");
        problems.push(warning(Kind::NotCurrent, detail, "ask a node in another zone"));
    }
    problems.sort_by_key(|problem| Reverse(problem.level));
    problems
}

fn warning(kind: Kind, detail: String, remedy: &str) -> ZoneProblem {
    ZoneProblem { kind, level: FindingLevel::Warning, detail, remedy: remedy.to_owned() }
}

fn failure(kind: Kind, detail: String, remedy: &str) -> ZoneProblem {
    ZoneProblem { level: FindingLevel::Failed, ..warning(kind, detail, remedy) }
}

fn layout(situation: &Situation, view: &ZonesView) -> Option<ZoneProblem> {
    if view.zones.len() >= PLACES_MIN {
        return None;
    }
    let effect = "so the loss of one of the two zones can stop the cluster";
    let witness = situation.nodes.iter().filter(|node| node.is_witness).find_map(|node| node.zone.as_ref());
    Some(match witness {
        Some(zone) => warning(
            Kind::WitnessInDataZone,
            format!("the witness is in zone {zone} with full nodes, {effect}"),
            "move the witness to a third place, then run flotilla node set-zone NODE --none",
        ),
        None => warning(
            Kind::NoThirdPlace,
            format!("no node votes from a third place, {effect}"),
            "join a witness in a third place: flotilla join --role witness",
        ),
    })
}

fn down(zone: &ZoneView) -> Option<ZoneProblem> {
    if !zone.running_nodes.is_empty() {
        return None;
    }
    let detail = format!("{} is down or cut off", zone.in_words());
    let remedy = format!("start {}, or repair the network", named(&zone.nodes));
    Some(if zone.stores_files {
        failure(Kind::ZoneDown, detail, &remedy)
    } else {
        warning(Kind::ZoneDown, detail, &remedy)
    })
}

fn uploads(situation: &Situation, view: &ZonesView) -> Option<ZoneProblem> {
    match view.uploads {
        UploadOutlook::TwoZones | UploadOutlook::Unknown => None,
        UploadOutlook::OneZone => Some(warning(
            Kind::UploadsInOneZone,
            "uploads are accepted with copies in one zone only".to_owned(),
            "start the nodes of another zone, or free up their disks; the new files are then copied there",
        )),
        UploadOutlook::Refused => {
            let detail = "uploads are refused, because too few zones or nodes can store their copies".to_owned();
            let remedy = if situation.refuses_one_zone {
                "start the missing nodes, or accept copies in one zone: flotilla param set Files.zoneLoss accept"
            } else {
                "start the missing nodes, or free up disk space"
            };
            Some(failure(Kind::UploadsRefused, detail, remedy))
        }
    }
}

/// A disk rarely fills completely, because the last large upload is refused. Small uploads then still succeed.
fn low_on_room(situation: &Situation, zone: &ZoneView) -> Option<ZoneProblem> {
    let stores = situation.nodes.iter().filter(|node| node.stores_files() && zone.running_nodes.contains(&node.id));
    let most_bytes = stores.map(|node| node.free_bytes.unwrap_or(u64::MAX)).max()?;
    (most_bytes < situation.low_room_bytes).then(|| {
        let place = zone.in_words();
        let mib = most_bytes >> 20;
        let detail =
            format!("no node in {place} has room for more than {mib} MiB, so larger uploads may fail in every zone");
        warning(Kind::LowOnRoom, detail, "free up or enlarge its disks, or add a node there")
    })
}

fn loss(situation: &Situation, zone: &ZoneView) -> Option<ZoneProblem> {
    let place = zone.in_words();
    let reasons = zone.if_lost.reasons.join("; ");
    let is_down = zone.running_nodes.is_empty();
    match zone.if_lost.survives {
        Prediction::Yes => None,
        Prediction::No => Some(warning(
            Kind::LossNotSurvived,
            format!("if {place} {}: {reasons}", if is_down { "stays down" } else { "is lost now" }),
            &loss_remedy(situation, zone),
        )),
        Prediction::Unknown => Some(warning(
            Kind::LossUnknown,
            format!("the effect of losing {place} cannot be predicted: {reasons}"),
            "check the connections to these nodes: flotilla status",
        )),
    }
}

/// The first step towards surviving the loss of `zone`.
fn loss_remedy(situation: &Situation, zone: &ZoneView) -> String {
    let is_missed = |node: &&SituatedNode| !node.is_running && !zone.nodes.contains(&node.id);
    let missed: Vec<_> = situation.nodes.iter().filter(is_missed).map(|node| node.id).collect();
    if !missed.is_empty() {
        format!("start {}", named(&missed))
    } else if zone.if_lost.has_majority == Prediction::No {
        "let a witness vote from a third place; if there is one, wait until all voters have caught up".to_owned()
    } else if zone.if_lost.unavailable_contents > 0 {
        "wait until the files are copied to another zone".to_owned()
    } else {
        "free up or enlarge the disks in the other zones, or add a node there".to_owned()
    }
}

fn short_of_zones(view: &ZonesView) -> Option<ZoneProblem> {
    let count = Some(view.contents_short_of_zones).filter(|count| *count > 0)?;
    let remedy = if view.uploads == UploadOutlook::TwoZones {
        "wait for the repair; if the number does not fall, check the disks and the link between the zones"
    } else {
        "the repair begins when a second zone runs and has free space"
    };
    let detail = format!("a copy in a second zone is missing for {}", counted_files(count));
    Some(warning(Kind::ShortOfZones, detail, remedy))
}
