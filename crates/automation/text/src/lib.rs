//! Converts text for mainframes and Windows in one pass: character sets, line endings and fixed-length records.
//!
//! | file | subject |
//! |---|---|
//! | `charset`, `tables` | the character sets and their names |
//! | `conversion` | the settings, and the combinations that are refused |
//! | `decoder`, `encoder` | bytes to characters, and characters to bytes |
//! | `signature` | first bytes that contradict the settings |
//! | `converter` | lines and records |
//! | `error` | failures, and their positions |

mod charset;
mod conversion;
mod converter;
mod decoder;
mod encoder;
mod error;
mod signature;
mod tables;

pub use charset::{Charset, UnknownCharset};
pub use conversion::{Contradiction, Conversion, LineEnding};
pub use converter::{TextRemark, convert};
pub use error::{TextError, TextPosition, TextProblem};

const BYTE_ORDER_MARK: char = '\u{FEFF}';
/// The line ending of mainframes, 0x15 in EBCDIC. Unicode calls it NEL.
const NL: char = '\u{85}';
