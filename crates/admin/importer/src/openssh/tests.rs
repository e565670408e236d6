//! Hosts in memory, and a comparison with the real sshd.

use std::collections::BTreeMap;
use std::io;
use std::process::Command;

use serde_json::{Value, json};

use super::settings::Regions;
use super::*;
use crate::PasswordSource;
use crate::networks::Networks;

const KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILM+rvN+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti";
const HASH: &str = "$5$flotilla$1rPhsp4XAwLZX3iz1WFYiFM2eONqRWaNhPMBavLiVU0";

/// A path that ends in a slash is an empty folder.
struct Host(BTreeMap<String, String>);

impl HostFiles for Host {
    fn read(&self, path: &str) -> io::Result<Option<String>> {
        Ok(self.0.get(path).cloned())
    }

    fn list(&self, folder: &str) -> io::Result<Vec<String>> {
        let names = self.0.keys().filter_map(|path| path.strip_prefix(folder)?.strip_prefix('/'));
        Ok(names.rev().map(str::to_owned).collect())
    }

    fn is_folder(&self, path: &str) -> bool {
        self.0.keys().any(|other| other.starts_with(&format!("{path}/")))
    }

    fn is_writable_by_all(&self, path: &str) -> bool {
        path == "/tmp"
    }
}

impl Host {
    /// The user ann has a password and a key, and bob only a password.
    fn new() -> Self {
        let passwd =
            "root:x:0:0::/root:/bin/sh\nann:x:1000:1000::/home/ann:/bin/false\nbob:x:1001:50::/home/bob:/bin/sh";
        Self(BTreeMap::new())
            .with("/etc/passwd", passwd)
            .with("/etc/group", "root:x:0:\nann:x:1000:\nstaff:x:50:\nsftp:x:900:ann,bob")
            .with("/home/ann/.ssh/authorized_keys", &format!("from=\"192.0.2.*\" {KEY} laptop"))
            .with_shadow(&format!("{HASH}:20000:0:99999:7:::"))
    }

    fn with(mut self, path: &str, text: &str) -> Self {
        self.0.insert(path.to_owned(), text.to_owned());
        self
    }

    fn with_shadow(self, of_ann: &str) -> Self {
        self.with("/etc/shadow", &format!("root:*:1::::::\nann:{of_ann}\nbob:{HASH}:20000::::::"))
    }

    fn translate(&self, config: &str, users: &[String], options: &Options) -> Result<Translation, HostError> {
        let config_text = &format!("Subsystem sftp internal-sftp\n{config}");
        translate(
            &Source {
                files: self,
                config_name: "sshd_config",
                config_text,
                users,
                unix_groups: &[],
                protocols: &["sftp".to_owned()],
            },
            options,
        )
    }

    /// The table of ann, and the finding about her.
    fn ann(&self, config: &str) -> (Value, String) {
        let done = self.translate(config, &[], &Options::example()).unwrap();
        let file: Value = toml::from_str(&done.configuration).unwrap();
        (file["accounts"]["ann"].clone(), done.report.about("user ann"))
    }
}

#[test]
fn a_user_keeps_password_keys_and_paths_and_the_hash_stays_in_the_values() {
    let done = Host::new().translate("HostKey /etc/ssh/old", &[], &Options::example()).unwrap();
    let file: Value = toml::from_str(&done.configuration).unwrap();
    let ann = json!({
        "groups": ["old-server"], "protocols": ["sftp"], "home_path": "/home/ann", "variables": ["old_home=/home/ann"],
        "password_hash": "${secret:HASH_ANN}",
        "ssh_keys": [{"public_key": KEY, "label": "laptop", "networks": ["192.0.2.0/24"]}],
    });
    assert_eq!((&file["accounts"]["ann"], &file["accounts"]["root"]), (&ann, &Value::Null));
    assert_eq!(file["groups"], json!({"old-server": {"flow": "old"}}));
    let report = done.report.to_string();
    assert!(done.report.is_complete() && report.contains("flotilla host-key import /etc/ssh/old"), "{report}");
    assert!(done.values.contains(HASH) && !report.contains(HASH) && !done.configuration.contains(HASH));
}

