//! The report: each object of the old server has moved, needs a decision, or cannot move.

use std::fmt;

use serde::Serialize;

/// The reason why an object is not translated.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Obstacle {
    /// Flotilla can do something similar, but a person has to choose it.
    #[error("{0}")]
    Decision(String),
    #[error("{0}")]
    Impossible(String),
}

impl Obstacle {
    /// Names the part of the object that has the obstacle.
    pub(crate) fn within(self, part: &str) -> Self {
        match self {
            Self::Decision(reason) => Self::Decision(format!("{part}: {reason}")),
            Self::Impossible(reason) => Self::Impossible(format!("{part}: {reason}")),
        }
    }
}

pub(crate) fn undecided<T>(reason: impl Into<String>) -> Result<T, Obstacle> {
    Err(Obstacle::Decision(reason.into()))
}

pub(crate) fn impossible<T>(reason: impl Into<String>) -> Result<T, Obstacle> {
    Err(Obstacle::Impossible(reason.into()))
}

/// The result for one object of the old server.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Finding {
    /// The object in the old server's terms, such as `user ann`.
    pub item: String,
    /// The tables of the configuration file. An empty list means that the object is left out.
    pub written_as: Vec<String>,
    /// The open questions, or the reasons why the object cannot move.
    pub reasons: Vec<String>,
    /// Differences that need no decision.
    pub notes: Vec<String>,
    #[serde(skip)]
    is_impossible: bool,
}

fn add_once(list: &mut Vec<String>, text: String) {
    if !list.contains(&text) {
        list.push(text);
    }
}

impl Finding {
    pub(crate) fn about(item: impl Into<String>) -> Self {
        Self { item: item.into(), ..Self::default() }
    }

    pub(crate) fn ask(&mut self, reason: impl Into<String>) {
        add_once(&mut self.reasons, reason.into());
    }

    pub(crate) fn note(&mut self, text: impl Into<String>) {
        add_once(&mut self.notes, text.into());
    }

    pub(crate) fn add(&mut self, obstacle: &Obstacle) {
        self.is_impossible |= matches!(obstacle, Obstacle::Impossible(_));
        self.ask(obstacle.to_string());
    }
}

#[derive(Clone, Debug, Default, Serialize)]
pub struct Report {
    pub moved: Vec<Finding>,
    pub needs_decision: Vec<Finding>,
    pub cannot_move: Vec<Finding>,
    /// The next steps, and the things that the import has not read.
    pub notices: Vec<String>,
}

impl Report {
    pub fn is_complete(&self) -> bool {
        self.needs_decision.is_empty() && self.cannot_move.is_empty()
    }

    pub(crate) fn add(&mut self, finding: Finding) {
        match finding {
            Finding { is_impossible: true, .. } => self.cannot_move.push(finding),
            _ if finding.reasons.is_empty() => self.moved.push(finding),
            _ => self.needs_decision.push(finding),
        }
    }

    /// Adds an object that is not in the file.
    pub(crate) fn leave_out(&mut self, item: impl Into<String>, obstacle: &Obstacle) {
        let mut finding = Finding::about(item);
        finding.add(obstacle);
        self.add(finding);
    }

    /// Adds an object that is not in the file, and for which Flotilla has something similar.
    pub(crate) fn ask(&mut self, item: impl Into<String>, reason: impl Into<String>) {
        self.leave_out(item, &Obstacle::Decision(reason.into()));
    }

    /// For tests: the class of the item, with all its reasons and notes.
    #[cfg(test)]
    pub(crate) fn about(&self, item: &str) -> String {
        let classes = [("moved", &self.moved), ("decision", &self.needs_decision), ("cannot", &self.cannot_move)];
        let found = classes.iter().find_map(|(class, all)| Some((class, all.iter().find(|one| one.item == item)?)));
        let (class, finding) = found.unwrap_or_else(|| panic!("no {item} in\n{self}"));
        format!("{class}: {}; {}", finding.reasons.join("; "), finding.notes.join("; "))
    }
}

impl fmt::Display for Report {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The old server's texts must not be able to forge lines of the report.
        let line = |text: &str| text.replace(char::is_control, " ");
        let classes =
            [("moved", &self.moved), ("needs a decision", &self.needs_decision), ("cannot move", &self.cannot_move)];
        for (class, findings) in classes {
            writeln!(out, "{class}: {}", findings.len())?;
            for finding in findings {
                let place = match &finding.written_as[..] {
                    [] => "not in the file".to_owned(),
                    tables => tables.join(", "),
                };
                writeln!(out, "  {} ({place})", line(&finding.item))?;
                finding.reasons.iter().try_for_each(|reason| writeln!(out, "    - {}", line(reason)))?;
                finding.notes.iter().try_for_each(|note| writeln!(out, "    note: {}", line(note)))?;
            }
            writeln!(out)?;
        }
        self.notices.iter().try_for_each(|notice| writeln!(out, "{}", line(notice)))
    }
}
