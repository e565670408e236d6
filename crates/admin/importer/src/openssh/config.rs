//! Parses `sshd_config` with its `Include` and `Match` lines.

use ipnet::IpNet;

use super::host::{self, HostError, HostFiles};
use crate::networks::Networks;
use crate::wildcards;

/// The limit of sshd itself.
const INCLUDE_DEPTH_MAX: usize = 16;
const INCLUDED_FILES_MAX: usize = 30_000;
const LINES_MAX: usize = 200_000;
const LINE_BYTES_MAX: usize = 256 << 10;

pub(super) struct Directive {
    /// In lower case. A subsystem includes its name, as in `subsystem sftp`.
    pub(super) keyword: String,
    /// The keyword as it is written, with its file and line.
    pub(super) place: String,
    pub(super) words: Vec<String>,
}

#[derive(Clone)]
pub(super) enum Criterion {
    User(String),
    Group(String),
    Address(Networks),
    /// A criterion that depends on more than the user and the address, with its place.
    Unknown(String),
}

/// Consecutive directives under the same conditions.
pub(super) struct Block {
    /// `None` outside of `Match`. An included file also has the criteria of its `Include` line.
    pub(super) criteria: Option<Vec<Criterion>>,
    pub(super) directives: Vec<Directive>,
}

#[derive(Default)]
pub(super) struct Config {
    pub(super) blocks: Vec<Block>,
    /// The included files that cannot be read.
    pub(super) doubts: Vec<String>,
    pub(super) included: Vec<String>,
    included_files: usize,
    lines: usize,
}

/// Splits arguments as sshd does. `None` if a closing quote is missing.
fn split_words(text: &str) -> Option<Vec<String>> {
    let (mut words, mut characters) = (Vec::new(), text.chars().peekable());
    loop {
        while characters.next_if(char::is_ascii_whitespace).is_some() {}
        if matches!(characters.peek(), None | Some('#')) {
            return Some(words);
        }
        let (mut word, mut quote) = (String::new(), None);
        while let Some(character) = characters.next_if(|next| quote.is_some() || !next.is_ascii_whitespace()) {
            let can_be_escaped = |next: &char| matches!(next, '"' | '\'' | '\\') || (quote.is_none() && *next == ' ');
            match character {
                '\\' => word.push(characters.next_if(can_be_escaped).unwrap_or('\\')),
                '"' | '\'' if quote.is_none() => quote = Some(character),
                _ if quote == Some(character) => quote = None,
                _ => word.push(character),
            }
        }
        if quote.is_some() {
            return None;
        }
        words.push(word);
    }
}

/// sshd rejects a whole list that has a network such as `10.0.0.1/8`.
pub(super) fn has_host_bits(pattern: &str) -> bool {
    pattern.trim_start_matches('!').parse::<IpNet>().is_ok_and(|network| network != network.trunc())
}

/// The addresses that a list such as `10.0.0.0/8,!10.1.*` matches. `None` if it has a host name or an unusual pattern.
pub(super) fn addresses(list: &str) -> Option<Networks> {
    let (mut wanted, mut negated) = (Networks::default(), Networks::default());
    for pattern in list.split(',') {
        match pattern.strip_prefix('!') {
            Some(pattern) => negated = negated.union(&Networks::parse(pattern)?),
            None => wanted = wanted.union(&Networks::parse(pattern)?),
        }
    }
    (!list.split(',').any(has_host_bits)).then(|| wanted.without(&negated))
}

/// `None` if a criterion lacks its argument.
fn criteria(words: &[String], place: &str) -> Option<Vec<Criterion>> {
    let (mut found, mut words) = (Vec::new(), words.iter());
    while let Some(word) = words.next() {
        let (name, list) = match word.split_once('=') {
            Some(pair) => pair,
            None if word.eq_ignore_ascii_case("all") => continue,
            // No user of `passwd` is invalid.
            None if word.eq_ignore_ascii_case("invalid-user") => ("user", "!*"),
            None => (word.as_str(), words.next()?.as_str()),
        };
        let unknown = || Criterion::Unknown(format!("Match {name} {list} at {place}"));
        found.push(match name.to_ascii_lowercase().as_str() {
            "user" => Criterion::User(list.to_owned()),
            "group" => Criterion::Group(list.to_owned()),
            "address" => addresses(list).map_or_else(unknown, Criterion::Address),
            _ => unknown(),
        });
    }
    Some(found)
}

