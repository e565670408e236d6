//! The commands that carry edited rows, and the commands that wrap another one because it could not gain fields.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};

use super::HasOldForm;
use super::integrations::OldIntegration;
use super::routes::OldStep;
use crate::{
    AccountName, AdministratorRole, Command, EventAction, EventId, FileStored, GroupName, Integration, IntegrationName,
    KindPattern, LaneName, Password, Priority, PutAccount, PutPartnerGroup, ResolveAnswer, StoreFile, StoredSetting,
};

/// Declares the old commands. The number is the position of the variant in [`Command`], which precedes the fields in the log.
macro_rules! old_commands {
    ($($number:literal $name:ident { $($field:ident: $type:ty),* $(,)? })*) => {
        #[derive(Clone)]
        pub(crate) enum OldCommand {
            $($name { $($field: $type),* },)*
        }

        impl OldCommand {
            /// Appends the encoded command to `bytes`.
            pub(crate) fn encode(&self, bytes: Vec<u8>) -> postcard::Result<Vec<u8>> {
                match self {
                    $(Self::$name { $($field),* } => {
                        let number: u32 = $number;
                        postcard::to_extend(&(number, $($field),*), bytes)
                    })*
                }
            }

            /// Decodes the fields that follow `number`. Returns `None` if the command with this number has no old form.
            pub(crate) fn decode(number: u32, fields: &[u8]) -> postcard::Result<Option<(Self, &[u8])>> {
                match number {
                    $($number => {
                        let (($($field,)*), rest) = postcard::take_from_bytes(fields)?;
                        Ok(Some((Self::$name { $($field),* }, rest)))
                    })*
                    _ => Ok(None),
                }
            }
        }
    };
}

old_commands! {
    9 PutAccount { account: OldPutAccount }
    11 PutAdministrator {
        name: AccountName,
        password_hash: Option<String>,
        role: Option<AdministratorRole>,
        must_change_password: bool,
        now_ms: u64,
    }
    13 PutRoute { account: AccountName, steps: Vec<OldStep>, expected_version: Option<u64> }
    29 ChangeEvents { events: Vec<EventId>, action: OldEventAction, now_ms: u64 }
    31 PutKindRoute {
        account: AccountName,
        kind: KindPattern,
        steps: Vec<OldStep>,
        lane: Option<LaneName>,
        priority: Option<Priority>,
        expected_version: Option<u64>,
    }
    61 PutDelegate {
        name: AccountName,
        password_hash: Option<String>,
        must_change_password: bool,
        accounts: Vec<AccountName>,
        now_ms: u64,
    }
    68 FileStoredFor { account_created_ms: u64, file: Wrapped<14, FileStored> }
    70 StoreFile { account_created_ms: Option<u64>, client_modified_ms: Option<u64>, file: Wrapped<14, FileStored> }
    85 PutAccountWith { account: Wrapped<9, OldPutAccount>, settings: Vec<StoredSetting> }
    86 PutPartnerGroup {
        name: GroupName,
        settings: Vec<StoredSetting>,
        quota_bytes: Option<Option<u64>>,
        quota_files: Option<Option<u64>>,
        expected_version: Option<u64>,
        now_ms: u64,
    }
    88 PutIntegration { name: IntegrationName, integration: OldIntegration, expected_version: Option<u64>, now_ms: u64 }
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct OldPutAccount {
    name: AccountName,
    password_hash: Option<String>,
    enabled: Option<bool>,
    quota_bytes: Option<Option<u64>>,
    quota_files: Option<Option<u64>>,
    expected_version: Option<u64>,
    now_ms: u64,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum OldEventAction {
    Retry { steps: Option<Vec<OldStep>> },
    Discard,
    Cancel,
    Resolve(ResolveAnswer),
    RetryWithCurrentRoute,
}

/// The fields of the command with this number, nested in another command as a string of bytes.
#[derive(Clone)]
pub(crate) struct Wrapped<const NUMBER: u32, T>(T);

impl<const NUMBER: u32, T: Serialize> Serialize for Wrapped<NUMBER, T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&postcard::to_stdvec(&(NUMBER, &self.0)).map_err(ser::Error::custom)?)
    }
}

