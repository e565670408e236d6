//! The checks before a step puts a file into a folder: the receiver's virus scanner, suspended shares, and decrypted files after a failure.

use flotilla_model::{AccountName, FilePath, IntegrationName, State, Step, WorkFile, partners, runs};
use flotilla_routes::StepEffects;

use super::{StepFailure, StepRun};

/// Whether these steps end with files that the scanner has judged.
fn end_scanned<'a>(steps: impl DoubleEndedIterator<Item = &'a Step>, name: &IntegrationName) -> bool {
    let mut on_same_files = steps.rev().take_while(|step| !StepEffects::of(step).next.differ());
    on_same_files.any(|step| matches!(step, Step::Scan { scanner } if scanner == name))
}

/// Fails for a file in a shared folder whose owner is closed. The owner may belong to another unit, so the reason does not name it.
pub(super) fn check_share_is_open(state: &State, account: &AccountName, path: &FilePath) -> Result<(), StepFailure> {
    if state.is_share_suspended(account, path.as_str()) {
        return Err(StepFailure::permanent(format!(
            "{path} is in a shared folder whose owner is disabled or has expired (in the account {account})"
        )));
    }
    Ok(())
}

/// A fetched file is scanned like an upload, so the owner's scanner applies only to a member that may write.
pub(super) fn check_fetch_into_share(state: &State, account: &AccountName, path: &FilePath) -> Result<(), StepFailure> {
    check_share_is_open(state, account, path)?;
    let owner = state.owner_of(account, path.as_str());
    if state.settings_of(&owner).hold_until_scanned().is_some() && partners::scanner_of(state, account).is_none() {
        return Err(StepFailure::permanent(format!(
            "{path} is in a shared folder that takes only scanned files: give {account} the setting hold_until_scanned"
        )));
    }
    Ok(())
}

impl StepRun<'_> {
    /// Fails unless one of the run's files may appear at `target`.
    pub(super) async fn check_receiver(&self, target: &WorkFile) -> Result<(), StepFailure> {
        let mut scanners = self.required_scanners(target);
        scanners.retain(|name| !end_scanned(runs::finished_steps(&self.state(), &self.work.event, self.index), name));
        self.pass_scanners(target, scanners).await
    }

    /// Fails unless this step's new file may appear in its folder. A `scan` step that follows at once holds the file itself.
    pub(super) async fn check_receiver_of_result(&self, result: &WorkFile) -> Result<(), StepFailure> {
        let route = &self.work.event.route;
        if route.has_work_area() {
            return Ok(());
        }
        let mut scanners = self.required_scanners(result);
        if let Some(Step::Scan { scanner }) = route.steps.get(self.index as usize + 1) {
            scanners.retain(|name| name != scanner);
        }
        self.pass_scanners(result, scanners).await
    }

    /// Fails unless an original may move to `target`. Only the scans before the first change of the run's files have seen the upload.
    pub(super) async fn check_receiver_of_original(&self, target: &WorkFile) -> Result<(), StepFailure> {
        let event = &self.work.event;
        let mut scanners = self.required_scanners(target);
        if self.files.iter().any(|one| one.file.blob == target.file.blob) {
            scanners.retain(|name| !end_scanned(runs::finished_steps(&self.state(), event, self.index), name));
        }
        if event.file().is_some_and(|own| own.blob == target.file.blob) {
            scanners.retain(|name| !end_scanned(runs::finished_steps(&self.state(), event, self.index).rev(), name));
        }
        self.pass_scanners(target, scanners).await
    }

    async fn pass_scanners(&self, target: &WorkFile, scanners: Vec<IntegrationName>) -> Result<(), StepFailure> {
        check_share_is_open(&self.state(), &target.account, &target.file.path)?;
        for scanner in scanners {
            Box::pin(self.scan_for_receiver(&scanner, &target.file)).await?;
        }
        Ok(())
    }

    /// The scanners of the receiver and of the folder's owner.
    fn required_scanners(&self, target: &WorkFile) -> Vec<IntegrationName> {
        // A test on a copy has no permit to read contents for such a step.
        if target.file.length == 0 || self.steps.test_store.is_some() {
            return Vec::new();
        }
        let state = self.state();
        let event = &self.work.event;
        let owner = state.owner_of(&target.account, target.file.path.as_str());
        let receivers = [&target.account, &owner].into_iter().filter(|name| **name != event.account);
        let mut scanners: Vec<_> =
            receivers.filter_map(|name| state.settings_of(name).hold_until_scanned().cloned()).collect();
        scanners.dedup();
        scanners
    }

    /// The report of a failure step that must not run. Later ones, such as a mail, still have to run.
    pub(super) fn skipped_exposure(&self, source: &WorkFile, target: &WorkFile) -> Option<String> {
        runs::exposes_decrypted_file(&self.state(), &self.work.event, source, target).then(|| {
            "skipped: the partner would see decrypted files; name another account, or a folder that it cannot read"
                .to_owned()
        })
    }
}

#[cfg(test)]
mod tests {
    use flotilla_model::ActionKind;

    use super::*;

    #[test]
    fn a_scan_counts_only_for_its_scanner_and_its_contents() {
        let scan = |name: &str| Step::Scan { scanner: name.parse().unwrap() };
        let unpack = || Step::Action { kind: ActionKind::Decompress, settings: "{}".to_owned() };
        for (steps, expected) in [
            (vec![], false),
            (vec![unpack(), scan("av"), Step::CHECKSUM], true),
            (vec![scan("other")], false),
            (vec![scan("av"), unpack()], false),
        ] {
            assert_eq!(end_scanned(steps.iter(), &"av".parse().unwrap()), expected, "{steps:?}");
        }
    }
}
