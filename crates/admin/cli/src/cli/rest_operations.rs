//! Checks that every documented REST operation has a command, or a reason for having none.

use std::collections::BTreeSet;

use clap::CommandFactory;

use super::Cli;

const PAGE: &str = include_str!("../../../../../docs/reference/rest.md");

/// Each operation's method and path, and the command that calls it.
const COMMANDS: &[(&str, &str)] = &[
    ("GET /cluster", "status"),
    ("GET /status", "status"),
    ("GET /cluster/secret", "secret show"),
    ("POST /cluster/secret/export", "secret export"),
    ("POST /cluster/secret/rootKey", "root-key set"),
    ("POST /cluster/secret/rotation", "secret rotate"),
    ("POST /cluster/secret/rotation/finish", "secret finish"),
    ("GET /cluster/encryption", "encryption status"),
    ("POST /cluster/encryption/enable", "encryption enable"),
    ("POST /cluster/encryption/rotation", "encryption rotate"),
    ("POST /cluster/encryption/keys/{id}/operations/retire", "encryption retire"),
    ("POST /cluster/backup", "backup"),
    ("POST /cluster/backup/state", "backup"),
    ("POST /cluster/backup/contents", "backup"),
    ("POST /cluster/backup/damaged", "backup"),
    ("POST /cluster/backup/verified", "backup"),
    ("GET /cluster/primary", "primary show"),
    ("POST /cluster/primary/handover", "primary hand-over"),
    ("GET /cluster/reserve", "reserve status"),
    ("POST /cluster/reserve/handover", "reserve hand-over"),
    ("POST /cluster/reserve/handover/cancel", "reserve hand-over"),
    ("GET /cluster/zones", "zones"),
    ("GET /cluster/oldSite", "reserve old-site"),
    ("POST /cluster/oldSite/endNotices", "reserve old-site"),
    ("POST /cluster/oldSite/lateFiles", "reserve late-files"),
    ("POST /cluster/oldSite/lateFiles/state", "reserve late-files"),
    ("PUT /cluster/oldSite/lateFiles/contents/{id}", "reserve late-files"),
    ("POST /cluster/oldSite/lateFiles/changes", "reserve late-files"),
    ("GET /cluster/erasure", "erase"),
    ("POST /cluster/erasure", "erase"),
    ("GET /cluster/clock", "clock show"),
    ("POST /cluster/clock/confirm", "clock confirm"),
    ("GET /cluster/upgrade", "upgrade show"),
    ("POST /cluster/upgrade/finish", "upgrade finish"),
    ("GET /servers", "node list"),
    ("POST /servers", "node add"),
    ("PUT /servers", "node import"),
    ("PATCH /servers/{node}", "node move"),
    ("PUT /servers/{node}/zone", "node set-zone"),
    ("DELETE /servers/{node}", "node remove"),
    ("POST /servers/{node}/operations/leave", "node remove"),
    ("POST /servers/{node}/operations/stay", "node keep"),
    ("GET /transactionManager", "processing status"),
    ("POST /transactionManager/operations/stop", "processing stop"),
    ("POST /transactionManager/operations/start", "processing start"),
    ("GET /sync", "sync status"),
    ("POST /sync/operations/verify", "sync verify"),
    ("POST /sync/operations/repair", "sync repair"),
    ("GET /schedules", "schedule list"),
    ("POST /schedules/{account}/{name}/operations/run", "schedule run"),
    ("GET /expectations", "expect list"),
    ("GET /expectations/{name}", "expect show"),
    ("PUT /expectations/{name}", "expect set"),
    ("DELETE /expectations/{name}", "expect remove"),
    ("GET /deadlines", "expect status"),
    ("GET /four-eyes", "approval status"),
    ("PUT /four-eyes", "approval enable"),
    ("GET /approvals", "approval list"),
    ("GET /approvals/{id}", "approval show"),
    ("POST /approvals/{id}/operations/approve", "approval approve"),
    ("POST /approvals/{id}/operations/reject", "approval reject"),
    ("POST /approvals/{id}/operations/explain", "approval explain"),
    ("POST /approvals/{id}/operations/withdraw", "approval withdraw"),
    ("GET /reviews/expiry", "review expiry"),
    ("GET /reviews/access", "review access"),
    ("GET /guards", "guard list"),
    ("GET /guards/series", "guard show"),
    ("POST /guards/series/operations/set", "guard set"),
    ("POST /guards/operations/trust", "guard trust"),
    ("GET /quarantine", "quarantine list"),
    ("DELETE /quarantine/{file}", "quarantine remove"),
    ("POST /quarantine/{file}/operations/release", "quarantine release"),
    ("GET /tracking", "tracking list"),
    ("GET /doctor", "doctor"),
    ("GET /certificates", "cert list"),
    ("POST /certificates", "cert generate"),
    ("POST /certificates/import", "cert import"),
    ("GET /certificates/{node}/{alias}", "cert show"),
    ("DELETE /certificates/{node}/{alias}", "cert remove"),
    ("POST /certificates/{node}/{alias}/export", "cert export"),
    ("POST /certificates/{node}/{alias}/renew", "cert renew"),
    ("GET /certificates/requests", "cert requests"),
    ("POST /certificates/requests", "cert csr"),
    ("DELETE /certificates/requests/{node}/{alias}", "cert csr"),
    ("POST /certificates/requests/reply", "cert import-reply"),
    ("GET /certificates/revocations", "cert revocations"),
    ("POST /certificates/revocations", "cert revoke"),
    ("GET /acmeCertificates", "acme list"),
    ("GET /acmeCertificates/{alias}", "acme show"),
    ("PUT /acmeCertificates/{alias}", "acme order"),
    ("DELETE /acmeCertificates/{alias}", "acme remove"),
    ("POST /acmeCertificates/{alias}/renew", "acme renew"),
    ("GET /certificateAuthorities", "ca list"),
    ("POST /certificateAuthorities", "ca generate"),
    ("POST /certificateAuthorities/renew", "ca renew"),
    ("POST /certificateAuthorities/import", "ca import"),
    ("GET /certificateAuthorities/{name}", "ca show"),
    ("DELETE /certificateAuthorities/{name}", "ca remove"),
    ("GET /configurations/options", "param list"),
    ("PATCH /configurations/options", "param import"),
    ("GET /configurations/options/{name}", "param show"),
    ("PUT /configurations/options/{name}", "param set"),
    ("GET /configurations/options/{name}/history", "param history"),
    ("GET /accounts", "account list"),
    ("GET /accounts/{name}", "account show"),
    ("PUT /accounts/{name}", "account set"),
    ("GET /accounts/{name}/setUp", "account add"),
    ("POST /accounts/{name}/operations/setUp", "account add"),
    ("GET /configurations/file", "export"),
    ("POST /configurations/file/operations/apply", "apply"),
    ("POST /accounts/operations/import", "account import"),
    ("DELETE /accounts/{name}", "account remove"),
    ("GET /accounts/{name}/sheet", "account sheet"),
    ("GET /accounts/{name}/logins", "account login list"),
    ("GET /accounts/{name}/logins/{login}", "account login show"),
    ("PUT /accounts/{name}/logins/{login}", "account login set"),
    ("DELETE /accounts/{name}/logins/{login}", "account login remove"),
    ("GET /accounts/{name}/sessions", "account session list"),
    ("DELETE /accounts/{name}/sessions/{id}", "account session end"),
    ("GET /accounts/{name}/ssh-keys", "account key list"),
    ("POST /accounts/{name}/ssh-keys", "account key add"),
    ("DELETE /accounts/{name}/ssh-keys/{id}", "account key remove"),
    ("POST /accounts/{name}/second-factor", "account second-factor enrol"),
    ("POST /accounts/{name}/second-factor/confirm", "account second-factor confirm"),
    ("DELETE /accounts/{name}/second-factor", "account second-factor remove"),
    ("GET /integrations", "integration list"),
    ("GET /integrations/{name}", "integration show"),
    ("PUT /integrations/{name}", "integration set-directory"),
    ("PATCH /integrations/{name}", "integration change"),
    ("DELETE /integrations/{name}", "integration remove"),
    ("POST /integrations/{name}/operations/takeOver", "edge take-over"),
    ("POST /integrations/{name}/test", "integration test"),
    ("POST /integrations/{name}/probe", "integration test"),
    ("POST /integrations/{name}/pause", "site pause"),
    ("POST /integrations/{name}/resume", "site resume"),
    ("POST /integrations/{name}/operations/addAs2Partner", "as2 add"),
    ("POST /integrations/{name}/operations/generateAs2Identity", "as2 generate-identity"),
    ("GET /integrations/{name}/as2Sheet", "as2 sheet"),
    ("GET /groups", "group list"),
    ("GET /groups/{name}", "group show"),
    ("PUT /groups/{name}", "group set"),
    ("DELETE /groups/{name}", "group remove"),
    ("GET /sshHostKeys", "host-key list"),
    ("POST /sshHostKeys", "host-key import"),
    ("DELETE /sshHostKeys/{algorithm}", "host-key remove"),
    ("GET /files", "file list"),
    ("DELETE /files", "file remove"),
    ("DELETE /files/unavailable/{id}", "file remove"),
    ("GET /files/contents", "file get"),
    ("PUT /files/contents", "file put"),
    ("POST /files/folders", "file mkdir"),
    ("POST /files/operations/move", "file move"),
    ("POST /files/imports", "file import"),
    ("PUT /files/imports/{name}/contents", "file import"),
    ("GET /files/imports/{name}/source", "file import"),
    ("POST /files/imports/{name}/operations/copy", "file import"),
    ("POST /files/imports/{name}/operations/change", "file import"),
    ("POST /files/imports/{name}/operations/recall", "file import"),
    ("POST /files/imports/{name}/operations/end", "file import"),
    ("GET /migration", "migration status"),
    ("POST /migration/{name}/operations/retry-password", "migration retry-password"),
    ("GET /approvals/{id}/rehearsal", "approval show"),
    ("GET /accounts/{name}/uploads", "account upload list"),
    ("DELETE /accounts/{name}/uploads/{id}", "account upload cancel"),
    ("GET /administrators", "admin list"),
    ("GET /administrators/{name}", "admin show"),
    ("PUT /administrators/{name}", "admin add"),
    ("PATCH /administrators/{name}", "admin set"),
    ("DELETE /administrators/{name}", "admin remove"),
    ("POST /administrators/{name}/operations/unlock", "admin unlock"),
    ("POST /administrators/{name}/operations/disable", "admin disable"),
    ("POST /administrators/{name}/operations/enable", "admin enable"),
    ("GET /administrators/{name}/certificates", "admin certificate list"),
    ("POST /administrators/{name}/certificates", "admin certificate add"),
    ("DELETE /administrators/{name}/certificates/{fingerprint}", "admin certificate remove"),
    ("POST /administrators/{name}/second-factor", "admin second-factor enrol"),
    ("DELETE /administrators/{name}/second-factor", "admin second-factor remove"),
    ("POST /administrators/{name}/second-factor/confirm", "admin second-factor confirm"),
    ("GET /connections", "who"),
    ("GET /sessions", "session list"),
    ("DELETE /sessions/{id}", "session end"),
    ("GET /api-tokens", "api-token list"),
    ("POST /api-tokens", "api-token add"),
    ("DELETE /api-tokens/{name}", "api-token remove"),
    ("GET /routes", "route list"),
    ("GET /routes/{account}", "route show"),
    ("PUT /routes/{account}", "route set"),
    ("DELETE /routes/{account}", "route remove"),
    ("POST /routes/{account}/operations/dry-run", "route dry-run"),
    ("POST /routes/{account}/operations/test", "route test"),
    ("GET /sharedRoutes", "route list"),
    ("GET /sharedRoutes/{kind}", "route show"),
    ("PUT /sharedRoutes/{kind}", "route set"),
    ("DELETE /sharedRoutes/{kind}", "route remove"),
    ("POST /counters/operations/set", "route set-counter"),
    ("GET /routeVersions", "route versions"),
    ("POST /routeVersions/{version}/operations/restore", "route restore"),
    ("GET /logs/transfers", "transfer list"),
    ("GET /logs/transfers/export", "transfer export"),
    ("GET /logs/transfers/{id}", "transfer show"),
    ("POST /logs/transfers/{id}/operations/resubmit", "transfer resubmit"),
    ("GET /logs/transfers/{id}/resubmission", "transfer resubmit"),
    ("POST /accounts/{name}/operations/invite", "account invite"),
    ("GET /grants", "grant list"),
    ("GET /grants/{id}", "grant show"),
    ("DELETE /grants/{id}", "grant remove"),
    ("GET /links", "link list"),
    ("POST /links", "link add"),
    ("POST /links/operations/renew", "link renew"),
    ("GET /links/{id}", "link show"),
    ("DELETE /links/{id}", "link remove"),
    ("GET /archive", "archive list"),
    ("DELETE /archive", "archive remove"),
    ("GET /archive/{id}", "archive show"),
    ("DELETE /archive/{id}", "archive remove"),
    ("GET /archive/{id}/contents", "archive download"),
    ("GET /logs/activity", "activity list"),
    ("GET /logs/activity/export", "activity export"),
    ("GET /logs/transfers/{id}/receipt", "receipt transfer"),
    ("GET /logs/transfers/{id}/as2Receipts/{name}", "receipt as2"),
    ("GET /logs/activity/{id}/receipt", "receipt activity"),
    ("GET /logs/receiptCertificate", "receipt certificate"),
    ("GET /logs/erasures", "record status"),
    ("POST /logs/erasures", "record erase"),
    ("DELETE /logs/segments/{id}", "record discard"),
    ("GET /logs/audit", "audit list"),
    ("GET /logs/audit/export", "audit export"),
    ("GET /logs/audit/status", "audit status"),
    ("POST /logs/audit/key", "audit replace-key"),
    ("GET /logs/audit/{id}", "audit show"),
    ("GET /serverLog", "log"),
    ("GET /reports/monthly", "report"),
    ("GET /reports/monthly/export", "report"),
    ("GET /reports/reconciliation", "reconcile"),
    ("GET /reports/reconciliation/deliveries", "reconcile"),
    ("GET /reports/reconciliation/export", "reconcile"),
    ("GET /reports/reconciliation/page", "reconcile"),
    ("GET /reports/reconciliation/signed", "reconcile"),
    ("GET /statistics", "statistics"),
    ("GET /statistics/history", "history"),
    ("GET /events", "queue list"),
    ("GET /events/causes", "queue causes"),
    ("GET /events/ids", "queue retry"),
    ("GET /events/statistics", "queue stats"),
    ("GET /events/{id}", "queue show"),
    ("POST /events/operations/retry", "queue retry"),
    ("POST /events/operations/discard", "queue discard"),
    ("POST /events/operations/cancel", "queue cancel"),
    ("POST /events/operations/resolve", "queue resolve"),
    ("POST /events/operations/release", "queue release"),
    ("POST /events/operations/reject", "queue reject"),
    ("POST /events/{id}/operations/release", "transfer release"),
    ("POST /events/{id}/operations/reject", "transfer reject"),
    ("GET /lanes", "queue lanes"),
    ("GET /lanes/{name}", "queue lane"),
    ("PATCH /lanes/{name}", "queue weight"),
    ("POST /join-tokens", "join-token add"),
    ("POST /cluster/join", "join"),
    ("POST /cluster/discovery", "start"),
    ("GET /readyz", "status"),
    ("GET /readyz/member", "status"),
    ("GET /metrics", "metrics"),
];

