//! File contents: the local disk, with replicas on other nodes.
//!
//! A blob is written once, by streaming, and named by an id. The namespace (which path shows which blob) lives in the replicated
//! state, so nothing is renamed after a commit, and a blob that no row of the state names is swept after a grace time.
//!
//! - [`BlobStore`] keeps blobs on one disk: small ones share append-only segments and one sync for many, large ones have a file
//!   of their own, written with direct I/O from reused buffers.
//! - [`Files`] is the facade for gateways and actors: an upload is done when enough nodes have synced the same bytes.
//! - [`Replicator`] is the port to other nodes; [`FileService`] is its other end.
//!
//! This crate knows no protocol and no actor.
//!
//! | file | subject |
//! |---|---|
//! | `files`, `config`, `counters` | the handle, its settings and figures |
//! | `upload`, `chunker`, `fan_out`, `copies` | an upload, from its body to confirmed copies |
//! | `download` | reads from whichever node has a copy |
//! | `replicator` | blobs to and from other nodes |
//! | `repair`, `scrub`, `rate`, `probe` | care in the background |
//! | `missing` | files of the state whose contents are missing |
//! | `store` | the local disk |
//! | `buffer`, `stream`, `faults` | memory, streams, and failures for tests |

mod buffer;
mod chunker;
mod config;
mod copies;
mod counters;
mod download;
mod error;
mod fan_out;
mod faults;
mod files;
mod missing;
mod probe;
mod rate;
mod repair;
mod replicator;
mod scrub;
mod store;
mod stream;
mod upload;

pub use buffer::BufferPool;
pub use config::{BlobStoreConfig, FilesConfig};
pub use counters::{Counters, CountersSnapshot};
pub use download::{Download, ReadRequest};
pub use error::{OpenError, ReadError, RepairError, ReplicaError, StoreError, StreamError, UploadError};
pub use faults::{DiskGate, DiskOperation, OpenGate};
pub use files::Files;
pub use flotilla_model::{BlobId, NodeId, Sha256};
pub use missing::{MissingFiles, is_nowhere};
pub use probe::DiskProbe;
pub use rate::{Pace, RateLimiter};
pub use repair::Repaired;
pub use replicator::{FileService, ObjectSource, Replicator};
pub use scrub::{ScrubReport, SweepReport};
pub use store::{BlobReader, BlobStat, BlobStore, BlobWriter, CompactionReport, Remains};
pub use store::{FoundCopy, ReadOnlyStore, StoredCopy, VerifyingReader};
pub use stream::{BlobDigest, ByteRange, ChunkStream, Seal, collect};
pub use upload::{GATHERED_MAX, StoredBlob, UploadRequest};
