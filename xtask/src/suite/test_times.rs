//! The times of single tests. `xtask/wrappers/test.sh` appends a row for each test to a file, which is kept for comparisons.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result, bail};

use crate::build::built;

const WRAPPER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/wrappers/test.sh");
const HEADER: &str = "crate\ttest\telapsed_s\tuser_s\tsystem_s\n";
const SLOWEST_SHOWN: usize = 15;

pub(super) struct TestTimes {
    file: PathBuf,
}

struct TestTime {
    name: String,
    elapsed_s: f64,
    /// Includes the nodes and other programs that the test has waited for.
    processor_s: f64,
}

impl TestTimes {
    /// Starts the file with the next free number in `target/test-times`.
    pub(super) fn create() -> Result<Self> {
        let folder = built("../test-times")?;
        fs::create_dir_all(&folder).with_context(|| format!("cannot create {}", folder.display()))?;
        let folder = folder.canonicalize()?;
        let mut files = (1..u32::MAX).map(|number| folder.join(format!("{number}.tsv")));
        let file = files.find(|file| !file.exists()).context("no number is free")?;
        fs::write(&file, HEADER).with_context(|| format!("cannot write {}", file.display()))?;
        Ok(Self { file })
    }

    pub(super) fn collect_from(&self, nextest: &mut Command) {
        nextest.args(["--config", &format!("target.\"cfg(unix)\".runner=[{WRAPPER:?}]")]).env("TEST_TIMES", &self.file);
    }

    pub(super) fn print_slowest(&self) -> Result<()> {
        let mut tests = self.read()?;
        tests.sort_by(|a, b| b.elapsed_s.total_cmp(&a.elapsed_s));
        println!("\n==> slowest tests; the times of all {} are in {}", tests.len(), self.file.display());
        println!("{:>10} {:>10}", "elapsed", "processor");
        for TestTime { name, elapsed_s, processor_s } in tests.iter().take(SLOWEST_SHOWN) {
            println!("{elapsed_s:>8.1} s {processor_s:>8.1} s  {name}");
        }
        Ok(())
    }

    fn read(&self) -> Result<Vec<TestTime>> {
        let file = self.file.display();
        let text = fs::read_to_string(&self.file).with_context(|| format!("cannot read {file}"))?;
        text.lines()
            .skip(1)
            .map(|row| parse(row).with_context(|| format!("{file} has the invalid row {row:?}")))
            .collect()
    }
}

fn parse(row: &str) -> Result<TestTime> {
    let [package, test, elapsed, user, system] = row.split('\t').collect::<Vec<_>>()[..] else {
        bail!("a row has five columns");
    };
    // Bash writes the decimal separator of the user's language.
    let seconds = |text: &str| text.replace(',', ".").parse::<f64>();
    Ok(TestTime {
        name: format!("{package} {test}"),
        elapsed_s: seconds(elapsed)?,
        processor_s: seconds(user)? + seconds(system)?,
    })
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn each_test_keeps_its_result_and_gets_one_row() {
        let folder = tempfile::tempdir().unwrap();
        let times = TestTimes { file: folder.path().join("1.tsv") };
        fs::write(&times.file, HEADER).unwrap();
        let program = folder.path().join("tests");
        fs::write(&program, "#!/bin/sh\necho reason >&2\ncase $2 in fails) exit 101;; dies) kill -9 $$;; esac")
            .unwrap();
        fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();

        let cases = [("--list", "", 0), ("--exact", "passes", 0), ("--exact", "fails", 101), ("--exact", "dies", 137)];
        for (flag, test, code) in cases {
            let mut wrapper = Command::new(WRAPPER);
            wrapper.arg(&program).args([flag, test]).env("TEST_TIMES", &times.file).env("CARGO_PKG_NAME", "mail");
            let output = wrapper.output().unwrap();
            assert_eq!(output.status.code(), Some(code), "{test}");
            assert!(String::from_utf8_lossy(&output.stderr).contains("reason"), "{test}");
        }

        let names: Vec<String> = times.read().unwrap().into_iter().map(|test| test.name).collect();
        assert_eq!(names, ["mail passes", "mail fails", "mail dies"]);
    }

    #[test]
    fn processor_time_is_user_and_system_time_in_any_language() {
        let time = parse("mail\ta::b\t9,500\t1,250\t0.500").unwrap();
        assert_eq!(time.elapsed_s, 9.5);
        assert_eq!(time.processor_s, 1.75);
        assert!(parse("mail\ta::b\t9.5").is_err());
    }
}
