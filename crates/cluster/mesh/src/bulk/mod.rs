//! Byte streams between nodes. Each stream has its own pooled connection, so the transport provides backpressure and no stream waits behind
//! another. A stream ends with an explicit frame that carries its length, so the reader sees a cut, aborted or short stream as an error and
//! never as a success.
//!
//! | file | subject |
//! |---|---|
//! | `pool`, `connection` | connections to a peer, one stream at a time on each |
//! | `serve` | the serving side |
//! | `upload`, `download`, `chunks` | the sending and receiving ends of streams |

mod chunks;
mod connection;
mod download;
mod error;
mod pool;
mod serve;
#[cfg(test)]
mod tests;
mod upload;

pub use chunks::ChunkReader;
pub use download::ChunkWriter;
pub use error::StreamError;
pub(crate) use pool::Pool;
pub(crate) use serve::serve;
pub use upload::UploadStream;
