//! The text syntax for folder rules and shared folders: `in=upload-only, out=list,read`.
//!
//! A rule would have no effect if its folder name were misread, so ambiguous text is refused. Double quotes make any folder name
//! unambiguous.

use std::fmt;
use std::str::FromStr;

use flotilla_model::Right;
use flotilla_settings::{RIGHT_SETS, contains_rule, right_named, right_set_named};

use super::{FolderRightsView, SharedFolderView};

const RULE_EXAMPLE: &str = "out=list,read";
const SHARE_EXAMPLE: &str = "prices=bank/out/prices=download-only";
const ADVICE: &str =
    "give each folder its own rule, separate rules with ';', and put a name with ',', ';' or '=' in double quotes";

/// Text that is not a list of rules, or could be read in several ways.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RuleTextError {
    #[error("a closing quote is missing in {0:?}")]
    OpenQuote(String),
    #[error("{text:?} names no rights: write something like {example}; {}", ADVICE)]
    NoRights { text: String, example: &'static str },
    #[error("{0:?} is ambiguous after a list of rights: {advice}", advice = ADVICE)]
    AmbiguousRule(String),
    #[error("{text:?} contains no rule: write something like {example}")]
    NoRule { text: String, example: &'static str },
    #[error("{set} cannot be combined with other rights, but the rights are {rights:?}: {}", ADVICE)]
    CombinedSet { set: String, rights: String },
    #[error("{word:?} is not a right: use {}, or one of upload-only, download-only, all and none", Right::ALL.map(Right::name).join(", "))]
    UnknownRight { word: String },
    #[error("{0:?} is ambiguous as a folder name: {advice}", advice = ADVICE)]
    AmbiguousFolder(String),
    #[error("{0:?} is more than one rule")]
    SeveralRules(String),
    #[error("{0:?} is not a shared folder: write something like {example}", example = SHARE_EXAMPLE)]
    NotAShare(String),
    #[error("{text:?} declares no folder: write something like '{example}'; the directions are send, collect and both")]
    NotAFolder { text: String, example: &'static str },
}

/// The positions of the `wanted` characters outside double quotes.
pub(crate) fn unquoted<'a>(text: &'a str, wanted: &'a [char]) -> impl Iterator<Item = usize> + 'a {
    let mut is_quoted = false;
    text.char_indices().filter_map(move |(at, character)| {
        is_quoted ^= character == '"';
        (!is_quoted && wanted.contains(&character)).then_some(at)
    })
}

/// One rule: the text before its last `=`, and the words after it.
struct Statement<'a> {
    subject: &'a str,
    words: Vec<&'a str>,
}

/// Splits at line breaks, semicolons and commas. After a comma, an item without `=` adds a right to the previous rule.
fn statements<'a>(text: &'a str, example: &'static str) -> Result<Vec<Statement<'a>>, RuleTextError> {
    if text.matches('"').count() % 2 == 1 {
        return Err(RuleTextError::OpenQuote(text.to_owned()));
    }
    let mut found: Vec<Statement<'a>> = Vec::new();
    let mut start: usize = 0;
    for end in unquoted(text, &[',', ';', '\n']).chain([text.len()]) {
        let piece = text[start..end].trim();
        let follows_comma = text[..start].ends_with(',');
        start = end + 1;
        let open = found.last_mut().filter(|_| follows_comma);
        match (unquoted(piece, &['=']).last(), open) {
            _ if piece.is_empty() => {}
            (None, Some(rule)) => rule.words.push(piece),
            (None, None) => return Err(RuleTextError::NoRights { text: piece.to_owned(), example }),
            (Some(at), open) => {
                let subject = piece[..at].trim();
                // `in=list,read out=none` is ambiguous: a separator may be missing, or the folder may be named `read out`.
                let may_continue = open.is_some_and(|rule| right_set_named(rule.words[0]).is_none());
                let first = subject.split('=').next().unwrap_or_default().trim();
                if may_continue && !first.starts_with(['/', '"']) && first.contains(char::is_whitespace) {
                    return Err(RuleTextError::AmbiguousRule(piece.to_owned()));
                }
                found.push(Statement { subject, words: vec![piece[at + 1..].trim()] });
            }
        }
    }
    if found.is_empty() {
        return Err(RuleTextError::NoRule { text: text.to_owned(), example });
    }
    Ok(found)
}

fn rights(words: &[&str]) -> Result<Vec<Right>, RuleTextError> {
    if let [word] = words
        && let Some(set) = right_set_named(word)
    {
        return Ok(set.to_vec());
    }
    let wrong = |word: &str| match words.iter().find(|word| right_set_named(word).is_some()) {
        Some(set) => RuleTextError::CombinedSet { set: (*set).to_owned(), rights: words.join(",") },
        None => RuleTextError::UnknownRight { word: word.to_owned() },
    };
    words.iter().map(|word| right_named(word).ok_or_else(|| wrong(word))).collect()
}

/// Parses a path, bare or in double quotes, and strips leading and trailing slashes.
pub(crate) fn path(text: &str) -> Result<String, RuleTextError> {
    let text = text.trim().trim_matches('/');
    if let Some(quoted) = text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'))
        && !quoted.replace("\"\"", "").contains('"')
    {
        return Ok(quoted.replace("\"\"", "\"").trim_matches('/').to_owned());
    }
    // Allows names like `year=2026`.
    let is_value = |part: &str| !part.is_empty() && part.chars().all(|c| c.is_alphanumeric() || "._-".contains(c));
    let is_doubtful = contains_rule(text)
        || !text.split('=').skip(1).all(is_value)
        || text.contains('"')
        || text.starts_with(['\'', '‘', '“', '„', '«'])
        || text.split('/').next() == Some("~")
        || text.split('/').any(|name| name != name.trim());
    if is_doubtful { Err(RuleTextError::AmbiguousFolder(text.to_owned())) } else { Ok(text.to_owned()) }
}

/// Formats `name`, preceded by `prefix`, so that [`path`] parses it back unchanged.
pub(crate) fn written(prefix: &str, name: &str) -> String {
    if !name.contains([',', ';']) && path(name).is_ok_and(|read| read == name) {
        format!("{prefix}{name}")
    } else {
        format!("\"{prefix}{}\"", name.replace('"', "\"\""))
    }
}

fn names(rights: &[Right]) -> String {
    match RIGHT_SETS.into_iter().find(|(_, set)| *set == rights) {
        Some((name, _)) => name.to_owned(),
        None => rights.iter().map(|right| right.name()).collect::<Vec<_>>().join(","),
    }
}

fn only<T>(text: &str, mut all: Vec<T>) -> Result<T, RuleTextError> {
    all.pop().filter(|_| all.is_empty()).ok_or_else(|| RuleTextError::SeveralRules(text.to_owned()))
}

impl FolderRightsView {
    /// Parses one or more rules, separated by line breaks, semicolons or commas.
    pub fn parse_list(text: &str) -> Result<Vec<Self>, RuleTextError> {
        let read = |rule: &Statement<'_>| Ok(Self { folder: path(rule.subject)?, rights: rights(&rule.words)? });
        statements(text, RULE_EXAMPLE)?.iter().map(read).collect()
    }
}

impl FromStr for FolderRightsView {
    type Err = RuleTextError;

    fn from_str(text: &str) -> Result<Self, RuleTextError> {
        only(text, Self::parse_list(text)?)
    }
}

impl fmt::Display for FolderRightsView {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}={}", written("/", &self.folder), names(&self.rights))
    }
}

