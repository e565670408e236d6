//! The settings of accounts and groups, each declared once.
//!
//! The JSON fields, flags, form fields, import columns and the reference page all follow from `table`. The command line, the console and
//! the import handle a setting's value as JSON, so they depend only on its [`ValueKind`]. Passwords and quotas are not in the table,
//! because the model stores them in the account's row.
//!
//! | file | subject |
//! |---|---|
//! | `table` | the settings |
//! | `kind` | the kinds of value, and their text form |
//! | `check`, `folders` | validation of values before they are stored |
//! | `macros` | the code that the table generates |
//! | `migration` | the checks of aliases, old paths and the flow |
//! | `reference` | the reference page |
//! | `variables` | the variables that steps use |

mod check;
mod folders;
mod kind;
mod macros;
mod migration;
mod reference;
mod table;
mod variables;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

pub use check::InvalidSetting;
pub use folders::use_stored_spelling;
pub use kind::{PROTOCOLS, ValueKind, ValueTextError, parse_bandwidth, yes_or_no};
pub(crate) use macros::{change, changed_value, view};
pub use reference::reference_page;
pub use table::ALL;
pub(crate) use table::{load, store, with_settings};

/// An entry of the table.
#[derive(Debug)]
pub struct AccountSetting {
    /// The name of the JSON field.
    pub name: &'static str,
    pub help: &'static str,
    /// Whether accounts have the setting.
    pub accounts: bool,
    /// Whether groups have the setting.
    pub groups: bool,
    /// Whether a group's value applies to its accounts, and so appears in their `in_force`.
    pub in_force: bool,
    pub kind: ValueKind,
    /// A valid value, as a user types it. The reference page shows it, and the tests send it through every interface.
    pub example: &'static str,
    /// The flag and the name of its value, such as `--from NETWORK`.
    pub flag: &'static str,
    /// The label in the output of `account show` and `group show`.
    pub line: &'static str,
    /// The column of `account import`; `None` if only groups have the setting.
    pub column: Option<&'static str>,
    pub form: FormField,
}

/// A setting's field in the console.
#[derive(Debug)]
pub struct FormField {
    pub name: &'static str,
    /// A hidden field that repeats the value shown, so that only an edited value is forwarded. A new setting needs one, because a cluster
    /// refuses it until the upgrade is finished. Nodes of the previous release expect the existing ones.
    pub before: Option<&'static str>,
    pub label: &'static str,
    /// The text below the field. Backticks mark code.
    pub hint: &'static str,
}

/// A JSON document that has a field for some of the settings.
pub trait HasSettings: Serialize + DeserializeOwned {
    /// The document's settings, in the order of the table.
    fn settings() -> impl Iterator<Item = &'static AccountSetting>;

    /// Each setting with its value. A setting that a change omits is `null`.
    fn values(&self) -> Vec<(&'static AccountSetting, Value)> {
        let document = serde_json::to_value(self).unwrap_or_default();
        Self::settings().map(|setting| (setting, document[setting.name].clone())).collect()
    }

    /// Builds a document that has only these settings.
    fn from_values(values: impl IntoIterator<Item = (&'static AccountSetting, Value)>) -> serde_json::Result<Self> {
        serde_json::from_value(values.into_iter().map(|(setting, value)| (setting.name, value)).collect())
    }
}

#[cfg(test)]
mod tests {
    use flotilla_routes::Checker;

    use super::*;
    use crate::{AccountChange, GroupChange};

    #[test]
    fn no_setting_of_an_account_takes_a_foreign_variable() {
        for setting in ALL.iter().filter(|setting| setting.kind != ValueKind::Paragraph) {
            let text = match setting.kind {
                ValueKind::Rights => "%DATE%=none",
                ValueKind::Folders => "%DATE%=send",
                ValueKind::Shares => "a=bank/%DATE%=all",
                ValueKind::Variables => "a=%DATE%",
                _ => "%DATE%",
            };
            let stored = setting.kind.parse(text).ok().and_then(|value| match setting.accounts {
                true => AccountChange::from_values([(setting, value)]).ok()?.stored_settings().ok(),
                false => GroupChange::from_values([(setting, value)]).ok()?.stored_settings().ok(),
            });
            let fields = stored.map(|stored| Checker::default().account(&stored, &[]).pop().map(|error| error.field));
            assert!(fields.is_none_or(|field| field.as_deref() == Some(setting.name)), "{}", setting.name);
        }
    }
}
