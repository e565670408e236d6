//! The table of settings. An entry begins with the help text and the JSON field; `as` names another type for the OpenAPI document.
//!
//! `load` reads the value from the model. `store` names the variant of [`StoredSetting`], and the function that validates and converts
//! the value; `Ok` accepts it as it is. [`AccountSetting`] describes the other keys. Types are written with their full paths, because the
//! fields are inserted into other modules.

use flotilla_model::links::LinkPolicy;
use flotilla_model::{AccountSettings, StoredSetting, UnroutedFiles};

use super::macros::account_settings;
use super::variables::check_variables;
use super::{AccountSetting, FormField, InvalidSetting, ValueKind, check, folders, migration};
use crate::from_ms;

fn check_unrouted_files(text: Option<String>) -> Result<Option<UnroutedFiles>, InvalidSetting> {
    let parse = |text: String| {
        let found = UnroutedFiles::ALL.into_iter().find(|fate| fate.name() == text);
        found.ok_or_else(|| {
            InvalidSetting::new(format!("{text:?} is not a known value")).remedy("use keep, fail or refuse")
        })
    };
    text.map(parse).transpose()
}

fn check_links(text: Option<String>) -> Result<Option<LinkPolicy>, InvalidSetting> {
    let parse = |text: String| {
        let found = LinkPolicy::ALL.into_iter().find(|policy| policy.name() == text);
        found.ok_or_else(|| {
            InvalidSetting::new(format!("{text:?} is not a known value")).remedy("use off, staff or all")
        })
    };
    text.map(parse).transpose()
}

fn check_archive_days(days: Option<u32>) -> Result<Option<u32>, InvalidSetting> {
    let most = flotilla_model::ARCHIVE_DAYS_MAX;
    if days.is_some_and(|days| !(1..=most).contains(&days)) {
        let invalid = InvalidSetting::new(format!("files can be archived for 1 to {most} days"));
        return Err(invalid.remedy("to archive no further files, remove the setting"));
    }
    Ok(days)
}

