//! The flags and output lines for the settings of accounts and groups, derived from their table.

use std::marker::PhantomData;

use anyhow::{Result, anyhow, bail};
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches};
use flotilla_api::account_settings::{AccountSetting, HasSettings, ValueKind};
use serde_json::Value;

use crate::cli::units::warn_of_unknown_zone;
use crate::output::bytes;

/// The flags for the settings that the change `T` has.
#[derive(Debug)]
pub(crate) struct SettingArguments<T> {
    matches: ArgMatches,
    change: PhantomData<T>,
}

impl<T: HasSettings> Args for SettingArguments<T> {
    fn augment_args(command: Command) -> Command {
        command.args(T::settings().flat_map(flags))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl<T> FromArgMatches for SettingArguments<T> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(Self { matches: matches.clone(), change: PhantomData })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        self.matches.clone_from(matches);
        Ok(())
    }
}

impl<T: HasSettings> SettingArguments<T> {
    /// The change that the flags request.
    pub(crate) fn read(&self) -> Result<T> {
        let mut values = Vec::new();
        for setting in T::settings() {
            values.extend(self.value(setting)?.map(|value| (setting, value)));
        }
        Ok(T::from_values(values)?)
    }

    /// Returns `None` if the setting's flag was not given.
    fn value(&self, setting: &AccountSetting) -> Result<Option<Value>> {
        let matches = &self.matches;
        let (id, _) = long_and_value(setting.flag);
        match setting.kind {
            ValueKind::Switch { off_flag, .. } => {
                let on = matches.get_flag(id);
                let off = matches.get_flag(long_and_value(off_flag).0);
                Ok((on || off).then_some(Value::Bool(on)))
            }
            kind if kind.is_list() => matches.get_many(id).map(|given| list(id, kind, given.collect())).transpose(),
            _ => Ok(matches.get_one(id).cloned()),
        }
    }
}

/// Splits `--from NETWORK` into `from` and `NETWORK`.
fn long_and_value(flag: &'static str) -> (&'static str, &'static str) {
    let flag = flag.trim_start_matches('-');
    flag.split_once(' ').unwrap_or((flag, ""))
}

fn flags(setting: &AccountSetting) -> Vec<Arg> {
    let kind = setting.kind;
    let (long, value_name) = long_and_value(setting.flag);
    let flag = Arg::new(long).long(long).help(help(setting));
    match kind {
        ValueKind::Switch { off_flag, .. } => {
            let (off, _) = long_and_value(off_flag);
            let off = Arg::new(off).long(off).help(format!("Undo --{long}")).conflicts_with(long);
            vec![flag.action(ArgAction::SetTrue), off.action(ArgAction::SetTrue)]
        }
        _ if kind.is_list() => vec![flag.value_name(value_name).action(ArgAction::Append)],
        ValueKind::Expiry => vec![flag.value_name(value_name).value_parser(move |text: &str| {
            warn_of_unknown_zone();
            kind.parse(text)
        })],
        _ => vec![flag.value_name(value_name).value_parser(move |text: &str| kind.parse(text))],
    }
}

fn help(setting: &AccountSetting) -> String {
    let kind = setting.kind;
    let removal = kind.keyword().map(|keyword| format!("`{keyword}` removes the setting."));
    let sentences =
        [Some(setting.help), kind.syntax(), kind.is_list().then_some("May be repeated."), removal.as_deref()];
    // The help of derived flags has no final full stop either.
    sentences.into_iter().flatten().collect::<Vec<_>>().join(" ").trim_end_matches('.').to_owned()
}

/// Collects the values of a repeated flag, where each occurrence may hold several. The keyword on its own means an empty list.
fn list(long: &str, kind: ValueKind, given: Vec<&String>) -> Result<Value> {
    let mut entries = Vec::new();
    match given.iter().find(|text| kind.keyword() == Some(text.as_str())) {
        Some(_) if given.len() == 1 => {}
        Some(keyword) => bail!("--{long} {keyword} lifts the limit and cannot be combined with other values"),
        None => {
            for text in given {
                let parsed = kind.parse(text).map_err(|error| anyhow!("--{long}: {error}"))?;
                entries.extend(parsed.as_array().into_iter().flatten().cloned());
            }
        }
    }
    Ok(Value::Array(entries))
}

