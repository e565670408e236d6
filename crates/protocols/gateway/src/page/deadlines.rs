//! The deadlines that a partner has to meet. Those for our own deliveries, and the names of expectations, stay inside.

use flotilla_languages::{Language, Text};
use flotilla_model::expectations::expectations_for;
use flotilla_model::{CountedFile, Deadline, ExpectationKind, ExpectedFiles, Login, PartnerFolder, Right, State};
use flotilla_receipts::SentFile;

use crate::page::overview::is_within;

pub(super) struct Due {
    /// The folder in which the files are expected.
    pub(super) folder: String,
    /// The words before the time.
    pub(super) label: Text,
    pub(super) tone: &'static str,
    pub(super) due_ms: u64,
    /// The names and the number of the files, if the expectation limits them.
    pub(super) files: Option<String>,
}

/// For each expectation, a missed deadline until files come again, and the next one. The earliest comes first.
pub(super) fn of(
    state: &State,
    login: Login<'_>,
    folders: &[PartnerFolder],
    language: Language,
    now_ms: u64,
) -> Vec<Due> {
    let account = &login.account.name;
    let mut found = Vec::new();
    for (key, expectation) in expectations_for(state, account) {
        let files = &expectation.files;
        let right = match files.kind {
            ExpectationKind::Arrive => Right::Write,
            ExpectationKind::Fetch => Right::Read,
            ExpectationKind::Deliver => continue,
        };
        let can_meet = login.allows(right, &files.folder)
            || folders.iter().any(|folder| folder.rights.contains(&right) && is_within(&folder.path, &files.folder));
        let watch = state.expectations.deadline_watch(&(account.clone(), key.clone()), expectation);
        let Some(watch) = watch.filter(|_| can_meet) else { continue };
        let shown = watch.shown(now_ms);
        let next = watch.next.as_ref().filter(|next| shown != Some(*next));
        for deadline in shown.into_iter().chain(next) {
            // A refused file meets the deadline for the operator, but the partner still has to send a good one.
            let is_refused = |file: &CountedFile| {
                let sent = file.transfer.filter(|_| files.kind == ExpectationKind::Arrive);
                sent.and_then(|id| SentFile::of(state, login.name(), id)).is_some_and(|sent| sent.status.is_refusal())
            };
            let counted = deadline.files.iter().filter(|file| !is_refused(file)).count();
            found.push(Due::new(files, deadline, counted, language, now_ms));
        }
    }
    found.sort_by_key(|due| due.due_ms);
    found
}

impl Due {
    fn new(files: &ExpectedFiles, deadline: &Deadline, counted: usize, language: Language, now_ms: u64) -> Self {
        let due_ms = deadline.times.due_ms;
        let is_complete = counted >= deadline.needed as usize;
        let (label, tone) = match (files.kind == ExpectationKind::Arrive, is_complete, now_ms > due_ms) {
            (true, true, _) => (language.text("due.arrived"), "ok"),
            (true, false, false) => (language.text("due.send"), "warn"),
            (true, false, true) => (language.text("due.overdue"), "bad"),
            (false, true, _) => (language.text("due.collected"), "ok"),
            (false, false, false) => (language.text("due.collect"), "warn"),
            (false, false, true) => (language.text("due.not-collected"), "bad"),
        };
        let names = (!files.names.is_empty()).then(|| files.names.join(", "));
        let progress = language.text("due.progress").with("done", counted).with("needed", deadline.needed);
        let parts: Vec<_> = names.into_iter().chain((deadline.needed > 1).then(|| progress.to_string())).collect();
        Self {
            folder: files.folder.clone(),
            label,
            tone,
            due_ms,
            files: (!parts.is_empty()).then(|| parts.join(" · ")),
        }
    }
}
