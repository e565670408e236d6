//! Reads the original cluster's objects. The new cluster gets copies on its disk, as after a restore, and never changes these objects.

use std::io::Read;
use std::sync::Arc;

use anyhow::Context;
use flotilla_integrations::Services;
use flotilla_model::{BlobId, State};
use flotilla_pki::{SecretHandle, SecretSet};
use flotilla_replicated_log::{MemoryLog, View};
use flotilla_sites::{RemoteFile, Session};
use futures::{StreamExt, TryStreamExt, stream};
use tokio::runtime::Handle;
use tokio_util::io::{StreamReader, SyncIoBridge};

use super::RecoverError;
use crate::automation::object_path;
use crate::setup::NodeLocation;
use crate::setup::trust::receiver_trust;

/// The limit on concurrent requests. The site's own connection limit also applies.
const LOOKUPS_MAX: usize = 16;

/// Used from a blocking thread; the requests run on `runtime`.
pub(super) struct ObjectStores {
    state: Arc<State>,
    services: Services,
    runtime: Handle,
}

impl ObjectStores {
    /// Does not open any connections yet.
    pub(super) fn new(
        state: &State,
        secrets: &SecretSet,
        place: &NodeLocation,
        runtime: Handle,
    ) -> Result<Self, RecoverError> {
        let authorities: Vec<_> = state.trust.authorities().values().map(|row| row.certificate_pem.as_str()).collect();
        let trust = receiver_trust(place, &authorities);
        let trust = trust.map_err(|error| RecoverError::Failed { reason: format!("{error:#}") })?;
        let state = Arc::new(state.clone());
        let log = Arc::new(MemoryLog::new(View { state: Arc::clone(&state), ..View::default() }));
        Ok(Self {
            state,
            services: Services::new(flotilla_model::NodeId(0), log, SecretHandle::new(secrets.clone()), trust, None),
            runtime,
        })
    }

    /// Whether each blob's object exists and has the right length.
    pub(super) fn exist(&self, blobs: &[BlobId]) -> Result<Vec<bool>, RecoverError> {
        let exists = |blob: &BlobId| {
            let blob = *blob;
            async move { Ok(self.find(blob).await.map_err(|error| self.failed(blob, &error))?.is_some()) }
        };
        self.runtime.block_on(stream::iter(blobs).map(exists).buffered(LOOKUPS_MAX).try_collect())
    }

    pub(super) fn read(&self, blob: BlobId) -> Result<impl Read, RecoverError> {
        let opened = self.runtime.block_on(async {
            let (session, object) = self.find(blob).await?.context("an object has disappeared during the recovery")?;
            anyhow::Ok(session.read(&object, 0..object.length))
        });
        let chunks = opened.map_err(|error| self.failed(blob, &error))?;
        Ok(SyncIoBridge::new_with_handle(StreamReader::new(chunks), self.runtime.clone()))
    }

    async fn find(&self, blob: BlobId) -> anyhow::Result<Option<(Session, RemoteFile)>> {
        let session = self.services.site(self.site(blob))?.connect().await?;
        let object = session.stat(&object_path(&self.state, blob)).await?;
        let length = self.state.contents.get(&blob).map(|row| row.length);
        Ok(object.filter(|object| Some(object.length) == length).map(|object| (session, object)))
    }

    fn site(&self, blob: BlobId) -> &str {
        self.state.contents.objects().get(&blob).map_or("", |object| object.site.as_str())
    }

    fn failed(&self, blob: BlobId, error: &anyhow::Error) -> RecoverError {
        RecoverError::ObjectStore { site: self.site(blob).to_owned(), reason: error.to_string() }
    }
}
