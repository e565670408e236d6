//! Converts text for mainframes and Windows: character sets, line endings and fixed-length records.

mod charset;
mod tables;

pub use charset::{Charset, UnknownCharset};
