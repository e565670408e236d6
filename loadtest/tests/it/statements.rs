//! The short form of `statements`.

use std::process::Command;

use serde_json::Value;

#[test]
fn every_statement_of_every_route_reaches_its_folder() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_flotilla-loadtest"));
    command.args(["statements", "--files", "8", "--partners", "4", "--runs", "1", "--json"]);
    let output = command.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let figures: Vec<Value> = serde_json::from_slice(&output.stdout).unwrap();
    let verified = figures.iter().find(|figure| figure["name"] == "statements found in the right folder").unwrap();
    assert_eq!(verified["median"], 48.0);
}
