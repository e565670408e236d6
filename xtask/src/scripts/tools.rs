//! The five tools: which scripts each one reads, and its command line.

use std::fmt;
use std::path::{Path, PathBuf, absolute};
use std::process::Command;

use anyhow::{Context, Result};

use super::files::{Language, Runtime, Script};
use super::installation::{NODE_FOLDER, PYTHON_FOLDER};
use super::{SCRATCH, SETTINGS};
use crate::step::describe;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tool {
    Eslint,
    Tsc,
    Ruff,
    Mypy,
    ShellCheck,
}

impl fmt::Display for Tool {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Eslint => "ESLint",
            Self::Tsc => "tsc",
            Self::Ruff => "ruff",
            Self::Mypy => "mypy",
            Self::ShellCheck => "ShellCheck",
        })
    }
}

impl Tool {
    pub(super) fn reads(self, script: &Script) -> bool {
        match (self, script.language) {
            (Self::Eslint, Language::JavaScript(_))
            | (Self::Ruff, Language::Python)
            | (Self::ShellCheck, Language::Shell) => true,
            (Self::Tsc, Language::JavaScript(_)) | (Self::Mypy, Language::Python) => !script.is_test(),
            _ => false,
        }
    }

    /// The tool's findings in the scripts that it reads. The report is empty only if they all pass.
    pub(super) fn report(self, scripts: &[Script], exempt: &[&str]) -> Result<String> {
        let scripts: Vec<_> = scripts.iter().filter(|script| self.reads(script)).collect();
        let batches: Vec<Vec<&Script>> = match self {
            // Scripts in different folders may share a name, which mypy refuses within one run.
            Self::Mypy => scripts.into_iter().map(|script| vec![script]).collect(),
            Self::Eslint | Self::Tsc => {
                let (browser, node) = scripts.into_iter().partition(|script| runtime(script) == "browser");
                vec![browser, node]
            }
            Self::Ruff | Self::ShellCheck => vec![scripts],
        };
        let mut report = String::new();
        for batch in batches.iter().filter(|batch| !batch.is_empty()) {
            let findings = findings(self.command(batch)?)?;
            report += &if self == Self::Tsc { without_exempt(&findings, exempt) } else { findings };
        }
        Ok(report)
    }

    /// The command for a batch of at least one script. All JavaScript of a batch has the same runtime.
    fn command(self, batch: &[&Script]) -> Result<Command> {
        let node_modules = Path::new(NODE_FOLDER).join("node_modules");
        let python_programs = Path::new(PYTHON_FOLDER).join("bin");
        let mut command = Command::new(match self {
            Self::Eslint => node_modules.join(".bin/eslint"),
            Self::Tsc => node_modules.join(".bin/tsc"),
            Self::Ruff => python_programs.join("ruff"),
            Self::Mypy => python_programs.join("mypy"),
            Self::ShellCheck => "shellcheck".into(),
        });
        let settings = |name: &str| Path::new(SETTINGS).join(name);
        // Prefix the names with `./`, so that none looks like an option.
        let paths = batch.iter().map(|script| Path::new(".").join(&script.path));
        match self {
            Self::Eslint => {
                command.env("NODE_PATH", absolute(node_modules)?).env("SCRIPT_RUNTIME", runtime(batch[0]));
                command.args(["--max-warnings=0", "--config"]).arg(settings("eslint.config.cjs")).args(paths)
            }
            Self::Tsc => command.args(["--pretty", "false", "--project"]).arg(write_project(batch)?),
            Self::Ruff => {
                command.args(["check", "--no-cache", "--output-format=concise", "--config"]);
                command.arg(settings("ruff.toml")).args(paths)
            }
            Self::Mypy => command.args(["--no-error-summary", "--config-file"]).arg(settings("mypy.ini")).args(paths),
            Self::ShellCheck => {
                command.env_remove("SHELLCHECK_OPTS");
                command.args(["--norc", "--format=gcc", "--external-sources", "--source-path=SCRIPTDIR"]).args(paths)
            }
        };
        Ok(command)
    }
}

/// The name of a JavaScript file's runtime in the settings.
fn runtime(script: &Script) -> &'static str {
    if script.language == Language::JavaScript(Runtime::Browser) { "browser" } else { "node" }
}

/// A project file that adds the scripts to the settings: tsc does not accept both on its command line.
fn write_project(batch: &[&Script]) -> Result<PathBuf> {
    let name = format!("tsconfig.{}.json", runtime(batch[0]));
    let files = batch.iter().map(|script| absolute(&script.path)).collect::<Result<Vec<_>, _>>()?;
    let files = serde_json::to_value(files).context("tsc requires file names in UTF-8")?;
    let settings = absolute(Path::new(SETTINGS).join(&name))?;
    let project = serde_json::json!({ "extends": settings.to_string_lossy(), "files": files });
    let path = Path::new(SCRATCH).join(name);
    std::fs::write(&path, project.to_string()).with_context(|| format!("cannot write {}", path.display()))?;
    Ok(path)
}

/// The output of a failed command, which is never empty, or an empty string if the command succeeds.
fn findings(mut command: Command) -> Result<String> {
    let line = describe(&command);
    let output = command.output().with_context(|| format!("cannot start {line}"))?;
    if output.status.success() {
        return Ok(String::new());
    }
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    // A tool that was killed by a signal may have printed only some of its findings.
    let is_complete = output.status.code().is_some() && !text.trim().is_empty();
    Ok(if is_complete { text } else { format!("{text}{line} exited with {}\n", output.status) })
}

/// tsc also reports errors in imported files. Each error begins with `PATH(LINE,COLUMN)` and continues on indented lines.
fn without_exempt(findings: &str, exempt: &[&str]) -> String {
    let mut is_exempt = false;
    let kept = findings.split_inclusive('\n').filter(|line| {
        if !line.starts_with(' ') {
            is_exempt = exempt.iter().any(|path| line.strip_prefix(path).is_some_and(|rest| rest.starts_with('(')));
        }
        !is_exempt
    });
    kept.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tests_are_linted_but_not_type_checked() {
        let cases: [(&str, &[Tool]); 6] = [
            ("a.js", &[Tool::Eslint, Tool::Tsc]),
            ("tests/a.js", &[Tool::Eslint]),
            ("a.py", &[Tool::Ruff, Tool::Mypy]),
            ("tests/a.py", &[Tool::Ruff]),
            ("a.sh", &[Tool::ShellCheck]),
            ("tests/a.sh", &[Tool::ShellCheck]),
        ];
        let all = [Tool::Eslint, Tool::Tsc, Tool::Ruff, Tool::Mypy, Tool::ShellCheck];
        for (path, expected) in cases {
            let script = Script::recognise(Path::new(path), "").unwrap();
            assert_eq!(all.into_iter().filter(|tool| tool.reads(&script)).collect::<Vec<_>>(), expected, "{path}");
        }
    }

    #[test]
    fn type_errors_in_exempt_files_are_dropped() {
        let old = "old.js(1,2): error\n  detail\n";
        let new = "old.js.mjs(3,4): error\n  detail\nerror TS5083\n";
        assert_eq!(without_exempt(&format!("{old}{new}{old}"), &["old.js"]), new);
    }

    #[test]
    fn a_failure_without_output_is_a_finding() {
        assert!(findings(Command::new("false")).unwrap().contains("false exited with"));
        assert_eq!(findings(Command::new("true")).unwrap(), "");
    }
}
