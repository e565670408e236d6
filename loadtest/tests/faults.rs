//! Random rounds of faults against real nodes. Like all tests with `cable` in their names, they need network namespaces and thus root.

use std::path::Path;
use std::process::Command;

#[test]
fn chaos_rounds_with_cable_faults_pass() {
    let program = Path::new(env!("CARGO_BIN_EXE_flotilla-loadtest"));
    assert!(program.with_file_name("flotilla").exists(), "build the workspace's programs first");
    let folder = tempfile::tempdir().unwrap();
    let mut command = Command::new(program);
    command.args(["chaos", "--rounds", "2", "--seed", "1", "--only", "kill,cut"]);
    let output = command.arg("--report").arg(folder.path().join("report")).output().unwrap();
    let (shown, errors) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "{shown}\n{errors}");
    assert!(shown.contains("2 rounds") && shown.contains("every promise was kept"), "{shown}");
    assert!(shown.contains(" appends") && shown.contains(" broken connections"), "{shown}");
}
