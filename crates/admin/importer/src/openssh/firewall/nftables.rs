//! Reads the scripts of nftables: statements, blocks, includes, variables and named sets.

use std::collections::BTreeMap;

use super::chains::{ChainName, RuleFacts, SavedChains};
use super::nftables_rule::{self, elements_of};
use super::ports::ServerPorts;
use super::replies::Direction;
use crate::openssh::host::{self, HostFiles};
use crate::report::{Obstacle, undecided};
use crate::wildcards;

pub(super) const SCRIPTS: [&str; 5] = [
    "/etc/nftables.conf",
    "/etc/sysconfig/nftables.conf",
    "/etc/nftables.nft",
    "/etc/nftables/rules/main.nft",
    "/var/lib/nftables/rules-save",
];
/// The limit of nft.
const INCLUDE_DEPTH_MAX: usize = 16;
const FILES_MAX: usize = 1000;
/// A longer variable stays unresolved, so that variables which repeat each other cannot fill the memory.
const VARIABLE_BYTES_MAX: usize = 4096;
const FAMILIES: [&str; 6] = ["ip", "ip6", "inet", "arp", "bridge", "netdev"];
const BLOCKS: [&str; 5] = ["table", "chain", "set", "map", "flowtable"];

/// Splits a script into words, quoted texts and punctuation. The end of a line becomes `\n`.
fn tokens_of(text: &str) -> Vec<&str> {
    let mut tokens = Vec::new();
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let length = match first {
            '#' => rest.find('\n').unwrap_or(rest.len()),
            '"' => rest[1..].find('"').map_or(rest.len(), |end| end + 2),
            '\\' if rest.starts_with("\\\n") => 2,
            _ if first.is_whitespace() || "{};,=".contains(first) => first.len_utf8(),
            '!' if rest.starts_with("!=") => 2,
            _ => rest.find(|one: char| one.is_whitespace() || "{};,=\"#".contains(one)).unwrap_or(rest.len()),
        };
        let (token, behind) = rest.split_at(length);
        if first == '\n' || !(first == '#' || first.is_whitespace() || token == "\\\n") {
            tokens.push(token);
        }
        rest = behind;
    }
    tokens
}

/// The kind of object that a statement names, its family, and the words behind that.
fn declaration(words: &[String]) -> Option<(&str, &str, &[String])> {
    let has_verb = ["add", "create", "insert", "flush", "delete", "destroy"].contains(&words.first()?.as_str());
    let (kind, rest) = words[usize::from(has_verb)..].split_first()?;
    Some(match rest {
        [family, names @ ..] if !names.is_empty() && FAMILIES.contains(&family.as_str()) => (kind, family, names),
        _ => (kind, "ip", rest),
    })
}

/// Tables of different families are separate, even if they have the same name.
fn table_name(family: &str, name: &str) -> String {
    format!("{family} {name}")
}

/// A statement that changes the rules.
enum ScriptChange {
    Append(ChainName, Vec<String>),
    Insert(ChainName, Vec<String>),
    /// `None` stands for all tables.
    Flush(Option<String>),
}

#[derive(Clone)]
enum ScriptBlock {
    Table(String),
    Chain(ChainName),
    Set(String),
}

struct ScriptReader<'a> {
    files: &'a dyn HostFiles,
    files_read: usize,
    blocks: Vec<ScriptBlock>,
    variables: BTreeMap<String, String>,
    /// The elements of each set, with commas. Sets of one name in different tables are joined.
    sets: BTreeMap<String, Vec<String>>,
    /// Rules are judged last, because a later statement may add elements to their sets.
    changes: Vec<(String, ScriptChange)>,
    chains: SavedChains,
}

