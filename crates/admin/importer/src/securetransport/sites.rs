//! Translates sites. The old server keeps folders, names and actions in a site, so those become settings of `send` and `fetch`.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use flotilla_config::SiteSettings;
use flotilla_routes::Checker;
use serde_json::{Value, json};

use super::accounts::Accounts;
use super::answers::{Answers, Resource};
use super::expression::Scope;
use super::fields::{Fields, abridged, list_of, text_of};
use crate::draft::{Draft, Table, table};
use crate::names::Names;
use crate::report::{Finding, Obstacle, impossible, undecided};

const WITHOUT_EFFECT: &str = "name account type protocol transferType accessLevel default *ufferSize blockSize \
    tcpNoDelay connectionIdleTimeout password usePasswordExpr fips?*s";
const ALGORITHMS: [&str; 5] = ["cipherSuites", "allowedMacs", "keyExchangeAlgorithms", "publicKeys", "protocols"];
const OF_SENDING: &str = "uploadFolder* uploadCommand postTransmissionActions.*Out";
const OF_FETCHING: &str = "download* postTransmissionActions.*In";
const OF_BOTH: &str = "transferMode siteCommand";

/// A site that is in the file.
pub(super) struct Site<'a> {
    name: String,
    object: &'a Value,
    /// Whether the address names the server's root. Otherwise it names the login folder.
    is_absolute: bool,
}

/// The sites by the old names of their account and of themselves.
pub(super) struct Sites<'a>(BTreeMap<(&'a str, &'a str), Result<Site<'a>, Obstacle>>);

impl<'a> Sites<'a> {
    pub(super) fn get(&self, account: &'a str, name: &'a str) -> Result<&Site<'a>, Obstacle> {
        let found = self.0.get(&(account, name)).map(|site| site.as_ref().map_err(Clone::clone));
        let site = found.unwrap_or_else(|| undecided(format!("the account {account} has no such site")));
        site.map_err(|obstacle| obstacle.within(&format!("site {name}")))
    }
}

