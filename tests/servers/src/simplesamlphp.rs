//! SimpleSAMLphp as an identity provider, behind nginx for TLS. Browsers reach it as `localhost`, which is another site than 127.0.0.1.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Result, ensure};
use flotilla_free_ports::free_port;
use tempfile::TempDir;

use crate::nginx::Nginx;
use crate::process::Daemon;

const PAGES: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/../../target/tools/simplesamlphp/usr/share/simplesamlphp/www");
const USERS: &str = "<?php $config = ['users' => ['exampleauth:UserPass',
    'olga:secret' => ['id' => 'id-1', 'uid' => 'olga', 'groups' => ['ft-ops', 'R&D <Köln>']],
    'ann:secret' => ['id' => 'id-2', 'uid' => 'ann', 'groups' => 'ft-partners']]];";
const HOSTED: &str = "<?php $metadata['urn:test:provider'] = ['host' => '__DEFAULT__', 'privatekey' => 'key.pem', 'certificate' => 'cert.pem',
    'auth' => 'users', 'simplesaml.nameidattribute' => 'id'];";

/// Has the users `olga` in `ft-ops` and `ann` in `ft-partners`, both with the password `secret`. Sessions last an hour.
pub struct SimpleSamlPhp {
    front: Nginx,
    _process: Daemon,
    folder: TempDir,
}

impl SimpleSamlPhp {
    pub async fn start() -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let port = free_port()?;
        let front =
            Nginx::start(&format!("location / {{ auth_basic off; proxy_pass http://127.0.0.1:{port}; }}")).await?;
        let config = format!(
            "<?php $config = ['baseurlpath' => 'https://localhost:{}/', 'certdir' => __DIR__, 'metadatadir' => __DIR__, 'tempdir' => __DIR__,
             'session.phpsession.savepath' => __DIR__, 'secretsalt' => 'test', 'timezone' => 'UTC', 'logging.handler' => 'errorlog',
             'session.duration' => 3600, 'enable.saml20-idp' => true, 'module.enable' => ['exampleauth' => true, 'core' => true, 'saml' => true],
             'metadata.sources' => [['type' => 'flatfile'], ['type' => 'xml', 'file' => __DIR__ . '/service.xml']]];",
            front.port
        );
        let path = folder.path();
        let certificate = front.certificate.pem();
        let nobody = "<EntitiesDescriptor xmlns='urn:oasis:names:tc:SAML:2.0:metadata'/>";
        for (name, text) in [
            ("config.php", config.as_str()),
            ("authsources.php", USERS),
            ("saml20-idp-hosted.php", HOSTED),
            ("ca.pem", &certificate),
            ("service.xml", nobody),
        ] {
            fs::write(path.join(name), text)?;
        }
        let words = "req -x509 -newkey rsa:2048 -nodes -subj /CN=provider -keyout key.pem -out cert.pem";
        ensure!(
            Command::new("openssl").args(words.split(' ')).current_dir(path).output()?.status.success(),
            "openssl has failed"
        );
        let mut command = Command::new("php");
        command.args(["-S", &format!("127.0.0.1:{port}"), "-t", PAGES]).env("SIMPLESAMLPHP_CONFIG_DIR", path);
        let _process = Daemon::on_port(&mut command, port, &path.join("log")).await?;
        Ok(Self { front, _process, folder })
    }

    /// Registers the service provider with this metadata.
    pub fn register(&self, metadata: &str) -> Result<()> {
        Ok(fs::write(self.folder.path().join("service.xml"), metadata)?)
    }

    pub fn ca_file(&self) -> PathBuf {
        self.folder.path().join("ca.pem")
    }

    pub fn metadata_url(&self) -> String {
        format!("https://127.0.0.1:{}/saml2/idp/metadata.php", self.front.port)
    }

    /// The address of a tile, at which the provider starts a login by itself.
    pub fn tile_url(&self, entity_id: &str) -> String {
        format!("https://localhost:{}/saml2/idp/SSOService.php?spentityid={entity_id}", self.front.port)
    }
}
