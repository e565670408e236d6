//! Every need, with the tests that have it. A new test that starts a program belongs here, unless its module is listed already.
//!
//! The shell, coreutils, diffutils, util-linux and awk are taken for granted.

use super::debian::{Package, Probe};
use super::filter::Tests;
use super::rights::Right;
use super::tools::{Installer, Tools};
use super::{Need, Source};

/// The Cargo packages whose tests with needs all start clusters of real nodes.
pub(super) const WITH_CLUSTERS: [&str; 3] = ["flotilla", "flotilla-loadtest", "flotilla-tests"];

pub(super) const NEEDS: &[Need<'static>] = &[
    // Clients of partners.
    Need {
        name: "curl",
        source: Source::Debian(&[program("curl", "curl")]),
        tests: &[
            cluster(&[
                "edge::",
                "ftps::",
                "automation::contents::memory_does_not_grow_with_the_file",
                "automation::scanning::",
                "files::real_curl_goes_up_and_down",
                "sftp::programs::curl_appends_and_lftp_goes_on",
            ])
            .except(&[
                "ftps::lftp_mirrors_a_tree_with_its_times",
                "ftps::rclone_and_libraries_work_with_their_defaults",
                "ftps::broken_uploads_are_resumed_where_the_client_has_seen_them_end",
            ]),
            Tests::of("flotilla-gateway", &["curl::"]),
            Tests::of("flotilla-admin", &["requests::curl_gets_the_answer_to_a_body_that_nobody_reads"]),
        ],
    },
    Need {
        name: "OpenSSH's clients",
        source: Source::Debian(&[
            program("ssh", "openssh-client"),
            program("sftp", "openssh-client"),
            program("scp", "openssh-client"),
            program("ssh-keygen", "openssh-client"),
        ]),
        tests: &[
            cluster(&["sftp::", "edge::firewall::", "directory::openldap::a_key_of_the_directory_opens_sftp"]),
            DIFFERENCES,
            KEY_FILES,
            SSHD_SITES,
            SSHD_CLUSTERS,
        ],
    },
    Need {
        name: "rclone",
        source: Source::Debian(&[program("rclone", "rclone")]),
        tests: &[
            cluster(&[
                "ftps::rclone_and_libraries_work_with_their_defaults",
                "sftp::programs::rclone_copies_a_tree_through_two_nodes",
            ]),
            Tests::of("flotilla-gateway", &["rclone::"]),
        ],
    },
    Need {
        name: "lftp",
        source: Source::Debian(&[program("lftp", "lftp")]),
        tests: &[cluster(&[
            "ftps::lftp_mirrors_a_tree_with_its_times",
            "sftp::programs::curl_appends_and_lftp_goes_on",
        ])],
    },
    Need {
        name: "PuTTY",
        source: Source::Debian(&[program("psftp", "putty-tools"), program("puttygen", "putty-tools")]),
        tests: &[cluster(&["sftp::programs::psftp_sends_small_pieces"]), KEY_FILES],
    },
    Need {
        name: "sshfs",
        source: Source::Debian(&[program("sshfs", "sshfs"), program("fusermount", "fuse3")]),
        tests: &[SSHFS],
    },
    Need {
        name: "JSch",
        source: Source::Debian(&[
            file("/usr/share/java/jsch.jar", "libjsch-java"),
            program("javac", "default-jdk-headless"),
        ]),
        tests: &[cluster(&["sftp::libraries::an_old_jsch_gets_in_and_resumes"])],
    },
    Need {
        name: "litmus",
        source: Source::Debian(&[program("litmus", "litmus")]),
        tests: &[Tests::of("flotilla-gateway", &["webdav::the_public_suite_passes"])],
    },
    Need {
        name: "Python",
        source: Source::Debian(&[program("python3", "python3")]),
        tests: &[
            cluster(&[
                "ftps::rclone_and_libraries_work_with_their_defaults",
                "ftps::broken_uploads_are_resumed_where_the_client_has_seen_them_end",
            ]),
            DIFFERENCES,
            Tests::of("flotilla-gateway", &["page::chosen_files_come_as_one_archive_and_are_recorded_as_fetched"]),
        ],
    },
    Need {
        name: "Node.js",
        source: Source::Debian(&[program("node", "nodejs")]),
        tests: &[cluster(&[
            "directory::sign_on::",
            "ftps::rclone_and_libraries_work_with_their_defaults",
            "sftp::libraries::asyncssh_and_ssh2_keep_many_requests_under_way",
        ])],
    },
    Need {
        name: "paramiko, AsyncSSH and ssh-audit",
        source: pip("target/tools/sftp-clients/python", &["paramiko==5.1.0", "asyncssh==2.24.1", "ssh-audit==3.9.0"]),
        tests: &[cluster(&[
            "edge::idle_clients_cost_little_and_hinder_nobody",
            "sftp::failures::without_a_majority_no_file_looks_complete",
            "sftp::habits::",
            "sftp::libraries::paramiko_does_all_it_can_with_files",
            "sftp::libraries::asyncssh_and_ssh2_keep_many_requests_under_way",
            "sftp::port::an_auditor_objects_to_nothing_but_the_nist_curves_which_can_be_left_out",
            "sftp::port::idle_sessions_cost_little_and_hinder_nobody",
        ])],
    },
    Need {
        name: "ssh2 and basic-ftp",
        source: npm("target/tools/sftp-clients", &["ssh2@1.17.0", "basic-ftp@6.2.6"]),
        tests: &[cluster(&[
            "ftps::rclone_and_libraries_work_with_their_defaults",
            "sftp::libraries::asyncssh_and_ssh2_keep_many_requests_under_way",
        ])],
    },
    // Keys and certificates.
    Need {
        name: "OpenSSL",
        source: Source::Debian(&[program("openssl", "openssl")]),
        tests: &[
            cluster(&[
                "directory::",
                "port_certificates::",
                "balancers::nginx_names_the_client_in_a_header",
                "certificates::a_certificate_goes_round_as_p12_and_the_alias_is_switched_under_load",
                "certificates::a_folder_is_prepared_by_hand",
                "certificates::a_revocation_cuts_a_node_off_within_a_second_and_the_mend_is_made_in_its_folder",
                "certificates::certificates_that_would_cut_a_node_off_are_refused",
                "console::certificates::a_certificate_is_made_on_one_node_and_carried_to_another",
                "console::certificates::a_request_goes_to_a_foreign_ca_and_its_reply_comes_back",
            ])
            .except(&["port_certificates::a_shared_certificate_is_renewed_as_a_shared_one"]),
            CLIENT_CERTIFICATES,
            KEY_FILES,
            Tests::of("flotilla-pki", &["forms::", "openssl::", "requests::", "ber::we_read_what_nss_exports"])
                .except(&["forms::ber::", "openssl::containers_that_went_through_programs_for_text_are_read"]),
        ],
    },
    Need {
        name: "keytool",
        source: Source::Debian(&[program("keytool", "default-jre-headless")]),
        tests: &[Tests::of(
            "flotilla-pki",
            &[
                "keytool::",
                "forms::a_file_of_another_kind_is_named_with_the_command_that_converts_it",
                "ber::we_read_what_bouncy_castle_exports",
            ],
        )],
    },
    Need {
        name: "Bouncy Castle",
        source: Source::Debian(&[file("/usr/share/java/bcprov.jar", "libbcprov-java")]),
        tests: &[Tests::of("flotilla-pki", &["ber::we_read_what_bouncy_castle_exports"])],
    },
    Need {
        name: "NSS",
        source: Source::Debian(&[program("pk12util", "libnss3-tools"), program("certutil", "libnss3-tools")]),
        tests: &[Tests::of("flotilla-pki", &["ber::we_read_what_nss_exports"])],
    },
    Need {
        name: "Pebble",
        source: Source::Debian(&[program("pebble", "pebble"), program("pebble-challtestsrv", "pebble")]),
        tests: &[
            cluster(&["acme::"]),
            Tests::of(
                "flotilla-acme",
                &[
                    "a_certificate_is_ordered_by_each_challenge",
                    "an_account_serves_again_until_the_ca_has_forgotten_it",
                    "refusals_are_told_in_the_cas_words",
                ],
            ),
        ],
    },
    Need {
        name: "GnuPG",
        source: Source::Debian(&[program("gpg", "gnupg"), program("gpg-agent", "gnupg")]),
        tests: &[
            cluster(&[
                "automation::contents::a_key_that_cannot_be_used_is_refused_before_the_first_file",
                "automation::contents::gnupg_and_zip_are_understood_in_both_directions",
            ]),
            Tests::of("flotilla-openpgp", &["as_sent::", "keys::", "messages::"]),
        ],
    },
    // Archives and manual pages.
    Need {
        name: "zip",
        source: Source::Debian(&[program("zip", "zip")]),
        tests: &[
            cluster(&[
                "automation::contents::gnupg_and_zip_are_understood_in_both_directions",
                "automation::contents::a_program_returns_files_and_a_failed_step_leaves_none",
                "automation::contents::a_step_whose_change_fits_no_entry_of_the_log_fails_once",
            ]),
            Tests::of(
                "flotilla-archives",
                &[
                    "archives_of_real_programs_are_read",
                    "as_sent::",
                    "bombs_are_stopped",
                    "damage_is_found_even_if_the_contents_are_not_read",
                    "hundreds_of_files_need_few_seeks",
                    "unsupported_features_are_named",
                ],
            ),
            Tests::of("flotilla-openpgp", &["messages::compressed_files_are_not_compressed_again"]),
        ],
    },
    Need {
        name: "unzip",
        source: Source::Debian(&[program("unzip", "unzip")]),
        tests: &[
            cluster(&["automation::contents::gnupg_and_zip_are_understood_in_both_directions"]),
            Tests::of("flotilla-archives", &["as_sent::", "real_programs_read_our_archives"]),
        ],
    },
    Need {
        name: "zstd",
        source: Source::Debian(&[program("zstd", "zstd"), program("pzstd", "zstd")]),
        tests: &[Tests::of(
            "flotilla-archives",
            &[
                "archives_of_real_programs_are_read",
                "as_sent::input_that_would_be_dropped_fails",
                "bombs_are_stopped",
                "real_programs_read_our_archives",
                "unsupported_features_are_named",
            ],
        )],
    },
    Need {
        name: "gzip",
        source: Source::Debian(&[program("gzip", "gzip")]),
        tests: &[
            cluster(&[
                "automation::contents::a_program_returns_files_and_a_failed_step_leaves_none",
                "upgrade::a_node_of_the_first_release_keeps_its_data_and_its_formats_until_the_upgrade_is_finished",
            ]),
            Tests::of(
                "flotilla-archives",
                &[
                    "archives_of_real_programs_are_read",
                    "as_sent::",
                    "bombs_are_stopped",
                    "real_programs_read_our_archives",
                ],
            ),
            Tests::of("flotilla-openpgp", &["messages::compressed_files_are_not_compressed_again"]),
        ],
    },
    Need {
        name: "bzip2",
        source: Source::Debian(&[program("bzip2", "bzip2")]),
        tests: &[Tests::of("flotilla-archives", &["as_sent::"])],
    },
    Need {
        name: "tar",
        source: Source::Debian(&[program("tar", "tar")]),
        tests: &[
            cluster(&[
                "upgrade::a_node_of_the_first_release_keeps_its_data_and_its_formats_until_the_upgrade_is_finished",
            ]),
            Tests::of("flotilla-archives", &["as_sent::input_that_would_be_dropped_fails"]),
        ],
    },
    Need {
        name: "groff",
        source: Source::Debian(&[program("groff", "groff-base")]),
        tests: &[cluster(&["command_line::a_page_for_each_command_that_groff_sets_without_a_complaint"])],
    },
    // Directories and single sign-on.
    Need {
        name: "OpenLDAP",
        source: Source::Debian(&[file("/usr/sbin/slapd", "slapd"), program("ldapmodify", "ldap-utils")]),
        tests: &[cluster(&["directory::openldap::"])],
    },
    Need {
        name: "Samba",
        source: Source::Debian(&[
            file("/usr/sbin/samba", "samba-ad-dc"),
            file("/usr/lib/*/samba/ldb/samba_dsdb.so", "samba-dsdb-modules"),
            file("/usr/share/samba/setup/provision.ldif", "samba-ad-provision"),
            file("/usr/sbin/winbindd", "winbind"),
        ]),
        tests: &[cluster(&["directory::samba::"])],
    },
    Need {
        name: "oidc-provider",
        source: npm("target/tools/oidc-provider", &["oidc-provider@8.8.1"]),
        tests: &[cluster(&["directory::sign_on::"])],
    },
    // Load balancers, servers of partners, scanners, and readers of the tracking feed.
    Need {
        name: "HAProxy",
        source: Source::Debian(&[file("/usr/sbin/haproxy", "haproxy")]),
        tests: &[cluster(&[
            "balancers::haproxy_names_the_client_by_the_proxy_protocol",
            "sftp::port::a_load_balancer_names_the_client_of_sftp",
        ])],
    },
    Need {
        name: "nginx as a load balancer",
        source: Source::Debian(&[file("/usr/sbin/nginx", "nginx-light")]),
        tests: &[cluster(&["balancers::nginx_names_the_client_in_a_header"])],
    },
    Need {
        name: "nginx as a WebDAV server",
        source: Source::Debian(&[
            file("/usr/sbin/nginx", "nginx-light"),
            file("/usr/lib/nginx/modules/ngx_http_dav_ext_module.so", "libnginx-mod-http-dav-ext"),
        ]),
        tests: &[
            cluster(&["automation::sites::each_of_200_firings_delivers_once_while_nodes_die"]),
            CLIENT_CERTIFICATES,
            Tests::of("flotilla-remote", &[PROXY_LOGINS]),
            Tests::of("flotilla-remote", &["http::"]).except(&["http::moto_conforms_and_transfers_resume"]),
        ],
    },
    Need {
        name: "OpenSSH's server",
        source: Source::Debian(&[file("/usr/sbin/sshd", "openssh-server")]),
        tests: &[SSHD_SITES, SSHD_CLUSTERS],
    },
    Need {
        name: "OpenSSH's sftp-server",
        source: Source::Debian(&[file("/usr/lib/openssh/sftp-server", "openssh-sftp-server")]),
        tests: &[cluster(&["differences::sftp_differs_from_openssh_only_as_documented"])],
    },
    Need { name: "vsftpd", source: Source::Debian(&[file("/usr/sbin/vsftpd", "vsftpd")]), tests: &[VSFTPD] },
    Need {
        name: "tinyproxy",
        source: Source::Debian(&[program("tinyproxy", "tinyproxy-bin")]),
        tests: &[
            cluster(&[SECRET_PARTS]),
            Tests::of(
                "flotilla-remote",
                &[
                    PROXY_LOGINS,
                    "http::nginx_conforms_behind_a_proxy_without_ranges_and_temporary_names",
                    "sftp::the_proxy_is_used_and_a_silent_address_is_skipped",
                ],
            ),
        ],
    },
    Need {
        name: "moto and aiosmtpd",
        source: pip(
            "target/tools/services",
            &["moto[s3]==5.2.7", "flask==3.1.3", "flask-cors==6.0.5", "aiosmtpd==1.4.6"],
        ),
        tests: &[
            cluster(&[
                "automation::object_store::",
                "automation::recover::",
                "automation::restored::the_objects_of_the_former_cluster_stay",
                "automation::routes::a_route_waits_for_its_trigger_and_reports_a_failure_by_mail",
                "automation::sites::each_of_200_firings_delivers_once_while_nodes_die",
            ]),
            Tests::of(
                "flotilla-mail",
                &[
                    "an_unacknowledged_mail_is_repeated_with_the_same_message_id",
                    "failures_are_classified_and_deliver_nothing",
                    "mail_arrives_over_tls_and_texts_add_no_headers",
                    "oauth::a_token_is_kept_until_it_ends_or_is_refused",
                    "oauth::failed_logins_name_their_remedy_and_no_secret",
                ],
            ),
            Tests::of("flotilla-remote", &["http::moto_conforms_and_transfers_resume"]),
        ],
    },
    Need {
        name: "ClamAV",
        source: Source::Debian(&[
            file("/usr/sbin/clamd", "clamav-daemon"),
            program("c-icap", "c-icap"),
            file("/etc/c-icap/virus_scan.conf", "libc-icap-mod-virus-scan"),
        ]),
        tests: &[
            cluster(&["automation::scanning::", "console::automation::a_scanner_and_a_schedule_are_set_up_in_forms"]),
            Tests::of(
                "flotilla-scanner",
                &[
                    "a_dead_engine_is_an_error_and_the_next_server_takes_over",
                    "a_file_that_returns_while_it_is_sent_causes_no_deadlock",
                    "every_protocol_distinguishes_clean_from_infected",
                    "limits_of_clamav_mean_not_scanned",
                    "the_test_refuses_scanners_that_skip_large_files",
                ],
            ),
        ],
    },
    Need {
        name: "PostgreSQL",
        source: Source::Debian(&[file("/usr/lib/postgresql/*/bin/initdb", "postgresql")]),
        tests: &[
            cluster(&[
                "automation::failures::each_kind_of_failure_is_a_failure_everywhere_until_it_is_settled",
                "automation::tracking::readers_miss_nothing_while_nodes_and_the_database_fail",
            ]),
            cluster(&["automation::restored::the_history_in_the_database_has_each_record_once"]),
            Tests::of("flotilla-tracking", &["database::"]),
        ],
    },
    Need {
        name: "rsyslog",
        source: Source::Debian(&[file("/usr/lib/*/rsyslog/lmnsd_gtls.so", "rsyslog-gnutls")]),
        tests: &[
            cluster(&[
                "automation::failures::each_kind_of_failure_is_a_failure_everywhere_until_it_is_settled",
                "automation::tracking::readers_miss_nothing_while_nodes_and_the_database_fail",
            ]),
            CLIENT_CERTIFICATES,
            Tests::of(
                "flotilla-tracking",
                &[
                    "receivers::a_refusal_after_the_handshake_is_noticed",
                    "receivers::rsyslog_receives_every_event_across_a_restart",
                ],
            ),
        ],
    },
    // The browser.
    Need {
        name: "Chromium",
        source: Source::Debian(&[
            program("chromium-headless-shell", "chromium-headless-shell"),
            program("chromedriver", "chromium-driver"),
        ]),
        tests: &[cluster(&[
            "console::",
            "directory::sign_on::",
            "edge::firewall::",
            "partner::",
            "delegates::the_console_is_as_short_as_their_rights",
            "edge::management::the_console_bans_an_address",
            "server_log::the_console_shows_it_live",
            "sftp::rights::the_partners_page_offers_only_what_is_allowed",
            "sftp::shared::a_password_alone_does_not_open_https_where_a_code_is_needed",
        ])
        .except(&[
            "console::pages_are_closed_to_strangers_and_to_other_sites",
            "console::routes::the_command_line_tries_a_route_as_well",
        ])],
    },
    Need {
        name: "axe-core",
        source: npm("target/tools/axe", &["axe-core@4.14.1"]),
        tests: &[cluster(&[
            "console::accounts::a_session_and_an_upload_of_a_partner_are_seen_and_ended",
            "console::automation::a_scanner_and_a_schedule_are_set_up_in_forms",
            "console::every_page_is_for_everybody_in_light_and_dark",
            "console::forms::without_scripts_a_refused_form_keeps_its_input",
            "console::people::a_second_factor_is_enrolled",
            "edge::management::the_console_bans_an_address",
            "partner::the_page_is_for_everybody",
        ])],
    },
    // Faults.
    Need { name: "iproute2", source: Source::Debian(&[program("ip", "iproute2")]), tests: &[CABLES, CHAOS] },
    Need {
        name: "nftables",
        source: Source::Debian(&[file("/usr/sbin/nft", "nftables")]),
        tests: &[cluster(&["edge::firewall::"])],
    },
    Need {
        name: "libfaketime",
        source: Source::Debian(&[file("/usr/lib/*/faketime/libfaketime.so.1", "faketime")]),
        tests: &[cluster(&["clocks::"])],
    },
    // Rights.
    Need { name: "network namespaces", source: Source::Right(Right::Networks), tests: &[CABLES, CHAOS] },
    Need {
        name: "a mount namespace for sshd",
        source: Source::Right(Right::Mounts),
        tests: &[SSHD_SITES, SSHD_CLUSTERS],
    },
    Need { name: "a mount namespace for vsftpd", source: Source::Right(Right::Mounts), tests: &[VSFTPD] },
    Need { name: "FUSE", source: Source::Right(Right::Fuse), tests: &[SSHFS] },
    Need {
        name: "files of other users",
        source: Source::Right(Right::Ownership),
        tests: &[
            cluster(&["secret::what_root_mends_in_the_folder_of_a_service_user_stays_theirs"]),
            DIFFERENCES,
            Tests::of("flotilla-pki", &["exposure::tests::a_group_that_the_process_is_not_in_is_somebody_else"]),
        ],
    },
    // Steps other than the tests. They are listed so that one call of apt installs everything.
    PACKAGERS,
    Need { name: "shellcheck", source: Source::Debian(&[program("shellcheck", "shellcheck")]), tests: &[] },
];

