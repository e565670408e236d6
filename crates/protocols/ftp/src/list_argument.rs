//! The argument of `LIST`, `NLST` and `STAT`: options of `ls`, and a path. Other commands have no options.

use std::cmp::Reverse;

use flotilla_file_space::partner::Attributes;

/// The order that a client has asked for. Scripts take the first or last line for the newest file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ListingOrder {
    /// `-t`
    is_by_time: bool,
    /// `-r`
    is_reversed: bool,
}

impl ListingOrder {
    pub(crate) fn sort(self, entries: &mut [(String, Attributes)]) {
        entries.sort_by(|one, other| one.0.cmp(&other.0));
        if self.is_by_time {
            entries.sort_by_key(|(_, attributes)| Reverse(attributes.modified_ms));
        }
        if self.is_reversed {
            entries.reverse();
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ListArgument<'a> {
    /// `-l`
    pub(crate) is_long: bool,
    /// `-a`
    pub(crate) shows_all: bool,
    pub(crate) order: ListingOrder,
    /// The path as the client wrote it; empty for the current folder.
    pub(crate) path: &'a str,
}

impl<'a> ListArgument<'a> {
    pub(crate) fn parse(argument: &'a str) -> Self {
        let mut found = Self { is_long: false, shows_all: false, order: ListingOrder::default(), path: argument };
        while found.path.starts_with('-') {
            let (options, rest) = found.path.split_once(' ').unwrap_or((found.path, ""));
            found.is_long |= options.contains('l');
            found.shows_all |= options.contains('a');
            found.order.is_by_time |= options.contains('t');
            found.order.is_reversed |= options.contains('r');
            found.path = rest;
        }
        found
    }

    /// Splits the path into the part up to and including the last slash, and the name or pattern after it. Trailing slashes are ignored.
    pub(crate) fn folder_and_name(&self) -> (&'a str, &'a str) {
        let path = self.path.trim_end_matches('/');
        if path.is_empty() {
            return (self.path, "");
        }
        path.split_at(path.rfind('/').map_or(0, |at| at + 1))
    }
}

/// The text that `NLST` puts before the names in this folder, so that a client can pass each line to `RETR`.
pub(crate) fn prefix_of(folder: &str) -> String {
    match folder.trim_end_matches('/') {
        "" if folder.is_empty() => String::new(),
        "." => String::new(),
        folder => format!("{folder}/"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_come_before_the_path() {
        for (argument, is_long, shows_all, path) in [
            ("", false, false, ""),
            ("-la", true, true, ""),
            ("-a -t in/x y", false, true, "in/x y"),
            ("-l  a", true, false, " a"),
            ("a -l", false, false, "a -l"),
            ("./-l", false, false, "./-l"),
        ] {
            let found = ListArgument::parse(argument);
            assert_eq!((found.is_long, found.shows_all, found.path), (is_long, shows_all, path));
        }
    }

    #[test]
    fn options_sort_by_time_and_reverse_the_order() {
        for (options, expected) in [("-t", "bcad"), ("-lrt", "dacb"), ("-t -r", "dacb"), ("-r", "dcba")] {
            let times = [("d", 1), ("a", 1), ("b", 3), ("c", 2)];
            let mut entries = times.map(|(name, time_ms)| (name.to_owned(), Attributes::file(0, time_ms)));
            ListArgument::parse(options).order.sort(&mut entries);
            assert_eq!(entries.map(|(name, _)| name).concat(), expected, "{options}");
        }
    }

    #[test]
    fn listed_names_keep_the_folder_prefix_that_the_client_sent() {
        for (path, prefix, name) in [
            ("*.csv", "", "*.csv"),
            ("./a", "", "a"),
            ("in//a", "in/", "a"),
            ("in/a/", "in/", "a"),
            ("/a", "/", "a"),
            ("/", "/", ""),
            ("../in/*", "../in/", "*"),
            ("", "", ""),
        ] {
            let (folder, found) = ListArgument::parse(path).folder_and_name();
            assert_eq!((prefix_of(folder).as_str(), found), (prefix, name), "{path}");
        }
    }
}
