//! Handles the requests on files and folders of one SMB session, with the faults that Samba cannot show.

use std::time::{Duration, UNIX_EPOCH};

use smb2::msg::close::{CloseRequest, CloseResponse};
use smb2::msg::create::{CreateAction, CreateDisposition, CreateRequest, CreateResponse};
use smb2::msg::directory_info::{DirectoryInfoEntry, pack_entries};
use smb2::msg::flush::FlushResponse;
use smb2::msg::query_directory::{QueryDirectoryRequest, QueryDirectoryResponse};
use smb2::msg::query_info::{QueryInfoRequest, QueryInfoResponse};
use smb2::msg::read::{ReadRequest, ReadResponse};
use smb2::msg::set_info::{SetInfoRequest, SetInfoResponse};
use smb2::msg::write::{WriteRequest, WriteResponse};
use smb2::pack::{FileTime, ReadCursor};
use smb2::types::flags::{FileAccessMask, FileAttributes};
use smb2::types::status::NtStatus;
use smb2::types::{Command, FileId, OplockLevel};

use super::smb::{SmbOutcome, SmbRequest, packed};
use super::state::{Entry, Refusal, ServerState, modified_seconds, split};
use super::{FaultAnswer, Operation};

const MUST_BE_A_FOLDER: u32 = 0x01;
const BASIC_INFORMATION: u8 = 4;
const STANDARD_INFORMATION: u8 = 5;
const RENAME_INFORMATION: u8 = 10;
/// Small, so that most listings need several responses.
const NAMES_IN_ANSWER: usize = 3;

struct OpenHandle {
    path: Vec<u8>,
    entry: Entry,
    writes: bool,
    /// The members of a folder that have not been sent yet.
    unlisted: Vec<(Vec<u8>, Entry)>,
}

/// A handle's number is its index.
#[derive(Default)]
pub(super) struct OpenHandles(Vec<Option<OpenHandle>>);

fn status_of(refusal: Refusal) -> NtStatus {
    match refusal {
        Refusal::Missing => NtStatus::OBJECT_NAME_NOT_FOUND,
        Refusal::Forbidden => NtStatus::ACCESS_DENIED,
        Refusal::Exists => NtStatus::OBJECT_NAME_COLLISION,
    }
}

fn path_of(name: &str) -> Vec<u8> {
    name.replace('\\', "/").into()
}

/// The target of a rename, and whether it may be replaced.
fn renaming(request: &SmbRequest<'_>) -> Option<(Vec<u8>, bool)> {
    let change = request.read::<SetInfoRequest>().ok().filter(|change| change.file_info_class == RENAME_INFORMATION)?;
    let name = change.buffer.get(20..)?;
    Some((path_of(&ReadCursor::new(name).read_utf16_le(name.len()).ok()?), change.buffer[0] != 0))
}

