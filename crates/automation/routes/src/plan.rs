//! The dry run: which files each step would process, and how it would name the results. Each kind describes itself; this file follows the
//! files from step to step.

use flotilla_model::{AccountName, FilePath, FileSubject, State, Step, TransferId, WorkFile};

use crate::plan_ending::Ending;
use crate::{
    KEPT_UNDELIVERED, Lookups, NamingError, NextFiles, Placeholders, ReadStep, StepChange, StepEffects, ValueReader,
    values_in_names, would_lose_files,
};

/// A run that changes nothing.
pub struct Plan<'a> {
    state: &'a State,
    account: &'a AccountName,
    event: u64,
    at_ms: u64,
    /// The data of an application's event.
    pub data: Option<&'a [u8]>,
    /// The files for the next step. Results keep the size of their originals.
    pub files: Vec<WorkFile>,
    /// The files that the last `select` has left for later runs.
    pub(crate) remaining: usize,
    pub(crate) ending: Ending,
    lookups: Lookups,
    steps: Vec<Step>,
    /// For each step so far, whether a condition has excluded it.
    excluded: Vec<bool>,
    /// The last `when` is not met.
    excludes_steps: bool,
}

/// The prediction for one step.
pub struct Forecast {
    pub does: String,
    /// The text that a receiver would get, or the step's files, one per line.
    pub sends: Option<String>,
    /// The reason why the step would fail.
    pub problem: Option<String>,
}

/// The run as one step sees it.
pub(crate) struct Rehearsal<'a> {
    pub(crate) state: &'a State,
    pub(crate) account: &'a AccountName,
    pub(crate) step: &'a StepChange,
    /// All steps of the route.
    pub(crate) steps: &'a [Step],
    pub(crate) values: Placeholders<'a>,
    pub(crate) data: Option<&'a [u8]>,
    /// The paths of the results, if the step declares a naming.
    pub(crate) paths: Vec<FilePath>,
    pub(crate) ending: &'a Ending,
}

/// A step's description of itself.
#[derive(Default)]
pub(crate) struct Planned {
    pub(crate) does: String,
    /// The files that the step finds, makes or works on. They replace `{files}` in `does`.
    pub(crate) files: Option<Vec<WorkFile>>,
    /// The number of selected files that do not fit into the run.
    pub(crate) remaining: usize,
    pub(crate) sends: Option<String>,
    pub(crate) problem: Option<String>,
    /// The step is a `when` that is not met.
    pub(crate) excludes_steps: bool,
}

impl Planned {
    pub(crate) fn new(does: impl Into<String>) -> Self {
        Self { does: does.into(), ..Self::default() }
    }

    pub(crate) fn on(does: impl Into<String>, files: Vec<WorkFile>) -> Self {
        Self { files: Some(files), ..Self::new(does) }
    }

    pub(crate) fn failing(self, problem: impl ToString) -> Self {
        Self { problem: Some(problem.to_string()), ..self }
    }

    pub(crate) fn without_file(does: &str) -> Self {
        Self::new(does).failing("the event has no file")
    }
}

impl Rehearsal<'_> {
    /// The first file, which stands for all in steps that handle each file like an upload.
    pub(crate) fn file(&self) -> Option<&FileSubject> {
        self.values.files.first().map(|one| &one.file)
    }

    pub(crate) fn on_inputs(&self, does: impl Into<String>) -> Planned {
        Planned::on(does, self.values.files.to_vec())
    }

    pub(crate) fn on_results(&self, does: impl Into<String>) -> Planned {
        let result = |(one, path): (&WorkFile, &FilePath)| WorkFile {
            account: one.account.clone(),
            file: FileSubject { path: path.clone(), ..one.file },
        };
        Planned::on(does, self.values.files.iter().zip(&self.paths).map(result).collect())
    }

    /// A step that fails if the contents of the first file are no longer stored.
    pub(crate) fn needing_contents(&self, does: String) -> Planned {
        let is_gone =
            |file: &FileSubject| file.transfer != Plan::MADE_UP && !self.state.contents.has_contents(file.blob);
        match self.file().is_some_and(is_gone) {
            true => Planned::new(does).failing("the contents are gone: the file was removed or replaced"),
            false => Planned::new(does),
        }
    }
}

impl<'a> Plan<'a> {
    /// The transfer of a hypothetical file. Real transfer ids start at 1.
    pub const MADE_UP: TransferId = TransferId(0);

    pub fn new(state: &'a State, account: &'a AccountName, file: Option<FileSubject>, event: u64, at_ms: u64) -> Self {
        let files: Vec<_> = file.into_iter().map(|file| WorkFile { account: account.clone(), file }).collect();
        Self {
            state,
            account,
            event,
            at_ms,
            data: None,
            ending: Ending::of(files.clone()),
            files,
            remaining: 0,
            lookups: Lookups::without_values(state),
            steps: Vec::new(),
            excluded: Vec::new(),
            excludes_steps: false,
        }
    }