impl<'de, const NUMBER: u32, T: Deserialize<'de>> Deserialize<'de> for Wrapped<NUMBER, T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match postcard::from_bytes::<(u32, T)>(Deserialize::deserialize(deserializer)?) {
            Ok((number, fields)) if number == NUMBER => Ok(Self(fields)),
            _ => Err(de::Error::custom("the wrapped command is not the expected one")),
        }
    }
}

/// How a command is written to the log.
pub(crate) enum CommandForm {
    /// The command's own fields, in order.
    Positional,
    Old(Box<OldCommand>),
    /// The command carries an edited row, and has no old form that can hold it.
    Named,
}

impl CommandForm {
    pub(crate) fn of(command: &Command) -> Self {
        match old_command(command) {
            None if matches!(command, Command::ChangeSharedRoutes { .. }) => Self::Named,
            None if matches!(command, Command::PutExpectation { .. }) => Self::Named,
            None => Self::Positional,
            Some(old) if Command::from(old.clone()) == *command => Self::Old(Box::new(old)),
            Some(_) => Self::Named,
        }
    }
}

/// Leaves out whatever the old form cannot hold. One match, so that it mirrors the conversion back.
fn old_command(command: &Command) -> Option<OldCommand> {
    let hash = |password: &Option<Password>| password.as_ref().map(Password::to_old_lossy);
    Some(match *command {
        Command::PutAccount(ref put) => {
            let PutAccount { enabled, quota_bytes, quota_files, expected_version, now_ms, .. } = *put;
            let (name, password_hash) = (put.name.clone(), hash(&put.password));
            let account =
                OldPutAccount { name, password_hash, enabled, quota_bytes, quota_files, expected_version, now_ms };
            match put.settings.as_slice() {
                [] => OldCommand::PutAccount { account },
                settings => OldCommand::PutAccountWith { account: Wrapped(account), settings: settings.to_vec() },
            }
        }
        Command::PutPartnerGroup(ref put) => {
            let PutPartnerGroup { name, settings, quota_bytes, quota_files, expected_version, now_ms, .. } =
                put.clone();
            OldCommand::PutPartnerGroup { name, settings, quota_bytes, quota_files, expected_version, now_ms }
        }
        Command::PutAdministrator { ref name, ref password, role, must_change_password, now_ms, .. } => {
            let (name, password_hash) = (name.clone(), hash(password));
            OldCommand::PutAdministrator { name, password_hash, role, must_change_password, now_ms }
        }
        Command::PutDelegate { ref name, ref password, must_change_password, ref accounts, now_ms, .. } => {
            let (name, password_hash, accounts) = (name.clone(), hash(password), accounts.clone());
            OldCommand::PutDelegate { name, password_hash, must_change_password, accounts, now_ms }
        }
        Command::PutRoute { ref account, ref steps, expected_version, .. } => {
            OldCommand::PutRoute { account: account.clone(), steps: steps.to_old_lossy(), expected_version }
        }
        Command::PutKindRoute { ref account, ref kind, ref steps, ref lane, priority, expected_version, .. } => {
            let (account, kind, steps, lane) = (account.clone(), kind.clone(), steps.to_old_lossy(), lane.clone());
            OldCommand::PutKindRoute { account, kind, steps, lane, priority, expected_version }
        }
        Command::ChangeEvents { ref events, ref action, now_ms, .. } => {
            OldCommand::ChangeEvents { events: events.clone(), action: action.to_old_lossy(), now_ms }
        }
        Command::PutIntegration { ref name, ref integration, expected_version, now_ms, .. } => {
            let (name, integration) = (name.clone(), integration.to_old_lossy());
            OldCommand::PutIntegration { name, integration, expected_version, now_ms }
        }
        Command::StoreFile(StoreFile { account_created_ms, client_modified_ms, ref file, .. }) => {
            let file = Wrapped(file.clone());
            match (account_created_ms, client_modified_ms) {
                (Some(account_created_ms), None) => OldCommand::FileStoredFor { account_created_ms, file },
                _ => OldCommand::StoreFile { account_created_ms, client_modified_ms, file },
            }
        }
        _ => return None,
    })
}