account_settings! {
    /// The partner's contact. Mails to `{partner.contact}` need one mail address here, alone or as `Ann Lee <ann@example.org>`.
    contact: String {
        accounts: true, groups: false, in_force: false,
        load: |settings| settings.contact().unwrap_or_default().to_owned(),
        store: Contact(Ok),
        kind: ValueKind::Text,
        example: "ann@example.org",
        flag: "--contact CONTACT",
        line: "contact",
        column: Some("contact"),
        form: FormField {
            name: "contact",
            before: None,
            label: "Contact",
            hint: "One mail address, which routes and expectations use as `{partner.contact}`. A name may precede it: \
                `Ann Lee <ann@example.org>`.",
        },
    }

    /// Notes for administrators.
    notes: String {
        accounts: true, groups: true, in_force: false,
        load: |settings| settings.notes().unwrap_or_default().to_owned(),
        store: Notes(Ok),
        kind: ValueKind::Paragraph,
        example: "contract 1234",
        flag: "--notes NOTES",
        line: "notes",
        column: Some("notes"),
        form: FormField { name: "notes", before: None, label: "Notes", hint: "" },
    }

    /// Groups whose settings apply where the account has none of its own. The first group with a value wins.
    groups: Vec<String> {
        accounts: true, groups: false, in_force: false,
        load: |settings| settings.groups().iter().map(ToString::to_string).collect(),
        store: Groups(check::names),
        kind: ValueKind::Words { keyword: "none" },
        example: "banks",
        flag: "--group NAME",
        line: "groups",
        column: Some("groups"),
        form: FormField {
            name: "groups",
            before: None,
            label: "Groups",
            hint: "A group's settings apply where the fields below are blank.",
        },
    }

    /// The end of the partner's access: later logins are refused.
    expires_at: Option<jiff::Timestamp> {
        accounts: true, groups: true, in_force: true,
        load: |settings| settings.expires_ms().map(from_ms),
        store: ExpiresMs(check::time),
        kind: ValueKind::Expiry,
        example: "2028-01-01T00:00:00Z",
        flag: "--expires DAY",
        line: "expires",
        column: Some("expires"),
        form: FormField { name: "last_day", before: Some("last_day_before"), label: "Last day of access (UTC)", hint: "" },
    }

    /// Addresses and networks from which the partner may log in. Default: all.
    networks: Vec<String> {
        accounts: true, groups: true, in_force: true,
        load: |settings| settings.networks().to_vec(),
        store: Networks(check::networks),
        kind: ValueKind::Words { keyword: "anywhere" },
        example: "192.0.2.0/24 198.51.100.7",
        flag: "--from NETWORK",
        line: "from",
        column: Some("networks"),
        form: FormField {
            name: "networks",
            before: None,
            label: "Accepted from",
            hint: "Addresses and networks, such as 192.0.2.0/24. Leave blank to allow all.",
        },
    }

    /// The allowed protocols: `https`, `sftp`, `ftps`, `as2`, or `ftp` without TLS. Default: all except `ftp`.
    protocols: Vec<flotilla_model::Protocol> as Vec<crate::schemas::Protocol> {
        accounts: true, groups: true, in_force: true,
        load: |settings| settings.protocols().to_vec(),
        store: Protocols(check::protocols),
        kind: ValueKind::Protocols,
        example: "https sftp",
        flag: "--protocol PROTOCOL",
        line: "protocols",
        column: Some("protocols"),
        form: FormField {
            name: "protocol",
            before: None,
            label: "Protocols",
            hint: "If nothing is selected, all encrypted protocols are allowed.",
        },
    }

    /// Only SSH keys can log in; no protocol accepts a password. This applies if it is set on the account or on any of its groups.
    is_keys_only: bool {
        accounts: true, groups: true, in_force: true,
        load: |settings| settings.is_keys_only(),
        store: KeysOnly(Ok),
        kind: ValueKind::Switch { off_flag: "--allow-passwords", shown: "keys only" },
        example: "yes",
        flag: "--keys-only",
        line: "login",
        column: Some("keys_only"),
        form: FormField {
            name: "keys_only",
            before: Some("keys_only_before"),
            label: "SSH keys only: no protocol accepts a password",
            hint: "",
        },
    }

    /// A login needs an SSH key and the password together, so only SFTP works. This applies if it is set on the account or on any of its
    /// groups.
    requires_key_and_password: bool {
        accounts: true, groups: true, in_force: true,
        load: |settings| settings.requires_key_and_password(),
        store: RequiresKeyAndPassword(Ok),
        kind: ValueKind::Switch { off_flag: "--key-or-password", shown: "key and password" },
        example: "yes",
        flag: "--key-and-password",
        line: "requires",
        column: Some("requires_key_and_password"),
        form: FormField {
            name: "key_and_password",
            before: Some("key_and_password_before"),
            label: "Require a key and a password together: only SFTP works",
            hint: "",
        },
    }

    /// Only the account's further logins can log in, and its own name cannot. The account then needs no password.
    is_logins_only: bool {
        accounts: true, groups: false, in_force: false,
        load: |settings| settings.is_logins_only(),
        store: LoginsOnly(Ok),
        kind: ValueKind::Switch { off_flag: "--allow-own-login", shown: "disabled" },
        example: "yes",
        flag: "--logins-only",
        line: "own login",
        column: Some("logins_only"),
        form: FormField {
            name: "logins_only",
            before: Some("logins_only_before"),
            label: "Further logins only: nobody logs in under the account's own name",
            hint: "",
        },
    }

    /// Require a one-time code: `https` after every password, `sftp` also after SSH keys. Default: `sftp`, if you have enrolled a factor.
    code_protocols: Vec<flotilla_model::Protocol> as Vec<crate::schemas::Protocol> {
        accounts: true, groups: true, in_force: true,
        load: |settings| settings.code_protocols().to_vec(),
        store: CodeProtocols(check::code_protocols),
        kind: ValueKind::CodeProtocols,
        example: "https",
        flag: "--code-for PROTOCOL",
        line: "code for",
        column: Some("code_protocols"),
        form: FormField {
            name: "code_for",
            before: None,
            label: "One-time codes",
            hint: "Every password then needs a code; with SFTP, keys do too. Partners set up their app on their page.",
        },
    }

    /// Folders that exist from the first login, each with a direction, a title and the names that it accepts. An account has its own and
    /// those of its groups.
    folders: Vec<crate::DeclaredFolderView> {
        accounts: true, groups: true, in_force: true,
        load: |settings| settings.folders().map(folders::show_folder).collect(),
        store: Folders(folders::check_folders),
        kind: ValueKind::Folders,
        example: "in=send; title=Payments; names=*.pgp",
        flag: "--folder PATH=DIRECTION",
        line: "folders",
        column: Some("folders"),
        form: FormField {
            name: "folders",
            before: Some("folders_before"),
            label: "Folders",
            hint: "One folder on each line: `in=send; title=Payment files; names=*.pgp,*.zip`, `out=collect` or `exchange=both`.",
        },
    }

    /// Rights on folders and everything below them. Default: all rights everywhere.
    rights: Vec<crate::FolderRightsView> {
        accounts: true, groups: true, in_force: true,
        load: |settings| settings.rights().iter().map(folders::show_rights).collect(),
        store: Rights(folders::check_rights),
        kind: ValueKind::Rights,
        example: "in=upload-only; out=download-only",
        flag: "--rights FOLDER=RIGHTS",
        line: "rights",
        column: Some("rights"),
        form: FormField {
            name: "rights",
            before: None,
            label: "Rights on folders",
            hint: "One folder on each line: `/out=download-only`, `/in=upload-only`, `/=none`, or some of list, read, write, delete, \
                rename. Put a name with a comma in double quotes. Leave blank to allow everything.",
        },
    }

    /// Folders of other accounts that a group shares with its accounts. A folder that does not exist is created.
    shared_folders: Vec<crate::SharedFolderView> {
        accounts: false, groups: true, in_force: true,
        // A group has only shares of its own, and an account only those of its groups.
        load: |settings| settings.own_shared_folders().iter().chain(settings.shared_folders()).map(folders::show_share).collect(),
        store: SharedFolders(folders::check_shares),
        kind: ValueKind::Shares,
        example: "prices=bank/out/prices=download-only",
        flag: "--share NAME=ACCOUNT/FOLDER=RIGHTS",
        line: "shared",
        column: None,
        form: FormField {
            name: "shared_folders",
            before: None,
            label: "Shared folders",
            hint: "Folders of another account that all accounts in the group see among their own. One on each line: \
                `prices=bank/out/prices=download-only` is the folder /out/prices of the account bank.",
        },
    }

    /// The maximum combined number of concurrent SFTP connections, FTPS connections and HTTPS transfers, per node.
    sessions_max: Option<u32> {
        accounts: true, groups: true, in_force: true,
        load: |settings| settings.sessions_max(),
        store: SessionsMax(check::sessions),
        kind: ValueKind::Count,
        example: "5",
        flag: "--sessions COUNT",
        line: "sessions",
        column: Some("sessions_max"),
        form: FormField {
            name: "sessions",
            before: None,
            label: "Maximum number of connections and transfers at a time",
            hint: "On each node.",
        },
    }

    /// The scanner that must release each upload before anyone can access it.
    hold_until_scanned: Option<String> {
        accounts: true, groups: true, in_force: true,
        load: |settings| settings.hold_until_scanned().map(ToString::to_string),
        store: HoldUntilScanned(check::name),
        kind: ValueKind::Name,
        example: "clamav",
        flag: "--hold-until-scanned SCANNER",
        line: "scanner",
        column: Some("hold_until_scanned"),
        form: FormField {
            name: "hold_until_scanned",
            before: Some("scanner_before"),
            label: "Hold uploads until scanned by",
            hint: "The name of a virus scanner among the integrations.",
        },
    }

    /// The fate of a file that none of the account's routes takes: `keep` stores and reports it, `fail` also fails its transfer, and
    /// `refuse` rejects the upload. Default: `keep`.
    unrouted_files: Option<String> {
        accounts: true, groups: true, in_force: true,
        load: |settings| settings.unrouted_files().map(|fate| fate.name().to_owned()),
        store: UnroutedFiles(check_unrouted_files),
        kind: ValueKind::Choice(&[("keep", "keep and report them"), ("fail", "keep them as failed"), ("refuse", "refuse them")]),
        example: "refuse",
        flag: "--unrouted-files FATE",
        line: "unrouted files",
        column: Some("unrouted_files"),
        form: FormField {
            name: "unrouted_files",
            before: Some("unrouted_files_before"),
            label: "Files that no route takes",
            hint: "An account without routes is a mailbox, and accepts every file.",
        },
    }

    /// The number of days for which the archive keeps each received and sent file, outside the folders and the quota. Files that are
    /// already archived keep their time if this is lowered or removed. Default: no archive.
    archive_days: Option<u32> {
        accounts: true, groups: true, in_force: true,
        load: |settings| settings.archive_days(),
        store: ArchiveDays(check_archive_days),
        kind: ValueKind::Days,
        example: "90",
        flag: "--archive-days DAYS",
        line: "archive",
        column: Some("archive_days"),
        form: FormField {
            name: "archive_days",
            before: Some("archive_days_before"),
            label: "Days in the archive",
            hint: "Keeps received and sent files, so that they can be sent again. A shorter time applies only to new files.",
        },
    }

    /// The people who may mail links to the account's files, and file requests: `staff` means administrators and routes, and `all` adds
    /// the account's logins. Needs the parameter `Links.enabled`. Default: `off`.
    links: Option<String> {
        accounts: true, groups: true, in_force: true,
        load: |settings| settings.links().map(|policy| policy.name().to_owned()),
        store: Links(check_links),
        kind: ValueKind::Choice(&[("off", "nobody"), ("staff", "administrators and routes"), ("all", "the partner too")]),
        example: "staff",
        flag: "--links WHO",
        line: "links",
        column: Some("links"),
        form: FormField {
            name: "links",
            before: Some("links_before"),
            label: "Who may mail links",
            hint: "A link gives files to somebody without a login, or asks for files. Links must also be allowed in the settings.",
        },
    }

    /// The maximum number of bytes per second in each direction, per node.
    bytes_per_second: Option<u64> {
        accounts: true, groups: true, in_force: true,
        load: |settings| settings.bytes_per_second(),
        store: BytesPerSecond(check::bandwidth),
        kind: ValueKind::Rate,
        example: "10MB",
        flag: "--bandwidth SIZE",
        line: "bandwidth",
        column: Some("bytes_per_second"),
        form: FormField {
            name: "bandwidth",
            before: None,
            label: "Bandwidth (MB per second)",
            hint: "In each direction, on each node.",
        },
    }

    /// The partner's site, which steps use as `{partner.site}`.
    site: Option<String> {
        accounts: true, groups: false, in_force: false,
        load: |settings| settings.site().map(ToString::to_string),
        store: Site(check::name),
        kind: ValueKind::Name,
        example: "ann-sftp",
        flag: "--site SITE",
        line: "site",
        column: Some("site"),
        form: FormField {
            name: "site",
            before: Some("site_before"),
            label: "Partner's site",
            hint: "The name of a site. Steps use it as `{partner.site}`.",
        },
    }

    /// The partner's OpenPGP key, which steps use as `{partner.key}`.
    pgp_key: Option<String> {
        accounts: true, groups: false, in_force: false,
        load: |settings| settings.pgp_key().map(ToString::to_string),
        store: PgpKey(check::name),
        kind: ValueKind::Name,
        example: "ann-pgp",
        flag: "--pgp-key KEY",
        line: "PGP key",
        column: Some("pgp_key"),
        form: FormField {
            name: "pgp_key",
            before: Some("pgp_key_before"),
            label: "Partner's OpenPGP key",
            hint: "The name of a key. Steps use it as `{partner.key}`.",
        },
    }

    /// The partner's variables, each as `NAME=VALUE`. Steps use them as `{partner.NAME}`. A new list replaces all variables.
    variables: Vec<String> {
        accounts: true, groups: false, in_force: false,
        load: |settings| settings.variables().to_vec(),
        store: Variables(check_variables),
        kind: ValueKind::Variables,
        example: "number=4711; branch=north",
        flag: "--variable NAME=VALUE",
        line: "variable",
        column: Some("variables"),
        form: FormField {
            name: "variables",
            before: Some("variables_before"),
            label: "Partner's variables",
            hint: "One on each line, such as `number=4711`. Steps use it as `{partner.number}`.",
        },
    }

    /// Further login names, which may contain blanks, `+`, `\` and umlauts. The first is the name at the old server.
    aliases: Vec<String> {
        accounts: true, groups: false, in_force: false,
        load: |settings| settings.aliases().to_vec(),
        store: Aliases(migration::aliases),
        kind: ValueKind::Lines,
        example: "Müller GmbH; ann+erp",
        flag: "--alias NAME",
        line: "alias",
        column: Some("aliases"),
        form: FormField {
            name: "aliases",
            before: Some("aliases_before"),
            label: "Further login names",
            hint: "One on each line. The first is the name at the old server.",
        },
    }

    /// The site at which a password is tried while the account has none. If it is accepted there, it becomes the account's.
    password_from: Option<String> {
        accounts: true, groups: false, in_force: false,
        load: |settings| settings.password_from().map(ToString::to_string),
        store: PasswordFrom(check::name),
        kind: ValueKind::Name,
        example: "ann-sftp",
        flag: "--password-from SITE",
        line: "password from",
        column: Some("password_from"),
        form: FormField {
            name: "password_from",
            before: Some("password_from_before"),
            label: "Learn the password from",
            hint: "The name of the old server's site.",
        },
    }

    /// The end of the time in which `password_from` is asked. Without one, it is never asked.
    password_until: Option<jiff::Timestamp> {
        accounts: true, groups: true, in_force: true,
        load: |settings| settings.password_until_ms().map(from_ms),
        store: PasswordUntilMs(check::time),
        kind: ValueKind::Expiry,
        example: "2028-01-01T00:00:00Z",
        flag: "--password-until DAY",
        line: "password until",
        column: Some("password_until"),
        form: FormField {
            name: "password_until",
            before: Some("password_until_before"),
            label: "Last day to learn the password (UTC)",
            hint: "",
        },
    }

    /// The path under which SFTP and FTPS clients see the top folder. It may contain `{account}` and `{login}`. Default: `/`.
    home_path: String {
        accounts: true, groups: true, in_force: true,
        load: |settings| settings.home_path().unwrap_or_default().to_owned(),
        store: HomePath(migration::home_path),
        kind: ValueKind::Text,
        example: "/home/{login}",
        flag: "--home-path PATH",
        line: "home path",
        column: Some("home_path"),
        form: FormField {
            name: "home_path",
            before: Some("home_path_before"),
            label: "Path of the top folder",
            hint: "For scripts that use the old server's paths, such as `/home/{login}`.",
        },
    }

    /// The folder in which SFTP and FTPS sessions begin. Default: the top folder.
    start_folder: String {
        accounts: true, groups: true, in_force: true,
        load: |settings| settings.start_folder().unwrap_or_default().to_owned(),
        store: StartFolder(migration::start_folder),
        kind: ValueKind::Text,
        example: "upload",
        flag: "--start-folder FOLDER",
        line: "start folder",
        column: Some("start_folder"),
        form: FormField {
            name: "start_folder",
            before: Some("start_folder_before"),
            label: "Start folder",
            hint: "The folder in which SFTP and FTPS sessions begin.",
        },
    }

    /// The server that processes the files. With `old`, only routes and schedules with `passes_on` apply. Default: moved.
    flow: Option<String> {
        accounts: true, groups: true, in_force: true,
        load: |settings| settings.flow().map(|flow| flow.name().to_owned()),
        store: Flow(migration::flow),
        kind: ValueKind::Choice(&[("old", "on the old server"), ("moved", "here")]),
        example: "old",
        flag: "--flow WHERE",
        line: "flow",
        column: Some("flow"),
        form: FormField {
            name: "flow",
            before: Some("flow_before"),
            label: "Files are processed",
            hint: "While the flow is on the old server, files are only passed on.",
        },
    }

    /// The partner's name on pages and in mails, beside the account's name. Up to 100 characters. The partner sees it too.
    display_name: String {
        accounts: true, groups: false, in_force: false,
        load: |settings| settings.display_name().unwrap_or_default().to_owned(),
        store: DisplayName(check::display_name),
        kind: ValueKind::Text,
        example: "Northwind Ltd",
        flag: "--display-name TEXT",
        line: "display name",
        column: Some("display_name"),
        form: FormField {
            name: "display_name",
            before: Some("display_name_before"),
            label: "Display name",
            hint: "The partner's name on pages and in mails. The partner sees it too.",
        },
    }
}
