//! The ports that reach contents and private keys. Their fields are private to this file, so a handler needs a [`StaffPermit`].

use std::io;
use std::sync::Arc;

use flotilla_api::{EntryProblem, FileSaved, RouteTest, SiteCopyResult, SourceListing};
use flotilla_model::approvals::{EffectKind, StaffEffect};
use flotilla_model::{BlobId, IntegrationName};
use flotilla_routes::TestOrder;

use super::StaffPermit;
use crate::error::ApiError;
use crate::ports::{ContentSource, ContentStream, FileOrder, FileStore, NewContent, RouteTester};
use crate::problems::Code;

pub struct GuardedPorts {
    contents: Arc<dyn ContentSource>,
    file_store: Option<Arc<dyn FileStore>>,
    route_tests: Arc<dyn RouteTester>,
}

impl GuardedPorts {
    /// `file_store` is `None` in tests.
    pub fn new(
        contents: Arc<dyn ContentSource>,
        file_store: Option<Arc<dyn FileStore>>,
        route_tests: Arc<dyn RouteTester>,
    ) -> Self {
        Self { contents, file_store, route_tests }
    }
}

impl StaffPermit<'_> {
    pub(super) fn ports_for(&self, wanted: &[StaffEffect]) -> Result<&GuardedPorts, ApiError> {
        if wanted.iter().all(|effect| self.effects.contains(effect)) {
            return Ok(&self.admin.parts().guarded);
        }
        let error = ApiError::new(Code::WrongState, "the operation would have an effect that was not authorised");
        Err(error.remedy("if a shared folder has just changed, try again"))
    }

    fn file_store(&self, wanted: &[StaffEffect]) -> Result<&dyn FileStore, ApiError> {
        let store = self.ports_for(wanted)?.file_store.as_deref();
        store.ok_or_else(|| ApiError::new(Code::Unavailable, "this node stores no files"))
    }

    fn effect_of(&self, order: &FileOrder) -> StaffEffect {
        EffectKind::WriteContents.at(&self.admin.view().state, &order.account, order.path.as_str())
    }

    pub(crate) async fn open(&self, contents: BlobId) -> io::Result<ContentStream> {
        if !self.effects.iter().any(|effect| effect.kind == EffectKind::ReadContents) {
            return Err(io::ErrorKind::PermissionDenied.into());
        }
        self.admin.parts().guarded.contents.open_clear(contents).await
    }

    /// The contents of all files, for a backup.
    pub(crate) fn all_contents(&self) -> Result<Arc<dyn ContentSource>, ApiError> {
        Ok(Arc::clone(&self.ports_for(&[EffectKind::ReadContents.on_all()])?.contents))
    }

    pub(crate) async fn restore(&self, content: &NewContent, bytes: ContentStream) -> Result<u64, ApiError> {
        self.ports_for(&[EffectKind::WriteContents.on_all()])?.contents.restore(content, bytes).await
    }

    pub(crate) async fn store(&self, order: FileOrder, bytes: ContentStream) -> Result<FileSaved, ApiError> {
        let storing = async { self.file_store(&[self.effect_of(&order)])?.store(order, bytes).await };
        self.settle(storing.await).await
    }

    pub(crate) async fn list_site(
        &self,
        site: &IntegrationName,
        folder: &str,
        user: &flotilla_api::OldUserView,
        home: &str,
    ) -> Result<SourceListing, ApiError> {
        self.file_store(&[EffectKind::ReadNames.on_all()])?.list_site(site, folder, user, home).await
    }

    pub(crate) async fn hash_at_site(
        &self,
        site: &IntegrationName,
        orders: Vec<(String, FileOrder)>,
    ) -> Result<SiteCopyResult, ApiError> {
        let wanted: Vec<_> = orders.iter().map(|(_, order)| self.effect_of(order)).collect();
        self.file_store(&wanted)?.hash_at_site(site, orders).await
    }

    pub(crate) async fn copy_from_site(
        &self,
        site: &IntegrationName,
        orders: Vec<(String, FileOrder)>,
    ) -> Result<Vec<EntryProblem>, ApiError> {
        let wanted: Vec<_> = orders.iter().map(|(_, order)| self.effect_of(order)).collect();
        self.file_store(&wanted)?.copy_from_site(site, orders).await
    }

    pub(crate) async fn test_route(&self, order: TestOrder) -> Result<RouteTest, ApiError> {
        let result = self.ports_for(&order.effects())?.route_tests.run(order).await;
        self.settle(result).await
    }
}
