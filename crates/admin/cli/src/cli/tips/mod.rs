//! Tips for commands that do not exist. They replace clap's, which compare only letters and so suggest unrelated commands.
//!
//! A tip is only text: the wrong command still fails.

mod options;
mod words;

use std::ffi::OsString;

use clap::Command;
use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue, ErrorKind};

use super::definition::{Located, PROGRAM};
use words::{OTHER_WORDS, READING_VERBS, VERBS};

/// A longer list of guesses does not help.
const GUESSES_MAX: usize = 4;

/// Adds the tip to an error of clap. `arguments` begin with the program's name.
pub(super) fn added_to(mut error: clap::Error, root: &Command, arguments: &[OsString]) -> clap::Error {
    let words = arguments.iter().skip(1).map(|word| word.to_string_lossy().into_owned());
    let words: Vec<String> = words.filter(|word| word != "help").collect();
    let line = Located::in_line(root, &words);
    let tip = match (error.kind(), error.get(ContextKind::InvalidArg)) {
        (ErrorKind::InvalidSubcommand, _) => Some(for_subcommand(root, &line)),
        (ErrorKind::UnknownArgument, Some(ContextValue::String(wrong))) => for_argument(root, &line, wrong),
        _ => None,
    };
    let is_far_fetched = match (error.get(ContextKind::InvalidArg), error.get(ContextKind::SuggestedArg)) {
        (Some(ContextValue::String(wrong)), Some(ContextValue::String(suggested))) => {
            !options::is_close(wrong, suggested)
        }
        _ => false,
    };
    // clap offers to pass any unknown option as a value, which makes sense only for a word such as `-1`.
    if let Some(ContextValue::String(wrong)) = error.get(ContextKind::InvalidArg)
        && wrong.trim_start_matches('-').starts_with(char::is_alphabetic)
        && !line.command.has_subcommands()
    {
        error.remove(ContextKind::Suggested);
    }
    // clap also puts the option that it suggests into the usage line.
    if (tip.is_some() || is_far_fetched) && error.remove(ContextKind::SuggestedArg).is_some() {
        error.remove(ContextKind::Usage);
    }
    if let Some(tip) = tip {
        error.remove(ContextKind::SuggestedSubcommand);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![StyledStr::from(tip)]));
    }
    error
}

fn for_subcommand(root: &Command, line: &Located<'_>) -> String {
    let place = Place { path: line.path.clone(), command: line.command };
    let guesses = guesses(root, &place, &line.rest);
    if !guesses.is_empty() {
        return did_you_mean(&guesses);
    }
    if !line.path.is_empty() {
        let verbs: Vec<&str> = place.children().map(|child| child.command.get_name()).collect();
        return if verbs.is_empty() {
            without_verbs(line)
        } else {
            format!("{} has: {}", place.quoted(), verbs.join(", "))
        };
    }
    if line.rest.first() == Some(&"version") {
        return format!("did you mean '{PROGRAM} --version'?");
    }
    if line.rest.first().is_some_and(|word| is_verb(word)) {
        return format!(
            "the noun comes first, as in '{PROGRAM} account list'; '{PROGRAM} help commands' lists the nouns"
        );
    }
    format!("'{PROGRAM} help commands' lists the commands")
}

fn for_argument(root: &Command, line: &Located<'_>, wrong: &str) -> Option<String> {
    if wrong.starts_with('-') {
        return options::for_option(root, line, wrong);
    }
    let guesses = in_other_words(root, &line.path, &line.rest);
    if !guesses.is_empty() {
        return Some(did_you_mean(&guesses));
    }
    if is_verb(wrong) && line.rest.first() == Some(&wrong) {
        // In `transfer list all`, the command already has its verb.
        return (line.path.len() == 1).then(|| without_verbs(line));
    }
    options::for_word(line.command, wrong)
}

fn without_verbs(line: &Located<'_>) -> String {
    format!("'{PROGRAM} {0}' takes no verb: see '{PROGRAM} {0} --help'", line.path.join(" "))
}

