//! Checks new cron lines, and warns about stored ones that schedulers interpret differently.
//!
//! A stored line may be ambiguous. Its schedule keeps its times, and can still be paused and edited.

use flotilla_model::Step;
use flotilla_settings::SettingError;
use flotilla_timetable::{CronAmbiguity, Holidays, Timetable};

use crate::schedule::zone;
use crate::{ScheduleStep, StepChange};

fn times_of(steps: &[Step]) -> Option<ScheduleStep> {
    if let StepChange::Schedule(times) = StepChange::of(steps.first()?)? { Some(times) } else { None }
}

/// Checks the cron line of `steps`, unless the route's previous steps, `former`, have the same line.
pub fn check_new_cron_line(steps: &[Step], former: &[Step], now_ms: u64) -> Result<(), SettingError> {
    let Some(ScheduleStep { cron: Some(line), time_zone, .. }) = times_of(steps) else { return Ok(()) };
    if times_of(former).and_then(|times| times.cron).as_ref() == Some(&line) {
        return Ok(());
    }
    let timetable = Timetable::cron(&line, zone(time_zone.as_deref())?, Holidays::default());
    let timetable = timetable.map_err(|error| SettingError::new("cron", error))?;
    let problem = match CronAmbiguity::of(&line) {
        Some(ambiguity) => ambiguity.advice,
        None if timetable.next_after(now_ms).is_none() => {
            "all times in this line are in the past; check its years".to_owned()
        }
        None => return Ok(()),
    };
    Err(SettingError::new("cron", problem))
}

/// Why a stored schedule may not run when its author expects.
pub fn cron_warning(steps: &[Step]) -> Option<String> {
    let line = times_of(steps)?.cron?;
    let CronAmbiguity { advice, present_meaning } = CronAmbiguity::of(&line)?;
    Some(format!("the cron line \"{line}\" is ambiguous, and runs {present_meaning}: {advice}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::step_of;

    /// A time in January 2027.
    const NOW_MS: u64 = 1_800_000_000_000;

    fn steps(line: &str) -> Vec<Step> {
        vec![
            step_of(&StepChange::Schedule(ScheduleStep { cron: Some(line.to_owned()), ..ScheduleStep::default() }))
                .unwrap(),
        ]
    }

    #[test]
    fn only_new_lines_must_be_unambiguous() {
        for (line, former, refusal) in [
            ("0 15 10 ? * 6L", "@daily", Some("friL")),
            ("0 15 10 ? * 6L", "0 15 10 ? * 6L", None),
            ("0 15 10 ? * friL", "@daily", None),
            ("0 0 9 1 1 ? 2026", "@daily", Some("in the past")),
            ("0 0 9 1 1 ? 2026", "0 0 9 1 1 ? 2026", None),
            ("cron(0 9 ? * 2 *)", "@daily", None),
        ] {
            let checked = check_new_cron_line(&steps(line), &steps(former), NOW_MS);
            match refusal {
                Some(words) => assert!(checked.unwrap_err().message.contains(words), "{line}"),
                None => assert_eq!(checked, Ok(()), "{line}"),
            }
        }
    }

    #[test]
    fn a_stored_ambiguous_line_is_reported_with_its_current_meaning() {
        assert!(cron_warning(&steps("0 15 10 ? * 6L")).unwrap().contains("runs as \"0 15 10 ? * satL\""));
        assert_eq!(cron_warning(&steps("15 10 * * 6L")), None);
    }
}
