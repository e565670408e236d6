//! The `read` step. The rules for its place in a route are in `reading`.

use std::sync::Arc;

use flotilla_model::{Feature, NameRegex, NamedValues, Release, WorkFile};
use flotilla_settings::{SettingError, VARIABLE_NAME_BYTES_MAX, is_variable_name};
use flotilla_text::Charset;
use flotilla_values::{FileFormat, ROW_BYTES_MAX, Reading, VALUES_MAX};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::plan::{Planned, Rehearsal};
use crate::steps::{Declaration, refuse_if};
use crate::{InTest, MenuGroup, NamingError, StepEffects, StepKind};

/// The number of files whose values a report lists.
const LISTED_MAX: usize = 5;

/// Reads values from the name or the contents of each file. Later steps use them as `{value.NAME}`, and a later `when` tests them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ReadStep {
    /// The file's `name`, or contents in the format `xml`, `csv` or fixed `records`. Default: name.
    #[schema(inline)]
    pub from: Option<ValueSource>,
    /// For the name: a regular expression for the whole name, with a named group for each value, such as `camt_(?<customer>\d+)_.*`.
    #[schema(format = "parsed")]
    pub regex: Option<String>,
    /// For contents: `NAME=SOURCE`, such as `id=GrpHdr/MsgId` in XML, `total=sum(Amount)` in CSV, or `id=11-20[first]` in records.
    #[schema(format = "parsed")]
    pub values: Vec<String>,
    /// Character set of the file, such as `Windows-1252` or `IBM1141`. Default: the one that XML declares, or UTF-8.
    pub charset: Option<String>,
    /// For CSV: the character between columns, or `tab`. Default: the one that the header or the first line uses.
    #[schema(format = "parsed")]
    pub delimiter: Option<String>,
    /// For CSV: the first row is a header. This is implied if a value names its column.
    pub has_header: bool,
    /// For records: each has this many bytes, and needs no line ending. Default: each line is a record.
    pub record_length: Option<u32>,
    /// Numbers are written as `1234,50`.
    pub decimal_comma: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum ValueSource {
    #[default]
    Name,
    Xml,
    Csv,
    Records,
}

/// The settings of a `read` step, ready for use.
pub enum ValueReader {
    Name(Arc<NameRegex>),
    Contents(Reading),
}

impl ReadStep {
    pub(super) const KIND: StepKind = StepKind {
        effects: StepEffects { reads_contents: true, ..StepEffects::NONE },
        in_test: InTest::Runs,
        menu: MenuGroup::Check.entry(4, "Read values"),
        verb: "Read",
        sentence: " [values:{}|values] from [from:{}|the name][regex:, which matches {}]",
        usual_settings: &["from", "regex", "values"],
        ..StepKind::USUAL
    };

    fn delimiter(&self) -> Result<Option<u8>, SettingError> {
        match self.delimiter.as_deref().unwrap_or_default().as_bytes() {
            [] => Ok(None),
            b"tab" | b"\t" | b"\\t" => Ok(Some(b'\t')),
            [one] if one.is_ascii_punctuation() && *one != b'"' => Ok(Some(*one)),
            _ => Err(SettingError::new("delimiter", "write one punctuation mark such as ; or the word tab")),
        }
    }

    /// Refuses the settings that have no effect on this source.
    fn check_source(&self, source: ValueSource) -> Result<(), SettingError> {
        let is_name = source == ValueSource::Name;
        let is_csv = source == ValueSource::Csv;
        let is_set = |text: &Option<String>| text.as_ref().is_some_and(|text| !text.is_empty());
        let for_contents = "this setting is for contents: set `from` to xml, csv or records";
        refuse_if(!is_name && is_set(&self.regex), "regex", "this setting is for names: use a second read step")?;
        refuse_if(is_name && !self.values.is_empty(), "values", for_contents)?;
        refuse_if(is_name && is_set(&self.charset), "charset", for_contents)?;
        refuse_if(is_name && self.decimal_comma, "decimal_comma", for_contents)?;
        refuse_if(!is_csv && is_set(&self.delimiter), "delimiter", "this setting is for from=csv")?;
        refuse_if(!is_csv && self.has_header, "has_header", "this setting is for from=csv")?;
        let is_misplaced = source != ValueSource::Records && self.record_length.is_some();
        refuse_if(is_misplaced, "record_length", "this setting is for from=records")
    }

