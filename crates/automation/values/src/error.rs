//! Why values cannot be read, and where. No message quotes a value, because the file may have been decrypted.

use std::{fmt, io};

use flotilla_text::Charset;

use crate::{COLUMNS_MAX, DEPTH_MAX, PATHS_MAX, VALUE_BYTES_MAX, VALUES_MAX};

/// A place in a file. All numbers count from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadPosition {
    Character { line: u64, column: u64 },
    Line(u64),
    Record(u64),
}

impl fmt::Display for ReadPosition {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Character { line, column } => write!(formatter, "line {line}, column {column}"),
            Self::Line(line) => write!(formatter, "line {line}"),
            Self::Record(record) => write!(formatter, "record {record}"),
        }
    }
}

#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    #[error("{position}: {problem}")]
    File { position: ReadPosition, problem: ReadProblem },
    #[error("{position}: the value {name} {problem}")]
    Value { name: String, position: ReadPosition, problem: ReadProblem },
    #[error("the value {name} is missing: the file has no {wanted}")]
    Missing { name: String, wanted: String },
    #[error(transparent)]
    Io(#[from] io::Error),
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadProblem {
    #[error("the bytes are not text in {0}; check the setting `charset`")]
    NotText(Charset),
    #[error("the file declares an unknown character set; set `charset`")]
    UnknownCharset,
    #[error("one {what} exceeds {bytes_max} bytes")]
    TooLarge { what: &'static str, bytes_max: usize },
    #[error("the XML is not well-formed: {0}")]
    Malformed(&'static str),
    #[error("the XML has a DOCTYPE, which is not accepted")]
    Doctype,
    #[error("the XML nests more than {DEPTH_MAX} elements")]
    TooDeep,
    #[error("the first line has several possible delimiters; set `delimiter`")]
    UnclearDelimiter,
    #[error("a quoted field is not closed")]
    OpenQuote,
    #[error("text follows the closing quote of a field; a quote within a quoted field must be doubled")]
    TextAfterQuote,
    #[error("the row has more than {COLUMNS_MAX} columns")]
    TooManyColumns,
    #[error("the row has more columns than the header; a field with a delimiter needs quotes")]
    MoreThanHeader,
    #[error(
        "the row has more columns than the header names, so its fields may be shifted; quote fields with a delimiter, or, if the layout is right, add |all-rows to the sum and exclude totals with a condition"
    )]
    ShiftedAmounts,
    #[error(
        "the row has more columns than other entries, so its fields may be shifted; quote fields with a delimiter, or, if the layout is right, add |all-rows to the sum and exclude totals with a condition"
    )]
    WiderEntry,
    #[error(
        "the amount and the next field read like one number with an unquoted comma; quote it, or, if the layout is right, add |all-rows to the sum and exclude totals with a condition"
    )]
    SplitAmount,
    #[error("the header has no column {0:?}; check the column's name, and the settings `delimiter` and `charset`")]
    NoSuchHeader(String),
    #[error("the header has the column {0:?} twice; give its number instead")]
    RepeatedHeader(String),
    #[error("the last record has only {0} bytes; check the setting `record_length`")]
    PartialRecord(usize),
    #[error("is not text in {0}; check the setting `charset`")]
    FieldNotText(Charset),
    #[error("lies beyond the end of the row")]
    BeyondRow,
    #[error("is an element that contains other elements")]
    HasChildren,
    #[error("is empty")]
    Empty,
    #[error("exceeds {VALUE_BYTES_MAX} bytes")]
    TooLong,
    #[error("contains a line break or a control character")]
    Control,
    #[error("is not a number such as {0}")]
    NotANumber(&'static str),
    #[error("has a sum of more than 20 digits")]
    Overflow,
    #[error("differs from the one at {0}; the file has several, so it must be divided, or the value needs a condition")]
    Differs(ReadPosition),
    #[error("the XML has more than {PATHS_MAX} different paths")]
    TooManyPaths,
    #[error(
        "the row looks like an entry, but is above the header; if it is a title, add |all-rows to each sum and count"
    )]
    EntryAboveHeader,
    #[error(
        "the row looks like an entry with another delimiter; if it is only a note, add |all-rows to each sum and count"
    )]
    OtherDelimiter,
    #[error("a line ends within the record; check the setting `record_length`, or remove it if lines differ in length")]
    BreakInRecord,
    #[error("would leave out a payment with EqvtAmt; name both amounts, as in sum(InstdAmt|EqvtAmt/Amt)")]
    EquivalentAmount,
    #[error("includes a negative payment, which ISO 20022 does not allow")]
    NegativePayment,
    #[error("finds no amount in this element; name each form, as in sum(A|B), or add |or:0 if the amount is optional")]
    RecordWithoutAmount,
    #[error("would leave out this record, whose tested field is missing or written differently; check the condition")]
    UnclearCondition,
    #[error(
        "would include what may be a total or a balance; exclude the row with a condition, or add |all-rows, \
         then retry with the current route"
    )]
    UnclearTotal,
    #[error("would leave out records, because the line seems to hold several; set `record_length`, or add |all-rows")]
    JoinedRecords,
    #[error("would be incomplete, because this line has its fields at other positions")]
    ShiftedFields,
}

/// A description of a value that cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("{text:?}: {reason}")]
pub struct InvalidValue {
    pub(crate) text: String,
    pub(crate) reason: Mistake,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum Mistake {
    #[error("write NAME=SOURCE, such as id=GrpHdr/MsgId")]
    NoName,
    #[error("another value has this name")]
    SameName,
    #[error("a step reads at most {VALUES_MAX} values")]
    TooMany,
    #[error(
        "after |, write number, decimals:N with N from 1 to 18, or:TEXT, or-value:NAME or mixed:TEXT for a single value, or all-rows"
    )]
    Option,
    #[error("or-value needs the name of an earlier value of this step")]
    Fallback,
    #[error("two alternatives match the same element; for several texts, write [FIELD=A|B]")]
    Overlap,
    #[error("a bracket is not closed")]
    Bracket,
    #[error("write a path such as GrpHdr/MsgId, InstdAmt/@Ccy or Ntry[CdtDbtInd=CRDT]/Amt, with at most one condition")]
    Path,
    #[error("write the header of a column, or its number from 1 to {COLUMNS_MAX}")]
    Column,
    #[error("write the positions of a field within the record, counted from 1, such as 11-20")]
    Positions,
    #[error("a condition is [first], [last], [body], [FIELD=TEXT] or [FIELD!=TEXT]")]
    Condition,
    #[error("count takes only conditions, as in count() or count([1=D])")]
    CountsField,
}
