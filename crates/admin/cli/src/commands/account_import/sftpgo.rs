//! The users in the JSON backup of an `SFTPGo` server (*Maintenance*, *Backup*).

use std::collections::BTreeMap;

use flotilla_api::{AccountChange, FolderRightsView};
use flotilla_model::{Protocol, Right};
use jiff::Timestamp;
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::records::Record;

#[derive(Deserialize)]
struct Backup {
    users: Option<Vec<User>>,
}

#[derive(Deserialize)]
struct User {
    username: String,
    /// 1: the user may log in.
    #[serde(default)]
    status: i64,
    password: Option<String>,
    public_keys: Option<Vec<String>>,
    /// 0: no limit.
    #[serde(default)]
    quota_size: i64,
    #[serde(default)]
    quota_files: i64,
    /// In milliseconds since 1970; 0: never.
    #[serde(default)]
    expiration_date: i64,
    email: Option<String>,
    description: Option<String>,
    permissions: Option<BTreeMap<String, Vec<String>>>,
    virtual_folders: Option<Vec<IgnoredAny>>,
    groups: Option<Vec<Group>>,
    #[serde(default)]
    max_sessions: u32,
    /// In kB per second.
    #[serde(default)]
    upload_bandwidth: i64,
    #[serde(default)]
    download_bandwidth: i64,
    #[serde(default)]
    filters: Filters,
}

#[derive(Deserialize)]
struct Group {
    name: String,
}

#[derive(Default, Deserialize)]
struct Filters {
    allowed_ip: Option<Vec<String>>,
    denied_ip: Option<Vec<String>>,
    /// Any of SSH, FTP, DAV and HTTP.
    denied_protocols: Option<Vec<String>>,
    denied_login_methods: Option<Vec<String>>,
    file_patterns: Option<Vec<IgnoredAny>>,
    access_time: Option<Vec<IgnoredAny>>,
    two_factor_protocols: Option<Vec<IgnoredAny>>,
    #[serde(default)]
    max_upload_file_size: i64,
}

fn is_set<T>(list: Option<&Vec<T>>) -> bool {
    list.is_some_and(|list| !list.is_empty())
}

impl Filters {
    fn denies(&self, method: &str) -> bool {
        self.denied_login_methods.iter().flatten().any(|denied| denied == method)
    }

    /// Access restrictions that Flotilla has no equivalent for. Dropping them would give the account more access than before.
    fn lost_limits(&self) -> Vec<&'static str> {
        let is_known = |name: &String| ["SSH", "FTP", "DAV", "HTTP"].contains(&name.as_str());
        let denies_other = self.denies("publickey") || (self.denies("password-over-SSH") && !self.denies("password"));
        let lost = [
            (is_set(self.denied_ip.as_ref()), "denied_ip"),
            (!self.denied_protocols.iter().flatten().all(is_known), "denied_protocols"),
            (denies_other, "denied_login_methods"),
            (is_set(self.file_patterns.as_ref()), "file_patterns"),
            (is_set(self.access_time.as_ref()), "access_time"),
            (is_set(self.two_factor_protocols.as_ref()), "two_factor_protocols"),
        ];
        lost.into_iter().filter(|(is_lost, _)| *is_lost).map(|(_, name)| name).collect()
    }
}

pub(super) fn users(text: &str) -> (Vec<Record>, Vec<String>) {
    let refusal = |user: &User| {
        let lost = user.filters.lost_limits().join(", ");
        let advice = "remove that from the file, and restrict the account in another way";
        (!lost.is_empty()).then(|| format!("user {}: Flotilla cannot enforce {lost}: {advice}", user.username))
    };
    match serde_json::from_str::<Backup>(text) {
        Ok(Backup { users: Some(users) }) => {
            let problems = users.iter().filter_map(refusal).collect();
            (users.into_iter().map(record).collect(), problems)
        }
        Ok(_) => (Vec::new(), vec!["the JSON has no \"users\": expected an SFTPGo backup".to_owned()]),
        Err(error) => (Vec::new(), vec![format!("this is not an SFTPGo backup: {error}")]),
    }
}

fn record(user: User) -> Record {
    let limit = |value: i64| u64::try_from(value).ok().filter(|value| *value > 0).map(Some);
    let text = |text: Option<String>| text.filter(|text| !text.is_empty());
    let expires = (user.expiration_date > 0).then(|| Timestamp::from_millisecond(user.expiration_date).ok()).flatten();
    let denied = user.filters.denied_protocols.as_deref().unwrap_or_default();
    let allowed = protocols(denied);
    let has_without = |given: &str, missing: &str| {
        let has = |list: &[String], name: &str| list.iter().any(|permission| permission == name);
        user.permissions
            .iter()
            .flat_map(BTreeMap::values)
            .any(|list| has(list, given) && !has(list, missing) && !has(list, "*"))
    };
    let lost = [
        (has_without("upload", "overwrite"), "the ban on overwriting"),
        (
            has_without("delete_files", "delete_dirs") || has_without("rename_files", "rename_dirs"),
            "the difference between rights on files and on folders",
        ),
        (is_set(user.virtual_folders.as_ref()), "virtual folders"),
        (user.upload_bandwidth > 0 || user.download_bandwidth > 0, "bandwidth"),
        (user.filters.max_upload_file_size > 0, "the maximum file size"),
        (
            denied.iter().filter(|name| ["HTTP", "DAV"].contains(&name.as_str())).count() == 1,
            "the difference between HTTP and WebDAV",
        ),
    ];
    let lost: Vec<&str> = lost.into_iter().filter(|(is_lost, _)| *is_lost).map(|(_, what)| what).collect();
    let change = AccountChange {
        password_hash: text(user.password),
        is_enabled: (user.status != 1 || allowed.is_empty()).then_some(false),
        is_keys_only: user.filters.denies("password").then_some(true),
        sessions_max: (user.max_sessions > 0).then_some(Some(user.max_sessions)),
        groups: user.groups.map(|groups| groups.into_iter().map(|group| group.name).collect()),
        quota_bytes: limit(user.quota_size),
        quota_files: limit(user.quota_files),
        contact: text(user.email),
        notes: text(user.description),
        expires_at: expires.map(Some),
        networks: user.filters.allowed_ip.filter(|networks| !networks.is_empty()),
        protocols: (1..3).contains(&allowed.len()).then_some(allowed),
        rights: rights(user.permissions.unwrap_or_default()),
        ..AccountChange::default()
    };
    Record {
        place: format!("user {}", user.username),
        name: user.username,
        change,
        public_keys: user.public_keys.unwrap_or_default(),
        remarks: if lost.is_empty() { Vec::new() } else { vec![format!("not imported: {}", lost.join(", "))] },
    }
}

