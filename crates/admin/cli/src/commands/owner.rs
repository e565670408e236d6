//! The account and the name of a route, a schedule or an expectation. Each of the two may be a word or an option.

use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Args, Command, Error, FromArgMatches};

/// The ids of the arguments, for those that conflict with them.
pub(super) const OWNED_NAME_IDS: [&str; 4] = ["account", "name", "account_option", "name_option"];

/// The account is absent only if the command's `--shared` or `--group` is given. Declare this field before those two and `--kind`, because
/// clap removes each argument from the matches when it fills the field.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct OwnedName<const NEEDS_NAME: bool> {
    pub(super) account: Option<String>,
    pub(super) name: Option<String>,
}

impl<const NEEDS_NAME: bool> Args for OwnedName<NEEDS_NAME> {
    fn augment_args(command: Command) -> Command {
        let name_help = if NEEDS_NAME {
            "The name, which is unique within the account"
        } else {
            "Name of an additional route for files. Named routes are tried in name order, before the unnamed route"
        };
        command.args([
            Arg::new("account").value_name("ACCOUNT").help("The account"),
            Arg::new("name").value_name("NAME").help(name_help),
            Arg::new("account_option").long("account").value_name("ACCOUNT").help("The account, as an option"),
            Arg::new("name_option").long("name").value_name("NAME").help("The name, as an option"),
        ])
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl<const NEEDS_NAME: bool> FromArgMatches for OwnedName<NEEDS_NAME> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        let is_given = |id: &str| {
            matches.ids().any(|one| one.as_str() == id) && matches.value_source(id) == Some(ValueSource::CommandLine)
        };
        // The words stand for whatever no option has given.
        let mut words = ["account", "name"].into_iter().filter(|id| is_given(id));
        let has_other_owner = is_given("shared") || is_given("group");
        let mut source = |option: &'static str| if is_given(option) { Some(option) } else { words.next() };
        let account = if has_other_owner { None } else { source("account_option") };
        let name = source("name_option");
        let value = |id: Option<&str>| matches.get_one::<String>(id?).cloned();
        let refuse = |kind: ErrorKind, text: String| Err(Error::raw(kind, text));
        if let Some(word) = value(words.next()) {
            return refuse(
                ErrorKind::ArgumentConflict,
                format!("unexpected '{word}': give the owner and the name once"),
            );
        }
        if (account.is_none() && !has_other_owner) || (NEEDS_NAME && name.is_none() && !is_given("shared")) {
            let needed = if NEEDS_NAME { "the account and the name: ACCOUNT NAME" } else { "the account: ACCOUNT" };
            return refuse(ErrorKind::MissingRequiredArgument, format!("give {needed}"));
        }
        if let Some(word) = value(name).filter(|_| !NEEDS_NAME) {
            if is_given("kind") {
                return refuse(ErrorKind::ArgumentConflict, "a route has a name or a --kind, not both".to_owned());
            }
            // The second word of a step without quotation marks must not become the name of a new route.
            let index = |id: Option<&str>| matches.index_of(id?);
            let places = [Some(1), index(account).map(|index| index + 1)];
            if name != Some("name_option") && !places.contains(&index(name)) {
                let remedy = "put a step with settings in quotation marks, and a route's name right after the account";
                return refuse(ErrorKind::UnknownArgument, format!("unexpected '{word}': {remedy}"));
            }
        }
        Ok(Self { account: value(account), name: value(name) })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use crate::cli::Cli;

    fn parsed(line: &str) -> Result<String, String> {
        let words = std::iter::once("flotilla").chain(line.split(' '));
        Cli::try_parse_from(words).map(|cli| format!("{:?}", cli.command)).map_err(|error| error.to_string())
    }

    #[test]
    fn the_account_and_the_name_are_words_or_options() {
        let commands = ["route show", "route remove", "route versions", "schedule show", "schedule run", "expect show"];
        for command in commands {
            for form in ["ann daily", "ann --name daily", "daily --account ann", "--account ann daily"] {
                let meaning = parsed(&format!("{command} {form}")).unwrap();
                assert!(meaning.contains(r#"account: Some("ann"), name: Some("daily")"#), "{form}: {meaning}");
                assert_eq!(Ok(meaning), parsed(&format!("{command} --name daily --account ann")));
            }
        }
        assert!(parsed("expect show daily --group banks").unwrap().contains(r#"account: None, name: Some("daily")"#));
        assert!(parsed("route set --step checksum ann").unwrap().contains(r#"account: Some("ann"), name: None"#));
        assert!(parsed("schedule show --shared daily").unwrap().contains("account: None, name: None"));
    }

    #[test]
    fn an_ambiguous_or_incomplete_owner_is_refused() {
        for (line, reason) in [
            ("route remove", "give the account"),
            ("route remove --name big", "give the account"),
            ("route remove ann big --name small", "unexpected 'big'"),
            ("route remove big --account ann --kind order.paid", "not both"),
            ("route remove ann --shared big", "cannot be used with"),
            ("route set ann --step checksum reads_file", "quotation marks"),
            ("route set --account ann --step checksum reads_file", "quotation marks"),
            ("route set --account ann --group banks --step checksum", "--group"),
            ("schedule remove daily", "ACCOUNT NAME"),
            ("expect remove daily", "ACCOUNT NAME"),
            ("expect remove --group banks", "ACCOUNT NAME"),
            ("expect remove ann daily --group banks", "unexpected 'daily'"),
            ("expect remove daily --account ann --group banks", "cannot be used with"),
        ] {
            let refusal = parsed(line).unwrap_err();
            assert!(refusal.contains(reason), "{line}: {refusal}");
        }
    }
}
