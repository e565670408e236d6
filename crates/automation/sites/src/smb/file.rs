//! An open file on a share. No other program may write to it meanwhile, so a file that one is still writing counts as in use.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use smb2::msg::close::{CloseRequest, CloseResponse};
use smb2::msg::create::{CreateDisposition, CreateRequest, CreateResponse, ImpersonationLevel, ShareAccess};
use smb2::msg::flush::{FlushRequest, FlushResponse};
use smb2::msg::read::{ReadRequest, ReadResponse};
use smb2::msg::write::{WriteRequest, WriteResponse};
use smb2::pack::{Pack, ReadCursor, Unpack};
use smb2::types::flags::FileAccessMask;
use smb2::types::status::NtStatus;
use smb2::types::{Command, CreditCharge, FileId, OplockLevel};

use super::errors::explain;
use super::{SmbClient, remote_file};
use crate::RemoteFile;
use crate::error::{Result, SiteError};
use crate::names::split;
use crate::protocol::{Incoming, WriteMode};
use crate::throttle::{PIECE_BYTES_MAX, Pieces};

/// With pieces of 256 KiB, a file has 4 MiB on its way.
const REQUESTS_IN_FLIGHT: usize = 16;
/// The bytes that one credit pays for. Every server accepts requests of this size.
const CREDIT_BYTES: u64 = 64 << 10;
const ONLY_A_FOLDER: u32 = 1;
const NOT_A_FOLDER: u32 = 0x40;
/// Asks for the file's attributes in the answer to CLOSE.
const WITH_ATTRIBUTES: u16 = 1;

pub(super) struct OpenFile {
    client: SmbClient,
    file_id: FileId,
    file: RemoteFile,
    is_closed: AtomicBool,
}

impl SmbClient {
    async fn call<T: Unpack>(&self, path: &str, command: Command, body: &dyn Pack, bytes: u64) -> Result<T> {
        let charge = CreditCharge(bytes.div_ceil(CREDIT_BYTES).max(1) as u16);
        let answer = self.connection.execute_with_credits(command, body, Some(self.tree.tree_id), charge).await;
        let read = answer.and_then(|frame| match frame.header.status {
            NtStatus::SUCCESS => T::unpack(&mut ReadCursor::new(&frame.body)),
            status => Err(smb2::Error::Protocol { status, command }),
        });
        read.map_err(|error| explain(&error, path))
    }

    /// A request that opens an existing entry, and hinders no other client.
    fn open_request(&self, path: &str, access: u32) -> Result<CreateRequest> {
        let tree = &self.tree;
        let name = smb2::encode_path(&self.located(path)?);
        Ok(CreateRequest {
            requested_oplock_level: OplockLevel::None,
            impersonation_level: ImpersonationLevel::Impersonation,
            desired_access: FileAccessMask::new(access | FileAccessMask::FILE_READ_ATTRIBUTES),
            file_attributes: 0,
            share_access: ShareAccess(
                ShareAccess::FILE_SHARE_READ | ShareAccess::FILE_SHARE_WRITE | ShareAccess::FILE_SHARE_DELETE,
            ),
            create_disposition: CreateDisposition::FileOpen,
            create_options: 0,
            name: if tree.is_dfs { format!("{}\\{}\\{name}", tree.server, tree.share_name) } else { name },
            create_contexts: Vec::new(),
        })
    }

    /// For a folder, the right to write is the right to add files. Asking for it changes nothing.
    pub(super) async fn check_may_add_files(&self, folder: &str) -> Result<()> {
        let request = CreateRequest {
            create_options: ONLY_A_FOLDER,
            ..self.open_request(folder, FileAccessMask::FILE_WRITE_DATA)?
        };
        match self.in_time(self.call::<CreateResponse>(folder, Command::Create, &request, 0)).await {
            Ok(opened) => {
                self.unfinished.fetch_add(1, Ordering::Relaxed);
                self.close_file(folder, opened.file_id).await.map(drop)
            }
            Err(SiteError::Refused(why)) if why.contains("ACCESS_DENIED") => Err(SiteError::Refused(why)),
            // Other answers reveal nothing about the right, and `send` creates a missing folder.
            Err(_) => Ok(()),
        }
    }

    fn piece_bytes(&self) -> u64 {
        let allowed = self.connection.params().map_or(0, |agreed| agreed.max_read_size.min(agreed.max_write_size));
        u64::from(allowed).clamp(CREDIT_BYTES, PIECE_BYTES_MAX)
    }

    async fn close_file(&self, path: &str, file_id: FileId) -> Result<CloseResponse> {
        let closed =
            self.in_time(self.call(path, Command::Close, &CloseRequest { flags: WITH_ATTRIBUTES, file_id }, 0)).await;
        self.unfinished.fetch_sub(1, Ordering::Relaxed);
        closed
    }
}

impl OpenFile {
    /// Opens a file for writing. Samba reports a name that it vetoes as missing.
    pub(super) async fn create(client: &SmbClient, path: &str, mode: WriteMode) -> Result<Self> {
        let opened = Self::open(client, path, Some(mode)).await;
        if !matches!(opened, Err(SiteError::Missing(_))) || client.attributes(split(path).0).await.is_err() {
            return opened;
        }
        // Another upload may have created the folder in the meantime.
        Self::open(client, path, Some(mode)).await.map_err(|error| match error {
            SiteError::Missing(_) => SiteError::Refused(format!("the share does not allow the name {path:?}")),
            other => other,
        })
    }

