//! The names and contents of the trigger files of a `send` step.

use std::collections::{BTreeSet, HashMap};

use flotilla_config::SiteSettings;
use flotilla_model::FilePath;
use flotilla_settings::SettingError;
use flotilla_text::{Charset, Conversion, LineEnding, convert};

use super::commands::{CommandTime, expand_commands};
use super::{check_data_set_marks, fill_checked, is_new_generation, is_quoted};
use crate::steps::refuse_if;
use crate::{Naming, NamingError, Placeholders, SendStep};

/// The triggers of a step are kept in memory.
const CONTENTS_BYTES_MAX: usize = 16 << 20;

/// A file that tells the partner that other files are complete.
#[derive(Debug, PartialEq, Eq)]
pub struct TriggerFile {
    /// The first of the step's files that it announces.
    pub index: u32,
    pub path: FilePath,
    pub contents: Vec<u8>,
    /// The commands before its upload.
    pub before: Vec<String>,
}

fn conversion_of(step: &SendStep) -> Result<Conversion, SettingError> {
    let charset = step.trigger_charset.as_deref().map_or(Ok(Charset::UTF_8), str::parse);
    let charset = charset.map_err(|error| SettingError::new("trigger_charset", error))?;
    // Each file's lines are converted separately, and would each get a byte order mark.
    refuse_if(charset.to_string() == "UTF-16", "trigger_charset", "name the byte order: UTF-16LE or UTF-16BE")?;
    let conversion = Conversion {
        line_endings: step.trigger_line_endings.map(LineEnding::from),
        to_record_length: step.trigger_record_length,
        skips_checks: true,
        ..Conversion::between(Charset::UTF_8, charset)
    };
    conversion.check().map_err(|error| {
        let field = match error.setting {
            "line_endings" => "trigger_line_endings",
            "to_record_length" => "trigger_record_length",
            _ => "trigger_charset",
        };
        SettingError::new(field, error.message.replace("to_record_length", "trigger_record_length"))
    })?;
    Ok(conversion)
}

pub(super) fn check_trigger(step: &SendStep) -> Result<(), SettingError> {
    let has_format =
        step.trigger_charset.is_some() || step.trigger_line_endings.is_some() || step.trigger_record_length.is_some();
    refuse_if(has_format && step.trigger_lines.is_empty(), "trigger_lines", "an empty trigger file has no format")?;
    let Some(name) = step.trigger.as_deref().filter(|name| !name.is_empty()) else {
        let is_described = !(step.trigger_lines.is_empty() && step.before_trigger.is_empty());
        return refuse_if(is_described, "trigger", "name the trigger file, such as {name}.ok");
    };
    refuse_if(name == "{name}", "trigger", "the trigger file needs another name than its file, such as {name}.ok")?;
    let lacks_folder = step.name.as_deref().is_some_and(is_quoted) && !is_quoted(name);
    refuse_if(lacks_folder, "trigger", "a full data set name has no folder, so write this name in single quotes too")?;
    let is_padded_twice = step.as_text && step.trigger_record_length.is_some();
    refuse_if(is_padded_twice, "trigger_record_length", "with as_text, the server makes the records")?;
    let is_converted_twice = !conversion_of(step)?.to.extends_ascii() && step.as_text;
    refuse_if(is_converted_twice, "trigger_charset", "with as_text, the server converts the trigger file from ASCII")
}

fn path_of(template: &str, file: &FilePath, values: &Placeholders<'_>, index: usize) -> Result<FilePath, NamingError> {
    let folder = file.as_str().rsplit_once('/').filter(|_| !is_quoted(template)).map_or("", |(folder, _)| folder);
    Naming::new(&folder.replace('{', "{{"), None).path_of(&values.fill_name(template, index)?, values, index)
}

fn lines_of(step: &SendStep, values: &Placeholders<'_>, index: usize) -> Result<String, NamingError> {
    let is_in_line = |value: &str| !value.contains(char::is_control);
    let mut text = String::new();
    for line in &step.trigger_lines {
        text += &fill_checked("trigger_lines", line, values, index, is_in_line, "a value must not add a line")?;
        text.push('\n');
    }
    Ok(text)
}

/// Files whose triggers have the same name share one, which has the lines of each. Equal lines of a later file are not repeated.
///
/// `values` has the files under their `paths` at the site.
pub(super) fn plan_triggers(
    step: &SendStep,
    site: &SiteSettings,
    values: &Placeholders<'_>,
    paths: &[FilePath],
) -> Result<Vec<TriggerFile>, NamingError> {
    let Some(template) = step.trigger.as_deref().filter(|name| !name.is_empty()) else { return Ok(Vec::new()) };
    let (conversion, files) = (conversion_of(step)?, paths.iter().collect::<BTreeSet<_>>());
    let (mut triggers, mut shared, mut bytes) = (Vec::<TriggerFile>::new(), HashMap::new(), 0);
    let mut written = BTreeSet::new();
    for (index, file) in paths.iter().enumerate() {
        let path = path_of(template, file, values, index)?;
        if files.contains(&path) {
            return Err(SettingError::new("trigger", format!("{path} is also the name of a file of this step")).into());
        }
        if site.data_sets {
            check_data_set_marks("trigger", template, &values.fill_name(template, index)?)?;
        }
        let is_own = site.data_sets && is_new_generation(&path);
        let place = if is_own { triggers.len() } else { *shared.entry(path.clone()).or_insert(triggers.len()) };
        if place == triggers.len() {
            let mut before = expand_commands("before_send", &site.before_send, CommandTime::Before, values, index)?;
            before.extend(expand_commands("before_trigger", &step.before_trigger, CommandTime::Before, values, index)?);
            triggers.push(TriggerFile { index: index as u32, path, contents: Vec::new(), before });
        }
        let text = lines_of(step, values, index)?;
        let contents = encoded(conversion, &text)?;
        if written.insert((place, text)) {
            bytes += contents.len();
            triggers[place].contents.extend(contents);
        }
        if bytes > CONTENTS_BYTES_MAX {
            let why = format!("the trigger files would have more than {CONTENTS_BYTES_MAX} bytes");
            return Err(SettingError::new("trigger_lines", why).into());
        }
    }
    Ok(triggers)
}

fn encoded(conversion: Conversion, text: &str) -> Result<Vec<u8>, SettingError> {
    let mut contents = Vec::new();
    match convert(&conversion, &mut text.as_bytes(), &mut contents) {
        Ok(_) => Ok(contents),
        Err(error) => {
            let why = error.to_string().replace("`to`", "`trigger_charset`").replace("`to_", "`trigger_");
            Err(SettingError::new("trigger_lines", why))
        }
    }
}
