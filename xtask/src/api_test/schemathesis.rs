//! Installs Schemathesis into the target folder and runs it.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};
use serde_json::Value;

use super::node::Node;
use crate::needs;
use crate::step::{run, works};

/// Pinned, so that a new release cannot fail an old commit.
const VERSION: &str = "4.32.5";

/// A dedicated Python virtual environment.
fn folder() -> PathBuf {
    Path::new("target/tools").join(format!("schemathesis-{VERSION}"))
}

pub(super) fn install_missing() -> Result<PathBuf> {
    let program = folder().join("bin/schemathesis");
    let probe = || {
        let mut command = Command::new(&program);
        command.arg("--version");
        command
    };
    if works(probe()) {
        return Ok(program);
    }
    needs::python()?;
    let mut venv = Command::new("python3");
    venv.args(["-m", "venv", "--clear"]).arg(folder());
    run("create a virtual environment for schemathesis", venv)?;
    let mut pip = Command::new(folder().join("bin/pip"));
    pip.args(["install", "--quiet", "--disable-pip-version-check"]).arg(format!("schemathesis=={VERSION}"));
    run("install schemathesis", pip)?;
    Ok(program)
}

pub(super) fn command(program: &Path, node: &Node, examples: u32, seed: u64) -> Result<Command> {
    let configuration = node.folder().join("schemathesis.toml");
    // Pass the token in a file in the node's folder, because every user can see a command line.
    std::fs::write(&configuration, settings(&node.token()?)).context("cannot write the schemathesis settings")?;
    // Schemathesis writes files to its working directory.
    let mut command = Command::new(std::path::absolute(program)?);
    command.current_dir(node.folder()).arg("--config-file").arg(&configuration).arg("run");
    let file = node.folder().join("openapi.json");
    std::fs::write(&file, description()?).context("cannot write the OpenAPI document")?;
    // Skip TLS verification, because the requests also change the CA.
    command.arg(file).args(["--url", &node.url, "--tls-verify", "false"]);
    command.arg("--max-examples").arg(examples.to_string()).arg("--seed").arg(seed.to_string());
    command.args(["--request-timeout", "30"]);
    Ok(command)
}

/// The OpenAPI document without HTTP Basic and without streams. Trying a wrong password on each operation would soon hit the limit on
/// failed logins, and a stream never ends.
fn description() -> Result<String> {
    let text = std::fs::read_to_string("docs/reference/openapi.json").context("cannot read the OpenAPI document")?;
    let mut description: Value = serde_json::from_str(&text)?;
    let paths = description["paths"].as_object_mut().context("the OpenAPI document has no paths")?;
    for path in paths.values_mut().filter_map(Value::as_object_mut) {
        path.retain(|_, operation| operation["responses"]["200"]["content"].get("text/event-stream").is_none());
    }
    for operation in paths.values_mut().filter_map(Value::as_object_mut).flat_map(|path| path.values_mut()) {
        if let Some(ways) = operation.get_mut("security").and_then(Value::as_array_mut) {
            ways.retain(|way| way.get("basic").is_none());
        }
    }
    Ok(description.to_string())
}

/// The Schemathesis settings: which checks run, and with which credentials.
fn settings(token: &str) -> String {
    format!(
        "warnings = false

[auth.openapi.bearer]
bearer = \"{token}\"

[cache]
enabled = false

[generation]
database = \"none\"
with-security-parameters = false

[checks]
enabled = false

[checks.not_a_server_error]
enabled = true
expected-statuses = [\"2xx\", \"3xx\", \"4xx\", 503]

[checks.status_code_conformance]
enabled = true

[checks.content_type_conformance]
enabled = true

[checks.response_headers_conformance]
enabled = true

[checks.response_schema_conformance]
enabled = true

[checks.negative_data_rejection]
enabled = true

[checks.unsupported_method]
enabled = true

[checks.allow_header_conformance]
enabled = true

[checks.ignored_auth]
enabled = true
"
    )
}
