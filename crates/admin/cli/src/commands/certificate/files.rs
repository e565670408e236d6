//! Key files: read with a size limit, and written so that only their owner can read them.

use std::fs::File;
use std::io::{Read, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use flotilla_api::{Hidden, Password};
use flotilla_pki::CERTIFICATES_MAX_BYTES;
use zeroize::Zeroizing;

use crate::commands::certificate::arguments::PasswordArguments;
use crate::output::remark;
use crate::saved_text::read_text;
use crate::standard_input::read_line;

/// One byte above the largest accepted size, so that a file truncated here is refused as too large.
const FILE_MAX_BYTES: u64 = CERTIFICATES_MAX_BYTES as u64 + 1;

pub(in crate::commands) fn read_file(file: &Path) -> Result<Hidden> {
    let mut bytes = Zeroizing::new(Vec::new());
    let read = if file == Path::new("-") {
        std::io::stdin().lock().take(FILE_MAX_BYTES).read_to_end(&mut bytes)
    } else {
        File::open(file).and_then(|open| open.take(FILE_MAX_BYTES).read_to_end(&mut bytes))
    };
    read.with_context(|| format!("cannot read {}", file.display()))?;
    Ok(Hidden::new(bytes.to_vec()))
}

/// Creates a file that only its owner can read. Never overwrites an existing file.
pub(super) fn write_new(file: &Path, bytes: &[u8]) -> Result<()> {
    let made = File::options().write(true).create_new(true).mode(0o600).open(file);
    let mut written = made.with_context(|| format!("cannot create {}", file.display()))?;
    written
        .write_all(bytes)
        .and_then(|()| written.sync_all())
        .with_context(|| format!("cannot write {}", file.display()))
}

/// Reads the password of a certificate file. It is never passed as an argument, since other users of the host could see it.
pub(super) fn password(arguments: &PasswordArguments) -> Result<Password> {
    let Some(file) = &arguments.file_password else {
        return Ok(Password::new(read_line("the password of the certificate file")?));
    };
    let password = password_in(file)?;
    ensure!(!password.as_str().is_empty(), "{} is empty", file.display());
    Ok(password)
}

/// The first line of the file, which may be empty.
pub(super) fn password_in(file: &Path) -> Result<Password> {
    let text = read_text(file, FILE_MAX_BYTES)?;
    let first = text.lines().next().unwrap_or_default();
    // Keep surrounding spaces, since the certificate file may have been encrypted with them.
    if first.trim() != first {
        remark(&format!("the password in {} begins or ends with a space, which counts as part of it", file.display()));
    }
    Ok(Password::new(first))
}
