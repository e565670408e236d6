//! The rules that keep a file from being converted twice.

use flotilla_model::Step;

use crate::check::example;
use crate::{
    ConvertStep, Deletes, NextFiles, OrderError, Placeholders, SelectStep, StepChange, StepEffects, matches_any,
};

/// Refuses a `convert` that replaces files where the run has found them. If a later step failed, or none moved them, the next run would
/// find the results under the same names and convert them again.
pub(crate) fn check_converted_once(steps: &[Step], account: &str) -> Result<(), OrderError> {
    check_with_example(steps, account, "x")
}

/// Whether a file would be converted twice if its name had a piece of one of the `patterns` in place of a wildcard. Such a name may never
/// occur, so this is no reason for a refusal.
pub(crate) fn may_convert_twice(steps: &[Step], patterns: &[String]) -> bool {
    const PIECES_MAX: usize = 16;
    let pieces = patterns
        .iter()
        .flat_map(|pattern| pattern.split(|letter: char| !letter.is_alphanumeric()))
        .filter(|piece| !piece.is_empty());
    !steps.iter().any(Step::is_afterwards)
        && pieces.take(PIECES_MAX).any(|piece| check_with_example(steps, "account", piece).is_err())
}

/// The examples of names have `filler` in place of each `*`.
fn check_with_example(steps: &[Step], account: &str, filler: &str) -> Result<(), OrderError> {
    let mut are_found_again = false;
    let mut selection = None::<SelectStep>;
    for (position, step) in steps.iter().enumerate() {
        match StepChange::of(step) {
            Some(StepChange::Convert(step)) if are_found_again && step.is_in_place() => {
                let problem = "convert would replace the selected files, and the next run could convert them again: \
                               set its folder, or move the files first";
                return Err(OrderError::at(position, problem));
            }
            Some(StepChange::Convert(step))
                if are_found_again
                    && selection.as_ref().is_some_and(|select| selects_results(select, &step, account, filler))
                    && !steps[position..].iter().take_while(|later| **later != Step::OnFailure).any(takes_away) =>
            {
                let problem = "convert would put its results where select finds them, and the next run would convert \
                               them again: set another folder, or limit the names of select";
                return Err(OrderError::at(position, problem));
            }
            Some(StepChange::Select(select)) => (are_found_again, selection) = (true, Some(select)),
            _ => match StepEffects::of(step).next {
                NextFiles::WithFound => are_found_again = true,
                NextFiles::Moved | NextFiles::Renamed | NextFiles::Results => are_found_again = false,
                _ => {}
            },
        }
    }
    Ok(())
}

fn selects_results(select: &SelectStep, step: &ConvertStep, account: &str, filler: &str) -> bool {
    let folder = step.folder.as_deref().filter(|folder| !folder.is_empty());
    folder.is_none_or(|folder| crate::afterwards::searches(select, folder, account))
        && (select.names.is_empty() || matches_a_result(&select.names, step.name.as_deref(), account, filler))
}

/// Tries one name for each pattern, so `false` does not prove that the patterns tell all originals from their results.
pub(crate) fn matches_a_result(names: &[String], name: Option<&str>, account: &str, filler: &str) -> bool {
    let values = Placeholders { account, ..Placeholders::default() };
    let patterns = values.patterns(names).unwrap_or_else(|_| names.to_vec());
    let name = name.filter(|name| !name.is_empty()).unwrap_or("{name}");
    patterns.iter().any(|pattern| {
        let original = example(&pattern.replace('?', "x").replace('*', filler));
        let result = Placeholders { files: original.as_slice(), ..values }.fill(name, 0);
        result.is_ok_and(|result| matches_any(&patterns, &result))
    })
}

pub(crate) fn takes_away(step: &Step) -> bool {
    let effects = StepEffects::of(step);
    effects.next == NextFiles::Moved || effects.deletes == Deletes::Files
}

#[cfg(test)]
mod tests {
    use flotilla_model::KindPattern;

    use crate::afterwards::tests::step;
    use crate::check_order;

    #[test]
    fn contradictory_settings_are_refused_by_name() {
        for (settings, field) in [
            ("folder=out", Some("from")),
            ("skips_checks", Some("from")),
            ("from=utf8", None),
            ("line_endings=crlf", None),
            ("from=ebcdic", Some("from")),
            ("to=cp9999", Some("to")),
            ("to_record_length=80 line_endings=lf", Some("line_endings")),
            ("to=cp1252 line_endings=nl", Some("line_endings")),
            ("to=cp1047 line_endings=nl", None),
            ("trims_padding", Some("trims_padding")),
            ("from_record_length=0", Some("from_record_length")),
            ("to_record_length=65535", None),
            ("to_record_length=65536", Some("to_record_length")),
            ("from=utf-16le from_record_length=81", Some("from_record_length")),
            ("to=latin1 writes_bom", Some("writes_bom")),
            ("to_record_length=80 writes_bom", Some("writes_bom")),
            ("to=utf-16 to_record_length=80", Some("to")),
            ("to=cp037 folder=../x", Some("folder")),
        ] {
            let refused = step(&format!("convert {settings}")).err();
            assert_eq!(refused.map(|error| error.field).as_deref(), field, "{settings}");
        }
    }

    #[test]
    fn files_that_the_next_run_would_find_again_are_not_replaced() {
        for (lines, wrong) in [
            ("convert to=037", None),
            ("select; convert to=037; move folder=out", Some(1)),
            ("select; convert to=037 deletes_original", Some(1)),
            ("wait-for names=a include; convert to=037", Some(1)),
            ("wait-for names=a; convert to=037", None),
            ("select; convert to=037 folder=out; convert from=037", None),
            ("select; move folder=out; convert to=037", None),
            ("select folder=a; convert to=037 name={name}.e deletes_original", Some(1)),
            ("select recursive; convert to=037 folder=out deletes_original", Some(1)),
            ("select names=*.txt; convert to=037 name={stem}.e deletes_original", None),
            ("select names=*; convert to=037 name={name}.e deletes_original", Some(1)),
            ("select names=*.txt; convert to=037 name=E-{name} deletes_original", Some(1)),
            ("select names=*.csv,*.txt; convert to=037 name={stem}.txt", Some(1)),
            ("select names=*.txt recursive; convert to=037 folder=out deletes_original", Some(1)),
            ("select; convert to=037 name={name}.e deletes_original; send site=s; delete", None),
            ("select; decompress; convert to=037", None),
            ("delete; on-failure; convert to=037", Some(2)),
        ] {
            let steps: Vec<_> = lines.split("; ").map(|line| step(line).unwrap()).collect();
            let refused = check_order(&KindPattern::parse("file.received").unwrap(), &steps).err();
            assert_eq!(refused.map(|error| error.position), wrong, "{lines}");
        }
    }
}
