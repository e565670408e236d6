//! The real GnuPG, with its own home folder and a clock that the test controls.

use std::{
    fs,
    process::{Command, Output},
};

use flotilla_openpgp::{PrivateKey, PublicKey};

use crate::NOW_MS;

pub(crate) struct Gnupg {
    pub home: tempfile::TempDir,
    pub now_ms: u64,
    pub passphrase: &'static str,
}

impl Gnupg {
    pub(crate) fn new() -> Self {
        let home = tempfile::tempdir().unwrap();
        fs::write(home.path().join("gpg-agent.conf"), "s2k-count 65536\ndisable-scdaemon\n").unwrap();
        Self { home, now_ms: NOW_MS, passphrase: "" }
    }

    pub(crate) fn write(&self, name: &str, bytes: &[u8]) {
        fs::write(self.home.path().join(name), bytes).unwrap();
    }

    pub(crate) fn attempt(&self, arguments: &str, input: &[u8]) -> Output {
        self.write("input", input);
        Command::new("gpg")
            .env("GNUPGHOME", self.home.path())
            .current_dir(self.home.path())
            .args("--batch --no-tty --yes --disable-dirmngr --trust-model always --pinentry-mode loopback".split(' '))
            .args(["--passphrase", self.passphrase, "--faked-system-time", &format!("{}!", self.now_ms / 1000)])
            .args(arguments.split_whitespace())
            .stdin(fs::File::open(self.home.path().join("input")).unwrap())
            .output()
            .expect("the package gnupg is installed")
    }

    pub(crate) fn run(&self, arguments: &str, input: &[u8]) -> Vec<u8> {
        let output = self.attempt(arguments, input);
        assert!(output.status.success(), "gpg {arguments}: {}", String::from_utf8_lossy(&output.stderr));
        output.stdout
    }

    pub(crate) fn text(&self, arguments: &str, input: &[u8]) -> String {
        String::from_utf8(self.run(arguments, input)).unwrap()
    }

    /// Generates the key "partner". Each argument is "ALGORITHM USAGE LIFETIME".
    pub(crate) fn generate(&self, primary: &str, subkeys: &[&str]) -> PublicKey {
        self.run(&format!("--quick-generate-key partner {primary}"), b"");
        for subkey in subkeys {
            self.run(&format!("--quick-add-key {} {subkey}", self.public().fingerprint()), b"");
        }
        self.public()
    }

    pub(crate) fn public(&self) -> PublicKey {
        PublicKey::parse(&self.run("--export partner", b"")).unwrap()
    }

    pub(crate) fn private(&self) -> PrivateKey {
        PrivateKey::parse(&self.run("--export-secret-keys partner", b""), Some(self.passphrase)).unwrap()
    }
}

impl Drop for Gnupg {
    fn drop(&mut self) {
        let _ = Command::new("gpgconf").arg("--homedir").arg(self.home.path()).args(["--kill", "gpg-agent"]).status();
    }
}