impl SharedFolderView {
    /// Parses one or more shared folders, with the same separators as rules.
    pub fn parse_list(text: &str) -> Result<Vec<Self>, RuleTextError> {
        let read = |rule: &Statement<'_>| {
            let subject = rule.subject;
            let whole = format!("{subject}={}", rule.words.join(","));
            let wrong = || RuleTextError::NotAShare(whole.clone());
            let at = unquoted(subject, &['=']).next().ok_or_else(wrong)?;
            let place = subject[at + 1..].trim().trim_start_matches('/');
            let (account, folder) = place.split_once('/').ok_or_else(wrong)?;
            let name = path(&subject[..at])?;
            let account = account.to_owned();
            Ok(Self { name, account, folder: path(folder)?, rights: rights(&rule.words)? })
        };
        statements(text, SHARE_EXAMPLE)?.iter().map(read).collect()
    }
}

impl FromStr for SharedFolderView {
    type Err = RuleTextError;

    fn from_str(text: &str) -> Result<Self, RuleTextError> {
        only(text, Self::parse_list(text)?)
    }
}

impl fmt::Display for SharedFolderView {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = if self.name.contains('=') {
            format!("\"{}\"", self.name.replace('"', "\"\""))
        } else {
            written("", &self.name)
        };
        write!(formatter, "{name}={}/{}={}", self.account, written("", &self.folder), names(&self.rights))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(rules: &[impl ToString]) -> String {
        rules.iter().map(ToString::to_string).collect::<Vec<_>>().join(" | ")
    }

