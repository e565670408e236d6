//! Values that need no cluster, and that clap cannot derive from their options' types.

use std::ffi::OsStr;

use clap::Arg;
use clap_complete::engine::ValueCompleter;
use clap_complete::{ArgValueCandidates, ArgValueCompleter, CompletionCandidate, PathCompleter};

/// The words of `--state`, by noun. The options take any text, because the node also accepts older words.
const STATES: [(&str, &str); 2] = [
    ("queue", "ready waiting blocked in-progress held failed outcome-unknown"),
    (
        "transfer",
        "in-progress processed held failed outcome-unknown undelivered no-route temporary-name delivery-skipped awaits-run",
    ),
];

/// Lets an option of a command below `noun` offer its values.
pub(super) fn offer(noun: &str, argument: Arg) -> Arg {
    match (argument.get_long(), STATES.into_iter().find(|(of, _)| *of == noun)) {
        (Some("state"), Some((_, words))) => argument
            .add(ArgValueCandidates::new(move || words.split(' ').map(CompletionCandidate::new).collect::<Vec<_>>())),
        (Some("secret-part"), _) => argument.add(ArgValueCompleter::new(files_after_key)),
        _ => argument,
    }
}

/// Completes the file in `KEY=FILE`.
fn files_after_key(typed: &OsStr) -> Vec<CompletionCandidate> {
    let Some((key, file)) = typed.to_str().and_then(|typed| typed.split_once('=')) else { return Vec::new() };
    let files = PathCompleter::any().complete(OsStr::new(file));
    files.into_iter().map(|file| file.add_prefix(format!("{key}="))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::{command, option_named};

    #[test]
    fn the_offered_states_are_those_of_the_help() {
        let root = command();
        for (noun, words) in STATES {
            let list = root.find_subcommand(noun).and_then(|noun| noun.find_subcommand("list")).unwrap();
            let help = option_named(list, "--state").and_then(Arg::get_help).unwrap().to_string();
            let listed = help.split_once(": ").unwrap().1.replace(" or ", ", ");
            let listed: Vec<&str> = listed.split(", ").filter_map(|entry| entry.split(' ').next()).collect();
            assert_eq!(listed.join(" "), words);
        }
    }

    #[test]
    fn a_file_is_completed_after_its_key() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("id_ed25519"), "").unwrap();
        let typed = format!("private_key={}/id_", dir.path().display());
        let found = files_after_key(OsStr::new(&typed));
        assert_eq!(
            found.iter().map(|file| file.get_value().to_str().unwrap()).collect::<Vec<_>>(),
            [typed + "ed25519"]
        );
    }
}
