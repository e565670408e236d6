//! Verifies that an archive can be restored. It reads the whole archive as a restore would, but keeps nothing.

use std::io::{self, Read};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use flotilla_backup::{ArchiveError, ContentName, ContentSink, Meter, Password, Restorable, Source, read};
use flotilla_files::{MissingFiles, is_nowhere};
use flotilla_pki::ClusterSecret;

use super::RestoreError;
use super::sealed::{unopened, unopened_data_keys};

/// A summary of a verified backup archive.
#[derive(Clone, Debug, serde::Serialize)]
pub struct Verified {
    pub cluster_name: String,
    /// The id of the cluster from which the backup was taken.
    pub cluster_id: String,
    pub software_version: String,
    pub started_at: String,
    pub finished_at: String,
    /// The cluster's time in the archive's state. The other times are those of the host that made the backup.
    #[serde(skip)]
    pub taken_ms: u64,
    pub log_index: u64,
    pub accounts: u64,
    pub files: u64,
    pub contents: u64,
    pub content_bytes: u64,
    /// Contents that no node could supply when the backup was made.
    pub missing: Vec<String>,
    /// Files without contents. They are detected even in archives from releases that did not list them.
    pub files_without_contents: MissingFiles,
    /// Sealed values that the archive's secrets cannot decrypt. The cluster could not decrypt them either.
    pub unopened: Vec<String>,
    /// Data keys that a node restored from this archive cannot decrypt.
    pub unopened_data_keys: Vec<u32>,
}

impl Verified {
    /// Whether no contents and no data keys are missing.
    pub fn is_whole(&self) -> bool {
        self.missing.is_empty() && self.files_without_contents.is_empty() && self.unopened_data_keys.is_empty()
    }

    pub(super) fn of(archive: &Restorable, meter: &Meter) -> Result<Self, RestoreError> {
        let secrets = archive.secrets.iter().map(|text| ClusterSecret::from_text(text));
        let secrets = secrets.collect::<Result<Vec<_>, _>>()?;
        if secrets.is_empty() {
            return Err(RestoreError::NoSecret);
        }
        let state = &archive.state.state;
        let beginning = &archive.beginning;
        let end = &archive.end;
        let missing = end.missing_contents();
        Ok(Self {
            cluster_name: beginning.cluster_name.clone(),
            cluster_id: beginning.cluster_id.clone(),
            software_version: beginning.software_version.clone(),
            started_at: beginning.started_at.clone(),
            finished_at: end.finished_at.clone(),
            taken_ms: state.clock_ms(),
            log_index: end.log_index,
            accounts: state.partners.accounts().len() as u64,
            files: state.files.len() as u64,
            contents: meter.contents.load(Ordering::Relaxed),
            content_bytes: meter.bytes.load(Ordering::Relaxed),
            missing: end.missing.clone(),
            files_without_contents: MissingFiles::find(state, |blob| {
                missing.contains(&blob) || is_nowhere(state, blob)
            }),
            unopened: unopened(state, &secrets),
            // A restored node keeps the current secret and the one before it.
            unopened_data_keys: unopened_data_keys(state, &secrets[..secrets.len().min(2)]),
        })
    }
}

/// Reads contents, verifies their checksums, and discards them.
struct DiscardingSink;

impl ContentSink for DiscardingSink {
    fn take(&mut self, _name: &ContentName, _length: u64, bytes: &mut dyn Read) -> Result<(), ArchiveError> {
        io::copy(bytes, &mut io::sink())?;
        Ok(())
    }
}

/// `scratch` is a folder with room for a temporary copy of the state.
pub async fn verify(
    source: Source,
    password: Option<Arc<Password>>,
    scratch: PathBuf,
    meter: Arc<Meter>,
) -> Result<Verified, RestoreError> {
    let work = move || {
        let restorable = read(source, password.as_deref(), &scratch, &mut DiscardingSink, &meter)?;
        Verified::of(&restorable, &meter)
    };
    tokio::task::spawn_blocking(work).await.map_err(|_| RestoreError::Interrupted)?
}
