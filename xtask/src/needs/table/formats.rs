//! Programs that read and write keys, certificates, archives and manual pages.

use super::selections::{CLIENT_CERTIFICATES, COMPARED_STEPS, KEY_FILES, OLD_CERTIFICATES, OLD_FTPS, WAVES};
use super::{cluster, conda, file, pip, program};
use crate::needs::filter::Tests;
use crate::needs::{Need, Source};

pub(super) const NEEDS: &[Need<'static>] = &[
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
                "certificates::revocation::a_revoked_node_is_cut_off_and_can_be_repaired_locally",
                "certificates::switching::certificates_that_would_cut_a_node_off_are_refused",
                "console::over_http::certificates::a_certificate_is_created_on_one_node_and_imported_on_another",
                "console::over_http::certificates::a_request_is_signed_by_an_external_ca_and_the_reply_is_imported",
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
];
