//! Random rounds of faults, and the loss of a zone, against real nodes. Like all tests with `cable` in their names, they need network
//! namespaces and thus root.
//!
//! These tests share the machine with others, so they check safety and progress. `cargo xtask bench` judges the times.

use std::path::Path;
use std::process::Command;

#[test]
fn chaos_rounds_with_cable_faults_pass() {
    let program = Path::new(env!("CARGO_BIN_EXE_flotilla-loadtest"));
    assert!(program.with_file_name("flotilla").exists(), "build the workspace's programs first");
    let folder = tempfile::tempdir().unwrap();
    let mut command = Command::new(program);
    command.args(["chaos", "--rounds", "2", "--seed", "1", "--only", "kill,cut", "--rate", "0.4", "--untimed"]);
    let output = command.arg("--report").arg(folder.path().join("report")).output().unwrap();
    let shown = String::from_utf8_lossy(&output.stdout);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{shown}\n{errors}");
    assert!(shown.contains("2 rounds") && shown.contains("every promise was kept"), "{shown}");
    assert!(shown.contains(" appends") && shown.contains(" broken connections"), "{shown}");
}

#[test]
fn a_drill_with_each_cable_fault_loses_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_flotilla-loadtest"));
    command.args(["drill", "--rounds", "4", "--rate", "1", "--goal-ms", "30000", "--json"]);
    let output = command.arg("--report").arg(folder.path()).output().unwrap();
    let shown = String::from_utf8_lossy(&output.stdout);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{shown}\n{errors}");
    let drill: serde_json::Value = serde_json::from_str(&shown).unwrap();
    assert!(drill["passed"] == true, "{shown}");
    let rounds = drill["rounds"].as_array().unwrap();
    let faults: Vec<_> = rounds.iter().map(|round| round["fault"].as_str().unwrap()).collect();
    assert_eq!(faults, ["killed", "cut off", "cut one way (outgoing)", "cut from the other zone"]);
    let longest_ms = rounds.iter().map(|round| round["interruption_ms"].as_f64().unwrap()).fold(0.0, f64::max);
    assert_eq!(drill["is_goal_met"], longest_ms <= 30_000.0, "{shown}");
    for round in rounds {
        let is_positive = |count: &serde_json::Value| count.as_u64().is_some_and(|count| count > 0);
        assert!(is_positive(&round["verified"]["files"]) && is_positive(&round["verified"]["sends"]), "{round}");
        assert!(is_positive(&round["effect"]["acknowledged_by_survivor"]), "{round}");
    }
    assert!(folder.path().join("report.html").exists() && folder.path().join("node-5.log").exists());
}