pub(super) const PACKAGERS: Need<'static> = Need {
    name: "the packaging tools",
    source: Source::Debian(&[
        program("rpmbuild", "rpm"),
        program("umoci", "umoci"),
        program("systemd-analyze", "systemd"),
        program("curl", "curl"),
        program("strip", "binutils"),
        file("/etc/ssl/certs/ca-certificates.crt", "ca-certificates"),
    ]),
    tests: &[],
};

pub(super) const PROTOC: Need<'static> = Need {
    name: "protoc",
    source: Source::Debian(&[
        program("protoc", "protobuf-compiler"),
        file("/usr/include/google/protobuf/descriptor.proto", "libprotobuf-dev"),
    ]),
    tests: &[],
};

// Tests that several needs share.
const SSHD_SITES: Tests = Tests::of("flotilla-remote", &["sftp::", "logins::"])
    .except(&["logins::alerts_about_the_client_certificate_are_rejected_logins"]);
const PROXY_LOGINS: &str = "logins::every_kind_of_site_logs_in_at_its_proxy";
const SECRET_PARTS: &str = "automation::site_logins::a_site_gets_key_password_and_proxy_login_one_by_one";
const CLIENT_CERTIFICATES: Tests = cluster(&["automation::site_logins::webdav_and_syslog_get_a_client_certificate"]);
const KEY_FILES: Tests =
    Tests::of("flotilla-ssh-keys", &["private::tests::keys_of_real_programs_open_with_their_passphrase_only"]);
