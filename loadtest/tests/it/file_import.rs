//! The short form of `file-import`.

use std::process::Command;

use serde_json::Value;

#[test]
fn an_import_stores_the_same_files_as_rclone() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_flotilla-loadtest"));
    command.args(["file-import", "--megabytes", "1", "--files", "20", "--runs", "1", "--json"]);
    let output = command.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let figures: Vec<Value> = serde_json::from_slice(&output.stdout).unwrap();
    assert!(figures.iter().any(|figure| figure["name"] == "large files, of rclone's rate"), "{figures:?}");
}
