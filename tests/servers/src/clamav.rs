//! ClamAV, and c-icap in front of it.

use std::fs;
use std::net::TcpStream;
use std::process::Command;

use anyhow::Result;
use flotilla_free_ports::free_port;
use tempfile::TempDir;

use crate::process::{Daemon, write_certificates};

/// A string that is detected as the virus `Flotilla.Test.UNOFFICIAL` anywhere in a file.
pub const VIRUS: &str = "FLOTILLA-TEST-VIRUS-7f3a";

pub struct ClamAv {
    icap: Option<Daemon>,
    clamd: Option<Daemon>,
    pub authority_pem: String,
    /// Ports of clamd, ICAP, and ICAP over TLS.
    ports: [u16; 3],
    folder: TempDir,
}

impl ClamAv {
    /// `options` are lines of clamd.conf. Without any, ClamAV scans up to 100 MiB.
    pub async fn start(options: &str) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let path = folder.path().display().to_string();
        let ports = [free_port()?, free_port()?, free_port()?];
        let [clamd, icap, icaps] = ports;
        let pattern = VIRUS.bytes().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat();
        fs::write(format!("{path}/test.ndb"), format!("Flotilla.Test:0:*:{pattern}\n"))?;
        // The hash matches EICAR only as a whole file, as real signatures do.
        fs::write(format!("{path}/test.hdb"), "44d88612fea8a8f36de82e1278abb02f:68:Eicar-Test\n")?;
        let configuration = format!(
            "DatabaseDirectory {path}\nTemporaryDirectory {path}\nLocalSocket {path}/clamd.sock\n\
             TCPSocket {clamd}\nTCPAddr 127.0.0.1\nForeground yes\n{options}\n"
        );
        fs::write(format!("{path}/clamd.conf"), configuration)?;
        let configuration = format!(
            "Port 127.0.0.1:{icap}\nTlsPort 127.0.0.1:{icaps} cert={path}/server.pem key={path}/server.key\n\
             PidFile {path}/icap.pid\nCommandsSocket {path}/icap.ctl\nTmpDir {path}\nServerName test\n\
             ServerLog {path}/server.log\nAccessLog {path}/access.log\nStartServers 1\nMaxServers 1\nThreadsPerChild 16\n\
             TemplateDir /usr/share/c_icap/templates/\nLoadMagicFile /etc/c-icap/c-icap.magic\n\
             Service echo srv_echo.so\nInclude /etc/c-icap/virus_scan.conf\n\
             Module common clamd_mod.so\nclamd_mod.ClamdSocket {path}/clamd.sock\nvirus_scan.DefaultEngine clamd\n"
        );
        fs::write(format!("{path}/icap.conf"), configuration)?;
        let mut server =
            Self { icap: None, clamd: None, authority_pem: write_certificates(folder.path())?, ports, folder };
        server.start_clamd().await?;
        let mut command = Command::new("c-icap");
        command.args(["-N", "-D", "-f", &format!("{path}/icap.conf")]);
        let listens =
            || TcpStream::connect(("127.0.0.1", icap)).is_ok() && server.folder.path().join("icap.ctl").exists();
        let icap = Daemon::start(&mut command, &server.folder.path().join("icap.log"), listens).await?;
        server.icap.insert(icap).signal = "TERM";
        Ok(server)
    }

    pub fn clamd_url(&self) -> String {
        format!("clamd://127.0.0.1:{}", self.ports[0])
    }

    /// Services: `avscan` is reliable, `virus_scan` passes files above 5 MiB unscanned, `echo` scans nothing.
    pub fn icap_url(&self, service: &str) -> String {
        format!("icap://127.0.0.1:{}/{service}", self.ports[1])
    }

    pub fn icaps_url(&self, service: &str) -> String {
        format!("icaps://127.0.0.1:{}/{service}", self.ports[2])
    }

    pub fn stop_clamd(&mut self) {
        self.clamd = None;
    }

    pub async fn start_clamd(&mut self) -> Result<()> {
        let folder = self.folder.path();
        let mut command = Command::new("/usr/sbin/clamd");
        command.arg("-c").arg(folder.join("clamd.conf"));
        let listens = || std::os::unix::net::UnixStream::connect(folder.join("clamd.sock")).is_ok();
        self.clamd = Some(Daemon::start(&mut command, &folder.join("clamd.log"), listens).await?);
        Ok(())
    }
}
