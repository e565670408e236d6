//! Zip, gzip and Zstandard for the steps of routes: streams of any size in constant memory. All functions block.
//!
//! **Output is unchecked until the function returns `Ok`**, because checksums follow the contents. The caller holds
//! the output back, and discards it after an error.
//!
//! | file | subject |
//! |---|---|
//! | `compress` | writing the three formats |
//! | `decompress` | recognising the format; the limits against bombs |
//! | `unzip` | checking the directory of a zip archive, and reading its entries |
//! | `names` | safe and distinct paths |
//! | `blocks` | reading an input with few seeks |
//! | `error` | errors |

mod blocks;
mod compress;
mod decompress;
mod error;
mod names;
mod unzip;

pub use self::{
    blocks::ReadSeek,
    compress::{Format, Input, compress, zip_time},
    decompress::{Limits, decompress},
    error::ArchiveError,
};