fn did_you_mean(guesses: &[Place<'_>]) -> String {
    format!("did you mean {}?", guesses.iter().map(Place::quoted).collect::<Vec<_>>().join(" or "))
}

fn is_verb(word: &str) -> bool {
    VERBS.iter().any(|(guesses, _)| guesses.contains(&word))
}

/// A command that exists.
#[derive(Clone)]
struct Place<'a> {
    path: Vec<&'a str>,
    command: &'a Command,
}

impl<'a> Place<'a> {
    fn quoted(&self) -> String {
        format!("'{PROGRAM} {}'", self.path.join(" "))
    }

    fn enter(&self, child: &'a Command) -> Self {
        Self { path: self.path.iter().copied().chain([child.get_name()]).collect(), command: child }
    }

    fn children(&self) -> impl Iterator<Item = Self> {
        self.command.get_subcommands().filter(|child| child.get_name() != "help").map(|child| self.enter(child))
    }

    fn child(&self, word: &str) -> Option<Self> {
        self.command.find_subcommand(word).map(|child| self.enter(child))
    }

    /// The subcommands that do what the verb usually means.
    fn synonyms(&self, verb: &str) -> Vec<Self> {
        // The words of the top level are nouns, even `status`.
        let rows = VERBS.iter().filter(|(guesses, _)| guesses.contains(&verb) && !self.path.is_empty());
        let mut choices = rows.flat_map(|(_, choices)| choices.iter());
        let existing = |choice: &&str| {
            let mut found: Vec<Self> = choice.split(' ').filter_map(|name| self.child(name)).collect();
            found.dedup_by(|one, other| one.path == other.path);
            (!found.is_empty()).then_some(found)
        };
        choices.find_map(existing).unwrap_or_default()
    }

    /// The subcommands of which the word is a misspelling or the beginning.
    fn similar(&self, word: &str) -> Vec<Self> {
        let distance_to = |place: &Self| {
            let spellings = place.command.get_all_aliases().chain([place.command.get_name()]);
            spellings.filter_map(|spelling| distance(word, spelling)).min()
        };
        let least = self.children().filter_map(|child| distance_to(&child)).min();
        self.children().filter(|child| least.is_some() && distance_to(child) == least).collect()
    }

    /// The commands with this name further down.
    fn descendants(&self, name: &str) -> Vec<Self> {
        let of_child =
            |child: Self| if child.command.get_name() == name { vec![child] } else { child.descendants(name) };
        self.children().flat_map(of_child).collect()
    }
}

/// Short words differ from unrelated ones in few letters, so the first letter must match, and only long words may have two mistakes.
fn distance(word: &str, spelling: &str) -> Option<usize> {
    const LONG_WORD_BYTES: usize = 8;
    const BEGINNING_MIN_BYTES: usize = 3;
    const BEGINNING: usize = 3;
    if word.chars().next() != spelling.chars().next() || word.len() > spelling.len() + 2 {
        return None;
    }
    let mistakes = strsim::osa_distance(word, spelling);
    let allowed = if word.len() < LONG_WORD_BYTES { 1 } else { 2 };
    if mistakes <= allowed && spelling.len() >= BEGINNING_MIN_BYTES {
        return Some(mistakes);
    }
    (word.len() >= BEGINNING_MIN_BYTES && spelling.starts_with(word)).then_some(BEGINNING)
}

/// The commands that `words` may mean, where the first of them is no subcommand of `place`.
fn guesses<'a>(root: &'a Command, place: &Place<'a>, words: &[&str]) -> Vec<Place<'a>> {
    // No command has more words, and this bounds the search.
    const WORDS_MAX: usize = 4;
    let lower: Vec<String> = words.iter().take(WORDS_MAX).map(|word| word.to_lowercase().replace('_', "-")).collect();
    let words: Vec<&str> = lower.iter().map(String::as_str).collect();
    let mut found = resolve(root, place, &words);
    // A hyphen may stand for a space, as in `list-accounts`.
    if let Some((first, second)) = words.first().and_then(|word| word.split_once('-')).filter(|_| found.is_empty()) {
        found = verb_first(root, place, &[first, second]);
        if found.is_empty() {
            found = resolve(root, place, &[first, second]);
        }
        found.retain(|guess| guess.path.len() >= place.path.len() + 2);
    }
    if found.len() > GUESSES_MAX { Vec::new() } else { found }
}

