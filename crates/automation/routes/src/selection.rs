//! Finds the files for `select` and `wait-for`.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_model::{
    AccountName, BlobId, Entry, FilePath, FileRecord, State, Step, WorkFile, files, matches_pattern, routes, runs,
};

use crate::names::abridged;
use crate::{NamingError, Placeholders, SelectStep, WaitForStep};

/// The maximum number of files that one run selects, oldest first; the next run gets the rest. Their names must fit into one log entry.
pub const SELECTED_MAX: usize = 2000;
const NAMES_BYTES_MAX: usize = 200_000;
/// The limit on the total size of a `wait-for` step's distinct patterns, after expansion for all files of the run.
const PATTERNS_BYTES_MAX: usize = 4 << 20;

/// The files that a step has found.
#[derive(Debug, Default)]
pub struct Selection {
    pub files: Vec<WorkFile>,
    /// The number of additional files that match but do not fit into the run.
    pub remaining: usize,
    /// The patterns of a `wait-for` that no file matches.
    pub missing: Vec<String>,
    /// A note about imported files, and about those that no step can process because their paths are too long.
    pub left_out: Option<String>,
}

/// Without patterns every name matches.
pub fn matches_any(patterns: &[String], name: &str) -> bool {
    patterns.is_empty() || patterns.iter().any(|pattern| matches_pattern(pattern, name))
}

impl Placeholders<'_> {
    pub fn patterns(&self, patterns: &[String]) -> Result<Vec<String>, NamingError> {
        let values = Placeholders { is_joint: true, ..*self };
        patterns.iter().map(|pattern| values.fill_as(pattern, 0, crate::Place::Pattern)).collect()
    }
}

/// Collects the oldest files found during a folder walk, in constant memory.
#[derive(Default)]
struct Collector<'a> {
    oldest: BTreeMap<(u64, FilePath), &'a FileRecord>,
    offered: usize,
    /// The number of files without a valid path, and the path or folder of the first such file. In earlier releases, moving a folder could
    /// create such paths.
    left_out: Option<(u64, String)>,
}

impl<'a> Collector<'a> {
    /// Visits each unreserved file in a folder for which `is_wanted` returns true.
    ///
    /// Folders that other accounts share with this one are entered only if named explicitly, because a rule for the root folder must not
    /// delete their files.
    fn walk(
        &mut self,
        state: &'a State,
        account: &'a AccountName,
        top: &str,
        recursive: bool,
        reserved: &BTreeSet<(FilePath, BlobId)>,
        mut is_wanted: impl FnMut(&str, &str, &FileRecord) -> bool,
    ) {
        let owner = state.owner_of(account, top);
        let mut path = if top.is_empty() { String::new() } else { format!("{top}/") };
        // Each level stores the length of its folder's path.
        let entries = state.list_folder(account, top, None);
        let mut levels: Vec<(usize, Box<dyn Iterator<Item = _>>)> = vec![(path.len(), Box::new(entries))];
        while let Some((length, entries)) = levels.last_mut() {
            let Some((name, entry)) = entries.next() else {
                levels.pop();
                continue;
            };
            path.truncate(*length);
            path += name;
            match entry {
                Entry::File(file) => {
                    if !state.contents.is_held(file.blob)
                        && is_wanted(&path, name.rsplit('/').next().unwrap_or(name), file)
                    {
                        self.offer(&path, file, reserved);
                    }
                }
                Entry::Folder(_) if !recursive || state.owner_of(account, &path) != owner => {}
                Entry::Folder(folder) if path.len() >= FilePath::MAX_LENGTH => {
                    self.leave_out(&path, folder.usage().files)
                }
                Entry::Folder(folder) => {
                    path.push('/');
                    levels.push((path.len(), Box::new(folder.entries(None))));
                }
            }
        }
    }

    fn offer(&mut self, path: &str, file: &'a FileRecord, reserved: &BTreeSet<(FilePath, BlobId)>) {
        let Ok(parsed) = FilePath::parse(path) else { return self.leave_out(path, 1) };
        if !reserved.contains(&(parsed.clone(), file.blob)) {
            self.offered += 1;
            self.oldest.insert((file.arrived_ms, parsed), file);
            if self.oldest.len() > SELECTED_MAX {
                self.oldest.pop_last();
            }
        }
    }

    fn leave_out(&mut self, path: &str, files: u64) {
        if files > 0 {
            self.left_out.get_or_insert_with(|| (0, abridged(path))).0 += files;
        }
    }

