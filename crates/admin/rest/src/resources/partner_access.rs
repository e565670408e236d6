//! Settings that accounts and groups have in common, converted between API documents and log options.

use flotilla_api::{AccessView, FolderRightsView, SharedFolderView, check_rule_folder, from_ms, to_ms};
use flotilla_model::{
    AccountName, AccountOption, AccountOptions, FilePath, FolderRights, IntegrationName, Protocol, SharedFolder, State,
};
use flotilla_ssh_keys::network;
use icu_normalizer::{ComposingNormalizerBorrowed, DecomposingNormalizerBorrowed};
use jiff::Timestamp;

use crate::error::ApiError;

const ASK_FOR_CODES: [Protocol; 2] = [Protocol::Https, Protocol::Sftp];
/// Nodes abort an upload after 30 s without data, and some clients send 256 KiB at a time.
const BYTES_PER_SECOND_MIN: u64 = 20_000;

/// The changes in a request; `None` keeps the previous value.
#[derive(Default)]
pub(super) struct AccessChange {
    pub(super) expires_at: Option<Option<Timestamp>>,
    pub(super) networks: Option<Vec<String>>,
    pub(super) protocols: Option<Vec<Protocol>>,
    pub(super) rights: Option<Vec<FolderRightsView>>,
    pub(super) sessions_max: Option<Option<u32>>,
    pub(super) hold_until_scanned: Option<Option<String>>,
    pub(super) bytes_per_second: Option<Option<u64>>,
    pub(super) code_protocols: Option<Vec<Protocol>>,
    pub(super) is_keys_only: Option<bool>,
}

impl AccessChange {
    pub(super) fn into_options(self) -> Result<Vec<AccountOption>, ApiError> {
        let expires = self.expires_at.map(|at| AccountOption::ExpiresMs(at.map(to_ms)));
        let networks = self.networks.map(|networks| read_networks(&networks)).transpose()?;
        let protocols = self.protocols.map(|protocols| read_protocols("protocols", protocols)).transpose()?;
        let protocols = protocols.map(AccountOption::Protocols);
        let rights = self.rights.map(read_rights).transpose()?;
        if self.sessions_max == Some(Some(0)) {
            let error = ApiError::invalid("sessions_max", "a limit of 0 would block all connections");
            return Err(error.mend("to remove the limit, send null in REST or leave the field blank"));
        }
        if self.bytes_per_second.flatten().is_some_and(|limit| limit < BYTES_PER_SECOND_MIN) {
            let detail = format!("transfers would time out: allow at least {BYTES_PER_SECOND_MIN} bytes per second");
            return Err(ApiError::invalid("bytes_per_second", detail)
                .mend("to remove the limit, send null in REST or leave the field blank"));
        }
        let sessions = self.sessions_max.map(AccountOption::SessionsMax);
        let pace = self.bytes_per_second.map(AccountOption::BytesPerSecond);
        if let Some(other) = self.code_protocols.iter().flatten().find(|one| !ASK_FOR_CODES.contains(one)) {
            let detail = format!("{} does not support one-time codes", other.name());
            return Err(ApiError::invalid("code_protocols", detail).mend("use https or sftp"));
        }
        let code = self.code_protocols.map(|protocols| read_protocols("code_protocols", protocols)).transpose()?;
        let code = code.map(AccountOption::CodeProtocols);
        let scanner =
            self.hold_until_scanned.map(|name| name.as_deref().map(IntegrationName::parse).transpose()).transpose();
        let scanner = scanner.map_err(|error| ApiError::invalid("hold_until_scanned", error.to_string()))?;
        let hold = scanner.map(AccountOption::HoldUntilScanned);
        let keys = self.is_keys_only.map(AccountOption::KeysOnly);
        Ok([expires, networks, protocols, rights, sessions, pace, code, hold, keys].into_iter().flatten().collect())
    }
}

fn read_networks(networks: &[String]) -> Result<AccountOption, ApiError> {
    let read = |text: &String| {
        let wrong = || ApiError::invalid("networks", format!("{text:?} is neither an address nor a network"));
        network(text.trim()).ok_or_else(|| wrong().mend("use a value like 192.0.2.7 or 192.0.2.0/24"))
    };
    // A list of only blank entries must be an error, or it would remove the limit that it was meant to set.
    let has_one = networks.iter().any(|text| !text.trim().is_empty());
    let written = networks.iter().filter(|text| !text.trim().is_empty() || !has_one);
    written.map(read).collect::<Result<_, _>>().map(AccountOption::Networks)
}

fn read_protocols(field: &str, mut protocols: Vec<Protocol>) -> Result<Vec<Protocol>, ApiError> {
    if protocols.contains(&Protocol::Webdav) {
        return Err(ApiError::invalid(field, "WebDAV is part of https").mend("write https"));
    }
    if protocols.contains(&Protocol::Fetch) {
        return Err(ApiError::invalid(field, "partners do not connect by fetch"));
    }
    protocols.sort_by_key(|protocol| protocol.name());
    protocols.dedup();
    Ok(protocols)
}

