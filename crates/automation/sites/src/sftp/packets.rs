//! Requests and responses of SFTP version 3 (draft-ietf-secsh-filexfer-02), pipelined on one channel.

pub mod fuzzing;

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use flotilla_sftp_codec::{Fields, SftpAttributes, begin_packet, finish_packet, kind, put_string, set_id, status};
use flotilla_supervised_tasks::WorkPermit;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout_at};

use super::activity::ChannelActivity;
use super::ssh::{SocketGuard, SshConnection};
use crate::error::{IN_USE, Result, STORAGE_FAILED, SiteError, printable};
use crate::throttle::stalled;
use crate::wording::PathRefusal;

/// The same limit as in OpenSSH.
const PACKET_BYTES_MAX: u32 = 256 * 1024;

fn malformed<E>(_: E) -> SiteError {
    SiteError::malformed("SFTP")
}

fn lost<E>(_: E) -> SiteError {
    SiteError::Interrupted("the connection was lost".into())
}

/// A request, with room for its length and id.
pub(super) struct SftpRequest(BytesMut);

impl SftpRequest {
    /// Starts a request with its path, handle or extension name.
    pub(super) fn new(kind: u8, subject: impl AsRef<[u8]>) -> Self {
        Self(begin_packet(kind, 0)).string(subject)
    }

    /// The type follows the four bytes of the length.
    fn kind(&self) -> u8 {
        self.0[4]
    }

    pub(super) fn string(mut self, bytes: impl AsRef<[u8]>) -> Self {
        put_string(&mut self.0, bytes);
        self
    }

    pub(super) fn u32(mut self, number: u32) -> Self {
        self.0.put_u32(number);
        self
    }

    pub(super) fn u64(mut self, number: u64) -> Self {
        self.0.put_u64(number);
        self
    }
}

pub(super) struct SftpAnswer {
    kind: u8,
    rest: Fields,
}

impl SftpAnswer {
    async fn read(stream: &mut (impl AsyncRead + Unpin)) -> Result<Self> {
        let length = stream.read_u32().await.map_err(lost)?;
        if length > PACKET_BYTES_MAX {
            return Err(malformed(()));
        }
        let mut packet = vec![0; length as usize];
        stream.read_exact(&mut packet).await.map_err(lost)?;
        let mut rest = Fields::new(packet.into());
        Ok(Self { kind: rest.u8().map_err(malformed)?, rest })
    }

    pub(super) fn u32(&mut self) -> Result<u32> {
        self.rest.u32().map_err(malformed)
    }

    pub(super) fn string(&mut self) -> Result<Bytes> {
        self.rest.string().map_err(malformed)
    }

    pub(super) fn attributes(&mut self) -> Result<SftpAttributes> {
        SftpAttributes::read(&mut self.rest).map_err(malformed)
    }

    /// Reads the response to `check-file-name`. Apache MINA begins it with the extension's name, and ProFTPD does not.
    pub(super) fn sha256(&mut self) -> Option<[u8; 32]> {
        let mut algorithm = self.string().ok()?;
        if algorithm.starts_with(b"check-file") {
            algorithm = self.string().ok()?;
        }
        let mut sha256 = [0; 32];
        for byte in &mut sha256 {
            *byte = self.rest.u8().ok()?;
        }
        (algorithm.eq_ignore_ascii_case(b"sha256") && self.rest.u8().is_err()).then_some(sha256)
    }

    pub(super) fn is_end(&self) -> bool {
        self.kind == kind::STATUS && self.rest.clone().u32() == Ok(status::EOF)
    }

    /// Checks the response type, and turns a failure status into an error that names the path.
    pub(super) fn require(mut self, wanted: u8, path: &str) -> Result<Self> {
        let code = if self.kind == kind::STATUS { self.u32()? } else { status::OK };
        if code == status::OK {
            return if self.kind == wanted { Ok(self) } else { Err(malformed(())) };
        }
        let message = printable(&String::from_utf8_lossy(&self.string().unwrap_or_default()));
        let text = format!("the server returned {message:?} (SFTP status {code}) for {path:?}");
        let refusal = PathRefusal::of(&message, path);
        Err(match code {
            status::NO_CONNECTION | status::CONNECTION_LOST => SiteError::Interrupted(text),
            _ if refusal == PathRefusal::InUse => SiteError::Failed(text + IN_USE),
            _ if refusal == PathRefusal::StorageFailure => SiteError::Failed(text + STORAGE_FAILED),
            status::NO_SUCH_FILE | status::NO_SUCH_PATH
                if matches!(refusal, PathRefusal::Denied | PathRefusal::Ambiguous) =>
            {
                SiteError::Refused(text)
            }
            status::NO_SUCH_FILE | status::NO_SUCH_PATH => SiteError::Missing(path.into()),
            status::PERMISSION_DENIED | status::UNSUPPORTED => SiteError::Refused(text),
            _ => SiteError::Failed(text),
        })
    }
}

pub(super) type AwaitedAnswer = oneshot::Receiver<SftpAnswer>;
type Queued = (SftpRequest, oneshot::Sender<SftpAnswer>);

/// The number of responses on a channel, and the time of the last one.
type Answered = Arc<parking_lot::Mutex<(u64, Instant)>>;

pub(super) struct SftpChannel {
    /// Bounded by the callers, each of which limits its outstanding requests.
    requests: mpsc::UnboundedSender<Queued>,
    /// The task that owns the connection. It ends on an error or a timeout, or when this value is dropped.
    task: JoinHandle<()>,
    socket: Weak<SocketGuard>,
    pub activity: Arc<ChannelActivity>,
    extensions: Vec<Bytes>,
    timeout: Duration,
    sent: AtomicU64,
    answered: Answered,
}

