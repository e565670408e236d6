//! Warnings about valid settings that can lose or damage files without any failure.

use std::path::Path;

use flotilla_model::Step;
use flotilla_timetable::Holidays;

use crate::afterwards::{afterwards_of, clears_originals};
use crate::converting::may_convert_twice;
use crate::kinds::begins_with_bare_m;
use crate::{CommandStep, NextFiles, OrderError, ScheduleStep, SelectStep, StepChange, StepEffects, Times};

/// A week, less a margin for several runs on one day and for daylight saving.
const LONG_GAP_MS: u64 = 6 * 86_400_000;
const FIRINGS_EXAMINED: usize = 32;

/// The warnings for the person who saves these steps.
pub fn setting_warnings(steps: &[Step]) -> Vec<String> {
    let mut warnings = Vec::new();
    for step in steps.iter().filter_map(StepChange::of) {
        match step {
            StepChange::Schedule(schedule) => warnings.extend(dropped_run(&schedule)),
            StepChange::Select(select) => {
                warnings.extend(ambiguous_age(&select));
                warnings.extend(second_conversion(steps, &select));
            }
            StepChange::Command(command) => warnings.extend(private_folder(&command)),
            _ => {}
        }
    }
    warnings.extend(lasting_trigger(steps).map(|error| error.message));
    warnings.extend(uncounted_deletions(steps));
    warnings.extend(readable_members(steps));
    warnings.extend(expiring_copy(steps));
    warnings.extend(crate::check_guard_protection(steps).err().map(|error| error.message));
    warnings
}

fn uncounted_deletions(steps: &[Step]) -> Option<String> {
    let changes: Vec<_> = steps.iter().filter_map(StepChange::of).collect();
    let deletes_at_site = changes.iter().any(|step| matches!(step, StepChange::Fetch(fetch) if fetch.deletes));
    let warning = "the count of deleted files omits those that fetch deletes at the site: check its folder and names";
    (deletes_at_site && crate::is_deleting_schedule(&changes) && steps.iter().any(|step| step.kind() == "select"))
        .then(|| warning.to_owned())
}

fn readable_members(steps: &[Step]) -> Option<String> {
    let position = steps.iter().position(Step::makes_members)?;
    let warning = "publish with as_members puts decrypted files into the sender's folders: \
                   choose a folder that its logins cannot read";
    steps[..position].iter().any(|step| step.kind() == "decrypt").then(|| warning.to_owned())
}

fn expiring_copy(steps: &[Step]) -> Option<String> {
    let (position, afterwards) = afterwards_of(steps)?;
    let has = |kind: &str| steps[..position].iter().any(|step| step.kind() == kind);
    let is_kept = !afterwards.deletes_original() || afterwards.keeps_results();
    let is_passed_on = has("send") || has("publish") || has("copy");
    let warning = "only the link keeps the file, which is deleted when the link ends, even without a download: \
                   keep the original, or archive the account's files";
    (has("share") && !is_kept && !is_passed_on).then(|| warning.to_owned())
}

pub(crate) fn lasting_trigger(steps: &[Step]) -> Option<OrderError> {
    let warning = "the files that wait-for finds stay in their folder, so a later run that awaits the same names \
                   will not wait: set include and move or delete them, or set stays if the names are unique or the files are permanent";
    let normal = steps.split(|step| *step == Step::OnFailure).next()?;
    let leaves_files = |position: usize| {
        let Some(StepChange::WaitFor(wait)) = StepChange::of(&normal[position]) else { return false };
        let later = &normal[position + 1..];
        let mut selections = (0..later.len()).filter(|at| later[*at].kind() == "select");
        let is_removed = (wait.include && removes_files(later)) || selections.any(|at| removes_files(&later[at + 1..]));
        !is_removed && !wait.stays
    };
    (0..normal.len()).find(|position| leaves_files(*position)).map(|position| OrderError::at(position, warning))
}

/// Whether the files that the first of these steps gets can lose their present names.
fn removes_files(steps: &[Step]) -> bool {
    let has_work_area = steps.iter().any(Step::is_afterwards);
    for effects in steps.iter().map(StepEffects::of) {
        match effects.next {
            NextFiles::Renamed if has_work_area => break,
            NextFiles::Moved | NextFiles::Renamed => return true,
            // The files keep their paths, so a later step can still remove them.
            NextFiles::Replaced if !has_work_area => {}
            _ if effects.deletes_immediately() && !has_work_area => return true,
            next if next.are_new() || next.are_searched_for() => break,
            _ => {}
        }
    }
    clears_originals(steps)
}

