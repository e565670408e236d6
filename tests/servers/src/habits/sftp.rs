//! Handles the requests of one SFTP session. The server offers no extensions, unless a habit needs them.

use std::time::Duration;

use bytes::Bytes;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use super::habit::{IN_USE_TEXT, STORAGE_AWAY_TEXT};
use super::hold::in_turn;
use super::sftp_packets::{self as packet, AnswerPacket, ReportedAttributes, RequestFields, SftpStatus};
use super::state::{Entry, Refusal, ServerState, is_temporary, split};
use super::{FaultAnswer, Habit, Operation, SharedState};

const OPEN_WRITE: u32 = 0x02;
const OPEN_CREATE: u32 = 0x08;
const OPEN_TRUNCATE: u32 = 0x10;
const OPEN_EXCLUSIVE: u32 = 0x20;
const FSYNC: &[u8] = b"fsync@openssh.com";
const CHECK_FILE: &[u8] = b"check-file-name";
const OPENSSH_EXTENSIONS: [&[u8]; 2] = [FSYNC, b"hardlink@openssh.com"];
const ATTRIBUTE_TIMES: u32 = 0x08;
const SHORT_READ_BYTES: usize = 5000;
const SLOW_READ_TIME: Duration = Duration::from_millis(50);
/// How long a server that takes one request at a time watches for a second one.
const ANSWER_TIME: Duration = Duration::from_millis(10);
/// Small, so that most listings need several responses.
const NAMES_IN_ANSWER: usize = 3;

type Outcome<T = AnswerPacket> = Result<T, SftpStatus>;

impl From<Refusal> for SftpStatus {
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::Missing => Self::NoSuchFile,
            Refusal::Forbidden => Self::PermissionDenied,
            Refusal::Exists => Self::Failure,
        }
    }
}

enum Opened {
    Reading(usize),
    Writing(usize),
    /// The names that have not been sent yet.
    Folder(Vec<(Vec<u8>, Entry)>),
    Closed,
}

/// Answers requests until the client or a fault ends the session.
pub(super) async fn serve(mut stream: impl AsyncRead + AsyncWrite + Unpin, state: SharedState) -> Option<()> {
    let mut handles = Vec::new();
    let expiries = state.lock().expiries;
    let mut is_broken = false;
    loop {
        let mut request = vec![0; stream.read_u32().await.ok()? as usize];
        stream.read_exact(&mut request).await.ok()?;
        let kind = *request.first()?;
        let mut fields = RequestFields(Bytes::from(request).slice(1..));
        let id = fields.u32().ok()?;
        if kind == packet::READ && state.lock().has(Habit::SlowReads) {
            tokio::time::sleep(SLOW_READ_TIME).await;
        }
        if state.lock().has(Habit::OneRequestAtATime)
            && tokio::time::timeout(ANSWER_TIME, stream.read_u8()).await.is_ok()
        {
            return None;
        }
        let answer = if kind == packet::INIT {
            let extensions = OPENSSH_EXTENSIONS.iter().filter(|_| state.lock().has(Habit::ResemblesOpenSsh));
            let checks_files = state.lock().has(Habit::VanishesAtChecksum);
            extensions
                .chain(checks_files.then_some(&CHECK_FILE))
                .fold(AnswerPacket::new(packet::VERSION), |answer, name| answer.string(name).string(b"1"))
                .encode(3)
        } else if operation_of(kind).is_some() && state.lock().expiries > expiries {
            AnswerPacket::status(SftpStatus::PermissionDenied).encode(id)
        } else if operation_of(kind).is_some() && is_broken {
            AnswerPacket::status(SftpStatus::Failure).encode(id)
        } else {
            is_broken |= kind == packet::REALPATH && state.lock().has(Habit::FailsWhenReused);
            // The target of a rename is the end of its packet.
            let rest = fields.0.clone();
            let handles = &mut handles;
            let renames_to = (kind == packet::RENAME).then_some(&rest[..]);
            match in_turn(&state, renames_to, |state| Turn { state, handles, fields }.answer(kind)).await? {
                Some(answer) => answer.encode(id),
                None => continue,
            }
        };
        stream.write_all(&answer).await.ok()?;
    }
}