fn scheme(object: &Value, fields: &mut Fields<'_>) -> Result<&'static str, Obstacle> {
    match (text_of(object, "type"), fields.flag("isSecure")) {
        ("ssh", _) => Ok("sftp"),
        ("ftp", true) => Ok("ftpes"),
        ("http", true) => Ok("https"),
        ("ftp" | "http", false) => impossible("it uses no TLS, and Flotilla connects only with encryption"),
        ("as2", _) => undecided("set the partner up with `flotilla as2`"),
        ("folder", _) => undecided("it is a folder on the old server: use a file:// site on a share of all nodes"),
        ("pesit", _) => impossible("Flotilla does not speak PeSIT"),
        ("cd", _) => impossible("Flotilla does not speak Connect:Direct"),
        (other, _) => impossible(format!("Flotilla has no site of the type {other:?}, and runs no plug-ins")),
    }
}

/// Reads a SHA-256 fingerprint in Base64, or in hexadecimal digits with or without colons.
fn host_key(fingerprint: &str) -> Option<String> {
    let digits = ["SHA256:", "SHA-256:"].iter().find_map(|prefix| fingerprint.strip_prefix(prefix));
    let digits = digits.unwrap_or(fingerprint).trim();
    let bytes = hex::decode(digits.replace(':', "")).ok();
    let bytes = bytes.or_else(|| STANDARD_NO_PAD.decode(digits.trim_end_matches('=')).ok())?;
    (bytes.len() == 32).then(|| format!("SHA256:{}", STANDARD_NO_PAD.encode(bytes)))
}

fn address(scheme: &str, fields: &mut Fields<'_>, is_absolute: bool) -> Result<String, Obstacle> {
    let host = fields.text("host").trim();
    let port = fields.number("port");
    let is_plain = !host.is_empty() && host.chars().all(|one| one.is_ascii_alphanumeric() || ".-_:".contains(one));
    let Some(port) = port.filter(|_| is_plain && !fields.flag("useUri")) else {
        return undecided("it has no fixed host and port");
    };
    let host = if host.contains(':') { format!("[{host}]") } else { host.to_owned() };
    Ok(format!("{scheme}://{host}:{port}{}", if is_absolute { "/" } else { "" }))
}

/// The settings for trust in the server. Their doubts do not keep the site out of the file.
fn trust(scheme: &str, fields: &mut Fields<'_>, finding: &mut Finding) -> Option<Vec<String>> {
    let is_verified = fields.flag("verifyFinger");
    let fingerprint = fields.text("fingerPrint");
    let key = host_key(fingerprint).filter(|_| is_verified);
    if scheme == "sftp" && key.is_none() {
        finding.ask("it has no verified SHA-256 host key: confirm one with the partner, and set host_keys");
    }
    if !fields.flag("verifyCert") && scheme != "sftp" {
        finding.ask("the old server does not verify the certificate, and Flotilla does: run `flotilla site test`");
    }
    for list in ALGORITHMS {
        let names = fields.text(list).to_ascii_lowercase();
        if scheme == "sftp" && ["cbc", "sha1", "md5", "arcfour"].iter().any(|old| names.contains(old)) {
            finding.ask(format!("{list} allows old algorithms: the site may need older_algorithms"));
        }
    }
    match scheme {
        "https" => finding.ask("Flotilla speaks WebDAV to this address, not SecureTransport's own HTTP dialect"),
        "ftpes" => finding.note("it is written with explicit TLS"),
        _ => {}
    }
    key.map(|key| vec![key])
}

fn check(urls: &[String], settings: &Table) -> Result<(), Obstacle> {
    let settings = Value::Object(settings.clone());
    let typed: SiteSettings = serde_json::from_value(settings.clone()).or_else(|error| undecided(error.to_string()))?;
    flotilla_sites::check_site(urls, &typed).or_else(|(field, problem)| undecided(format!("{field}: {problem}")))?;
    let errors = [Checker::default().urls(urls, &[]), Checker::default().settings("site", &settings, &[])];
    errors.iter().flatten().next().map_or(Ok(()), |error| undecided(format!("{}: {}", error.field, error.message)))
}

fn write<'a>(
    object: &'a Value,
    name: String,
    finding: &mut Finding,
    draft: &mut Draft<'_>,
) -> Result<Site<'a>, Obstacle> {
    let mut fields = Fields::of(object);
    let scheme = scheme(object, &mut fields)?;
    let folder = [text_of(object, "uploadFolder"), text_of(object, "downloadFolder")].concat();
    let is_absolute = folder.starts_with('/');
    let mut urls = vec![address(scheme, &mut fields, is_absolute)?];
    let mut others: Vec<&Value> = list_of(object, "alternativeAddresses").iter().collect();
    others.sort_by_key(|other| other["position"].as_i64());
    for other in others {
        urls.push(address(scheme, &mut Fields::of(other), is_absolute)?);
    }
    let user = fields.text("userName");
    if user.contains("${") || Fields::of(object).flag("usePasswordExpr") {
        return undecided("its login comes from an expression");
    }
    let mut settings = table(json!({
        "user": Some(user).filter(|user| !user.is_empty()),
        "host_keys": trust(scheme, &mut fields, finding),
        "max_connections": fields.number("maxConcurrentConnection").filter(|count| *count > 0),
        "timeout": fields.number("socketTimeout").filter(|seconds| *seconds > 0).map(|seconds| format!("{seconds}s")),
        "skip_epsv": fields.text("preferredMethod") == "PASV",
        // The old server writes each file under its final name, so the partner may allow nothing else.
        "skip_temporary_name": true,
    }));
    check(&urls, &settings)?;
    settings.insert("urls".to_owned(), json!(urls));
    let key_part = if scheme == "sftp" { "private_key" } else { "client_certificate" };
    let parts = [("password", fields.flag("usePassword")), (key_part, !fields.text("clientCertificate").is_empty())];
    for (part, _) in parts.into_iter().filter(|(_, is_used)| *is_used) {
        let (secret, reference) = draft.secret(&format!("{part} {name}"), None);
        settings.insert(part.to_owned(), reference);
        finding.ask(format!("the old server does not reveal the {part}: give it to `apply` as {secret}"));
    }
    for patterns in [WITHOUT_EFFECT, OF_SENDING, OF_FETCHING, OF_BOTH, "alternativeAddresses"] {
        fields.ignore(patterns);
    }
    // `AUTO_DETECT` is the default.
    if matches!(&text_of(object, "transferMode").to_ascii_uppercase()[..], "AUTO_DETECT" | "") {
        finding.ask(
            "with transferMode = AUTO_DETECT, the old server transfers text files as text, and Flotilla changes no \
             line endings: add a `convert` step if the receiver needs it",
        );
    }
    fields.expect("uploadPermissions", &["644", "0644"]);
    fields.expect("requestMode", &["GET"]);
    fields.report(finding);
    finding.written_as.push(draft.put(&["sites", &name], settings));
    let site = Site { name, object, is_absolute };
    site.report_use(finding, draft.options.time_zone.as_deref());
    Ok(site)
}

