//! The source of a node's root key, as the node file, the environment and the command line name it. Nothing here reads a key.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use crate::host::check_authority;
use crate::node_keys::{self, *};
use crate::problem::{ConfigError, Mismatch, Problem};
use crate::toml_text::parse_toml;

/// All keys of the root key begin with this text.
const PREFIX: &str = "node.root_key_";
const SOURCES: [&str; 4] = [ROOT_KEY_FILE, ROOT_KEY_CREDENTIAL, ROOT_KEY_COMMAND, ROOT_KEY_VAULT];
const VAULT_DETAILS: [&str; 5] = [
    ROOT_KEY_VAULT_KEY,
    ROOT_KEY_VAULT_TOKEN_FILE,
    ROOT_KEY_VAULT_CA_FILE,
    ROOT_KEY_VAULT_MOUNT,
    ROOT_KEY_VAULT_NAMESPACE,
];

/// Where a node gets the key that protects its cluster secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RootKeySource {
    File(PathBuf),
    /// The name of a file in `$CREDENTIALS_DIRECTORY`.
    Credential(String),
    /// A program that prints the key.
    Command {
        program: PathBuf,
        arguments: Vec<String>,
    },
    Vault(Box<VaultTransit>),
}

/// A key in the transit engine of a Vault server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VaultTransit {
    /// Scheme, host and port, without a trailing slash.
    pub url: String,
    pub key: String,
    pub token_file: PathBuf,
    /// If it is not set, the operating system's CAs apply.
    pub ca_file: Option<PathBuf>,
    pub mount: String,
    pub namespace: Option<String>,
}

impl VaultTransit {
    /// Whether the URL names this host, such as the listener of a Vault agent.
    pub fn is_loopback(&self) -> bool {
        self.url.split_once("://").is_some_and(|(_, authority)| is_loopback(authority))
    }
}

impl RootKeySource {
    /// Parses the values of keys such as `node.root_key_file`, and ignores other keys. Relative paths are resolved against `folder`.
    pub fn parse(values: &BTreeMap<String, String>, folder: &Path) -> Result<Option<Self>, ConfigError> {
        let mut reader = SourceReader { values, folder, problems: Vec::new() };
        let source = reader.source();
        if reader.problems.is_empty() { Ok(source) } else { Err(ConfigError { problems: reader.problems }) }
    }

    /// The source that the process's environment variables name, regardless of any node file.
    pub fn of_environment(folder: &Path) -> Result<Option<Self>, ConfigError> {
        let value = |key: &&str| Some(((*key).to_owned(), std::env::var(node_keys::environment_name(key)).ok()?));
        Self::parse(&SOURCES.iter().chain(&VAULT_DETAILS).filter_map(value).collect(), folder)
    }

    /// The keys and values that [`Self::parse`] turns into this source.
    pub(crate) fn values(&self) -> Vec<(&'static str, String)> {
        let shown = |path: &PathBuf| path.display().to_string();
        match self {
            Self::File(path) => vec![(ROOT_KEY_FILE, shown(path))],
            Self::Credential(name) => vec![(ROOT_KEY_CREDENTIAL, name.clone())],
            Self::Command { program, arguments } => {
                let program = shown(program);
                let words = std::iter::once(&program).chain(arguments).map(String::as_str);
                vec![(ROOT_KEY_COMMAND, shlex::Quoter::new().allow_nul(true).join(words).unwrap_or_default())]
            }
            Self::Vault(vault) => [
                (ROOT_KEY_VAULT, Some(vault.url.clone())),
                (ROOT_KEY_VAULT_KEY, Some(vault.key.clone())),
                (ROOT_KEY_VAULT_TOKEN_FILE, Some(shown(&vault.token_file))),
                (ROOT_KEY_VAULT_CA_FILE, vault.ca_file.as_ref().map(shown)),
                (ROOT_KEY_VAULT_MOUNT, Some(vault.mount.clone())),
                (ROOT_KEY_VAULT_NAMESPACE, vault.namespace.clone()),
            ]
            .into_iter()
            .filter_map(|(key, value)| Some((key, value?)))
            .collect(),
        }
    }
}

/// Leaves out a command's arguments, which may contain a PIN.
impl fmt::Display for RootKeySource {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) => write!(formatter, "the file {}", path.display()),
            Self::Credential(name) => write!(formatter, "the systemd credential {name}"),
            Self::Command { program, .. } => write!(formatter, "the command {}", program.display()),
            Self::Vault(vault) => write!(formatter, "the key {}/{} of Vault at {}", vault.mount, vault.key, vault.url),
        }
    }
}

struct SourceReader<'a> {
    values: &'a BTreeMap<String, String>,
    folder: &'a Path,
    problems: Vec<Problem>,
}

