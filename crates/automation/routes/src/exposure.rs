//! Finds routes that leave a file where a login could download it by mistake.

use flotilla_model::{AccountName, FolderDirection, Login, State, Step};

use crate::afterwards::afterwards_of;
use crate::{ReconcileStep, StepChange};

/// A warning about the first such account.
pub fn exposure_warning(state: &State, steps: &[Step], accounts: &[AccountName]) -> Option<String> {
    readable_report(state, steps, accounts).or_else(|| unconverted_original(state, steps, accounts))
}

fn readable_report(state: &State, steps: &[Step], accounts: &[AccountName]) -> Option<String> {
    ReconcileStep::position_for_operators(steps)?;
    afterwards_of(steps).filter(|(_, afterwards)| afterwards.keeps_results())?;
    let account = accounts.iter().find(|account| state.logins_of(account).any(Login::is_enabled))?;
    Some(format!(
        "the report names other partners' files, and stays where the logins of {account} can read it: \
         keep it only in an internal account"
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
    use super::*;
    use crate::afterwards::tests::steps;
    use crate::receivers::tests::customers;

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