pub(super) fn translate<'a>(answers: &'a Answers, accounts: &Accounts<'_>, draft: &mut Draft<'_>) -> Sites<'a> {
    let mut names = Names::default();
    if let Some(source) = &draft.options.password_source {
        names.reserve(source.site.as_str());
    }
    let mut sites = BTreeMap::new();
    for object in answers.all(Resource::Sites) {
        let account = text_of(object, "account");
        let old_name = text_of(object, "name");
        let mut finding = Finding::about(format!("site {old_name} of {account}"));
        let site = match accounts.new_name(account) {
            Some(owner) => write(object, names.derive(&format!("{owner} {old_name}")), &mut finding, draft),
            None => undecided("its account is not imported"),
        };
        if let Err(obstacle) = &site {
            finding.add(obstacle);
        }
        draft.report.add(finding);
        sites.insert((account, old_name), site);
    }
    Sites(sites)
}

impl Site<'_> {
    pub(super) fn access_level(&self) -> &str {
        text_of(self.object, "accessLevel")
    }

    /// Reports the settings that would keep a step from using the site, also if no step does.
    fn report_use(&self, finding: &mut Finding, time_zone: Option<&str>) {
        let scope = Scope::without_file(text_of(self.object, "account"), time_zone);
        // Without a folder or a pattern, the direction is probably unused, so only its actions are reported.
        let actions = |patterns| {
            let mut fields = self.fields(patterns);
            fields.ignore("upload* download* *.doAs* *.deleteOnSuccessIn");
            fields.finish()
        };
        let sending = match text_of(self.object, "uploadFolder") {
            "" => actions(OF_SENDING),
            _ => self.send(&Scope { is_original: true, has_extension: Some(true), ..scope }, "", "").map(drop),
        };
        let fetching = match text_of(self.object, "downloadPattern") {
            "" => actions(OF_FETCHING),
            _ => self.fetch(&scope).map(drop),
        };
        for obstacle in [sending.err(), fetching.err()].iter().flatten() {
            finding.add(obstacle);
        }
    }

    fn fields(&self, patterns: &str) -> Fields<'_> {
        let mut fields = Fields::of(self.object).split_off(&format!("{patterns} {OF_BOTH}"));
        fields.expect("transferMode", &["BINARY", "AUTO_DETECT"]);
        fields
    }

    /// The folder of a step is always below the site's address.
    fn folder(&self, template: &str) -> Result<Option<String>, Obstacle> {
        if template.starts_with('/') != self.is_absolute {
            return undecided(format!("the folder {:?} mixes absolute and relative paths", abridged(template)));
        }
        Ok(Some(template.trim_matches('/').to_owned()).filter(|folder| !folder.is_empty() && folder != "."))
    }

    /// A `send` step. `folder` and `name` are the expressions of the old step, which replace those of the site.
    pub(super) fn send(&self, scope: &Scope<'_>, folder: &str, name: &str) -> Result<Table, Obstacle> {
        let mut fields = self.fields(OF_SENDING);
        let own_scope = Scope { current: Some("stenv.target"), ..*scope };
        let own_folder = fields.text("uploadFolder");
        let own_name = fields.text("postTransmissionActions.doAsOut");
        let folder = match fields.flag("uploadFolderOverridable") && !folder.is_empty() {
            true => scope.template(folder)?,
            false => own_scope.template(own_folder)?,
        };
        let name = if name.is_empty() { own_scope.name(own_name)? } else { scope.name(name)? };
        fields.expect("uploadCommand", &["STOR"]);
        fields.finish()?;
        let name = Some(name).filter(|name| !name.is_empty());
        Ok(table(
            json!({"type": "send", "site": self.name, "folder": self.folder(&folder)?, "name": name, "replaces": true}),
        ))
    }

    /// A `fetch` step without its destination.
    pub(super) fn fetch(&self, scope: &Scope<'_>) -> Result<Table, Obstacle> {
        let mut fields = self.fields(OF_FETCHING);
        let mut read = |path: &str| match (fields.text(path), fields.flag(&format!("{path}AdvancedExpressionEnabled")))
        {
            (text, false) if text.contains("${") => {
                undecided(format!("{path} has an expression, which is switched off"))
            }
            (text, _) => scope.template(text),
        };
        let folder = read("downloadFolder")?;
        let pattern = read("downloadPattern")?;
        if pattern.is_empty() || pattern.contains(['[', ',']) {
            return undecided("downloadPattern is empty, or has more than * and ?");
        }
        let deletes = fields.flag("postTransmissionActions.deleteOnSuccessIn");
        fields.expect("downloadPatternType", &["glob"]);
        fields.finish()?;
        let names = (pattern != "*").then_some([pattern]);
        let folder = self.folder(&folder)?;
        Ok(table(json!({"type": "fetch", "site": self.name, "folder": folder, "names": names, "deletes": deletes})))
    }
}