/// Each operation's method and path, and why no command calls it.
const WITHOUT: &[(&str, &str)] = &[
    ("POST /sessions", "a cookie for browsers; commands log in with each request"),
    ("GET /sessions/current", "only applies to a browser session"),
    ("DELETE /sessions/current", "as above"),
    ("GET /changes", "a stream for programs and pages; people use --watch or top"),
    (
        "GET /serverLog/stream",
        "log --follow polls GET /serverLog from its own position, so it can continue through another node",
    ),
    ("PATCH /accounts/{name}", "covered by account set, which keeps the settings that are not given"),
    ("PATCH /routes/{account}", "route set replaces the whole route from its arguments"),
    ("GET /", "a page for people; --help and man describe the commands"),
    ("GET /openapi.json", "for client generators"),
    ("GET /problems/{code}", "a page for people; commands print the problem's description and remedy"),
    ("GET /tracking/stream", "for programs; tracking list reads the same entries"),
    ("GET /reader.css", "belongs to those pages"),
    ("GET /livez", "for load balancers; any command shows whether the process responds"),
    ("POST /events/{id}/operations/retry", "queue retry calls the bulk operation with a single id"),
    ("POST /events/{id}/operations/discard", "as above: queue discard"),
    ("POST /events/{id}/operations/cancel", "as above: queue cancel"),
    ("POST /events/{id}/operations/resolve", "as above: queue resolve"),
];

