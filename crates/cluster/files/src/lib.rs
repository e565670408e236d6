//! File contents: the local disk, with replicas on other nodes.
//!
//! A blob is written once, as a stream, and identified by an id. The namespace (which path refers to which blob) lives in the replicated
//! state, so nothing is renamed after a commit. A blob that the state does not reference is swept after a grace period.
//!
//! - [`BlobStore`] keeps blobs on one disk. Small blobs share append-only segments, with one sync for many; large blobs have their own
//!   file, written with direct I/O from reused buffers.
//! - [`Files`] is the facade for gateways and actors. An upload is complete when enough nodes have synced the same bytes.
//! - [`Replicator`] is the port to other nodes; [`FileService`] is its other end.
//!
//! This crate is independent of protocols and actors.
//!
//! | file | subject |
//! |---|---|
//! | `files`, `config`, `counters` | the handle, its settings and its counters |
//! | `upload`, `chunker`, `own_copy`, `fan_out`, `copies`, `stored_blob` | an upload, from its body to confirmed copies |
//! | `zones`, `spares` | transfers in a cluster that spans zones, and the choice of spare nodes there |
//! | `download` | reads stored bytes from whichever node has a copy |
//! | `contents` | reads contents in clear |
//! | `encryption` | data keys, and the encryption of streams |
//! | `replicator` | blobs to and from other nodes |
//! | `repair`, `batches`, `scrub`, `rate` | background maintenance |
//! | `probe`, `store_watch` | whether the local disk can take new contents |
//! | `missing` | files in the state whose contents are missing |
//! | `store` | the local disk |
//! | `buffer`, `upload_memory`, `stream`, `faults` | memory, streams, and fault injection for tests |

mod batches;
mod buffer;
mod chunker;
mod config;
mod contents;
mod copies;
mod counters;
mod download;
mod encryption;
mod error;
mod fan_out;
mod faults;
mod files;
mod missing;
mod own_copy;
mod probe;
mod rate;
mod repair;
mod replicator;
mod scrub;
mod spares;
mod store;
mod store_watch;
mod stored_blob;
mod stream;
mod upload;
mod upload_memory;
mod zones;

pub use batches::{BATCH_BLOBS_MAX, BATCHED_BYTES_MAX};
pub use buffer::BufferPool;
pub use config::{BlobStoreConfig, FilesConfig};
pub use contents::Location;
pub use counters::{Counters, CountersSnapshot};
pub use download::{Download, ReadRequest};
pub use encryption::{KeyError, Keyring, copy_in_clear, new_data_key};
pub use error::{DiskLimit, OpenError, ReadError, RepairError, ReplicaError, StoreError, StreamError, UploadError};
pub use faults::{DiskGate, DiskOperation, OpenGate};
pub use files::Files;
pub use flotilla_model::{BlobHash, BlobId, HashAlgorithm, NodeId, Sha256};
pub use missing::{MissingFiles, is_nowhere};
pub use probe::DiskProbe;
pub use rate::{GrantedBytes, RateLimiter};
pub use repair::Repaired;
pub use replicator::{FileService, ObjectSource, Replicator};
pub use scrub::{ScrubReport, SweepReport};
pub use store::{BlobReader, BlobStat, BlobStore, BlobWriter, CompactionReport, Draft, PartialCopy};
pub use store::{FoundCopy, ReadOnlyStore, StoredCopy, VerifyingReader};
pub use store_watch::{StoreFault, StoreSample, StoreWatch};
pub use stored_blob::{Encryption, StoredBlob};
pub use stream::{BlobDigest, ByteRange, ChunkStream, Seal, collect};
pub use upload::{GATHERED_MAX, UploadRequest};
pub use upload_memory::{MemoryCharge, UploadMemory};
