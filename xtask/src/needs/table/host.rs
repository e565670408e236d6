//! The browser, the means to cause faults, and privileges.

use super::selections::{CABLES, CHAOS, DIFFERENCES, DRILL, LINKS, SHARES, SSHD_CLUSTERS, SSHD_SITES, SSHFS, VSFTPD};
use super::{cluster, file, npm, program};
use crate::needs::filter::Tests;
use crate::needs::rights::Right;
use crate::needs::{Need, Source};

pub(super) const NEEDS: &[Need<'static>] = &[
    // The browser.
    Need {
        name: "Chromium",
        source: Source::Debian(&[
            program("chromium-headless-shell", "chromium-headless-shell"),
            program("chromedriver", "chromium-driver"),
        ]),
        tests: &[cluster(&[
            "edge::invitation::",
            "console::",
            "demo::tour::pictures::",
            "directory::sign_on::",
            "edge::firewall::",
            "partner::",
            "delegates::the_console_shows_only_what_a_delegate_may_use",
            "edge::management::the_console_bans_an_address",
            "server_log::the_console_shows_the_log_live",
            "sftp::rights::the_partners_page_offers_only_what_is_allowed",
            "zones::outlook::",
            "sftp::shared::a_password_alone_is_not_enough_for_https_when_a_code_is_required",
        ])
        .except(&[
            "console::over_http::",
            "console::pages_reject_anonymous_users_and_cross_site_requests",
            "console::routes::the_command_line_can_dry_run_a_route_too",
        ])],
    },
    Need {
        name: "axe-core",
        source: npm("target/tools/axe", &["axe-core@4.14.2"]),
        tests: &[cluster(&[
            "edge::invitation::",
            "console::accounts::the_tables_of_sessions_and_uploads_are_accessible",
            "console::automation::a_scanner_and_a_schedule_are_set_up_in_forms",
            "console::every_page_is_accessible_in_light_and_dark_mode",
            "console::forms::without_scripts_a_refused_form_keeps_its_input",
            "console::forms::the_script_sends_a_file_and_shows_pages_that_answer_a_form",
            "console::expectations::",
            "console::giving::",
            "console::manual::",
            "console::partner_set_up::",
            "console::report::",
            "console::route_editor::",
            "console::session::",
            "console::sites::",
            "edge::management::the_console_bans_an_address",
            "partner::a_phone_shows_what_became_of_a_file_and_the_pages_are_accessible",
        ])],
    },
    // Faults.
    Need {
        name: "iproute2",
        source: Source::Debian(&[program("ip", "iproute2")]),
        tests: &[CABLES, CHAOS, LINKS, DRILL],
    },
    Need {
        name: "nftables",
        source: Source::Debian(&[file("/usr/sbin/nft", "nftables")]),
        tests: &[cluster(&["edge::firewall::", "edge::ftps::", "edge::outgoing::"]), LINKS, DRILL],
    },
    Need {
        name: "libfaketime",
        source: Source::Debian(&[file("/usr/lib/*/faketime/libfaketime.so.1", "faketime")]),
        tests: &[cluster(&[
            "clocks::",
            "recover::a_recovery_beside_the_working_cluster_is_refused",
            "reserve::hand_over::a_closed_site_stays_closed_until_the_reserve_confirms_a_cancellation",
        ])],
    },
    // Privileges.
    Need { name: "network namespaces", source: Source::Right(Right::Networks), tests: &[CABLES, CHAOS, LINKS, DRILL] },
    Need {
        name: "a mount namespace for sshd",
        source: Source::Right(Right::Mounts),
        tests: &[SSHD_SITES, SSHD_CLUSTERS],
    },
    Need { name: "a mount namespace for vsftpd", source: Source::Right(Right::Mounts), tests: VSFTPD },
    Need { name: "small file systems", source: Source::Right(Right::Networks), tests: &[cluster(&["disks::"])] },
    Need { name: "FUSE", source: Source::Right(Right::Fuse), tests: &[SSHFS] },
    Need {
        name: "files owned by other users",
        source: Source::Right(Right::Ownership),
        tests: &[
            cluster(&["secret::files_repaired_by_root_stay_owned_by_the_service_user"]),
            cluster(&["sftp::drawn_hosts::", "old_configuration::"]),
            SHARES,
            DIFFERENCES,
            Tests::of(
                "flotilla-pki",
                &["file_permissions::tests::access_by_a_group_that_the_process_is_not_in_counts_as_exposure"],
            ),
        ],
    },
];
