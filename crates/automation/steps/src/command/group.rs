//! The process group of a command. All of its processes are killed, whatever happens to the step.

use std::path::Path;

use rustix::process::{Pid, Signal, kill_process_group, setpriority_process, test_kill_process_group};

/// A group whose leader has been started but not reaped yet. Dropping it kills the group.
#[derive(Debug)]
pub(super) struct ProcessGroup {
    leader: Option<Pid>,
}

/// A group whose leader has exited. Its id stays reserved for as long as it has members.
#[derive(Debug)]
pub(super) struct Survivors(Pid);

impl ProcessGroup {
    /// `leader` must have been started in its own process group. Its priority is lowered, as for all CPU-bound work.
    pub(super) fn led_by(leader: Option<u32>, niceness: i32) -> Self {
        let leader = leader.and_then(|id| Pid::from_raw(id.cast_signed()));
        if let Some(id) = leader {
            // The leader may have exited already, so an error is ignored.
            let _ = setpriority_process(Some(id), niceness);
        }
        Self { leader }
    }

    pub(super) fn kill(&self) {
        if let Some(id) = self.leader {
            // An error only means that the group is already gone.
            let _ = kill_process_group(id, Signal::KILL);
        }
    }

    /// Call this immediately after reaping the leader, before its id can be reused. Returns any processes that the leader left behind.
    pub(super) fn leader_has_ended(mut self) -> Option<Survivors> {
        let id = self.leader.take()?;
        test_kill_process_group(id).is_ok().then_some(Survivors(id))
    }
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        self.kill();
    }
}

impl Survivors {
    /// Kills the processes and returns how many were actually running. Blocks while it scans `/proc`.
    pub(super) fn kill(self) -> usize {
        // A zombie that is never reaped (in a container without an init) is not a leak.
        let running = count_running(Path::new("/proc"), self.0.as_raw_pid());
        let _ = kill_process_group(self.0, Signal::KILL);
        running
    }
}

pub(super) fn count_running(proc: &Path, group: i32) -> usize {
    let Ok(entries) = std::fs::read_dir(proc) else { return 0 };
    let is_process =
        |name: &std::ffi::OsStr| name.to_str().is_some_and(|name| name.bytes().all(|byte| byte.is_ascii_digit()));
    let stats = entries
        .flatten()
        .filter(|entry| is_process(&entry.file_name()))
        .filter_map(|entry| std::fs::read_to_string(entry.path().join("stat")).ok());
    stats.filter(|stat| is_running_in(stat, group)).count()
}

/// The format is `pid (name) state ppid pgrp …` (proc(5)). The name may contain any character, even a parenthesis.
fn is_running_in(stat: &str, group: i32) -> bool {
    let Some((_, rest)) = stat.rsplit_once(')') else { return false };
    let mut fields = rest.split_whitespace();
    let state = fields.next();
    let of_group = fields.nth(1).and_then(|field| field.parse().ok());
    of_group == Some(group) && !matches!(state, Some("Z" | "X"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_running_members_are_counted() {
        for (stat, expected) in [
            ("12 (sleep) S 1 7 7 0", true),
            ("12 (a ) b) R 1 7 7 0", true),
            ("12 (sleep) Z 1 7 7 0", false),
            ("12 (sleep) S 7 8 8 0", false),
            ("", false),
            ("12 (sleep) S", false),
        ] {
            assert_eq!(is_running_in(stat, 7), expected, "{stat:?}");
        }
        let own = rustix::process::getpgrp().as_raw_pid();
        assert!(count_running(Path::new("/proc"), own) >= 1, "this process itself");
    }
}
