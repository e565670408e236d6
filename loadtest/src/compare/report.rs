//! The report: medians, Flotilla's ratio to each rival, and the details needed to repeat the comparison.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use serde::Serialize;

use super::contender::{Group, Rival};
use super::metrics::ComparedMetric;
use super::{Contender, Rounds, Values};
use crate::report::run::Machine;
use crate::statistics::{Figure, short};
use crate::terminal;

#[derive(Serialize)]
pub(super) struct Report {
    machine: Machine,
    rounds: u32,
    contenders: Vec<ContenderInfo>,
    tables: Vec<Table>,
}

/// Version and settings of a contender.
#[derive(Serialize)]
struct ContenderInfo {
    name: String,
    about: String,
}

impl Report {
    pub(super) fn new(about: BTreeMap<Contender, Vec<String>>, tables: Vec<Table>, rounds: u32) -> Self {
        let contenders = about
            .into_iter()
            .map(|(contender, about)| ContenderInfo { name: contender.title().to_owned(), about: about.join(". ") });
        Self { machine: Machine::here(), rounds, contenders: contenders.collect(), tables }
    }

    pub(super) fn write(&self, dir: &Path) -> Result<()> {
        fs::create_dir_all(dir).with_context(|| format!("cannot create {}", dir.display()))?;
        for (name, text) in [("compare.json", self.json()?), ("compare.md", self.markdown())] {
            let file = dir.join(name);
            fs::write(&file, text).with_context(|| format!("cannot write {}", file.display()))?;
        }
        Ok(())
    }

    pub(super) fn print(&self, json: bool) -> Result<()> {
        terminal::print(&if json { self.json()? } else { self.markdown() })
    }

    fn json(&self) -> Result<String> {
        Ok(format!("{}\n", serde_json::to_string_pretty(self)?))
    }

    fn markdown(&self) -> String {
        let Machine { processors, memory_mib, kernel } = &self.machine;
        let mut text = format!(
            "Medians of {} alternating rounds; {processors} processors, {memory_mib} MiB of memory, Linux {kernel}. All servers and their client \
             share these resources and one disk. A ratio above 1 means that Flotilla is better. *Times better* is the ratio of the \
             medians. A *pair* is the two figures of one round, and goals apply to the median of the pairs.\n",
            self.rounds
        );
        for table in &self.tables {
            // Writing to a string does not fail.
            let _ = write!(text, "\n## {:?}\n\n{}", table.group, table.markdown());
        }
        text.push_str("\n## Versions and settings\n\n");
        for ContenderInfo { name, about } in &self.contenders {
            let _ = writeln!(text, "- **{name}**: {about}");
        }
        text
    }
}

/// The table of one group.
#[derive(Debug, Serialize)]
pub(super) struct Table {
    pub(super) group: Group,
    pub(super) rows: Vec<Row>,
}

#[derive(Debug, Serialize)]
pub(super) struct Row {
    what: String,
    unit: &'static str,
    flotilla: Figure,
    /// The goal for Flotilla's median, which must not be higher.
    #[serde(skip_serializing_if = "Option::is_none")]
    limit: Option<f64>,
    rivals: Vec<RivalComparison>,
    /// The programs of `--also`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    programs: Vec<ProgramComparison>,
}

#[derive(Debug, Serialize)]
struct RivalComparison {
    rival: Rival,
    #[serde(flatten)]
    ratio: Ratio,
}

#[derive(Debug, Serialize)]
struct ProgramComparison {
    program: String,
    #[serde(flatten)]
    ratio: Ratio,
}

/// Another contender's figure, and how Flotilla compares with it.
#[derive(Debug, Serialize)]
struct Ratio {
    figure: Figure,
    /// Ratio of the medians; above 1, Flotilla is better.
    times_better: f64,
    /// The ratio in each round.
    rounds: Figure,
    #[serde(skip_serializing_if = "Option::is_none")]
    goal: Option<f64>,
}

