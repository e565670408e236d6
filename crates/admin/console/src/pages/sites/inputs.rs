//! The fields of the site form: their order, their wording, and the protocols that use them.

use flotilla_api::{IntegrationView, Service};
use serde::Deserialize;

use Control::{Line, Lines, Secret, SecretLines, Switch};
use SiteProtocol::{Folder, Ftpes, Ftps, Https, S3, Sftp};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum SiteProtocol {
    Sftp,
    Ftpes,
    Ftps,
    Https,
    S3,
    #[serde(rename = "file")]
    Folder,
}

impl SiteProtocol {
    pub(super) const ALL: &[Self] = &[Sftp, Ftpes, Ftps, Https, S3, Folder];

    pub(super) fn scheme(self) -> &'static str {
        match self {
            Sftp => "sftp",
            Ftpes => "ftpes",
            Ftps => "ftps",
            Https => "https",
            S3 => "s3",
            Folder => "file",
        }
    }

    pub(super) fn title(self) -> &'static str {
        match self {
            Sftp => "SFTP",
            Ftpes => "FTPS, explicit",
            Ftps => "FTPS, implicit",
            Https => "HTTPS or WebDAV",
            S3 => "S3",
            Folder => "Folder on the nodes",
        }
    }

    pub(super) fn of_url(url: &str) -> Option<Self> {
        let scheme = url.split_once(':')?.0.to_ascii_lowercase();
        Self::ALL.iter().copied().find(|one| one.scheme() == scheme || (*one == Https && scheme == "http"))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Control {
    Line,
    Lines,
    Secret,
    SecretLines,
    Switch,
}

/// The protocols that use the field, then its name, control, label and help. Of several entries with one name, the first that fits is used.
struct Entry(&'static [SiteProtocol], &'static str, Control, &'static str, &'static str);

const ALL: &[SiteProtocol] = SiteProtocol::ALL;
const REMOTE: &[SiteProtocol] = &[Sftp, Ftpes, Ftps, Https, S3];
const FTPS: &[SiteProtocol] = &[Ftpes, Ftps];
const WITH_USER: &[SiteProtocol] = &[Sftp, Ftpes, Ftps, Https];
const TLS: &[SiteProtocol] = &[Ftpes, Ftps, Https, S3];
const RENAMING: &[SiteProtocol] = &[Sftp, Ftpes, Ftps, Https, Folder];

/// The first group is always visible; the others are folded.
#[rustfmt::skip]
const GROUPS: &[(&str, &[Entry])] = &[
    ("", &[
        Entry(&[Sftp], "urls", Lines, "Server and folder", "Such as sftp.bank.example/in or sftp.bank.example:2222. Write standby servers on further lines."),
        Entry(&[Ftpes], "urls", Lines, "Server and folder", "Such as ftp.bank.example/in. The port is 21 unless you add one. Write standby servers on further lines."),
        Entry(&[Ftps], "urls", Lines, "Server and folder", "Such as ftp.bank.example/in. The port is 990 unless you add one. Write standby servers on further lines."),
        Entry(&[Https], "urls", Lines, "Server and folder", "Such as https://files.bank.example/in. Write standby servers on further lines."),
        Entry(&[S3], "urls", Lines, "Bucket and prefix", "Such as invoices/2027."),
        Entry(&[Folder], "urls", Lines, "Folder", "Such as /mnt/exchange. Every node needs this folder."),
        Entry(&[S3], "region", Line, "Region", "Default: us-east-1."),
        Entry(&[S3], "endpoint", Line, "Endpoint", "The https:// address of a store other than Amazon's."),
        Entry(WITH_USER, "user", Line, "User", ""),
        Entry(&[S3], "user", Line, "Access key ID", ""),
        Entry(WITH_USER, "password", Secret, "Password", ""),
        Entry(&[S3], "password", Secret, "Secret access key", ""),
        Entry(&[Sftp], "private_key", SecretLines, "Private SSH key", "Instead of the password, or in addition to it."),
        Entry(&[Sftp], "passphrase", Secret, "Passphrase of the key", "Used once, and not stored."),
    ]),
    ("Host keys", &[
        Entry(&[Sftp], "host_keys", Lines, "Trusted host keys", "One per line: SHA256:…, a public key, or @cert-authority and the key of a CA. If you leave this blank, the test shows the server's key and lets you trust it."),
        Entry(&[Sftp], "older_algorithms", Line, "Older algorithms to allow", "Such as ssh-rsa, separated by commas. If the server needs one, the test names it."),
    ]),
    ("Certificates", &[
        Entry(TLS, "authorities_pem", Lines, "CA certificate (PEM)", "Only for a server with a private CA."),
        Entry(TLS, "certificates", Lines, "Accept only these certificates", "SHA-256 fingerprints, one per line. Default: any certificate of a trusted CA."),
        Entry(TLS, "client_certificate", SecretLines, "Client certificate with its key (PEM)", ""),
        Entry(TLS, "passphrase", Secret, "Passphrase of the certificate", "Used once, and not stored."),
    ]),
    ("Encryption and temporary credentials", &[
        Entry(&[S3], "encryption", Line, "Server-side encryption", "AES256, aws:kms or aws:kms:dsse. Default: the bucket's setting."),
        Entry(&[S3], "kms_key", Line, "KMS key", "Its id, ARN or alias."),
        Entry(&[S3], "session_token", Secret, "Session token", ""),
    ]),
    ("Edges or proxy", &[
        Entry(REMOTE, "edges", Line, "Connect through these Edges", "Their names, separated by commas, in the order in which they are tried. Default: the nodes connect directly."),
        Entry(REMOTE, "proxy", Line, "HTTP proxy", "Such as http://proxy.example.org:3128."),
        Entry(REMOTE, "proxy_user", Line, "Proxy user", ""),
        Entry(REMOTE, "proxy_password", Secret, "Proxy password", ""),
    ]),
    ("Limits", &[
        Entry(FTPS, "passive_ports", Line, "Ports of the server for data connections", "Such as 50000-50100. Default: 1024-65535."),
        Entry(ALL, "max_connections", Line, "Connections of the whole cluster", "Default: 4 for each node."),
        Entry(&[Sftp, Ftpes, Ftps], "idle_timeout", Line, "Keep unused connections open for", "Default: 90s. With 0s, each step logs in and out."),
        Entry(ALL, "files_in_flight", Line, "Files that a step transfers at the same time", "Default over SFTP: 64 to send, 32 to fetch. Otherwise 4."),
        Entry(ALL, "in_order", Switch, "Transfer files strictly in order", "For partners that wait for a trigger file."),
        Entry(ALL, "max_rate", Line, "Bytes per second per node", "Such as 10 MB. Default: no limit."),
        Entry(ALL, "timeout", Line, "Time without progress", "Default: 30s."),
    ]),
    ("Unusual servers", &[
        Entry(ALL, "skip_checksum", Switch, "Do not read sent files back", "For servers that allow no downloads, or serve each file only once."),
        Entry(RENAMING, "skip_temporary_name", Switch, "Write files under their final name", "For servers that allow no renames, or collect every file immediately."),
        Entry(RENAMING, "read_back", Switch, "Read files back that were written under their final name", "Not for mailboxes that serve each file only once."),
        Entry(ALL, "skip_size", Switch, "Do not compare sizes", "For servers that report wrong sizes or none."),
        Entry(ALL, "ignore_times", Switch, "Recognise fetched files by their contents", "For servers that report the current time for every file."),
        Entry(&[Sftp], "ordered_reads", Switch, "Wait for each read before sending the next", "For servers without random access. Slow over long distances."),
        Entry(FTPS, "skip_epsv", Switch, "Use PASV instead of EPSV", "For servers that hang or disconnect after EPSV."),
        Entry(FTPS, "skip_tls13", Switch, "Use only TLS 1.2", "For servers whose transfers fail with TLS 1.3."),
    ]),
];

pub(super) struct InputGroup {
    pub(super) title: &'static str,
    pub(super) inputs: Vec<SiteInput>,
}

impl InputGroup {
    pub(super) fn is_used(&self) -> bool {
        self.inputs.iter().any(|input| input.is_stored_secret || !input.value.is_empty())
    }
}

pub(super) struct SiteInput {
    pub(super) name: &'static str,
    pub(super) control: Control,
    pub(super) label: &'static str,
    pub(super) help: &'static str,
    pub(super) value: String,
    pub(super) is_stored_secret: bool,
}

/// The fields of the protocols. A stored value of another protocol also gets its field, because saving would otherwise drop it unseen.
pub(super) fn groups(protocols: &[SiteProtocol], view: &IntegrationView) -> Vec<InputGroup> {
    let mut values = view.service.as_ref().map(Service::pairs).unwrap_or_default();
    for (_, list) in values.iter_mut().filter(|(name, _)| name == "host_keys" || name == "certificates") {
        *list = list.replace(',', "\n");
    }
    values.push(("urls".to_owned(), view.urls.join("\n")));
    values.push(("authorities_pem".to_owned(), view.authorities_pem.clone()));
    let fits = |entry: &Entry| entry.0.iter().any(|protocol| protocols.contains(protocol));
    let has_fitting =
        |name: &str| GROUPS.iter().flat_map(|(_, entries)| *entries).any(|entry| entry.1 == name && fits(entry));
    let (mut groups, mut names) = (Vec::new(), Vec::new());
    for &(title, entries) in GROUPS {
        let mut inputs = Vec::new();
        for entry in entries {
            let &Entry(_, name, control, label, help) = entry;
            let value = values.iter().find(|(known, _)| known == name).map(|(_, value)| value.clone());
            let (value, is_stored_secret) =
                (value.unwrap_or_default(), view.secret_parts.iter().any(|part| part == name));
            let is_left_over = (is_stored_secret || !value.is_empty()) && !has_fitting(name);
            if (fits(entry) || is_left_over) && !names.contains(&name) {
                names.push(name);
                inputs.push(SiteInput { name, control, label, help, value, is_stored_secret });
            }
        }
        if !inputs.is_empty() {
            groups.push(InputGroup { title, inputs });
        }
    }
    groups
}

#[cfg(test)]
mod tests {
    use flotilla_api::SecretPart;
    use flotilla_config::SiteSettings;
    use flotilla_settings::Settings;

    use super::*;

    fn names(protocols: &[SiteProtocol], view: &IntegrationView) -> Vec<&'static str> {
        groups(protocols, view).into_iter().flat_map(|group| group.inputs).map(|input| input.name).collect()
    }

    #[test]
    fn every_setting_and_secret_of_a_site_has_one_field() {
        let shown = names(ALL, &IntegrationView::default());
        let settings = Settings::of_integration("site").unwrap().fields;
        for name in settings.iter().map(|field| field.name.as_str()).chain(SecretPart::ALL.map(SecretPart::name)) {
            assert_eq!(shown.iter().filter(|one| **one == name).count(), 1, "{name}");
        }
    }

    #[test]
    fn a_stored_setting_of_another_protocol_keeps_its_field() {
        let settings = SiteSettings { region: Some("eu-central-1".into()), ..SiteSettings::default() };
        let view = IntegrationView { service: Some(Service::Site(settings)), ..IntegrationView::default() };
        let shown = names(&[Sftp], &view);
        assert!(shown.contains(&"region") && !shown.contains(&"endpoint"), "{shown:?}");
    }
}
