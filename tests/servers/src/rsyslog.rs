//! rsyslog with TLS.

use std::fs;
use std::process::Command;

use anyhow::Result;
use flotilla_free_ports::free_port;
use tempfile::TempDir;

use crate::process::{Daemon, write_certificates};

pub struct Rsyslog {
    daemon: Option<Daemon>,
    pub url: String,
    pub authority_pem: String,
    port: u16,
    /// Contains `ca.pem`, `server.pem` and `server.key`.
    pub folder: TempDir,
}

impl Rsyslog {
    /// `authentication` is `anon`, or `x509/certvalid` to require client certificates.
    pub async fn start(authentication: &str) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let port = free_port()?;
        let path = folder.path().display();
        let configuration = format!(
            r#"global(maxMessageSize="64k" net.enableDNS="off" defaultNetstreamDriverCAFile="{path}/ca.pem"
                defaultNetstreamDriverCertFile="{path}/server.pem" defaultNetstreamDriverKeyFile="{path}/server.key")
            module(load="imtcp" streamDriver.name="gtls" streamDriver.mode="1" streamDriver.authMode="{authentication}")
            input(type="imtcp" address="127.0.0.1" port="{port}")
            template(name="fields" type="string" string="%pri-text% %hostname% %app-name% %msgid% %msg%\n")
            local0.* action(type="omfile" file="{path}/messages" template="fields")
            "#
        );
        fs::write(folder.path().join("rsyslog.conf"), configuration)?;
        let url = format!("syslog+tls://127.0.0.1:{port}");
        let authority_pem = write_certificates(folder.path())?;
        let mut server = Self { daemon: None, url, authority_pem, port, folder };
        server.restart().await?;
        Ok(server)
    }

    pub fn stop(&mut self) {
        self.daemon = None;
    }

    pub async fn restart(&mut self) -> Result<()> {
        self.stop();
        let mut command = Command::new("/usr/sbin/rsyslogd");
        command.args(["-n", "-iNONE", "-f"]).arg(self.folder.path().join("rsyslog.conf"));
        self.daemon = Some(Daemon::on_port(&mut command, self.port, &self.folder.path().join("log")).await?);
        Ok(())
    }

    /// Messages as `local0.info HOST flotilla TYPE JSON`.
    pub fn messages(&self) -> Vec<String> {
        let text = fs::read_to_string(self.folder.path().join("messages")).unwrap_or_default();
        text.split_inclusive('\n').filter_map(|line| line.strip_suffix('\n')).map(String::from).collect()
    }
}