fn read_rights(folders: Vec<FolderRightsView>) -> Result<AccountOption, ApiError> {
    let mut read: Vec<FolderRights> = Vec::new();
    for FolderRightsView { folder, mut rights } in folders {
        let folder = composed(folder.trim_matches('/'));
        check_rule_folder(&folder).map_err(|error| ApiError::invalid("rights", error))?;
        if !folder.is_empty() {
            FilePath::parse(&folder).map_err(|error| ApiError::invalid("rights", format!("{folder:?}: {error}")))?;
        }
        if read.iter().any(|other| other.folder == folder) {
            let detail = format!("the folder /{folder} is listed twice");
            return Err(ApiError::invalid("rights", detail).mend("give all rights on a folder in one place"));
        }
        rights.sort_unstable();
        rights.dedup();
        read.push(FolderRights { folder, rights });
    }
    read.sort_by(|one, other| one.folder.cmp(&other.folder));
    Ok(AccountOption::Rights(read))
}

/// Normalises a name to NFC, the form in which new names are stored.
fn composed(name: &str) -> String {
    ComposingNormalizerBorrowed::new_nfc().normalize(name).into_owned()
}

/// The path as stored for its owner, so that a share does not duplicate a folder whose name has another Unicode normalisation.
fn as_stored(state: &State, owner: &AccountName, path: &str) -> String {
    let mut names: Vec<String> = Vec::new();
    for name in path.split('/') {
        let above: String = names.iter().flat_map(|name| [name.as_str(), "/"]).collect();
        let decomposed = DecomposingNormalizerBorrowed::new_nfd().normalize(name).into_owned();
        let mut forms = [name.to_owned(), composed(name), decomposed].into_iter();
        let stored = forms.find(|form| state.entry(owner, &format!("{above}{form}")).is_some());
        names.push(stored.unwrap_or_else(|| composed(name)));
    }
    names.join("/")
}

/// Parses the shared folders of a group.
pub(super) fn read_shared_folders(state: &State, folders: Vec<SharedFolderView>) -> Result<AccountOption, ApiError> {
    let wrong = |error: String| ApiError::invalid("shared_folders", error);
    let path = |text: &str| FilePath::parse(text).map_err(|error| wrong(format!("{text:?}: {error}")));
    let mut read: Vec<SharedFolder> = Vec::new();
    for SharedFolderView { name, account, folder, mut rights } in folders {
        check_rule_folder(&name).and(check_rule_folder(&folder)).map_err(wrong)?;
        let name = path(&composed(name.trim()))?;
        if name.as_str().contains('/') {
            return Err(wrong(format!("{:?} has a slash", name.as_str())).mend("use a plain name such as prices"));
        }
        if read.iter().any(|other| other.name == name) {
            return Err(wrong(format!("the name {:?} appears twice", name.as_str())));
        }
        let owner = AccountName::parse(account.trim()).map_err(|error| wrong(format!("{account:?}: {error}")))?;
        rights.sort_unstable();
        rights.dedup();
        let folder = path(&as_stored(state, &owner, path(folder.trim_matches('/'))?.as_str()))?;
        read.push(SharedFolder { name, owner, folder, rights });
    }
    Ok(AccountOption::SharedFolders(read))
}

pub(super) fn show_shared_folder(row: &SharedFolder) -> SharedFolderView {
    let SharedFolder { name, owner, folder, rights } = row;
    let [name, account, folder] = [name.as_str(), owner.as_str(), folder.as_str()].map(str::to_owned);
    SharedFolderView { name, account, folder, rights: rights.clone() }
}

pub(super) fn show_rights(options: AccountOptions<'_>) -> Vec<FolderRightsView> {
    let show = |row: &FolderRights| FolderRightsView { folder: row.folder.clone(), rights: row.rights.clone() };
    options.rights().iter().map(show).collect()
}

/// The effective limits of an account, including those from its groups.
pub(super) fn in_force(state: &State, account: &AccountName) -> AccessView {
    let options = state.options_of(account);
    AccessView {
        expires_at: options.expires_ms().map(from_ms),
        networks: options.networks().to_vec(),
        protocols: options.protocols().to_vec(),
        rights: show_rights(options),
        quota_bytes: state.quota_bytes(account),
        quota_files: state.quota_files(account),
        sessions_max: options.sessions_max(),
        hold_until_scanned: options.hold_until_scanned().map(ToString::to_string),
        bytes_per_second: options.bytes_per_second(),
        code_protocols: options.code_protocols().to_vec(),
        is_keys_only: options.is_keys_only(),
        shared_folders: options.shared_folders().map(show_shared_folder).collect(),
    }
}