#[test]
fn a_password_without_a_usable_hash_is_learned_or_needs_a_decision() {
    let old_hash = Host::new().with_shadow("abJnggxhB/yWI:20000::::::");
    let (ann, finding) = old_hash.ann("");
    assert!(ann["invite"] == false && finding.starts_with("decision: the password is missing"), "{finding}");
    let source = PasswordSource { site: "old".parse().unwrap(), until: "2028-01-01T00:00:00Z".parse().unwrap() };
    let options = Options { password_source: Some(source), has_values_file: false, ..Options::example() };
    let done = old_hash.translate("", &[], &options).unwrap();
    assert_eq!(done.configuration.matches("password_from = \"old\"").count(), 2);
    assert!(done.report.is_complete() && done.configuration.contains("password_until = \"2028-01-01T00:00:00Z\""));
}

#[test]
fn restrictions_are_kept_or_disable_the_account() {
    let rights = |rights: &[&str]| json!([{"folder": "", "rights": rights}]);
    for (config, key, expected, class) in [
        ("AllowUsers bob ann@10.*,!10.128.0.0/9", "networks", json!(["10.0.0.0/9"]), "moved"),
        ("DenyUsers a?n@128.0.0.0/1", "networks", json!(["0.0.0.0/1", "::/0"]), "moved"),
        ("Match Address *,!10.*\nDenyGroups sftp", "networks", json!(["10.0.0.0/8"]), "moved"),
        ("AllowGroups staff", "is_enabled", json!(false), "moved"),
        ("AllowUsers ann@*.example.org", "is_enabled", json!(false), "decision"),
        ("PasswordAuthentication no", "is_keys_only", json!(true), "moved"),
        ("PasswordAuthentication no\nUsePAM yes", "is_keys_only", Value::Null, "moved"),
        ("PubkeyAuthentication no", "ssh_keys", Value::Null, "moved"),
        ("AuthorizedKeysFile none", "ssh_keys", Value::Null, "moved"),
        ("AuthorizedKeysFile /tmp/%u", "ssh_keys", Value::Null, "decision"),
        ("RevokedKeys /tmp/ann", "ssh_keys", Value::Null, "moved"),
        ("RevokedKeys /etc/missing", "is_enabled", json!(false), "decision"),
        ("AuthenticationMethods publickey", "is_keys_only", json!(true), "moved"),
        ("AuthenticationMethods publickey,password", "is_enabled", json!(false), "decision"),
        ("Match Address 10.*\nPasswordAuthentication no", "is_keys_only", json!(true), "decision"),
        ("Match Address 10.*\nForceCommand internal-sftp -R", "is_enabled", json!(false), "decision"),
        ("Match LocalPort 2222\nChrootDirectory /srv", "is_enabled", json!(false), "decision"),
        ("Match LocalPort 2222 User bob\nChrootDirectory /srv", "is_enabled", Value::Null, "moved"),
        ("ForceCommand internal-sftp -eR -l INFO", "rights", rights(&["list", "read"]), "moved"),
        ("ForceCommand internal-sftp -Pread,remove,rmdir", "rights", rights(&["list", "write", "rename"]), "moved"),
        ("ForceCommand internal-sftp -p open,write,close", "rights", rights(&["write"]), "decision"),
        ("ForceCommand /usr/lib/openssh/sftp-server", "is_enabled", json!(false), "moved"),
        ("ForceCommand rrsync /out", "groups", Value::Null, "cannot"),
    ] {
        let (ann, finding) = Host::new().with("/tmp/ann", KEY).ann(config);
        assert!(ann[key] == expected && finding.starts_with(class), "{config}: {ann} {finding}");
    }
}

