//! Converts text for mainframes and Windows in one pass: character sets, line endings and fixed-length records.
//!
//! | file | subject |
//! |---|---|
//! | `charset`, `tables`, `eastern_tables`, `japanese_ebcdic` | the character sets and their names |
//! | `conversion` | the settings, and the combinations that are refused |
//! | `decoder`, `encoder` | bytes to characters, and characters to bytes |
//! | `signature` | first bytes that contradict the settings |
//! | `survey` | bytes that show another character set than `from` |
//! | `description`, `markup`, `watch` | a file's statements about its character set, lengths and signature, and whether they stay true |
//! | `converter`, `output` | lines and records |
//! | `error`, `doubt` | failures, and their positions |

mod charset;
mod conversion;
mod converter;
mod decoder;
mod description;
mod doubt;
mod eastern_tables;
mod encoder;
mod error;
mod japanese_ebcdic;
mod markup;
mod output;
mod signature;
mod survey;
mod tables;
mod watch;

pub use charset::{Charset, UnknownCharset};
pub use conversion::{Contradiction, Conversion, LineEnding};
pub use converter::{TextRemark, convert};
pub use decoder::Decoder;
pub use doubt::TextDoubt;
pub use error::{TextError, TextPosition, TextProblem};

const BYTE_ORDER_MARK: char = '\u{FEFF}';
/// The line ending of mainframes, 0x15 in EBCDIC. Unicode calls it NEL.
const NL: char = '\u{85}';