pub(super) fn target_of_rename(chain: &[SmbRequest<'_>]) -> Option<Vec<u8>> {
    chain.get(1).and_then(renaming).map(|(target, _)| target)
}

fn operation_of(chain: &[SmbRequest<'_>]) -> Option<Operation> {
    Some(match (chain[0].header.command, chain.get(1).map(|second| second.header.command)) {
        (_, Some(Command::QueryInfo)) => Operation::Stat,
        (_, Some(_)) if target_of_rename(chain).is_some() => Operation::Rename,
        (_, Some(_)) => Operation::Delete,
        (Command::Create, _) => match chain[0].read::<CreateRequest>().ok()? {
            open if open.create_options & MUST_BE_A_FOLDER == 0 => Operation::Open,
            open if open.create_disposition == CreateDisposition::FileCreate => Operation::MakeFolder,
            _ => Operation::List,
        },
        (Command::QueryDirectory, _) => Operation::List,
        (Command::Read, _) => Operation::Read,
        (Command::Write, _) => Operation::Write,
        (Command::Close, _) => Operation::Close,
        _ => return None,
    })
}

/// The length, the time and the attributes. Only a listing can be out of date, as on NTFS.
fn described(state: &ServerState, entry: &Entry, is_listed: bool) -> (u64, FileTime, u32) {
    let Entry::File(file) = *entry else { return (0, FileTime::ZERO, FileAttributes::DIRECTORY) };
    let (length, seconds) = if is_listed {
        state.reported(file, Operation::List)
    } else {
        (Some(state.files[file].bytes.len() as u64), Some(modified_seconds(file)))
    };
    let time = FileTime::from_system_time(UNIX_EPOCH + Duration::from_secs(seconds.unwrap_or(0)));
    (length.unwrap_or(0), time, FileAttributes::ARCHIVE)
}

impl OpenHandles {
    /// Returns `None` to hang up, and no outcomes for a chain that is never answered. After a failure, the rest of the chain fails too.
    pub(super) fn answer(&mut self, state: &mut ServerState, chain: &[SmbRequest<'_>]) -> Option<Vec<SmbOutcome>> {
        let operation = operation_of(chain);
        let fault = operation.and_then(|operation| state.begin(operation));
        let mut outcomes = Vec::<SmbOutcome>::new();
        for request in chain.iter().filter(|_| fault.is_none_or(|fault| fault.takes_effect)) {
            let outcome = match outcomes.last() {
                Some(Err(status)) => Err(*status),
                _ => self.carry_out(state, request, operation),
            };
            outcomes.push(outcome);
        }
        let status = match fault.map(|fault| fault.answer) {
            Some(FaultAnswer::Disconnect) => return None,
            Some(FaultAnswer::InUse) => NtStatus::SHARING_VIOLATION,
            Some(FaultAnswer::StorageAway) => NtStatus::NETWORK_NAME_DELETED,
            Some(FaultAnswer::Error(..) | FaultAnswer::Embedded(..)) => NtStatus::INSUFFICIENT_RESOURCES,
            None if outcomes.contains(&Err(NtStatus::PENDING)) => return Some(Vec::new()),
            None => return Some(outcomes),
        };
        Some(vec![Err(status); chain.len()])
    }

    /// In a chain, the sentinel stands for the handle that was just opened.
    fn slot(&mut self, id: FileId) -> SmbOutcome<&mut Option<OpenHandle>> {
        let slot = if id == FileId::SENTINEL { self.0.last_mut() } else { self.0.get_mut(id.volatile as usize) };
        slot.ok_or(NtStatus::FILE_CLOSED)
    }

    fn handle(&mut self, id: FileId) -> SmbOutcome<&mut OpenHandle> {
        self.slot(id)?.as_mut().ok_or(NtStatus::FILE_CLOSED)
    }

    fn file(&mut self, id: FileId) -> SmbOutcome<usize> {
        if let Entry::File(file) = self.handle(id)?.entry { Ok(file) } else { Err(NtStatus::FILE_IS_A_DIRECTORY) }
    }

    fn carry_out(
        &mut self,
        state: &mut ServerState,
        request: &SmbRequest<'_>,
        operation: Option<Operation>,
    ) -> SmbOutcome {
        match (request.header.command, operation) {
            (Command::Create, Some(operation)) => self.open(state, &request.read()?, operation),
            (Command::QueryInfo, _) => self.stat(state, &request.read()?),
            (Command::QueryDirectory, _) => self.list(state, &request.read()?),
            (Command::Read, _) => {
                let ReadRequest { file_id, offset, length, .. } = request.read()?;
                let rest = state.files[self.file(file_id)?].bytes.get(offset as usize..).unwrap_or_default();
                let data = rest[..rest.len().min(length as usize)].to_vec();
                if data.is_empty() {
                    return Err(NtStatus::END_OF_FILE);
                }
                Ok(packed(&ReadResponse { data_offset: 0x50, data_remaining: 0, flags: 0, data }))
            }
            (Command::Write, _) => {
                let WriteRequest { file_id, offset, data, .. } = request.read()?;
                state.write_at(self.file(file_id)?, offset as usize, &data);
                let count = data.len() as u32;
                let write_channel_info_offset = 0;
                let write_channel_info_length = 0;
                Ok(packed(&WriteResponse { count, remaining: 0, write_channel_info_offset, write_channel_info_length }))
            }
            (Command::SetInfo, _) => {
                let path = &self.handle(request.read::<SetInfoRequest>()?.file_id)?.path;
                let is_answered = match renaming(request) {
                    Some((target, replaces)) => state.rename(path, &target, replaces),
                    None => state.remove(path).map(|()| true),
                };
                if is_answered.map_err(status_of)? { Ok(packed(&SetInfoResponse)) } else { Err(NtStatus::PENDING) }
            }
            (Command::Flush, _) => Ok(packed(&FlushResponse)),
            (Command::Close, _) => self.close(state, &request.read()?),
            _ => Err(NtStatus::NOT_SUPPORTED),
        }
    }

    fn open(&mut self, state: &mut ServerState, request: &CreateRequest, operation: Operation) -> SmbOutcome {
        let path = path_of(&request.name);
        let writes = request.desired_access.contains(FileAccessMask::FILE_WRITE_DATA);
        if !matches!(state.entry(split(&path).0), Ok(Entry::Folder)) {
            return Err(NtStatus::OBJECT_PATH_NOT_FOUND);
        }
        let prepared = match operation {
            Operation::MakeFolder => state.make_folder(&path),
            Operation::Open if writes => state.allow(Operation::Write, &path).and_then(|()| match state.file(&path) {
                Ok(_) if request.create_disposition == CreateDisposition::FileCreate => Err(Refusal::Exists),
                Err(Refusal::Missing) => {
                    state.create(&path, Vec::new());
                    Ok(())
                }
                file => file.map(|file| state.files[file].bytes.clear()),
            }),
            Operation::Open => state.allow(Operation::Read, &path),
            Operation::Stat | Operation::List => state.allow(operation, &path),
            _ => Ok(()),
        };
        let entry = prepared.and_then(|()| state.entry(&path)).map_err(status_of)?;
        let (end_of_file, time, file_attributes) = described(state, &entry, false);
        let file_id = FileId { persistent: 1, volatile: self.0.len() as u64 };
        self.0.push(Some(OpenHandle { unlisted: state.children(&path), path, entry, writes }));
        Ok(packed(&CreateResponse {
            oplock_level: OplockLevel::None,
            flags: 0,
            create_action: CreateAction::FileOpened,
            creation_time: time,
            last_access_time: time,
            last_write_time: time,
            change_time: time,
            allocation_size: end_of_file,
            end_of_file,
            file_attributes,
            file_id,
            create_contexts: Vec::new(),
        }))
    }

    /// The layouts are those of MS-FSCC, section 2.4.
    fn stat(&mut self, state: &ServerState, request: &QueryInfoRequest) -> SmbOutcome {
        let (length, time, attributes) = described(state, &self.handle(request.file_id)?.entry, false);
        let words: &[u64] = match request.file_info_class {
            BASIC_INFORMATION => &[time.0, time.0, time.0, time.0, attributes.into()],
            STANDARD_INFORMATION => &[length, length, 1],
            _ => &[attributes.into()],
        };
        Ok(packed(&QueryInfoResponse { output_buffer: words.iter().flat_map(|word| word.to_le_bytes()).collect() }))
    }

    fn list(&mut self, state: &ServerState, request: &QueryDirectoryRequest) -> SmbOutcome {
        let unlisted = &mut self.handle(request.file_id)?.unlisted;
        let members = unlisted.split_off(unlisted.len().saturating_sub(NAMES_IN_ANSWER));
        let entries = Vec::from_iter(members.iter().map(|(path, entry)| {
            let (end_of_file, last_write_time, file_attributes) = described(state, entry, true);
            let file_name = String::from_utf8_lossy(split(path).1).into_owned();
            DirectoryInfoEntry { file_name, end_of_file, last_write_time, file_attributes, ..Default::default() }
        }));
        if entries.is_empty() {
            return Err(NtStatus::NO_MORE_FILES);
        }
        let output_buffer = pack_entries(request.file_information_class, &entries).or(Err(NtStatus::NOT_SUPPORTED))?;
        Ok(packed(&QueryDirectoryResponse { output_buffer }))
    }

    fn close(&mut self, state: &mut ServerState, request: &CloseRequest) -> SmbOutcome {
        let closed = self.slot(request.file_id)?.take().ok_or(NtStatus::FILE_CLOSED)?;
        let (end_of_file, time, file_attributes) = described(state, &closed.entry, false);
        if let (Entry::File(file), true) = (closed.entry, closed.writes) {
            state.arrived(file);
        }
        Ok(packed(&CloseResponse {
            flags: request.flags,
            creation_time: time,
            last_access_time: time,
            last_write_time: time,
            change_time: time,
            allocation_size: end_of_file,
            end_of_file,
            file_attributes,
        }))
    }
}
