#!/usr/bin/env bash
# Cargo's runner in `cargo xtask test`: runs one test, and appends its times to the file $TEST_TIMES. nextest itself has no processor times.

# nextest also starts each test program to list its tests.
if [[ "${2:-}" != --exact ]]; then
    exec "$@"
fi

# nextest ends a test that hangs by a signal to the whole group. This script stays to write the row.
trap : TERM
printf -v TIMEFORMAT '%s\t%s\t%%R\t%%U\t%%S' "$CARGO_PKG_NAME" "$3"
{ time { "$@"; } 2>&3 3>&-; } 3>&2 2>>"$TEST_TIMES"
