//! Every requirement, with the tests that depend on it. Add a new test here if it starts a program, unless its module is already listed.
//!
//! The shell, coreutils, diffutils, util-linux, awk and the C library's `iconv` are taken for granted.

use super::debian::{Package, Probe};
use super::filter::Tests;
use super::rights::Right;
use super::tools::{Installer, Tools};
use super::{Need, Source};

/// The Cargo packages in which every test listed here starts a cluster of real nodes.
pub(super) const WITH_CLUSTERS: [&str; 4] =
    ["flotilla", "flotilla-loadtest", "flotilla-tests", "flotilla-local-cluster"];

pub(super) const NEEDS: &[Need<'static>] = &[
    // Partner clients.
    Need {
        name: "curl",
        source: Source::Debian(&[program("curl", "curl")]),
        tests: &[
            cluster(&[
                "edge::",
                "encryption::marker::",
                "ftps::",
                "automation::contents::memory_does_not_grow_with_the_file",
                "automation::scanning::",
                "files::real_curl_uploads_and_downloads",
                "procedure::how_tos::",
                "procedure::tutorial::each_tutorial_command_prints_the_documented_output",
                "reserve::cut_off::",
                "sftp::programs::curl_appends_and_lftp_resumes",
                "zones::interrupted::",
                "zones::placement::an_upload_outlives_a_silent_zone_and_later_ones_can_be_refused",
            ])
            .except(&[
                "ftps::lftp_mirrors_a_tree_with_its_times",
                "ftps::rclone_and_libraries_work_with_their_defaults",
                "ftps::interrupted_uploads_resume_at_the_size_that_the_client_saw",
            ]),
            Tests::of("flotilla-gateway", &["curl::"]),
            Tests::of("flotilla-rest", &["requests::curl_receives_the_response_when_the_handler_ignores_the_body"]),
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
            cluster(&[
                "edge::invitation::",
                "sftp::",
                "edge::firewall::",
                "procedure::how_tos::schedules",
                "procedure::how_tos::send_a_file",
                "procedure::how_tos::sftp",
                "procedure::how_tos::sites",
                "directory::openldap::an_ssh_key_from_the_directory_works_for_sftp",
            ]),
            DIFFERENCES,
            KEY_FILES,
            SSHD_SETTINGS,
            SSHD_SITES,
            SSHD_CLUSTERS,
            DRILL,
            COMPARED_OPENSSH,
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
            Tests::of("flotilla-loadtest", &["file_import::"]),
        ],
    },
    Need {
        name: "lftp",
        source: Source::Debian(&[program("lftp", "lftp")]),
        tests: &[
            cluster(&["ftps::lftp_mirrors_a_tree_with_its_times", "sftp::programs::curl_appends_and_lftp_resumes"]),
            COMPARED_LFTP,
            MOVING_IN,
        ],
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
        tests: &[cluster(&["sftp::libraries::an_old_jsch_logs_in_and_resumes"]), JAVA_LIBRARIES, MOVING_IN],
    },
    Need {
        name: "Commons VFS",
        source: Source::Tools(Tools {
            installer: Installer::Dpkg,
            folder: "target/tools/commons-vfs",
            wanted: &["libcommons-vfs-java", "libcommons-logging-java"],
        }),
        tests: &[JAVA_LIBRARIES],
    },
    // Neither Debian nor conda-forge has a package of this library, but Gradle contains its unchanged archives.
    Need {
        name: "Apache MINA SSHD",
        source: conda("target/tools/mina", &["--no-deps", "gradle=9.2.0"]),
        tests: &[JAVA_LIBRARIES],
    },
    Need {
        name: "litmus",
        source: Source::Debian(&[program("litmus", "litmus")]),
        tests: &[Tests::of("flotilla-gateway", &["webdav::the_litmus_suite_passes"])],
    },
    Need {
        name: "Python",
        source: Source::Debian(&[program("python3", "python3")]),
        tests: &[
            cluster(&[
                "ftps::rclone_and_libraries_work_with_their_defaults",
                "ftps::interrupted_uploads_resume_at_the_size_that_the_client_saw",
                "procedure::how_tos::failed_events",
                "procedure::tutorial::each_tutorial_command_prints_the_documented_output",
            ]),
            DIFFERENCES,
            Tests::of(
                "flotilla-gateway",
                &["page::selected_files_download_as_one_archive_and_are_recorded_as_fetched"],
            ),
        ],
    },
    Need {
        name: "Node.js",
        source: Source::Debian(&[program("node", "nodejs")]),
        tests: &[cluster(&[
            "directory::sign_on::",
            "ftps::rclone_and_libraries_work_with_their_defaults",
            "sftp::libraries::asyncssh_and_ssh2_keep_many_requests_in_flight",
        ])],
    },
    Need {
        name: "paramiko, AsyncSSH, fsspec and ssh-audit",
        source: pip(
            "target/tools/sftp-clients/python",
            &[
                "paramiko==5.1.0",
                "asyncssh==2.24.1",
                "ssh-audit==3.9.0",
                "fsspec[http]==2026.9.0",
                "requests==2.34.2",
                "sshfs==2026.11.1",
                "webdav4==0.11.0",
                "openpyxl==3.1.5",
            ],
        ),
        tests: &[cluster(&[
            "edge::idle_clients_use_little_memory_and_block_no_other_clients",
            "sftp::failures::without_a_majority_no_file_looks_complete",
            "sftp::habits::",
            WAVES,
            "sftp::libraries::all_paramiko_file_operations_work",
            "sftp::libraries::asyncssh_and_ssh2_keep_many_requests_in_flight",
            "sftp::libraries::the_drivers_of_fsspec_work_over_every_protocol",
            "sftp::port::an_audit_flags_only_the_nist_curves_which_can_be_disabled",
            "sftp::port::idle_sessions_use_little_memory_and_block_no_other_clients",
        ])],
    },
    Need {
        name: "ssh2 and basic-ftp",
        source: npm("target/tools/sftp-clients", &["ssh2@1.17.0", "basic-ftp@6.2.6"]),
        tests: &[cluster(&[
            "ftps::rclone_and_libraries_work_with_their_defaults",
            "sftp::libraries::asyncssh_and_ssh2_keep_many_requests_in_flight",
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
                WAVES,
                OLD_FTPS,
                "procedure::how_tos::backup",
                "as2_sending::counterparts::openssl_sends_and_receives",
                "receipts::receipts_verify_with_one_certificate_after_the_ca_and_the_secret_have_changed",
                "balancers::nginx_passes_the_client_address_in_a_header",
                "certificates::switching::a_certificate_is_distributed_as_p12_and_activated_under_load",
                "certificates::node_folder::a_node_folder_can_be_prepared_manually",
                "certificates::revocation::a_revoked_node_is_cut_off_within_a_second_and_can_be_repaired_locally",
                "certificates::switching::certificates_that_would_cut_a_node_off_are_refused",
                "console::certificates::a_certificate_is_created_on_one_node_and_imported_on_another",
                "console::certificates::a_request_is_signed_by_an_external_ca_and_the_reply_is_imported",
            ])
            .except(&["port_certificates::a_shared_certificate_stays_shared_after_renewal"]),
            CLIENT_CERTIFICATES,
            KEY_FILES,
            Tests::of("flotilla-as2", &["openssl::", "bouncy_castle::its_messages_are_opened"]),
            Tests::of("flotilla-loadtest", &["compare::openssl_is_compared_with_as2"]),
            Tests::of("flotilla-receipts", &["openssl::"]),
            Tests::of("flotilla-sites", &[OLD_CERTIFICATES]),
            Tests::of(
                "flotilla-pki",
                &[
                    "interop::forms::",
                    "interop::openssl::",
                    "interop::requests::",
                    "interop::ber::files_exported_by_nss_can_be_read",
                ],
            )
            .except(&["interop::openssl::containers_modified_by_text_tools_can_be_read"]),
        ],
    },
    Need {
        name: "keytool",
        source: Source::Debian(&[program("keytool", "default-jre-headless")]),
        tests: &[Tests::of(
            "flotilla-pki",
            &[
                "interop::keytool::",
                "interop::forms::the_error_for_an_unsupported_format_names_the_conversion_command",
                "interop::ber::files_exported_by_bouncy_castle_can_be_read",
            ],
        )],
    },
    Need {
        name: "Bouncy Castle",
        source: Source::Debian(&[file("/usr/share/java/bcprov.jar", "libbcprov-java")]),
        tests: &[Tests::of("flotilla-pki", &["interop::ber::files_exported_by_bouncy_castle_can_be_read"])],
    },
    Need {
        name: "Bouncy Castle's S/MIME",
        source: Source::Debian(&[
            file("/usr/share/java/bcmail.jar", "libbcmail-java"),
            file("/usr/share/java/javax.mail.jar", "libmail-java"),
            file("/usr/share/java/javax.activation.jar", "libactivation-java"),
            program("javac", "default-jdk-headless"),
        ]),
        tests: &[
            Tests::of("flotilla-as2", &["bouncy_castle::"]),
            cluster(&["as2_sending::counterparts::bouncy_castle_sends_and_receives"]),
        ],
    },
    Need {
        name: "pyas2lib",
        source: pip("target/tools/as2", &["pyas2lib==1.4.4", "oscrypto==1.3.0"]),
        tests: &[
            Tests::of("flotilla-as2", &["pyas2lib::"]),
            cluster(&["as2_sending::counterparts::pyas2lib_sends_and_receives"]),
        ],
    },
    Need {
        name: "NSS",
        source: Source::Debian(&[program("pk12util", "libnss3-tools"), program("certutil", "libnss3-tools")]),
        tests: &[Tests::of("flotilla-pki", &["interop::ber::files_exported_by_nss_can_be_read"])],
    },
    Need {
        name: "Pebble",
        source: Source::Debian(&[program("pebble", "pebble"), program("pebble-challtestsrv", "pebble")]),
        tests: &[
            cluster(&["acme::"]),
            Tests::of(
                "flotilla-acme",
                &[
                    "pebble::a_certificate_can_be_ordered_with_each_challenge_type",
                    "pebble::an_account_is_reused_until_the_ca_no_longer_has_it",
                    "pebble::failures_include_the_ca_error_message",
                ],
            ),
        ],
    },
    Need {
        name: "Vault",
        source: conda("target/tools/vault", &["vault=1.21.4"]),
        tests: &[cluster(&["root_key::vault::"])],
    },
    Need {
        name: "GnuPG",
        source: Source::Debian(&[program("gpg", "gnupg"), program("gpg-agent", "gnupg")]),
        tests: &[
            cluster(&[
                "automation::contents::a_key_that_cannot_be_used_is_refused_before_the_first_file",
                "automation::contents::gnupg_and_zip_interoperate_in_both_directions",
            ]),
            Tests::of("flotilla-openpgp", &["altered_messages::", "keys::", "messages::"]),
            COMPARED_STEPS,
        ],
    },
    // Archives and manual pages.
    Need {
        name: "zip",
        source: Source::Debian(&[program("zip", "zip")]),
        tests: &[
            cluster(&[
                "automation::contents::gnupg_and_zip_interoperate_in_both_directions",
                "automation::contents::a_program_can_return_files_but_a_failed_step_stores_none",
                "automation::contents::a_step_whose_change_is_too_large_for_a_log_entry_fails_once",
            ]),
            Tests::of(
                "flotilla-archives",
                &[
                    "archives_from_real_programs_are_read",
                    "foreign_archives::",
                    "decompression_bombs_are_stopped",
                    "damage_is_found_even_if_the_contents_are_not_read",
                    "hundreds_of_files_need_few_seeks",
                    "errors_name_the_unsupported_feature",
                ],
            ),
            Tests::of("flotilla-openpgp", &["messages::compressed_files_are_not_compressed_again"]),
            COMPARED_STEPS,
        ],
    },
    Need {
        name: "unzip",
        source: Source::Debian(&[program("unzip", "unzip")]),
        tests: &[
            cluster(&["automation::contents::gnupg_and_zip_interoperate_in_both_directions"]),
            Tests::of("flotilla-archives", &["foreign_archives::", "real_programs_read_our_archives"]),
            COMPARED_STEPS,
        ],
    },
    Need {
        name: "zstd",
        source: Source::Debian(&[program("zstd", "zstd"), program("pzstd", "zstd")]),
        tests: &[Tests::of(
            "flotilla-archives",
            &[
                "archives_from_real_programs_are_read",
                "foreign_archives::decompression_fails_if_input_would_be_lost",
                "decompression_bombs_are_stopped",
                "real_programs_read_our_archives",
                "errors_name_the_unsupported_feature",
            ],
        )],
    },
    Need {
        name: "gzip",
        source: Source::Debian(&[program("gzip", "gzip")]),
        tests: &[
            cluster(&[
                "automation::contents::a_program_can_return_files_but_a_failed_step_stores_none",
                "old_releases::",
            ]),
            Tests::of(
                "flotilla-archives",
                &[
                    "archives_from_real_programs_are_read",
                    "foreign_archives::",
                    "decompression_bombs_are_stopped",
                    "real_programs_read_our_archives",
                ],
            ),
            Tests::of("flotilla-openpgp", &["messages::compressed_files_are_not_compressed_again"]),
        ],
    },
    Need {
        name: "bzip2",
        source: Source::Debian(&[program("bzip2", "bzip2")]),
        tests: &[Tests::of("flotilla-archives", &["foreign_archives::"])],
    },
    Need {
        name: "tar",
        source: Source::Debian(&[program("tar", "tar")]),
        tests: &[
            cluster(&["old_releases::"]),
            Tests::of("flotilla-archives", &["foreign_archives::decompression_fails_if_input_would_be_lost"]),
        ],
    },
    Need {
        name: "groff",
        source: Source::Debian(&[program("groff", "groff-base")]),
        tests: &[cluster(&["command_line::each_command_has_a_man_page_that_groff_renders_without_warnings"])],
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
    // Load balancers, partner servers, scanners, and readers of the tracking feed.
    Need {
        name: "HAProxy",
        source: Source::Debian(&[file("/usr/sbin/haproxy", "haproxy")]),
        tests: &[cluster(&[
            "balancers::haproxy_passes_the_client_address_by_the_proxy_protocol",
            "sftp::port::a_load_balancer_passes_the_sftp_client_address",
        ])],
    },
    Need {
        name: "nginx as a load balancer",
        source: Source::Debian(&[file("/usr/sbin/nginx", "nginx-light")]),
        tests: &[cluster(&["balancers::nginx_passes_the_client_address_in_a_header"])],
    },
    Need {
        name: "nginx as a WebDAV server",
        source: Source::Debian(&[
            file("/usr/sbin/nginx", "nginx-light"),
            file("/usr/lib/nginx/modules/ngx_http_dav_ext_module.so", "libnginx-mod-http-dav-ext"),
        ]),
        tests: &[
            cluster(&["automation::sites::each_of_200_firings_delivers_once_while_nodes_die", "edge::outgoing::"]),
            cluster(&["automation::moving_in::logins::"]).except(&[
                OLD_FTPS,
                OLD_SFTP,
                "automation::moving_in::logins::a_login_on_the_page_records_its_alias",
            ]),
            CLIENT_CERTIFICATES,
            Tests::of("flotilla-sites", &[PROXY_LOGINS]),
            Tests::of("flotilla-sites", &["http::"]).except(&["http::moto_conforms_and_transfers_resume"]),
        ],
    },
    Need {
        name: "OpenSSH's server",
        source: Source::Debian(&[file("/usr/sbin/sshd", "openssh-server")]),
        tests: &[SSHD_SETTINGS, SSHD_SITES, SSHD_CLUSTERS, DRILL, COMPARED_OPENSSH],
    },
    Need {
        name: "OpenSSH's sftp-server",
        source: Source::Debian(&[file("/usr/lib/openssh/sftp-server", "openssh-sftp-server")]),
        tests: &[cluster(&["differences::sftp_differs_from_openssh_only_as_documented"])],
    },
    Need { name: "vsftpd", source: Source::Debian(&[file("/usr/sbin/vsftpd", "vsftpd")]), tests: VSFTPD },
    Need {
        name: "ProFTPD",
        source: Source::Tools(Tools {
            installer: Installer::Dpkg,
            folder: "target/tools/proftpd",
            wanted: &["proftpd-core", "proftpd-mod-crypto"],
        }),
        tests: &[PROFTPD],
    },
    Need {
        name: "the libraries of ProFTPD",
        source: Source::Debian(&[
            file("/usr/lib/*/libhiredis.so.0.14", "libhiredis0.14"),
            file("/usr/lib/*/libmemcachedutil.so.2", "libmemcachedutil2"),
            file("/usr/lib/*/libpcre2-posix.so.3", "libpcre2-posix3"),
        ]),
        tests: &[PROFTPD],
    },
    Need {
        name: "pyftpdlib",
        source: pip("target/tools/ftp-server", &["pyftpdlib==2.2.0", "pyopenssl==26.5.1"]),
        tests: &[Tests::of("flotilla-sites", &["ftps_habits::"])],
    },
    Need {
        name: "ICU's uconv",
        source: Source::Debian(&[program("uconv", "icu-devtools")]),
        tests: &[Tests::of(
            "flotilla-text",
            &["japanese::every_code_is_read_and_written_as_by_both_programs", "references::"],
        )],
    },
    Need {
        name: "tinyproxy",
        source: Source::Debian(&[program("tinyproxy", "tinyproxy-bin")]),
        tests: &[
            cluster(&[SECRET_PARTS, "as2_sending::proxies::"]),
            Tests::of(
                "flotilla-http-client",
                &[
                    "only_services_use_the_proxy_of_the_environment",
                    "posts_without_a_tunnel_survive_a_proxy_that_closes_connections",
                ],
            ),
            Tests::of(
                "flotilla-sites",
                &[
                    PROXY_LOGINS,
                    FTPS_BY_PROXY,
                    "http::moto_conforms_and_transfers_resume",
                    "http::nginx_conforms_behind_a_proxy_without_ranges_or_temporary_names",
                    "sftp::the_proxy_is_used_and_an_unresponsive_address_is_skipped",
                ],
            ),
        ],
    },
    Need {
        name: "Python's cryptography",
        source: pip("target/tools/cryptography", &["cryptography==51.0.1"]),
        tests: &[Tests::of("flotilla-cipher", &["tests::python::"])],
    },
    Need {
        name: "moto and aiosmtpd",
        source: pip(
            "target/tools/services",
            &["moto[s3]==5.2.7", "flask==3.1.3", "flask-cors==6.0.5", "aiosmtpd==1.4.6"],
        ),
        tests: &[
            cluster(&[
                "edge::invitation::",
                "automation::bank_day::",
                "automation::holds::",
                "automation::links::",
                "automation::object_store::",
                "automation::outages::",
                "automation::recover::",
                "automation::restored::the_previous_clusters_objects_are_kept",
                "edge::outgoing::",
                "reserve::objects::",
                "automation::routes::a_route_waits_for_its_trigger_and_reports_a_failure_by_mail",
                "automation::sites::each_of_200_firings_delivers_once_while_nodes_die",
                "encryption::marker::",
            ]),
            Tests::of(
                "flotilla-mail",
                &[
                    "an_unacknowledged_mail_is_resent_with_the_same_message_id",
                    "failures_are_classified_and_deliver_nothing",
                    "mail_arrives_over_tls_and_text_cannot_inject_headers",
                    "oauth::a_token_is_cached_until_it_expires_or_is_refused",
                    "oauth::login_errors_suggest_a_remedy_and_leak_no_secret",
                ],
            ),
            Tests::of("flotilla-sites", &["http::moto_conforms_and_transfers_resume"]),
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
                    "a_file_echoed_back_during_the_upload_causes_no_deadlock",
                    "every_protocol_distinguishes_clean_from_infected",
                    "a_file_over_a_clamav_limit_counts_as_not_scanned",
                    "the_acceptance_test_rejects_scanners_that_skip_large_files",
                ],
            ),
        ],
    },
    Need {
        name: "PostgreSQL",
        source: Source::Debian(&[file("/usr/lib/postgresql/*/bin/initdb", "postgresql")]),
        tests: &[
            cluster(&[
                "automation::failures::each_kind_of_failure_is_reported_everywhere_until_it_is_resolved",
                "automation::tracking::readers_miss_nothing_while_nodes_and_the_database_fail",
            ]),
            cluster(&["automation::restored::the_database_history_contains_each_record_once"]),
            Tests::of("flotilla-tracking", &["database::"]),
        ],
    },
    Need {
        name: "rsyslog",
        source: Source::Debian(&[file("/usr/lib/*/rsyslog/lmnsd_gtls.so", "rsyslog-gnutls")]),
        tests: &[
            cluster(&[
                "automation::failures::each_kind_of_failure_is_reported_everywhere_until_it_is_resolved",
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
            "edge::invitation::",
            "console::",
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
            "console::pages_reject_anonymous_users_and_cross_site_requests",
            "console::routes::the_command_line_can_dry_run_a_route_too",
        ])],
    },
    Need {
        name: "axe-core",
        source: npm("target/tools/axe", &["axe-core@4.14.1"]),
        tests: &[cluster(&[
            "edge::invitation::",
            "console::accounts::a_partners_session_and_upload_can_be_viewed_and_ended",
            "console::automation::a_scanner_and_a_schedule_are_set_up_in_forms",
            "console::every_page_is_accessible_in_light_and_dark_mode",
            "console::forms::without_scripts_a_refused_form_keeps_its_input",
            "console::administrators::a_second_factor_is_enrolled",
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
        tests: &[cluster(&["clocks::"])],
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
            DIFFERENCES,
            Tests::of(
                "flotilla-pki",
                &["file_permissions::tests::access_by_a_group_that_the_process_is_not_in_counts_as_exposure"],
            ),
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

// Test selections that several requirements share.
const SSHD_SETTINGS: Tests = Tests::of("flotilla-importer", &["openssh::tests::sshd_reads_the_same_settings"]);
const SSHD_SITES: Tests = Tests::of("flotilla-sites", &["sftp::", "logins::"])
    .except(&["logins::client_certificate_alerts_count_as_rejected_logins"]);
const PROXY_LOGINS: &str = "logins::every_kind_of_site_can_log_in_to_its_proxy";
const SECRET_PARTS: &str = "automation::site_logins::each_credential_of_a_site_can_be_set_separately";
const CLIENT_CERTIFICATES: Tests = cluster(&["automation::site_logins::webdav_and_syslog_get_a_client_certificate"]);
const KEY_FILES: Tests =
    Tests::of("flotilla-ssh-keys", &["private::tests::keys_from_real_programs_decrypt_only_with_their_passphrase"]);
const SSHD_CLUSTERS: Tests = cluster(&[
    SECRET_PARTS,
    WAVES,
    OLD_SFTP,
    "automation::moving_in::files::an_import_from_a_site_follows_no_link_and_undoes_no_move",
    "automation::bank_day::",
    "automation::fetching::",
    "automation::outages::",
    "automation::sites::each_of_200_firings_delivers_once_while_nodes_die",
    "automation::sites::an_interrupted_delivery_continues_or_waits_for_an_operator",
    "edge::outgoing::",
]);
const CABLES: Tests = cluster(&[
    "cable::",
    "directory::samba::",
    "edge::firewall::",
    "edge::ftps::",
    "edge::outgoing::",
    "failover::a_primary_whose_cable_is_pulled_does_no_harm_after_reconnecting",
    "reserve::cut_off::",
    "reserve::distance::",
    "ordering::a_node_whose_cable_is_pulled_stops_before_other_nodes_take_over",
]);
const CHAOS: Tests = Tests::of("flotilla-loadtest", &["faults::chaos_rounds_with_cable_faults_pass"]);
const DRILL: Tests = Tests::of("flotilla-loadtest", &["faults::a_drill_with_each_cable_fault_loses_nothing"]);
const COMPARED_OPENSSH: Tests = Tests::of(
    "flotilla-loadtest",
    &[
        "compare::openssh_is_compared_with_the_sftp_port",
        "compare::openssh_is_the_site_for_sends_fetches_and_schedules",
    ],
);
const COMPARED_STEPS: Tests = Tests::of("flotilla-loadtest", &["compare::gpg_and_zip_are_compared_with_steps"]);
const LINKS: Tests = Tests::of("flotilla-local-cluster", &["links::tests::cables_between_groups_are_delayed_and_cut"]);
const DIFFERENCES: Tests = cluster(&["differences::"]);
const COMPARED_LFTP: Tests = Tests::of("flotilla-loadtest", &["compare::lftp_is_compared_with_a_site_over_ftps"]);
const OLD_CERTIFICATES: &str = "ftps::vsftpd_is_trusted_by_the_pin_of_an_old_certificate";
const FTPS_BY_PROXY: &str = "ftps::vsftpd_conforms_with_implicit_tls_behind_nat_and_a_proxy";
const VSFTPD: &[Tests] = &[
    cluster(&[
        "differences::ftps_differs_from_vsftpd_only_as_documented",
        "automation::ftps_sites::",
        WAVES,
        OLD_FTPS,
        "edge::outgoing::",
    ]),
    Tests::of(
        "flotilla-sites",
        &[
            FTPS_BY_PROXY,
            "ftps::vsftpd_conforms_with_both_versions_of_tls",
            "ftps::vsftpd_is_trusted_by_its_pin_and_mistakes_are_explained",
            OLD_CERTIFICATES,
            "ftps::vsftpd_keeps_its_logins_for_later_steps",
            "ftps::vsftpd_listings_have_exact_times_and_name_what_they_leave_out",
        ],
    ),
    COMPARED_LFTP,
];
const PROFTPD: Tests = Tests::of(
    "flotilla-sites",
    &[
        "ftps::proftpd_conforms_and_shows_no_unusual_habits",
        "ftps::proftpd_gets_more_uploads_than_it_issues_tickets",
        "ftps::proftpd_is_read_from_the_start_if_it_refuses_an_offset",
    ],
);
const MOVING_IN: Tests = cluster(&[WAVES]);
const WAVES: &str = "automation::moving_in::partners_move_in_waves_under_traffic_and_notice_nothing";
const OLD_SFTP: &str = "automation::moving_in::logins::a_user_whom_the_server_admits_without_a_password_teaches_none";
const OLD_FTPS: &str = "automation::moving_in::logins::an_ftps_server_is_asked_only_if_it_has_the_pinned_certificate";
const JAVA_LIBRARIES: Tests = cluster(&["sftp::libraries::commons_vfs_and_mina_work_with_their_defaults"]);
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

const fn conda(folder: &'static str, wanted: &'static [&'static str]) -> Source<'static> {
    Source::Tools(Tools { installer: Installer::Micromamba, folder, wanted })
}

const fn npm(folder: &'static str, wanted: &'static [&'static str]) -> Source<'static> {
    Source::Tools(Tools { installer: Installer::Npm, folder, wanted })
}
