//! The `If` header (RFC 4918, 10.4): the client's lock tokens and the preconditions of its request.

use std::borrow::Cow;

use flotilla_model::{AccountName, Lock, LockToken, State};

use crate::request::etag::Tag;
use crate::request::head::{RequestHead, text};
use crate::request::path::PathTarget;
use flotilla_file_space::{Caller, Operation, Permit, Problem, codes, spelled};

/// Enough for the tokens and URLs of a folder with many locked files. The size is limited because each list has a copy of its path, and is
/// compared with each lock.
const BYTES_MAX: usize = 32 << 10;
const CONDITIONS_MAX: usize = 256;

/// The lock tokens that the request supplies. [`permit_change`] refuses an unparsable header.
pub(crate) fn named_locks(head: RequestHead<'_>) -> Vec<LockToken> {
    IfHeader::parse(head).map(|header| header.tokens().collect()).unwrap_or_default()
}

/// Authorises a change, and refuses it if the `If` header does not hold. In WebDAV, that failure takes precedence over a lock conflict.
pub(crate) async fn permit_change(
    caller: &Caller,
    head: RequestHead<'_>,
    operation: Operation,
) -> Result<Permit, Problem> {
    let header = IfHeader::parse(head)?;
    if header.lists.is_empty() {
        return caller.permit(operation).await;
    }
    let path = match &operation {
        Operation::Copy { to, .. } => to.to_string(),
        operation => operation.path().to_owned(),
    };
    let permit = caller.permit(operation).await;
    let state = match &permit {
        Ok(permit) => permit.state().clone(),
        Err(problem) if problem.is_of(&codes::LOCKED) => caller.partners.state(),
        Err(_) => return permit,
    };
    if header.holds(&state, &caller.login, &path) {
        return permit;
    }
    Err(Problem::new(&codes::PRECONDITION_FAILED, "the condition of the If header does not hold"))
}

/// One parenthesised list, which is true if all its conditions are.
struct List {
    /// The path that the list applies to; `None` for the request's path.
    path: Option<String>,
    conditions: Vec<Condition>,
}

struct Condition {
    is_negated: bool,
    what: ConditionOperand,
}

enum ConditionOperand {
    /// `None` if the token was not issued by this server.
    Token(Option<LockToken>),
    Tag(Tag),
}

#[derive(Default)]
pub(super) struct IfHeader {
    lists: Vec<List>,
}

impl IfHeader {
    pub(super) fn parse(head: RequestHead<'_>) -> Result<Self, Problem> {
        let Some(value) = text(head.headers, "if")? else { return Ok(Self::default()) };
        let refused = || {
            Problem::header(
                "if",
                format!("it is malformed, or exceeds {BYTES_MAX} bytes or {CONDITIONS_MAX} conditions"),
            )
        };
        read_lists(value.trim()).map(|lists| Self { lists }).ok_or_else(refused)
    }

    /// Whether the client has supplied this lock token.
    pub(super) fn names(&self, token: LockToken) -> bool {
        self.tokens().any(|named| named == token)
    }

    pub(super) fn tokens(&self) -> impl Iterator<Item = LockToken> {
        self.lists.iter().flat_map(|list| &list.conditions).filter_map(|condition| match &condition.what {
            ConditionOperand::Token(token) => *token,
            ConditionOperand::Tag(_) => None,
        })
    }

    /// Whether any list is true, or there are no lists.
    pub(super) fn holds(&self, state: &State, login: &AccountName, path: &str) -> bool {
        let account = state.partners.account_of(login);
        if self.lists.is_empty() {
            return true;
        }
        let is_named = |(token, _): &(LockToken, _)| self.names(*token);
        let locks: Vec<_> = state.locks_of(account).filter(is_named).collect();
        let is_true = |list: &List| {
            let path = &spelled(state, account, list.path.as_deref().unwrap_or(path));
            list.conditions.iter().all(|condition| condition.holds(state, login, &locks, path) != condition.is_negated)
        };
        self.lists.iter().any(is_true)
    }
}

