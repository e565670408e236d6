use flotilla_api::Prediction::{No, Unknown, Yes};
use flotilla_api::UploadOutlook::{self, OneZone, Refused, TwoZones};
use flotilla_api::ZoneProblemKind::{self, *};
use flotilla_api::{FindingLevel, LossOutlook, Prediction};

use super::*;

const FREE_BYTES: u64 = 1_000;

/// One word per node: its zone or `-`, then `w` for a witness, `l` for a learner, `d` if it is down, and `x` if it is leaving.
fn situation(nodes: &str) -> Situation {
    let node = |(word, id): (&str, u64)| {
        let (zone, flags) = word.split_at(1);
        SituatedNode {
            id: NodeId(id),
            zone: (zone != "-").then(|| zone.to_owned()),
            is_witness: flags.contains('w'),
            is_leaving: flags.contains('x'),
            has_run: true,
            is_running: !flags.contains('d'),
            has_store_fault: false,
            is_voter: !flags.contains('l'),
            is_restored: false,
            free_bytes: Some(FREE_BYTES),
            headroom_bytes: 0,
        }
    };
    let nodes: Vec<SituatedNode> = nodes.split(' ').zip(1..).map(node).collect();
    let zones: BTreeSet<_> = nodes.iter().filter(|node| node.stores_files()).map(|node| node.zone.clone()).collect();
    Situation {
        answered_by: NodeId(1),
        is_current: true,
        spans_zones: zones.len() > 1 && !zones.contains(&None),
        nodes,
        holdings: Vec::new(),
        replicas: 2,
        refuses_one_zone: false,
        contents_short_of_zones: 0,
        low_room_bytes: FREE_BYTES,
    }
}

/// Adds one file for each pair of holders and size.
fn with_files(nodes: &str, files: &[(&[u64], u64)]) -> Situation {
    let holding = |(holders, bytes): &(&[u64], u64)| HeldContents {
        holders: holders.iter().copied().map(NodeId).collect(),
        contents: 1,
        bytes: *bytes,
    };
    Situation { holdings: files.iter().map(holding).collect(), ..situation(nodes) }
}

fn if_lost(situation: &Situation, zone: &str) -> LossOutlook {
    predict(situation).zones.into_iter().find(|view| view.name == zone).unwrap().if_lost
}

fn kinds(situation: &Situation) -> Vec<ZoneProblemKind> {
    predict(situation).problems.iter().map(|problem| problem.kind).collect()
}

#[test]
fn majority_and_uploads_follow_from_the_running_voters_outside_the_zone() {
    for (nodes, lost, votes_left, has_majority, uploads) in [
        ("a b -w", "a", 2, Yes, OneZone),
        ("a b -w", "witness 3", 2, Yes, TwoZones),
        ("a a b b -w", "b", 3, Yes, OneZone),
        ("a a b b cw", "c", 4, Yes, TwoZones),
        ("a a b bd -w", "a", 2, No, Refused),
        ("a a b bd -w", "b", 3, Yes, OneZone),
        ("a a b b -wd", "a", 2, No, Refused),
        ("a a bd bd -w", "witness 5", 2, No, Refused),
        ("a a b bl", "a", 1, No, Refused),
        ("a a b bl", "b", 2, Yes, OneZone),
        ("a b", "a", 1, No, Refused),
        ("a b aw", "a", 1, No, Refused),
        ("a b c", "c", 2, Yes, TwoZones),
        ("a a a", "a", 0, No, Refused),
    ] {
        let found = if_lost(&situation(nodes), lost);
        let expected = (votes_left, has_majority, uploads, has_majority);
        assert_eq!((found.votes_left, found.has_majority, found.uploads, found.survives), expected, "{nodes}: {lost}");
        assert_eq!(found.reasons.is_empty(), found.survives == Yes, "{nodes}: {found:?}");
    }
}

#[test]
fn a_restored_node_has_no_vote_yet() {
    let mut restored = situation("a b -w");
    restored.nodes[1].is_restored = true;
    assert_eq!(if_lost(&restored, "a").has_majority, No);
}

