//! From where and until when a partner logs in, by which protocols, and what they may do in which folder.

use std::fmt;
use std::str::FromStr;

use flotilla_model::{Protocol, Right};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Rights on a folder and all below it that have no rights of their own.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct FolderRightsView {
    /// Such as `in/orders`; empty: the top folder.
    pub folder: String,
    /// Empty: none.
    #[schema(value_type = Vec<super::schemas::Right>)]
    pub rights: Vec<Right>,
}

/// Limits of an account, by its own settings or those of its groups.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AccessView {
    pub expires_at: Option<Timestamp>,
    /// Empty: all.
    pub networks: Vec<String>,
    /// Empty: all.
    #[schema(value_type = Vec<super::schemas::Protocol>)]
    pub protocols: Vec<Protocol>,
    /// Empty: all rights everywhere.
    pub rights: Vec<FolderRightsView>,
    pub quota_bytes: Option<u64>,
    pub quota_files: Option<u64>,
    /// Most SFTP connections and HTTPS transfers together at a time, on each node.
    #[serde(default)]
    pub sessions_max: Option<u32>,
    /// The scanner that must release each upload before anybody gets it.
    #[serde(default)]
    pub hold_until_scanned: Option<String>,
    /// Most bytes per second in each direction, on each node.
    #[serde(default)]
    pub bytes_per_second: Option<u64>,
    /// Protocols that ask for a one-time code. Empty: SFTP, if the account has a second factor.
    #[serde(default)]
    #[schema(value_type = Vec<super::schemas::Protocol>)]
    pub code_protocols: Vec<Protocol>,
    /// Folders of other accounts among its own.
    #[serde(default)]
    pub shared_folders: Vec<SharedFolderView>,
}

/// A folder of one account that others have among their own.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SharedFolderView {
    /// Its name at the top of the others' files.
    pub name: String,
    /// The account whose folder it is, and whose quota counts.
    pub account: String,
    /// Such as `out/prices`.
    pub folder: String,
    /// The others' rights. Empty: none.
    #[schema(value_type = Vec<super::schemas::Right>)]
    pub rights: Vec<Right>,
}

/// Names for the rights of many partners.
const SETS: [(&str, &[Right]); 4] = [
    ("all", &Right::ALL),
    ("none", &[]),
    ("download-only", &[Right::List, Right::Read]),
    ("upload-only", &[Right::List, Right::Write]),
];

/// As people write it: `out=list,read`, `in=upload-only`.
impl FromStr for FolderRightsView {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (folder, names) = text
            .rsplit_once('=')
            .ok_or_else(|| format!("\"{text}\" names no rights: write something like out=list,read"))?;
        let names = names.trim();
        let right = |name: &str| {
            let known = Right::ALL.into_iter().find(|right| right.name() == name.trim());
            let all = Right::ALL.map(Right::name).join(", ");
            let wrong =
                || format!("\"{name}\" is not a right: there are {all}, or upload-only, download-only, all and none");
            known.ok_or_else(wrong)
        };
        let rights = match SETS.into_iter().find(|(name, _)| *name == names) {
            Some((_, rights)) => rights.to_vec(),
            None => names.split(',').map(right).collect::<Result<_, _>>()?,
        };
        Ok(Self { folder: folder.trim().trim_matches('/').to_owned(), rights })
    }
}

impl fmt::Display for FolderRightsView {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "/{}={}", self.folder, names(&self.rights))
    }
}

fn names(rights: &[Right]) -> String {
    match SETS.into_iter().find(|(_, set)| *set == rights) {
        Some((name, _)) => name.to_owned(),
        None => rights.iter().map(|right| right.name()).collect::<Vec<_>>().join(","),
    }
}

/// As people write it: `prices=bank/out/prices=download-only`.
impl FromStr for SharedFolderView {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let wrong =
            || format!("\"{text}\" is not a shared folder: write something like prices=bank/out/prices=download-only");
        let (name, rest) = text.split_once('=').ok_or_else(wrong)?;
        if !rest.contains('=') {
            return Err(wrong());
        }
        let FolderRightsView { folder: place, rights } = rest.parse()?;
        let (account, folder) = place.split_once('/').ok_or_else(wrong)?;
        let name = name.trim().trim_matches('/').to_owned();
        Ok(Self { name, account: account.to_owned(), folder: folder.to_owned(), rights })
    }
}

impl fmt::Display for SharedFolderView {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}={}/{}={}", self.name, self.account, self.folder, names(&self.rights))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shared_folders_are_read_as_they_are_shown() {
        let read: SharedFolderView = "/prices=bank/out/prices = read, list".parse().unwrap();
        assert_eq!((read.name.as_str(), read.account.as_str(), read.folder.as_str()), ("prices", "bank", "out/prices"));
        assert_eq!(read.to_string(), "prices=bank/out/prices=read,list");
        assert_eq!(read.to_string().parse(), Ok(read));
        for wrong in ["prices", "prices=bank/out", "prices=bank=all", "prices=bank/out=fly"] {
            assert!(wrong.parse::<SharedFolderView>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn rights_are_read_as_they_are_shown() {
        for (text, shown) in [
            ("/in/=upload-only", "/in=upload-only"),
            ("out = read, list ,delete", "/out=read,list,delete"),
            ("/=none", "/=none"),
            ("a=b=list,write", "/a=b=upload-only"),
        ] {
            let read: FolderRightsView = text.parse().unwrap();
            assert_eq!(read.to_string(), shown);
            assert_eq!(shown.parse(), Ok(read));
        }
        for wrong in ["out", "out=fly", "out="] {
            assert!(wrong.parse::<FolderRightsView>().is_err(), "{wrong}");
        }
    }
}
