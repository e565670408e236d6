//! The state as bytes: a version, then the header and each table, row by row, each with its length.

use std::hash::Hash;
use std::io::{self, Read, Write};
use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::contents::{CarriedContent, Contents};
use crate::event::{EventRecord, EventState, Subject};
use crate::file::FileRecord;
use crate::file_tree::{FileTree, FlatRecord};
use crate::folder::{Entry, Folder, FolderRecord, Keeping};
use crate::ids::{BlobId, EventId, NodeId};
use crate::journal::JournalEntry;
use crate::names::{AccountName, FilePath};
use crate::partner_session::PartnerSessions;
use crate::payload::Payload;
use crate::queue::Lines;
use crate::shared::Known;
use crate::state::State;
use crate::table::Table;
use crate::transfer::Transfer;

/// Raised when the form changes; the forms from the oldest version on stay readable.
const VERSION: u32 = 16;
const OLDEST_VERSION: u32 = 9;
const MAGIC: &[u8; 8] = b"FLOTSNAP";
/// No row comes near this; a longer one is a damaged snapshot.
const MAX_ROW_BYTES: u32 = 64 << 20;

/// Why a snapshot could not be written or read.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    #[error("read or write of the snapshot failed")]
    Io(#[from] io::Error),
    #[error("this is not a snapshot of a Flotilla state")]
    NoSnapshot,
    #[error("the snapshot has version {0}, this program reads {OLDEST_VERSION} to {VERSION}")]
    Version(u32),
    #[error("a row of {0} bytes is longer than any row can be: the snapshot is damaged")]
    RowTooLong(u32),
    #[error("a row could not be read: the snapshot is damaged")]
    Row(#[source] postcard::Error),
    #[error("the digest is {actual:016x}, the snapshot says {expected:016x}: it is damaged")]
    Digest { expected: u64, actual: u64 },
}

fn write_row(writer: &mut dyn Write, buffer: &mut Vec<u8>, row: &impl Serialize) -> Result<(), SnapshotError> {
    buffer.clear();
    // `to_extend` would copy the data of events byte by byte.
    postcard::to_io(row, &mut *buffer).map_err(SnapshotError::Row)?;
    writer.write_all(&(buffer.len() as u32).to_le_bytes())?;
    writer.write_all(buffer)?;
    Ok(())
}

fn read_u32(reader: &mut dyn Read) -> Result<u32, SnapshotError> {
    let mut bytes = [0; 4];
    reader.read_exact(&mut bytes)?;
    Ok(u32::from_le_bytes(bytes))
}

fn read_u64(reader: &mut dyn Read) -> Result<u64, SnapshotError> {
    let mut bytes = [0; 8];
    reader.read_exact(&mut bytes)?;
    Ok(u64::from_le_bytes(bytes))
}

fn read_row<T: DeserializeOwned>(reader: &mut dyn Read, buffer: &mut Vec<u8>) -> Result<T, SnapshotError> {
    let length = read_u32(reader)?;
    if length > MAX_ROW_BYTES {
        return Err(SnapshotError::RowTooLong(length));
    }
    buffer.clear();
    // Grows with what is really there, so that a damaged length cannot ask for memory.
    if reader.take(u64::from(length)).read_to_end(buffer)? < length as usize {
        return Err(SnapshotError::Io(io::ErrorKind::UnexpectedEof.into()));
    }
    postcard::from_bytes(buffer).map_err(SnapshotError::Row)
}

fn write_table<K, V>(writer: &mut dyn Write, buffer: &mut Vec<u8>, table: &Table<K, V>) -> Result<(), SnapshotError>
where
    K: Ord + Clone + Serialize,
    V: Serialize,
{
    writer.write_all(&(table.len() as u64).to_le_bytes())?;
    table.iter().try_for_each(|row| write_row(writer, buffer, &row))
}

fn read_table<K, V>(reader: &mut dyn Read, buffer: &mut Vec<u8>) -> Result<Table<K, V>, SnapshotError>
where
    K: Ord + Clone + Hash + for<'de> Deserialize<'de>,
    V: Clone + Hash + for<'de> Deserialize<'de>,
{
    let mut table = Table::default();
    for _ in 0..read_u64(reader)? {
        let (key, row) = read_row(reader, buffer)?;
        table.insert(key, row);
    }
    Ok(table)
}

/// Receives the data of each event and carried content whose row was just written or read, and the distance from the beginning of the data to
/// the end of what was written or read.
pub type PlacePayload<'a> = dyn FnMut(&Payload, usize) + 'a;

/// Writes a row with the data of an event, and says where it lies then.
fn write_with_data<T: Serialize>(
    writer: &mut dyn Write,
    buffer: &mut Vec<u8>,
    data: &Payload,
    with_data: impl FnOnce(Payload) -> T,
    place: &mut PlacePayload<'_>,
) -> Result<(), SnapshotError> {
    let bytes = data.read()?;
    write_row(writer, buffer, &with_data(bytes.clone().into()))?;
    if let Some(at) = Payload::find(buffer, &bytes) {
        place(data, buffer.len() - at);
    }
    Ok(())
}

/// Says where the data lies of a row that was read into `buffer`.
fn place_read(buffer: &[u8], data: &Payload, place: &mut PlacePayload<'_>) -> Result<(), SnapshotError> {
    if let Some(at) = Payload::find(buffer, &data.read()?) {
        place(data, buffer.len() - at);
    }
    Ok(())
}

/// A folder, and how many files come behind it. The folder's path is empty for the top of an account.
#[derive(Serialize, Deserialize)]
struct FolderRow {
    account: AccountName,
    path: String,
    record: FolderRecord,
    files: u64,
}

fn read_folders(reader: &mut dyn Read, buffer: &mut Vec<u8>) -> Result<FileTree, SnapshotError> {
    let mut tree = FileTree::default();
    for _ in 0..read_u64(reader)? {
        let row: FolderRow = read_row(reader, buffer)?;
        let mut folder = Folder::of(row.record);
        for _ in 0..row.files {
            let (name, file): (String, FileRecord) = read_row(reader, buffer)?;
            folder.put_file(&name, file);
        }
        tree.put_folder(&row.account, &row.path, folder);
    }
    Ok(tree)
}

/// The table of paths that there was up to release 0.2.
fn read_flat_files(reader: &mut dyn Read, buffer: &mut Vec<u8>) -> Result<FileTree, SnapshotError> {
    let mut tree = FileTree::default();
    for _ in 0..read_u64(reader)? {
        let ((account, path), row): ((AccountName, FilePath), FlatRecord) = read_row(reader, buffer)?;
        let file = Entry::File(Arc::new(row.into()));
        tree.replace(&account, path.as_str(), Some(file), Keeping::ByFiles);
    }
    Ok(tree)
}

impl State {
    fn write_folders(&self, writer: &mut dyn Write, buffer: &mut Vec<u8>) -> Result<(), SnapshotError> {
        let mut folders = Vec::new();
        for (account, top) in self.files.tops() {
            top.each_folder("", &mut |path, folder| folders.push((account, path.to_owned(), folder)));
        }
        writer.write_all(&(folders.len() as u64).to_le_bytes())?;
        for (account, path, folder) in folders {
            let files: Vec<_> = folder.entries(None).filter_map(|(name, entry)| Some((name, entry.file()?))).collect();
            let row = FolderRow {
                account: account.clone(),
                path,
                record: folder.record().clone(),
                files: files.len() as u64,
            };
            write_row(writer, buffer, &row)?;
            for file in files {
                write_row(writer, buffer, &file)?;
            }
        }
        Ok(())
    }

    /// The form that all nodes can read, unless the state has rows that it has no place for.
    fn snapshot_version(&self) -> u32 {
        let wanted = if self.acme_certificates.is_empty() { 0 } else { 10 };
        self.formats().snapshot_version().max(wanted)
    }

    /// Writes the whole state. Works on a clone while the original goes on.
    pub fn encode_snapshot(&self, writer: &mut dyn Write) -> Result<(), SnapshotError> {
        self.encode_snapshot_placing(writer, &mut |_, _| ())
    }

    /// The same; `place` hears where the data of events lies.
    pub fn encode_snapshot_placing(
        &self,
        writer: &mut dyn Write,
        place: &mut PlacePayload<'_>,
    ) -> Result<(), SnapshotError> {
        let mut buffer = Vec::new();
        let version = self.snapshot_version();
        writer.write_all(MAGIC)?;
        writer.write_all(&version.to_le_bytes())?;
        write_row(writer, &mut buffer, &self.header)?;
        write_table(writer, &mut buffer, &self.members)?;
        write_table(writer, &mut buffer, &self.authorities)?;
        write_table(writer, &mut buffer, &self.join_tokens)?;
        write_table(writer, &mut buffer, &self.parameters)?;
        write_table(writer, &mut buffer, &self.accounts)?;
        write_table(writer, &mut buffer, &self.administrators)?;
        write_table(writer, &mut buffer, &self.routes)?;
        if version >= 11 {
            self.write_folders(writer, &mut buffer)?;
        } else {
            writer.write_all(&(self.files.len() as u64).to_le_bytes())?;
            for (account, path, file) in self.files.iter() {
                write_row(writer, &mut buffer, &((account, path), FlatRecord::from(file)))?;
            }
        }
        write_table(writer, &mut buffer, &self.blobs)?;
        writer.write_all(&(self.events.len() as u64).to_le_bytes())?;
        for event in self.events.values() {
            match event.data() {
                Some(data) => {
                    let with_data = |data| (event.id, EventRecord { subject: Subject::Data(data), ..event.clone() });
                    write_with_data(writer, &mut buffer, data, with_data, place)?;
                }
                None => write_row(writer, &mut buffer, &(event.id, event))?,
            }
        }
        write_table(writer, &mut buffer, &self.transfers)?;
        write_table(writer, &mut buffer, &self.lanes)?;
        write_table(writer, &mut buffer, &self.kind_routes)?;
        write_table(writer, &mut buffer, &self.idempotency_keys)?;
        self.write_journal(writer, &mut buffer, place)?;
        write_table(writer, &mut buffer, &self.audit)?;
        write_table(writer, &mut buffer, &self.parameter_history)?;
        write_table(writer, &mut buffer, &self.certificates)?;
        write_table(writer, &mut buffer, &self.revocations)?;
        write_table(writer, &mut buffer, &self.stopped_tms)?;
        write_table(writer, &mut buffer, &self.secret_rotations)?;
        write_table(writer, &mut buffer, &self.leaving)?;
        write_table(writer, &mut buffer, &self.api_tokens)?;
        write_table(writer, &mut buffer, &self.login_sessions)?;
        write_table(writer, &mut buffer, &self.login_failures)?;
        write_table(writer, &mut buffer, &self.second_factors)?;
        write_table(writer, &mut buffer, &self.requests)?;
        write_table(writer, &mut buffer, &self.administrator_certificates)?;
        write_table(writer, &mut buffer, &self.delegations)?;
        write_table(writer, &mut buffer, &self.uploads)?;
        write_table(writer, &mut buffer, &self.partner_sessions)?;
        write_table(writer, &mut buffer, self.queue.lines.passes())?;
        self.write_later_tables(version, writer, &mut buffer)?;
        if version >= 13 {
            self.write_carried(writer, &mut buffer, place)?;
        }
        self.write_tables_of_people(version, writer, &mut buffer)?;
        if version >= 16 {
            self.write_tables_of_automation(writer, &mut buffer)?;
        }
        writer.write_all(&self.digest().to_le_bytes())?;
        Ok(())
    }

    /// The tables that came after version 9.
    fn write_later_tables(
        &self,
        version: u32,
        writer: &mut dyn Write,
        buffer: &mut Vec<u8>,
    ) -> Result<(), SnapshotError> {
        if version >= 10 {
            write_table(writer, buffer, &self.acme_certificates)?;
        }
        if version >= 11 {
            write_table(writer, buffer, &self.activity)?;
            write_table(writer, buffer, &self.locks)?;
            write_table(writer, buffer, &self.recounts)?;
        }
        if version >= 12 {
            write_table(writer, buffer, &self.ssh_keys)?;
            write_table(writer, buffer, &self.partner_factors)?;
            write_table(writer, buffer, &self.ssh_host_keys)?;
        }
        Ok(())
    }

    /// The tables that came with version 14.
    fn write_tables_of_people(
        &self,
        version: u32,
        writer: &mut dyn Write,
        buffer: &mut Vec<u8>,
    ) -> Result<(), SnapshotError> {
        if version < 14 {
            return Ok(());
        }
        write_table(writer, buffer, &self.account_options)?;
        write_table(writer, buffer, &self.partner_groups)?;
        write_table(writer, buffer, &self.integrations)?;
        write_table(writer, buffer, &self.directory_refusals)
    }

    fn read_tables_of_people(
        &mut self,
        version: u32,
        reader: &mut dyn Read,
        buffer: &mut Vec<u8>,
    ) -> Result<(), SnapshotError> {
        if version < 14 {
            return Ok(());
        }
        self.account_options = read_table(reader, buffer)?;
        self.partner_groups = read_table(reader, buffer)?;
        self.integrations = read_table(reader, buffer)?;
        self.directory_refusals = read_table(reader, buffer)?;
        Ok(())
    }

    fn write_tables_of_automation(&self, writer: &mut dyn Write, buffer: &mut Vec<u8>) -> Result<(), SnapshotError> {
        write_table(writer, buffer, &self.runs)?;
        write_table(writer, buffer, &self.run_files)?;
        write_table(writer, buffer, &self.run_results)?;
        write_table(writer, buffer, &self.counters)?;
        write_table(writer, buffer, &self.fetched)?;
        write_table(writer, buffer, &self.schedules)?;
        write_table(writer, buffer, &self.quarantine)?;
        write_table(writer, buffer, &self.feed)?;
        write_table(writer, buffer, &self.feed_readers)?;
        write_table(writer, buffer, &self.objects)?;
        write_table(writer, buffer, &self.blobs.held)
    }

    fn read_tables_of_automation(&mut self, reader: &mut dyn Read, buffer: &mut Vec<u8>) -> Result<(), SnapshotError> {
        self.runs = read_table(reader, buffer)?;
        self.run_files = read_table(reader, buffer)?;
        self.run_results = read_table(reader, buffer)?;
        self.counters = read_table(reader, buffer)?;
        self.fetched = read_table(reader, buffer)?;
        self.schedules = read_table(reader, buffer)?;
        self.quarantine = read_table(reader, buffer)?;
        self.feed = read_table(reader, buffer)?;
        self.feed_readers = read_table(reader, buffer)?;
        self.objects = read_table(reader, buffer)?;
        self.blobs.held = read_table(reader, buffer)?;
        Ok(())
    }

    fn write_carried(
        &self,
        writer: &mut dyn Write,
        buffer: &mut Vec<u8>,
        place: &mut PlacePayload<'_>,
    ) -> Result<(), SnapshotError> {
        writer.write_all(&(self.blobs.carried().len() as u64).to_le_bytes())?;
        for (id, content) in self.blobs.carried().iter() {
            let with_data = |bytes| (*id, CarriedContent { bytes, awaited: content.awaited.clone() });
            write_with_data(writer, buffer, &content.bytes, with_data, place)?;
        }
        Ok(())
    }

    fn read_carried(
        &mut self,
        reader: &mut dyn Read,
        buffer: &mut Vec<u8>,
        place: &mut PlacePayload<'_>,
    ) -> Result<(), SnapshotError> {
        for _ in 0..read_u64(reader)? {
            let (id, content): (BlobId, CarriedContent) = read_row(reader, buffer)?;
            place_read(buffer, &content.bytes, place)?;
            self.blobs.put_carried(id, content);
        }
        Ok(())
    }

    fn write_journal(
        &self,
        writer: &mut dyn Write,
        buffer: &mut Vec<u8>,
        place: &mut PlacePayload<'_>,
    ) -> Result<(), SnapshotError> {
        writer.write_all(&(self.journal.len() as u64).to_le_bytes())?;
        for entry in self.journal.iter() {
            // The data of an event that is in the queue was placed with it.
            if self.events.contains(&entry.id) {
                write_row(writer, buffer, entry)?;
            } else {
                let with_data = |data| JournalEntry { data, ..entry.clone() };
                write_with_data(writer, buffer, &entry.data, with_data, place)?;
            }
        }
        Ok(())
    }

    /// Reads what [`State::encode_snapshot`] wrote, and checks its digest. For tests: programs place the data of events.
    pub fn decode_snapshot(reader: &mut dyn Read) -> Result<Self, SnapshotError> {
        Self::decode_snapshot_placing(reader, &mut |_, _| ())
    }

    /// The same; `place` hears where the data of events lies.
    pub fn decode_snapshot_placing(reader: &mut dyn Read, place: &mut PlacePayload<'_>) -> Result<Self, SnapshotError> {
        let mut buffer = Vec::new();
        let mut magic = [0; 8];
        reader.read_exact(&mut magic)?;
        if &magic != MAGIC {
            return Err(SnapshotError::NoSnapshot);
        }
        let version = read_u32(reader)?;
        if !(OLDEST_VERSION..=VERSION).contains(&version) {
            return Err(SnapshotError::Version(version));
        }
        let mut state = Self::read_tables(version, reader, &mut buffer, place)?;
        state.rebuild_indexes();
        Ok(state)
    }

    /// Reads a snapshot as a starting node would, and returns the digest of its state.
    pub fn check_snapshot(reader: &mut dyn Read) -> Result<u64, SnapshotError> {
        Self::decode_snapshot(reader).map(|state| state.digest())
    }

    /// Each version has the tables of the one before, and further ones at the end.
    fn read_tables(
        version: u32,
        reader: &mut dyn Read,
        buffer: &mut Vec<u8>,
        place: &mut PlacePayload<'_>,
    ) -> Result<Self, SnapshotError> {
        let mut state = Self {
            header: read_row(reader, buffer)?,
            members: read_table(reader, buffer)?,
            authorities: read_table(reader, buffer)?,
            join_tokens: read_table(reader, buffer)?,
            parameters: read_table(reader, buffer)?,
            accounts: read_table(reader, buffer)?,
            administrators: read_table(reader, buffer)?,
            routes: read_table(reader, buffer)?,
            files: if version >= 11 { read_folders(reader, buffer)? } else { read_flat_files(reader, buffer)? },
            blobs: Contents::from(read_table(reader, buffer)?),
            ..Self::default()
        };
        state.read_events(reader, buffer, place)?;
        state.transfers = read_table(reader, buffer)?;
        state.lanes = read_table(reader, buffer)?;
        state.kind_routes = read_table(reader, buffer)?;
        state.idempotency_keys = read_table(reader, buffer)?;
        state.read_journal(reader, buffer, place)?;
        state.audit = read_table(reader, buffer)?;
        state.parameter_history = read_table(reader, buffer)?;
        state.certificates = read_table(reader, buffer)?;
        state.revocations = read_table(reader, buffer)?;
        state.stopped_tms = read_table(reader, buffer)?;
        state.secret_rotations = read_table(reader, buffer)?;
        state.leaving = read_table(reader, buffer)?;
        state.api_tokens = read_table(reader, buffer)?;
        state.login_sessions = read_table(reader, buffer)?;
        state.login_failures = read_table(reader, buffer)?;
        state.second_factors = read_table(reader, buffer)?;
        state.requests = read_table(reader, buffer)?;
        state.administrator_certificates = read_table(reader, buffer)?;
        state.delegations = read_table(reader, buffer)?;
        state.uploads = read_table(reader, buffer)?;
        state.partner_sessions = PartnerSessions::from(read_table(reader, buffer)?);
        state.queue.lines = Lines::of(read_table(reader, buffer)?);
        if version >= 10 {
            state.acme_certificates = read_table(reader, buffer)?;
        }
        if version >= 11 {
            state.activity = read_table(reader, buffer)?;
            state.locks = read_table(reader, buffer)?;
            state.recounts = read_table(reader, buffer)?;
        }
        if version >= 12 {
            state.ssh_keys = read_table(reader, buffer)?;
            state.partner_factors = read_table(reader, buffer)?;
            state.ssh_host_keys = read_table(reader, buffer)?;
        }
        if version >= 13 {
            state.read_carried(reader, buffer, place)?;
        }
        state.read_tables_of_people(version, reader, buffer)?;
        if version >= 16 {
            state.read_tables_of_automation(reader, buffer)?;
        }
        let (expected, actual) = (read_u64(reader)?, state.digest());
        // Version 9 may come from a release that counted other tables; the file has a checksum of its own.
        if version >= 10 && expected != actual {
            return Err(SnapshotError::Digest { expected, actual });
        }
        Ok(state)
    }

    fn read_journal(
        &mut self,
        reader: &mut dyn Read,
        buffer: &mut Vec<u8>,
        place: &mut PlacePayload<'_>,
    ) -> Result<(), SnapshotError> {
        let (mut headers, mut entries) = (Known::default(), Vec::new());
        for _ in 0..read_u64(reader)? {
            let mut entry: JournalEntry = read_row(reader, buffer)?;
            headers.share(&mut entry.header);
            match self.events.get(&entry.id).and_then(|event| event.data()) {
                // One copy for both, as when it was published.
                Some(data) => entry.data.share(data),
                None => place_read(buffer, &entry.data, place)?,
            }
            entries.push(entry);
        }
        self.journal.extend(entries);
        Ok(())
    }

    fn read_events(
        &mut self,
        reader: &mut dyn Read,
        buffer: &mut Vec<u8>,
        place: &mut PlacePayload<'_>,
    ) -> Result<(), SnapshotError> {
        let mut headers = Known::default();
        for _ in 0..read_u64(reader)? {
            let (_, mut event): (EventId, EventRecord) = read_row(reader, buffer)?;
            if let Subject::Data(data) = &event.subject {
                place_read(buffer, data, place)?;
            }
            headers.share(&mut event.header);
            self.events.insert(event);
        }
        Ok(())
    }

    /// Makes the derived parts anew from the tables. Lanes keep their places in the lines.
    fn rebuild_indexes(&mut self) {
        let lines = std::mem::take(&mut self.queue).lines;
        self.partial_bytes = Default::default();
        self.upload_expiries = Default::default();
        for ((account, id), upload) in self.uploads.iter() {
            self.upload_expiries.insert((upload.expires_ms, account.clone(), *id));
            if !upload.parts.is_empty() {
                *self.partial_bytes.get_or_default(account) += upload.parts_bytes();
            }
        }
        self.transfer_of_blob = self.transfers.iter().map(|(id, transfer)| (transfer.blob, *id)).collect();
        let ended = |(id, row): (&_, &Transfer)| row.ended_ms.is_some().then_some(*id);
        self.ended_transfers = self.transfers.iter().filter_map(ended).collect();
        self.lane_ids = self.lanes.iter().map(|(id, lane)| (lane.name.clone(), *id)).collect();
        self.keys_by_age = self.idempotency_keys.iter().map(|(key, row)| (row.event, key.clone())).collect();
        for (id, lane) in self.lanes.iter() {
            self.queue.open_lane(*id, lane);
        }
        self.lease_check_ms = u64::MAX;
        for event in self.events.values() {
            self.queue.add(event);
            if let EventState::Leased(lease) = &event.state {
                self.lease_check_ms = self.lease_check_ms.min(lease.expires_ms);
            }
        }
        self.queue.lines.take_places_of(&lines);
    }

    /// Whether `node` is a member.
    pub fn is_member(&self, node: NodeId) -> bool {
        self.members.contains(&node)
    }
}