#[test]
fn uploads_that_the_parameter_refuses_do_not_count_against_survival() {
    let refusing = |nodes: &str| if_lost(&Situation { refuses_one_zone: true, ..situation(nodes) }, "a");
    assert_eq!((refusing("a a b b -w").uploads, refusing("a a b b -w").survives), (Refused, Yes));
    assert_eq!(refusing("a b c").uploads, TwoZones);
    let three_copies = if_lost(&Situation { replicas: 3, ..situation("a b c") }, "a");
    assert_eq!((three_copies.has_majority, three_copies.uploads, three_copies.survives), (Yes, Refused, No));
}

#[test]
fn full_disks_refuse_uploads() {
    let mut full = situation("a b -w");
    full.nodes[1].free_bytes = Some(0);
    assert_eq!(predict(&full).uploads, Refused);
    assert_eq!((if_lost(&full, "a").uploads, if_lost(&full, "a").survives), (Refused, No));
    assert_eq!(if_lost(&full, "b").uploads, OneZone);
}

#[test]
fn a_zone_whose_nodes_step_aside_counts_as_lost_for_uploads() {
    let mut full = situation("a b -w");
    (full.nodes[1].free_bytes, full.nodes[1].has_store_fault) = (Some(0), true);
    assert_eq!((predict(&full).uploads, if_lost(&full, "a").uploads), (OneZone, Refused));
    assert_eq!(predict(&Situation { refuses_one_zone: true, ..full }).uploads, Refused);
}

#[test]
fn a_zone_is_low_on_room_when_all_its_nodes_are() {
    for (free_bytes, is_low) in
        [([Some(5), Some(9)], true), ([Some(5), Some(FREE_BYTES)], false), ([Some(5), None], false)]
    {
        let mut tight = situation("a a b b -w");
        [tight.nodes[2].free_bytes, tight.nodes[3].free_bytes] = free_bytes;
        assert_eq!(kinds(&tight).contains(&LowOnRoom), is_low, "{free_bytes:?}");
    }
}

#[test]
fn files_without_a_running_holder_outside_the_zone_are_unavailable() {
    let files: [(&[u64], u64); 4] = [(&[1, 2], 1), (&[1, 3], 10), (&[2, 4], 100), (&[3, 4], 200)];
    for (nodes, lost, contents, bytes) in [
        ("a a b b -w", "a", 1, 1),
        ("a a b b -w", "b", 1, 200),
        ("a a b b -w", "witness 5", 0, 0),
        ("a a b bd -w", "a", 2, 101),
        // A leaving node still serves its copies.
        ("a a b bx -w", "a", 1, 1),
    ] {
        let found = if_lost(&with_files(nodes, &files), lost);
        assert_eq!((found.unavailable_contents, found.unavailable_bytes), (contents, bytes), "{nodes}: {lost}");
        assert_eq!(found.survives, Prediction::of(contents == 0), "{nodes}: {lost}");
    }
}

#[test]
fn the_repair_needs_room_on_nodes_that_can_take_each_copy() {
    let check = |nodes: &str, files: &[(&[u64], u64)], repair_bytes: u64, has_room: Prediction| {
        let found = if_lost(&with_files(nodes, files), "a");
        let expected = (repair_bytes, has_room, has_room);
        assert_eq!((found.repair_bytes, found.has_room, found.survives), expected, "{nodes}: {files:?}");
    };
    check("a a b b -w", &[(&[1, 3], 1_000), (&[2, 4], 1_000)], 2_000, Yes);
    // Both disks together have room, but node 3 already holds the file.
    check("a a b b -w", &[(&[1, 3], 1_001)], 1_001, No);
    // The only remaining node already holds everything.
    check("a b -w", &[(&[1, 2], 5_000)], 0, Yes);
    check("a b c", &[(&[1, 2], 1_000), (&[2, 3], 5_000)], 1_000, Yes);
    // Node 3 has room, but the copy must go to zone c.
    check("a b b c -w", &[(&[1, 2], 1_001)], 1_001, No);
    check("a b c c -w", &[(&[1, 2], 1_001)], 1_001, Yes);
    // Each pair of nodes has room, but all three together have not.
    check("a b bl bl -w", &[(&[1, 2], 1_100), (&[1, 3], 1_100), (&[1, 4], 1_100)], 3_300, No);
    // A leaving node takes no copy, and its own copies must move.
    check("a a b bx -w", &[(&[1, 4], 1_001)], 1_001, No);
}