impl Table {
    pub(super) fn of(group: Group, subjects: &[ComparedMetric], rounds: &Rounds) -> Result<Self> {
        Ok(Self { group, rows: subjects.iter().map(|subject| row(rounds, subject)).collect::<Result<_>>()? })
    }

    /// Renders the table for the terminal and the manual, with one row per metric and other contender.
    pub(super) fn markdown(&self) -> String {
        let head = "| what | Flotilla | against | theirs | times better | median of the pairs | of the rounds | goal |";
        let mut lines = vec![head.to_owned(), "|---|---|---|---|---|---|---|---|".to_owned()];
        lines.extend(self.rows.iter().flat_map(Row::lines));
        lines.join("\n") + "\n"
    }
}

impl Row {
    fn lines(&self) -> Vec<String> {
        let rivals = self.rivals.iter().map(|against| against.ratio.cells(against.rival.title()));
        let programs = self.programs.iter().map(|against| against.ratio.cells(&against.program));
        let mut others: Vec<[String; 6]> = rivals.chain(programs).collect();
        if others.is_empty() {
            others.push(Default::default());
        }
        if let Some(limit) = self.limit {
            others[0][5] = format!("at most {limit} {}", verdict(self.flotilla.median <= limit));
        }
        // Only the first line names the metric.
        let mut first = Some(format!("{} | {}", self.what, median_of(&self.flotilla)));
        let line = |cells: &[String; 6]| {
            format!("| {} | {} |", first.take().unwrap_or_else(|| " | ".to_owned()), cells.join(" | "))
        };
        others.iter().map(line).collect()
    }
}

impl Ratio {
    fn of(subject: &ComparedMetric, ours: &Figure, figure: Figure, goal: Option<f64>) -> Self {
        let better = |ours: f64, theirs: f64| match (ours == theirs, subject.is_rate) {
            // Two counts of zero are equally good.
            (true, _) => 1.0,
            (false, true) => ours / theirs,
            (false, false) => theirs / ours,
        };
        let each = ours.runs.iter().zip(&figure.runs).map(|(ours, theirs)| better(*ours, *theirs)).collect();
        Self { times_better: better(ours.median, figure.median), rounds: Figure::of("rounds", "", each), figure, goal }
    }

    fn cells(&self, against: &str) -> [String; 6] {
        let Figure { median, min, max, .. } = self.rounds;
        [
            against.to_owned(),
            median_of(&self.figure),
            short(self.times_better),
            short(median),
            format!("{} - {}", short(min), short(max)),
            self.goal.map_or_else(String::new, |goal| format!("{goal} {}", verdict(median >= goal))),
        ]
    }
}

fn verdict(is_met: bool) -> &'static str {
    if is_met { "met" } else { "**missed**" }
}

/// Counts have no unit and no decimals.
fn median_of(figure: &Figure) -> String {
    match figure.unit.as_str() {
        "" if figure.median.fract() == 0.0 => figure.median.to_string(),
        "" => short(figure.median),
        unit => format!("{} {unit}", short(figure.median)),
    }
}

