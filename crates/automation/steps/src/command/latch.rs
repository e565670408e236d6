//! Keeps a program's input open until the node has written all of it. Otherwise the death of the node would look like the end of the file.
//!
//! A copy of the pipe's writing end waits as an unread message in a socket, and the program inherits that socket. The program thus holds
//! its own input open from its start, whichever other processes die. The node takes the message out after the last byte.

use std::io;
use std::os::fd::{BorrowedFd, OwnedFd};

use rustix::io::{FdFlags, fcntl_setfd};

use super::guard::socket;

/// Dropping the latch leaves the input open for as long as the program runs.
pub(super) struct InputLatch(OwnedFd);

impl InputLatch {
    /// Runs `spawn`, whose process inherits the latch. A process that another thread starts meanwhile does too, but cannot delay the release.
    pub(super) fn around<T>(pipe: BorrowedFd<'_>, spawn: impl FnOnce() -> io::Result<T>) -> io::Result<(Self, T)> {
        let (sender, receiver) = socket::pair()?;
        socket::send(&sender, "input", Some(pipe))?;
        fcntl_setfd(&receiver, FdFlags::empty())?;
        let spawned = spawn()?;
        // An error must not be returned now, because it would mean that the program was not started.
        let _ = fcntl_setfd(&receiver, FdFlags::CLOEXEC);
        Ok((Self(receiver), spawned))
    }

    pub(super) fn release(&self) -> io::Result<()> {
        socket::receive(&self.0).map(drop)
    }
}
