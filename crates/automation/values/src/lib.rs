//! Reads named values from a file in one pass. Memory depends on the limits below, and not on the size of the file.
//!
//! | file | subject |
//! |---|---|
//! | `wanted` | one value as its author describes it, and its matches in a file |
//! | `decimal` | exact numbers |
//! | `text` | the file as UTF-8, with the current position |
//! | `xml`, `xml_path`, `xml_search` | elements and attributes |
//! | `xml_gaps`, `xml_types`, `payments` | the elements that a sum would leave out |
//! | `rows` | the fields of rows, and the conditions that choose rows |
//! | `row_types` | the types of rows that a condition may leave out without a decision |
//! | `csv`, `records` | the rows of these formats |
//! | `csv_totals`, `csv_outliers`, `csv_currencies`, `csv_delimiters`, `csv_shifts`, `csv_short_rows`, `csv_widths`, `line_layout` | the rows that would make a sum wrong |
//! | `remarks` | doubtful rows that do not fail the file |
//! | `summed_rows` | the rows that went into each sum |
//! | `error` | failures, and their positions |

mod csv;
mod csv_currencies;
mod csv_delimiters;
mod csv_outliers;
mod csv_shifts;
mod csv_short_rows;
mod csv_totals;
mod csv_widths;
mod decimal;
mod error;
mod line_layout;
mod payments;
mod records;
mod remarks;
mod row_types;
mod rows;
mod summed_rows;
mod text;
mod wanted;
mod xml;
mod xml_gaps;
mod xml_path;
mod xml_search;
mod xml_types;

use std::collections::BTreeMap;
use std::io::Read;

use flotilla_text::Charset;

use csv_totals::TotalRows;
pub use decimal::{Decimal, NotANumber};
pub use error::{InvalidValue, ReadError, ReadPosition, ReadProblem};
pub use remarks::RowRemarks;
use rows::{RowChecks, RowSource};
pub use summed_rows::SummedRows;
use wanted::{Function, Wanted};
use xml_path::XmlPath;

pub const VALUES_MAX: usize = 32;
pub const VALUE_BYTES_MAX: usize = 255;
/// The limit for a row of CSV, a line and a record.
pub const ROW_BYTES_MAX: usize = 1 << 20;
/// The limit for one tag, text or comment of XML. Invoices embed whole documents.
const TOKEN_BYTES_MAX: usize = 16 << 20;
/// The limit for the different paths that a sum remembers.
const PATHS_MAX: usize = 20_000;
const DEPTH_MAX: usize = 100;
const COLUMNS_MAX: usize = 10_000;

/// The structure of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileFormat {
    Xml,
    Csv {
        /// `None` to take it from the first line.
        delimiter: Option<u8>,
        /// Implied if a value names its column.
        has_header: bool,
    },
    Records {
        /// `None` for lines.
        length_bytes: Option<usize>,
    },
}

/// The values to read from files of one format.
#[derive(Clone, Debug)]
pub struct Reading {
    format: FileFormat,
    charset: Option<Charset>,
    has_decimal_comma: bool,
    wanted: Vec<Wanted>,
    /// The alternatives of each value if the format is XML.
    paths: Vec<Vec<XmlPath>>,
    /// One for each value in the other formats.
    sources: Vec<RowSource>,
}

impl Reading {
    /// Each of `values` has the form `NAME=SOURCE`. Without `charset`, the file is UTF-8 unless it declares another set.
    pub fn new(
        format: FileFormat,
        charset: Option<Charset>,
        has_decimal_comma: bool,
        values: &[String],
    ) -> Result<Self, InvalidValue> {
        let mut reading =
            Self { format, charset, has_decimal_comma, wanted: Vec::new(), paths: Vec::new(), sources: Vec::new() };
        for text in values {
            reading.add(text).map_err(|reason| InvalidValue { text: text.clone(), reason })?;
        }
        Ok(reading)
    }

    fn add(&mut self, text: &str) -> Result<(), error::Mistake> {
        let (wanted, source) = Wanted::parse(text, self.format, self.has_decimal_comma)?;
        if self.wanted.len() == VALUES_MAX {
            return Err(error::Mistake::TooMany);
        }
        if self.names().any(|name| name == wanted.name) {
            return Err(error::Mistake::SameName);
        }
        if wanted.fallback.as_deref().is_some_and(|other| self.names().all(|name| name != other)) {
            return Err(error::Mistake::Fallback);
        }
        let counts = wanted.function == Function::Count;
        match self.format {
            FileFormat::Xml => self.paths.push(XmlPath::alternatives(source)?),
            format => self.sources.push(RowSource::parse(source, format, counts)?),
        }
        self.wanted.push(wanted);
        Ok(())
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.wanted.iter().map(|wanted| wanted.name.as_str())
    }

    /// Whether a value has alternatives or options that release 0.10 cannot parse.
    pub fn has_new_syntax(&self) -> bool {
        self.wanted
            .iter()
            .any(|one| one.has_alternatives || one.takes_all_rows || one.fallback.is_some() || one.mixed.is_some())
    }

    /// Returns every value, or fails. The rest of the file is left unread once no value can change any more.
    pub fn read(&self, input: &mut dyn Read) -> Result<BTreeMap<String, String>, ReadError> {
        self.read_with_remarks(input, &mut RowRemarks::default())
    }

    /// Like [`Self::read`], and notes the rows whose meaning is not certain.
    pub fn read_with_remarks(
        &self,
        input: &mut dyn Read,
        remarks: &mut RowRemarks,
    ) -> Result<BTreeMap<String, String>, ReadError> {
        let tallies = match self.format {
            FileFormat::Xml => xml::read(text::Text::of_xml(input, self.charset)?, &self.wanted, &self.paths, remarks)?,
            FileFormat::Csv { delimiter, has_header } => {
                let text = text::Text::new(input, self.charset)?;
                let mut table = csv::CsvRows::new(text, delimiter, self.has_decimal_comma)?;
                let sources = table.resolve(&self.sources, has_header)?;
                let totals = TotalRows::new(&self.wanted, &sources);
                totals.iter().try_for_each(|totals| table.check_titles(totals))?;
                table.takes_all_rows = totals.is_none() && self.wanted.iter().any(Wanted::is_total);
                let may_have_titles = !table.has_named_columns;
                let checks =
                    totals.map_or(RowChecks::Delimiters, |totals| RowChecks::Totals { totals, may_have_titles });
                table.shifts = csv_shifts::ShiftSearch::new(&self.wanted, &sources, remarks.is_lenient);
                let tallies = rows::read(&mut table, &self.wanted, &sources, checks, remarks)?;
                table.shifts.finish(remarks)?;
                tallies
            }
            FileFormat::Records { length_bytes: None } => rows::read(
                &mut records::Lines(text::Text::new(input, self.charset)?),
                &self.wanted,
                &self.sources,
                RowChecks::Lines,
                remarks,
            )?,
            FileFormat::Records { length_bytes: Some(length_bytes) } => {
                let mut table = records::FixedRecords::new(input, length_bytes, self.charset)?;
                rows::read(&mut table, &self.wanted, &self.sources, RowChecks::FixedRecords, remarks)?
            }
        };
        let mut values = BTreeMap::<String, String>::new();
        for (wanted, tally) in self.wanted.iter().zip(tallies) {
            let text = match wanted.fallback.as_ref().and_then(|name| values.get(name)) {
                Some(other) if tally.is_empty() => other.clone(),
                _ => wanted.finish(tally)?,
            };
            values.insert(wanted.name.clone(), text);
        }
        Ok(values)
    }
}
