//! Reports the settings of the whole server: host keys, and each line that may affect access and is not translated.

use super::config::{Config, Directive};
use super::host::HostFiles;
use super::settings::{SFTP_SUBSYSTEM, is_translated};
use crate::report::{Obstacle, Report};
use crate::wildcards;

/// Keywords for shells, forwarding, logging and the process, none of which decides who gets which files.
const WITHOUT_EFFECT: &str = "acceptenv addressfamily allow*forwarding authorized*commanduser casignaturealgorithms \
    channeltimeout clientalive* compression debianbanner disableforwarding exposeauthinfo fingerprinthash gatewayports \
    gssapi* hostbased* hostkey ignorerhosts ignoreuserknownhosts ipqos kerberos* keyregenerationinterval listenaddress \
    logingracetime loglevel logverbose maxauthtries maxstartups modulifile permitlisten permitopen permittty \
    permittunnel permituser* persource* pidfile port printlastlog printmotd protocol rekeylimit rhostsrsaauthentication \
    rsaauthentication serverkeybits setenv streamlocal* syslogfacility tcpkeepalive unusedconnectiontimeout usedns \
    uselogin useprivilegeseparation versionaddendum x11* xauthlocation";

/// Keywords that matter unless they are `no` or `none`, and the advice for them.
const ADVICE: [(&str, &str); 7] = [
    ("authorizedkeyscommand", "a program supplies further keys, which are not imported: add them to their accounts"),
    ("trustedusercakeys", "users log in with certificates: put the CA into the parameter Sftp.certificateAuthorities"),
    ("authorizedprincipalsfile authorizedprincipalscommand", "the principals of certificates are not imported"),
    ("hostcertificate hostkeyagent", "Flotilla presents plain host keys from files: check how clients trust the host"),
    ("banner", "the text before the login is not imported"),
    ("pubkeyauthoptions", "the demands on security keys are not imported"),
    (
        "ciphers macs kexalgorithms hostkeyalgorithms pubkeyaccepted* requiredrsasize",
        "the choice of algorithms is not imported: compare it with `flotilla manual reference/sftp-and-ftps`",
    ),
];
const OTHER_METHODS: [&str; 3] = ["gssapiauthentication", "hostbasedauthentication", "kerberosauthentication"];
const DEFAULT_HOST_KEYS: [&str; 3] =
    ["/etc/ssh/ssh_host_rsa_key", "/etc/ssh/ssh_host_ecdsa_key", "/etc/ssh/ssh_host_ed25519_key"];
/// The modules of a usual `/etc/pam.d/sshd`, which add no condition to a login.
const USUAL_PAM_MODULES: &str = "pam_unix.so pam_nologin.so pam_permit.so pam_deny.so pam_env.so pam_sepermit.so";

fn is_among(patterns: &str, keyword: &str) -> bool {
    patterns.split_whitespace().any(|pattern| wildcards::matches(pattern, keyword))
}

fn obstacle_of(line: &Directive) -> Option<Obstacle> {
    let is_off = line.words.first().is_some_and(|word| matches!(&word.to_ascii_lowercase()[..], "no" | "none"));
    let keyword = line.keyword.as_str();
    if let Some((_, advice)) = ADVICE.iter().find(|(keywords, _)| is_among(keywords, keyword)) {
        return (!is_off).then(|| Obstacle::Decision((*advice).to_owned()));
    }
    if OTHER_METHODS.contains(&keyword) && !is_off {
        return Some(Obstacle::Impossible("Flotilla lacks this way to log in: use passwords or keys".to_owned()));
    }
    if is_translated(keyword) || is_among(WITHOUT_EFFECT, keyword) {
        return None;
    }
    Some(match keyword.strip_prefix("subsystem ") {
        Some(name) => Obstacle::Impossible(format!("Flotilla has no subsystem {name}")),
        None => Obstacle::Decision("the keyword is unknown: check whether it limits access".to_owned()),
    })
}

fn shell_word(text: &str) -> String {
    let is_plain = text.chars().all(|one| one.is_ascii_alphanumeric() || "/._-".contains(one));
    if is_plain { text.to_owned() } else { format!("'{}'", text.replace('\'', "'\\''")) }
}

fn report_host_keys(files: &dyn HostFiles, config: &Config, report: &mut Report) {
    let lines = config.directives().filter(|line| line.keyword == "hostkey");
    let mut paths: Vec<&str> = lines.flat_map(|line| &line.words).map(String::as_str).collect();
    if paths.is_empty() {
        let present = files.list("/etc/ssh").unwrap_or_default();
        let is_present = |path: &&str| present.iter().any(|name| path.strip_prefix("/etc/ssh/") == Some(name));
        paths.extend(DEFAULT_HOST_KEYS.into_iter().filter(is_present));
    }
    report.notices.push(match paths.len() {
        0 => "No host key was found. Import the old ones with `flotilla host-key import FILE`.".to_owned(),
        _ => "Import the host keys, so that clients notice no change:".to_owned(),
    });
    report.notices.extend(paths.iter().map(|path| format!("  flotilla host-key import {}", shell_word(path))));
}

fn report_pam(files: &dyn HostFiles, report: &mut Report) {
    const PATH: &str = "/etc/pam.d/sshd";
    let text = match files.read(PATH) {
        Ok(text) => text.unwrap_or_default(),
        Err(error) => return report.ask(PATH, format!("cannot read it: {error}")),
    };
    let checks = text.lines().map(str::trim).filter(|line| line.starts_with("auth") || line.starts_with("account"));
    let modules = checks.filter_map(|line| line.split([' ', '\t', '/']).find(|word| word.ends_with(".so")));
    for module in modules.filter(|module| !is_among(USUAL_PAM_MODULES, module)) {
        report.ask(format!("{module} in {PATH}"), "the module may add a condition to logins, which is not imported");
    }
}

pub(super) fn report(files: &dyn HostFiles, config: &Config, report: &mut Report) {
    for line in config.directives() {
        if let Some(obstacle) = obstacle_of(line) {
            report.leave_out(&line.place, &obstacle);
        }
    }
    if config.directives().all(|line| line.keyword != SFTP_SUBSYSTEM) {
        report.ask("sshd_config", "it has no line `Subsystem sftp`, so the accounts get an access that sshd refuses");
    }
    let says_yes = |line: &Directive| line.words.iter().any(|word| word.eq_ignore_ascii_case("yes"));
    if config.directives().find(|line| line.keyword == "usepam").is_some_and(says_yes) {
        report_pam(files, report);
    }
    report_host_keys(files, config, report);
    report.notices.push(
        "Not read: users of LDAP, NIS or SSSD, the owners and modes of files, the files that PAM includes, and firewalls."
            .to_owned(),
    );
}