impl Condition {
    fn holds(&self, state: &State, login: &AccountName, locks: &[(LockToken, Cow<'_, Lock>)], path: &str) -> bool {
        match &self.what {
            ConditionOperand::Token(token) => locks.iter().any(|(own, lock)| Some(*own) == *token && lock.covers(path)),
            ConditionOperand::Tag(tag) => {
                let file = state.entry(state.partners.account_of(login), path).and_then(|entry| entry.file());
                file.is_some_and(|file| tag.matches_strongly(&file.sha256))
                    && state.login(login).is_some_and(|login| login.sees_file(path))
            }
        }
    }
}

fn read_lists(mut rest: &str) -> Option<Vec<List>> {
    if rest.len() > BYTES_MAX {
        return None;
    }
    let mut lists = Vec::new();
    let mut path = None;
    let mut conditions_left = CONDITIONS_MAX;
    while !rest.is_empty() {
        if let Some(tagged) = rest.strip_prefix('<') {
            let (address, after) = tagged.split_once('>')?;
            path = Some(path_of(address));
            rest = after.trim_start();
        }
        let (conditions, after) = read_conditions(rest.strip_prefix('(')?)?;
        conditions_left = conditions_left.checked_sub(conditions.len())?;
        lists.push(List { path: path.clone(), conditions });
        // Several headers are joined with a comma.
        rest = after.trim_start_matches([' ', '\t', ',']);
    }
    (!lists.is_empty()).then_some(lists)
}

fn read_conditions(rest: &str) -> Option<(Vec<Condition>, &str)> {
    let mut conditions = Vec::new();
    let mut rest = rest.trim_start();
    loop {
        if let Some(after) = rest.strip_prefix(')') {
            return (!conditions.is_empty()).then_some((conditions, after));
        }
        let is_negated = rest.get(..3).is_some_and(|word| word.eq_ignore_ascii_case("not"));
        if is_negated {
            rest = rest[3..].trim_start();
        }
        let (what, after) = if let Some(token) = rest.strip_prefix('<') {
            let (token, after) = token.split_once('>')?;
            (ConditionOperand::Token(LockToken::parse(token)), after)
        } else {
            let (tag, after) = rest.strip_prefix('[')?.split_once(']')?;
            (ConditionOperand::Tag(Tag::parse(tag)?), after)
        };
        conditions.push(Condition { is_negated, what });
        rest = after.trim_start();
    }
}

/// Extracts the path of a file or folder from a URL. A URL on another server matches nothing here.
fn path_of(address: &str) -> String {
    let path = address.split_once("://").map_or(address, |(_, rest)| rest.find('/').map_or("", |at| &rest[at..]));
    PathTarget::parse(path).map_or_else(|_| "\0".to_owned(), PathTarget::into_path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn condition_lists_are_parsed() {
        let read = |text: &str| {
            read_lists(text).map(|lists| {
                let each = lists.iter().map(|list| (list.path.clone(), list.conditions.len()));
                each.collect::<Vec<_>>()
            })
        };
        let token = "<flotilla:00000000000000000000000001>";
        assert_eq!(read(&format!("({token} [\"x\"]) (Not {token})")), Some(vec![(None, 2), (None, 1)]));
        let tagged = format!("<https://x/files/a%20b> ({token}) </files/c/> (not <DAV:no-lock> [W/\"x\"])");
        assert_eq!(read(&tagged), Some(vec![(Some("a b".to_owned()), 1), (Some("c".to_owned()), 2)]));
        for text in ["", "()", "(", "x", "(<a)", "([x])", "<a>", "(Not)", "(notä)"] {
            assert_eq!(read(text), None, "{text}");
        }
    }

    #[test]
    fn oversized_headers_are_refused() {
        assert!(read_lists(&"(<a>)".repeat(CONDITIONS_MAX)).is_some());
        assert!(read_lists(&"(<a>)".repeat(CONDITIONS_MAX + 1)).is_none());
        assert!(read_lists(&format!("({})", "<a>".repeat(CONDITIONS_MAX + 1))).is_none());
        assert!(read_lists(&format!("(<{}>)", "a".repeat(BYTES_MAX))).is_none());
    }
}
