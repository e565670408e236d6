//! A drill as text: the terminal summary, the CSV table, and the facts and cells that the page shows too.

use std::fmt::Write;
use std::path::Path;

use super::super::csv::{LINE_END, field};
use super::super::files::PAGE;
use super::super::summary::check_line;
use super::super::units::{NOTHING, count, duration, latency, number};
use super::{DrillRecord, RESTORE_COLUMNS, RestoreRecord, RoundRecord};
use crate::terminal::{printable, table};

pub(in crate::report) const COLUMNS: [&str; 13] = [
    "Round",
    "Time (UTC)",
    "Fault",
    "Lost zone",
    "Interruption",
    "Retried",
    "Uploads",
    "Verified",
    "Lost",
    "Duplicated",
    "Away",
    "Recovery",
    "Wait on return",
];

/// A round's row below [`COLUMNS`].
pub(in crate::report) fn cells(round: &RoundRecord, goal_ms: u64) -> [String; 13] {
    let or_nothing = |text: Option<String>| text.unwrap_or_else(|| NOTHING.to_owned());
    let interruption = |ms: f64| if ms > goal_ms as f64 { format!("{} (missed)", latency(ms)) } else { latency(ms) };
    [
        round.number.to_string(),
        round.started_at.get(11..19).unwrap_or(NOTHING).to_owned(),
        round.fault.clone(),
        lost_zone(round),
        or_nothing(round.interruption_ms.map(interruption)),
        round.retried.len().to_string(),
        or_nothing(round.effect.map(|effect| count(effect.acknowledged_by_survivor))),
        count(round.verified.files + round.verified.sends),
        lost(round).to_string(),
        round.verified.sends_duplicated.len().to_string(),
        or_nothing(round.away_s.map(duration)),
        or_nothing(round.recovery_s.map(duration)),
        or_nothing(round.wait_on_return_ms.map(latency)),
    ]
}

fn lost_zone(round: &RoundRecord) -> String {
    if round.held_primary { format!("{} with the primary", round.zone) } else { round.zone.clone() }
}

fn lost(round: &RoundRecord) -> usize {
    round.verified.files_lost.len() + round.verified.sends_lost.len()
}

/// The circumstances of the drill, as names and values.
pub(in crate::report) fn facts(drill: &DrillRecord) -> Vec<(&'static str, String)> {
    let machine = &drill.machine;
    let gib = number(drill.machine.memory_mib as f64 / 1024.0);
    let started = drill.started_at.get(..19).unwrap_or(&drill.started_at).replacen('T', " ", 1);
    let mut facts = vec![
        ("Started", format!("{started} UTC")),
        ("Duration", duration(drill.duration_s)),
        ("Command", drill.command.clone()),
        ("Program", format!("Flotilla {} ({})", drill.program, drill.binary)),
        ("SHA-256", drill.binary_sha256.clone()),
        ("Machine", format!("{} processors, {gib} GiB, {}", machine.processors, machine.kernel)),
        ("Layout", drill.layout.clone()),
        ("Load", drill.load.clone()),
    ];
    let mut losses: Vec<u64> = drill.rounds.iter().filter_map(|round| round.possible_loss_ms).collect();
    losses.sort_unstable();
    if let Some(highest) = losses.last() {
        let [median, highest] = [losses[losses.len() / 2], *highest].map(|ms| latency(ms as f64));
        facts.push(("Reserve", format!("highest possible loss of a round: median {median}, at most {highest}")));
    }
    if let Some(promotion) = &drill.promotion {
        let took = duration(promotion.took_s);
        facts.push(("Promotion", format!("the reserve accepted uploads {took} after the main cluster was lost")));
    }
    facts
}

/// A round's result in one line, for the progress display.
pub(crate) fn round_line(round: &RoundRecord) -> String {
    let waited = round.interruption_ms.map_or_else(|| NOTHING.to_owned(), latency);
    let failure = round.failure.as_ref().map_or_else(String::new, |failure| format!("; {failure}"));
    printable(&format!(
        "round {}: zone {} {}: partners waited {waited}, {} lost, {} duplicated{failure}",
        round.number,
        lost_zone(round),
        round.fault,
        lost(round),
        round.verified.sends_duplicated.len(),
    ))
}

/// The report for the terminal. `dir` is the folder of its files.
pub(crate) fn summary(drill: &DrillRecord, dir: &Path) -> String {
    let mut text = format!("{}\n\n", drill.verdict());
    // Writing to a string does not fail.
    for (name, value) in facts(drill) {
        let _ = writeln!(text, "{name:<12} {value}");
    }
    let rounds = if drill.is_of_promotions() {
        table(RESTORE_COLUMNS, 0, drill.restores.iter().map(RestoreRecord::cells))
    } else {
        table(COLUMNS, 4, drill.rounds.iter().map(|round| cells(round, drill.goal_ms)))
    };
    let _ = writeln!(text, "\n{rounds}\n\nChecks");
    drill.checks().iter().for_each(|check| check_line(&mut text, check));
    let _ = writeln!(text, "\nNot tested\n  {}", drill.not_tested.join("\n  "));
    let _ = writeln!(text, "\nReport: {}", dir.join(PAGE).display());
    printable(&text)
}

/// The rounds as a CSV table. A figure that was not measured is empty.
pub(super) fn csv(drill: &DrillRecord) -> String {
    if drill.is_of_promotions() {
        let rows = drill.restores.iter().map(|restore| restore.cells().join(","));
        return std::iter::once(RESTORE_COLUMNS.join(",").to_lowercase())
            .chain(rows)
            .map(|line| line + LINE_END)
            .collect();
    }
    let header = "round,started_at,fault,zone,held_primary,interruption_ms,retried,uploads,verified,lost,duplicated,away_s,\
                  recovery_s,wait_on_return_ms,possible_loss_ms,failure";
    let figure = |value: Option<f64>| value.map_or_else(String::new, |value| format!("{value:.1}"));
    let row = |round: &RoundRecord| {
        let fields = [
            round.number.to_string(),
            round.started_at.clone(),
            round.fault.clone(),
            round.zone.clone(),
            round.held_primary.to_string(),
            figure(round.interruption_ms),
            round.retried.len().to_string(),
            round.effect.map_or_else(String::new, |effect| effect.acknowledged_by_survivor.to_string()),
            (round.verified.files + round.verified.sends).to_string(),
            lost(round).to_string(),
            round.verified.sends_duplicated.len().to_string(),
            figure(round.away_s),
            figure(round.recovery_s),
            figure(round.wait_on_return_ms),
            round.possible_loss_ms.map_or_else(String::new, |ms| ms.to_string()),
            round.failure.clone().unwrap_or_default(),
        ];
        fields.map(|text| field(&text)).join(",")
    };
    std::iter::once(header.to_owned()).chain(drill.rounds.iter().map(row)).map(|line| line + LINE_END).collect()
}
