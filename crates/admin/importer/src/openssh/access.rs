//! Decides from which addresses sshd accepts a user's keys and password.

use super::config::{Config, addresses};
use super::settings::{Regions, SFTP_SUBSYSTEM, Settings};
use super::users::User;
use crate::networks::Networks;
use crate::wildcards;

/// An account has one value for each of these, whatever its address.
const SAME_EVERYWHERE: [&str; 5] =
    ["chrootdirectory", "forcecommand", SFTP_SUBSYSTEM, "authorizedkeysfile", "revokedkeys"];

pub(super) struct Access<'a> {
    /// The settings of a region from which the user can log in, if there is one.
    pub(super) settings: Settings<'a>,
    pub(super) by_key: Networks,
    pub(super) by_password: Networks,
    /// The restrictions that have no equivalent.
    pub(super) doubts: Vec<String>,
}

/// The addresses at which one of the patterns `USER` or `USER@HOST` matches.
fn matching(patterns: &[&str], user: &User, doubts: &mut Vec<String>) -> Networks {
    let mut found = Networks::default();
    for pattern in patterns {
        let (name, hosts) = pattern.rsplit_once('@').unwrap_or((*pattern, "*"));
        if wildcards::matches(name, &user.name) {
            match addresses(hosts) {
                Some(networks) => found = found.union(&networks),
                None => doubts.push(format!("{pattern} names a host that is neither an address nor a network")),
            }
        }
    }
    found
}

fn admitted(settings: &Settings<'_>, user: &User, doubts: &mut Vec<String>) -> Networks {
    let has_group = |patterns: &[&str]| {
        patterns.iter().any(|pattern| user.groups.iter().any(|group| wildcards::matches(pattern, group)))
    };
    let (allowed_groups, allowed_users) = (settings.list("allowgroups"), settings.list("allowusers"));
    let root_login = settings.word("permitrootlogin").map(str::to_ascii_lowercase);
    let is_refused = has_group(&settings.list("denygroups"))
        || (!allowed_groups.is_empty() && !has_group(&allowed_groups))
        || (user.id == 0 && matches!(root_login.as_deref(), Some("no" | "forced-commands-only")))
        || settings.is_on("refuseconnection", false)
        || settings.word("maxsessions") == Some("0");
    if is_refused {
        return Networks::default();
    }
    let allowed = if allowed_users.is_empty() { Networks::all() } else { matching(&allowed_users, user, doubts) };
    allowed.without(&matching(&settings.list("denyusers"), user, doubts))
}

/// Whether a key alone, and whether a password alone, can log in.
fn methods(settings: &Settings<'_>, user: &User, doubts: &mut Vec<String>) -> (bool, bool) {
    let key = settings.is_on("pubkeyauthentication", true);
    let may_use_password = user.id != 0 || settings.is_on("permitrootlogin", false);
    let password = may_use_password && settings.is_on("passwordauthentication", true);
    // Keyboard-interactive asks for the password only through PAM.
    let prompt =
        may_use_password && settings.is_on("kbdinteractiveauthentication", true) && settings.is_on("usepam", false);
    let lists = settings.words("authenticationmethods");
    let is_enough = |method: &str| {
        lists.is_empty() || lists.iter().any(|list| list == "any" || list.trim_end_matches(":pam") == method)
    };
    let alone = (
        key && is_enough("publickey"),
        (password && is_enough("password")) || (prompt && is_enough("keyboard-interactive")),
    );
    if alone == (false, false) && lists.iter().any(|list| list.contains(',')) {
        let lists = lists.join(" ");
        doubts.push(format!("AuthenticationMethods {lists} requires several proofs: consider a one-time code"));
        return (key, password || prompt);
    }
    alone
}

impl<'a> Access<'a> {
    pub(super) fn of(config: &'a Config, user: &User) -> Self {
        let Regions { all, mut doubts } = Regions::of(config, user);
        let (mut by_key, mut by_password) = (Networks::default(), Networks::default());
        let mut usable: Option<&Settings<'a>> = None;
        for (region, settings) in &all {
            let networks = region.intersection(&admitted(settings, user, &mut doubts));
            let (key, password) =
                if networks.is_empty() { (false, false) } else { methods(settings, user, &mut doubts) };
            if !key && !password {
                continue;
            }
            let first = *usable.get_or_insert(settings);
            let differing = SAME_EVERYWHERE.iter().filter(|keyword| first.words(keyword) != settings.words(keyword));
            doubts.extend(differing.map(|keyword| format!("{keyword} depends on the client's address")));
            if key {
                by_key = by_key.union(&networks);
            }
            if password {
                by_password = by_password.union(&networks);
            }
        }
        let settings = usable.or(all.first().map(|(_, settings)| settings)).cloned().unwrap_or_default();
        Self { settings, by_key, by_password, doubts }
    }

    pub(super) fn is_refused(&self) -> bool {
        self.by_key.is_empty() && self.by_password.is_empty()
    }
}