/// A label and a text for each setting that is set.
pub(crate) fn describe(
    values: impl IntoIterator<Item = (&'static AccountSetting, Value)>,
) -> Vec<(&'static str, String)> {
    let lines = |(setting, value): (&'static AccountSetting, Value)| {
        let texts = match (setting.kind, value.as_u64()) {
            (ValueKind::Rate, Some(rate)) => vec![format!("{}/s", bytes(rate))],
            (ValueKind::Days, Some(days)) => vec![format!("{days} {}", if days == 1 { "day" } else { "days" })],
            (kind, _) => kind.lines(&value),
        };
        texts.into_iter().map(|text| (setting.line, text))
    };
    values.into_iter().flat_map(lines).collect()
}

/// Like [`describe`], for quotas.
pub(crate) fn describe_quotas(files: Option<u64>, size: Option<u64>) -> impl Iterator<Item = (&'static str, String)> {
    [files.map(|files| format!("{files} files")), size.map(bytes)].into_iter().flatten().map(|text| ("quota", text))
}

#[cfg(test)]
mod tests {
    use flotilla_api::{AccountChange, GroupChange};
    use serde_json::json;

    use super::*;

    fn read<T: HasSettings>(arguments: &[&str]) -> Result<T> {
        let command = SettingArguments::<T>::augment_args(Command::new("set").no_binary_name(true));
        SettingArguments::from_arg_matches(&command.try_get_matches_from(arguments)?)?.read()
    }

    fn check_flags<T: HasSettings>() {
        for setting in T::settings() {
            let flag = format!("--{}", long_and_value(setting.flag).0);
            let (set, remove) = match setting.kind {
                ValueKind::Switch { off_flag, .. } => (vec![flag.as_str()], vec![off_flag]),
                kind => (vec![flag.as_str(), setting.example], vec![flag.as_str(), kind.keyword().unwrap_or_default()]),
            };
            let set = read::<T>(&set).unwrap();
            let removed = read::<T>(&remove).unwrap();
            assert_eq!(json!(set), json!({setting.name: setting.kind.parse(setting.example).unwrap()}));
            assert_eq!(describe(set.values())[0].0, setting.line);
            assert!(json!(removed).get(setting.name).is_some() && describe(removed.values()).is_empty(), "{remove:?}");
        }
    }

    #[test]
    fn every_setting_can_be_set_shown_and_removed() {
        check_flags::<AccountChange>();
        check_flags::<GroupChange>();
    }

    #[test]
    fn the_keyword_that_lifts_a_limit_must_be_used_alone() {
        let groups = |values: &[&str]| {
            let arguments: Vec<_> = values.iter().flat_map(|value| ["--group", *value]).collect();
            read::<AccountChange>(&arguments).map(|change| json!(change.groups))
        };
        assert_eq!(groups(&[]).unwrap(), Value::Null);
        assert_eq!(groups(&["none"]).unwrap(), json!([]));
        assert_eq!(groups(&["a, b", "c"]).unwrap(), json!(["a", "b", "c"]));
        assert!(groups(&["a", "none"]).is_err() && groups(&[""]).is_err() && groups(&[","]).is_err());
    }

    #[test]
    fn settings_are_shown_with_their_units_and_one_rule_on_each_line() {
        let flags = ["--bandwidth", "5MB", "--rights", "in=all, out=none", "--keys-only", "--protocol", "scp,ftps"];
        let lines = describe(read::<GroupChange>(&flags).unwrap().values());
        let lines: Vec<_> = lines.iter().map(|(label, text)| format!("{label} {text}")).collect();
        let expected =
            ["protocols sftp ftps", "login keys only", "rights /in=all", "rights /out=none", "bandwidth 5.0 MB/s"];
        assert_eq!(lines, expected);
    }
}