impl Drop for SftpChannel {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl SftpChannel {
    /// With `is_serial`, each request is sent only after the response to the previous one.
    pub(super) async fn start(mut ssh: SshConnection, timeout: Duration, is_serial: bool) -> Result<Arc<Self>> {
        let mut stream = ssh.start_sftp().await?;
        stream.write_all(&finish_packet(begin_packet(kind::INIT, 3), 0)).await.map_err(lost)?;
        let mut answer = SftpAnswer::read(&mut stream).await?.require(kind::VERSION, "")?;
        if answer.u32()? != 3 {
            return Err(SiteError::Refused("the server does not support SFTP version 3".into()));
        }
        let mut extensions = Vec::new();
        while let (Ok(name), Ok(_)) = (answer.string(), answer.string()) {
            extensions.push(name);
        }
        let (requests, queue) = mpsc::unbounded_channel();
        let answered = Answered::new((0, Instant::now()).into());
        let counted = Arc::clone(&answered);
        let socket = Arc::downgrade(&ssh.socket);
        let activity = Arc::<ChannelActivity>::default();
        let tracked = Arc::clone(&activity);
        let task = tokio::spawn(async move {
            exchange(stream, queue, counted, tracked, is_serial).await;
            drop(ssh);
        });
        Ok(Arc::new(Self { requests, task, socket, activity, extensions, timeout, sent: AtomicU64::new(0), answered }))
    }

    pub(super) fn offers(&self, extension: &str) -> bool {
        self.extensions.iter().any(|name| name == extension.as_bytes())
    }

    pub(super) fn is_closed(&self) -> bool {
        self.requests.is_closed()
    }

    pub(super) fn assign(&self, permit: WorkPermit) {
        if let Some(socket) = self.socket.upgrade() {
            *socket.permit.lock() = permit;
        }
    }

    pub(super) fn close(&self) {
        if let Some(socket) = self.socket.upgrade() {
            socket.shut_down();
        }
        self.task.abort();
    }

    pub(super) fn send(&self, request: SftpRequest) -> AwaitedAnswer {
        self.activity.note_request(request.kind());
        let (sender, awaited) = oneshot::channel();
        self.sent.fetch_add(1, Ordering::Relaxed);
        // A closed queue drops the sender, which `receive` reports.
        let _ = self.requests.send((request, sender));
        awaited
    }

    /// Waits for a response. After an error the channel is closed.
    pub(super) async fn receive(&self, awaited: AwaitedAnswer) -> Result<SftpAnswer> {
        let answer = self.in_time(awaited).await;
        if answer.is_err() {
            self.task.abort();
            self.requests.closed().await;
        }
        answer
    }

    /// On a slow link, a request waits behind those of other files. So responses to earlier requests count as progress.
    async fn in_time(&self, mut awaited: AwaitedAnswer) -> Result<SftpAnswer> {
        let sent = self.sent.load(Ordering::Relaxed);
        let mut since = Instant::now();
        loop {
            if let Ok(answer) = timeout_at(since + self.timeout, &mut awaited).await {
                return answer.map_err(lost);
            }
            let (answers, last_at) = *self.answered.lock();
            if answers >= sent || last_at <= since {
                return Err(stalled(self.timeout));
            }
            since = last_at;
        }
    }

    pub(super) async fn call(&self, request: SftpRequest, wanted: u8, path: &str) -> Result<SftpAnswer> {
        self.receive(self.send(request)).await?.require(wanted, path)
    }
}

/// Sends and receives independently: a full window in one direction must not stop the other.
async fn exchange(
    stream: impl AsyncRead + AsyncWrite,
    mut queue: mpsc::UnboundedReceiver<Queued>,
    answered: Answered,
    activity: Arc<ChannelActivity>,
    is_serial: bool,
) {
    let (mut reader, mut writer) = tokio::io::split(stream);
    let room = Semaphore::new(if is_serial { 1 } else { Semaphore::MAX_PERMITS });
    let open = parking_lot::Mutex::new(HashMap::new());
    let send = async {
        let mut id = 0_u32;
        while let Some((request, sender)) = queue.recv().await {
            let Ok(place) = room.acquire().await else { break };
            let kind = request.kind();
            let SftpRequest(mut packet) = request;
            id = id.wrapping_add(1);
            set_id(&mut packet, id);
            open.lock().insert(id, (kind, sender, place));
            if writer.write_all(&finish_packet(packet, 0)).await.is_err() {
                break;
            }
        }
    };
    let receive = async {
        while let Ok(mut answer) = SftpAnswer::read(&mut reader).await {
            let Some((kind, sender, _place)) = answer.u32().ok().and_then(|id| open.lock().remove(&id)) else { break };
            activity.note_answer(kind, answer.kind);
            let _ = sender.send(answer);
            let mut answered = answered.lock();
            *answered = (answered.0 + 1, Instant::now());
        }
    };
    tokio::select! {
        () = send => {}
        () = receive => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_checksum_is_read_in_both_forms_and_only_if_it_is_one_sha256() {
        for (names, length, is_read) in
            [("sha256", 32, true), ("check-file sha256", 32, true), ("md5", 32, false), ("sha256", 64, false)]
        {
            let mut packet = BytesMut::new();
            names.split(' ').for_each(|name| put_string(&mut packet, name));
            packet.put_bytes(7, length);
            let mut answer = SftpAnswer { kind: kind::EXTENDED_REPLY, rest: Fields::new(packet.freeze()) };
            assert_eq!(answer.sha256(), is_read.then_some([7; 32]), "{names}");
        }
    }
}
