#!/bin/sh
# RUSTC_WORKSPACE_WRAPPER of `cargo xtask fuzz`: adds coverage counters to the workspace's crates, and to no library.

case "$CARGO_CRATE_NAME" in
    # Cargo's questions to the compiler, and build scripts, which are not linked with libFuzzer.
    '' | build_script_*) exec "$@" ;;
    # Large crates of which the targets use little: optimising them would take minutes.
    flotilla_api | flotilla_routes | flotilla_settings | \
    flotilla_config | flotilla_consensus | flotilla_ldap | flotilla_files | flotilla_gateway | \
        flotilla_mesh | flotilla_file_space | flotilla_pki | flotilla_sites | flotilla_sftp) level=0 ;;
    *) level=1 ;;
esac

exec "$@" -C opt-level=$level -C debug-assertions=on -C overflow-checks=on \
    -C passes=sancov-module \
    -C llvm-args=-sanitizer-coverage-level=3 \
    -C llvm-args=-sanitizer-coverage-inline-8bit-counters \
    -C llvm-args=-sanitizer-coverage-pc-table \
    -C llvm-args=-sanitizer-coverage-trace-compares
