//! Translates the SFTP users of an OpenSSH host.
//!
//! | file | subject |
//! |---|---|
//! | `host` | the port through which the host's files are read |
//! | `users` | `passwd`, `shadow` and `group` |
//! | `config` | the syntax of `sshd_config` |
//! | `settings` | the values that apply to a user at an address |
//! | `access` | the addresses and methods with which a user can log in |
//! | `folders` | the SFTP command: top folder, start folder and rights |
//! | `credentials` | a user's password, keys and expiry |
//! | `server` | settings of the whole server |

mod access;
mod config;
mod credentials;
mod folders;
mod host;
mod server;
mod settings;
#[cfg(test)]
mod tests;
mod users;

use std::collections::BTreeMap;

use serde_json::json;

use self::access::Access;
use self::config::Config;
use self::folders::Layout;
pub use self::host::{HostError, HostFiles};
use self::users::User;
use crate::draft::Draft;
use crate::names::Names;
use crate::partner::Partner;
use crate::report::Obstacle;
use crate::{Options, Translation};

const NAMED_MAX: usize = 20;

/// The host, and the users to import. If both lists are empty, all users except root and system users are imported.
pub struct Source<'a> {
    pub files: &'a dyn HostFiles,
    /// The name of the main `sshd_config`, for messages.
    pub config_name: &'a str,
    pub config_text: &'a str,
    pub users: &'a [String],
    pub unix_groups: &'a [String],
    /// The protocols over which the users come.
    pub protocols: &'a [String],
}

impl Source<'_> {
    fn selects(&self, user: &User) -> bool {
        let takes_all = self.users.is_empty() && self.unix_groups.is_empty();
        self.users.contains(&user.name) || (!user.is_system() && (takes_all || self.has_group_of(user)))
    }

    fn has_group_of(&self, user: &User) -> bool {
        self.unix_groups.iter().any(|group| user.groups.contains(group))
    }

    fn check_selection(&self, users: &[User]) -> Result<(), HostError> {
        if let Some(name) = self.users.iter().find(|name| users.iter().all(|user| user.name != **name)) {
            return Err(HostError::UnknownUser(name.clone()));
        }
        if let Some(name) = self.unix_groups.iter().find(|name| users.iter().all(|user| !user.groups.contains(name))) {
            return Err(HostError::EmptyGroup(name.clone()));
        }
        if users.iter().any(|user| self.selects(user)) { Ok(()) } else { Err(HostError::NoUsers) }
    }
}

fn listed(names: &[&str]) -> String {
    let more = if names.len() > NAMED_MAX { format!(" and {} more", names.len() - NAMED_MAX) } else { String::new() };
    names[..names.len().min(NAMED_MAX)].join(", ") + &more
}

pub fn translate(source: &Source<'_>, options: &Options) -> Result<Translation, HostError> {
    let config = Config::read(source.files, source.config_name, source.config_text)?;
    let users = users::read(source.files)?;
    source.check_selection(&users)?;
    // Users that are not selected count too, so that an import in several parts gives the same names and folders.
    let candidates: Vec<&User> = users.iter().filter(|user| !user.is_system() || source.selects(user)).collect();
    let names = Names::default().assign(&candidates.iter().map(|user| user.name.as_str()).collect::<Vec<_>>());
    let accesses: Vec<Access<'_>> = candidates.iter().map(|user| Access::of(&config, user)).collect();
    let layouts = folders::layouts(source.files, &candidates, &accesses);
    let mut owners: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (user, layout) in candidates.iter().zip(&layouts) {
        if let Ok(layout) = layout {
            owners.entry(&layout.old_home).or_default().push(&user.name);
        }
    }
    let mut draft = Draft::new(options);
    for (index, user) in candidates.iter().enumerate().filter(|(_, user)| source.selects(user)) {
        let item = format!("user {}", user.name);
        match &layouts[index] {
            Ok(layout) => {
                let mut partner = Partner::new(item, &names[index]);
                partner.keep_login_name(&user.name);
                partner.restrict("protocols", json!(source.protocols));
                credentials::add(&mut partner, source.files, user, &accesses[index], options.now);
                add_folders(&mut partner, layout, &owners[layout.old_home.as_str()]);
                partner.write(&mut draft);
            }
            Err(obstacle) => draft.report.leave_out(item, obstacle),
        }
    }
    let skipped = users.iter().filter(|user| source.has_group_of(user) && !source.selects(user));
    for user in skipped {
        let reason = Obstacle::Decision("a system user is imported only if --user names it".to_owned());
        draft.report.leave_out(format!("user {}", user.name), &reason);
    }
    server::report(source.files, &config, &mut draft.report);
    Ok(draft.finish("openssh"))
}

fn add_folders(partner: &mut Partner, layout: &Layout, owners: &[&str]) {
    layout.add_to(partner);
    if owners.len() > 1 {
        partner.finding.ask(format!(
            "{} share the folder {}, and each account would get its own copy: use a shared folder instead",
            listed(owners),
            layout.old_home
        ));
    }
}
