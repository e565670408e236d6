//! The OpenSSH server. Its user exists only in a private mount namespace.

use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::process::Command;

use anyhow::Result;
use flotilla_free_ports::free_port;
use tempfile::TempDir;

use crate::process::Daemon;

const PREPARE: &str = r#"set -e
[ "$(id -u)" != 0 ] || mkdir -p /run/sshd
mkdir -p home pam.d
chmod 755 .; chmod 777 home
{ grep -E '^(root|sshd):' /etc/passwd; echo "partner:$1:54321:54321::$PWD/home:/bin/sh"; } > passwd
printf 'auth required pam_unix.so nodelay\naccount required pam_permit.so\nsession required pam_permit.so\n' > pam.d/sshd
mount --bind passwd /etc/passwd
mount --bind pam.d /etc/pam.d
for name in host ca client; do ssh-keygen -q -t ed25519 -N '' -f $name; done
ssh-keygen -q -t ecdsa -N '' -f second
ssh-keygen -q -s ca -h -I host -n 127.0.0.1 -V -1h:+1d host.pub
ssh-keygen -l -f host.pub | cut -d' ' -f2 > fingerprint
exec /usr/sbin/sshd -D -e -f "$PWD/config"
"#;
pub(crate) const PASSWORD_HASH: &str = "$5$flotilla$1rPhsp4XAwLZX3iz1WFYiFM2eONqRWaNhPMBavLiVU0";

pub struct Sshd {
    pub port: u16,
    /// The user's home folder.
    pub root: PathBuf,
    pub fingerprint: String,
    _process: Daemon,
    /// Contains the keys `client`, `ca`, `host` and `second` (another host key), each also as `.pub`.
    pub folder: TempDir,
}

impl Sshd {
    pub const USER: &str = "partner";
    pub const PASSWORD: &str = "correct horse";

    /// Starts a server. `options` are extra lines for `sshd_config`.
    pub async fn start(options: &str) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let port = free_port()?;
        let path = folder.path();
        let at = folder.path().display();
        let config = format!(
            "{options}\nListenAddress 127.0.0.1:{port}\nHostKey {at}/host\nHostKey {at}/second\n\
             HostCertificate {at}/host-cert.pub\nAuthorizedKeysFile {at}/client.pub\nPidFile none\nStrictModes no\n\
             UsePAM yes\nMaxStartups 200\nDisableForwarding yes\nSubsystem sftp internal-sftp\nForceCommand internal-sftp\n"
        );
        std::fs::write(path.join("config"), config)?;
        let mut command = Command::new("unshare");
        if path.metadata()?.uid() != 0 {
            // An ordinary user may mount only in a user namespace, and sshd can then log in only the user that it runs as.
            command.args(["--map-user=54321", "--map-group=54321", "--keep-caps"]);
        }
        command.args(["--mount", "sh", "-c", PREPARE, "sh", PASSWORD_HASH]).current_dir(path);
        let _process = Daemon::on_port(&mut command, port, &path.join("log")).await?;
        let fingerprint = std::fs::read_to_string(path.join("fingerprint"))?.trim().to_owned();
        Ok(Self { port, root: path.join("home"), fingerprint, _process, folder })
    }
}
