//! Small files with a known verdict. A tool that has lost its settings, or skips its files, would otherwise pass every script.

use std::path::Path;

use anyhow::{Context, Result, ensure};

use super::files::Script;
use super::tools::Tool;
use super::{SCRATCH, SETTINGS};

struct Sample {
    /// The name determines the language and the runtime, as it does for real scripts.
    name: &'static str,
    source: &'static str,
    /// Text that the report must contain. `None` for a clean sample, which the report must not mention.
    fault: Option<&'static str>,
}

const fn clean(name: &'static str, source: &'static str) -> Sample {
    Sample { name, source, fault: None }
}

const fn faulty(name: &'static str, source: &'static str, fault: &'static str) -> Sample {
    Sample { name, source, fault: Some(fault) }
}

const FOR_BROWSER: &str = "document.title = 'a';\n";
const FOR_NODE: &str = "process.exitCode = 1;\n";
const TYPED_PYTHON: &str = "def same(value: int) -> int:\n    return value\n";

fn samples(tool: Tool) -> Vec<Sample> {
    match tool {
        Tool::Eslint => vec![
            clean("clean.js", FOR_BROWSER),
            clean("clean.mjs", FOR_NODE),
            faulty("faulty.js", FOR_NODE, "'process' is not defined"),
            faulty("faulty.mjs", FOR_BROWSER, "'document' is not defined"),
        ],
        // Only the strict mode of each type checker finds these faults.
        Tool::Tsc => vec![
            clean("clean.js", FOR_BROWSER),
            clean("clean.mjs", FOR_NODE),
            faulty("faulty.js", "document.querySelector('a').click();\n", "TS2531"),
            faulty("faulty.mjs", "export const same = (value) => value;\n", "TS7006"),
        ],
        Tool::Mypy => vec![
            clean("clean.py", TYPED_PYTHON),
            faulty("faulty.py", "def same(value):\n    return value\n", "no-untyped-def"),
        ],
        Tool::Ruff => vec![clean("clean.py", TYPED_PYTHON), faulty("faulty.py", "import os\n", "imported but unused")],
        Tool::ShellCheck => {
            vec![clean("clean.sh", "#!/bin/sh\nls \"$1\"\n"), faulty("faulty.sh", "#!/bin/sh\nls $1\n", "SC2086")]
        }
    }
}

/// Fails unless the tool finds the fault of each faulty sample and accepts each clean one.
pub(super) fn check(tool: Tool) -> Result<()> {
    let folder = Path::new(SCRATCH).join("samples").join(tool.to_string());
    std::fs::create_dir_all(&folder).with_context(|| format!("cannot create {}", folder.display()))?;
    let samples = samples(tool);
    let mut scripts = Vec::new();
    for Sample { name, source, .. } in &samples {
        let path = folder.join(name);
        std::fs::write(&path, source).with_context(|| format!("cannot write {}", path.display()))?;
        scripts
            .push(Script::recognise(&path, source).with_context(|| format!("{name} is not recognised as a script"))?);
    }
    let report = tool.report(&scripts, &[])?;
    for Sample { name, fault, .. } in samples {
        let (is_correct, mistake) = match fault {
            Some(fault) => (report.contains(fault), format!("does not report \"{fault}\" in")),
            None => (!report.contains(name), "rejects".to_owned()),
        };
        let path = folder.join(name);
        ensure!(
            is_correct,
            "{tool} {mistake} the sample {}; check the settings in {SETTINGS}\n{report}",
            path.display()
        );
    }
    Ok(())
}