/// The paths that the argument of an `Include` line stands for, in sshd's order.
fn included_paths(files: &dyn HostFiles, pattern: &str, place: &str) -> Result<Vec<String>, HostError> {
    let path = if pattern.starts_with('/') { pattern.to_owned() } else { format!("/etc/ssh/{pattern}") };
    let (folder, name) = path.rsplit_once('/').unwrap_or_default();
    if folder.contains(['*', '?']) || path.contains(['[', '~']) {
        let problem = "Include can have only * and ?, and only in the file's name: list the files in a copy";
        return Err(HostError::Syntax { place: place.to_owned(), problem });
    }
    if !name.contains(['*', '?']) {
        return Ok(vec![path]);
    }
    // A copy has all of `/etc/ssh`, but may lack other folders.
    if !path.starts_with("/etc/ssh/") || path.contains("..") {
        host::require(files, folder).map_err(|source| HostError::Unreadable { path: folder.to_owned(), source })?;
    }
    let mut names = host::list(files, folder)?;
    names.retain(|found| wildcards::matches(name, found) && (!found.starts_with('.') || name.starts_with('.')));
    Ok(names.iter().map(|name| format!("{folder}/{name}")).collect())
}

impl Config {
    pub(super) fn read(files: &dyn HostFiles, name: &str, text: &str) -> Result<Self, HostError> {
        let mut config = Self::default();
        config.add_file(files, name, text, None, 0)?;
        Ok(config)
    }

    pub(super) fn directives(&self) -> impl Iterator<Item = &Directive> {
        self.blocks.iter().flat_map(|block| &block.directives)
    }

    /// Whether a keyword that `Match` cannot change says `yes`.
    pub(super) fn is_on(&self, keyword: &str) -> bool {
        let line = self.directives().find(|line| line.keyword == keyword);
        line.is_some_and(|line| line.words.iter().any(|word| word.eq_ignore_ascii_case("yes")))
    }

    fn add_file(
        &mut self,
        files: &dyn HostFiles,
        name: &str,
        text: &str,
        inherited: Option<&[Criterion]>,
        depth: usize,
    ) -> Result<(), HostError> {
        let mut block = Block { criteria: inherited.map(<[Criterion]>::to_vec), directives: Vec::new() };
        let lines = text.lines().map(str::trim).enumerate();
        for (index, line) in lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#')) {
            let place = format!("{name}:{}", index + 1);
            let wrong = |problem| HostError::Syntax { place: place.clone(), problem };
            self.lines += 1;
            if self.lines > LINES_MAX || line.len() > LINE_BYTES_MAX {
                return Err(wrong("the configuration has more than 200,000 lines, or a line of more than 256 KiB"));
            }
            let (written, rest) = line.split_at(line.find([' ', '\t', '=']).unwrap_or(line.len()));
            let rest = rest.trim_start();
            let words = split_words(rest.strip_prefix('=').unwrap_or(rest));
            let mut words = words.ok_or_else(|| wrong("a closing quote is missing"))?;
            if words.is_empty() {
                return Err(wrong("the keyword has no value"));
            }
            let keyword = match written.to_ascii_lowercase().as_str() {
                "match" => {
                    let own = criteria(&words, &place).ok_or_else(|| wrong("a criterion of Match has no value"))?;
                    let criteria = Some([inherited.unwrap_or_default(), &own[..]].concat());
                    self.blocks.push(std::mem::replace(&mut block, Block { criteria, directives: Vec::new() }));
                    continue;
                }
                "include" => {
                    let directives = std::mem::take(&mut block.directives);
                    self.blocks.push(Block { criteria: block.criteria.clone(), directives });
                    self.include(files, &place, &words, block.criteria.as_deref(), depth + 1)?;
                    continue;
                }
                "subsystem" => format!("subsystem {}", words.remove(0)),
                "challengeresponseauthentication" => "kbdinteractiveauthentication".to_owned(),
                "pubkeyacceptedkeytypes" => "pubkeyacceptedalgorithms".to_owned(),
                other => other.to_owned(),
            };
            block.directives.push(Directive { keyword, place: format!("{written} at {place}"), words });
        }
        self.blocks.push(block);
        Ok(())
    }

    fn include(
        &mut self,
        files: &dyn HostFiles,
        place: &str,
        patterns: &[String],
        inherited: Option<&[Criterion]>,
        depth: usize,
    ) -> Result<(), HostError> {
        for pattern in patterns {
            let paths = match included_paths(files, pattern, place) {
                Err(error @ HostError::Unreadable { .. }) => {
                    self.doubts.push(format!("Include at {place}: {error}"));
                    continue;
                }
                other => other?,
            };
            for path in paths {
                self.included_files += 1;
                if depth > INCLUDE_DEPTH_MAX || self.included_files > INCLUDED_FILES_MAX {
                    let problem = "Include is nested more than 16 deep, or reads more than 30,000 files";
                    return Err(HostError::Syntax { place: place.to_owned(), problem });
                }
                match host::read_required(files, &path) {
                    Ok(text) => {
                        self.included.push(path.clone());
                        self.add_file(files, &path, &text, inherited, depth)?;
                    }
                    Err(obstacle) => self.doubts.push(format!("Include at {place}: {obstacle}")),
                }
            }
        }
        Ok(())
    }
}