impl ScriptReader<'_> {
    fn resolved(&self, token: &str) -> String {
        let value = token.strip_prefix('$').and_then(|name| self.variables.get(name));
        value.map_or(token, String::as_str).to_owned()
    }

    /// A list, a range, or a set in braces becomes one word of its statement.
    fn read(&mut self, path: &str, text: &str, include_depth: usize) -> Result<(), Obstacle> {
        let mut words: Vec<String> = Vec::new();
        let mut open_braces = 0_usize;
        for token in tokens_of(text).into_iter().chain(["\n"]) {
            if token == "{" && open_braces == 0 && self.open_block(&words) {
                words.clear();
                continue;
            }
            let word = self.resolved(token);
            match (token, words.last_mut()) {
                (_, Some(group)) if open_braces > 0 => {
                    open_braces = open_braces + usize::from(token == "{") - usize::from(token == "}");
                    group.push(' ');
                    group.push_str(&word);
                }
                ("{", _) => {
                    open_braces = 1;
                    words.push(word);
                }
                ("\n" | ";" | "}", _) => {
                    self.add_statement(path, std::mem::take(&mut words), include_depth)?;
                    if token == "}" {
                        self.blocks.pop();
                    }
                }
                ("," | "-", Some(last)) => last.push_str(token),
                (_, Some(last)) if last.ends_with([',', '-']) => last.push_str(&word),
                _ => words.push(word),
            }
        }
        if open_braces > 0 {
            self.chains.add(&ChainName::default(), path, RuleFacts::unknown());
        }
        Ok(())
    }

    /// Returns `false` if the brace behind these words begins a set.
    fn open_block(&mut self, words: &[String]) -> bool {
        let Some((kind, family, names)) = declaration(words).filter(|(kind, ..)| BLOCKS.contains(kind)) else {
            return false;
        };
        let block = match (kind, names, self.blocks.last()) {
            (_, _, Some(ScriptBlock::Chain(_))) | (_, [], _) => return false,
            ("table", [.., name], _) => ScriptBlock::Table(table_name(family, name)),
            ("chain", [name], Some(ScriptBlock::Table(table))) => ScriptBlock::Chain(ChainName::new(table, name)),
            ("chain", [table, name], _) => ScriptBlock::Chain(ChainName::new(&table_name(family, table), name)),
            ("chain", [.., name], _) => ScriptBlock::Chain(ChainName::new("", name)),
            (_, [.., name], _) => ScriptBlock::Set(name.clone()),
        };
        self.blocks.push(block);
        true
    }

    fn add_statement(&mut self, path: &str, words: Vec<String>, include_depth: usize) -> Result<(), Obstacle> {
        let texts: Vec<&str> = words.iter().map(String::as_str).collect();
        match (texts.as_slice(), self.blocks.last().cloned()) {
            (["include", named], _) => self.include(path, named.trim_matches('"'), include_depth + 1)?,
            (["define" | "redefine", name, "=", value @ ..], _) => {
                let value = value.join(" ");
                // A definition lasts only as long as its block, so a name with two values stays unresolved.
                let is_ambiguous =
                    !self.blocks.is_empty() && self.variables.get(*name).is_some_and(|old| *old != value);
                let value = if is_ambiguous || value.len() > VARIABLE_BYTES_MAX { format!("${name}") } else { value };
                self.variables.insert((*name).to_owned(), value);
            }
            (["elements", "=", elements], Some(ScriptBlock::Set(name))) => {
                self.sets.entry(name).or_default().push(elements_of(elements));
            }
            (["policy", policy], Some(ScriptBlock::Chain(name))) => self.chains.set_policy(&name, path, policy),
            (["flush" | "delete" | "destroy", ..], _) => self.add_removal(path, &words),
            ([] | ["undefine" | "comment" | "flags" | "policy", ..], _) | (_, Some(ScriptBlock::Set(_))) => {}
            (["type", _, "hook", hook, rest @ ..], Some(ScriptBlock::Chain(name))) => {
                self.chains.hook(&name, hook);
                if rest.iter().any(|word| word.starts_with("device")) {
                    self.chains.add(&name, path, RuleFacts::unknown());
                }
            }
            (_, Some(ScriptBlock::Chain(name))) => self.add_change(path, ScriptChange::Append(name, words)),
            _ => self.add_command(path, &words),
        }
        Ok(())
    }

    fn add_change(&mut self, path: &str, change: ScriptChange) {
        self.changes.push((path.to_owned(), change));
    }

    fn add_removal(&mut self, path: &str, words: &[String]) {
        match declaration(words) {
            // An element that is no port keeps the set from proving anything.
            Some(("set" | "element", _, [_, set, ..])) => {
                self.sets.entry(set.clone()).or_default().push("?".to_owned())
            }
            Some(("table" | "chain" | "rule", family, [table, ..])) if table != "handle" => {
                self.add_change(path, ScriptChange::Flush(Some(table_name(family, table))));
            }
            _ => self.add_change(path, ScriptChange::Flush(None)),
        }
    }

    /// Adds a statement outside a chain.
    fn add_command(&mut self, path: &str, words: &[String]) {
        match declaration(words) {
            Some(("table" | "chain" | "counter", ..)) => {}
            Some(("element", _, [_, set, elements])) => {
                self.sets.entry(set.clone()).or_default().push(elements_of(elements))
            }
            Some(("rule", family, [table, chain, rule @ ..])) => {
                let name = ChainName::new(&table_name(family, table), chain);
                let change = if words[0] == "insert" { ScriptChange::Insert } else { ScriptChange::Append };
                self.add_change(path, change(name, rule.to_vec()));
            }
            _ => self.add_change(path, ScriptChange::Append(ChainName::default(), words.to_vec())),
        }
    }

    fn include(&mut self, from: &str, named: &str, depth: usize) -> Result<(), Obstacle> {
        if named.starts_with("./") {
            return undecided(format!("{from} includes {named} from an unknown folder, so its rules are unknown"));
        }
        let path = if named.starts_with('/') { named.to_owned() } else { format!("/etc/{named}") };
        let (folder, pattern) = path.rsplit_once('/').unwrap_or_default();
        let mut paths = vec![path.clone()];
        if pattern.contains(['*', '?']) && !pattern.contains('[') {
            if !matches!(host::locate(self.files, "", folder), Ok(Some(_))) {
                return undecided(format!(
                    "{from} includes files of {folder}, which is missing, so its rules are unknown"
                ));
            }
            let is_hidden = |name: &str| name.starts_with('.') && !pattern.starts_with('.');
            let names = host::list(self.files, folder)?.into_iter();
            let names = names.filter(|name| wildcards::matches(pattern, name) && !is_hidden(name));
            paths = names.map(|name| format!("{folder}/{name}")).collect();
        }
        for path in paths {
            self.files_read += 1;
            if depth > INCLUDE_DEPTH_MAX || self.files_read > FILES_MAX {
                return undecided(format!("{from} includes too many files, so its rules are unknown"));
            }
            self.read(&path, &host::read_required(self.files, &path)?, depth)?;
        }
        Ok(())
    }
}