    fn into_selection(self, account: &AccountName) -> Selection {
        let mut bytes = 0;
        let fitting = self.oldest.into_iter().take_while(|((_, path), _)| {
            bytes += path.as_str().len();
            bytes <= NAMES_BYTES_MAX
        });
        let files = fitting.map(|((_, path), row)| WorkFile { account: account.clone(), file: row.subject(path) });
        let left_out = self.left_out.map(|(count, path)| {
            format!(
                "files left out because their paths are too long: {count}, the first at {path}; move their folder up"
            )
        });
        let files: Vec<_> = files.collect();
        Selection { remaining: self.offered - files.len(), files, missing: Vec::new(), left_out }
    }
}

/// Whether the route could deliver an unscanned file.
fn passes_unscanned(steps: &[Step]) -> bool {
    let mut is_scanned = false;
    for (index, step) in steps.iter().enumerate() {
        match step.kind() {
            "scan" => is_scanned |= routes::condition_of(steps, index).is_none(),
            "select" => is_scanned = false,
            _ if step.passes_file_on() && !is_scanned => return true,
            _ => {}
        }
    }
    false
}

/// Whether the steps are those of a retention rule.
pub(crate) fn only_deletes(steps: &[Step]) -> bool {
    let normal = || steps.iter().take_while(|step| **step != Step::OnFailure).map(Step::kind);
    normal().any(|kind| kind == "delete")
        && normal().all(|kind| matches!(kind, "schedule" | "select" | "when" | "delete" | "log" | "notify"))
}

/// Skips incomplete files and files that another run is still processing. If one of the route's `steps` passes files on, it also skips
/// imported ones, which the old server has delivered. May walk all of the account's files.
pub fn selected(
    state: &State,
    account: &AccountName,
    step: &SelectStep,
    steps: &[Step],
    values: &Placeholders<'_>,
    now_ms: u64,
) -> Result<Selection, NamingError> {
    let values = &Placeholders { is_joint: true, ..*values };
    let names = values.patterns(&step.names)?;
    let [arrived_until_ms, fetched_until_ms] =
        [&step.older_than, &step.fetched_before].map(|age| age.as_ref().map(|age| age.before_ms(now_ms)));
    let temporary = files::temporary_names(state);
    // A pattern such as `*.part` explicitly asks for leftovers.
    let takes_temporary =
        |name: &str| names.iter().any(|pattern| temporary.contain(pattern) && matches_pattern(pattern, name));
    let folder = values.folder(step.folder.as_deref().unwrap_or_default(), 0)?;
    let owner = state.owner_of(account, &folder);
    let run = state.queue.events().get(&flotilla_model::EventId(values.event));
    let route = run.map(|event| &*event.route);
    let reserved = runs::reserved_files(state, account);
    let originals = run.map(|event| state.runs.originals(event)).unwrap_or_default().into_iter();
    let own: BTreeSet<_> = originals.map(|one| (one.path, one.blob)).filter(|one| reserved.contains(one)).collect();
    // The event for a file in a shared folder belongs to the account that sent it.
    let is_unfinished = |blob: BlobId| {
        state.queue.events_of_contents(blob).filter(|event| event.id.0 != values.event).any(|event| {
            event.account == *account
                || event.file().is_some_and(|file| state.owner_of(&event.account, file.path.as_str()) == owner)
        })
    };
    // No scanner has seen an imported file.
    let lacks_scan = passes_unscanned(steps)
        && [account, &owner].into_iter().any(|name| flotilla_model::partners::scanner_of(state, name).is_some());
    let takes_imported = (step.imported && !lacks_scan) || !steps.iter().any(Step::passes_file_on);
    let condition = if lacks_scan { " only if a `scan` step comes before the delivery" } else { "" };
    let mut imported = 0_u64;
    let mut withheld = 0_u64;
    let mut waiting = 0_u64;
    let mut taken = 0_u64;
    let spares_waiting = step.older_than.is_some() && only_deletes(steps) && state.parameters.asks_when_in_doubt();
    let mut collector = Collector::default();
    collector.walk(state, account, &folder, step.recursive, &reserved, |path, name, row| {
        let sent_as = || files::name_before_numbering(state, row.transfer, name);
        let matches = (matches_any(&names, name) || sent_as().is_some_and(|sent| matches_any(&names, &sent)))
            && (!temporary.contain(name) || takes_temporary(name))
            && arrived_until_ms.is_none_or(|until| row.arrived_ms <= until)
            && fetched_until_ms.is_none_or(|until| row.fetched_ms.is_some_and(|fetched| fetched <= until))
            && !is_unfinished(row.blob);
        if matches && flotilla_model::holds::contains_withheld(state, row, route) {
            withheld += 1;
            return false;
        }
        if matches
            && spares_waiting
            && FilePath::parse(path).is_ok_and(|path| state.awaits_delivery_at(account, &path, row))
        {
            waiting += 1;
            return false;
        }
        let is_own = |path| own.contains(&(path, row.blob));
        taken += u64::from(matches && !own.is_empty() && FilePath::parse(path).is_ok_and(is_own));
        let is_old = matches && row.is_imported() && !takes_imported;
        imported += u64::from(is_old);
        matches && !is_old
    });
    let mut selection = collector.into_selection(account);
    let remarks = [
        selection.left_out.take(),
        (imported > 0).then(|| format!("imported files left out: {imported}; `imported=true` takes them{condition}")),
        (selection.remaining > 0).then(|| format!("files that do not fit into this run: {}", selection.remaining)),
        (withheld > 0).then(|| format!("held, rejected or unchecked files left out: {withheld}")),
        (taken > 0).then(|| format!("files left out because an earlier step of this run has taken them: {taken}")),
        (waiting > 0).then(|| format!("files left out because they await their delivery: {waiting}")),
    ];
    selection.left_out = remarks.into_iter().flatten().reduce(|all, next| format!("{all}; {next}"));
    Ok(selection)
}

