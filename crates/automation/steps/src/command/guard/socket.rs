//! The connection from the node to its guard. A message is one line, which arrives whole or not at all and can carry a pipe. No call blocks.

use std::io::{self, IoSlice, IoSliceMut};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

use rustix::net::{
    AddressFamily, RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage,
    SendFlags, SocketFlags, SocketType, recvmsg, sendmsg, socketpair, sockopt,
};

/// Longer than any order.
const LINE_BYTES_MAX: usize = 64;
/// The usual default holds only 278 messages. The kernel limits this request to `net.core.wmem_max`, and then doubles it.
const SEND_BUFFER_BYTES: usize = 4 << 20;

pub(crate) fn pair() -> io::Result<(OwnedFd, OwnedFd)> {
    let (node, guard) =
        socketpair(AddressFamily::UNIX, SocketType::SEQPACKET, SocketFlags::CLOEXEC | SocketFlags::NONBLOCK, None)?;
    sockopt::set_socket_send_buffer_size(&node, SEND_BUFFER_BYTES)?;
    Ok((node, guard))
}

/// The kernel keeps `pipe` open from this call on, even if the sender dies before the message is read.
pub(crate) fn send(socket: &OwnedFd, line: &str, pipe: Option<BorrowedFd<'_>>) -> io::Result<()> {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut attached = SendAncillaryBuffer::new(&mut space);
    if pipe.is_some() && !attached.push(SendAncillaryMessage::ScmRights(pipe.as_slice())) {
        return Err(io::ErrorKind::OutOfMemory.into());
    }
    sendmsg(socket, &[IoSlice::new(line.as_bytes())], &mut attached, SendFlags::NOSIGNAL)?;
    Ok(())
}

/// Returns `None` once the sender is gone.
pub(crate) fn receive(socket: &impl AsFd) -> io::Result<Option<(String, Option<OwnedFd>)>> {
    let mut line = [0_u8; LINE_BYTES_MAX];
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut attached = RecvAncillaryBuffer::new(&mut space);
    let length = recvmsg(socket, &mut [IoSliceMut::new(&mut line)], &mut attached, RecvFlags::CMSG_CLOEXEC)?.bytes;
    let pipe = match attached.drain().next() {
        Some(RecvAncillaryMessage::ScmRights(mut pipes)) => pipes.next(),
        _ => None,
    };
    Ok((length > 0).then(|| (String::from_utf8_lossy(&line[..length]).into_owned(), pipe)))
}
