//! The page header, which shows the run, its result and its main figures, and the footer, which explains the charts.

use std::fmt::Write;

use super::super::run::Run;
use super::super::units::{NOTHING, count, duration, latency, number, number_or_nothing};
use super::{Section, text};

pub(super) fn header(run: &Run, sections: &[Section]) -> String {
    let mut html = String::new();
    // Writing to a string does not fail.
    let _ = write!(
        html,
        "<header>\n<p class=\"kind\">Flotilla load test</p>\n<div class=\"title\"><h1>{}</h1>{}</div>\n",
        text(&run.scenario),
        verdict(run)
    );
    if !run.description.is_empty() {
        let _ = writeln!(html, "<p class=\"description\">{}</p>", text(&run.description));
    }
    html.push_str(&circumstances(run));
    html.push_str("<nav aria-label=\"Sections\"><ul>");
    for Section { id, title, .. } in sections {
        let _ = write!(html, "<li><a href=\"#{id}\">{title}</a></li>");
    }
    html.push_str("</ul></nav>\n");
    html.push_str(&tiles(run));
    html.push_str("</header>\n");
    html
}

pub(super) fn footer() -> &'static str {
    "<footer><p>In charts, the warm-up and the drain are grey; faults and changes are amber. Latency is measured from when an operation was due, so it includes any time spent \
     waiting. Totals and percentiles exclude the warm-up. In charts of long runs, a point covers several seconds. \
     It shows their mean, or the highest value for p99, maxima and memory.</p>\n<p>Raw data: <a href=\"run.json\">run.json</a>, \
     <a href=\"intervals.csv\">intervals.csv</a>, <a href=\"nodes.csv\">nodes.csv</a>, \
     <a href=\"distribution.csv\">distribution.csv</a></p></footer>\n"
}

fn verdict(run: &Run) -> &'static str {
    match (run.passed(), run.checks.is_empty()) {
        (true, true) => "<span class=\"verdict none\">nothing checked</span>",
        (true, false) => "<span class=\"verdict good\"><span aria-hidden=\"true\">✓</span> passed</span>",
        (false, _) => "<span class=\"verdict bad\"><span aria-hidden=\"true\">✕</span> FAILED</span>",
    }
}

fn circumstances(run: &Run) -> String {
    let machine = &run.machine;
    let gib = number(machine.memory_mib as f64 / 1024.0);
    let machine = format!("{} processors, {gib} GiB, {}", machine.processors, machine.kernel);
    let drain = run.drain_s.map_or_else(String::new, |drain| format!(", drained in {}", duration(drain)));
    let time = format!("{} (warm-up {}){drain}", duration(run.duration_s), duration(run.warm_up_s));
    let started = started(&run.started_at);
    let mut html = "<dl class=\"facts\">\n".to_owned();
    for (name, value) in [
        ("Started", started),
        ("Duration", time),
        ("Seed", run.seed.to_string()),
        ("Program", run.program.clone()),
        ("Machine", machine),
    ] {
        let _ = writeln!(html, "<div><dt>{name}</dt><dd>{}</dd></div>", text(&value));
    }
    html.push_str("</dl>\n");
    html
}

/// Formats the start time as `2026-01-02 03:04:05 UTC`, if the input has the expected form.
fn started(at: &str) -> String {
    let seconds = at.strip_suffix('Z').map(|at| at.split_once('.').map_or(at, |(seconds, _)| seconds));
    seconds.map_or_else(|| at.to_owned(), |seconds| format!("{} UTC", seconds.replacen('T', " ", 1)))
}

struct Tile {
    name: &'static str,
    value: String,
    note: String,
    is_bad: bool,
}

impl Tile {
    fn new(name: &'static str, value: String, note: impl Into<String>) -> Self {
        Self { name, value, note: note.into(), is_bad: false }
    }
}

/// The main figures of the run.
fn tiles(run: &Run) -> String {
    let totals = run.totals();
    let megabytes = number_or_nothing(run.per_second(totals.bytes).map(|bytes| bytes / 1e6));
    let tiles = [
        Tile::new("Throughput", number_or_nothing(run.per_second(totals.acknowledged)), "operations/s, all loads"),
        Tile::new("Data", megabytes, "MB/s, all loads"),
        Tile::new("Acknowledged", count(totals.acknowledged), "operations"),
        failed(run),
        highest_p99(run),
        checks(run),
    ];
    let mut html = "<dl class=\"tiles\">\n".to_owned();
    for Tile { name, value, note, is_bad } in &tiles {
        let class = if *is_bad { " class=\"bad\"" } else { "" };
        // Writing to a string does not fail.
        let _ = writeln!(html, "<div{class}><dt>{name}</dt><dd><b>{value}</b><span>{}</span></dd></div>", text(note));
    }
    html.push_str("</dl>\n");
    html
}

fn failed(run: &Run) -> Tile {
    let totals = run.totals();
    let failed = totals.failed().saturating_add(totals.not_begun);
    let tried = totals.acknowledged.saturating_add(failed);
    let note = match 100.0 * failed as f64 / tried.max(1) as f64 {
        0.0 => String::new(),
        share if share < 0.01 => "under 0.01 % of all".to_owned(),
        share => format!("{} % of all", number(share)),
    };
    Tile { is_bad: failed > 0, ..Tile::new("Failed or not begun", count(failed), note) }
}

fn highest_p99(run: &Run) -> Tile {
    let loads = run.loads.iter().filter_map(|load| load.latency.map(|of| (of.p99_ms, &load.name)));
    let (value, note) = match loads.max_by(|(one, _), (other, _)| one.total_cmp(other)) {
        Some((p99, name)) => (latency(p99), format!("of {name}")),
        None => (NOTHING.to_owned(), String::new()),
    };
    Tile::new("Highest p99", value, note)
}

fn checks(run: &Run) -> Tile {
    let passed = run.checks.iter().filter(|check| check.passed).count();
    Tile { is_bad: !run.passed(), ..Tile::new("Checks passed", format!("{passed} of {}", run.checks.len()), "") }
}

#[cfg(test)]
mod tests {
    use super::super::super::sample;
    use super::*;

    #[test]
    fn failures_are_shown_as_a_share_of_all_attempts() {
        let mut run = sample::run();
        let tile = failed(&run);
        // Two loads with 7 failures each, out of 4,700 and 235,000 operations.
        assert_eq!((tile.value.as_str(), tile.note.as_str(), tile.is_bad), ("14", "under 0.01 % of all", true));
        run.loads.truncate(1);
        assert_eq!(failed(&run).note, "0.15 % of all");
        assert_eq!((failed(&sample::empty()).note.as_str(), checks(&sample::empty()).is_bad), ("", false));
        assert_eq!((highest_p99(&run).value.as_str(), highest_p99(&run).note.as_str()), ("12.0 ms", "of uploads"));
    }
}
