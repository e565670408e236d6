//! The files that `select` takes, and those that `wait-for` waits for.

use flotilla_client::api::{SelectStep, WaitForStep};
use flotilla_model::{AccountName, Entry, FilePath, FileRecord, State, WorkFile, matches_pattern};

use crate::Placeholders;

/// Most files that one run selects, oldest first; the next run takes the rest. Their names must fit into one entry of the log.
pub const SELECTED_MAX: usize = 2000;
const NAMES_BYTES_MAX: usize = 200_000;

/// Without patterns every name matches.
pub fn matches_any(patterns: &[String], name: &str) -> bool {
    patterns.is_empty() || patterns.iter().any(|pattern| matches_pattern(pattern, name))
}

impl Placeholders<'_> {
    pub fn patterns(&self, patterns: &[String]) -> Result<Vec<String>, String> {
        patterns.iter().map(|pattern| self.fill(pattern, 0)).collect()
    }
}

/// Folders that others share with the account are entered only by name: a rule for the top folder must not delete their files.
fn files_in<'a>(
    state: &'a State,
    account: &'a AccountName,
    top: String,
    recursive: bool,
) -> Vec<(FilePath, &'a FileRecord)> {
    let owner = state.owner_of(account, &top);
    let (mut folders, mut files) = (vec![top], Vec::new());
    while let Some(folder) = folders.pop() {
        for (name, entry) in state.list_folder(account, &folder, None) {
            let Ok(path) = FilePath::parse(&format!("{folder}/{name}")) else { continue };
            match entry {
                Entry::File(file) if !state.is_held(file.blob) => files.push((path, &**file)),
                Entry::Folder(_) if recursive && state.owner_of(account, path.as_str()) == owner => {
                    folders.push(path.to_string())
                }
                _ => {}
            }
        }
    }
    files
}

fn bounded(account: &AccountName, mut files: Vec<(FilePath, &FileRecord)>) -> Vec<WorkFile> {
    files.sort_by(|(a, of_a), (b, of_b)| (of_a.arrived_ms, a).cmp(&(of_b.arrived_ms, b)));
    let mut bytes = 0;
    let fitting = files.into_iter().take(SELECTED_MAX).take_while(|(path, _)| {
        bytes += path.as_str().len();
        bytes <= NAMES_BYTES_MAX
    });
    fitting.map(|(path, row)| WorkFile { account: account.clone(), file: row.subject(path) }).collect()
}

/// Leaves out files that are incomplete, and files that another run has not finished with.
pub fn selected(
    state: &State,
    account: &AccountName,
    step: &SelectStep,
    values: &Placeholders<'_>,
    now_ms: u64,
) -> Result<Vec<WorkFile>, String> {
    let (names, reserved) = (values.patterns(&step.names)?, state.reserved_files(account));
    let [arrived_until_ms, fetched_until_ms] = [&step.older_than, &step.fetched_before]
        .map(|age| age.as_ref().map(|age| now_ms.saturating_sub(age.milliseconds())));
    let temporary = state.temporary_names();
    // A pattern such as `*.part` asks for leftovers by name.
    let takes_temporary =
        |name: &str| names.iter().any(|pattern| temporary.contain(pattern) && matches_pattern(pattern, name));
    let folder = values.folder(step.folder.as_deref().unwrap_or_default(), 0)?;
    let owner = state.owner_of(account, &folder);
    let mut files = files_in(state, account, folder, step.recursive);
    if files.is_empty() {
        return Ok(Vec::new());
    }
    // A file in a shared folder has its event under the account that has sent it.
    let others = state.events.values().filter(|event| event.id.0 != values.event).filter_map(|event| {
        let file = event.file()?;
        (event.account == *account || state.owner_of(&event.account, file.path.as_str()) == owner).then_some(file.blob)
    });
    let unfinished: std::collections::BTreeSet<_> = others.collect();
    files.retain(|(path, row)| {
        matches_any(&names, path.file_name())
            && (!temporary.contain(path.file_name()) || takes_temporary(path.file_name()))
            && arrived_until_ms.is_none_or(|until| row.arrived_ms <= until)
            && fetched_until_ms.is_none_or(|until| row.fetched_ms.is_some_and(|fetched| fetched <= until))
            && !unfinished.contains(&row.blob)
            && !reserved.contains(&(path.clone(), row.blob))
    });
    Ok(bounded(account, files))
}

/// The files that are there, and the patterns for which none is.
pub fn awaited(
    state: &State,
    account: &AccountName,
    step: &WaitForStep,
    values: &Placeholders<'_>,
) -> Result<(Vec<WorkFile>, Vec<String>), String> {
    let (mut found, mut missing, mut seen) = (Vec::new(), Vec::new(), std::collections::BTreeSet::new());
    let (mut folders, temporary) = (std::collections::BTreeMap::new(), state.temporary_names());
    for index in 0..values.files.len().max(1) {
        let folder = values.folder(step.folder.as_deref().unwrap_or("{folder}"), index)?;
        let files = folders.entry(folder.clone()).or_insert_with(|| files_in(state, account, folder.clone(), false));
        for pattern in &step.names {
            let (pattern, before) = (values.fill(pattern, index)?, found.len());
            if !seen.insert((folder.clone(), pattern.clone())) {
                continue;
            }
            let is_meant = |name: &str| matches_pattern(&pattern, name) && !temporary.contain(name);
            found.extend(files.iter().filter(|(path, _)| is_meant(path.file_name())).cloned());
            if found.len() == before {
                missing.push(pattern);
            }
        }
    }
    let count = found.len();
    let found = bounded(account, found);
    if step.include && found.len() < count {
        return Err(format!("{count} files match, and one run takes at most {SELECTED_MAX}"));
    }
    Ok((found, missing))
}
