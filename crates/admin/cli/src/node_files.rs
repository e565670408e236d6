//! Locates this host's node file, and explains what to do if the user may not read it.

use std::fs::File;
use std::io::{BufRead, BufReader, ErrorKind, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use crate::exit::{USAGE, coded};
use crate::system_user::name_of;

/// In the current folder, or in the one that `init` creates there.
const NEAR: [&str; 2] = ["flotilla.toml", "flotilla/flotilla.toml"];
/// The locations used by packages and the manual.
const OF_SYSTEM: [&str; 2] = ["/etc/flotilla/flotilla.toml", "/var/lib/flotilla/flotilla.toml"];

/// The result of searching a list of paths for the node file.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Search {
    pub(crate) file: Option<PathBuf>,
    /// The first location that this user may not access.
    pub(crate) closed: Option<PathBuf>,
}

pub(crate) fn near() -> Search {
    look(&NEAR)
}

pub(crate) fn of_system() -> Search {
    look(&OF_SYSTEM)
}

/// Whether the file is one for `flotilla apply`, which people like to call `flotilla.toml` too. A node file has no key `version`.
fn is_export(file: &Path) -> bool {
    const HEAD_BYTES: u64 = 64 << 10;
    // Reading a pipe would use up its contents.
    let Some(Ok(file)) = file.is_file().then(|| File::open(file)) else { return false };
    let lines = BufReader::new(file.take(HEAD_BYTES)).lines().map_while(Result::ok);
    let mut before_tables = lines.take_while(|line| !line.trim_start().starts_with('['));
    before_tables
        .any(|line| line.split_once('=').is_some_and(|(key, _)| key.trim_start_matches('\u{feff}').trim() == "version"))
}

fn look(places: &[impl AsRef<Path>]) -> Search {
    let mut search = Search::default();
    for place in places {
        let place: &Path = place.as_ref();
        match place.try_exists() {
            Ok(true) if is_export(place) => {}
            Ok(true) => return Search { file: Some(place.to_owned()), ..search },
            Err(error) if error.kind() == ErrorKind::PermissionDenied => {
                search.closed.get_or_insert_with(|| place.to_owned());
            }
            _ => {}
        }
    }
    search
}

/// The node file for a command that works on this host only.
pub fn node_file() -> anyhow::Result<PathBuf> {
    let near = near();
    let system = of_system();
    match near.file.or(system.file) {
        Some(file) => Ok(file),
        None => Err(near.closed.or(system.closed).map_or_else(missing, |file| closed(&file))),
    }
}

fn missing() -> anyhow::Error {
    let text = "no node file here, in /etc/flotilla or in /var/lib/flotilla: specify one with --config, or create one with 'flotilla init' or 'flotilla join'";
    coded(USAGE, text)
}

/// Fails if the file is an export, or exists but this user may not read it. The latter error suggests a command that works.
pub fn require_readable(file: &Path) -> anyhow::Result<()> {
    match File::open(file) {
        Err(error) if error.kind() == ErrorKind::PermissionDenied => Err(closed(file)),
        Ok(_) if is_export(file) => {
            Err(coded(USAGE, format!("{} is not a node file, but a file for 'flotilla apply'", file.display())))
        }
        // The usual advice, `init`, would create a second cluster.
        Err(error) if error.kind() == ErrorKind::NotFound && file.with_file_name("lock").exists() => {
            let remedy = "if 'flotilla start' runs there, its log says what it waits for";
            Err(coded(USAGE, format!("{} does not exist yet: {remedy}", file.display())))
        }
        // Any other error is reported by the code that reads the file.
        _ => Ok(()),
    }
}

/// The error for a file that belongs to another user.
pub(crate) fn closed(file: &Path) -> anyhow::Error {
    let owner = file.ancestors().find_map(|path| path.metadata().ok()).map_or(0, |found| found.uid());
    let owner = name_of(owner);
    let name = file.display();
    coded(
        USAGE,
        format!(
            "{name} belongs to the user {owner}, and this user may not read it: run 'sudo -u {owner} {}', or connect with a \
             profile of your own: 'flotilla profile add --help'",
            command_line(std::env::args().skip(1))
        ),
    )
}

/// The command as it was typed, provided that a shell would parse it the same way.
fn command_line(arguments: impl Iterator<Item = String>) -> String {
    const LENGTH_MAX: usize = 200;
    let is_plain = |character: char| character.is_ascii_alphanumeric() || "-_./:=,@%+".contains(character);
    let mut line = "flotilla".to_owned();
    for argument in arguments {
        if argument.is_empty() || !argument.chars().all(is_plain) || line.len() + argument.len() > LENGTH_MAX {
            return line + " …";
        }
        line = line + " " + &argument;
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nearest_file_is_used() {
        let dir = tempfile::tempdir().unwrap();
        let places = ["a", "b/c", "d"].map(|name| dir.path().join(name));
        assert_eq!(look(&places), Search::default());
        std::fs::write(&places[2], "").unwrap();
        assert_eq!(look(&places).file.as_ref(), Some(&places[2]));
        std::fs::create_dir(dir.path().join("b")).unwrap();
        std::fs::write(&places[1], "").unwrap();
        assert_eq!(look(&places).file.as_ref(), Some(&places[1]));
    }

    #[test]
    fn an_export_is_not_taken_for_a_node_file() {
        let dir = tempfile::tempdir().unwrap();
        let places = ["export", "node"].map(|name| dir.path().join(name));
        std::fs::write(&places[0], "# A comment\nversion = 1\n\n[groups.g]\n").unwrap();
        std::fs::write(&places[1], "name = 'a'\n[other]\nversion = 1\n").unwrap();
        assert_eq!(look(&places).file.as_ref(), Some(&places[1]));
        assert!(require_readable(&places[0]).unwrap_err().to_string().contains("a file for 'flotilla apply'"));
    }

    #[test]
    fn a_command_is_shown_as_it_was_typed() {
        let line = |arguments: &[&str]| command_line(arguments.iter().map(ToString::to_string));
        assert_eq!(line(&["account", "add", "alice"]), "flotilla account add alice");
        assert_eq!(
            line(&["route", "set", "alice", "--step", "log=a b", "--json"]),
            "flotilla route set alice --step …"
        );
        assert_eq!(line(&["x", &"y".repeat(300)]), "flotilla x …");
    }
}
