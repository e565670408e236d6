//! Generates the licence notices for all third-party work in the shipped program. Nothing is compiled to produce them.
//!
//! | file | subject |
//! |---|---|
//! | `crates` | the crates that are linked into the program |
//! | `embedded` | code and data inside or alongside those crates, which Cargo does not list |
//! | `page` | the overview in the documentation |
//! | `notices` | `THIRD-PARTY-LICENSES`, the file with the full texts that each package contains |

mod crates;
mod embedded;
mod notices;
mod page;

use std::fs;

use anyhow::{Context, Result};

pub(crate) use notices::{NOTICES, notices};
pub(crate) use page::{PAGE, page};

/// Writes the page, and writes the packages' licence file into `target`.
pub(crate) fn write() -> Result<()> {
    fs::create_dir_all("target")?;
    let page = crate::docs::marked(&page()?);
    for (path, text) in [(PAGE, page.as_str()), (&format!("target/{NOTICES}"), notices()?)] {
        fs::write(path, text).with_context(|| format!("cannot write {path}"))?;
        println!("{:>12} bytes  {path}", text.len());
    }
    Ok(())
}