    /// Tells the plan all steps in advance, because the last one decides whether the run has a work area.
    pub fn of_route(mut self, steps: &[Step]) -> Self {
        self.ending.has_work_area = steps.iter().any(Step::is_afterwards);
        self.steps = steps.to_vec();
        self
    }

    pub fn advance(&mut self, step: &StepChange) -> Forecast {
        if let Some(reason) = self.exclusion(step) {
            return Forecast { does: format!("is skipped: {reason}"), sends: None, problem: None };
        }
        let Planned { does, files, remaining, sends, problem, excludes_steps } =
            match self.rehearse(step, &self.lookups) {
                Ok(planned) => planned,
                Err(NamingError::NotReadYet(_)) => self.rehearse_without_contents(step),
                Err(NamingError::OtherName(_) | NamingError::EmptyGroup { .. }) if self.has_unknown_names() => {
                    Planned::new("reads values from names, so the result depends on the contents")
                }
                Err(error) => Planned::new(step.in_words()).failing(error),
            };
        self.excludes_steps |= excludes_steps;
        if let StepChange::Read(step) = step {
            self.note_values(step);
        }
        let Some(shown) = files else { return Forecast { does, sends, problem } };
        let place = self.ending.follow(step, &self.files, &shown);
        let names: Vec<_> = shown.iter().map(|one| one.file.path.to_string()).collect();
        let (named, sends) = match names.as_slice() {
            [] => ("no files".to_owned(), None),
            [name] => (name.clone(), sends),
            _ => (format!("{} files", names.len()), Some(names.join("\n"))),
        };
        match step.effects().next {
            NextFiles::Same | NextFiles::Fetched | NextFiles::OfProgram => {}
            NextFiles::Selected => (self.files, self.remaining) = (shown, remaining),
            NextFiles::Moved | NextFiles::Renamed | NextFiles::Results | NextFiles::Replaced => self.files = shown,
            NextFiles::WithResults => self.files.extend(shown),
            NextFiles::WithFound => {
                let others: Vec<_> = shown.into_iter().filter(|one| !self.files.contains(one)).collect();
                self.files.extend(others);
            }
        }
        Forecast { does: does.replacen("{files}", &format!("{named}{place}"), 1), sends, problem }
    }

    /// Whether conditions keep the last step from running.
    pub(crate) fn has_skipped_step(&self) -> bool {
        self.excluded.last() == Some(&true)
    }

    /// Why conditions keep the next step from running.
    fn exclusion(&mut self, step: &StepChange) -> Option<&'static str> {
        self.excludes_steps &=
            !matches!(step, StepChange::When(_) | StepChange::Afterwards(_) | StepChange::OnFailure(_));
        let keeps_files = || would_lose_files(&self.steps, self.excluded.len(), |index| self.excluded[index]);
        let reason = if self.excludes_steps {
            Some("its condition is not met")
        } else {
            keeps_files().then_some(KEPT_UNDELIVERED)
        };
        self.excluded.push(reason.is_some());
        reason
    }

    /// Whether an earlier step has made files whose names only a real run knows.
    fn has_unknown_names(&self) -> bool {
        let unpacks = |step: &Step| step.kind() == "decompress" || StepEffects::of(step).next == NextFiles::OfProgram;
        self.steps.iter().take(self.excluded.len()).any(unpacks)
    }

    fn note_values(&mut self, step: &ReadStep) {
        let Ok(reader) = step.reader() else { return };
        let names = reader.names();
        let found =
            if let ValueReader::Name(regex) = &reader { values_in_names(regex, &self.files).ok() } else { None };
        match found {
            Some(found) => {
                self.lookups.values = self.lookups.with_found(&self.files, &found);
                self.lookups.unread.retain(|name| !names.contains(name));
            }
            // A step that fails is reported once, and not again by each step that uses its values.
            None => self.lookups.unread.extend(names),
        }
    }

    /// Shows each unknown value by its name. Whether the step would fail cannot be told.
    fn rehearse_without_contents(&self, step: &StepChange) -> Planned {
        let planned = self.rehearse(step, &Lookups { shows_unread: true, ..self.lookups.clone() });
        let planned = planned.ok().filter(|planned| planned.problem.is_none());
        planned.unwrap_or_else(|| Planned::new(format!("{}, which depends on the contents", step.in_words())))
    }

    fn rehearse(&self, step: &StepChange, lookups: &Lookups) -> Result<Planned, NamingError> {
        let Self { state, account, event, at_ms, data, .. } = *self;
        let naming = step.declaration().naming(self.files.len());
        let counter = naming.and_then(|naming| naming.counter());
        let first_number =
            counter.and_then(|pattern| state.runs.counters().get(&(account.clone(), pattern))).unwrap_or(&0) + 1;
        let values = Placeholders {
            account: account.as_str(),
            event,
            at_ms,
            files: &self.files,
            first_number,
            lookups: Some(lookups),
            ..Placeholders::default()
        };
        let paths = naming.map(|naming| naming.paths(&values)).transpose()?.unwrap_or_default();
        step.declaration().dry_run(&Rehearsal {
            state,
            account,
            step,
            steps: &self.steps,
            values,
            data,
            paths,
            ending: &self.ending,
        })
    }
}
