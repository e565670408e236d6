//! The page `docs/reference/account-settings.md`.

use super::{ALL, AccountSetting, ValueKind};

const HEAD: &str = "# Settings of accounts and groups

Each setting is a flag of `flotilla account add`, `account set` and `group set`, a field in REST and in the console, and a column of
[`account import`](../how-to/import-accounts.md). A change replaces the former value. For examples and quotas, see
[limit what a partner can do](../how-to/limit-a-partner.md).

In REST, an omitted field stays unchanged. An empty text or list removes a setting, and so does `null` for a number, a name or a time.
";

/// The page as Markdown, with a section for each setting.
pub fn reference_page() -> String {
    ALL.iter().fold(HEAD.to_owned(), |page, setting| page + &section(setting))
}

fn section(setting: &AccountSetting) -> String {
    let AccountSetting { name, help, kind, flag, form, .. } = setting;
    let set_on = match (setting.accounts, setting.groups, setting.in_force) {
        (true, true, true) => "an account, or a group for its accounts",
        (true, true, false) => "an account or a group",
        (true, false, _) => "an account",
        (false, ..) => "a group",
    };
    let removal = match kind {
        ValueKind::Switch { off_flag, .. } => (*off_flag).to_owned(),
        _ => format!("{} {}", flag.split(' ').next().unwrap_or(flag), kind.keyword().unwrap_or("''")),
    };
    let syntax = kind.syntax().map(|syntax| format!(" {syntax}")).unwrap_or_default();
    let column = setting.column.map_or_else(|| "none".to_owned(), |column| format!("`{column}`"));
    format!(
        "\n## {name}\n\n{help}{syntax}\n\n\
        | set on | flag | flag to remove it | import column | example | console |\n|---|---|---|---|---|---|\n\
        | {set_on} | `{flag}` | `{removal}` | {column} | `{}` | {} |\n",
        setting.example, form.label
    )
}
