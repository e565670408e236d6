//! Attributes of a file or folder, as clients see them.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Attributes {
    pub is_folder: bool,
    pub length: u64,
    pub modified_ms: u64,
}

impl Attributes {
    pub fn folder(modified_ms: u64) -> Self {
        Self { is_folder: true, length: 0, modified_ms }
    }

    pub fn file(length: u64, modified_ms: u64) -> Self {
        Self { is_folder: false, length, modified_ms }
    }

    pub fn modified_s(self) -> u32 {
        u32::try_from(self.modified_ms / 1000).unwrap_or(u32::MAX)
    }

    /// Formats a line like `ls -l`, which some clients display and others parse.
    pub fn line(self, owner: &str, name: &str, now_ms: u64) -> String {
        const HALF_A_YEAR_MS: u64 = 182 * 86_400_000;
        let mode = if self.is_folder { "drwxr-xr-x" } else { "-rw-r--r--" };
        let is_recent = self.modified_ms.abs_diff(now_ms) < HALF_A_YEAR_MS;
        let form = if is_recent { "%b %e %H:%M" } else { "%b %e  %Y" };
        let at = jiff::Timestamp::from_second(i64::from(self.modified_s())).unwrap_or_default();
        let time = at.strftime(form);
        format!("{mode}    1 {owner:<8} {owner:<8} {:>12} {time} {name}", self.length)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_match_the_ls_format() {
        let now_ms = 1_797_000_000_000;
        let file = Attributes::file(1234, now_ms - 60_000);
        assert_eq!(
            file.line("ann", "a b.csv", now_ms),
            "-rw-r--r--    1 ann      ann              1234 Dec 11 14:39 a b.csv"
        );
        let folder = Attributes::folder(1_000_000_000_000);
        assert_eq!(folder.line("ann", "in", now_ms), "drwxr-xr-x    1 ann      ann                 0 Sep  9  2001 in");
    }
}