fn read(
    files: &dyn HostFiles,
    paths: &[&str],
    ports: &ServerPorts,
    direction: Direction,
) -> Result<SavedChains, Obstacle> {
    let mut reader = ScriptReader {
        files,
        files_read: 0,
        blocks: Vec::new(),
        variables: BTreeMap::new(),
        sets: BTreeMap::new(),
        changes: Vec::new(),
        chains: SavedChains::new(direction),
    };
    for path in paths {
        reader.blocks.clear();
        reader.read(path, &host::read(files, path)?.unwrap_or_default(), 0)?;
    }
    let mut chains = reader.chains;
    let facts_of = |words: &[String]| nftables_rule::facts_of(words, &reader.sets, ports, direction);
    for (path, change) in &reader.changes {
        match change {
            ScriptChange::Append(chain, words) => chains.add(chain, path, facts_of(words)),
            ScriptChange::Insert(chain, words) => chains.insert(chain, path, facts_of(words)),
            ScriptChange::Flush(Some(table)) => chains.flush(table),
            ScriptChange::Flush(None) => chains.tables().iter().for_each(|table| chains.flush(table)),
        }
    }
    Ok(chains)
}

pub(super) fn find_limit(files: &dyn HostFiles, ports: &ServerPorts) -> Result<Option<String>, Obstacle> {
    let inbound = read(files, &SCRIPTS, ports, Direction::Inbound)?.find_limit();
    Ok(inbound.or(read(files, &SCRIPTS, ports, Direction::Replies)?.find_limit()))
}

/// A port that only IPv6 cannot reach is still open to everybody.
pub(super) fn find_refusal(files: &dyn HostFiles, port: &ServerPorts) -> Result<Option<String>, Obstacle> {
    // The host may load only one of the scripts, so the rules of another open nothing.
    for path in SCRIPTS {
        for direction in Direction::BOTH {
            let mut chains = read(files, &[path], port, direction)?;
            chains.remove_tables(|table| table.starts_with("ip6 "));
            if let Some(path) = chains.find_refusal() {
                return Ok(Some(path));
            }
        }
    }
    Ok(None)
}
