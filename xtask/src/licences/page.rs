//! Generates the documentation page that lists each third-party part of the program with its licence.

use std::fmt::Write;

use anyhow::Result;

use super::crates::linked;
use super::embedded::embedded;

pub(crate) const PAGE: &str = "docs/reference/licences.md";

const INTRODUCTION: &str = "\
# Licences

Flotilla is licensed under [Apache-2.0](../../LICENSE). That includes the scripts, styles and icons of its web pages, which use no third-party library or font.
This page lists the third-party parts of the program.

Each package contains their licence texts and copyright notices in the file `THIRD-PARTY-LICENSES`:

| package | folder |
|---|---|
| `.deb`, container image | `/usr/share/doc/flotilla` |
| `.rpm` | `/usr/share/licenses/flotilla` |
| `.tar.gz` | `share/doc/flotilla` |

`cargo install` does not install that file. If you distribute a program that you built, add the file: `cargo xtask licences` writes it to `target`.

## System libraries

The program loads the system's GNU C library (LGPL-2.1-or-later) and `libgcc_s` (GPL-3.0-or-later WITH GCC-exception-3.1), and reads the system's CA certificates.
Only the container image contains copies of these three. Their notices are in its `/usr/share/doc`, where `flotilla/SYSTEM-PACKAGES` names their source packages.

## Embedded code and data

| part | comes with | terms |
|---|---|---|
";

pub(crate) fn page() -> Result<String> {
    let crates = linked()?;
    let mut page = INTRODUCTION.to_owned();
    for row in embedded(&crates)? {
        writeln!(page, "| {} | {} | {} |", row.subject, row.origin(), row.terms)?;
    }
    page.push_str(
        "\n## Crates\n\n\
         These crates are linked into the program for Linux on x86-64 or AArch64, all of them unchanged. Macros, build scripts and test dependencies are not listed.\n\
         The source of each crate, including those under the MPL, is at `https://crates.io/crates/NAME/VERSION`.\n\n\
         | crate | version | licence |\n|---|---|---|\n",
    );
    for package in &crates {
        writeln!(page, "| {} | {} | {} |", package.name, package.version, package.licence()?)?;
    }
    Ok(page)
}