/// Tries the surest explanations first.
fn resolve<'a>(root: &'a Command, place: &Place<'a>, words: &[&str]) -> Vec<Place<'a>> {
    let Some((&word, later)) = words.split_first() else { return Vec::new() };
    let or_else =
        |found: Vec<Place<'a>>, next: &dyn Fn() -> Vec<Place<'a>>| if found.is_empty() { next() } else { found };
    if let Some(child) = place.child(word) {
        return continued(root, vec![child], later);
    }
    let found = or_else(verb_first(root, place, words), &|| in_other_words(root, &place.path, words));
    let found = or_else(found, &|| continued(root, place.synonyms(word), later));
    if is_verb(word) {
        return found;
    }
    let found = or_else(found, &|| continued(root, place.descendants(word), later));
    or_else(found, &|| continued(root, place.similar(word), later))
}

/// Adds the commands that the later words name. If they fit only some of the places, the other places were not meant.
fn continued<'a>(root: &'a Command, places: Vec<Place<'a>>, later: &[&str]) -> Vec<Place<'a>> {
    let nouns = places.iter().filter(|place| place.command.has_subcommands());
    let longer: Vec<Place<'a>> = nouns.flat_map(|place| resolve(root, place, later)).collect();
    if longer.is_empty() { places } else { longer }
}

/// Looks the first word up in the table of other products' words.
fn in_other_words<'a>(root: &'a Command, path: &[&str], words: &[&str]) -> Vec<Place<'a>> {
    let Some((&word, later)) = words.split_first() else { return Vec::new() };
    let path = path.join(" ");
    let singular = word.strip_suffix('s').unwrap_or(word);
    let mut rows = OTHER_WORDS.iter().filter(|(after, _, _)| *after == path);
    let row = rows.find(|(_, guesses, _)| guesses.split(' ').any(|guess| guess == word || guess == singular));
    let top = Place { path: Vec::new(), command: root };
    let find = |target: &&str| target.split(' ').try_fold(top.clone(), |place, name| place.child(name));
    continued(root, row.map(|(_, _, targets)| targets.iter().filter_map(find).collect()).unwrap_or_default(), later)
}

/// Reads `list accounts` as `account list`.
fn verb_first<'a>(root: &'a Command, place: &Place<'a>, words: &[&str]) -> Vec<Place<'a>> {
    let [verb, noun, later @ ..] = words else { return Vec::new() };
    // As in kubectl, `get accounts` asks for a list.
    let is_listing = matches!(*verb, "get" | "show") && later.is_empty() && noun.ends_with('s');
    let nouns = place.child(noun).map_or_else(|| in_other_words(root, &place.path, &[*noun]), |child| vec![child]);
    let with_verb = |mut noun: Place<'a>| {
        if !noun.command.has_subcommands() {
            return if READING_VERBS.contains(verb) && is_view(&noun) { vec![noun] } else { Vec::new() };
        }
        // The noun may have two words, as in `add account key`.
        if let Some(inner) =
            later.first().and_then(|word| noun.child(word)).filter(|inner| inner.command.has_subcommands())
        {
            noun = inner;
        }
        match noun.child("list").filter(|_| is_listing).or_else(|| noun.child(verb)) {
            Some(command) => vec![command],
            None if is_verb(verb) => resolve(root, &noun, &[*verb]),
            None => Vec::new(),
        }
    };
    nouns.into_iter().flat_map(with_verb).collect()
}

/// Whether a command without verbs only shows something, unlike `backup` or `erase`.
fn is_view(place: &Place<'_>) -> bool {
    place.path.len() > 1 || words::VIEWS.contains(&place.command.get_name())
}

#[cfg(test)]
mod tests;