    /// Validates the settings.
    pub fn reader(&self) -> Result<ValueReader, SettingError> {
        let source = self.from.unwrap_or_default();
        let length_bytes = self.record_length.map(|bytes| bytes as usize);
        self.check_source(source)?;
        let format = match source {
            ValueSource::Name => {
                let regex = NameRegex::parse(self.regex.as_deref().unwrap_or_default());
                let reader = ValueReader::Name(regex.map_err(|error| SettingError::new("regex", error))?);
                return reader.checked("regex", r"name at least one group, as in camt_(?<customer>\d+)_.*");
            }
            ValueSource::Xml => FileFormat::Xml,
            ValueSource::Csv => FileFormat::Csv { delimiter: self.delimiter()?, has_header: self.has_header },
            ValueSource::Records => FileFormat::Records { length_bytes },
        };
        let is_wrong = length_bytes.is_some_and(|bytes| !(1..=ROW_BYTES_MAX).contains(&bytes));
        refuse_if(is_wrong, "record_length", &format!("a record has 1 to {ROW_BYTES_MAX} bytes"))?;
        let charset = self.charset.as_deref().filter(|name| !name.is_empty()).map(str::parse::<Charset>).transpose();
        let charset = charset.map_err(|error| SettingError::new("charset", error))?;
        let reading = Reading::new(format, charset, self.decimal_comma, &self.values);
        let reader = ValueReader::Contents(reading.map_err(|error| SettingError::new("values", error))?);
        reader.checked("values", "give at least one value, as NAME=SOURCE")
    }
}

impl ValueReader {
    pub(crate) fn names(&self) -> Vec<String> {
        match self {
            Self::Name(regex) => regex.group_names().map(str::to_owned).collect(),
            Self::Contents(reading) => reading.names().map(str::to_owned).collect(),
        }
    }

    fn checked(self, field: &str, if_empty: &str) -> Result<Self, SettingError> {
        let names = self.names();
        refuse_if(names.is_empty(), field, if_empty)?;
        refuse_if(names.len() > VALUES_MAX, field, &format!("a step reads at most {VALUES_MAX} values"))?;
        let Some(name) = names.iter().find(|name| !is_variable_name(name)) else { return Ok(self) };
        let advice = format!("use up to {VARIABLE_NAME_BYTES_MAX} lower-case letters, digits and '_'");
        Err(SettingError::new(field, format!("{name:?} is not a valid name for a value: {advice}")))
    }
}

/// The values in the name of each file.
pub fn values_in_names(regex: &NameRegex, files: &[WorkFile]) -> Result<Vec<NamedValues>, NamingError> {
    let of_file = |one: &WorkFile| {
        let name = one.file.path.file_name();
        let values = regex.values_in(name).ok_or_else(|| NamingError::OtherName(name.to_owned()))?;
        match regex.group_names().find(|group| !values.contains_key(*group)) {
            Some(group) => Err(NamingError::EmptyGroup { name: name.to_owned(), group: group.to_owned() }),
            None => Ok(values),
        }
    };
    files.iter().map(of_file).collect()
}

/// Such as `id=7, sum=1.50`. With several files, each list follows its file's name.
pub fn values_in_words(files: &[WorkFile], found: &[NamedValues]) -> String {
    let pairs = |values: &NamedValues| {
        values.iter().map(|(name, text)| format!("{name}={text}")).collect::<Vec<_>>().join(", ")
    };
    let of_file =
        |(one, values): (&WorkFile, &NamedValues)| format!("{}: {}", one.file.path.file_name(), pairs(values));
    match found {
        [] => "nothing".to_owned(),
        [only] => pairs(only),
        _ => {
            let more = (found.len() > LISTED_MAX).then(|| format!("and {} more files", found.len() - LISTED_MAX));
            files.iter().zip(found).take(LISTED_MAX).map(of_file).chain(more).collect::<Vec<_>>().join("; ")
        }
    }
}

impl Declaration for ReadStep {
    fn effects(&self, usual: StepEffects) -> StepEffects {
        StepEffects { reads_contents: self.from.unwrap_or_default() != ValueSource::Name, ..usual }
    }

    fn check(&self) -> Result<(), SettingError> {
        self.reader().map(drop)
    }

    fn check_release(&self, formats: Release) -> Result<(), SettingError> {
        let is_new = matches!(self.reader(), Ok(ValueReader::Contents(reading)) if reading.has_new_syntax());
        let problem = "alternatives, or-value, mixed and all-rows are new in 0.11: finish the upgrade first";
        refuse_if(is_new && !formats.has(Feature::OutsideServers), "values", problem)
    }

    fn dry_run(&self, run: &Rehearsal<'_>) -> Result<Planned, NamingError> {
        let files = run.values.files;
        Ok(match self.reader() {
            Ok(ValueReader::Name(regex)) => {
                Planned::new(format!("reads {}", values_in_words(files, &values_in_names(&regex, files)?)))
            }
            Ok(reader) => {
                let names = reader.names().join(", ");
                run.needing_contents(format!("reads {names} from the contents; a test on a copy shows the values"))
            }
            Err(error) => Planned::new(run.step.in_words()).failing(error),
        })
    }
}
