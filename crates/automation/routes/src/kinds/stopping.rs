//! The steps that stop a run: `hold` and `fail`.

use flotilla_model::{Hold, Step};
use flotilla_settings::SettingError;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::plan::{Planned, Rehearsal};
use crate::steps::{Declaration, refuse_if};
use crate::{InTest, MenuGroup, NamingError, OrderError, StepChange, StepKind};

/// Stops the run until a person releases or rejects it. A `when` step before it chooses the files.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct HoldStep {
    /// Required. One line for the person who decides, with placeholders. Partners do not see it.
    #[schema(format = "text-template")]
    pub reason: String,
}

impl HoldStep {
    pub(super) const KIND: StepKind = StepKind {
        in_test: InTest::Runs,
        menu: MenuGroup::Check.entry(8, "Hold for a decision"),
        verb: "Hold",
        sentence: " until a person decides: “[reason:{}|…]”",
        usual_settings: &["reason"],
        ..StepKind::USUAL
    };
}

impl Declaration for HoldStep {
    fn check(&self) -> Result<(), SettingError> {
        check_reason(&self.reason)
    }

    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        let reason = run.values.fill(&self.reason, 0)?;
        Ok(run.on_inputs(format!("holds {{files}} until a person decides: {reason}")))
    }

    fn summary(&self) -> Option<String> {
        Some(self.reason.clone())
    }
}

/// Fails the run without a retry. The `on-failure` steps follow. A `when` step before it chooses the files.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct FailStep {
    /// Required. One line for operators, with placeholders. Partners do not see it.
    #[schema(format = "text-template")]
    pub reason: String,
}

impl FailStep {
    pub(super) const KIND: StepKind = StepKind {
        in_test: InTest::Runs,
        menu: MenuGroup::Check.entry(9, "Fail the file"),
        verb: "Fail",
        sentence: " with the reason “[reason:{}|…]”",
        usual_settings: &["reason"],
        ..StepKind::USUAL
    };
}

impl Declaration for FailStep {
    fn check(&self) -> Result<(), SettingError> {
        check_reason(&self.reason)
    }

    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        let reason = run.values.fill(&self.reason, 0)?;
        Ok(run.on_inputs(format!("fails the run for {{files}}: {reason}")))
    }

    fn summary(&self) -> Option<String> {
        Some(self.reason.clone())
    }
}

fn check_reason(reason: &str) -> Result<(), SettingError> {
    let is_valid =
        !reason.trim().is_empty() && reason.len() <= Hold::REASON_BYTES_MAX && !reason.contains(char::is_control);
    refuse_if(!is_valid, "reason", &format!("a reason must be a single line of 1 to {} bytes", Hold::REASON_BYTES_MAX))
}

/// Refuses a stop among the failure steps, and a mail about stops before them.
pub(crate) fn check_stops(steps: &[Step]) -> Result<(), OrderError> {
    let marker = steps.iter().position(|step| *step == Step::OnFailure).unwrap_or(steps.len());
    for (position, step) in steps.iter().enumerate() {
        let problem = match step.kind() {
            "guard" | "hold" | "fail" if position > marker => "cannot follow on-failure: the run has already failed",
            "notify"
                if position < marker
                    && matches!(StepChange::of(step), Some(StepChange::Notify(mail)) if mail.on.is_some()) =>
            {
                "with the setting `on` must follow on-failure"
            }
            _ => continue,
        };
        return Err(OrderError::at(position, format!("{} {problem}", step.kind())));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::step_of;

    fn step(value: serde_json::Value) -> Result<Step, SettingError> {
        step_of(&serde_json::from_value(value).unwrap())
    }

    #[test]
    fn a_reason_is_one_line_with_known_placeholders() {
        for kind in ["hold", "fail"] {
            assert!(step(json!({"type": kind, "reason": "{name} has {size} bytes"})).is_ok());
            for reason in ["", " ", "two\nlines", "{nmae}", &"x".repeat(2001)] {
                assert_eq!(step(json!({"type": kind, "reason": reason})).unwrap_err().field, "reason", "{reason}");
            }
        }
    }

    #[test]
    fn stops_come_before_the_failure_steps_and_their_mail_after_them() {
        let hold = step(json!({"type": "hold", "reason": "why"})).unwrap();
        let mail = step(json!({"type": "notify", "mail": "relay", "to": ["ops@example.org"], "on": "hold"})).unwrap();
        let wrong = |steps: [&Step; 3]| check_stops(&steps.map(Step::clone)).err().map(|error| error.position);
        assert_eq!(wrong([&hold, &Step::OnFailure, &mail]), None);
        assert_eq!(wrong([&Step::CHECKSUM, &Step::OnFailure, &hold]), Some(2));
        assert_eq!(wrong([&hold, &mail, &Step::CHECKSUM]), Some(1));
    }
}