const METHODS: [&str; 5] = ["GET", "POST", "PUT", "PATCH", "DELETE"];

/// The operations listed in the page's tables; a row without a path uses the path of the row above.
fn documented(page: &str) -> BTreeSet<String> {
    let mut operations = BTreeSet::new();
    let mut path = "";
    for line in page.lines() {
        let mut cells = line.split('|').map(str::trim).skip(1);
        let (Some(first), Some(method)) = (cells.next(), cells.next()) else { continue };
        if !METHODS.contains(&method) {
            continue;
        }
        if !first.is_empty() {
            path = first.trim_matches('`');
        }
        operations.insert(format!("{method} {path}"));
    }
    operations
}

#[test]
fn every_operation_has_a_command_or_is_listed_as_an_exception() {
    let documented = documented(PAGE);
    assert!(documented.len() > 80, "the page's tables were not found: {documented:?}");
    let listed: Vec<&str> = COMMANDS.iter().chain(WITHOUT).map(|(operation, _)| *operation).collect();
    let known: BTreeSet<String> = listed.iter().map(|operation| (*operation).to_owned()).collect();
    let lacking: Vec<_> = documented.difference(&known).collect();
    assert!(lacking.is_empty(), "no command and no reason: {lacking:?}");
    let gone: Vec<_> = known.difference(&documented).collect();
    assert!(gone.is_empty(), "not on the page: {gone:?}");
    assert_eq!(listed.len(), known.len(), "an operation is listed twice");
    assert!(WITHOUT.iter().all(|(_, reason)| !reason.is_empty()));
}

#[test]
fn the_listed_commands_exist_and_support_json() {
    let mut all = Cli::command();
    all.build();
    for (operation, words) in COMMANDS {
        let mut command = &all;
        for word in words.split(' ') {
            command = command.find_subcommand(word).unwrap_or_else(|| panic!("{operation}: no {word} of {words}"));
        }
        assert!(!command.has_subcommands(), "{operation}: {words} requires a subcommand");
        assert!(command.get_arguments().any(|argument| argument.get_id() == "json"), "{words} has no --json");
    }
}

#[test]
fn a_row_without_a_path_inherits_the_one_above() {
    let page = "| `/a` | GET | R | x |\n| | PUT | A | `{}` |\n| text | more |\n|---|---|\n";
    assert_eq!(documented(page), ["GET /a", "PUT /a"].map(str::to_owned).into());
}
