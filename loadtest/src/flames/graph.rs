//! Draws a flame graph. A frame's width is its share of the samples, and its callers are below it.

use std::io::{BufWriter, Cursor};
use std::path::Path;

use anyhow::{Context, Result, ensure};
use inferno::collapse::Collapse;
use inferno::collapse::perf::Folder;
use inferno::flamegraph::{self, Options, TextTruncateDirection};

use super::symbol::short;

/// Narrower frames would be invisible and would only make the file larger.
const WIDTH_PERCENT_MIN: f64 = 0.5;

/// Writes the flame graph and returns its number of samples. `script` is the output of `perf script`.
pub(super) fn draw(title: &str, script: &[u8], file: &Path) -> Result<u64> {
    let mut folded = Vec::new();
    Folder::default().collapse(Cursor::new(script), &mut folded).context("cannot read the stacks")?;
    let folded = String::from_utf8_lossy(&folded);
    let mut lines: Vec<String> = folded.lines().map(shortened).collect();
    lines.sort_unstable();
    let count = lines.iter().filter_map(|line| line.rsplit_once(' ')?.1.parse::<u64>().ok()).sum();
    ensure!(
        count > 0,
        "no samples were recorded: check that kernel.perf_event_paranoid lets this user sample processes"
    );

    let mut options = Options::default();
    options.title = title.to_owned();
    options.subtitle = Some(format!("{count} samples, by thread; click a frame to zoom in"));
    options.count_name = "samples".to_owned();
    options.min_width = WIDTH_PERCENT_MIN;
    options.hash = true;
    options.text_truncate_direction = TextTruncateDirection::Left;
    let out = std::fs::File::create(file).with_context(|| format!("cannot write {}", file.display()))?;
    flamegraph::from_lines(&mut options, lines.iter().map(String::as_str), BufWriter::new(out))?;
    Ok(count)
}

fn shortened(line: &str) -> String {
    let (stack, count) = line.rsplit_once(' ').unwrap_or((line, ""));
    let frames: Vec<String> = stack.split(';').map(short).collect();
    format!("{} {count}", frames.join(";"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SCRIPT: &str = "\
gateway 10/11 100.5: cpu-clock:ppp: 
\t      401000 <T as core::fmt::Display>::fmt (/bin/flotilla)
\t      402000 work<A,B> (/bin/flotilla)

gateway 10/11 100.6: cpu-clock:ppp: 
\t      402000 work<A,B> (/bin/flotilla)

";

    #[test]
    fn samples_become_frames() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("flames.svg");
        assert_eq!(draw("A <load>", SCRIPT.as_bytes(), &file).unwrap(), 2);
        let picture = std::fs::read_to_string(file).unwrap();
        for part in ["A &lt;load&gt;", "work (2 samples, 100.00%)", "T::fmt (1 samples, 50.00%)", "gateway (2 samples"]
        {
            assert!(picture.contains(part), "{part} is missing in {picture}");
        }
    }

    #[test]
    fn a_profile_without_samples_is_an_error() {
        let dir = tempfile::tempdir().unwrap();
        let error = draw("none", b"", &dir.path().join("flames.svg")).unwrap_err().to_string();
        assert!(error.contains("no samples"), "{error}");
    }
}
