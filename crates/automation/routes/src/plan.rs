//! The dry run: which files each action would process, and how it would name the results.

use flotilla_model::{AccountName, FileSubject, State, Step, WorkFile};

use crate::plan_ending::Ending;
use crate::{Action, Naming, Placeholders, Selection, awaited, selected};

/// A run that changes nothing.
pub struct Plan<'a> {
    state: &'a State,
    account: &'a AccountName,
    event: u64,
    at_ms: u64,
    /// The files for the next step. Results keep the size of their originals.
    pub files: Vec<WorkFile>,
    /// The files that the last `select` has left for later runs.
    pub(crate) remaining: usize,
    pub(crate) ending: Ending,
}

impl<'a> Plan<'a> {
    pub fn new(
        state: &'a State,
        account: &'a AccountName,
        file: Option<FileSubject>,
        (event, at_ms): (u64, u64),
    ) -> Self {
        let files: Vec<_> = file.into_iter().map(|file| WorkFile { account: account.clone(), file }).collect();
        Self { state, account, event, at_ms, ending: Ending::of(files.clone()), files, remaining: 0 }
    }

    /// Tells the plan all steps in advance, because the last one decides whether the run has a work area.
    pub fn of_route(mut self, steps: &[Step]) -> Self {
        self.ending.has_work_area = steps.iter().any(Step::is_afterwards);
        self
    }

    /// Returns a description of the step, its files (one per line), and the reason why it would fail, if any.
    pub fn advance(&mut self, action: &Action) -> (String, Option<String>, Option<String>) {
        match self.effect(action) {
            Ok((does, names)) => match names.as_slice() {
                [] => (does.replace("{files}", "no files"), None, None),
                [name] => (does.replacen("{files}", name, 1), None, None),
                _ => (does.replacen("{files}", &format!("{} files", names.len()), 1), Some(names.join("\n")), None),
            },
            Err(problem) => (action.in_words(), None, Some(problem)),
        }
    }

    /// One match, so that all steps are described in one place.
    fn effect(&mut self, action: &Action) -> Result<(String, Vec<String>), String> {
        let (files, naming) = (self.files.clone(), Naming::of(action, self.files.len()));
        let last = naming.counter().and_then(|pattern| self.state.counters.get(&(self.account.clone(), pattern)));
        let (account, event, at_ms, first_number) =
            (self.account.as_str(), self.event, self.at_ms, last.unwrap_or(&0) + 1);
        let values = Placeholders { account, event, at_ms, files: &files, first_number, reason: "" };
        let results = files.iter().zip(naming.paths(&values)?);
        let results = results
            .map(|(one, path)| WorkFile { account: one.account.clone(), file: FileSubject { path, ..one.file } });
        let results: Vec<_> = results.collect();
        let of = |account: &Option<String>| account.as_ref().map(|name| format!(" of {name}")).unwrap_or_default();
        let remark = |text: Option<String>| text.map(|text| format!("; {text}")).unwrap_or_default();
        let (does, shown, continues_with_them) = match action {
            Action::When(_) | Action::Schedule(_) => (action.in_words(), Vec::new(), false),
            Action::OnFailure(_) => {
                ("ends the route; the steps below run only after a failure".to_owned(), Vec::new(), false)
            }
            Action::Select(step) => {
                let Selection { files, remaining, left_out, .. } =
                    selected(self.state, self.account, step, &values, at_ms)?;
                self.remaining = remaining;
                (format!("takes {{files}}{}", remark(left_out)), files, true)
            }
            Action::WaitFor(step) => {
                let Selection { files: found, missing, left_out, .. } =
                    awaited(self.state, self.account, step, &values)?;
                self.files.extend(found.iter().filter(|one| step.include && !files.contains(one)).cloned());
                let waits =
                    if missing.is_empty() { String::new() } else { format!(" and waits for {}", missing.join(", ")) };
                (format!("finds {{files}}{waits}{}", remark(left_out)), found, false)
            }
            Action::Scan(step) => (format!("scans {{files}} with {}", step.scanner), files.clone(), false),
            Action::Copy(step) => (format!("copies to {{files}}{}", of(&step.account)), results, false),
            Action::Rename(_) if self.ending.has_work_area => ("renames to {files}".to_owned(), results, true),
            Action::Afterwards(step) => (self.ending.in_words(step, &naming, &values, &results)?, Vec::new(), false),
            Action::Move(step) | Action::Rename(step) => {
                (format!("moves to {{files}}{}", of(&step.account)), results, true)
            }
            Action::Delete(_) => ("deletes {files}".to_owned(), files.clone(), false),
            Action::Decompress(_) => {
                ("unpacks {files}; in a real run, the next steps get the contents".to_owned(), files.clone(), false)
            }
            Action::Verify(step) if step.signature.is_some() => {
                ("checks the signature in {files}".to_owned(), results, false)
            }
            Action::Sign(step) if step.detached => {
                self.files.extend(results.iter().cloned());
                ("writes {files}".to_owned(), results, false)
            }
            Action::Compress(_) | Action::Encrypt(_) | Action::Decrypt(_) | Action::Sign(_) | Action::Verify(_) => {
                ("writes {files}".to_owned(), results, true)
            }
            Action::Convert(step) => {
                if !self.ending.has_work_area {
                    step.check_results(files.iter().map(|one| &one.file.path), &naming.paths(&values)?)?;
                }
                let does = if step.is_in_place() && !self.ending.has_work_area {
                    "converts and replaces {files}"
                } else {
                    "writes {files}"
                };
                (does.to_owned(), results, true)
            }
            Action::Send(step) if crate::is_as2_partner(self.state, &step.site) => {
                (format!("sends {{files}} to {} over AS2", step.site), results, false)
            }
            Action::Send(step) => (format!("delivers {{files}} to {}", step.site), results, false),
            Action::Fetch(step) => (
                format!("fetches new files from {} into /{}", step.site, values.folder(naming.folder, 0)?),
                Vec::new(),
                false,
            ),
            Action::Notify(step) => (format!("sends a mail to {}", step.to.join(", ")), Vec::new(), false),
        };
        let place = self.ending.follow(action, &files, &shown);
        let does = does.replacen("{files}", &format!("{{files}}{place}"), 1);
        let names = shown.iter().map(|one| one.file.path.to_string()).collect();
        if continues_with_them {
            self.files = shown;
        }
        Ok((does, names))
    }
}