#[test]
fn the_repair_of_one_node_may_use_the_headroom() {
    for (nodes, survives) in [("- - -", Yes), ("a a b b -w", Yes), ("a b c", No)] {
        let mut tight = with_files(nodes, &[(&[1, 3], 10)]);
        for node in &mut tight.nodes {
            node.headroom_bytes = FREE_BYTES;
        }
        let found = Remainder::without(&tight, &BTreeSet::from([NodeId(1)])).outlook_with(None);
        assert_eq!(found.survives, survives, "{nodes}");
        assert_eq!(found.free_bytes >= Some(found.repair_bytes), found.has_room == Yes, "{nodes}");
    }
}

#[test]
fn the_repair_leaves_the_headroom_to_uploads() {
    let mut tight = with_files("a a b b -w", &[(&[1, 3], 10)]);
    tight.nodes[3].headroom_bytes = FREE_BYTES - 9;
    let found = if_lost(&tight, "a");
    assert_eq!((found.has_room, found.free_bytes, found.uploads), (No, Some(FREE_BYTES + 9), OneZone));
}

#[test]
fn an_unreported_disk_is_unknown_and_never_fine() {
    let mut silent = with_files("a a b b -w", &[(&[1, 3], 10)]);
    silent.nodes[3].free_bytes = None;
    let found = if_lost(&silent, "a");
    assert_eq!((found.has_majority, found.has_room, found.survives, found.free_bytes), (Yes, Unknown, Unknown, None));
    assert_eq!(found.reasons, ["the free disk space of node 4 is unknown"]);
    assert_eq!(if_lost(&silent, "b").survives, Yes);
    assert_eq!(kinds(&silent), [LossUnknown, LossUnknown]);
    // A disk that is known to be too small decides the answer.
    silent.holdings.push(HeldContents { holders: vec![NodeId(2), NodeId(4)], contents: 1, bytes: FREE_BYTES + 1 });
    assert_eq!(if_lost(&silent, "a").survives, No);
}

#[test]
fn a_node_without_a_zone_may_be_lost_with_any_zone() {
    let found = if_lost(&situation("a b -"), "a");
    assert_eq!((found.has_majority, found.uploads, found.survives), (Unknown, UploadOutlook::Unknown, Unknown));
    assert_eq!(found.reasons, ["the zone of node 3 is unknown"]);
    assert_eq!(if_lost(&situation("a a -"), "a").survives, No);
}

#[test]
fn a_node_without_a_majority_predicts_nothing() {
    let cut_off = Situation { is_current: false, ..situation("a a bd bd -w") };
    let view = predict(&cut_off);
    assert_eq!(view.uploads, UploadOutlook::Unknown);
    assert!(view.zones.iter().all(|zone| (zone.if_lost.survives, zone.if_lost.has_majority) == (Unknown, Unknown)));
    assert_eq!(kinds(&cut_off), [NotCurrent]);
}