/// The patterns for one folder, each with its position among all patterns.
#[derive(Default)]
struct Patterns {
    /// Literal names, in lower case. A run may wait for thousands of names in a folder of a million files, so these are looked up rather
    /// than matched.
    plain: BTreeMap<String, usize>,
    with_wildcards: BTreeMap<String, usize>,
}

impl Patterns {
    /// Returns whether the pattern is new.
    fn add(&mut self, pattern: &str, position: usize) -> bool {
        let known = if pattern.contains(['*', '?']) { &mut self.with_wildcards } else { &mut self.plain };
        *known.entry(pattern.to_ascii_lowercase()).or_insert(position) == position
    }

    fn matching<'a>(&'a self, name: &'a str) -> impl Iterator<Item = usize> {
        let others = self.with_wildcards.iter().filter(move |(pattern, _)| matches_pattern(pattern, name));
        self.plain.get(&name.to_ascii_lowercase()).into_iter().chain(others.map(|(_, position)| position)).copied()
    }
}

/// Returns the files that exist, and the patterns that match none. Walks each folder once.
pub fn awaited(
    state: &State,
    account: &AccountName,
    step: &WaitForStep,
    values: &Placeholders<'_>,
) -> Result<Selection, NamingError> {
    let mut folders = BTreeMap::<String, Patterns>::new();
    let mut missing = Vec::new();
    let mut bytes = 0;
    for index in 0..values.files.len().max(1) {
        let patterns = folders.entry(values.folder(step.folder.as_deref().unwrap_or("{folder}"), index)?).or_default();
        for pattern in &step.names {
            let pattern = values.fill_as(pattern, index, crate::Place::Pattern)?;
            if patterns.add(&pattern, missing.len()) {
                bytes += pattern.len();
                missing.push(Some(pattern));
            }
            if bytes > PATTERNS_BYTES_MAX {
                return Err(NamingError::TooManyNames { bytes_max: PATTERNS_BYTES_MAX });
            }
        }
    }
    let mut collector = Collector::default();
    let temporary = files::temporary_names(state);
    for (folder, patterns) in &folders {
        collector.walk(state, account, folder, false, &BTreeSet::new(), |_, name, row| {
            let mut is_wanted = false;
            // A file whose path is too long cannot be processed, so it satisfies no pattern.
            let is_usable = folder.len() + name.len() < FilePath::MAX_LENGTH;
            // An imported trigger file belongs to a delivery of the old server.
            for position in patterns.matching(name).filter(|_| !temporary.contain(name) && !row.is_imported()) {
                missing[position].take_if(|_| is_usable);
                is_wanted = true;
            }
            is_wanted
        });
    }
    let count = collector.offered;
    let found = Selection { missing: missing.into_iter().flatten().collect(), ..collector.into_selection(account) };
    if step.include && found.files.len() < count {
        return Err(NamingError::TooManyFiles { count, files_max: SELECTED_MAX, bytes_max: NAMES_BYTES_MAX });
    }
    Ok(found)
}

#[cfg(test)]
mod tests;