impl SourceReader<'_> {
    fn source(&mut self) -> Option<RootKeySource> {
        let values = self.values;
        let mut named = SOURCES.into_iter().filter(|key| values.contains_key(*key));
        let first = named.next();
        for other in named {
            let message = format!("{} names a root key too", first.unwrap_or_default());
            self.problems.push(Problem::new(other, message, "keep one source of the root key"));
        }
        if !values.contains_key(ROOT_KEY_VAULT) {
            for key in VAULT_DETAILS.into_iter().filter(|key| values.contains_key(*key)) {
                self.problems.push(Problem::new(key, "no Vault is named", format!("set {ROOT_KEY_VAULT} as well")));
            }
        }
        match first? {
            ROOT_KEY_FILE => self.path(ROOT_KEY_FILE).map(RootKeySource::File),
            ROOT_KEY_CREDENTIAL => self.read(ROOT_KEY_CREDENTIAL, parse_name).map(RootKeySource::Credential),
            ROOT_KEY_COMMAND => self.read(ROOT_KEY_COMMAND, parse_command),
            _ => self.vault().map(|vault| RootKeySource::Vault(Box::new(vault))),
        }
    }

    fn vault(&mut self) -> Option<VaultTransit> {
        for key in [ROOT_KEY_VAULT_KEY, ROOT_KEY_VAULT_TOKEN_FILE] {
            if !self.values.contains_key(key) {
                let example = node_keys::find(key).map_or("", |key| key.example);
                self.problems.push(Problem::new(
                    key,
                    "a value is missing",
                    format!("set a value such as \"{example}\""),
                ));
            }
        }
        let url = self.read(ROOT_KEY_VAULT, parse_url);
        let key = self.read(ROOT_KEY_VAULT_KEY, parse_name);
        let token_file = self.path(ROOT_KEY_VAULT_TOKEN_FILE);
        let ca_file = self.path(ROOT_KEY_VAULT_CA_FILE);
        let mount = self.read(ROOT_KEY_VAULT_MOUNT, parse_names).unwrap_or_else(|| "transit".to_owned());
        let namespace = self.read(ROOT_KEY_VAULT_NAMESPACE, parse_names);
        Some(VaultTransit { url: url?, key: key?, token_file: token_file?, ca_file, mount, namespace })
    }

    fn path(&mut self, key: &str) -> Option<PathBuf> {
        let folder = self.folder;
        self.read(key, |text| match text.trim() {
            "" => Err(Mismatch::new("the path is empty", "write the path of a file")),
            _ => Ok(folder.join(text)),
        })
    }

    fn read<T>(&mut self, key: &str, parse: impl Fn(&str) -> Result<T, Mismatch>) -> Option<T> {
        let parsed = parse(self.values.get(key)?);
        parsed.map_err(|Mismatch { message, remedy }| self.problems.push(Problem::new(key, message, remedy))).ok()
    }
}

/// A name becomes part of a path or a URL, so it must not lead elsewhere.
fn parse_name(text: &str) -> Result<String, Mismatch> {
    let is_plain = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte));
    if !is_plain || text.bytes().all(|byte| byte == b'.') {
        return Err(Mismatch::new(
            format!("\"{text}\" is not a valid name"),
            "use letters, digits and the signs _ - .",
        ));
    }
    Ok(text.to_owned())
}

/// Parses names that are separated by slashes.
fn parse_names(text: &str) -> Result<String, Mismatch> {
    Ok(text.trim_matches('/').split('/').map(parse_name).collect::<Result<Vec<_>, _>>()?.join("/"))
}

fn parse_command(text: &str) -> Result<RootKeySource, Mismatch> {
    const REMEDY: &str =
        "write the absolute path of a program and its arguments, such as /usr/local/bin/fetch-key node-1";
    let words = shlex::split(text).ok_or_else(|| Mismatch::new("a quotation mark is not closed", REMEDY))?;
    match words.split_first() {
        // The service and the command line have different working folders and search paths.
        Some((program, arguments)) if program.starts_with('/') => {
            Ok(RootKeySource::Command { program: program.into(), arguments: arguments.to_vec() })
        }
        _ => Err(Mismatch::new("the command does not begin with an absolute path", REMEDY)),
    }
}

fn parse_url(text: &str) -> Result<String, Mismatch> {
    const REMEDY: &str = "write https://, a host and a port, such as https://vault.example.org:8200";
    let url = text.strip_suffix('/').unwrap_or(text);
    let (scheme, authority) = url.split_once("://").unwrap_or_default();
    if !["https", "http"].contains(&scheme) || authority.contains(['/', '?', '#', '@']) {
        return Err(Mismatch::new("the URL must consist of https://, a host and a port", REMEDY));
    }
    check_authority(authority, 443).map_err(|mismatch| Mismatch::new(mismatch.message, REMEDY))?;
    if scheme == "http" && !is_loopback(authority) {
        return Err(Mismatch::new("http:// would send the token and the key over the network in clear text", REMEDY));
    }
    Ok(url.to_owned())
}

fn is_loopback(authority: &str) -> bool {
    let is_local =
        |host: &str| host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
    check_authority(authority, 443).is_ok_and(|address| is_local(&address.host))
}

/// Replaces the root key's lines in the text of a node file, and keeps all other lines.
pub fn replace_root_key(text: &str, source: Option<&RootKeySource>) -> Result<String, Mismatch> {
    let short = |key: &'static str| key.trim_start_matches("node.");
    let values = source.map(RootKeySource::values).unwrap_or_default();
    let values: Vec<_> = values.into_iter().map(|(key, value)| (short(key), toml::Value::String(value))).collect();
    let mut edited = String::new();
    for line in text.lines().filter(|line| !line.trim_start().starts_with(short(PREFIX))) {
        edited.extend([line, "\n"]);
        if line.split('#').next().is_some_and(|code| code.trim() == "[node]") {
            edited.extend(values.iter().map(|(key, value)| format!("{key} = {value}\n")));
        }
    }
    // TOML has more notations than the loop above knows, so compare the meaning of the result with the intended one.
    let mut intended = parse_toml(text).map_err(|problem| Mismatch::new(problem.message, problem.remedy))?;
    let node = intended.get_mut("node").and_then(toml::Value::as_table_mut);
    let is_complete = node.is_some() || values.is_empty();
    if let Some(node) = node {
        node.retain(|key, _| !key.starts_with(short(PREFIX)));
        node.extend(values.into_iter().map(|(key, value)| (key.to_owned(), value)));
    }
    if !is_complete || parse_toml(&edited).ok() != Some(intended) {
        let remedy = "write the node's keys below a line [node], one key = value per line";
        return Err(Mismatch::new("the root key cannot be changed in this notation", remedy));
    }
    Ok(edited)
}
