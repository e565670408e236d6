//! The settings that accounts and groups can store. `flotilla-api` declares how users enter each one.

use serde::{Deserialize, Serialize};

use super::AccountSettings;
use super::value::SettingValue;
use crate::files::SharedFolder;
use crate::formats::Feature;
use crate::named::is_default;
use crate::names::{GroupName, IntegrationName};
use crate::partners::declared_folders::DeclaredFolder;
use crate::partners::folder_rights::FolderRights;
use crate::routes::UnroutedFiles;
use crate::transfers::Protocol;

/// An entry has the variant and its type, then:
///
/// - the lookup method, after `find_inherited` if an account without the setting gets it from its groups, and otherwise after `find_own`;
/// - the [`Feature`] that a cluster needs to store the setting, if the previous release cannot read it.
macro_rules! account_settings {
    ($(
        $(#[$comment:meta])*
        $variant:ident($type:ty): $find:ident $lookup:ident $(, $feature:ident)?;
    )*) => {
        /// A single setting. An account has at most one of each kind. Persisted by name and by position: add new ones at the end.
        #[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub enum StoredSetting {
            $($(#[$comment])* $variant($type),)*
        }

        impl StoredSetting {
            /// Whether the setting, in a change, removes the one of its kind.
            pub fn is_empty(&self) -> bool {
                match self {
                    $(Self::$variant(value) => is_default(value),)*
                }
            }

            pub(crate) fn text_bytes(&self) -> usize {
                match self {
                    $(Self::$variant(value) => SettingValue::text_bytes(value),)*
                }
            }

            /// The cluster feature that this setting requires.
            pub(crate) fn feature(&self) -> Option<Feature> {
                $($(if matches!(self, Self::$variant(_)) {
                    return Some(Feature::$feature);
                })?)*
                None
            }
        }

        impl<'a> AccountSettings<'a> {$(
            $(#[$comment])*
            pub fn $lookup(self) -> <$type as SettingValue>::View<'a> {
                let pick = |setting: &'a StoredSetting| if let StoredSetting::$variant(value) = setting { Some(value) } else { None };
                <$type>::view(self.$find(pick))
            }
        )*}
    };
}

account_settings! {
    /// The contact person for the partner.
    Contact(String): find_own contact;
    Notes(String): find_own notes;
    /// Logins are refused from this time on.
    ExpiresMs(Option<u64>): find_inherited expires_ms;
    /// Addresses and networks from which the partner may log in; empty allows all.
    Networks(Vec<String>): find_inherited networks;
    /// The allowed protocols; empty allows all.
    Protocols(Vec<Protocol>): find_inherited protocols;
    /// Rights on folders, inherited by subfolders that have none of their own; empty grants all rights everywhere.
    Rights(Vec<FolderRights>): find_inherited rights;
    /// Groups whose settings apply where the account has none of its own. The first group with a value wins.
    Groups(Vec<GroupName>): find_own groups;
    /// Folders that accounts in a group see among their own files. Only groups have this setting.
    SharedFolders(Vec<SharedFolder>): find_own own_shared_folders;
    /// The maximum number of concurrent SFTP connections and HTTPS transfers combined, per node.
    SessionsMax(Option<u32>): find_inherited sessions_max;
    /// The maximum bytes per second in each direction, per node.
    BytesPerSecond(Option<u64>): find_inherited bytes_per_second;
    /// Protocols that require a one-time code. If empty, see [`asks_for_code`](crate::partners::asks_for_code).
    CodeProtocols(Vec<Protocol>): find_inherited code_protocols;
    /// Uploads are held until this scanner has checked them.
    HoldUntilScanned(Option<IntegrationName>): find_inherited hold_until_scanned;
    /// The partner logs in with an SSH key only; no protocol accepts a password.
    KeysOnly(bool): find_inherited is_keys_only;
    /// The partner's site, which steps name as `{partner.site}`.
    Site(Option<IntegrationName>): find_own site;
    /// The partner's OpenPGP key, which steps name as `{partner.key}`.
    PgpKey(Option<IntegrationName>): find_own pgp_key;
    /// Entries `NAME=VALUE`, which steps name as `{partner.NAME}`.
    Variables(Vec<String>): find_own variables;
    /// The fate of a file that none of the account's routes takes.
    UnroutedFiles(Option<UnroutedFiles>): find_inherited unrouted_files;
    /// Received and sent files stay in the archive for this many days.
    ArchiveDays(Option<u32>): find_inherited archive_days;
    /// The folders that this account or group declares. [`AccountSettings::folders`] adds those of an account's groups.
    Folders(Vec<DeclaredFolder>): find_own own_folders;
    /// Only the account's further logins may log in, and its own name may not.
    LoginsOnly(bool): find_own is_logins_only;
    /// The people who may make links and file requests for the account.
    Links(Option<crate::links::LinkPolicy>): find_inherited links;
    /// Further names under which this login can log in. The first is its name at the old server.
    Aliases(Vec<String>): find_own aliases;
    /// The site at which a password is tried while the login has none.
    PasswordFrom(Option<IntegrationName>): find_own password_from;
    /// No password is tried at the old server from this time on.
    PasswordUntilMs(Option<u64>): find_inherited password_until_ms;
    /// The path under which SFTP and FTPS clients see the top folder. It may contain `{account}` and `{login}`.
    HomePath(String): find_inherited home_path;
    /// The folder in which SFTP and FTPS sessions begin.
    StartFolder(String): find_inherited start_folder;
    /// The server that processes the account's files.
    Flow(Option<crate::Flow>): find_inherited flow;
}

impl StoredSetting {
    /// Whether the setting is a remark for people that has no effect on access.
    pub fn is_free_text(&self) -> bool {
        matches!(self, Self::Contact(_) | Self::Notes(_))
    }
}
