//! Admission checks for uploads: name, preconditions, size, enough nodes for the copies, and a free slot on this node.

use std::time::Duration;

use flotilla_files::UploadError;
use flotilla_model::{AccountName, BlobId, FilePath, NodeId, State, contents, members, uploads};

use crate::codes;
use crate::counters::{Counters, OwnedGauge, add};
use crate::error_mapping::RETRY_AFTER_S;
use crate::limits::Presence;
use crate::partners::Partners;
use crate::problem::Problem;
use crate::slots::{Slot, SlotLimit};

/// SFTP clients wait at least 15 s for a response.
const SLOT_PATIENCE: Duration = Duration::from_secs(10);
/// The limit on the total file contents carried in the state. Beyond it, for example while a holder's disk is full, small files are
/// streamed like large ones.
const CARRIED_BYTES_MAX: u64 = 64 << 20;

/// The maximum size of an upload.
#[derive(Clone, Copy, Debug)]
pub struct SizeLimit {
    pub bytes: u64,
    /// Whether the limit comes from the account's quota rather than the maximum file size.
    pub is_quota: bool,
}

impl SizeLimit {
    /// Computes the size limit for a file that replaces `replaced_bytes`. Fails if the announced length already exceeds the limit.
    pub fn check(
        partners: &Partners,
        state: &State,
        account: &AccountName,
        path: &FilePath,
        length: Option<u64>,
        replaced_bytes: u64,
    ) -> Result<Self, Problem> {
        let size_max = check_size(partners, state, length)?;
        let owner = &state.owner_of(account, path.as_str());
        let quota = state.quota_bytes(owner);
        let parts_bytes = state.uploads.partial_bytes(owner) + uploads::shared_partial_bytes(state, account, owner);
        let used = (state.files.usage(owner).bytes + parts_bytes).saturating_sub(replaced_bytes);
        let quota_left = quota.map_or(u64::MAX, |quota| quota.saturating_sub(used));
        Ok(Self { bytes: size_max.min(quota_left), is_quota: quota_left < size_max })
    }
}

/// Whether a small file may currently be carried in the log.
pub fn may_be_carried(state: &State) -> bool {
    contents::may_carry_contents(state) && state.contents.carried_bytes() < CARRIED_BYTES_MAX
}

/// Returns the maximum file size, and refuses a larger `length`.
pub fn check_size(partners: &Partners, state: &State, length: Option<u64>) -> Result<u64, Problem> {
    let size_max = partners.parameters(state).files_size_max_bytes();
    match length.filter(|length| *length > size_max) {
        Some(length) => Err(Problem::new(
            &codes::TOO_LARGE,
            format!("the file is {length} bytes long, but the limit is {size_max}"),
        )),
        None => Ok(size_max),
    }
}

pub fn over_quota(limit_bytes: u64) -> Problem {
    Problem::new(&codes::QUOTA_EXCEEDED, format!("the account has room for {limit_bytes} more bytes"))
}

/// Refuses a new name in a missing folder, unless the cluster creates missing folders.
pub fn check_folder_above(
    partners: &Partners,
    state: &State,
    account: &AccountName,
    path: &FilePath,
) -> Result<(), Problem> {
    let folder = path.folders().last().unwrap_or_default();
    if partners.parameters(state).files_make_folders() || state.folder_exists(account, folder) {
        Ok(())
    } else {
        Err(Problem::new(&codes::FOLDER_MISSING, format!("there is no folder {folder:?}")))
    }
}

/// One of this node's upload slots. Dropping it frees the slot.
pub struct UploadSlot {
    _slot: Slot,
    _presence: Option<Presence>,
    _gauge: OwnedGauge<Counters>,
}

impl UploadSlot {
    fn new(partners: &Partners, slot: Slot, presence: Option<Presence>) -> Self {
        let gauge = OwnedGauge::enter(&partners.counters, |counters| &counters.uploads_in_flight);
        Self { _slot: slot, _presence: presence, _gauge: gauge }
    }
}

