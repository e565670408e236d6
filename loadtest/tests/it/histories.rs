//! The short form of the model-based test, against three real nodes.

use std::process::Command;

#[test]
fn random_histories_agree_with_the_reference_while_nodes_fail() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_flotilla-loadtest"));
    let output = command.args(["histories", "--count", "40", "--seed", "1"]).output().unwrap();
    let shown = String::from_utf8_lossy(&output.stdout);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{shown}\n{errors}");
    assert!(shown.starts_with("40 histories") && shown.contains("every response matches"), "{shown}");
    assert!(shown.contains("quota refusals") && shown.contains("refused conflicts"), "{shown}");
    assert!(!shown.contains(", 0 node failures"), "{shown}");
}
