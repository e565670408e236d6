//! Stores the files that administrators put or import, through the pipeline of partners' uploads.

use std::sync::Arc;

use flotilla_api::{EntryProblem, FileSaved, SiteCopyResult, SourceFile, SourceListing, from_ms};
use flotilla_file_space::storage::store_for_administrator;
use flotilla_file_space::{Partners, Problem, new_id, now_ms};
use flotilla_integrations::{LoginPurpose, Services};
use flotilla_model::{
    BlobId, Command, FileStored, IntegrationName, Member, Outcome, PutCondition, StoreFile, TransferId,
};
use flotilla_rest::error::ApiError;
use flotilla_rest::problems::Code;
use flotilla_rest::{ContentStream, FileOrder, FileStore};
use flotilla_sites::Session;
use futures::future::BoxFuture;
use futures::{StreamExt, stream};
use ring::digest;

use super::import_scan::with_scan;

/// The files that are committed at the same time, while the site's own limit holds for the downloads.
const COMMITS_PER_DOWNLOAD: usize = 2;

pub(super) struct AdministratorsFiles {
    pub(super) partners: Arc<Partners>,
    pub(super) services: Arc<Services>,
}

fn not_stored(problem: Problem) -> ApiError {
    let code = match problem.code().status.as_u16() {
        504 => Code::OutcomeUnknown,
        500..=503 | 408 | 429 => Code::Unavailable,
        _ => Code::WrongState,
    };
    ApiError::new(code, problem.detail())
}

async fn hash_of(session: &Session, from: &str) -> Result<String, flotilla_model::FailureText> {
    let file = session.stat(from).await.map_err(|error| error.to_string())?;
    let file = file.ok_or("it is gone, or is not a regular file")?;
    let mut pieces = session.read(&file, 0..file.length);
    let mut hash = digest::Context::new(&digest::SHA256);
    while let Some(piece) = pieces.next().await {
        hash.update(&piece.map_err(|error| error.to_string())?);
    }
    Ok(hex::encode(hash.finish()))
}

fn at_site(site: &IntegrationName, error: impl std::fmt::Display) -> ApiError {
    ApiError::new(Code::WrongState, format!("{site}: {error}"))
}

impl AdministratorsFiles {
    async fn session(&self, site: &IntegrationName) -> Result<Session, ApiError> {
        let connected = self.services.connect(site.as_str(), LoginPurpose::Step).await;
        let session = connected.map_err(|error| at_site(site, error))?;
        let is_trusted = flotilla_model::migration::trusts_old_servers(&self.partners.state());
        if session.hides_links() && !is_trusted {
            return Err(at_site(site, "this kind of site hides links that a partner may have made")
                .remedy("use SFTP, or set Access.trustOldServers if the folders have no such links"));
        }
        Ok(session)
    }

    /// The download checks that the file has not changed meanwhile, and its checksum if the site offers one.
    async fn copy(&self, session: &Session, from: &str, order: FileOrder) -> Result<(), flotilla_model::FailureText> {
        let file = session.stat(from).await.map_err(|error| error.to_string())?;
        let file = file.ok_or("it is gone, or is not a regular file")?;
        let stored = self.store(FileOrder { length: file.length, ..order }, session.read(&file, 0..file.length)).await;
        stored.map(drop).map_err(flotilla_model::FailureText::of)
    }
}

