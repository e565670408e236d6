//! Blobs on the local disk.

mod active_segment;
mod appender;
mod at_work;
mod batch;
mod blob_store;
mod checksums;
mod compaction;
mod damaged;
mod direct;
mod directory_sync;
mod free_space;
mod index;
mod large_file;
mod large_reader;
mod layout;
mod load;
mod open;
mod read_lately;
mod reader;
mod record;
mod remains;
mod removed;
mod segment;
mod shared;
mod writer;

pub use blob_store::{BlobStat, BlobStore};
pub use compaction::CompactionReport;
pub use reader::BlobReader;
pub use remains::Remains;
pub use writer::BlobWriter;