    #[test]
    fn rules_round_trip_through_text() {
        for (text, expected) in [
            ("/in/=upload-only", "/in=upload-only"),
            ("out = read, list ,delete", "/out=read,list,delete"),
            ("/=None", "/=none"),
            ("a=b=list,write", "/a=b=upload-only"),
            ("in=upload-only, out=download-only", "/in=upload-only | /out=download-only"),
            ("in=list,write,out=list,read,", "/in=upload-only | /out=download-only"),
            ("in=write;\r\nmy files=none, old files=read", "/in=write | /my files=none | /old files=read"),
            ("in=list, /my files=none", "/in=list | /my files=none"),
            (r#""Lee, Ann"=none, "a;""b"""=read"#, r#""/Lee, Ann"=none | "/a;""b"""=read"#),
        ] {
            let rules = FolderRightsView::parse_list(text).unwrap();
            assert_eq!(shown(&rules), expected);
            rules.iter().for_each(|rule| assert_eq!(rule.to_string().parse().as_ref(), Ok(rule)));
        }
    }

    #[test]
    fn ambiguous_text_is_refused_and_quoted_in_the_error() {
        for (text, named) in [
            ("out", "\"out\" names no rights"),
            ("out=fly", "\"fly\" is not a right"),
            ("out=", "\"\" is not a right"),
            (" ;", "contains no rule"),
            ("in=uplod-only, out=none", "uplod-only"),
            ("in=upload-only out=none", "in=upload-only out"),
            ("in=upload-only|out=none", "in=upload-only|out"),
            ("in=rw/out=none", "in=rw/out"),
            ("in=list,read out=none", "read out=none"),
            ("in,out=none", "\"in\" names no rights"),
            ("in=none,out,old=none", "none cannot be combined"),
            ("in=list;read", "\"read\" names no rights"),
            ("in==none", "ambiguous"),
            ("'in'=none", "ambiguous"),
            ("in / old=none", "ambiguous"),
            ("\"in=none", "closing quote is missing"),
        ] {
            let error = FolderRightsView::parse_list(text).unwrap_err().to_string();
            assert!(error.contains(named), "{text}: {error}");
        }
        assert!(flotilla_settings::check_rule_folder("in=upload-only, out").is_err());
        assert_eq!(flotilla_settings::check_rule_folder("Lee, Ann/year=2026"), Ok(()));
    }

    #[test]
    fn shared_folders_round_trip_through_text() {
        let text = r#"/prices=bank/out/prices = read, list, "a=b"=bank/"x, y"=all"#;
        let shares = SharedFolderView::parse_list(text).unwrap();
        assert_eq!(shown(&shares), r#"prices=bank/out/prices=read,list | "a=b"=bank/"x, y"=all"#);
        assert_eq!((shares[1].name.as_str(), shares[1].folder.as_str()), ("a=b", "x, y"));
        shares.iter().for_each(|share| assert_eq!(share.to_string().parse().as_ref(), Ok(share)));
        for wrong in ["prices", "prices=bank/out", "prices=bank=all", "prices=bank/out=fly", "a=b/c=all d=e/f=all"] {
            assert!(SharedFolderView::parse_list(wrong).is_err(), "{wrong}");
        }
    }
}
