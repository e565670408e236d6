#!/usr/bin/env bash
# Cargo's RUSTC_WRAPPER in `cargo xtask`: lints our crates while it compiles them. xtask/src/build.rs gives the reasons.
set -euo pipefail

case "${CARGO_PKG_NAME:-}" in
    flotilla* | xtask) ;;
    *) exec ${LIBRARY_WRAPPER:+"$LIBRARY_WRAPPER"} "$@" ;;
esac

options=(--deny warnings)
if [[ -n "${INCREMENTAL_FOLDER:-}" ]]; then
    options+=(-C "incremental=$INCREMENTAL_FOLDER")
fi

case " $* " in
    *" --test "*) ;;
    # A library or program is linted in its second compilation, with its unit tests.
    *"src/lib.rs "* | *"src/main.rs "*) exec "$@" "${options[@]}" ;;
esac
exec clippy-driver "$@" "${options[@]}"