/// An upload has up to two sockets to its client, and one for each other copy. A tenth of the open files is left for the log and the rest.
fn uploads_within(open_files_max: usize, replicas: usize) -> usize {
    open_files_max / 10 * 9 / (replicas + 1)
}

fn slot_limit(partners: &Partners, state: &State) -> SlotLimit {
    let limit = SlotLimit::from(partners.parameters(state).gateway_uploads_max());
    let all = limit.all.min(uploads_within(partners.config.open_files_max, state.needed_replicas().max(2)));
    // Even if open files are short, one account must leave room for the others.
    SlotLimit { all, per_account: limit.per_account.min(all - all / 10) }
}

pub fn slot(partners: &Partners, state: &State, account: &AccountName) -> Result<UploadSlot, Problem> {
    let limit = slot_limit(partners, state);
    let presence = partners.enter(state, account)?;
    let slot = partners.uploads.enter(account, limit).ok_or_else(|| shed(partners, account, limit))?;
    Ok(UploadSlot::new(partners, slot, Some(presence)))
}

/// Takes a slot if one is free, for a connection that already counts towards the account's limit.
pub(crate) fn free_slot(partners: &Partners, account: &AccountName) -> Option<UploadSlot> {
    let slot = partners.uploads.enter(account, slot_limit(partners, &partners.state()))?;
    Some(UploadSlot::new(partners, slot, None))
}

/// Like [`free_slot`], but waits, because clients of SFTP and FTPS cannot be told to retry.
pub(crate) async fn slot_in_turn(partners: &Partners, account: &AccountName) -> Result<UploadSlot, Problem> {
    let limit = slot_limit(partners, &partners.state());
    let slot = partners.uploads.enter_within(account, limit, SLOT_PATIENCE).await;
    Ok(UploadSlot::new(partners, slot.ok_or_else(|| shed(partners, account, limit))?, None))
}

/// Fails if no slot is free.
pub fn check_slot(partners: &Partners, state: &State, account: &AccountName) -> Result<(), Problem> {
    let limit = slot_limit(partners, state);
    if partners.uploads.has_room(account, limit) { Ok(()) } else { Err(shed(partners, account, limit)) }
}

fn shed(partners: &Partners, account: &AccountName, limit: SlotLimit) -> Problem {
    add(&partners.counters.uploads_shed, 1);
    let (all, own) = partners.uploads.used(account);
    let is_own_limit = limit.per_account.saturating_sub(own) < limit.all.saturating_sub(all);
    let reached = if is_own_limit { format!("{} for one account", limit.per_account) } else { limit.all.to_string() };
    let detail = format!("too many uploads are running: this node allows {reached} at the same time; try again later");
    Problem::new(&codes::UPLOADS_FULL, detail).retry_after_s(RETRY_AFTER_S)
}

/// Refuses an upload while `Files.zoneLoss` requires a second zone and none is running.
pub fn check_zones(state: &State) -> Result<(), UploadError> {
    let needed = contents::needed_zones(state);
    if needed > 1 && members::running_zones(state).len() < needed { Err(UploadError::ZoneDown) } else { Ok(()) }
}

/// The nodes for the copies of a new blob.
pub struct ReplicaPlan {
    /// The number of copies, including the one on this node.
    pub replicas: usize,
    /// The other nodes that can store a copy, best first.
    pub candidates: Vec<NodeId>,
}

impl ReplicaPlan {
    /// Fails if there are too few nodes or zones.
    pub fn plan(state: &State, node: NodeId, blob: BlobId) -> Result<Self, UploadError> {
        check_zones(state)?;
        let candidates = state.copy_candidates(node, blob);
        // The copy on a node that is about to be removed does not count.
        let replicas = state.needed_replicas() + usize::from(!state.members.keeps_contents(node));
        if candidates.len() + 1 < replicas {
            return Err(UploadError::TooFewNodes { wanted: replicas, reached: candidates.len() + 1 });
        }
        Ok(Self { replicas, candidates })
    }

    /// Fails if no blob could be planned now. Call this before the client sends any bytes.
    pub fn check(state: &State, node: NodeId) -> Result<(), UploadError> {
        Self::plan(state, node, BlobId(0)).map(drop)
    }
}
