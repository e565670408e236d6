//! Rights of a partner: from where and until when they log in, and which of their folders they may read and change.
//!
//! Every protocol asks before it reads. Changes are checked where all of them pass, in [`crate::commit`]: a protocol asks itself only to
//! refuse an upload before its bytes come.

use std::net::IpAddr;

use flotilla_model::{
    Account, AccountName, AccountOptions, ChangeProperties, Command, CopyEntry, DirectoryPerson, FilePath, FileStored,
    JoinUploads, MoveEntry, OpenUpload, Protocol, Right, State,
};
use ipnet::IpNet;

use crate::codes;
use crate::login::Client;
use crate::partners::now_ms;
use crate::problem::Problem;

/// Why an account cannot log in at the moment, although name and password may be right. For administrators: a guesser must not hear it.
pub fn shut_out(state: &State, account: &Account, client: Client) -> Option<&'static str> {
    let options = state.options_of(&account.name);
    let protocols = options.protocols();
    if !account.enabled {
        Some("the account is disabled")
    } else if DirectoryPerson::read(&account.password_hash).is_some_and(|person| person.is_gone) {
        Some("the directory does not let the person in any more")
    } else if options.expires_ms().is_some_and(|expires_ms| expires_ms <= now_ms()) {
        Some("the account has expired")
    } else if client.protocol == Protocol::Ftp && !protocols.contains(&Protocol::Ftp) {
        Some("the account may not log in without TLS")
    } else if !protocols.is_empty() && !protocols.contains(&client.protocol) {
        Some("the account may not use this protocol")
    } else if !is_from(client.address, options.networks().iter().map(String::as_str)) {
        Some("the account may not log in from this address")
    } else {
        None
    }
}

/// Whether one of the addresses or networks holds the address. None of them means all.
pub fn is_from<'a>(address: IpAddr, networks: impl IntoIterator<Item = &'a str>) -> bool {
    let address = address.to_canonical();
    let mut networks = networks.into_iter().map(str::trim).filter(|network| !network.is_empty()).peekable();
    let holds = |network: &str| match network.parse::<IpNet>() {
        Ok(network) => network.contains(&address),
        Err(_) => network.parse::<IpAddr>().is_ok_and(|one| one.to_canonical() == address),
    };
    networks.peek().is_none() || networks.any(holds)
}

/// Refuses what the partner has no right to. A path is empty for the top folder.
pub fn check_right(state: &State, account: &AccountName, right: Right, path: &str) -> Result<(), Problem> {
    permit(state.allows(account, right, path), right, path)
}

/// The same for everything that may lie below the path, too.
pub fn check_right_within(state: &State, account: &AccountName, right: Right, path: &str) -> Result<(), Problem> {
    permit(state.allows_within(account, right, path), right, path)
}

fn permit(is_allowed: bool, right: Right, path: &str) -> Result<(), Problem> {
    if is_allowed {
        return Ok(());
    }
    let what = match right {
        Right::List => "see what is in",
        Right::Read => "read",
        Right::Write => "write",
        Right::Delete => "delete",
        Right::Rename => "rename or move",
    };
    Err(Problem::new(&codes::NO_RIGHT, format!("this account has no right to {what} /{path}")))
}

/// Refuses a change of files that the partner has no right to.
pub(crate) fn check_change(state: &State, command: &Command) -> Result<(), Problem> {
    let wrapped = |command: &flotilla_model::EncodedCommand| match command.decode() {
        Some(command) => check_change(state, &command),
        None => Ok(()),
    };
    match command {
        Command::WithContents { command, .. } => wrapped(command),
        Command::StoreFile { file, .. } | Command::FileStoredFor { file, .. } | Command::FinishUpload { file, .. } => {
            wrapped(file)
        }
        Command::FileStored(FileStored { account, path, .. })
        | Command::OpenUpload(OpenUpload { account, path, .. })
        | Command::JoinUploads(JoinUploads { account, path, .. })
        | Command::MakeFolder { account, path, .. } => check_right(state, account, Right::Write, path.as_str()),
        Command::ChangeProperties(ChangeProperties { account, path, .. }) => {
            check_right(state, account, Right::Write, path)
        }
        Command::LockEntry { account, lock, .. } => check_right(state, account, Right::Write, &lock.path),
        Command::RemoveFile { account, path, .. } => check_right(state, account, Right::Delete, path.as_str()),
        Command::RemoveFolder { account, path, .. } => Entry { state, account, path }.may(Right::Delete),
        Command::MoveFile { account, from, to, .. } | Command::MoveEntry(MoveEntry { account, from, to, .. }) => {
            check_move(state, account, from, to)
        }
        Command::CopyEntry(CopyEntry { account, from, to, .. }) => {
            check_right_within(state, account, Right::Read, from.as_str())?;
            check_right_within(state, account, Right::Write, to.as_str())
        }
        _ => Ok(()),
    }
}

/// A file or folder that goes from its place, with everything below it.
struct Entry<'a> {
    state: &'a State,
    account: &'a AccountName,
    path: &'a FilePath,
}

impl Entry<'_> {
    /// The folder above has a say, too: its contents change.
    fn may(&self, right: Right) -> Result<(), Problem> {
        let above = folder_of(self.path);
        check_right(self.state, self.account, right, above)?;
        check_right_within(self.state, self.account, right, self.path.as_str())
    }
}

fn folder_of(path: &FilePath) -> &str {
    path.as_str().rsplit_once('/').map_or("", |(folder, _)| folder)
}

fn check_move(state: &State, account: &AccountName, from: &FilePath, to: &FilePath) -> Result<(), Problem> {
    let stays = folder_of(from) == folder_of(to);
    // Many clients send a file under a temporary name and rename it at the end: that is a part of the upload.
    if stays && state.temporary_names().contain(from.file_name()) && state.file(account, from).is_some() {
        return check_right(state, account, Right::Write, to.as_str());
    }
    Entry { state, account, path: from }.may(Right::Rename)?;
    let is_plain = stays && state.entry(account, to.as_str()).is_none() && is_unnamed(state.options_of(account), to);
    if is_plain { Ok(()) } else { check_right_within(state, account, Right::Write, to.as_str()) }
}

/// Whether no rights are given for the path itself or below it.
fn is_unnamed(options: AccountOptions<'_>, path: &FilePath) -> bool {
    let below =
        |folder: &str| folder.strip_prefix(path.as_str()).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
    !options.rights().iter().any(|row| below(&row.folder))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn networks_limit_addresses() {
        for (address, networks, expected) in [
            ("192.0.2.7", vec![], true),
            ("192.0.2.7", vec!["10.0.0.0/8", "192.0.2.0/24"], true),
            ("192.0.2.7", vec!["192.0.2.7"], true),
            ("::ffff:192.0.2.7", vec!["192.0.2.7"], true),
            ("192.0.2.8", vec!["192.0.2.7"], false),
            ("2001:db8::1", vec!["2001:db8::/32"], true),
            ("2001:db9::1", vec!["2001:db8::/32", "10.0.0.0/8"], false),
        ] {
            assert_eq!(is_from(address.parse().unwrap(), networks.clone()), expected, "{address} {networks:?}");
        }
    }
}