impl FileStore for AdministratorsFiles {
    fn store(&self, order: FileOrder, bytes: ContentStream) -> BoxFuture<'_, Result<FileSaved, ApiError>> {
        Box::pin(async move {
            let node = self.partners.node;
            let blob = BlobId(new_id());
            let started_ms = now_ms();
            if !self.partners.state().members.get(&node).is_some_and(Member::is_full) {
                return Err(ApiError::new(Code::Unavailable, "a witness or a reserve takes no files")
                    .remedy("use another node"));
            }
            let command = |stored: &flotilla_files::StoredBlob| {
                let FileOrder { account, account_created_ms, path, modified_ms, protocol, remote, condition, .. } =
                    order.clone();
                let length = stored.length;
                let sha256 = stored.sha256;
                let holders = stored.nodes.clone();
                let now_ms = now_ms();
                let file = FileStored {
                    account,
                    path,
                    blob,
                    length,
                    sha256,
                    holders,
                    node,
                    protocol,
                    remote,
                    condition,
                    started_ms,
                    now_ms,
                };
                Command::Files(StoreFile(StoreFile {
                    account_created_ms,
                    client_modified_ms: modified_ms,
                    file,
                    login: None,
                }))
            };
            let store = |pieces: ContentStream| {
                store_for_administrator(&self.partners, blob, order.length, order.sha256, pieces, command)
            };
            let scanner = flotilla_model::partners::scanner_of(&self.partners.state(), &order.account).cloned();
            // Other files have a transfer, whose event scans them.
            let storing =
                match scanner.filter(|_| matches!(order.condition, PutCondition::Imported) && order.length > 0) {
                    Some(scanner) => {
                        let scan = |pieces: ContentStream| {
                            self.services.require_clean(scanner.as_str(), order.path.file_name(), order.length, pieces)
                        };
                        with_scan(bytes, order.length, scan, store)
                            .await
                            .map_err(|reason| ApiError::new(Code::WrongState, reason.to_string()))?
                    }
                    None => store(bytes).await,
                };
            let (stored, committed) = storing.map_err(not_stored)?;
            let transfer =
                if let Outcome::FileStored { transfer, .. } = committed.outcome { Some(transfer) } else { None };
            Ok(FileSaved {
                sha256: Some(stored.sha256.to_string()),
                transfer: transfer.filter(|id| *id != TransferId::IMPORTED).map(|id| id.0),
            })
        })
    }

    fn list_site<'a>(
        &'a self,
        site: &'a IntegrationName,
        folder: &'a str,
        user: &'a flotilla_api::OldUserView,
        home: &'a str,
    ) -> BoxFuture<'a, Result<SourceListing, ApiError>> {
        Box::pin(async move {
            let flotilla_api::OldUserView { account, names, groups, trusts_server } = user.clone();
            let user = flotilla_sites::OldUser::new(&account, names, groups);
            let user = flotilla_sites::OldUser { home: home.to_owned(), trusts_server, ..user };
            let session = self.session(site).await?.on_behalf_of(user);
            let listing = session.one_level(folder).await.map_err(|error| at_site(site, error))?;
            let left_out = listing
                .left_out
                .into_iter()
                .map(|entry| EntryProblem { path: entry.path, problem: entry.cause.to_string() });
            let (repeated, files): (Vec<_>, Vec<_>) =
                listing.files.into_iter().partition(|file| listing.repeated.contains(&file.path));
            let repeated = repeated
                .into_iter()
                .map(|file| EntryProblem { path: file.path, problem: "several files have this name".to_owned() });
            let files = files.into_iter().map(|file| SourceFile {
                path: file.path,
                size_bytes: file.length,
                modified_at: file.modified_ms.map(from_ms),
            });
            Ok(SourceListing {
                files: files.collect(),
                folders: listing.folders,
                left_out: left_out.chain(repeated).collect(),
            })
        })
    }

    fn hash_at_site<'a>(
        &'a self,
        site: &'a IntegrationName,
        orders: Vec<(String, FileOrder)>,
    ) -> BoxFuture<'a, Result<SiteCopyResult, ApiError>> {
        Box::pin(async move {
            let session = self.session(site).await?;
            let mut result = SiteCopyResult::default();
            for (from, order) in orders {
                let path = order.path.to_string();
                match hash_of(&session, &from).await {
                    Ok(sha256) => {
                        result.sha256.insert(path, sha256);
                    }
                    Err(problem) => result.failed.push(EntryProblem { path, problem: problem.to_string() }),
                }
            }
            Ok(result)
        })
    }

    fn copy_from_site<'a>(
        &'a self,
        site: &'a IntegrationName,
        orders: Vec<(String, FileOrder)>,
    ) -> BoxFuture<'a, Result<Vec<EntryProblem>, ApiError>> {
        Box::pin(async move {
            let session = &self.session(site).await?;
            session.reserve_connections(orders.len()).await;
            let in_flight =
                if session.files_in_flight() > 1 { session.files_in_flight() * COMMITS_PER_DOWNLOAD } else { 1 };
            let copies = stream::iter(orders).map(|(from, order)| async move {
                let path = order.path.to_string();
                self.copy(session, &from, order)
                    .await
                    .err()
                    .map(|problem| EntryProblem { path, problem: problem.to_string() })
            });
            Ok(copies.buffer_unordered(in_flight).filter_map(std::future::ready).collect().await)
        })
    }
}