fn row(rounds: &Rounds, subject: &ComparedMetric) -> Result<Row> {
    let figure = |values: &[Values]| {
        let runs = values.iter().map(|round| round.get(&subject.key).copied()).collect::<Option<Vec<f64>>>();
        let runs = runs.with_context(|| format!("a round is missing the figure {}", subject.key))?;
        anyhow::Ok(Figure::of(&subject.key, subject.unit, runs))
    };
    let flotilla = figure(rounds.get(&Contender::Flotilla).context("Flotilla was not measured")?)?;
    let mut rivals = Vec::new();
    let mut programs = Vec::new();
    for (contender, values) in rounds {
        match contender {
            Contender::Rival(rival) if subject.is_measured_for(*rival) => {
                let ratio = Ratio::of(subject, &flotilla, figure(values)?, subject.goal(*rival));
                rivals.push(RivalComparison { rival: *rival, ratio });
            }
            Contender::Program(program) => {
                let ratio = Ratio::of(subject, &flotilla, figure(values)?, None);
                programs.push(ProgramComparison { program: program.name.clone(), ratio });
            }
            Contender::Flotilla | Contender::Rival(_) => {}
        }
    }
    Ok(Row { what: subject.what.clone(), unit: subject.unit, flotilla, limit: subject.limit, rivals, programs })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::compare::contender::OtherProgram;
    use crate::compare::metrics;
    use crate::compare::sizes::Sizes;

    fn values(subjects: &[ComparedMetric], rate: f64, cost: f64) -> Values {
        subjects.iter().map(|subject| (subject.key.clone(), if subject.is_rate { rate } else { cost })).collect()
    }

    #[test]
    fn a_ratio_above_one_is_better_for_both_rates_and_costs() {
        let subjects = metrics::of(Group::Events, &[512], &Sizes::with(&[]));
        let rounds = |rounds: [(f64, f64); 3]| rounds.map(|(rate, cost)| values(&subjects, rate, cost)).to_vec();
        let all = BTreeMap::from([
            (Contender::Flotilla, rounds([(80_000.0, 2.0), (60_000.0, 1.0), (70_000.0, 4.0)])),
            (Contender::Rival(Rival::Nats), rounds([(20_000.0, 4.0), (30_000.0, 4.0), (25_000.0, 4.0)])),
            (Contender::Rival(Rival::NatsSyncAlways), rounds([(10_000.0, 1.0), (10_000.0, 1.0), (35_000.0, 1.0)])),
        ]);
        let table = Table::of(Group::Events, &subjects, &all).unwrap();
        let publish = &table.rows[0];
        assert_eq!(publish.rivals.iter().map(|rival| rival.ratio.times_better).collect::<Vec<_>>(), [2.8, 7.0]);
        assert_eq!((publish.rivals[0].ratio.rounds.min, publish.rivals[0].ratio.rounds.max), (2.0, 4.0));
        let tail = table.rows.last().unwrap();
        assert_eq!(tail.rivals.iter().map(|rival| rival.ratio.times_better).collect::<Vec<_>>(), [2.0, 0.5]);
        let text = table.markdown();
        assert!(text.contains("3 **missed**") && text.contains("5 met") && text.contains("1 met"), "{text}");
        let other = metrics::of(Group::Events, &[64], &Sizes::with(&[]));
        assert!(Table::of(Group::Events, &other, &all).is_err());
    }

    #[test]
    fn goals_apply_to_the_median_of_the_pairs_and_limits_to_the_own_figure() {
        let subjects = metrics::of(Group::Sites, &[], &Sizes::with(&[]));
        let rounds = |rates: [f64; 3], cost: f64| rates.map(|rate| values(&subjects, rate, cost)).to_vec();
        let earlier = OtherProgram { name: "earlier".to_owned(), path: "flotilla".into() };
        let all = BTreeMap::from([
            (Contender::Flotilla, rounds([10.0, 20.0, 30.0], 13.0)),
            (Contender::Program(earlier), rounds([5.0, 10.0, 15.0], 26.0)),
            (Contender::Rival(Rival::Openssh), rounds([2.0, 1.0, 6.0], 1.0)),
        ]);
        let text = Table::of(Group::Sites, &subjects, &all).unwrap().markdown();
        for line in [
            "| 20.0 /s | OpenSSH SFTP | 2.00 /s | 10.0 | 5.00 | 5.00 - 20.0 | 10 **missed** |",
            "|  |  | earlier | 10.0 /s | 2.00 | 2.00 | 2.00 - 2.00 |  |",
            "logins at the site | 13 | earlier | 26 | 2.00 | 2.00 | 2.00 - 2.00 | at most 12 **missed** |",
        ] {
            assert!(text.contains(line), "{line} is not in\n{text}");
        }
    }
}
