//! The verbs that all nouns share, and their synonyms. A verb that only one noun has declares its aliases itself.

use clap::Command;

/// Each verb, and a synonym that it has wherever that word has no meaning of its own.
const SYNONYMS: [(&str, &str); 6] = [
    ("add", "create"),
    ("remove", "delete"),
    ("show", "get"),
    ("status", "show"),
    ("pause", "disable"),
    ("resume", "enable"),
];

/// Adds the synonyms to the verbs of `noun`.
pub(super) fn added_below(noun: Command) -> Command {
    let has = |word: &str| noun.find_subcommand(word).is_some();
    // A noun without a list is a single thing, whose `show` is its status.
    let of_single = (!has("list")).then_some(("show", "status"));
    let free: Vec<_> = SYNONYMS.into_iter().chain(of_single).filter(|(_, synonym)| !has(synonym)).collect();
    noun.mut_subcommands(|verb| {
        let is_own = |word: &str| verb.get_name() == word || verb.get_all_aliases().any(|alias| alias == word);
        let own: Vec<_> = free.iter().filter(|(word, _)| is_own(word)).map(|(_, synonym)| *synonym).collect();
        verb.aliases(own)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const VERBS: [&str; 5] = ["list", "show", "add", "set", "remove"];

    /// Nouns, the verbs that they lack, and why.
    const NOT_APPLICABLE: &[(&[&str], &str, &str)] = &[
        (&["transfer", "audit"], "add set remove", "a log, which only the cluster writes"),
        (&["activity", "tracking"], "show add set remove", "a log whose list shows all of an entry"),
        (&["receipt"], "list show add set remove", "a receipt is a signed file, made from an entry of a log"),
        (
            &["record"],
            "list add set remove",
            "`transfer` and `activity` list records, and `erase` and `discard` differ",
        ),
        (&["queue"], "add set remove", "routes make the events, and `cancel` and `discard` differ"),
        (&["archive"], "add set", "files are archived as they arrive and leave, and never change"),
        (&["quarantine"], "add set", "only a virus scanner puts a file there"),
        (&["review"], "list show add set remove", "each verb is a list of what other nouns manage"),
        (&["import"], "list show add set remove", "each verb is a kind of server, and only writes files"),
        (&["migration"], "add set remove", "`import`, `apply` and the settings of accounts do the work"),
        (&["guard"], "add remove", "guard steps add files, and only their period removes them"),
        (&["file", "account upload"], "show add set", "files are put, not edited, and the list shows all of one"),
        (&["session", "account session"], "show add set", "a login starts a session, and the list shows all of one"),
        (&["approval"], "add set remove", "a held change makes the request, and `reject` and `withdraw` differ"),
        (&["account key", "admin certificate"], "show set", "the list shows all of one, and another replaces it"),
        (&["account second-factor", "admin second-factor"], "list show set", "a user has one, and it is secret"),
        (&["grant"], "add set", "`account invite`, `link add` and partners make grants, which never change"),
        (&["link"], "set", "a link never changes: revoke it, and add another"),
        (&["api-token"], "set", "a token never changes"),
        (&["join-token"], "list show set remove", "a token is shown once, and expires by itself"),
        (&["profile"], "set", "`add --replace` checks all settings together"),
        (&["param"], "add", "the parameters are fixed"),
        (&["ca", "cert"], "set", "a certificate is signed, and cannot be changed"),
        (&["host-key"], "show add", "each algorithm has one key, and the list shows all of it"),
        (&["processing"], "add set remove", "each node has it, and it can only be started and stopped"),
        (&["root-key"], "list add", "a node has one"),
        (&["secret"], "list add set remove", "a cluster always has one, which changes in a rotation"),
        (&["encryption"], "list add set remove disable", "keys change in a rotation, and encryption stays on"),
        (&["primary", "reserve", "upgrade", "clock", "sync"], "list add set remove", "one state of the cluster"),
    ];

    /// The verbs that the nouns below `parent` lack, as whole commands.
    fn lacking(parent: &Command, path: &str) -> Vec<String> {
        let mut found = Vec::new();
        for noun in parent.get_subcommands().filter(|noun| noun.has_subcommands() && noun.get_name() != "help") {
            let path = format!("{path}{} ", noun.get_name());
            let has = |verb: &str| noun.find_subcommand(verb).is_some();
            let can_be_switched = ["enable", "disable", "pause", "resume", "start", "stop"].into_iter().any(has);
            let switches = ["enable", "disable"].into_iter().filter(|_| can_be_switched);
            found.extend(VERBS.into_iter().chain(switches).filter(|verb| !has(verb)).map(|verb| path.clone() + verb));
            found.extend(lacking(noun, &path));
        }
        found
    }

    #[test]
    fn every_noun_has_every_verb_or_a_reason() {
        let lacking = lacking(&crate::cli::command(), "");
        let mut explained = Vec::new();
        for (nouns, verbs, _reason) in NOT_APPLICABLE {
            explained.extend(nouns.iter().flat_map(|noun| verbs.split(' ').map(move |verb| format!("{noun} {verb}"))));
        }
        let unexplained: Vec<_> = lacking.iter().filter(|command| !explained.contains(command)).collect();
        assert!(unexplained.is_empty(), "add these commands, or a reason: {unexplained:?}");
        let outdated: Vec<_> = explained.iter().filter(|command| !lacking.contains(command)).collect();
        assert!(outdated.is_empty(), "these commands need no reason: {outdated:?}");
    }

    #[test]
    fn a_synonym_leads_to_its_verb_unless_it_is_a_verb_itself() {
        let root = crate::cli::command();
        for (typed, meant) in [
            ("param delete", "param unset"),
            ("primary status", "primary show"),
            ("reserve handover", "reserve hand-over"),
            ("reserve show", "reserve status"),
            ("account delete", "account remove"),
            ("account get", "account show"),
            ("group create", "group add"),
            ("schedule disable", "schedule pause"),
            ("queue enable", "queue resume"),
            ("processing disable", "processing stop"),
            ("expect show", "expect show"),
        ] {
            let mut command = &root;
            let mut path = Vec::new();
            for word in typed.split(' ') {
                command = command.find_subcommand(word).unwrap_or_else(|| panic!("{typed}: no {word}"));
                path.push(command.get_name());
            }
            assert_eq!(path.join(" "), meant);
        }
    }
}
