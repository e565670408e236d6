//! The single build that all steps share.
//!
//! Cargo builds a library with the features that the selected packages request. `crates/base/features` makes the program request every
//! feature that any test needs, so every package selection that includes the program shares the compiled libraries.
//!
//! Our own crates are shared with plain `cargo run` too. Each is compiled twice anyway: as a library, and with its unit tests.
//! `xtask/wrappers/compiler.sh` gives only the second compilation to clippy, which would switch off the first optimisations of rustc.
//! Cargo keeps separate results for each `RUSTC_WORKSPACE_WRAPPER` and each value of `incremental`, but not for each `RUSTC_WRAPPER`.

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs};

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;

use crate::step::{add_component, cargo, describe, output_of, run};

/// The package of the program.
pub(crate) const PROGRAM: &str = "flotilla";
const WRAPPER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/wrappers/compiler.sh");

/// A cargo command that compiles our crates with clippy, so that building also lints.
pub(crate) fn checked_cargo(arguments: &[&str]) -> Command {
    with_clippy(cargo(arguments))
}

/// Configures a command that calls cargo to compile the same way as [`checked_cargo`].
pub(crate) fn with_clippy(mut command: Command) -> Command {
    command.env("RUSTC_WRAPPER", WRAPPER);
    // A contributor's own wrapper, such as sccache.
    if let Some(wrapper) = env::var_os("RUSTC_WRAPPER").filter(|wrapper| wrapper != WRAPPER) {
        command.env("LIBRARY_WRAPPER", wrapper);
    }
    // Contributors build again and again.
    if env::var_os("CARGO_INCREMENTAL").is_none()
        && let Ok(folder) = built("incremental")
    {
        command.env("INCREMENTAL_FOLDER", folder);
    }
    command
}

pub(crate) fn add_clippy() -> Result<()> {
    add_component("clippy", "clippy")
}

/// Builds the programs and examples with the same settings as the tests.
pub(crate) fn build() -> Result<()> {
    build_only(&["--workspace", "--bins", "--examples"])
}

/// The command of [`build`], plus all tests and the benchmark. A single command keeps all processors busy until the end.
pub(crate) fn with_tests() -> Result<Command> {
    add_clippy()?;
    Ok(checked_cargo(&["build", "--locked", "--workspace", "--bins", "--examples", "--tests", "--bench", "parts"]))
}

/// Builds the packages and targets selected by these cargo arguments.
pub(crate) fn build_only(selection: &[&str]) -> Result<()> {
    add_clippy()?;
    run("build", checked_cargo(&[&["build", "--locked"], selection].concat()))
}

/// The path of a program built by [`build`], such as `flotilla` or `examples/reference`.
pub(crate) fn built(name: &str) -> Result<PathBuf> {
    Ok(env::current_exe()?.with_file_name(name))
}

/// A program that was built with another profile than `dev`.
pub(crate) fn built_with(profile: &str, name: &str) -> Result<PathBuf> {
    Ok(built("..")?.join(profile).join(name))
}

/// After [`with_tests`], checks what Cargo has reused from builds without the wrapper: their warnings fail, and their tests are linted.
pub(crate) fn lint_reused() -> Result<()> {
    let output = output_of(with_tests()?.args(["--quiet", "--message-format=json"]))?;
    let mut has_removed_tests = false;
    for message in serde_json::Deserializer::from_slice(&output).into_iter::<Value>() {
        let message = message?;
        let diagnostic = &message["message"];
        ensure!(diagnostic["level"] != "warning", "{}", diagnostic["rendered"].as_str().unwrap_or("a warning"));
        if let Some(program) = message["executable"].as_str()
            && message["profile"]["test"] == true
            && !is_linted(Path::new(program))?
        {
            fs::remove_file(program).with_context(|| format!("cannot remove {program}"))?;
            has_removed_tests = true;
        }
    }
    if has_removed_tests { run("lint", with_tests()?) } else { Ok(()) }
}

