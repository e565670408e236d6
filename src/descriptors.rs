//! Raises the limit on open files.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Matches the systemd unit file. A higher limit would slow down programs run by routes: they inherit it, and some of them close every
/// possible descriptor.
const WANTED: u64 = 65_536;

/// Raises the limit to [`WANTED`], or as far as allowed. A shell's default is 1024, which many connections and a long log can exhaust.
pub(crate) fn raise_limit() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let wanted = maximum.map_or(WANTED, |maximum| maximum.min(WANTED));
    if current.is_none_or(|current| current >= wanted) {
        return;
    }
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), maximum }) {
        tracing::warn!(%error, ?current, "cannot raise the limit on open files");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_low_limit_is_raised_and_a_high_one_is_kept() {
        let allowed = getrlimit(Resource::Nofile).maximum;
        let wanted = allowed.map_or(WANTED, |allowed| allowed.min(WANTED));
        for (before, after) in [(wanted / 2, wanted), (wanted, wanted)] {
            setrlimit(Resource::Nofile, Rlimit { current: Some(before), maximum: allowed }).unwrap();
            raise_limit();
            assert_eq!(getrlimit(Resource::Nofile), Rlimit { current: Some(after), maximum: allowed });
        }
    }
}
