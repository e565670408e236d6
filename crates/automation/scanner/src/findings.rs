//! Scanners report viruses and their own limits in the same way. This module tells them apart.

use crate::{Verdict, printable};

/// The threat name prefixes that ClamAV and Symantec use to report a limit.
const LIMITS: [&str; 2] = ["Heuristics.Limits.Exceeded", "File policy violation File Size Blocked"];
/// The threat name prefixes that ClamAV, MetaDefender and Clearswift use to report encrypted contents.
const ENCRYPTED: [&str; 2] = ["Heuristics.Encrypted.", "Encrypted Archive"];

/// Everything that one response reports about a file.
#[derive(Default)]
pub(crate) struct ScanFindings {
    names: Vec<String>,
    /// The names that the scanner reports as container violations, meaning archives that it did not examine.
    containers: Vec<String>,
}

impl ScanFindings {
    pub(crate) fn add(&mut self, name: &str) {
        self.names.push(one_line(name));
    }

    /// `X-Infection-Found: Type=0; Resolution=2; Threat=NAME;`. Type 0 is a virus, 1 a policy violation, 2 a container violation.
    pub(crate) fn add_infection(&mut self, value: &str) {
        let part = |wanted: &str| {
            let mut pairs = value.split(';').filter_map(|part| part.split_once('='));
            pairs.find(|(key, _)| key.trim().eq_ignore_ascii_case(wanted)).map(|(_, text)| text.trim())
        };
        let name = one_line(part("threat").filter(|name| !name.is_empty()).unwrap_or(value));
        if part("type") == Some("2") && !name.is_empty() {
            self.containers.push(name.clone());
        }
        self.names.push(name);
    }

    /// `X-Violations-Found`. The lines are: a count, then file, threat, id and resolution of each violation.
    pub(crate) fn add_violations(&mut self, value: &str) {
        let count = value.lines().next().and_then(|count| count.trim().parse::<usize>().ok());
        let names: Vec<_> = value.lines().skip(2).step_by(4).collect();
        let explained = names.len().max(self.names.len());
        names.into_iter().for_each(|name| self.add(name));
        if count.is_none_or(|count| count > explained) {
            self.add("unnamed");
        }
    }

    /// A threat takes precedence over any parts that were not examined. Returns `None` if nothing was reported.
    pub(crate) fn verdict(&self) -> Option<Verdict> {
        if let Some(threat) = self.names.iter().find(|name| self.reason_not_scanned(name).is_none()) {
            return Some(Verdict::Infected { threat: threat.clone() });
        }
        self.reason_not_scanned(self.names.first()?).map(|reason| Verdict::NotScanned { reason })
    }

    fn reason_not_scanned(&self, name: &str) -> Option<String> {
        // Symantec repeats the name of a container violation with extra text.
        let is_container = self.containers.iter().any(|container| name.starts_with(container.as_str()));
        known_reason(name)
            .or_else(|| is_container.then(|| format!("the scanner did not examine all of the file ({name})")))
    }
}

impl Verdict {
    pub(crate) fn of_threat(threat: &str) -> Self {
        let threat = one_line(threat);
        known_reason(&threat).map_or(Self::Infected { threat }, |reason| Self::NotScanned { reason })
    }
}

fn known_reason(name: &str) -> Option<String> {
    if LIMITS.iter().any(|start| name.starts_with(start)) {
        return Some(format!("the file exceeds a limit of the scanner ({name})"));
    }
    ENCRYPTED.iter().any(|start| name.starts_with(start)).then(|| format!("the file is encrypted ({name})"))
}

fn one_line(text: &str) -> String {
    printable(&text.replace('\n', " "))
}