fn operation_of(kind: u8) -> Option<Operation> {
    Some(match kind {
        packet::STAT | packet::LSTAT | packet::FSTAT => Operation::Stat,
        packet::OPENDIR | packet::READDIR => Operation::List,
        packet::OPEN => Operation::Open,
        packet::READ => Operation::Read,
        packet::WRITE => Operation::Write,
        packet::CLOSE => Operation::Close,
        packet::RENAME => Operation::Rename,
        packet::REMOVE => Operation::Delete,
        packet::MKDIR => Operation::MakeFolder,
        _ => return None,
    })
}

fn attributes(state: &ServerState, entry: &Entry, operation: Operation) -> ReportedAttributes {
    let (mode, (length, modified_seconds)) = match entry {
        Entry::File(file) => (0o100_644, state.reported(*file, operation)),
        Entry::Folder => (0o040_755, (Some(4096), None)),
        Entry::Link(target) => (0o120_777, (Some(target.len() as u64), None)),
    };
    let shows = |habit| state.has(habit) && state.distorts(operation);
    let mode = if shows(Habit::OmitsTypes) {
        None
    } else if shows(Habit::OmitsTypeBits) {
        Some(mode & 0o777)
    } else if shows(Habit::CallsEverythingAFile) {
        Some(0o100_644)
    } else {
        Some(mode)
    };
    ReportedAttributes { length, mode, modified_seconds }
}

fn absolute_name(path: &[u8]) -> AnswerPacket {
    let path = [&b"/"[..], path].concat();
    AnswerPacket::new(packet::NAME).u32(1).string(&path).string(&path).attributes(&ReportedAttributes::default())
}

/// A request in progress.
struct Turn<'a> {
    state: &'a mut ServerState,
    /// A handle is an index, in decimal digits.
    handles: &'a mut Vec<Opened>,
    fields: RequestFields,
}

