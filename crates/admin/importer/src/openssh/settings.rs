//! Finds the values of `sshd_config` that apply to a user. `Match Address` divides all addresses into regions with values of their own.

use super::config::{Block, Config, Criterion, Directive};
use super::users::User;
use crate::networks::Networks;
use crate::wildcards;

const REGIONS_MAX: usize = 256;

/// The keywords that decide what is written for a user.
pub(super) const TRANSLATED: &str = "allowgroups allowusers authenticationmethods authorizedkeysfile chrootdirectory \
    denygroups denyusers forcecommand kbdinteractiveauthentication maxsessions passwordauthentication \
    permitemptypasswords permitrootlogin pubkeyauthentication refuseconnection revokedkeys strictmodes usepam \
    maxauthtries pubkeyacceptedalgorithms pubkeyauthoptions requiredrsasize";
pub(super) const SFTP_SUBSYSTEM: &str = "subsystem sftp";

pub(super) fn is_translated(keyword: &str) -> bool {
    keyword == SFTP_SUBSYSTEM || TRANSLATED.split_whitespace().any(|known| known == keyword)
}

/// The blocks that apply to one connection, in the order of the file.
#[derive(Clone, Default)]
pub(super) struct Settings<'a> {
    blocks: Vec<&'a Block>,
}

impl<'a> Settings<'a> {
    /// The lines of `Match` blocks replace those outside.
    fn lines(&self, keyword: &str) -> Vec<&'a Directive> {
        let lines_of = |is_match: bool| -> Vec<&'a Directive> {
            let blocks = self.blocks.iter().copied().filter(|block| block.criteria.is_some() == is_match);
            blocks.flat_map(|block| &block.directives).filter(|line| line.keyword == keyword).collect()
        };
        Some(lines_of(true)).filter(|lines| !lines.is_empty()).unwrap_or_else(|| lines_of(false))
    }

    /// The words of the first line. The list is empty if there is no line, or if it says `none`.
    pub(super) fn words(&self, keyword: &str) -> &'a [String] {
        let words = self.lines(keyword).first().map_or(&[][..], |line| &line.words[..]);
        if matches!(words, [only] if only.eq_ignore_ascii_case("none")) { &[] } else { words }
    }

    pub(super) fn has(&self, keyword: &str) -> bool {
        !self.lines(keyword).is_empty()
    }

    pub(super) fn word(&self, keyword: &str) -> Option<&'a str> {
        self.words(keyword).first().map(String::as_str)
    }

    pub(super) fn is_on(&self, keyword: &str, default: bool) -> bool {
        self.word(keyword).map_or(default, |word| word.eq_ignore_ascii_case("yes"))
    }

    /// The words of all lines, for the keywords whose lines add up.
    pub(super) fn list(&self, keyword: &str) -> Vec<&'a str> {
        self.lines(keyword).into_iter().flat_map(|line| &line.words).map(String::as_str).collect()
    }
}

pub(super) struct Regions<'a> {
    /// The regions cover all addresses, and do not overlap.
    pub(super) all: Vec<(Networks, Settings<'a>)>,
    /// The blocks that may apply to the user, and were not evaluated.
    pub(super) doubts: Vec<String>,
}

/// Whether a name matches a pattern of the list, and no name matches a negated one.
pub(super) fn list_matches(list: &str, names: &[String]) -> bool {
    let hits = |pattern: &str| names.iter().any(|name| wildcards::matches(pattern, name));
    list.split(',').any(|pattern| !pattern.starts_with('!') && hits(pattern))
        && !list.split(',').filter_map(|pattern| pattern.strip_prefix('!')).any(hits)
}

fn may_apply(criterion: &Criterion, user: &User) -> bool {
    match criterion {
        Criterion::User(list) => list_matches(list, std::slice::from_ref(&user.name)),
        Criterion::Group(list) => list_matches(list, &user.groups),
        Criterion::Address(_) | Criterion::Unknown(_) => true,
    }
}

impl<'a> Regions<'a> {
    pub(super) fn of(config: &'a Config, user: &User) -> Self {
        let mut regions = Self { all: vec![(Networks::all(), Settings::default())], doubts: Vec::new() };
        for block in &config.blocks {
            let criteria = block.criteria.as_deref().unwrap_or_default();
            if criteria.iter().all(|criterion| may_apply(criterion, user))
                && block.directives.iter().any(|line| is_translated(&line.keyword))
            {
                regions.add(block, criteria);
            }
        }
        regions
    }

    fn add(&mut self, block: &'a Block, criteria: &[Criterion]) {
        let mut addresses = Networks::all();
        for criterion in criteria {
            match criterion {
                Criterion::Address(networks) => addresses = addresses.intersection(networks),
                Criterion::Unknown(line) => return self.doubts.push(format!("{line} cannot be evaluated")),
                Criterion::User(_) | Criterion::Group(_) => {}
            }
        }
        if self.all.len() > REGIONS_MAX {
            return self.doubts.push(format!("Match Address makes more than {REGIONS_MAX} cases for this user"));
        }
        for (networks, mut settings) in std::mem::take(&mut self.all) {
            let inside = networks.intersection(&addresses);
            let outside = networks.without(&addresses);
            if !outside.is_empty() {
                self.all.push((outside, settings.clone()));
            }
            if !inside.is_empty() {
                settings.blocks.push(block);
                self.all.push((inside, settings));
            }
        }
    }
}