#[test]
fn locks_and_expiry_follow_shadow() {
    for (shadow, config, key, expected) in [
        (format!("!{HASH}:20000::::::"), "", "is_enabled", json!(false)),
        (format!("!{HASH}:20000::::::"), "UsePAM yes", "is_enabled", Value::Null),
        (format!("!{HASH}:20000::::::"), "UsePAM yes", "is_keys_only", json!(true)),
        ("*:20000::::::".to_owned(), "", "is_keys_only", json!(true)),
        (format!("{HASH}:20000:::::1:"), "", "is_enabled", json!(false)),
        (format!("{HASH}:20000:::::21915:"), "", "expires_at", json!("2030-01-01T00:00:00Z")),
        (format!("{HASH}:20000:0:90::::"), "", "is_enabled", json!(false)),
    ] {
        assert_eq!(Host::new().with_shadow(&shadow).ann(config).0[key], expected, "{shadow} {config}");
    }
}

#[test]
fn clients_see_the_same_paths_below_a_chroot() {
    for (chroot, start, folder, expected) in [
        ("/srv/%u", "", "/srv/ann/upload/", json!(["old_home=/srv/ann", null, null])),
        ("%h", "-d upload", "/home/ann/upload/", json!(["old_home=/home/ann", null, "upload"])),
        ("%h", "-d /missing", "/home/ann/upload/", json!(["old_home=/home/ann", null, null])),
        ("/srv/%U", "", "/srv/1000/home/ann/", json!(["old_home=/srv/1000", null, "home/ann"])),
        ("/srv", "", "/srv/home/ann/", json!(["old_home=/srv/home/ann", "/home/ann", null])),
        ("/srv", "-d /%u/in", "/srv/ann/in/", json!(["old_home=/srv/ann", "/ann", "in"])),
        ("none", "-d %d/in", "/home/ann/in/", json!(["old_home=/home/ann", "/home/ann", "in"])),
    ] {
        let config = format!("Match Group sftp\nChrootDirectory {chroot}\nForceCommand internal-sftp {start}");
        let (ann, finding) = Host::new().with(folder, "").ann(&config);
        assert_eq!(json!([ann["variables"][0], ann["home_path"], ann["start_folder"]]), expected, "{config}");
        assert!(finding.starts_with("moved"), "{config}: {finding}");
    }
    let (_, finding) = Host::new().with("/srv/", "").ann("ChrootDirectory /srv");
    assert!(finding.contains("ann, bob share the folder /srv"), "{finding}");
}

#[test]
fn lines_that_may_affect_access_are_reported() {
    let config = "UsePAM yes\nTrustedUserCAKeys /etc/ssh/ca\nFutureLimit no\nGSSAPIAuthentication yes\nBanner none";
    let host = Host::new().with("/etc/pam.d/sshd", "account required pam_access.so\n# auth required pam_oath.so");
    let report = host.translate(config, &[], &Options::example()).unwrap().report;
    let items: Vec<_> = report.needs_decision.iter().chain(&report.cannot_move).map(|one| &one.item).collect();
    let expected = [
        "TrustedUserCAKeys at sshd_config:3",
        "FutureLimit at sshd_config:4",
        "pam_access.so in /etc/pam.d/sshd",
        "GSSAPIAuthentication at sshd_config:5",
    ];
    assert_eq!(items, expected);
}

#[test]
fn faulty_input_is_an_error_that_names_its_place() {
    for (host, config, user, expected) in [
        (Host::new(), "ChrootDirectory \"/srv", "ann", "sshd_config:2: a closing quote"),
        (Host::new(), "Match User", "ann", "sshd_config:2: a criterion"),
        (
            Host::new().with("/etc/ssh/loop", "Include loop"),
            "Include loop",
            "ann",
            "/etc/ssh/loop:1: Include is nested",
        ),
        (Host::new().with_shadow(HASH), "", "ann", "/etc/shadow:2: the line lacks a field"),
        (Host::new(), "", "eve", "/etc/passwd has no user"),
    ] {
        let error = host.translate(config, &[user.to_owned()], &Options::example()).err().unwrap().to_string();
        assert!(error.starts_with(expected) && !error.contains(HASH), "{error}");
    }
}

