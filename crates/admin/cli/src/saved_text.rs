//! Reads user-written text from files or standard input, with a size limit and in any encoding that editors commonly save.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use anyhow::{Context, Result};
use flotilla_config::text;
use zeroize::Zeroizing;

use crate::exit::{USAGE, coded};

/// Reads a text file; `-` is standard input. An oversized file is refused rather than truncated, since its beginning might parse as a
/// complete file.
pub(crate) fn read_text(file: &Path, length_max_bytes: u64) -> Result<Zeroizing<String>> {
    decode(file, &read_bytes(file, length_max_bytes)?)
}

/// Like [`read_text`], for a file that need not be text.
pub(crate) fn read_bytes(file: &Path, length_max_bytes: u64) -> Result<Zeroizing<Vec<u8>>> {
    let bytes = if file == Path::new("-") {
        read_whole(std::io::stdin().lock(), length_max_bytes)
    } else {
        File::open(file).and_then(|open| read_whole(open, length_max_bytes))
    };
    bytes.with_context(|| format!("cannot read {}", file.display()))
}

pub(crate) fn decode(file: &Path, bytes: &[u8]) -> Result<Zeroizing<String>> {
    let text = text::decode(bytes).map_err(|error| coded(USAGE, format!("{}: {error}", file.display())))?;
    Ok(Zeroizing::new(text))
}

fn read_whole(from: impl Read, length_max_bytes: u64) -> std::io::Result<Zeroizing<Vec<u8>>> {
    let mut bytes = Zeroizing::new(Vec::new());
    let length = from.take(length_max_bytes + 1).read_to_end(&mut bytes)?;
    if length as u64 > length_max_bytes {
        return Err(std::io::Error::other(format!("it is longer than {length_max_bytes} bytes")));
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_read_completely_or_not_at_all() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("text");
        std::fs::write(&file, "\u{feff}a\r\nb").unwrap();
        assert_eq!(read_text(&file, 7).unwrap().as_str(), "a\nb");
        let error = format!("{:#}", read_text(&file, 6).unwrap_err());
        assert!(error.contains("longer than 6 bytes"), "{error}");
        std::fs::write(&file, b"a\n\xe4\n").unwrap();
        let error = read_text(&file, 6).unwrap_err().to_string();
        assert!(error.contains("line 2 is not UTF-8"), "{error}");
    }
}
