//! Decides from which addresses sshd accepts a user's keys and password.

use super::config::{Config, addresses};
use super::settings::{Regions, SFTP_SUBSYSTEM, Settings};
use super::users::User;
use crate::networks::Networks;
use crate::wildcards;

/// An account has one value for each of these, whatever its address.
const SAME_EVERYWHERE: [&str; 8] = [
    "chrootdirectory",
    "forcecommand",
    SFTP_SUBSYSTEM,
    "authorizedkeysfile",
    "revokedkeys",
    "pubkeyacceptedalgorithms",
    "pubkeyauthoptions",
    "requiredrsasize",
];

pub(super) struct Access<'a> {
    /// The settings of a region from which the user can log in, if there is one.
    pub(super) settings: Settings<'a>,
    pub(super) by_key: Networks,
    pub(super) by_password: Networks,
    /// The addresses at which `AuthenticationMethods` has a list of a key and a password.
    pub(super) by_both: Networks,
    pub(super) notes: Vec<String>,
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
    let allowed_groups = settings.list("allowgroups");
    let allowed_users = settings.list("allowusers");
    let root_login = settings.word("permitrootlogin").map(str::to_ascii_lowercase);
    let is_refused = has_group(&settings.list("denygroups"))
        || (!allowed_groups.is_empty() && !has_group(&allowed_groups))
        || (user.id == 0 && matches!(root_login.as_deref(), Some("no" | "forced-commands-only")))
        || settings.is_on("refuseconnection", false)
        || ["maxsessions", "maxauthtries"].iter().any(|keyword| settings.word(keyword) == Some("0"));
    if is_refused {
        return Networks::default();
    }
    let allowed = if allowed_users.is_empty() { Networks::all() } else { matching(&allowed_users, user, doubts) };
    allowed.without(&matching(&settings.list("denyusers"), user, doubts))
}

/// The proofs that are enough for a login.
#[derive(Default, PartialEq, Eq)]
struct EnoughProofs {
    key: bool,
    password: bool,
    both: bool,
}

fn methods(settings: &Settings<'_>, user: &User, doubts: &mut Vec<String>) -> EnoughProofs {
    let key = settings.is_on("pubkeyauthentication", true);
    let may_use_password = user.id != 0 || settings.is_on("permitrootlogin", false);
    let password = may_use_password && settings.is_on("passwordauthentication", true);
    // Keyboard-interactive asks for the password only through PAM.
    let prompt =
        may_use_password && settings.is_on("kbdinteractiveauthentication", true) && settings.is_on("usepam", false);
    let lists = settings.words("authenticationmethods");
    let is_password = |method: &str| {
        (password && method == "password") || (prompt && method.trim_end_matches(":pam") == "keyboard-interactive")
    };
    if lists.iter().all(|list| list == "any") {
        return EnoughProofs { key, password: password || prompt, both: false };
    }
    let mut enough = EnoughProofs::default();
    for list in lists {
        match list.split_once(',') {
            None if list == "publickey" => enough.key = key,
            None => enough.password |= is_password(list),
            Some(("publickey", other) | (other, "publickey")) => enough.both |= key && is_password(other),
            Some(_) => {}
        }
    }
    if enough == EnoughProofs::default() && lists.iter().any(|list| list.contains(',')) {
        doubts
            .push(format!("AuthenticationMethods {} requires other proofs than a key and a password", lists.join(" ")));
        return EnoughProofs { key, password: password || prompt, both: false };
    }
    enough
}

impl<'a> Access<'a> {
    pub(super) fn of(config: &'a Config, user: &User) -> Self {
        let Regions { all, mut doubts } = Regions::of(config, user);
        let mut by_key = Networks::default();
        let mut by_password = Networks::default();
        let mut by_both = Networks::default();
        let mut usable: Option<&Settings<'a>> = None;
        for (region, settings) in &all {
            let networks = region.intersection(&admitted(settings, user, &mut doubts));
            let EnoughProofs { key, password, both } =
                if networks.is_empty() { EnoughProofs::default() } else { methods(settings, user, &mut doubts) };
            if !key && !password && !both {
                continue;
            }
            let first = *usable.get_or_insert(settings);
            let differing = SAME_EVERYWHERE.iter().filter(|keyword| first.words(keyword) != settings.words(keyword));
            doubts.extend(differing.map(|keyword| format!("{keyword} depends on the client's address")));
            if key {
                by_key = by_key.union(&networks);
            }
            if both {
                by_both = by_both.union(&networks);
            }
            if password {
                by_password = by_password.union(&networks);
            }
        }
        let settings = usable.or(all.first().map(|(_, settings)| settings)).cloned().unwrap_or_default();
        Self { settings, by_key, by_password, by_both, notes: Vec::new(), doubts }
    }

    pub(super) fn is_refused(&self) -> bool {
        self.by_key.is_empty() && self.by_password.is_empty() && self.by_both.is_empty()
    }
}