/// Clippy adds its variable to the inputs of everything that it compiles.
fn is_linted(program: &Path) -> Result<bool> {
    let inputs = program.with_extension("d");
    let inputs = fs::read_to_string(&inputs).with_context(|| format!("cannot read {}", inputs.display()))?;
    Ok(inputs.contains("env-dep:CLIPPY_ARGS"))
}

/// After [`with_tests`], fails if plain `cargo run` or `cargo xtask` would compile anything again.
pub(crate) fn check_shared_libraries() -> Result<()> {
    for package in [PROGRAM, "xtask"] {
        let mut command = cargo(&["build", "--locked", "--quiet", "--message-format=json", "-p", package]);
        let mut cargo = command.stdout(Stdio::piped()).spawn().with_context(|| describe(&command))?;
        let messages = BufReader::new(cargo.stdout.take().context("standard output was not captured")?);
        if let Some(library) = first_compiled(messages.lines().map_while(Result::ok)) {
            cargo.kill()?;
            cargo.wait()?;
            bail!(
                "'cargo build -p {package}' does not share {library} with the tests\n\
                 compare 'cargo tree -e features -i LIBRARY' with '-p {package}' and with '--workspace', \
                 and add the missing features to crates/base/features/Cargo.toml"
            );
        }
        ensure!(cargo.wait()?.success(), "{} failed", describe(&command));
    }
    Ok(())
}

/// The first package that cargo's messages report as compiled rather than reused.
fn first_compiled(messages: impl Iterator<Item = String>) -> Option<String> {
    let mut messages = messages.filter_map(|line| serde_json::from_str::<Value>(&line).ok());
    let compiled = messages.find(|message| message["reason"] == "compiler-artifact" && message["fresh"] == false)?;
    Some(compiled["package_id"].as_str()?.rsplit('#').next()?.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_wrapper_lints_our_code_in_every_compilation_but_the_shared_one() {
        let clean = "pub fn is_blank(text: &str) -> bool { text.is_empty() }";
        let lint = "pub fn is_blank(text: &str) -> bool { text.len() == 0 }";
        let warning = "fn unused() {}";
        // The last column says whether clippy has run, or is `None` if the code is refused.
        let cases = [
            ("flotilla-mail", "src/lib.rs", "--test", clean, Some(true)),
            ("flotilla-mail", "src/lib.rs", "--test", lint, None),
            ("flotilla-mail", "example.rs", "--crate-type=lib", lint, None),
            ("flotilla-mail", "src/lib.rs", "--crate-type=lib", clean, Some(false)),
            ("flotilla-mail", "src/lib.rs", "--crate-type=lib", warning, None),
            ("serde", "src/lib.rs", "--crate-type=lib", warning, Some(false)),
        ];
        for (package, file, kind, source, expected) in cases {
            let folder = tempfile::tempdir().unwrap();
            fs::create_dir(folder.path().join("src")).unwrap();
            fs::write(folder.path().join(file), source).unwrap();
            let mut compiler = Command::new(WRAPPER);
            compiler.args(["rustc", "--crate-name=sample", file, kind, "--emit=metadata,dep-info"]);
            compiler.current_dir(&folder).env("CARGO_PKG_NAME", package).env_remove("INCREMENTAL_FOLDER");
            let output = compiler.output().unwrap();
            let found = output.status.success().then(|| is_linted(&folder.path().join("sample")).unwrap());
            assert_eq!(found, expected, "{package} {file} {kind} {source}: {output:?}");
        }
    }

    #[test]
    fn a_recompiled_library_is_reported() {
        let artifact = |id: &str, fresh: bool| {
            format!(r#"{{"reason":"compiler-artifact","package_id":"x#{id}","fresh":{fresh}}}"#)
        };
        let shared = [artifact("libc@0.2.1", true), r#"{"reason":"build-finished"}"#.to_owned()];
        assert_eq!(first_compiled(shared.clone().into_iter()), None);
        let more = shared.into_iter().chain([artifact("syn@2.0.1", false), artifact("serde@1.0.0", false)]);
        assert_eq!(first_compiled(more).as_deref(), Some("syn@2.0.1"));
    }
}
