//! Detects whether the process is meant to outlive its terminal.

use tokio::signal::unix::SignalKind;

/// Whether the process was started with SIGHUP ignored, as `nohup` does. Installing a handler would undo that. If this cannot be
/// determined, the signal is left as it is.
pub fn is_hang_up_ignored() -> bool {
    let status = std::fs::read_to_string("/proc/self/status");
    status.ok().and_then(|status| ignores(&status, SignalKind::hangup())).unwrap_or(true)
}

/// `SigIgn` is a hexadecimal mask with one bit per signal; the lowest bit is signal 1.
fn ignores(status: &str, signal: SignalKind) -> Option<bool> {
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"))?;
    let mask = u64::from_str_radix(mask.trim(), 16).ok()?;
    Some(mask >> (signal.as_raw_value() - 1) & 1 == 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ignored_signals_are_detected() {
        // The status of a process under nohup: it ignores SIGHUP and, as Rust programs do by default, SIGPIPE.
        let status =
            "Name:\tflotilla\nSigBlk:\t0000000000000000\nSigIgn:\t0000000000001001\nSigCgt:\t0000000000004002\n";
        assert_eq!(ignores(status, SignalKind::hangup()), Some(true));
        assert_eq!(ignores(status, SignalKind::pipe()), Some(true));
        assert_eq!(ignores(status, SignalKind::terminate()), Some(false));
        assert_eq!(ignores("Name:\tflotilla\n", SignalKind::hangup()), None);
    }
}
