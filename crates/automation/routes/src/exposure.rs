//! Finds routes that leave a file where a login could download it by mistake.

use flotilla_model::routes::with_wildcards;
use flotilla_model::{AccountName, EventRecord, FilePath, FolderDirection, Login, State, Step, WorkFile};

use crate::afterwards::afterwards_of;
use crate::{NextFiles, ReconcileStep, StepChange, StepEffects};

/// A warning about the first such account.
pub fn exposure_warning(state: &State, steps: &[Step], accounts: &[AccountName]) -> Option<String> {
    readable_report(state, steps, accounts)
        .or_else(|| unconverted_original(state, steps, accounts))
        .or_else(|| two_forms_in_share(state, steps, accounts))
}

/// Only a cluster that asks when in doubt holds such a delivery.
fn two_forms_in_share(state: &State, steps: &[Step], accounts: &[AccountName]) -> Option<String> {
    let (position, afterwards) =
        afterwards_of(steps).filter(|(_, one)| one.keeps_results() && !one.deletes_original())?;
    let changes_form = |step: &Step| match StepChange::of(step) {
        Some(StepChange::Sign(sign)) => !sign.detached,
        Some(StepChange::Command(command)) => command.returns_files,
        _ => matches!(step.kind(), "compress" | "decompress" | "encrypt" | "decrypt" | "convert"),
    };
    steps[..position].iter().find(|step| changes_form(step))?;
    let folder = afterwards.folder?;
    let path = FilePath::parse(&format!("{}/file", with_wildcards(&folder).trim_matches('/'))).ok()?;
    accounts.iter().find(|account| state.is_shared_path(account, &path))?;
    Some(format!(
        "afterwards puts both the original and its results into the shared folder {folder}, so its readers can take a payment twice: \
         add original=delete"
    ))
}

/// The name of a guarded run's upload in a shared folder, if the step at `index` would leave another form of it wherever it puts files.
pub fn shared_upload<'a>(
    state: &'a State,
    run: &'a EventRecord,
    index: usize,
    files: &[WorkFile],
) -> Option<&'a FilePath> {
    let route = &run.route;
    let has_guard = route.steps.iter().any(|step| step.kind() == "guard");
    let upload = run.file().filter(|_| has_guard && !route.has_work_area())?;
    let name = state.shared_name_of(&run.account, upload).filter(|_| state.parameters.asks_when_in_doubt())?;
    let mut steps = route.steps.get(index..)?.iter().take_while(|step| **step != Step::OnFailure);
    let step = steps.next().filter(|step| !step.passes_file_on())?;
    let effects = StepEffects::of(step);
    let has_upload = files.iter().any(|one| one.file.blob == upload.blob);
    let leaves_form = match effects.next {
        NextFiles::Results => !(has_upload && effects.deletes_immediately()),
        NextFiles::Moved | NextFiles::Renamed => !has_upload,
        _ => step.kind() == "copy" && !has_upload,
    };
    let is_transient = step.kind() != "copy"
        && steps.map(StepEffects::of).any(|later| later.next == NextFiles::Moved || later.deletes_immediately());
    (leaves_form && !is_transient).then_some(name)
}

pub(crate) fn readable_report(state: &State, steps: &[Step], accounts: &[AccountName]) -> Option<String> {
    ReconcileStep::position_for_operators(steps)?;
    afterwards_of(steps).filter(|(_, afterwards)| afterwards.keeps_results())?;
    let account = accounts.iter().find(|account| state.logins_of(account).any(Login::is_enabled))?;
    Some(format!(
        "the report names other partners' files, and stays where the logins of {account} can read it: \
         keep it only in an internal account, which you add with --logins-only"
    ))
}

fn unconverted_original(state: &State, steps: &[Step], accounts: &[AccountName]) -> Option<String> {
    steps.iter().find(|step| step.kind() == "convert")?;
    let StepChange::When(when) = StepChange::of(steps.first()?)? else { return None };
    let path = when.folder.as_deref()?.trim_matches('/');
    let account = accounts.iter().find(|account| {
        let mut folders = state.settings_of(account).folders();
        folders.any(|folder| folder.direction != FolderDirection::Send && folder.contains(path))
    })?;
    Some(format!("{account} can collect files from /{path} before they are converted: convert them in another folder"))
}

#[cfg(test)]
mod tests {
    use flotilla_model::{GroupName, PartnerCommand, PutPartnerGroup, Right, SharedFolder, StoredSetting};

    use super::*;
    use crate::afterwards::tests::steps;
    use crate::receivers::tests::customers;

    #[test]
    fn an_original_that_enters_a_share_with_its_results_gets_a_warning() {
        let mut state = crate::test_states::with_accounts(1);
        let owner = crate::test_states::account(0);
        let share = SharedFolder {
            name: FilePath::parse("payments").unwrap(),
            owner: owner.clone(),
            folder: FilePath::parse("out").unwrap(),
            rights: vec![Right::Read],
        };
        let group = PutPartnerGroup {
            name: GroupName::parse("readers").unwrap(),
            settings: vec![StoredSetting::SharedFolders(vec![share])],
            quota_bytes: None,
            quota_files: None,
            expected_version: None,
            now_ms: state.clock_ms(),
        };
        state.apply(&PartnerCommand::PutPartnerGroup(group).into()).unwrap();
        for (last, warns) in [
            ("results=keep folder=out", true),
            ("results=keep folder=out original=delete", false),
            ("results=keep folder=done", false),
        ] {
            let steps = steps(&format!("guard same=contents; decompress; afterwards {last}"));
            assert_eq!(exposure_warning(&state, &steps, std::slice::from_ref(&owner)).is_some(), warns, "{last}");
        }
    }

    #[test]
    fn a_report_for_operators_gets_a_warning_if_a_login_can_read_it() {
        let state = customers(&["1"]);
        let accounts = [AccountName::parse("partner1").unwrap()];
        for (lines, warns) in [
            ("reconcile audience=operators; afterwards results=keep", true),
            ("reconcile; afterwards results=keep", false),
            ("when folder=in; convert to=037", false),
        ] {
            assert_eq!(exposure_warning(&state, &steps(lines), &accounts).is_some(), warns, "{lines}");
        }
    }
}
