//! Azurite, Microsoft's emulator of Blob Storage, with one container.

use std::process::Command;

use anyhow::{Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine};
use flotilla_free_ports::free_port;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use ring::hmac;
use tempfile::TempDir;

use crate::process::Daemon;

const PROGRAM: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../target/tools/azurite/node_modules/.bin/azurite-blob");

pub struct Azurite {
    pub port: u16,
    _process: Daemon,
    _folder: TempDir,
}

impl Azurite {
    pub const ACCOUNT: &str = "partner";
    pub const KEY: &str = "Y29ycmVjdCBob3JzZSBiYXR0ZXJ5";
    pub const CONTAINER: &str = "files";

    pub async fn start() -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let port = free_port()?;
        let mut command = Command::new(PROGRAM);
        command.args(["--disableTelemetry", "--silent", "--blobHost", "127.0.0.1", "--blobPort", &port.to_string()]);
        command.env("AZURITE_ACCOUNTS", format!("{}:{}", Self::ACCOUNT, Self::KEY)).current_dir(folder.path());
        let _process = Daemon::on_port(&mut command, port, &folder.path().join("log")).await?;
        let url = format!("{}/{}?restype=container&{}", Self::endpoint(port), Self::CONTAINER, Self::signature("cw")?);
        let created =
            Command::new("curl").args(["-sS", "--fail-with-body", "--noproxy", "*", "-X", "PUT", &url]).output()?;
        ensure!(created.status.success(), "{created:?}");
        Ok(Self { port, _process, _folder: folder })
    }

    pub fn endpoint(port: u16) -> String {
        format!("http://127.0.0.1:{port}/{}", Self::ACCOUNT)
    }

    /// An account SAS with these permissions, such as `rwdlc`.
    pub fn signature(permissions: &str) -> Result<String> {
        let end = "2099-01-01T00:00:00Z";
        let version = "2019-12-12";
        let signed = format!("{}\n{permissions}\nb\nsco\n\n{end}\n\n\n{version}\n", Self::ACCOUNT);
        let tag =
            hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &BASE64_STANDARD.decode(Self::KEY)?), signed.as_bytes());
        Ok(format!(
            "sv={version}&ss=b&srt=sco&sp={permissions}&se={end}&sig={}",
            utf8_percent_encode(&BASE64_STANDARD.encode(tag), NON_ALPHANUMERIC)
        ))
    }
}