const COMPARED: &str = "PasswordAuthentication=no\nInclude FOLDER/*.conf\nPubkeyAuthentication yes\nAllowUsers a b\n\
    AllowUsers c@10.*\nChallengeResponseAuthentication no\nChrootDirectory \"/srv/a b\" # remark\nDenyGroups x\n\
    Match User daemon,r??t Address 10.0.0.0/8,!10.1.*\n  PasswordAuthentication yes\n  AllowUsers d\n\
    Match Group *,!root\n  chrootdirectory /srv/%u\n  Include FOLDER/inner\n  AllowUsers e\n\
    Match User !bin\n  PermitEmptyPasswords yes\nMatch Address 2001:db8::/32\n  AuthenticationMethods password\n\
    Match all\n  PubkeyAuthentication no\n  ForceCommand internal-sftp -R\n  ChrootDirectory /last\n";
const INCLUDED: [(&str, &str); 3] = [
    ("1.conf", "PasswordAuthentication yes\nAuthorizedKeysFile /a/%u b\nMatch User bin\nForceCommand none\n"),
    ("2.conf", "AuthorizedKeysFile /c\nPermitEmptyPasswords no\nAuthenticationMethods any\n"),
    ("inner", "DenyGroups y\nMatch Address 192.0.2.7\nKbdInteractiveAuthentication yes\n"),
];

#[test]
fn sshd_reads_the_same_settings() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path().display().to_string();
    let text = format!("HostKey {at}/key\n{}", COMPARED.replace("FOLDER", &at));
    // sshd looks groups up on this machine, so the comparison uses users that every Debian has. Only root needs the folder.
    let _ = std::fs::create_dir("/run/sshd");
    let passwd = "root:*:0:0::/:\ndaemon:*:1:1::/:\nbin:*:2:2::/:";
    let mut host = Host::new().with("/etc/passwd", passwd).with("/etc/group", "root:x:0:\ndaemon:x:1:\nbin:x:2:");
    for (name, text) in INCLUDED.into_iter().chain([("main", &text[..])]) {
        std::fs::write(folder.path().join(name), text).unwrap();
        host = host.with(&format!("{at}/{name}"), text);
    }
    let key = Command::new("ssh-keygen").args(["-q", "-t", "ed25519", "-N", "", "-f", &format!("{at}/key")]).status();
    assert!(key.unwrap().success());
    let config = Config::read(&host, "main", &text).unwrap();
    for user in users::read(&host).unwrap() {
        let regions = Regions::of(&config, &user);
        for address in ["10.0.0.1", "10.1.0.1", "192.0.2.7", "2001:db8::1"] {
            let connection = format!("user={},host=client,addr={address}", user.name);
            let arguments = ["-T", "-f", &format!("{at}/main"), "-C", &connection];
            let output = Command::new("/usr/sbin/sshd").args(arguments).output().unwrap();
            assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
            let dump = String::from_utf8(output.stdout).unwrap();
            let client = Networks::parse(address).unwrap();
            let (_, settings) = regions.all.iter().find(|(region, _)| client.without(region).is_empty()).unwrap();
            for keyword in settings::TRANSLATED.split_whitespace().filter(|keyword| text_has(&config, keyword)) {
                let values = dump.lines().filter_map(|line| line.strip_prefix(keyword)?.strip_prefix(' '));
                let theirs = values.filter(|value| *value != "none").collect::<Vec<_>>().join(" ");
                let adds_up = keyword.starts_with("allow") || keyword.starts_with("deny");
                let ours = if adds_up { settings.list(keyword).join(" ") } else { settings.words(keyword).join(" ") };
                assert_eq!(ours, theirs, "{keyword} for {connection}");
            }
        }
    }
}

fn text_has(config: &Config, keyword: &str) -> bool {
    config.directives().any(|line| line.keyword == keyword)
}