impl Turn<'_> {
    /// Returns `None` to hang up, and `Some(None)` for a request that is never answered.
    fn answer(mut self, kind: u8) -> Option<Option<AnswerPacket>> {
        let operation = operation_of(kind);
        let fault = operation.and_then(|operation| self.state.begin(operation));
        if operation.is_some_and(|operation| self.state.withholds(operation)) {
            return Some(None);
        }
        let outcome = fault.is_none_or(|fault| fault.takes_effect).then(|| self.carry_out(kind));
        let is_vague = operation == Some(Operation::Stat) && self.state.has(Habit::VagueRefusals);
        Some(Some(match (fault.map(|fault| fault.answer), outcome) {
            (Some(FaultAnswer::Disconnect), _) => return None,
            (Some(FaultAnswer::InUse), _) => AnswerPacket::status_with(SftpStatus::PermissionDenied, IN_USE_TEXT),
            (Some(FaultAnswer::StorageAway), _) => AnswerPacket::status_with(SftpStatus::NoSuchFile, STORAGE_AWAY_TEXT),
            (None, Some(Ok(answer))) => return Some(answer),
            (None, Some(Err(status))) if !is_vague => AnswerPacket::status(status),
            _ => AnswerPacket::status(SftpStatus::Failure),
        }))
    }

    /// Returns `None` for a request that is never answered.
    fn carry_out(&mut self, kind: u8) -> Outcome<Option<AnswerPacket>> {
        if matches!(kind, packet::OPEN | packet::OPENDIR) {
            let open = self.handles.iter().filter(|handle| !matches!(handle, Opened::Closed)).count();
            if !self.state.admits_handles(open + 1) {
                let is_missing = self.state.has(Habit::ReportsLimitAsMissing);
                return Err(if is_missing { SftpStatus::NoSuchFile } else { SftpStatus::Failure });
            }
        }
        let done = |()| AnswerPacket::status(SftpStatus::Ok);
        Ok(Some(match kind {
            packet::STAT | packet::LSTAT | packet::FSTAT => self.stat(kind)?,
            packet::OPENDIR => self.open_folder()?,
            packet::READDIR => self.read_folder()?,
            packet::OPEN => self.open()?,
            packet::READ => self.read()?,
            packet::WRITE => self.write().map(done)?,
            packet::CLOSE => self.close().map(done)?,
            packet::REMOVE => {
                let path = self.path(false)?;
                self.state.remove(&path).map(done)?
            }
            packet::MKDIR => {
                let path = self.path(false)?;
                self.state.make_folder(&path).map(done)?
            }
            packet::RENAME => {
                let from = self.path(false)?;
                let to = self.path(false)?;
                let replaces = self.state.has(Habit::RenamesOntoFiles);
                return Ok(self.state.rename(&from, &to, replaces)?.then_some(()).map(done));
            }
            packet::FSETSTAT if self.state.has(Habit::ResemblesOpenSsh) => self.set_time().map(done)?,
            packet::EXTENDED if self.state.has(Habit::ResemblesOpenSsh) && self.fields.string()? == FSYNC => done(()),
            packet::EXTENDED if self.state.has(Habit::VanishesAtChecksum) && self.fields.string()? == CHECK_FILE => {
                self.vanish_at_checksum()?
            }
            packet::REALPATH => absolute_name(&self.path(true)?),
            packet::READLINK => {
                let path = self.path(false)?;
                let Entry::Link(target) = self.state.entry(&path)? else { return Err(SftpStatus::Failure) };
                absolute_name(&target)
            }
            _ => return Err(SftpStatus::Unsupported),
        }))
    }

    fn path(&mut self, follows_link: bool) -> Outcome<Vec<u8>> {
        Ok(self.state.resolve(&self.fields.string()?, follows_link)?)
    }

    fn opened(&mut self) -> Outcome<&mut Opened> {
        let index = String::from_utf8_lossy(&self.fields.string()?).parse::<usize>().ok();
        index.and_then(|index| self.handles.get_mut(index)).ok_or(SftpStatus::Failure)
    }

    fn new_handle(&mut self, opened: Opened) -> AnswerPacket {
        self.handles.push(opened);
        AnswerPacket::new(packet::HANDLE).string((self.handles.len() - 1).to_string().as_bytes())
    }

    fn stat(&mut self, kind: u8) -> Outcome {
        self.state.allow(Operation::Stat, b"")?;
        let entry = if kind == packet::FSTAT {
            let (Opened::Reading(file) | Opened::Writing(file)) = self.opened()? else {
                return Err(SftpStatus::Failure);
            };
            Entry::File(*file)
        } else {
            let path = self.path(kind == packet::STAT)?;
            if self.state.has(Habit::DeniesFinalNames) && self.state.file(&path).is_ok() && !is_temporary(&path) {
                return Err(SftpStatus::NoSuchFile);
            }
            self.state.entry(&path)?
        };
        Ok(AnswerPacket::new(packet::ATTRS).attributes(&attributes(self.state, &entry, Operation::Stat)))
    }

    fn vanish_at_checksum(&mut self) -> Outcome {
        let path = self.path(true)?;
        let file = self.state.file(&path)?;
        self.state.hand_out(file, Habit::VanishesAtChecksum);
        Ok((0..8).fold(AnswerPacket::new(packet::EXTENDED_REPLY).string(b"sha256"), AnswerPacket::u32))
    }

    fn set_time(&mut self) -> Outcome<()> {
        let Opened::Writing(file) = *self.opened()? else { return Err(SftpStatus::Failure) };
        let (ATTRIBUTE_TIMES, _accessed, modified) = (self.fields.u32()?, self.fields.u32()?, self.fields.u32()?)
        else {
            return Err(SftpStatus::Unsupported);
        };
        self.state.files[file].set_seconds = Some(modified.into());
        Ok(())
    }

    fn open_folder(&mut self) -> Outcome {
        let path = self.path(true)?;
        let Entry::Folder = self.state.entry(&path)? else { return Err(SftpStatus::NoSuchFile) };
        self.state.allow(Operation::List, &path)?;
        let mut names = vec![(b".".to_vec(), Entry::Folder), (b"..".to_vec(), Entry::Folder)];
        names.extend(self.state.children(&path).into_iter().map(|(path, entry)| (split(&path).1.to_vec(), entry)));
        // The phantom borrows the attributes of the first file.
        names.extend(self.state.phantom().map(|name| (name.into(), Entry::File(0))));
        Ok(self.new_handle(Opened::Folder(names)))
    }

    fn read_folder(&mut self) -> Outcome {
        let Opened::Folder(left) = self.opened()? else { return Err(SftpStatus::Failure) };
        let names = left.split_off(left.len().saturating_sub(NAMES_IN_ANSWER));
        if names.is_empty() {
            return Err(SftpStatus::EndOfFile);
        }
        Ok(names.iter().fold(AnswerPacket::new(packet::NAME).u32(names.len() as u32), |answer, (name, entry)| {
            answer.string(name).string(name).attributes(&attributes(self.state, entry, Operation::List))
        }))
    }

    fn open(&mut self) -> Outcome {
        let path = self.path(true)?;
        let flags = self.fields.u32()?;
        if flags & OPEN_WRITE == 0 {
            self.state.allow(Operation::Read, &path)?;
            let Entry::File(file) = self.state.entry(&path)? else { return Err(SftpStatus::Failure) };
            if self.state.has(Habit::RefusesSecondDownloads) && self.state.files[file].downloads > 0 {
                return Err(SftpStatus::PermissionDenied);
            }
            self.state.files[file].position = 0;
            self.state.hand_out(file, Habit::VanishesAtOpening);
            return Ok(self.new_handle(Opened::Reading(file)));
        }
        self.state.allow(Operation::Write, &path)?;
        let file = match self.state.file(&path) {
            Ok(_) if flags & OPEN_EXCLUSIVE != 0 => return Err(SftpStatus::Failure),
            Err(Refusal::Missing) if flags & OPEN_CREATE != 0 => self.state.create(&path, Vec::new()),
            file => file?,
        };
        if flags & OPEN_TRUNCATE != 0 {
            self.state.files[file].bytes.clear();
        }
        Ok(self.new_handle(Opened::Writing(file)))
    }

    fn read(&mut self) -> Outcome {
        let Opened::Reading(file) = *self.opened()? else { return Err(SftpStatus::Failure) };
        let offset = self.fields.offset()?;
        let wanted = self.fields.u32()? as usize;
        let has_writer = self.handles.iter().any(|opened| matches!(opened, Opened::Writing(other) if *other == file));
        if self.state.ends_early(offset) || (has_writer && self.state.has(Habit::StoresAtClosing)) {
            return Err(SftpStatus::EndOfFile);
        }
        let most = if self.state.has(Habit::ShortReads) { wanted.min(SHORT_READ_BYTES) } else { wanted };
        let offset = if self.state.has(Habit::IgnoresOffsets) { self.state.files[file].position } else { offset };
        self.state.files[file].position = offset + most;
        match self.state.vanishing_at(file, offset + most) {
            Some(_) if self.state.path_of(file).is_none() => return Err(SftpStatus::NoSuchFile),
            Some((habit, true)) => self.state.hand_out(file, habit),
            _ => {}
        }
        let rest = self.state.files[file].bytes.get(offset..).filter(|rest| !rest.is_empty());
        let rest = rest.ok_or(SftpStatus::EndOfFile)?;
        let data = &rest[..most.min(rest.len())];
        self.state.ledger.bytes_read_after_closing += if has_writer { 0 } else { data.len() };
        Ok(AnswerPacket::new(packet::DATA).string(data))
    }

    fn write(&mut self) -> Outcome<()> {
        let Opened::Writing(file) = *self.opened()? else { return Err(SftpStatus::Failure) };
        let offset = self.fields.offset()?;
        let mut data = self.fields.string()?.to_vec();
        if self.state.has(Habit::ConvertsLineEnds) {
            data.iter_mut().filter(|byte| **byte == b'\n').for_each(|byte| *byte = b'\r');
        }
        self.state.write_at(file, offset, &data);
        Ok(())
    }

    fn close(&mut self) -> Outcome<()> {
        match std::mem::replace(self.opened()?, Opened::Closed) {
            Opened::Reading(file) => {
                self.state.files[file].downloads += 1;
                if self.state.has(Habit::VariesDownloads) {
                    self.state.files[file].bytes[0] += 1;
                }
                self.state.hand_out(file, Habit::VanishesAtClosing);
            }
            Opened::Writing(file) => {
                self.state.change_at_closing(file);
                self.state.arrived(file);
            }
            Opened::Folder(_) => {}
            Opened::Closed => return Err(SftpStatus::Failure),
        }
        Ok(())
    }
}