    /// Without a mode, the file is opened for reading.
    pub(super) async fn open(client: &SmbClient, path: &str, mode: Option<WriteMode>) -> Result<Self> {
        let (access, shared, create_disposition) = match mode {
            None => (FileAccessMask::FILE_READ_DATA, ShareAccess::FILE_SHARE_READ, CreateDisposition::FileOpen),
            Some(WriteMode::Create) => (FileAccessMask::FILE_WRITE_DATA, 0, CreateDisposition::FileCreate),
            Some(_) => (FileAccessMask::FILE_WRITE_DATA, 0, CreateDisposition::FileOverwriteIf),
        };
        let request = CreateRequest {
            // Another node must be able to remove a file that a frozen one has open.
            share_access: ShareAccess(shared | ShareAccess::FILE_SHARE_DELETE),
            create_disposition,
            create_options: NOT_A_FOLDER,
            ..client.open_request(path, access)?
        };
        let opened: CreateResponse = match client.in_time(client.call(path, Command::Create, &request, 0)).await {
            Err(SiteError::Failed(why)) => return Err(SiteError::NotOpened(why)),
            opened => opened?,
        };
        client.unfinished.fetch_add(1, Ordering::Relaxed);
        let file = remote_file(path.into(), opened.end_of_file, opened.last_write_time);
        Ok(Self { client: client.clone(), file_id: opened.file_id, file, is_closed: AtomicBool::new(false) })
    }

    /// Returns the file's last version. A program on the server itself may have changed it.
    pub(super) async fn close(&self) -> Result<String> {
        self.is_closed.store(true, Ordering::Relaxed);
        let closed = self.client.close_file(&self.file.path, self.file_id).await?;
        Ok(remote_file(String::new(), closed.end_of_file, closed.last_write_time).version)
    }

    pub(super) async fn read(self, range: Range<u64>) -> Result<Incoming> {
        let end = range.end.min(self.file.length);
        let step = self.client.piece_bytes();
        let open = Arc::new(self);
        let mut incoming = Incoming { announced_end: Some(end), ..Incoming::new(stream::empty().boxed(), None) };
        if range.start >= end {
            return open.close().await.map(|_| incoming);
        }
        let reader = Arc::clone(&open);
        let reads = stream::iter((range.start..end).step_by(step as usize))
            .map(move |offset| Arc::clone(&reader).read_at(offset, step.min(end - offset)));
        let start = (reads.buffered(REQUESTS_IN_FLIGHT), open, end - range.start, Arc::clone(&incoming.last_version));
        let pieces = stream::try_unfold(start, |(mut reads, open, left, last_version)| async move {
            let Some(piece) = open.client.in_time(reads.try_next()).await? else { return Ok(None) };
            let left = left - piece.len() as u64;
            // The caller may rename or delete the file as soon as it has the last byte.
            if left == 0 {
                let version = open.close().await?;
                last_version.get_or_init(|| version);
            }
            Ok(Some((piece, (reads, open, left, last_version))))
        });
        incoming.pieces = pieces.boxed();
        Ok(incoming)
    }

    async fn read_at(self: Arc<Self>, offset: u64, bytes: u64) -> Result<Bytes> {
        let file_id = self.file_id;
        let length = bytes as u32;
        let read_channel_info = Vec::new();
        let request = ReadRequest {
            padding: 0x50,
            flags: 0,
            length,
            offset,
            file_id,
            minimum_count: 0,
            channel: 0,
            remaining_bytes: 0,
            read_channel_info,
        };
        let answer: ReadResponse = self.client.call(&self.file.path, Command::Read, &request, bytes).await?;
        if answer.data.len() as u64 == bytes {
            Ok(answer.data.into())
        } else {
            Err(SiteError::Changed(self.file.path.clone()))
        }
    }

    pub(super) async fn write(self, pieces: Pieces) -> Result<()> {
        let client = &self.client;
        let mut offset = 0;
        let writes = pieces.map_ok(|piece| {
            let start = offset;
            offset += piece.len() as u64;
            self.write_at(start, piece)
        });
        let mut writes = writes.try_buffer_unordered(REQUESTS_IN_FLIGHT).boxed();
        while client.in_time(writes.try_next()).await?.is_some() {}
        let flush = FlushRequest { file_id: self.file_id };
        let closing = async {
            client.in_time(client.call::<FlushResponse>(&self.file.path, Command::Flush, &flush, 0)).await?;
            self.close().await
        };
        match closing.await {
            Err(SiteError::Interrupted(why)) => Err(SiteError::NotClosed(why)),
            closed => closed.map(drop),
        }
    }

    async fn write_at(&self, mut offset: u64, mut rest: Bytes) -> Result<()> {
        while !rest.is_empty() {
            let bytes = self.client.piece_bytes().min(rest.len() as u64);
            let request = WriteRequest {
                data_offset: 0x70,
                offset,
                file_id: self.file_id,
                channel: 0,
                remaining_bytes: 0,
                write_channel_info_offset: 0,
                write_channel_info_length: 0,
                flags: 0,
                data: rest.split_to(bytes as usize).into(),
            };
            let answer: WriteResponse = self.client.call(&self.file.path, Command::Write, &request, bytes).await?;
            if u64::from(answer.count) != bytes {
                return Err(SiteError::Failed(format!(
                    "the server has written only a part of {:?}; its disk may be full",
                    self.file.path
                )));
            }
            offset += bytes;
        }
        Ok(())
    }
}

impl Drop for OpenFile {
    fn drop(&mut self) {
        if !*self.is_closed.get_mut()
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            let client = self.client.clone();
            let file_id = self.file_id;
            // The task ends with the answer or the timeout. If it fails, the end of the connection closes the file.
            runtime.spawn(async move { client.close_file("", file_id).await });
        }
    }
}
