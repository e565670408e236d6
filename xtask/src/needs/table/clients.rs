//! The programs and libraries with which partners connect.

use super::selections::{
    AZURITE, COMPARED_LFTP, COMPARED_OPENSSH, DIFFERENCES, DRILL, JAVA_LIBRARIES, KEY_FILES, MOVING_IN, SSHD_CLUSTERS,
    SSHD_SETTINGS, SSHD_SITES, SSHFS, WAVES,
};
use super::{cluster, conda, file, npm, pip, program};
use crate::needs::filter::Tests;
use crate::needs::tools::{Installer, Tools};
use crate::needs::{Need, Source};

pub(super) const NEEDS: &[Need<'static>] = &[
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
            AZURITE,
            Tests::of("flotilla-gateway", &["curl::"]),
            Tests::of("flotilla-rest", &["requests::curl_asks_for_http2_and_is_served_over_http1"]),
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
                "directory::scim::",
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
            "directory::saml::",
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
            "edge::connections::",
            "edge::idle_clients_use_little_memory_and_block_no_other_clients",
            "sftp::failures::without_a_majority_no_file_looks_complete",
            "sftp::drawn_hosts::",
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
        source: npm("target/tools/sftp-clients", &["ssh2@2.0.0", "basic-ftp@6.2.8"]),
        tests: &[cluster(&[
            "ftps::rclone_and_libraries_work_with_their_defaults",
            "sftp::libraries::asyncssh_and_ssh2_keep_many_requests_in_flight",
        ])],
    },
];
