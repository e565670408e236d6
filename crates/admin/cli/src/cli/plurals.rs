//! Singular, plural and long forms of the nouns, as aliases. The spellings of earlier releases are declared with their commands.

use clap::Command;

/// A command with one of these names, at any level, also has the other names of its row.
const FORMS: &[&[&str]] = &[
    &["account", "accounts"],
    &["activity", "activities"],
    &["admin", "admins", "administrator", "administrators"],
    &["api-token", "api-tokens"],
    &["approval", "approvals"],
    &["archive", "archives"],
    &["audit", "audits"],
    &["backup", "backups"],
    &["ca", "cas", "authority", "authorities"],
    &["cause", "causes"],
    &["cert", "certs", "certificate", "certificates"],
    &["clock", "clocks"],
    &["completion", "completions"],
    &["edge", "edges"],
    &["expect", "expects", "expectation", "expectations"],
    &["file", "files"],
    &["group", "groups"],
    &["grant", "grants"],
    &["guard", "guards"],
    &["review", "reviews"],
    &["host-key", "host-keys"],
    &["integration", "integrations"],
    &["join-token", "join-tokens"],
    &["key", "keys"],
    &["late-file", "late-files"],
    &["link", "links"],
    &["log", "logs"],
    &["login", "logins"],
    &["metric", "metrics"],
    &["migration", "migrations"],
    &["node", "nodes", "server", "servers"],
    &["param", "params", "parameter", "parameters"],
    &["primary", "primaries"],
    &["profile", "profiles"],
    &["queue", "queues", "event", "events"],
    &["receipt", "receipts"],
    &["record", "records"],
    &["report", "reports"],
    &["request", "requests"],
    &["reserve", "reserves"],
    &["revocation", "revocations"],
    &["root-key", "root-keys"],
    &["route", "routes"],
    &["schedule", "schedules"],
    &["second-factor", "second-factors"],
    &["secret", "secrets"],
    &["session", "sessions"],
    &["setting", "settings"],
    &["site", "sites"],
    &["statistic", "statistics"],
    &["step", "steps"],
    &["transfer", "transfers"],
    &["upgrade", "upgrades"],
    &["upload", "uploads"],
    &["version", "versions"],
    &["zone", "zones"],
];

/// Adds the forms to the subcommands of `parent`. A word that already means something there keeps its meaning.
pub(super) fn added_below(parent: Command) -> Command {
    let spellings = parent.get_subcommands().flat_map(|child| child.get_all_aliases().chain([child.get_name()]));
    let taken: Vec<String> = spellings.map(str::to_owned).collect();
    parent.mut_subcommands(|child| {
        let forms = FORMS.iter().copied().find(|forms| forms.contains(&child.get_name())).unwrap_or_default();
        child.aliases(forms.iter().copied().filter(|form| !taken.iter().any(|word| word == form)))
    })
}
