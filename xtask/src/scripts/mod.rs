//! Lints new JavaScript, Python and shell files. New JavaScript and Python files outside `tests` folders are also type-checked.
//!
//! The settings and the list of exempt files are in `xtask/linters`.
//!
//! | file | subject |
//! |---|---|
//! | `files` | which files are scripts, in which language, and which are exempt |
//! | `installation` | the pinned releases of the tools |
//! | `tools` | how each tool is called |
//! | `samples` | faulty and clean files that show whether a tool works |

mod files;
mod installation;
mod samples;
mod tools;

use std::path::Path;
use std::time::Instant;

use anyhow::{Context, Result, bail};

use crate::skipped::LeftOut;

const SETTINGS: &str = "xtask/linters";
/// The folder for samples, generated settings and caches.
const SCRATCH: &str = "target/scripts";

/// Runs every tool that is available. A finding takes precedence over a [`LeftOut`] error.
pub(crate) fn check() -> Result<()> {
    println!("\n==> scripts");
    let started = Instant::now();
    std::fs::create_dir_all(SCRATCH).with_context(|| format!("cannot create {SCRATCH}"))?;
    let list = Path::new(SETTINGS).join(files::EXEMPT_LIST);
    let list = std::fs::read_to_string(&list).with_context(|| format!("cannot read {}", list.display()))?;
    let exempt = files::exempt(&list);
    let (scripts, mut findings) = files::select_new(files::find_scripts()?, &exempt);
    let (tools, left_out) = installation::provide()?;
    for tool in tools {
        samples::check(tool)?;
        let count = scripts.iter().filter(|script| tool.reads(script)).count();
        let report = tool.report(&scripts, &exempt)?;
        println!("{tool}: self-test passed; new files: {count}");
        if !report.is_empty() {
            findings.push(format!("{tool} reports:\n{}", report.trim_end()));
        }
    }
    if !findings.is_empty() {
        bail!("scripts: fix these findings, then run `cargo xtask scripts`\n\n{}", findings.join("\n\n"));
    }
    if let Some(left_out) = combine(&left_out) {
        return Err(left_out.into());
    }
    println!("==> scripts: passed in {:.1} s", started.elapsed().as_secs_f64());
    Ok(())
}

fn combine(left_out: &[LeftOut]) -> Option<LeftOut> {
    let joined = |part: fn(&LeftOut) -> &str, separator| left_out.iter().map(part).collect::<Vec<_>>().join(separator);
    (!left_out.is_empty()).then(|| LeftOut {
        checks: format!("the check of new scripts with {}", joined(|tool| &tool.checks, ", ")),
        cause: joined(|tool| &tool.cause, "; "),
        remedy: joined(|tool| &tool.remedy, " && "),
    })
}