const SSHD_CLUSTERS: Tests = cluster(&[
    SECRET_PARTS,
    "automation::fetching::",
    "automation::sites::each_of_200_firings_delivers_once_while_nodes_die",
    "automation::sites::an_interrupted_delivery_continues_or_waits_for_an_operator",
]);
const CABLES: Tests = cluster(&[
    "cable::",
    "directory::samba::",
    "edge::firewall::",
    "failover::a_primary_whose_cable_is_pulled_does_no_harm_when_it_is_back",
    "ordering::a_node_whose_cable_is_pulled_stops_before_others_go_on",
]);
const CHAOS: Tests = Tests::of("flotilla-loadtest", &["rounds_of_chaos_pass_with_every_cable_in_danger"]);
const DIFFERENCES: Tests = cluster(&["differences::"]);
const VSFTPD: Tests = cluster(&["differences::ftps_differs_from_vsftpd_only_as_documented"]);
const SSHFS: Tests = cluster(&["sftp::programs::a_folder_can_be_mounted"]);

/// Tests in `tests/cluster`.
const fn cluster(names: &'static [&'static str]) -> Tests {
    Tests::of("flotilla", names)
}

const fn program(program: &'static str, package: &'static str) -> Package<'static> {
    Package { name: package, probe: Probe::Program(program) }
}

const fn file(path: &'static str, package: &'static str) -> Package<'static> {
    Package { name: package, probe: Probe::File(path) }
}

const fn pip(folder: &'static str, wanted: &'static [&'static str]) -> Source<'static> {
    Source::Tools(Tools { installer: Installer::Pip, folder, wanted })
}

const fn npm(folder: &'static str, wanted: &'static [&'static str]) -> Source<'static> {
    Source::Tools(Tools { installer: Installer::Npm, folder, wanted })
}
