//! The traits that a rival must implement to be measured.

use anyhow::Result;

use crate::server::Server;

/// A cluster of three servers.
pub(crate) trait Peer {
    type Writer: Writer;

    fn servers(&mut self) -> &mut [Server; 3];

    /// Returns the index of the leader, or an error until the cluster is fully up.
    async fn leader(&self) -> Result<usize>;

    /// Connects a writer to one server, sized for `window` records in flight.
    async fn writer(&self, server: usize, window: usize) -> Result<Self::Writer>;

    /// Discards everything that was written.
    async fn clear(&self) -> Result<()>;
}

/// Writes records, each acknowledged individually.
pub(crate) trait Writer: Clone + Send + Sync + 'static {
    fn write(&self, record: Vec<u8>) -> impl Future<Output = Result<()>> + Send;
}

/// A rival that delivers records to consumers.
pub(crate) trait Queue: Peer {
    /// Receives and acknowledges records through `server`. `wanted` supplies the total once it is known. Returns when that many records
    /// have been acknowledged.
    fn consume(
        &self,
        server: usize,
        wanted: tokio::sync::watch::Receiver<Option<u64>>,
    ) -> impl Future<Output = Result<()>> + Send + 'static;
}