#[test]
fn weak_layouts_and_lost_zones_are_reported() {
    for (nodes, expected) in [
        ("- - -w", vec![]),
        ("a a a", vec![]),
        ("a b -w", vec![]),
        ("a a b b -w", vec![]),
        ("a b c", vec![]),
        ("a b -w -lx", vec![]),
        ("a b -", vec![NodesWithoutZone]),
        ("- - cw", vec![NodesWithoutZone]),
        ("a a b bl", vec![NoThirdPlace, LossNotSurvived]),
        ("a b aw", vec![WitnessInDataZone, LossNotSurvived]),
        ("a a b bd -w", vec![LossNotSurvived]),
        ("a a b b -wd", vec![ZoneDown, LossNotSurvived, LossNotSurvived]),
        ("a a bd bd -w", vec![ZoneDown, UploadsInOneZone, LossNotSurvived, LossNotSurvived]),
        ("a b cd", vec![ZoneDown, LossNotSurvived, LossNotSurvived]),
    ] {
        assert_eq!(kinds(&situation(nodes)), expected, "{nodes}");
    }
    assert!(predict(&situation("- - -w")).zones.is_empty());
    assert_eq!(kinds(&Situation { refuses_one_zone: true, ..situation("a a a") }), [ZoneProblemKind::OnlyOneZone]);
    assert_eq!(kinds(&Situation { contents_short_of_zones: 3, ..situation("a b c") }), [ShortOfZones]);
}

#[test]
fn problems_name_the_zone_and_the_cause() {
    let problems = predict(&Situation { refuses_one_zone: true, ..situation("a a bd bd -w") }).problems;
    let found: Vec<_> = problems.iter().map(|problem| (problem.level, problem.detail.as_str())).collect();
    let expected = [
        (FindingLevel::Failed, "zone b is down or cut off"),
        (FindingLevel::Failed, "uploads are refused, because too few zones or nodes can store their copies"),
        (FindingLevel::Warning, "if zone a is lost now: no majority would remain (votes: 1 left, 3 needed)"),
        (FindingLevel::Warning, "if witness 5 is lost now: no majority would remain (votes: 2 left, 3 needed)"),
    ];
    assert_eq!(found, expected);
    assert!(problems[1].remedy.ends_with("flotilla param set Files.zoneLoss accept"));
}

#[test]
fn the_remedy_for_a_loss_fits_its_cause() {
    for (situation, remedy) in [
        (situation("a a b bd -w"), "start node 4"),
        (situation("a a b b"), "let a witness vote"),
        (with_files("a a b b -w", &[(&[1, 2], 1)]), "wait until the files are copied"),
        (with_files("a a b b -w", &[(&[1, 3], FREE_BYTES + 1)]), "free up or enlarge the disks"),
    ] {
        let found = predict(&situation).problems.into_iter().find(|problem| problem.kind == LossNotSurvived).unwrap();
        assert!(found.remedy.starts_with(remedy), "{found:?}");
    }
}

#[test]
fn there_is_no_room_if_no_full_node_remains() {
    let found = if_lost(&situation("a a bd bd -w"), "a");
    assert_eq!((found.has_room, found.reasons.len()), (No, 1), "{found:?}");
}

#[test]
fn one_sentence_says_which_losses_are_survived() {
    for (situation, expected) in [
        (situation("-"), "not survive the loss of its only full node."),
        (situation("- -"), "not survive the loss of a node: no majority"),
        (situation("- - -"), "would survive the loss of any one node."),
        (situation("- - -d"), "not survive the loss of another node: no majority"),
        (situation("a b -w"), "any one node, or of a whole zone."),
        (situation("a a b"), "any one node, but not of zone a."),
        (with_files("- - -", &[(&[2], 1)]), "not survive the loss of ft2: 1 file would be unavailable."),
        (Situation { refuses_one_zone: true, ..situation("a b -w") }, "without zone a or zone b, it would refuse"),
        (Situation { is_current: false, ..situation("- - -") }, "may be outdated"),
    ] {
        let sentence = survival::assess(&situation, None, |node| format!("ft{node}")).sentence;
        assert!(sentence.contains(expected), "{sentence}");
    }
}

#[test]
fn a_silent_witness_makes_survival_unknown() {
    let doubt = survival::doubt_about(NodeId(3), None);
    let found = survival::assess(&situation("- - -w"), doubt.as_deref(), |node| format!("ft{node}"));
    assert_eq!(found.sentence, "It is unknown what the cluster would survive: node 3 did not answer.");
}