/// Which of the three encrypted protocols are not denied.
fn protocols(denied: &[String]) -> Vec<Protocol> {
    let is_denied = |name: &str| denied.iter().any(|other| other == name);
    let ours = [
        (Protocol::Https, is_denied("HTTP") && is_denied("DAV")),
        (Protocol::Sftp, is_denied("SSH")),
        (Protocol::Ftps, is_denied("FTP")),
    ];
    ours.iter().filter(|(_, is_denied)| !is_denied).map(|(protocol, _)| *protocol).collect()
}

/// `None` means that everything is allowed. Permissions for operations that Flotilla lacks, such as changing owners, are ignored.
fn rights(permissions: BTreeMap<String, Vec<String>>) -> Option<Vec<FolderRightsView>> {
    let right = |permission: &str| match permission {
        "list" => Some(Right::List),
        "download" => Some(Right::Read),
        "upload" => Some(Right::Write),
        "delete" | "delete_files" => Some(Right::Delete),
        "rename" | "rename_files" => Some(Right::Rename),
        _ => None,
    };
    let folder = |(folder, permissions): (String, Vec<String>)| {
        let has_all = permissions.iter().any(|permission| permission == "*");
        let given = |one: &Right| has_all || permissions.iter().any(|permission| right(permission) == Some(*one));
        let rights = Right::ALL.into_iter().filter(given).collect();
        FolderRightsView { folder: folder.trim_matches('/').to_owned(), rights }
    };
    let folders: Vec<_> = permissions.into_iter().map(folder).collect();
    folders.iter().any(|folder| folder.rights != Right::ALL).then_some(folders)
}

#[cfg(test)]
mod tests {
    use super::super::records::read;
    use super::*;

    #[test]
    fn users_keep_the_settings_that_have_an_equivalent() {
        let backup = r#"{"version": 17, "users": [
            {"id": 1, "status": 1, "username": "ann", "password": "$2y$04$abcdefghijklmnopqrstuujydOTSfIH/d5oUHpsygqV5X9xJLQc6e", "quota_size": 1000, "quota_files": 0,
             "permissions": {"/": ["*"]}, "home_dir": "/srv/ann",
             "public_keys": ["ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILM+rvN+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti"],
             "filters": {"allowed_ip": ["192.0.2.0/24"], "denied_protocols": ["SSH", "FTP"]}},
            {"id": 2, "status": 1, "username": "bob", "expiration_date": 1000, "permissions": {"/": ["list", "download", "chmod"], "/in": ["*"]}}
        ]}"#;
        let users = read(backup).unwrap();
        let [ann, bob] = users.as_slice() else { panic!("{users:?}") };
        assert_eq!(
            (ann.change.quota_bytes, ann.change.quota_files, ann.change.is_enabled),
            (Some(Some(1000)), None, None)
        );
        assert_eq!(
            (ann.public_keys.len(), ann.change.networks.as_deref()),
            (1, Some(&["192.0.2.0/24".to_owned()][..]))
        );
        assert_eq!((&ann.change.rights, &ann.change.protocols), (&None, &Some(vec![Protocol::Https])));
        assert!(ann.change.password_hash.is_some() && ann.remarks.is_empty(), "{:?}", ann.remarks);
        assert_eq!(bob.change.expires_at, Some(Timestamp::from_second(1).ok()));
        let rights: Vec<_> = bob.change.rights.iter().flatten().map(ToString::to_string).collect();
        assert_eq!(rights, ["/=download-only", "/in=all"]);
        assert!(read(r#"{"folders": []}"#).unwrap_err()[0].contains("no \"users\""));
    }

    #[test]
    fn no_user_gains_access_through_the_import() {
        let user = |more: &str| read(&format!(r#"{{"users": [{{"username": "ann", "status": 1, {more}}}]}}"#));
        let change = |more: &str| user(more).unwrap().remove(0).change;
        assert_eq!(change(r#""filters": {"denied_protocols": ["SSH", "FTP", "DAV", "HTTP"]}"#).is_enabled, Some(false));
        assert_eq!(change(r#""filters": {"denied_login_methods": ["password"]}"#).is_keys_only, Some(true));
        assert_eq!(change(r#""groups": [{"name": "banks", "type": 1}]"#).groups, Some(vec!["banks".to_owned()]));
        let refused = user(r#""filters": {"denied_ip": ["192.0.2.0/24"], "file_patterns": [{}]}"#).unwrap_err();
        assert!(refused[0].contains("user ann: Flotilla cannot enforce denied_ip, file_patterns"), "{refused:?}");
    }
}
