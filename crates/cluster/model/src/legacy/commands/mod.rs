//! The old forms of commands that have gained fields. Most additions were twins of an earlier command, or wrapped one.

mod conversion;
mod named_twins;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};

use super::integrations::OldIntegration;
use super::routes::OldStep;
use crate::administrators::AdministratorRole;
use crate::command::EncodedCommand;
use crate::encryption::Ciphertext;
use crate::ids::{EventId, Sha256};
use crate::members::{MemberRole, ZoneName};
use crate::names::{AccountName, GroupName, IntegrationName, KindPattern, LaneName};
use crate::partners::StoredSetting;
use crate::payload::Payload;
use crate::queue::Priority;
use crate::trust::Authority;
use crate::{FileStored, ParameterChange, ResolveAnswer};

pub(crate) use conversion::CommandForm;
pub(crate) use named_twins::NamedTwin;

/// The changes of a run that only old logs contain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LegacyRunChange {
    /// The one file with an unknown outcome was definitely not delivered.
    NotDelivered,
    /// A download is starting, or has failed.
    DownloadingOne { path: Option<String> },
}

/// Declares the old commands. The number precedes the fields in the log.
macro_rules! old_commands {
    ($($number:literal $name:ident { $($field:ident: $type:ty),* $(,)? })*) => {
        #[derive(Clone)]
        pub(crate) enum OldCommand {
            $($name { $($field: $type),* },)*
        }

        impl OldCommand {
            /// Appends the encoded command to `bytes`.
            pub(crate) fn encode(&self, bytes: Vec<u8>) -> Result<Vec<u8>, crate::PositionalWriteError> {
                match self {
                    $(Self::$name { $($field),* } => {
                        let number: u32 = $number;
                        postcard::serialize_with_flavor(&(number, $($field),*), bytes)
                    })*
                }
            }

            /// Decodes the fields that follow `number`. Returns `None` if the command with this number has no old form.
            pub(crate) fn decode(number: u32, fields: &[u8]) -> Result<Option<(Self, &[u8])>, crate::PositionalReadError> {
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
    3 AdmitMember { member: OldAdmitMember }
    8 SetParameter { change: ParameterChange, changed_by: String, now_ms: u64 }
    9 PutAccount { account: OldPutAccount }
    11 PutAdministrator {
        name: AccountName,
        password_hash: Option<String>,
        role: Option<AdministratorRole>,
        must_change_password: bool,
        now_ms: u64,
    }
    13 PutRoute { account: AccountName, steps: Vec<OldStep>, expected_version: Option<u64> }
    14 FileStored { file: FileStored }
    29 ChangeEvents { events: Vec<EventId>, action: OldEventAction, now_ms: u64 }
    31 PutKindRoute {
        account: AccountName,
        kind: KindPattern,
        steps: Vec<OldStep>,
        lane: Option<LaneName>,
        priority: Option<Priority>,
        expected_version: Option<u64>,
    }
    34 SetParameters { changes: Vec<ParameterChange>, changed_by: String, now_ms: u64 }
    61 PutDelegate {
        name: AccountName,
        password_hash: Option<String>,
        must_change_password: bool,
        accounts: Vec<AccountName>,
        now_ms: u64,
    }
    68 FileStoredFor { account_created_ms: u64, file: Wrapped<14, FileStored> }
    70 StoreFile { account_created_ms: Option<u64>, client_modified_ms: Option<u64>, file: Wrapped<14, FileStored> }
    83 WithContents { contents: Payload, command: EncodedCommand }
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
    107 WithEncryptedContents { ciphertext: Ciphertext, carried: Option<Payload>, command: EncodedCommand }
    112 AdmitMemberInZone { member: OldAdmitMember, zone: ZoneName }
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct OldAdmitMember {
    token: Option<Sha256>,
    name: String,
    role: MemberRole,
    mesh_address: String,
    admin_url: String,
    transfer_url: String,
    authority: Authority,
    now_ms: u64,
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
        serializer.serialize_bytes(&postcard::to_vec(&(NUMBER, &self.0)).map_err(ser::Error::custom)?)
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