fn dropped_run(step: &ScheduleStep) -> Option<String> {
    let calendar = step.calendar.as_ref()?;
    let times = Times::new(&ScheduleStep { paused: false, ..step.clone() }, Holidays::default()).ok()?;
    let firings = std::iter::successors(times.next_after(0), |due_ms| times.next_after(*due_ms));
    let firings: Vec<u64> = firings.take(FIRINGS_EXAMINED).collect();
    firings.windows(2).any(|pair| pair[1] - pair[0] >= LONG_GAP_MS).then(|| {
        format!(
            "a run on a holiday of {calendar} is dropped, and the next may be a week or more later: \
             omit the calendar, or start such runs by hand"
        )
    })
}

fn ambiguous_age(step: &SelectStep) -> Option<String> {
    let mut ages = step.older_than.iter().chain(&step.fetched_before).map(ToString::to_string);
    let age = ages.find(|age| begins_with_bare_m(age))?;
    Some(format!("the age {age} means minutes, not months: write the unit as \"min\" or \"months\""))
}

fn second_conversion(steps: &[Step], select: &SelectStep) -> Option<String> {
    let warning = "some results of convert can match the names of select, and would be converted again: \
                   set another folder";
    may_convert_twice(steps, &select.names).then(|| warning.to_owned())
}

fn private_folder(step: &CommandStep) -> Option<String> {
    let mut words = step.arguments.iter().flat_map(|argument| argument.split('='));
    let folder =
        words.find_map(|word| ["/tmp", "/var/tmp"].into_iter().find(|top| Path::new(word).starts_with(top)))?;
    Some(format!("under systemd, {folder} is private to the node and is emptied when it stops: put results elsewhere"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::afterwards::tests::steps;

    #[test]
    fn risky_settings_get_a_warning_and_ordinary_ones_none() {
        for (lines, expected) in [
            ("schedule cron=@monthly calendar=bank paused", Some("a holiday of bank")),
            ("schedule cron=@monthly", None),
            ("guard same=contents; decompress; send site=bank", Some("add a guard directly after decompress")),
            ("decompress; guard same=contents; send site=bank", None),
            ("copy account=bank; guard same=contents", Some("put the guard before step 1")),
            ("copy account=backup; guard same=contents; send site=bank", None),
            ("schedule cron=@daily calendar=bank", None),
            ("select older_than=3m; delete", Some("3m means minutes")),
            ("select fetched_before=6m; delete", Some("6m means minutes")),
            ("select older_than=3min fetched_before=3mo; delete", None),
            ("select names=*.csv,e-pay*; convert to=037 name=e-{stem}", Some("converted again")),
            ("select names=*.csv,*.txt; convert to=037 name={stem}.e", None),
            ("command program=a arguments=/tmp/out", Some("/tmp is private")),
            ("command program=a arguments=/srv/tmp", None),
            ("schedule cron=@daily; fetch site=a deletes; select; delete", Some("at the site")),
            ("schedule cron=@daily; fetch site=a deletes", None),
            ("decrypt keys=ours; decompress; publish as_members", Some("decrypted files")),
            ("decompress; publish as_members", None),
            ("wait-for names=go; move folder=done", Some("will not wait")),
            ("wait-for names=go include; move folder=done", None),
            ("wait-for names=go include; send site=s", Some("will not wait")),
            ("wait-for names=go include; compress; delete", Some("will not wait")),
            ("wait-for names=go include; send site=s; on-failure; delete", Some("will not wait")),
            ("wait-for names=go include; send site=s; afterwards", Some("will not wait")),
            ("wait-for names=go include; compress; send site=s; afterwards original=delete", None),
            ("wait-for names=go include; send site=s; delete", None),
            ("wait-for names=go; select; send site=s", Some("will not wait")),
            ("wait-for names=go; select; move folder=done", None),
            ("share to=bo@example.org; afterwards original=delete", Some("only the link")),
            ("share to=bo@example.org; afterwards original=keep", None),
        ] {
            let found = setting_warnings(&steps(lines)).concat();
            assert!(expected.map_or(found.is_empty(), |text| found.contains(text)), "{lines}: {found}");
        }
    }
}
