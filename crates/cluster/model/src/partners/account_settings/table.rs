//! The settings that accounts and groups can store. `flotilla-api` declares how users enter each one.

use serde::{Deserialize, Serialize};

use super::AccountSettings;
use super::choices::{LinkPolicy, UnroutedFiles};
use super::value::SettingValue;
use crate::configuration::access::{
    AccessDeclaration, NO_ACCESS_EFFECT, Rule, SetRule, protects_accounts, protects_other,
};
use crate::files::SharedFolder;
use crate::formats::Feature;
use crate::named::is_default;
use crate::names::{GroupName, IntegrationName};
use crate::partners::declared_folders::DeclaredFolder;
use crate::partners::folder_rights::FolderRights;
use crate::protocol::Protocol;

/// An entry has the variant and its type, then:
///
/// - the lookup method, after `find_inherited` if an account without the setting gets it from its groups, and otherwise after `find_own`;
/// - the [`Feature`] that a cluster needs to store the setting, if the previous release cannot read it;
/// - after `=>`, its name in the record of changes by hand, and its [`AccessDeclaration`].
macro_rules! account_settings {
    ($(
        $(#[$comment:meta])*
        $variant:ident($type:ty): $find:ident $lookup:ident $(, $feature:ident)? => $field:literal, $access:expr;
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

            pub(crate) fn field(&self) -> &'static str {
                match self {
                    $(Self::$variant(_) => $field,)*
                }
            }

            pub(crate) fn value(&self) -> serde_json::Value {
                match self {
                    $(Self::$variant(value) => serde_json::json!(value),)*
                }
            }

            pub(crate) fn access(&self) -> AccessDeclaration {
                Self::access_of(self.field()).unwrap_or(NO_ACCESS_EFFECT)
            }

            pub(crate) fn access_of(field: &str) -> Option<AccessDeclaration> {
                match field {
                    $($field => Some($access),)*
                    _ => None,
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

        impl<'a> AccountSettings<'a> {
            /// The own and the inherited settings.
            pub(super) fn in_force(self) -> impl Iterator<Item = &'a StoredSetting> {
                [$(self.$find(|one: &'a StoredSetting| matches!(one, StoredSetting::$variant(_)).then_some(one)),)*].into_iter().flatten()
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
    Contact(String): find_own contact
        => "contact", protects_accounts(Rule::MailAddresses).open_to_delegates();
    Notes(String): find_own notes
        => "notes", NO_ACCESS_EFFECT.open_to_delegates();
    /// Logins are refused from this time on.
    ExpiresMs(Option<u64>): find_inherited expires_ms
        => "expires_at", protects_accounts(Rule::Expiry).open_to_delegates();
    /// Addresses and networks from which the partner may log in; empty allows all.
    Networks(Vec<String>): find_inherited networks
        => "networks", protects_accounts(Rule::Networks).open_to_delegates();
    /// The allowed protocols; empty allows all.
    Protocols(Vec<Protocol>): find_inherited protocols
        => "protocols", protects_accounts(Rule::Protocols).open_to_delegates();
    /// Rights on folders, inherited by subfolders that have none of their own; empty grants all rights everywhere.
    Rights(Vec<FolderRights>): find_inherited rights
        => "rights", protects_accounts(Rule::Rights).open_to_delegates();
    /// Groups whose settings apply where the account has none of its own. The first group with a value wins.
    Groups(Vec<GroupName>): find_own groups
        => "groups", protects_accounts(Rule::Set(SetRule::Membership)).open_to_delegates();
    /// Folders that accounts in a group see among their own files. Only groups have this setting.
    SharedFolders(Vec<SharedFolder>): find_own own_shared_folders
        => "shared_folders", protects_accounts(Rule::Set(SetRule::Withdrawn));
    /// The maximum number of concurrent SFTP connections and HTTPS transfers combined, per node.
    SessionsMax(Option<u32>): find_inherited sessions_max
        => "sessions_max", NO_ACCESS_EFFECT.open_to_delegates();
    /// The maximum bytes per second in each direction, per node.
    BytesPerSecond(Option<u64>): find_inherited bytes_per_second
        => "bytes_per_second", NO_ACCESS_EFFECT.open_to_delegates();
    /// Protocols that require a one-time code. If empty, see [`asks_for_code`](crate::partners::asks_for_code).
    CodeProtocols(Vec<Protocol>): find_inherited code_protocols
        => "code_protocols", protects_accounts(Rule::CodeProtocols).open_to_delegates();
    /// Uploads are held until this scanner has checked them.
    HoldUntilScanned(Option<IntegrationName>): find_inherited hold_until_scanned
        => "hold_until_scanned", protects_accounts(Rule::Required);
    /// The partner logs in with an SSH key only; no protocol accepts a password.
    KeysOnly(bool): find_inherited is_keys_only
        => "is_keys_only", protects_accounts(Rule::Required).open_to_delegates();
    /// The partner's site, which steps name as `{partner.site}`.
    Site(Option<IntegrationName>): find_own site
        => "site", protects_other(Rule::Set(SetRule::OnlyRemoved));
    /// The partner's OpenPGP key, which steps name as `{partner.key}`.
    PgpKey(Option<IntegrationName>): find_own pgp_key
        => "pgp_key", protects_other(Rule::Set(SetRule::Withdrawn));
    /// Entries `NAME=VALUE`, which steps name as `{partner.NAME}`.
    Variables(Vec<String>): find_own variables
        => "variables", protects_other(Rule::Entries);
    /// The fate of a file that none of the account's routes takes.
    UnroutedFiles(Option<UnroutedFiles>): find_inherited unrouted_files
        => "unrouted_files", NO_ACCESS_EFFECT;
    /// Received and sent files stay in the archive for this many days.
    ArchiveDays(Option<u32>): find_inherited archive_days
        => "archive_days", NO_ACCESS_EFFECT;
    /// The folders that this account or group declares. [`AccountSettings::folders`] adds those of an account's groups.
    Folders(Vec<DeclaredFolder>): find_own own_folders
        => "folders", protects_other(Rule::Set(SetRule::Withdrawn)).open_to_delegates();
    /// Only the account's further logins may log in, and its own name may not.
    LoginsOnly(bool): find_own is_logins_only
        => "is_logins_only", protects_accounts(Rule::Required).open_to_delegates();
    /// The people who may make links and file requests for the account.
    Links(Option<LinkPolicy>): find_inherited links
        => "links", protects_accounts(Rule::Levels(&["off", "staff", "all"]));
    /// Further names under which this login can log in. The first is its name at the old server.
    Aliases(Vec<String>): find_own aliases
        => "aliases", protects_accounts(Rule::Entries);
    /// The site at which a password is tried while the login has none.
    PasswordFrom(Option<IntegrationName>): find_own password_from
        => "password_from", protects_accounts(Rule::Trusted);
    /// No password is tried at the old server from this time on.
    PasswordUntilMs(Option<u64>): find_inherited password_until_ms
        => "password_until_ms", protects_accounts(Rule::Until);
    /// The path under which SFTP and FTPS clients see the top folder. It may contain `{account}` and `{login}`.
    HomePath(String): find_inherited home_path
        => "home_path", NO_ACCESS_EFFECT;
    /// The folder in which SFTP and FTPS sessions begin.
    StartFolder(String): find_inherited start_folder
        => "start_folder", NO_ACCESS_EFFECT;
    /// The server that processes the account's files.
    Flow(Option<crate::Flow>): find_inherited flow
        => "flow", protects_other(Rule::Switch("old"));
    /// A login needs an SSH key and the password together, which only SFTP can check.
    RequiresKeyAndPassword(bool): find_inherited requires_key_and_password, OutsideServers
        => "requires_key_and_password", protects_accounts(Rule::Required).open_to_delegates();
    /// The partner's name on pages and in mails.
    DisplayName(String): find_own display_name, FirstDay
        => "display_name", NO_ACCESS_EFFECT.open_to_delegates();
}

impl StoredSetting {
    /// Whether a group's delegate may change the setting, within the limits of the group.
    pub fn is_open_to_delegates(&self) -> bool {
        self.access().is_open_to_delegates
    }

    /// Whether the setting is free text, which people read.
    pub fn is_free_text(&self) -> bool {
        matches!(self, Self::Contact(_) | Self::Notes(_) | Self::DisplayName(_))
    }
}
