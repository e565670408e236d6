//! The settings of `convert`, and the rules that keep a file from being converted twice.

use flotilla_model::Step;
use flotilla_settings::SettingError;
use flotilla_text::{Charset, Conversion, LineEnding};

use crate::check::example;
use crate::{Action, ConvertStep, LineEndings, Placeholders, SelectStep, action_of, matches_any};

/// Validates the step's settings, and returns them in the converter's form.
pub fn conversion_of(step: &ConvertStep) -> Result<Conversion, SettingError> {
    let charset = |field: &str, name: &Option<String>| match name {
        Some(name) => name.parse::<Charset>().map_err(|error| SettingError::new(field, error)),
        None => Ok(Charset::UTF_8),
    };
    let conversion = Conversion {
        from: charset("from", &step.from)?,
        to: charset("to", &step.to)?,
        line_endings: step.line_endings.map(|endings| match endings {
            LineEndings::Lf => LineEnding::Lf,
            LineEndings::Crlf => LineEnding::CrLf,
            LineEndings::Cr => LineEnding::Cr,
            LineEndings::Nl => LineEnding::Nl,
        }),
        from_record_length: step.from_record_length,
        to_record_length: step.to_record_length,
        trims_padding: step.trims_padding,
        writes_bom: step.writes_bom,
        skips_checks: step.skips_checks,
    };
    conversion.check().map_err(|error| SettingError::new(error.setting, error.message))?;
    let unchanged =
        Conversion { skips_checks: step.skips_checks, ..Conversion::between(Charset::UTF_8, Charset::UTF_8) };
    if step.from.is_none() && step.to.is_none() && conversion == unchanged {
        return Err(SettingError::new("from", "specify a character set, line endings or a record length"));
    }
    Ok(conversion)
}

/// The first setting of a `convert` that nodes of 0.9 cannot carry out.
pub(crate) fn conversion_setting_of_0_10(action: &Action) -> Option<&'static str> {
    let Action::Convert(step) = action else { return None };
    let Conversion { from, to, skips_checks, .. } = conversion_of(step).ok()?;
    let settings = [("from", from.is_new_in_0_10()), ("to", to.is_new_in_0_10()), ("skips_checks", skips_checks)];
    settings.into_iter().find_map(|(name, is_new)| is_new.then_some(name))
}

/// Refuses a `convert` that replaces files where the run has found them. If a later step failed, or none moved them, the next run would
/// find the results under the same names and convert them again.
pub(crate) fn check_converted_once(steps: &[Step], account: &str) -> Result<(), (usize, String)> {
    let (mut are_found_again, mut selection) = (false, None::<SelectStep>);
    for (position, step) in steps.iter().enumerate() {
        match action_of(step) {
            Some(Action::Convert(step)) if are_found_again && step.is_in_place() => {
                let problem = "convert would replace the selected files, and the next run could convert them again: \
                               set its folder, or move the files first";
                return Err((position, problem.to_owned()));
            }
            Some(Action::Convert(step))
                if are_found_again
                    && selection.as_ref().is_some_and(|select| selects_results(select, &step, account))
                    && !steps[position..].iter().take_while(|later| **later != Step::OnFailure).any(takes_away) =>
            {
                let problem = "convert would put its results where select finds them, and the next run would convert \
                               them again: set another folder, or limit the names of select";
                return Err((position, problem.to_owned()));
            }
            Some(Action::Select(select)) => (are_found_again, selection) = (true, Some(select)),
            Some(Action::WaitFor(step)) if step.include => are_found_again = true,
            Some(Action::Move(_) | Action::Rename(_)) => are_found_again = false,
            Some(action) if crate::retention::makes_files(&action) => are_found_again = false,
            _ => {}
        }
    }
    Ok(())
}

fn selects_results(select: &SelectStep, step: &ConvertStep, account: &str) -> bool {
    let folder = step.folder.as_deref().filter(|folder| !folder.is_empty());
    folder.is_none_or(|folder| crate::afterwards::searches(select, folder, account))
        && (select.names.is_empty() || matches_a_result(&select.names, step, account))
}

/// Tries one name for each pattern, so `false` does not prove that the patterns tell all originals from their results.
fn matches_a_result(names: &[String], step: &ConvertStep, account: &str) -> bool {
    let values = Placeholders { account, ..Placeholders::default() };
    let patterns = values.patterns(names).unwrap_or_else(|_| names.to_vec());
    let name = step.name.as_deref().filter(|name| !name.is_empty()).unwrap_or("{name}");
    patterns.iter().any(|pattern| {
        let original = example(&pattern.replace(['*', '?'], "x"));
        let result = Placeholders { files: original.as_slice(), ..values }.fill(name, 0);
        result.is_ok_and(|result| matches_any(&patterns, &result))
    })
}

fn takes_away(step: &Step) -> bool {
    matches!(step.kind(), "move" | "delete")
}

#[cfg(test)]
mod tests {
    use crate::settings_of_kind;
    use flotilla_model::{KindPattern, Release};

    use super::*;
    use crate::{check_order, step_of};

    fn step(line: &str) -> Result<Step, SettingError> {
        let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
        let settings = settings_of_kind(&words[0]).unwrap();
        let mut fields = settings.patch(&settings.pairs(&words[1..])?, &[])?;
        fields.insert("type".to_owned(), words[0].as_str().into());
        step_of(&serde_json::from_value(fields.into()).unwrap())
    }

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
    fn new_sets_and_settings_wait_for_the_upgrade() {
        for (settings, field) in [
            ("from=cp1252 to=1149", None),
            ("from=latin2", Some("from")),
            ("to=sjis", Some("to")),
            ("from=latin1 skips_checks", Some("skips_checks")),
        ] {
            let action = action_of(&step(&format!("convert {settings}")).unwrap()).unwrap();
            let refused = crate::check_release(&action, Release::parse("0.9").unwrap()).err();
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
            assert_eq!(refused.map(|(position, _)| position), wrong, "{lines}");
        }
    }
}
