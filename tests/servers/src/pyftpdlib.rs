//! pyftpdlib with explicit TLS. The script `ftp_habits.py` gives it the habits of difficult servers.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;
use flotilla_free_ports::free_port;
use tempfile::TempDir;

use crate::process::{Daemon, write_certificates};
use crate::sshd::Sshd;

/// The script knows the variants by their names.
#[derive(Clone, Copy, Debug)]
pub enum FtpHabit {
    /// Lists in the style of IIS with local times, and never renames onto an existing file.
    Windows,
    /// Closes data connections without the end of TLS.
    NoCloseNotify,
    /// Names an address in its reply to `PASV` on which it does not listen, as a server behind NAT does.
    WrongPassiveAddress,
    /// Reads only the first of several commands that arrive together.
    DropsEarlyCommands,
    /// Refuses a second login with ProFTPD's reply.
    OneLogin,
    /// Confirms `REST`, and sends the file from its start.
    IgnoresOffsets,
    /// Denies `MLSD` for a folder named `closed`, as ProFTPD does if it cannot read the folder.
    UnreadableFolder,
    /// Puts the folder's path in front of each name in `MLSD`.
    ListsPaths,
}

/// A failure that happens once. The script knows the variants by their names.
#[derive(Clone, Copy, Debug)]
pub enum FtpFault {
    /// Half of a download arrives, without the end of TLS, and the server reports success.
    CutDownload,
    /// Half of a download arrives, and the server reports the failure.
    AbortedDownload,
    /// An upload fails after its first megabyte.
    FailedUpload,
    /// No reply arrives from the end of a transfer on, as when a firewall has forgotten the control connection.
    ForgottenControl,
    /// A login is rejected, with a reply that repeats the password.
    ChangedPassword,
    /// A login is rejected with the code 421.
    LockedAccount,
    /// A listing ends with Pure-FTPd's reply for a folder with too many entries.
    TruncatedListing,
}

pub struct Pyftpdlib {
    pub port: u16,
    /// The user's home folder.
    pub root: PathBuf,
    /// The CA of the server's certificate, in PEM.
    pub authority: String,
    _process: Daemon,
    folder: TempDir,
}

impl Pyftpdlib {
    pub const USER: &str = Sshd::USER;
    pub const PASSWORD: &str = Sshd::PASSWORD;

    /// `unknown_commands` are separated by spaces.
    pub async fn start(unknown_commands: &str, habits: &[FtpHabit]) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let port = free_port()?;
        let path = folder.path();
        let root = path.join("home");
        let authority = write_certificates(path)?;
        fs::create_dir(&root)?;
        fs::write(path.join("commands"), "")?;
        let python = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../target/tools/ftp-server/bin/python");
        let mut command = Command::new(python);
        command.args(["-c", include_str!("ftp_habits.py"), &port.to_string(), Self::USER, Self::PASSWORD]);
        command.arg(unknown_commands).args(habits.iter().map(|habit| format!("{habit:?}"))).current_dir(path);
        let _process = Daemon::on_port(&mut command, port, &path.join("log")).await?;
        Ok(Self { port, root, authority, _process, folder })
    }

    pub fn arm(&self, fault: FtpFault) -> Result<()> {
        Ok(fs::write(self.folder.path().join(format!("{fault:?}")), "")?)
    }

    /// How often the server has received the command, on all connections.
    pub fn count(&self, verb: &str) -> Result<usize> {
        Ok(fs::read_to_string(self.folder.path().join("commands"))?.lines().filter(|line| *line == verb).count())
    }
}
