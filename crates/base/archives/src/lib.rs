//! Zip, gzip and Zstandard for route steps: streams of any size in constant memory. All functions block.
//!
//! **Output is unchecked until the function returns `Ok`**, because checksums follow the contents. The caller holds
//! the output back, and discards it after an error.
//!
//! | file | subject |
//! |---|---|
//! | `compress` | writing the three formats |
//! | `decompress` | recognising the format; the limits against bombs |
//! | `unzip` | checking the directory of a zip archive, and reading its entries |
//! | `unlisted_bytes` | the bytes of a zip archive that belong to no entry |
//! | `members` | the members of a gzip or bzip2 file, and their padding |
//! | `code_page` | names that are not UTF-8 |
//! | `names` | safe and distinct paths |
//! | `blocks` | reading an input with few seeks |
//! | `error` | errors |

mod blocks;
mod code_page;
mod compress;
mod decompress;
mod error;
mod members;
mod names;
mod unlisted_bytes;
mod unzip;

pub use self::{
    blocks::ReadSeek,
    compress::{Format, Input, ZipOutput, compress, stream_zip, zip_time},
    decompress::{Limits, decompress},
    error::ArchiveError,
};
