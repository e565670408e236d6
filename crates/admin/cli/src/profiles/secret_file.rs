//! Files with a token, a password or a key: only their owner may read them.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use anyhow::{Context, Result};
use flotilla_config::text::saved_secret;
use flotilla_pki::exposed_mode;
use zeroize::Zeroizing;

use crate::exit::{USAGE, coded};

/// Far larger than any secret.
const FILE_MAX_BYTES: u64 = 64 * 1024;

/// Reads the whole file.
pub(crate) fn read_secret(file: &Path) -> Result<Zeroizing<Vec<u8>>> {
    let mut bytes = Zeroizing::new(Vec::new());
    let cannot = || format!("cannot read {}", file.display());
    open(file)?.take(FILE_MAX_BYTES).read_to_end(&mut bytes).with_context(cannot)?;
    Ok(bytes)
}

/// Reads the first line, trimmed.
pub fn first_line_of_secret(file: &Path) -> Result<Zeroizing<String>> {
    saved_secret(&read_secret(file)?).map_err(|error| coded(USAGE, format!("{}: {error}", file.display())))
}

/// Checks that the file exists and is private.
pub(crate) fn check_secret_file(file: &Path) -> Result<()> {
    open(file).map(drop)
}

/// Checks the opened file rather than the path, so that the file that was checked is the one that is read.
fn open(file: &Path) -> Result<File> {
    let opened = File::open(file).with_context(|| format!("cannot read {}", file.display()))?;
    let metadata = opened.metadata().with_context(|| format!("cannot inspect {}", file.display()))?;
    if !metadata.is_file() {
        return Err(coded(USAGE, format!("{} is not a file", file.display())));
    }
    let exposed = exposed_mode(file, &metadata).with_context(|| format!("cannot inspect {}", file.display()))?;
    if let Some(mode) = exposed {
        let name = file.display();
        return Err(coded(
            USAGE,
            format!("{name} contains a secret but is accessible to other users (mode {mode:04o}): chmod 600 {name}"),
        ));
    }
    Ok(opened)
}

#[cfg(test)]
mod tests {
    use std::fs::Permissions;
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn a_secret_is_read_only_from_a_private_file() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("token");
        std::fs::write(&file, " flt_abc \nmore\n").unwrap();
        for (mode, is_taken) in [(0o600, true), (0o400, true), (0o640, false), (0o604, false), (0o620, false)] {
            std::fs::set_permissions(&file, Permissions::from_mode(mode)).unwrap();
            let read = first_line_of_secret(&file);
            assert_eq!(read.is_ok(), is_taken, "{mode:o}");
            match read {
                Ok(line) => assert_eq!(line.as_str(), "flt_abc"),
                Err(error) => assert!(error.to_string().contains("chmod 600"), "{error}"),
            }
        }
        std::fs::set_permissions(&file, Permissions::from_mode(0o600)).unwrap();
        std::fs::write(&file, "\u{feff}flt_abc\r\n").unwrap();
        assert_eq!(first_line_of_secret(&file).unwrap().as_str(), "flt_abc");
        std::fs::write(&file, "\nflt_abc\n").unwrap();
        assert!(first_line_of_secret(&file).is_err(), "its first line is empty");
        assert!(check_secret_file(dir.path()).is_err(), "a folder");
    }
}
