//! The fields of the site form: their order and their wording. Each kind of site declares which of them it uses.

use flotilla_api::{IntegrationView, Service};
use flotilla_sites::SiteKind;

use Control::{Line, Lines, Secret, SecretLines, Switch};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Control {
    Line,
    Lines,
    Secret,
    SecretLines,
    Switch,
}

/// The name, control, label and help of a field.
struct Entry(&'static str, Control, &'static str, &'static str);

/// The first group is always visible; the others are folded.
#[rustfmt::skip]
const GROUPS: &[(&str, &[Entry])] = &[
    ("", &[
        Entry("urls", Lines, "Address", ""),
        Entry("region", Line, "Region", "Default: us-east-1."),
        Entry("endpoint", Line, "Endpoint", "The https:// address of a store other than Amazon's."),
        Entry("user", Line, "User", ""),
        Entry("password", Secret, "Password", ""),
        Entry("private_key", SecretLines, "Private SSH key", "Instead of the password, or in addition to it."),
        Entry("passphrase", Secret, "Passphrase of the key", "Used once, and not stored."),
    ]),
    ("Requests", &[
        Entry("method", Line, "Send a file by", "post, form or put. Default: post."),
        Entry("form_field", Line, "Name of the file's part in a form", "Default: file."),
        Entry("content_type", Line, "Media type of the files", "Default: application/octet-stream."),
        Entry("secret_header", Line, "Header for the key", "Such as X-API-Key. Default: Basic with a user, and otherwise a bearer token."),
        Entry("api_key", Secret, "Key for that header", "Only if the site also has a user or OAuth."),
        Entry("headers", Line, "Further headers", "Such as X-Tenant:7, separated by commas. Not for secrets."),
        Entry("query", Line, "Query", "Such as api-version=2, separated by commas. Not for secrets."),
        Entry("downloads", Lines, "Paths to fetch", "Below the address, one per line, such as statements/latest."),
        Entry("idempotent", Switch, "Repeat a request whose answer was lost", "Only if the API ignores a repeated Idempotency-Key."),
    ]),
    ("OAuth", &[
        Entry("oauth_token_url", Line, "Token address", "Such as https://login.microsoftonline.com/TENANT/oauth2/v2.0/token."),
        Entry("oauth_client_id", Line, "Client ID", ""),
        Entry("oauth_scope", Line, "Scope", "Only if the API asks for one."),
        Entry("oauth_parameters", Line, "Further parameters", "Such as audience=payments, separated by commas."),
        Entry("oauth_basic", Switch, "Always send the client secret by HTTP Basic", "Default: only if the token service asks for it."),
    ]),
    ("Host keys", &[
        Entry("host_keys", Lines, "Trusted host keys", "One per line: SHA256:…, a public key, or @cert-authority and the key of a CA. If you leave this blank, the test shows the server's key and lets you trust it."),
        Entry("older_algorithms", Line, "Older algorithms to allow", "Such as ssh-rsa, separated by commas. If the server needs one, the test names it."),
    ]),
    ("Certificates", &[
        Entry("authorities_pem", Lines, "CA certificate (PEM)", "Only for a server with a private CA."),
        Entry("certificates", Lines, "Accept only these certificates", "SHA-256 fingerprints, one per line. Default: any certificate of a trusted CA."),
        Entry("client_certificate", SecretLines, "Client certificate with its key (PEM)", ""),
        Entry("passphrase", Secret, "Passphrase of the certificate", "Used once, and not stored."),
    ]),
    ("Encryption and temporary credentials", &[
        Entry("encryption", Line, "Server-side encryption", "AES256, aws:kms or aws:kms:dsse. Default: the bucket's setting."),
        Entry("kms_key", Line, "KMS key", "Its id, ARN or alias."),
        Entry("session_token", Secret, "Session token", ""),
    ]),
    ("Edges or proxy", &[
        Entry("edges", Line, "Connect through these Edges", "Their names, separated by commas, in the order in which they are tried. Default: the nodes connect directly."),
        Entry("proxy", Line, "HTTP proxy", "Such as http://proxy.example.org:3128."),
        Entry("proxy_user", Line, "Proxy user", ""),
        Entry("proxy_password", Secret, "Proxy password", ""),
    ]),
    ("Outages and maintenance", &[
        Entry("retry_for", Line, "While the site is down, let files wait for", "Such as 12h. Default: files are retried like other steps, and then fail."),
        Entry("maintenance", Line, "Maintenance windows", "Such as Sun 02:00-04:00 or 2027-01-09 22:00-06:00, separated by commas. Files wait until a window ends."),
        Entry("time_zone", Line, "Time zone of the windows", "Such as Europe/Berlin. Default: UTC."),
    ]),
    ("Limits", &[
        Entry("passive_ports", Line, "Ports of the server for data connections", "Such as 50000-50100. Default: 1024-65535."),
        Entry("max_connections", Line, "Connections of the whole cluster", "Default: 4 for each node; with data sets, 1 in all."),
        Entry("idle_timeout", Line, "Keep unused connections open for", "Default: 90s. With 0s, each step logs in and out."),
        Entry("files_in_flight", Line, "Files that a step transfers at the same time", "Default over SFTP: 64 to send, 32 to fetch. Otherwise 4."),
        Entry("in_order", Switch, "Transfer files strictly in order", "For partners that wait for a trigger file."),
        Entry("any_order", Switch, "Send files in any order", "Faster over FTPS and HTTPS. The last file of a step still comes last."),
        Entry("max_rate", Line, "Bytes per second per node", "Such as 10 MB. Default: no limit."),
        Entry("timeout", Line, "Time without progress", "Default: 30s."),
    ]),
    ("Mainframes and commands", &[
        Entry("data_sets", Switch, "Names are data sets of z/OS", "A path in the address is then a prefix, such as PROD.SEPA."),
        Entry("before_send", Lines, "Commands before each upload", "One per line, such as SITE RECFM=FB LRECL=80."),
        Entry("after_send", Lines, "Commands for each file that has arrived", "One per line, such as SITE CHMOD 640 /in/{name}."),
        Entry("before_fetch", Lines, "Commands before each download", "One per line, such as SITE RDW."),
    ]),
    ("Unusual servers", &[
        Entry("skip_encryption", Switch, "Do not require encryption", "For servers without SMB 3. Others on the network can then read the files."),
        Entry("skip_checksum", Switch, "Do not read sent files back", "For servers that allow no downloads, or serve each file only once."),
        Entry("skip_temporary_name", Switch, "Write files under their final name", "For servers that allow no renames, or collect every file immediately."),
        Entry("read_back", Switch, "Read files back that were written under their final name", "Not for mailboxes that serve each file only once."),
        Entry("collects_files", Switch, "The partner takes each file as it arrives", "A name can then be used again although the server never shows a file."),
        Entry("skip_size", Switch, "Do not compare sizes", "For servers that report wrong sizes or none."),
        Entry("ignore_times", Switch, "Recognise fetched files by their contents", "For servers that report the current time for every file."),
        Entry("ordered_reads", Switch, "Wait for each read before sending the next", "For servers without random access. Slow over long distances."),
        Entry("skip_epsv", Switch, "Use PASV instead of EPSV", "For servers that hang or disconnect after EPSV."),
        Entry("skip_tls13", Switch, "Use only TLS 1.2", "For servers whose transfers fail with TLS 1.3."),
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

/// The fields of the kinds. A stored value of another kind also gets its field, because saving would otherwise drop it unseen.
pub(super) fn groups(kinds: &[&SiteKind], view: &IntegrationView) -> Vec<InputGroup> {
    let mut values = view.service.as_ref().map(Service::pairs).unwrap_or_default();
    for (_, list) in values.iter_mut().filter(|(name, _)| name == "host_keys" || name == "certificates") {
        *list = list.replace(',', "\n");
    }
    // A command may contain commas.
    if let Some(Service::Site(site)) = &view.service {
        for (name, commands) in
            [("before_send", &site.before_send), ("after_send", &site.after_send), ("before_fetch", &site.before_fetch)]
        {
            values.insert(0, (name.to_owned(), commands.join("\n")));
        }
    }
    values.push(("urls".to_owned(), view.urls.join("\n")));
    values.push(("authorities_pem".to_owned(), view.authorities_pem.clone()));
    let mut groups = Vec::new();
    let mut names = Vec::new();
    for &(title, entries) in GROUPS {
        let mut inputs = Vec::new();
        for (index, &Entry(name, control, label, help)) in entries.iter().enumerate() {
            // A passphrase belongs to the key or certificate before it.
            let field = if name == "passphrase" { entries[index - 1].0 } else { name };
            let kind = kinds.iter().find(|kind| kind.has(field));
            let value = values.iter().find(|(known, _)| known == name).map(|(_, value)| value.clone());
            let value = value.unwrap_or_default();
            let is_stored_secret = view.secret_parts.iter().any(|part| part == name);
            if (kind.is_some() || is_stored_secret || !value.is_empty()) && !names.contains(&name) {
                let (label, help) = kind.and_then(|kind| kind.wording(name)).unwrap_or((label, help));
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

    fn names(kinds: &[&SiteKind], view: &IntegrationView) -> Vec<&'static str> {
        groups(kinds, view).into_iter().flat_map(|group| group.inputs).map(|input| input.name).collect()
    }

    #[test]
    fn every_setting_and_secret_of_a_site_has_one_field() {
        let shown = names(&SiteKind::ALL.iter().collect::<Vec<_>>(), &IntegrationView::default());
        let settings = Settings::of_integration("site").unwrap().fields;
        let all = settings.iter().map(|field| field.name.as_str()).chain(SecretPart::ALL.map(SecretPart::name));
        for name in all.filter(|name| *name != SecretPart::ScimToken.name()) {
            assert_eq!(shown.iter().filter(|one| **one == name).count(), 1, "{name}");
        }
        for name in SiteKind::ALL.iter().flat_map(SiteKind::fields) {
            assert!(shown.contains(&name), "a kind declares {name}, which is no field");
        }
    }

    #[test]
    fn a_stored_setting_of_another_protocol_keeps_its_field() {
        let settings = SiteSettings { region: Some("eu-central-1".into()), ..SiteSettings::default() };
        let view = IntegrationView { service: Some(Service::Site(settings)), ..IntegrationView::default() };
        let shown = names(&[SiteKind::of_scheme("sftp").unwrap()], &view);
        assert!(shown.contains(&"region") && !shown.contains(&"endpoint"), "{shown:?}");
    }
}
