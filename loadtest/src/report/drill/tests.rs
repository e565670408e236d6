use super::*;

const EFFECT: FaultEffect =
    FaultEffect { is_declared_lost: true, acknowledged_by_survivor: 60, acknowledged_by_lost_zone: 0 };

fn verified() -> Verified {
    Verified { files: 300, sends: 40, ..Verified::default() }
}

fn clean() -> DrillRecord {
    let round = |number| RoundRecord {
        number,
        started_at: "2026-01-02T03:04:05.678Z".to_owned(),
        fault: "killed".to_owned(),
        zone: "east".to_owned(),
        interruption_ms: Some(600.0 * f64::from(number)),
        effect: Some(EFFECT),
        verified: verified(),
        ..RoundRecord::default()
    };
    DrillRecord {
        version: VERSION,
        started_at: "2026-01-02T03:04:00Z".to_owned(),
        duration_s: 30.0,
        command: "flotilla-loadtest drill".to_owned(),
        program: "0.9.0".to_owned(),
        binary: "flotilla".to_owned(),
        binary_sha256: "0".repeat(64),
        machine: Machine::here(),
        layout: "two zones".to_owned(),
        links: vec![LinkRecord { name: "between the zones".to_owned(), round_trip_ms: 5, measured_ms: 5.4 }],
        load: "some uploads".to_owned(),
        not_tested: vec!["A power cut.".to_owned()],
        goal_ms: 2000,
        rounds_planned: 3,
        rounds: (1..=3).map(round).collect(),
        at_end: Some(verified()),
        digests: Some(Check { name: "all nodes have the same state".to_owned(), passed: true, detail: String::new() }),
        promotions_planned: 0,
        restores: Vec::new(),
        promotion: Some(PromotionRecord {
            files: 300,
            files_promised: 290,
            lost_as_announced: one(),
            ..PromotionRecord::default()
        }),
        failure: None,
    }
}

fn one() -> Vec<String> {
    vec!["a.bin".to_owned()]
}

#[test]
fn a_drill_without_a_loss_passes() {
    assert_eq!(
        clean().verdict(),
        "Passed: nothing was lost or delivered twice in 3 losses of a zone. \
         The time goal of 2.00 s was met in every round (median 1.20 s, longest 1.80 s)."
    );
    assert!(clean().has_passed() && clean().is_goal_met());
}

#[test]
fn each_finding_fails_its_own_check() {
    type Change = fn(&mut DrillRecord);
    let cases: [(&str, Change); 15] = [
        ("the links", |drill| drill.links[0].measured_ms = 0.3),
        ("every fault", |drill| drill.rounds[0].effect = Some(FaultEffect { is_declared_lost: false, ..EFFECT })),
        ("every fault", |drill| drill.rounds[1].effect = Some(FaultEffect { acknowledged_by_survivor: 0, ..EFFECT })),
        ("every fault", |drill| drill.rounds[2].effect = Some(FaultEffect { acknowledged_by_lost_zone: 1, ..EFFECT })),
        ("all nodes", |drill| drill.digests.as_mut().unwrap().passed = false),
        ("the forced promotion", |drill| drill.promotion.as_mut().unwrap().files_promised = 0),
        ("every acknowledged file", |drill| drill.rounds[1].verified.files_lost = one()),
        ("every acknowledged file", |drill| drill.at_end = Some(Verified { files_lost: one(), ..verified() })),
        ("every scheduled send", |drill| drill.rounds[0].verified.sends_lost = one()),
        ("no send arrived twice", |drill| drill.rounds[2].verified.sends_duplicated = one()),
        ("uploads continued", |drill| drill.rounds[2].failure = Some("no majority".to_owned())),
        ("uploads continued", |drill| drill.rounds.truncate(2)),
        ("uploads continued", |drill| drill.at_end = None),
        ("uploads continued", |drill| drill.failure = Some("the promotion was refused".to_owned())),
        ("the forced promotion", |drill| drill.promotion.as_mut().unwrap().lost_unannounced = one()),
    ];
    for (expected, change) in cases {
        let mut drill = clean();
        change(&mut drill);
        let failed: Vec<Check> = drill.checks().into_iter().filter(|check| !check.passed).collect();
        assert!(matches!(&failed[..], [check] if check.name.starts_with(expected)), "{expected}: {failed:?}");
        assert!(!drill.has_passed() && drill.verdict().starts_with("FAILED"), "{expected}");
        assert!(page::drill::html(&drill).contains("</h1><span class=\"verdict bad\">"), "{expected}");
    }
}

#[test]
fn a_drill_that_verified_nothing_fails() {
    let mut drill = clean();
    drill.rounds.iter_mut().for_each(|round| round.verified = Verified::default());
    drill.at_end = Some(Verified::default());
    assert_eq!(drill.checks().iter().filter(|check| !check.passed).count(), 3);
}

#[test]
fn repeated_reads_and_untested_cases_are_stated() {
    let mut drill = clean();
    drill.rounds[0].verified.files_late = one();
    assert!(drill.has_passed());
    for report in [summary(&drill, Path::new("out")), page::drill::html(&drill), json(&drill).unwrap()] {
        assert!(report.contains("1 reads had to be repeated: a.bin") && report.contains("A power cut."), "{report}");
    }
}

#[test]
fn a_long_wait_misses_the_goal_but_loses_nothing() {
    let mut drill = clean();
    drill.rounds[1].interruption_ms = Some(2010.0);
    assert!(drill.has_passed() && !drill.is_goal_met());
    assert!(drill.verdict().ends_with("was MISSED in 1 of 3 rounds (median 1.80 s, longest 2.01 s)."));
    assert!(summary(&drill, Path::new("out")).contains("2.01 s (missed)"));
    assert!(page::drill::html(&drill).contains("time goal MISSED"));
}

#[test]
fn the_files_name_a_loss_and_are_never_replaced() {
    let folder = tempfile::tempdir().unwrap();
    let mut drill = clean();
    drill.rounds[0].verified.files_lost = vec!["<a>.bin (byte 7 differs)".to_owned()];
    prepare_folder(folder.path()).unwrap();
    write(&drill, folder.path()).unwrap();
    let read = |name: &str| std::fs::read_to_string(folder.path().join(name)).unwrap();
    assert!(read(PAGE).contains("&lt;a&gt;.bin (byte 7 differs)"));
    let record: serde_json::Value = serde_json::from_str(&read(RECORD)).unwrap();
    assert!(record["passed"] == false && record["rounds"][0]["verified"]["files_lost"][0].is_string());
    let table = read("rounds.csv");
    assert_eq!(table.lines().nth(1), Some("1,2026-01-02T03:04:05.678Z,killed,east,false,600.0,0,60,340,1,0,,,,,"));
    assert!(table.lines().all(|line| line.split(',').count() == 16));
    assert!(prepare_folder(folder.path()).is_err() && write(&clean(), folder.path()).is_err());
}
