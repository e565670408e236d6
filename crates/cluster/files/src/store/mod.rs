//! Blobs on the local disk.
//!
//! | file | subject |
//! |---|---|
//! | `blob_store`, `shared`, `open`, `layout`, `index` | the handle, startup, and blob locations |
//! | `writer`, `reader`, `at_work` | writing and reading one blob |
//! | `appender`, `batch`, `active_segment`, `segment`, `record` | small blobs in segments |
//! | `compaction`, `holes` | reclaiming the space of deleted small blobs |
//! | `large_file`, `large_reader`, `checksums`, `read_lately`, `remains` | large blobs in separate files |
//! | `damaged`, `removed` | blobs that must not be read or stored |
//! | `read_only` | the blobs of a stopped node, read without changing its directory |
//! | `direct`, `directory_sync`, `free_space` | the file system |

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
mod holes;
mod index;
mod large_file;
mod large_reader;
mod layout;
mod open;
mod read_lately;
mod read_only;
mod reader;
mod record;
mod remains;
mod removed;
mod segment;
mod shared;
mod writer;

pub use blob_store::{BlobStat, BlobStore};
pub use compaction::CompactionReport;
pub use read_only::{FoundCopy, ReadOnlyStore, StoredCopy, VerifyingReader};
pub use reader::BlobReader;
pub use remains::PartialCopy;
pub use writer::BlobWriter;