impl From<OldCommand> for Command {
    fn from(old: OldCommand) -> Self {
        let password = |hash: Option<String>| hash.map(Password::from_old);
        let put_account = |account: OldPutAccount, settings| {
            let OldPutAccount { name, enabled, quota_bytes, quota_files, expected_version, now_ms, .. } = account;
            let password = password(account.password_hash);
            let unchanged = PutAccount::new(name, now_ms);
            PutAccount { password, enabled, quota_bytes, quota_files, settings, expected_version, ..unchanged }
        };
        match old {
            OldCommand::PutAccount { account } => Self::PutAccount(put_account(account, Vec::new())),
            OldCommand::PutAccountWith { account, settings } => Self::PutAccount(put_account(account.0, settings)),
            OldCommand::PutPartnerGroup { name, settings, quota_bytes, quota_files, expected_version, now_ms } => {
                let put = PutPartnerGroup { name, settings, quota_bytes, quota_files, expected_version, now_ms };
                Self::PutPartnerGroup(put)
            }
            OldCommand::PutAdministrator { name, password_hash, role, must_change_password, now_ms } => {
                Self::PutAdministrator { name, password: password(password_hash), role, must_change_password, now_ms }
            }
            OldCommand::PutDelegate { name, password_hash, must_change_password, accounts, now_ms } => {
                Self::PutDelegate { name, password: password(password_hash), must_change_password, accounts, now_ms }
            }
            OldCommand::PutRoute { account, steps, expected_version } => {
                Self::PutRoute { account, steps: Vec::from_old(steps), expected_version }
            }
            OldCommand::PutKindRoute { account, kind, steps, lane, priority, expected_version } => {
                Self::PutKindRoute { account, kind, steps: Vec::from_old(steps), lane, priority, expected_version }
            }
            OldCommand::ChangeEvents { events, action, now_ms } => {
                Self::ChangeEvents { events, action: EventAction::from_old(action), now_ms }
            }
            OldCommand::PutIntegration { name, integration, expected_version, now_ms } => {
                Self::PutIntegration { name, integration: Integration::from_old(integration), expected_version, now_ms }
            }
            OldCommand::FileStoredFor { account_created_ms, file: Wrapped(file) } => {
                let account_created_ms = Some(account_created_ms);
                Self::StoreFile(StoreFile { account_created_ms, client_modified_ms: None, file })
            }
            OldCommand::StoreFile { account_created_ms, client_modified_ms, file: Wrapped(file) } => {
                Self::StoreFile(StoreFile { account_created_ms, client_modified_ms, file })
            }
        }
    }
}

impl HasOldForm for EventAction {
    type Old = OldEventAction;

    fn to_old_lossy(&self) -> OldEventAction {
        match self {
            Self::Retry { steps } => OldEventAction::Retry { steps: steps.as_ref().map(Vec::to_old_lossy) },
            Self::Discard => OldEventAction::Discard,
            Self::Cancel => OldEventAction::Cancel,
            Self::Resolve(answer) => OldEventAction::Resolve(*answer),
            Self::RetryWithCurrentRoute => OldEventAction::RetryWithCurrentRoute,
        }
    }

    fn from_old(old: OldEventAction) -> Self {
        match old {
            OldEventAction::Retry { steps } => Self::Retry { steps: steps.map(Vec::from_old) },
            OldEventAction::Discard => Self::Discard,
            OldEventAction::Cancel => Self::Cancel,
            OldEventAction::Resolve(answer) => Self::Resolve(answer),
            OldEventAction::RetryWithCurrentRoute => Self::RetryWithCurrentRoute,
        }
    }
}
